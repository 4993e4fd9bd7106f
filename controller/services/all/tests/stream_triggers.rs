//! Functions that read streams. The tests play the leader, and a record's partition key is one letter.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Query;
use drydock_kit::functions::FunctionReply;
use drydock_kit::resources::items;
use drydock_lambda::streams::{Attempt, Plan, Retries, Trigger};
use drydock_state::Command;
use drydock_world::{World, done, text};
use serde_json::{Value, json};

use crate::callers::{arn, record};

fn put(world: &mut World, keys: &str) {
    for key in keys.chars() {
        let data = STANDARD.encode(json!({ "letter": key }).to_string());
        done(world, "kinesis:PutRecord", json!({ "StreamName": "s", "PartitionKey": key, "Data": data }));
    }
}

/// A stream with these records, and the UUID of a mapping that sends its failures to the queue.
fn mapped(keys: &str, mut request: Value) -> (World, String) {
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
fn drain(world: &mut World, uuid: &str) -> Vec<String> {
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
