//! DynamoDB Streams: iterators, the contents of records, and the life of a stream.

use drydock_storage::dynamodb::store::Encoded;
use drydock_world::{World, ask, ask_as_controller, done, refused, text};
use serde_json::{Value, json};

use crate::assert_refusal;
use crate::tables::{create, insert, job};

fn latest_stream(world: &mut World) -> Value {
    let table = done(world, "dynamodb:DescribeTable", json!({ "TableName": "jobs" }));
    let request = json!({ "StreamArn": table["Table"]["LatestStreamArn"] });
    done(world, "dynamodbstreams:DescribeStream", request)["StreamDescription"].take()
}

fn read(world: &mut World, stream: &Value, start: &str, number: Option<&Value>) -> Result<Value, String> {
    let request = json!({
        "StreamArn": stream["StreamArn"], "ShardId": stream["Shards"][0]["ShardId"],
        "ShardIteratorType": start, "SequenceNumber": number,
    });
    let iterator = ask(world, "dynamodbstreams:GetShardIterator", &request)?;
    ask(world, "dynamodbstreams:GetRecords", &iterator)
}

fn ids(page: &Value) -> String {
    page["Records"].as_array().unwrap().iter().map(|record| text(record, "/dynamodb/Keys/id/N")).collect()
}

fn replace_stream(world: &mut World, view: &str) {
    for setting in [json!({ "StreamEnabled": false }), json!({ "StreamEnabled": true, "StreamViewType": view })] {
        done(world, "dynamodb:UpdateTable", json!({ "TableName": "jobs", "StreamSpecification": setting }));
    }
}

#[test]
fn an_iterator_starts_where_its_type_says_and_lasts_fifteen_minutes() {
    let world = &mut crate::world();
    let table = create(world);
    insert(world, &table, &[job(1, 0), job(2, 0), job(3, 0)]).unwrap();
    let stream = latest_stream(world);
    let page = read(world, &stream, "TRIM_HORIZON", None).unwrap();
    let second = page.pointer("/Records/1/dynamodb/SequenceNumber");
    for (start, number, expected) in [
        ("AT_SEQUENCE_NUMBER", stream.pointer("/Shards/0/SequenceNumberRange/StartingSequenceNumber"), "123"),
        ("AT_SEQUENCE_NUMBER", second, "23"),
        ("AFTER_SEQUENCE_NUMBER", second, "3"),
        ("LATEST", None, ""),
    ] {
        assert_eq!(ids(&read(world, &stream, start, number).unwrap()), expected, "{start}");
    }
    assert_refusal(read(world, &stream, "LATEST", second), "ValidationException");

    insert(world, &table, &[job(4, 0), job(5, 0), job(6, 0)]).unwrap();
    let request = |limit: u32| json!({ "ShardIterator": page["NextShardIterator"], "Limit": limit });
    refused(world, "dynamodbstreams:GetRecords", request(1_001), "ValidationException");
    world.now += 15 * 60_000;
    assert_eq!(ids(&done(world, "dynamodbstreams:GetRecords", request(2))), "45");
    world.now += 1;
    refused(world, "dynamodbstreams:GetRecords", request(2), "ExpiredIteratorException");
}

#[test]
fn each_real_change_has_a_record_with_the_images_of_the_view() {
    let old = job(1, 1);
    let new = job(1, 2);
    for (view, images) in [
        ("KEYS_ONLY", [None, None]),
        ("OLD_IMAGE", [Some(&old), None]),
        ("NEW_IMAGE", [None, Some(&new)]),
        ("NEW_AND_OLD_IMAGES", [Some(&old), Some(&new)]),
    ] {
        let world = &mut crate::world();
        let table = create(world);
        replace_stream(world, view);
        for item in [Some(&old), Some(&old), Some(&new), None] {
            let writes = [(table.layout.key_of(&old), item.cloned().map(Encoded::new))];
            let tables = json!({ "jobs": { "id": table.table_id, "read": {}, "writes": writes } });
            ask_as_controller(world, "dynamodb:CommitItems", &json!({ "tables": tables, "response": {} })).unwrap();
        }
        let stream = latest_stream(world);
        let records = read(world, &stream, "TRIM_HORIZON", None).unwrap()["Records"].take();
        assert_eq!([0, 1, 2].map(|index| &records[index]["eventName"]), ["INSERT", "MODIFY", "REMOVE"]);
        assert_eq!(["OldImage", "NewImage"].map(|field| records[1]["dynamodb"].get(field)), images, "{view}");
    }
}

#[test]
fn a_disabled_stream_ends_and_is_listed_for_another_day() {
    let world = &mut crate::world();
    let table = create(world);
    insert(world, &table, &[job(1, 0)]).unwrap();
    let stream = latest_stream(world);
    replace_stream(world, "NEW_IMAGE");
    insert(world, &table, &[job(2, 0)]).unwrap();
    let page = read(world, &stream, "TRIM_HORIZON", None).unwrap();
    assert_eq!(ids(&page), "1");
    assert_eq!(page.get("NextShardIterator"), None);

    world.now += 86_400_000 - 1;
    world.run_timers();
    let list = |world: &mut World, request| done(world, "dynamodbstreams:ListStreams", request);
    assert_eq!(list(world, json!({ "Limit": 1 }))["LastEvaluatedStreamArn"], stream["StreamArn"]);
    assert_eq!(list(world, json!({ "TableName": "other" }))["Streams"], json!([]));
    let remainder = list(world, json!({ "ExclusiveStartStreamArn": stream["StreamArn"] }));
    world.now += 1;
    world.run_timers();
    assert_eq!(list(world, json!({ "TableName": "jobs" })), remainder);
}
