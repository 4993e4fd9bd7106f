//! Rules across an upgrade, and their targets in other services.

use drydock_kit::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use drydock_world::{ask, done};
use serde_json::json;

use super::notifications::received;
use super::{ROLE, put_event, rule};
use crate::callers::arn;

#[test]
fn a_cached_pattern_reads_its_dots_as_nesting_from_the_upgrade_on() {
    let world = &mut crate::world().at_schema(SCHEMA_STRICTER);
    done(world, "sqs:CreateQueue", json!({ "QueueName": "q" }));
    rule(world, &["shop"], json!({ "Arn": arn("sqs", "q") }));
    done(world, "events:PutRule", json!({ "Name": "echo", "EventPattern": r#"{"detail.state": ["paid"]}"# }));
    for (schema, source) in [(SCHEMA_STRICTER, "before"), (SCHEMA_KEPT_DATA, "after")] {
        world.schema = schema;
        done(
            world,
            "events:PutEvents",
            json!({ "Entries": [{ "Source": source, "DetailType": "t", "Detail": r#"{"state": "paid"}"# }] }),
        );
    }
    assert_eq!(received(world, "/source"), ["after"]);
}

#[test]
fn a_stream_gets_the_input_under_the_key_from_the_event() {
    let world = &mut crate::world();
    done(world, "kinesis:CreateStream", json!({ "StreamName": "s", "ShardCount": 1 }));
    world.now += 60_000;
    let parameters = json!({ "PartitionKeyPath": "$.source" });
    rule(
        world,
        &["shop"],
        json!({ "Arn": arn("kinesis", "stream/s"), "RoleArn": ROLE, "Input": "{}", "KinesisParameters": parameters }),
    );
    put_event(world, "");
    let position = json!({ "StreamName": "s", "ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON" });
    let iterator = done(world, "kinesis:GetShardIterator", position);
    let record = &done(world, "kinesis:GetRecords", iterator)["Records"][0];
    assert_eq!([&record["PartitionKey"], &record["Data"]], ["shop", "e30="]);
}

#[test]
fn an_invalid_pattern_is_refused_with_the_place_of_its_mistake() {
    let request = json!({ "Name": "r", "EventPattern": "{\"é\": [1],\n \"b\": [{\"prefix\": 7}]}" });
    let world = &mut crate::world();
    // A state has no schema before its first entry.
    done(world, "events:CreateEventBus", json!({ "Name": "first" }));
    let refusal = ask(world, "events:PutRule", &request).unwrap_err();
    assert!(refusal.contains("must be a string") && refusal.ends_with("line: 2, column: 20]"), "{refusal}");
}

#[test]
fn the_default_bus_takes_tags_and_is_listed_once() {
    let world = &mut crate::world();
    let request = json!({ "ResourceARN": arn("events", "event-bus/default"), "Tags": [{ "Key": "a", "Value": "b" }] });
    assert_eq!(done(world, "events:ListTagsForResource", request.clone())["Tags"], json!([]));
    done(world, "events:TagResource", request.clone());
    assert_eq!(done(world, "events:ListTagsForResource", request.clone())["Tags"], request["Tags"]);
    assert_eq!(done(world, "events:ListEventBuses", json!({}))["EventBuses"].as_array().unwrap().len(), 1);
}
