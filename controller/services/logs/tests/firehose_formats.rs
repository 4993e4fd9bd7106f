//! The formats in which Firehose passes records to functions and OpenSearch, and reports their failures.

use drydock_logs::firehose::{Batch, Indexing, Plan};
use drydock_world::{done, refused};
use serde_json::{Value, json};

use crate::firehose::{ROLE, bucket, processor, record, stream, take};
use crate::neighbours::{FUNCTION, KINESIS, put_kinesis_record};

/// Two documents that arrived at 2016-02-25T13:00:00Z, as in AWS's examples of index rotation.
fn documents(rotation: &str) -> (Plan, Batch) {
    let destination = json!({
        "RoleARN": ROLE, "ClusterEndpoint": "https://search.invalid", "IndexName": "app",
        "IndexRotationPeriod": rotation, "S3Configuration": bucket(json!({})),
    });
    let world = &mut stream("Amazonopensearchservice", destination, &[]);
    world.now = 1_456_405_200_000;
    done(world, "firehose:PutRecord", record(b"{}"));
    done(world, "firehose:PutRecord", record(b"{}"));
    take(world, None)
}

fn lines(bytes: &[u8]) -> Vec<Value> {
    serde_json::Deserializer::from_slice(bytes).into_iter().map(Result::unwrap).collect()
}

fn bulk_lines(plan: &Plan, batch: &Batch) -> Vec<Value> {
    lines(Indexing::request(plan.search.as_ref().unwrap(), batch, 0..2).as_bytes())
}

#[test]
fn the_index_rotates_with_the_time_of_arrival() {
    for (rotation, index) in [
        ("NoRotation", "app"),
        ("OneHour", "app-2016-02-25-13"),
        ("OneDay", "app-2016-02-25"),
        ("OneWeek", "app-2016-w08"),
        ("OneMonth", "app-2016-02"),
    ] {
        let (plan, batch) = documents(rotation);
        assert_eq!(bulk_lines(&plan, &batch)[0]["index"]["_index"], index);
    }
}

#[test]
fn a_failed_document_is_reported_with_its_own_id_and_its_attempts() {
    let (plan, mut batch) = documents("NoRotation");
    let request = bulk_lines(&plan, &batch);
    assert_ne!(request[0]["index"]["_id"], request[2]["index"]["_id"]);
    let search = plan.search.as_ref().unwrap();
    assert_eq!(search.retry_ms, 300_000);
    Indexing::give_up(search, &mut batch, "too late", 4);
    assert_eq!(batch.failures().count(), 2);
    let report = lines(&batch.objects(&plan, 0)[0].body).remove(0);
    assert_eq!(report["attemptsMade"], 4);
    assert_eq!(report["esDocumentId"], request[0]["index"]["_id"]);
    assert_eq!(report["esIndexName"], "app");
    assert_eq!(report["rawData"], "e30=");
}

#[test]
fn a_kinesis_source_is_read_from_the_stream_s_creation_and_takes_no_direct_puts() {
    let world = &mut crate::world();
    let destination = bucket(json!({ "ProcessingConfiguration": processor("Lambda", "LambdaArn", FUNCTION) }));
    let request = json!({
        "DeliveryStreamName": "s", "DeliveryStreamType": "KinesisStreamAsSource",
        "KinesisStreamSourceConfiguration": { "KinesisStreamARN": KINESIS, "RoleARN": ROLE },
        "ExtendedS3DestinationConfiguration": destination,
    });
    refused(world, "firehose:CreateDeliveryStream", request.clone(), "InvalidArgumentException");
    put_kinesis_record(world, "earlier");
    done(world, "firehose:CreateDeliveryStream", request);
    put_kinesis_record(world, "{}");
    refused(world, "firehose:PutRecord", record(b"a"), "InvalidArgumentException");

    let (plan, batch) = take(world, None);
    assert_eq!(plan.source_role.as_deref(), Some(ROLE));
    let event: Value = batch.event(&plan, 0..1, "id").parse().unwrap();
    assert_eq!(event["sourceKinesisStreamArn"], KINESIS);
    assert_eq!(event["records"][0]["data"], "e30=");
    assert_eq!(event["records"][0]["kinesisRecordMetadata"]["partitionKey"], "key");
}

#[test]
fn a_failed_invocation_is_reported_with_its_function_and_its_attempts() {
    let destination = bucket(json!({ "ProcessingConfiguration": processor("Lambda", "LambdaArn", FUNCTION) }));
    let (plan, mut batch) = take(&stream("ExtendedS3", destination, &["a"]), None);
    batch.fail_invocation(0..1, "Lambda.FunctionError", "crashed", 4);
    let report = lines(&batch.objects(&plan, 0)[0].body).remove(0);
    assert_eq!(report["attemptsMade"], 4);
    assert_eq!(report["errorCode"], "Lambda.FunctionError");
    assert_eq!(report["lambdaArn"], FUNCTION);
}
