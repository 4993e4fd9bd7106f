//! Firehose's buffers, and the steps of a delivery.

use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_logs::firehose::{Batch, Indexing, Plan, due_at, progress};
use drydock_state::Command;
use drydock_world::{World, ask, done, refused, scope, text};
use serde_json::{Value, json};

pub(crate) const ROLE: &str = "arn:aws:iam::000000000000:role/firehose";

pub(crate) fn bucket(mut settings: Value) -> Value {
    settings["RoleARN"] = ROLE.into();
    settings["BucketARN"] = "arn:aws:s3:::archive".into();
    settings
}

pub(crate) fn record(data: &[u8]) -> Value {
    json!({ "DeliveryStreamName": "s", "Record": { "Data": STANDARD.encode(data) } })
}

pub(crate) fn stream(kind: &str, destination: Value, records: &[&str]) -> World {
    let mut world = crate::world();
    let field = format!("{kind}DestinationConfiguration");
    done(&mut world, "firehose:CreateDeliveryStream", json!({ "DeliveryStreamName": "s", field: destination }));
    for data in records {
        done(&mut world, "firehose:PutRecord", record(data.as_bytes()));
    }
    world
}

pub(crate) fn processor(kind: &str, name: &str, value: &str) -> Value {
    json!({ "Enabled": true, "Processors": [{ "Type": kind, "Parameters": [{ "ParameterName": name, "ParameterValue": value }] }] })
}

pub(crate) fn take(world: &World, earlier: Option<&Batch>) -> (Plan, Batch) {
    let plan = Plan::find(&world.state, &scope(), "s").unwrap().unwrap();
    let progress = progress(&world.state, &scope(), "s").unwrap();
    let batch = Batch::take(&world.state, &scope(), &plan, &progress, earlier.map(|batch| &batch.reached.positions));
    (plan, batch)
}

pub(crate) fn seconds_until_due(world: &World) -> Option<u64> {
    let due = due_at(&world.state, &scope(), &progress(&world.state, &scope(), "s").unwrap())?;
    Some(due.saturating_sub(world.now).div_ceil(1_000))
}

/// The prefix and the text of each object. Failed records are shown by their codes.
pub(crate) fn objects(plan: &Plan, batch: &mut Batch) -> Vec<String> {
    let shown = batch.objects(plan, 0).into_iter().map(|object| {
        let body = String::from_utf8(object.body).unwrap();
        let code = |line: &str| line.parse::<Value>().ok()?["errorCode"].as_str().map(str::to_owned);
        let lines: Vec<String> = body.lines().map(|line| code(line).unwrap_or_else(|| line.to_owned())).collect();
        format!("{} {}", object.key.split_once("s-1-19").unwrap().0, lines.join(" "))
    });
    shown.collect()
}

#[test]
fn a_retry_writes_the_same_object_and_a_checkpoint_keeps_the_later_records() {
    let world = &mut stream("S3", bucket(json!({ "Prefix": "in/", "CompressionFormat": "GZIP" })), &["a", "b"]);
    assert_eq!(seconds_until_due(world), Some(300));
    let (plan, mut first) = take(world, None);
    let object = first.objects(&plan, 0).remove(0);
    assert!(
        object.key.starts_with("in/1970/01/01/00/s-1-1970-01-01-00-16-40-") && object.key.ends_with(".gz"),
        "{}",
        object.key
    );
    assert_eq!(crate::gunzip(&object.body), "ab");

    done(world, "firehose:PutRecord", record(b"c"));
    assert_eq!(take(world, Some(&first)).1.objects(&plan, 0)[0].key, object.key);
    world.apply(Command::Call(first.checkpoint()));
    let (_, mut second) = take(world, None);
    assert_eq!(crate::gunzip(&second.objects(&plan, 0)[0].body), "c");
    world.apply(Command::Call(second.checkpoint()));
    world.apply(Command::Call(first.checkpoint()));
    assert_eq!(seconds_until_due(world), None);
}

#[test]
#[ignore = "full"]
fn a_full_buffer_is_due_at_once_and_refuses_records_until_it_is_delivered() {
    let world = &mut stream("S3", bucket(json!({})), &[]);
    let request = record(&vec![0; 256 * 1_024]);
    assert_eq!((0..200).take_while(|_| ask(world, "firehose:PutRecord", &request).is_ok()).count(), 128);
    refused(world, "firehose:PutRecord", request.clone(), "ServiceUnavailableException");
    assert_eq!(seconds_until_due(world), Some(0));
    let (_, batch) = take(world, None);
    world.apply(Command::Call(batch.checkpoint()));
    done(world, "firehose:PutRecord", request);
}

#[test]
fn records_are_partitioned_by_their_keys_in_the_stream_s_time_zone() {
    let settings = json!({
        "Prefix": "!{partitionKeyFromQuery:shop}/!{timestamp:'day='yyyy-MM-dd}/", "ErrorOutputPrefix": "bad/!{firehose:error-output-type}/",
        "CustomTimeZone": "America/Lima", "DynamicPartitioningConfiguration": { "Enabled": true },
        "ProcessingConfiguration": processor("MetadataExtraction", "MetadataExtractionQuery", "{shop: .s}"),
    });
    let (plan, mut batch) = take(&stream("ExtendedS3", bucket(settings), &[r#"{"s":1}"#, "{}", r#"{"s":"x"}"#]), None);
    let expected = [
        r#"1/day=1969-12-31/ {"s":1}"#,
        r#"x/day=1969-12-31/ {"s":"x"}"#,
        "bad/metadata-extraction-failed/ DynamicPartitioning.MetadataExtractionFailed",
    ];
    assert_eq!(objects(&plan, &mut batch), expected);
}

#[test]
fn a_function_changes_drops_and_fails_records_and_the_backup_has_the_originals() {
    let settings = json!({
        "ProcessingConfiguration": processor("Lambda", "LambdaArn", "arn:aws:lambda:us-east-1:000000000000:function:f"),
        "S3BackupMode": "Enabled", "S3BackupConfiguration": bucket(json!({ "Prefix": "raw/" })),
    });
    let (plan, mut batch) = take(&stream("ExtendedS3", bucket(settings), &["a", "b", "c", "d"]), None);
    let range = batch.invocations(plan.transformer.as_ref().unwrap()).remove(0);
    let event: Value = batch.event(&plan, range.clone(), "id").parse().unwrap();
    assert_eq!(text(&event, "/records/0/data"), STANDARD.encode("a"));
    let results = [(2, "ProcessingFailed"), (0, "Ok"), (1, "Dropped")].map(|(index, result): (usize, &str)| {
        json!({ "recordId": event["records"][index]["recordId"], "result": result, "data": STANDARD.encode("A") })
    });
    batch.transform(range, json!({ "records": results }).to_string().as_bytes());
    let failures = "processing-failed/1970/01/01/00/ Lambda.ProcessingFailedStatus Lambda.MissingRecordId";
    assert_eq!(objects(&plan, &mut batch), ["1970/01/01/00/ A", failures, "raw/1970/01/01/00/ abcd"]);
}

#[test]
fn decompression_is_bounded() {
    let settings = json!({ "ProcessingConfiguration": processor("Decompression", "CompressionFormat", "GZIP") });
    let world = &mut stream("ExtendedS3", bucket(settings), &["not gzip"]);
    for (size, copies) in [(3, 1), (64 * 1_024, 100)] {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(&vec![b'x'; size]).unwrap();
        done(world, "firehose:PutRecord", record(&encoder.finish().unwrap().repeat(copies)));
    }
    let (plan, mut batch) = take(world, None);
    let failures = "decompression-failed/1970/01/01/00/ Decompression.Failed Decompression.Failed";
    assert_eq!(objects(&plan, &mut batch), ["1970/01/01/00/ xxx", failures]);
}

#[test]
fn only_throttled_documents_are_sent_again_and_only_to_a_named_address() {
    let domain = "arn:aws:es:us-east-1:000000000000:domain/logs";
    let destination =
        json!({ "RoleARN": ROLE, "DomainARN": domain, "IndexName": "app", "S3Configuration": bucket(json!({})) });
    let records = ["{\"n\":\n1}", r#"{"n":2}"#, r#"{"n":3}"#, "{}\n{\"delete\":{}}"];
    let world = &mut stream("Amazonopensearchservice", destination, &records);
    assert!(take(world, None).0.search.unwrap().bulk_url().is_err());
    let tag = json!({ "Key": "drydock:opensearch-url", "Value": "http://127.0.0.1:9200/" });
    done(world, "firehose:TagDeliveryStream", json!({ "DeliveryStreamName": "s", "Tags": [tag] }));
    let (plan, mut batch) = take(world, None);
    let search = plan.search.as_ref().unwrap();
    assert_eq!(search.bulk_url().unwrap(), "http://127.0.0.1:9200/_bulk");

    let mut indexing = Indexing::default();
    let range = indexing.begin(search, &mut batch).remove(0);
    let request = Indexing::request(search, &batch, range.clone());
    let lines: Vec<&str> = request.lines().collect();
    assert_eq!((lines.len(), lines[1]), (6, r#"{"n": 1}"#));
    assert_eq!(text(&lines[0].parse().unwrap(), "/index/_index"), "app-1970-01-01");
    let items = [201, 429, 400].map(|status| json!({ "index": { "status": status } }));
    assert!(indexing.settle(search, &mut batch, range, json!({ "items": items }).to_string().as_bytes()).is_err());

    let (_, mut retry) = take(world, Some(&batch));
    let range = indexing.begin(search, &mut retry).remove(0);
    assert_eq!(Indexing::request(search, &retry, range).trim_end(), lines[2..4].join("\n"));
    Indexing::give_up(search, &mut retry, "too late", 2);
    let failures =
        "AmazonOpenSearchService-failed/1970/01/01/00/ OS.ConnectionFailed OS.ServiceException OS.MalformedData";
    assert_eq!(objects(&plan, &mut retry), [failures]);
}
