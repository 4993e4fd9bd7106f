//! Functions that read streams. The tests play the leader, and a record's partition key is one letter.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::functions::FunctionReply;
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::resources::items;
use drydock_kit::{Lineage, Query};
use drydock_lambda::proto::state::LambdaBacklog;
use drydock_lambda::streams::{Attempt, Batch, Plan, Retries, Trigger, readers, reads_stream};
use drydock_messaging::parts;
use drydock_state::Command;
use drydock_world::{World, ask_as_controller, done, refused, text};
use serde_json::{Value, json};

use crate::callers::{arn, record};

const MIB: usize = 1_024 * 1_024;
const INVALID: &str = "InvalidParameterValueException";

pub(crate) fn put(world: &mut World, keys: &str) {
    for key in keys.chars() {
        let data = STANDARD.encode(json!({ "letter": key }).to_string());
        done(world, "kinesis:PutRecord", json!({ "StreamName": "s", "PartitionKey": key, "Data": data }));
    }
}

/// Calls PutRecords in parts, as the leader does with a request that is larger than an entry. Each size includes a key of one byte.
fn put_large(world: &mut World, sizes: &[usize]) -> Result<Value, String> {
    // Repeating the Base64 of zeros is much faster than encoding them in an unoptimised build.
    let zeros = |count: usize| "AAAA".repeat(count / 3) + ["", "AA==", "AAA="][count % 3];
    let records: Vec<String> =
        sizes.iter().map(|size| format!(r#"{{"PartitionKey": "L", "Data": "{}"}}"#, zeros(size - 1))).collect();
    let request = format!(r#"{{"StreamName": "s", "Records": [{}]}}"#, records.join(","));
    let write = WriteResourceRequest { service: "kinesis".into(), operation: "PutRecords".into(), request };
    let (calls, assembly) = parts::split(&write, world.log.len() as u128).unwrap();
    for call in calls {
        world.apply(Command::Call(call));
    }
    ask_as_controller(world, &format!("sqs:{}", parts::ASSEMBLE), &assembly)
}

/// A stream with these records, and the UUID of a mapping that sends its failures to the queue.
pub(crate) fn mapped(keys: &str, mut request: Value) -> (World, String) {
    let mut world = crate::callers::world();
    done(&mut world, "kinesis:CreateStream", json!({ "StreamName": "s", "ShardCount": 1 }));
    put(&mut world, keys);
    request["FunctionName"] = "f".into();
    request["EventSourceArn"] = arn("kinesis", "stream/s").into();
    request["DestinationConfig"] = json!({ "OnFailure": { "Destination": arn("sqs", "q") } });
    request.as_object_mut().unwrap().entry("StartingPosition").or_insert("TRIM_HORIZON".into());
    let uuid = text(&done(&mut world, "lambda:CreateEventSourceMapping", request), "/UUID");
    (world, uuid)
}

/// The function can't process the record `X`. It reports that record if it may, and otherwise fails.
fn reply(records: &[Value], may_report: bool) -> FunctionReply {
    let bad = records.iter().filter(|record| record["kinesis"]["partitionKey"] == "X");
    let failures: Vec<Value> =
        bad.map(|record| json!({ "itemIdentifier": record["kinesis"]["sequenceNumber"] })).collect();
    let payload = json!({ "batchItemFailures": failures }).to_string().into_bytes();
    FunctionReply { is_error: !may_report && !failures.is_empty(), payload, version: "$LATEST".to_owned() }
}

/// Reads the stream to its end as a new leader, and returns the keys of each invocation. Each checkpoint is written twice.
pub(crate) fn drain(world: &mut World, uuid: &str) -> Vec<String> {
    let mut retries = Retries::default();
    let mut invocations = Vec::new();
    for _ in 0..100 {
        let trigger = Trigger::find(&world.state, &world.scope, uuid).unwrap();
        let Some((shard, from)) = trigger.unread(&world.state, &world.scope).pop() else { return invocations };
        let query = Query::at(&world.state, &world.scope, world.now);
        let mut attempt = Attempt { request_id: "id".to_owned(), reply: None };
        let mut batch = match trigger.plan(&query, shard, from, &mut retries) {
            Plan::Wait(wait) => {
                world.now += wait;
                continue;
            }
            Plan::Pass(batch) => batch,
            Plan::Invoke(batch) => {
                let event: Value = batch.event().parse().unwrap();
                let records = items(&event["Records"]);
                invocations.push(records.iter().map(|record| text(record, "/kinesis/partitionKey")).collect());
                attempt.reply = Some(reply(records, !trigger.mapping.function_response_types.is_empty()));
                batch
            }
        };
        let checkpoint = trigger.conclude(&query, &mut batch, &attempt, &mut retries);
        world.apply(Command::Call(checkpoint.to_call()));
        world.apply(Command::Call(checkpoint.to_call()));
    }
    panic!("the stream never ends: {invocations:?}");
}

fn update(world: &mut World, uuid: &str, mut request: Value) -> Value {
    request["UUID"] = uuid.into();
    done(world, "lambda:UpdateEventSourceMapping", request)
}

fn plan(world: &World, uuid: &str, retries: &mut Retries) -> Plan {
    let trigger = Trigger::find(&world.state, &world.scope, uuid).unwrap();
    let (shard, from) = trigger.unread(&world.state, &world.scope).pop().unwrap();
    trigger.plan(&Query::at(&world.state, &world.scope, world.now), shard, from, retries)
}

fn next_batch(world: &World, uuid: &str, retries: &mut Retries) -> Batch {
    match plan(world, uuid, retries) {
        Plan::Invoke(batch) => batch,
        plan => panic!("the function isn't invoked: {plan:?}"),
    }
}

fn next_event(world: &World, uuid: &str) -> Value {
    next_batch(world, uuid, &mut Retries::default()).event().parse().unwrap()
}

fn error_reply() -> FunctionReply {
    FunctionReply { is_error: true, payload: Vec::new(), version: "$LATEST".to_owned() }
}

/// Answers the next batch and writes its checkpoint. Returns the object that the leader would put into a bucket.
fn answer(world: &mut World, uuid: &str, reply: FunctionReply, retries: &mut Retries) -> Option<[String; 3]> {
    let trigger = Trigger::find(&world.state, &world.scope, uuid).unwrap();
    let mut batch = next_batch(world, uuid, retries);
    let attempt = Attempt { request_id: "id".to_owned(), reply: Some(reply) };
    let query = Query::at(&world.state, &world.scope, world.now);
    let checkpoint = trigger.conclude(&query, &mut batch, &attempt, retries);
    world.apply(Command::Call(checkpoint.to_call()));
    trigger.failure_object(&batch, &checkpoint)
}

#[test]
fn a_new_leader_continues_at_the_checkpoint() {
    let (world, uuid) = &mut mapped("ab", json!({ "StartingPosition": "LATEST", "BatchSize": 2 }));
    put(world, "cde");
    assert_eq!(drain(world, uuid), ["cd", "e"]);
    put(world, "f");
    assert_eq!(drain(world, uuid), ["f"]);
    assert_eq!(done(world, "lambda:GetEventSourceMapping", json!({ "UUID": uuid }))["LastProcessingResult"], "OK");
}

#[test]
fn a_problem_is_reported_once_when_a_record_waits_and_passes_no_record() {
    let (mut world, uuid) = mapped("a", json!({}));
    let report = |world: &World| {
        let trigger = Trigger::find(&world.state, &world.scope, &uuid).unwrap();
        trigger.report_problem(&world.state, &world.scope, "Denied")
    };
    drain(&mut world, &uuid);
    assert_eq!(report(&world), None);

    put(&mut world, "b");
    let checkpoint = report(&world).unwrap();
    world.apply(Command::Call(checkpoint.to_call()));
    let mapping = done(&mut world, "lambda:GetEventSourceMapping", json!({ "UUID": uuid }));
    assert_eq!(mapping["LastProcessingResult"], "PROBLEM: Denied");
    assert_eq!(report(&world), None);
    assert_eq!(drain(&mut world, &uuid), ["b"]);
}

#[test]
fn only_a_batch_with_room_waits_for_its_window() {
    let (world, uuid) = &mut mapped("ab", json!({ "BatchSize": 2, "MaximumBatchingWindowInSeconds": 30 }));
    let start = world.now;
    assert_eq!(drain(world, uuid), ["ab"]);
    assert!(world.now < start + 1_000);
    put(world, "c");
    assert_eq!(drain(world, uuid), ["c"]);
    assert!(world.now >= start + 30_000);
}

#[test]
fn filters_see_the_data_and_the_key() {
    let filters =
        [r#"{"data": {"letter": ["b"]}}"#, r#"{"partitionKey": ["d"]}"#].map(|pattern| json!({ "Pattern": pattern }));
    let (world, uuid) = &mut mapped("abcde", json!({ "BatchSize": 2, "FilterCriteria": { "Filters": filters } }));
    assert_eq!(drain(world, uuid), ["bd"]);
}

#[test]
fn a_failing_batch_blocks_its_shard_until_it_is_reported_once() {
    let reports = ["ReportBatchItemFailures"];
    for (mut settings, expected, discarded) in [
        (json!({}), "aXcd aXcd e", 4),
        (json!({ "BisectBatchOnFunctionError": true }), "aXcd aX a X X cd e", 1),
        (json!({ "FunctionResponseTypes": reports }), "aXcd Xcd e", 3),
        (json!({ "FunctionResponseTypes": reports, "BisectBatchOnFunctionError": true }), "aXcd Xcd X X cd e", 1),
    ] {
        settings["BatchSize"] = 4.into();
        settings["MaximumRetryAttempts"] = 1.into();
        let (world, uuid) = &mut mapped("aXcde", settings);
        assert_eq!(drain(world, uuid).join(" "), expected);
        let message = record(world);
        assert_eq!(message["KinesisBatchInfo"]["batchSize"], discarded);
        assert_eq!(message["requestContext"]["approximateInvokeCount"], 2);
        assert_eq!(done(world, "sqs:ReceiveMessage", json!({ "QueueUrl": "q" }))["Messages"].get(0), None);
    }
}

#[test]
fn old_records_go_to_the_destination_without_the_young() {
    let (world, uuid) = &mut mapped("ab", json!({ "MaximumRecordAgeInSeconds": 60 }));
    world.now += 61_000;
    put(world, "c");
    assert_eq!(drain(world, uuid), ["c"]);
    let message = record(world);
    assert_eq!(message["requestContext"]["condition"], "RecordAgeExceeded");
    assert_eq!(message["KinesisBatchInfo"]["batchSize"], 2);
}

#[test]
fn a_record_of_exactly_the_maximum_age_is_delivered() {
    let (world, uuid) = &mut mapped("a", json!({ "MaximumRecordAgeInSeconds": 60 }));
    world.now += 60_000;
    assert_eq!(drain(world, uuid), ["a"]);
}

#[test]
fn a_mapping_starts_at_its_timestamp_even_in_the_future() {
    let settings = json!({ "StartingPosition": "AT_TIMESTAMP", "StartingPositionTimestamp": 2_000 });
    let (world, uuid) = &mut mapped("a", settings);
    world.now = 1_999_999;
    put(world, "b");
    world.now = 2_000_000;
    put(world, "c");
    assert_eq!(drain(world, uuid), ["c"]);
}

#[test]
fn by_default_a_batch_is_retried_with_a_wait_that_doubles_up_to_a_minute() {
    let (world, uuid) = &mut mapped("a", json!({}));
    let retries = &mut Retries::default();
    for expected in [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000] {
        answer(world, uuid, error_reply(), retries);
        let Plan::Wait(wait) = plan(world, uuid, retries) else { panic!("the retry doesn't wait") };
        assert_eq!(wait, expected);
        world.now += wait;
    }
    answer(world, uuid, FunctionReply::default(), retries);
    put(world, "b");
    answer(world, uuid, error_reply(), retries);
    assert!(matches!(plan(world, uuid, retries), Plan::Wait(250)));
}

#[test]
fn an_empty_report_is_a_success_and_a_malformed_report_fails_the_whole_batch() {
    let (world, uuid) = &mut mapped("", json!({ "FunctionResponseTypes": ["ReportBatchItemFailures"] }));
    for (payload, repeated) in [
        ("", ""),
        ("null", ""),
        (r#"{"batchItemFailures": null}"#, ""),
        ("{", "ab"),
        (r#"{"batchItemFailures": [{"itemIdentifier": ""}]}"#, "ab"),
        (r#"{"batchItemFailures": [{"id": "1"}]}"#, "ab"),
    ] {
        put(world, "ab");
        let reply = FunctionReply { payload: payload.into(), ..FunctionReply::default() };
        answer(world, uuid, reply, &mut Retries::default());
        assert_eq!(drain(world, uuid).concat(), repeated, "{payload}");
    }
}

#[test]
fn a_bucket_also_gets_the_discarded_records() {
    let (world, uuid) = &mut mapped("a", json!({ "MaximumRetryAttempts": 0 }));
    let retries = &mut Retries::default();
    assert_eq!(answer(world, uuid, error_reply(), retries), None);

    update(world, uuid, json!({ "DestinationConfig": { "OnFailure": { "Destination": "arn:aws:s3:::failures" } } }));
    put(world, "bc");
    let event = next_event(world, uuid);
    let [bucket, key, content] = answer(world, uuid, error_reply(), retries).unwrap();
    assert_eq!(bucket, "failures");
    assert_eq!(key, format!("aws/lambda/{uuid}/shardId-000000000000/1970/01/01/1970-01-01T00.16.40-id"));
    let message: Value = content.parse().unwrap();
    assert_eq!(text(&message, "/payload").parse::<Value>().unwrap(), event);
    assert_eq!(message["requestContext"]["condition"], "RetryAttemptsExhausted");
    assert_eq!(message["KinesisBatchInfo"]["endSequenceNumber"], event["Records"][1]["kinesis"]["sequenceNumber"]);
}

#[test]
fn a_new_record_wakes_the_mappings_of_its_stream_and_of_its_consumers() {
    let (mut world, direct_uuid) = mapped("", json!({}));
    let world = &mut world;
    let mapping = |source: &str| json!({ "FunctionName": "f", "EventSourceArn": source, "StartingPosition": "LATEST" });
    let neighbour = arn("kinesis", "stream/s2");
    let consumer = arn("kinesis", "stream/s/consumer/reader:1000");
    refused(world, "lambda:CreateEventSourceMapping", mapping(&neighbour), INVALID);
    refused(world, "lambda:CreateEventSourceMapping", mapping(&consumer), INVALID);
    done(world, "kinesis:CreateStream", json!({ "StreamName": "s2" }));
    let registration = json!({ "StreamARN": arn("kinesis", "stream/s"), "ConsumerName": "reader" });
    done(world, "kinesis:RegisterStreamConsumer", registration);
    done(world, "lambda:CreateEventSourceMapping", mapping(&neighbour));
    let consumer_uuid = text(&done(world, "lambda:CreateEventSourceMapping", mapping(&consumer)), "/UUID");

    let before = world.state.all_documents();
    put(world, "a");
    let after = world.state.all_documents();
    let woken: Vec<&str> = after.changed_since(&before).flat_map(|key| readers(&world.state, key)).collect();
    assert_eq!(woken, [&direct_uuid, &consumer_uuid]);
    assert_eq!(next_event(world, &consumer_uuid)["Records"][0]["eventSourceARN"], consumer);
}

#[test]
fn a_disabled_mapping_keeps_its_position_until_it_is_deleted() {
    let (world, uuid) = &mut mapped("a", json!({}));
    drain(world, uuid);
    update(world, uuid, json!({ "Enabled": false }));
    put(world, "b");
    assert!(Trigger::find(&world.state, &world.scope, uuid).is_none());
    assert!(reads_stream(&world.state, &world.scope, uuid));
    update(world, uuid, json!({ "Enabled": true }));
    assert_eq!(drain(world, uuid), ["b"]);
    done(world, "lambda:DeleteEventSourceMapping", json!({ "UUID": uuid }));
    assert!(!reads_stream(&world.state, &world.scope, uuid));
}

#[test]
fn a_missing_function_is_a_problem_only_when_a_record_waits() {
    let (world, uuid) = &mut mapped("", json!({}));
    let result = |world: &mut World| {
        let mapping = done(world, "lambda:GetEventSourceMapping", json!({ "UUID": uuid }));
        text(&mapping, "/LastProcessingResult")
    };
    done(world, "lambda:DeleteFunction", json!({ "FunctionName": "f" }));
    assert_eq!(result(world), "No records processed");
    put(world, "a");
    assert!(result(world).starts_with("PROBLEM: Function not found"));
    done(world, "kinesis:DeleteStream", json!({ "StreamName": "s" }));
    assert!(result(world).starts_with("PROBLEM: "));
}

#[test]
fn the_settings_have_the_defaults_and_the_limits_of_aws() {
    let (world, uuid) = &mut mapped("", json!({}));
    for (field, default, maximum) in [
        ("BatchSize", 100, 10_000),
        ("MaximumRecordAgeInSeconds", -1, 604_800),
        ("MaximumRetryAttempts", -1, 10_000),
        ("ParallelizationFactor", 1, 10),
    ] {
        assert_eq!(update(world, uuid, json!({}))[field], default);
        assert_eq!(update(world, uuid, json!({ field: maximum }))[field], maximum);
        let request = json!({ "UUID": uuid, field: maximum + 1 });
        refused(world, "lambda:UpdateEventSourceMapping", request, "ValidationException");
    }
    for mut request in [
        json!({ "MaximumRecordAgeInSeconds": 59 }),
        json!({ "TumblingWindowInSeconds": 1 }),
        json!({ "DestinationConfig": { "OnSuccess": { "Destination": arn("sqs", "q") } } }),
        json!({ "DestinationConfig": { "OnFailure": { "Destination": arn("sqs", "q.fifo") } } }),
        json!({ "DestinationConfig": { "OnFailure": { "Destination": arn("lambda", "function:f") } } }),
    ] {
        request["UUID"] = uuid.as_str().into();
        refused(world, "lambda:UpdateEventSourceMapping", request, INVALID);
    }
}

#[test]
fn a_producer_can_send_1_mib_in_a_record_and_10_mib_in_a_request() {
    let (world, _) = &mut mapped("", json!({}));
    let mut sizes = vec![MIB; 10];
    put_large(world, &sizes).unwrap();
    sizes.push(1);
    assert!(put_large(world, &sizes).unwrap_err().starts_with("InvalidArgumentException"));
    assert!(put_large(world, &[MIB + 2]).unwrap_err().starts_with("ValidationException"));
}

#[test]
fn a_batch_that_fills_the_6_mib_of_an_event_does_not_wait_for_its_window() {
    let (world, uuid) = &mut mapped("", json!({ "BatchSize": 10_000, "MaximumBatchingWindowInSeconds": 30 }));
    for _ in 0..6 {
        put_large(world, &[1_300; 500]).unwrap();
    }
    let bytes = next_batch(world, uuid, &mut Retries::default()).event().len();
    assert!((6 * MIB - 2_500..=6 * MIB).contains(&bytes), "{bytes}");
}

#[test]
fn a_discarded_batch_that_reaches_no_destination_counts_as_dropped() {
    // A checkpoint keeps the failure for a bucket only if the leader couldn't write the object.
    for (destination, reason) in [
        (json!({}), "the mapping has no destination"),
        (json!({ "Destination": arn("sqs", "missing") }), "missing refused"),
        (json!({ "Destination": "arn:aws:s3:::failures" }), "failures refused"),
    ] {
        let (world, uuid) = &mut mapped("X", json!({ "MaximumRetryAttempts": 0 }));
        update(world, uuid, json!({ "DestinationConfig": { "OnFailure": destination } }));
        drain(world, uuid);
        let backlog: LambdaBacklog = world.state.document(&world.scope, "f").unwrap();
        assert_eq!(backlog.dropped, 1);
        assert!(backlog.problem.contains(reason), "{}", backlog.problem);
    }
}

#[test]
fn a_record_that_does_not_fit_into_an_event_is_discarded_alone() {
    let (world, uuid) = &mut mapped("a", json!({}));
    let stream = arn("kinesis", "stream/s");
    done(world, "kinesis:UpdateMaxRecordSize", json!({ "StreamARN": stream, "MaxRecordSizeInKiB": 10_240 }));
    put_large(world, &[5 * MIB]).unwrap();
    put(world, "c");
    assert_eq!(drain(world, uuid), ["a", "c"]);
    assert_eq!(record(world)["requestContext"]["condition"], "MaximumPayloadSizeExceeded");
}

#[test]
fn only_a_batch_with_a_record_from_a_rule_has_a_trace_header() {
    let (world, uuid) = &mut mapped("a", json!({}));
    let header = |world: &World| next_batch(world, uuid, &mut Retries::default()).trace_header();
    assert_eq!(header(world), None);
    let target = json!({ "Id": "s", "Arn": arn("kinesis", "stream/s"), "RoleArn": "arn:aws:iam::123456789012:role/r" });
    done(world, "events:PutRule", json!({ "Name": "sales", "EventPattern": r#"{"source": ["shop"]}"# }));
    done(world, "events:PutTargets", json!({ "Rule": "sales", "Targets": [target] }));
    done(world, "events:PutEvents", json!({ "Entries": [{ "Source": "shop", "DetailType": "sale", "Detail": "{}" }] }));
    put(world, "b");
    let lineage = Lineage::in_header(&header(world).unwrap()).unwrap();
    assert_eq!(lineage.marks().len(), 1);
}

#[test]
fn the_changes_of_a_table_are_delivered_and_reported_in_the_form_of_dynamodb() {
    let world = &mut crate::callers::world();
    let table = json!({
        "TableName": "orders",
        "BillingMode": "PAY_PER_REQUEST",
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
        "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "StreamSpecification": { "StreamEnabled": true, "StreamViewType": "NEW_IMAGE" },
    });
    let description = done(world, "dynamodb:CreateTable", table)["TableDescription"].take();
    let stream = text(&description, "/LatestStreamArn");
    let mut mapping = json!({
        "FunctionName": "f",
        "EventSourceArn": stream,
        "StartingPosition": "AT_TIMESTAMP",
        "MaximumRetryAttempts": 0,
        "DestinationConfig": { "OnFailure": { "Destination": arn("sqs", "q") } },
    });
    let refusal = format!("{INVALID}: Unsupported starting position");
    refused(world, "lambda:CreateEventSourceMapping", mapping.clone(), &refusal);
    mapping["StartingPosition"] = "LATEST".into();
    let uuid = text(&done(world, "lambda:CreateEventSourceMapping", mapping), "/UUID");

    world.now = 1_200_500;
    let item = json!({ "id": { "S": "a" } });
    let write = json!([r#"["a"]"#, { "attributes": item.to_string(), "size": 3 }]);
    let tables = json!({ "orders": { "id": description["TableId"], "version": 0, "read": {}, "writes": [write] } });
    ask_as_controller(world, "dynamodb:CommitItems", &json!({ "tables": tables, "response": {} })).unwrap();
    let change = next_event(world, &uuid)["Records"][0].take();
    assert_eq!(change["eventSourceARN"], stream);
    assert_eq!(change["dynamodb"]["NewImage"], item);
    answer(world, &uuid, error_reply(), &mut Retries::default());
    let location = record(world)["DDBStreamBatchInfo"].take();
    assert_eq!(location["startSequenceNumber"], change["dynamodb"]["SequenceNumber"]);
    assert_eq!(location["approximateArrivalOfFirstRecord"], "1970-01-01T00:20:00Z");
}
