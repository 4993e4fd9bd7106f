//! Tests of Kinesis and of the shard log beneath it.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod limits;
mod listing;
mod resharding;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::resources::items;
use drydock_kit::{Protocol, Registry, shards};
use drydock_world::{World, done, refused, text};
use serde_json::{Value, json};

const ARN: &str = "arn:aws:kinesis:eu-west-1:123456789012:stream/clicks";
const HOUR_MS: u64 = 3_600_000;
const INVALID: &str = "InvalidArgumentException";
const LIMIT_EXCEEDED: &str = "LimitExceededException";
const NOT_FOUND: &str = "ResourceNotFoundException";
const VALIDATION: &str = "ValidationException";

fn call(world: &mut World, operation: &str, mut request: Value) -> Value {
    request["StreamName"] = "clicks".into();
    done(world, &format!("kinesis:{operation}"), request)
}

#[track_caller]
fn assert_refused(world: &mut World, operation: &str, mut request: Value, expected: &str) {
    request["StreamName"] = "clicks".into();
    refused(world, &format!("kinesis:{operation}"), request, expected);
}

/// One string of each item of a list.
fn column(list: &Value, path: &str) -> Vec<String> {
    items(list).iter().map(|item| text(item, path)).collect()
}

fn shard_id(number: u32) -> String {
    format!("shardId-{number:012}")
}

fn world(shards: u32) -> World {
    let mut world = World::with(&[&drydock_streams::SERVICE]);
    call(&mut world, "CreateStream", json!({ "ShardCount": shards }));
    world
}

fn put(world: &mut World, key: &str) -> Value {
    call(world, "PutRecord", json!({ "PartitionKey": key, "Data": STANDARD.encode(key) }))
}

fn iterator(world: &mut World, kind: &str, mut request: Value) -> Value {
    request["ShardId"] = "shardId-000000000000".into();
    request["ShardIteratorType"] = kind.into();
    call(world, "GetShardIterator", request)
}

/// The keys of the records of the first shard, joined.
fn read(world: &mut World, kind: &str, request: Value) -> String {
    let iterator = iterator(world, kind, request);
    items(&call(world, "GetRecords", iterator)["Records"]).iter().map(|record| text(record, "/PartitionKey")).collect()
}

#[test]
fn each_kind_of_iterator_starts_at_its_record() {
    let world = &mut world(1);
    put(world, "a");
    world.now = 2_000_500;
    let second = json!({ "StartingSequenceNumber": put(world, "b")["SequenceNumber"] });
    put(world, "c");
    let start = call(world, "ListShards", json!({}))["Shards"][0]["SequenceNumberRange"].take();
    assert_eq!(read(world, "TRIM_HORIZON", json!({})), "abc");
    assert_eq!(read(world, "AFTER_SEQUENCE_NUMBER", start), "abc");
    assert_eq!(read(world, "AT_SEQUENCE_NUMBER", second.clone()), "bc");
    assert_eq!(read(world, "AFTER_SEQUENCE_NUMBER", second), "c");
    assert_eq!(read(world, "AT_TIMESTAMP", json!({ "Timestamp": 2_000.5 })), "bc");
    assert_eq!(read(world, "LATEST", json!({})), "");
}

#[test]
fn a_key_goes_to_the_shard_of_its_md5() {
    let world = &mut world(16);
    // The digests start with 0, 9 and 4.
    for (key, shard) in [("a", 0), ("b", 9), ("c", 4)] {
        assert_eq!(put(world, key)["ShardId"], format!("shardId-{shard:012}"));
    }
}

#[test]
fn an_iterator_is_base64_and_the_plain_form_of_the_releases_still_works() {
    use base64::Engine as _;
    let world = &mut world(1);
    let request = iterator(world, "LATEST", json!({}));
    let bytes = base64::engine::general_purpose::STANDARD.decode(request["ShardIterator"].as_str().unwrap()).unwrap();
    let plain = std::str::from_utf8(&bytes[3..]).unwrap();
    assert!(plain.starts_with("clicks/0/"), "{plain}");
    let response = call(world, "GetRecords", json!({ "ShardIterator": plain }));
    assert_eq!(response, call(world, "GetRecords", request));
}

#[test]
fn an_iterator_expires_and_is_bound_to_its_stream() {
    let world = &mut world(1);
    let request = iterator(world, "LATEST", json!({}));
    for token in ["", "clicks", "clicks/é/1/1", "clicks/0/-1/1", "clicks/0/1/99999999999999999999"] {
        refused(world, "kinesis:GetRecords", json!({ "ShardIterator": token }), "InvalidArgumentException");
    }
    world.now += 1_000;
    call(world, "DeleteStream", json!({}));
    call(world, "CreateStream", json!({}));
    refused(world, "kinesis:GetRecords", request.clone(), "ResourceNotFoundException");
    world.now += 300_000;
    refused(world, "kinesis:GetRecords", request, "ExpiredIteratorException");
}

#[test]
fn one_bad_record_refuses_the_whole_batch() {
    let world = &mut world(1);
    let good = json!({ "PartitionKey": "é".repeat(256), "Data": "" });
    for bad in
        [json!({ "PartitionKey": "", "Data": "" }), json!({ "PartitionKey": "a", "Data": "", "ExplicitHashKey": "0x" })]
    {
        refused(
            world,
            "kinesis:PutRecords",
            json!({ "StreamARN": ARN, "Records": [good, bad] }),
            "ValidationException",
        );
    }
    assert_eq!(read(world, "TRIM_HORIZON", json!({})), "");
    call(world, "PutRecord", good);
}

#[test]
fn open_shards_cover_all_keys_once_after_any_scaling() {
    let world = &mut world(1);
    for count in [2, 3, 6, 5, 7, 4, 2, 1] {
        call(world, "UpdateShardCount", json!({ "TargetShardCount": count, "ScalingType": "UNIFORM_SCALING" }));
        let open = call(world, "ListShards", json!({ "ShardFilter": { "Type": "AT_LATEST" } }));
        let range = |shard| {
            ["Starting", "Ending"].map(|end| text(shard, &format!("/HashKeyRange/{end}HashKey")).parse().unwrap())
        };
        let mut ranges: Vec<[u128; 2]> = items(&open["Shards"]).iter().map(range).collect();
        ranges.sort_unstable();
        assert_eq!((ranges.len(), ranges[0][0], ranges[count - 1][1]), (count, 0, u128::MAX));
        assert!(ranges.windows(2).all(|pair| pair[0][1] + 1 == pair[1][0]), "{ranges:?}");
    }
}

#[test]
fn a_consumer_reads_ancestors_first_even_through_empty_shards() {
    let world = &mut world(1);
    let earlier = text(&put(world, "a"), "/SequenceNumber");
    for count in [2, 1] {
        call(world, "UpdateShardCount", json!({ "TargetShardCount": count, "ScalingType": "UNIFORM_SCALING" }));
    }
    assert!(text(&put(world, "a"), "/SequenceNumber") > earlier);
    let mut positions = shards::Positions::new();
    for expected in [0, 3] {
        let unread = shards::unread(&world.state, &world.scope, ARN, &positions);
        assert_eq!(unread.iter().map(|(shard, _)| shard.number).collect::<Vec<_>>(), [expected]);
        positions.insert(expected, unread[0].0.next_position);
    }
    let iterator = iterator(world, "TRIM_HORIZON", json!({}));
    let end = call(world, "GetRecords", iterator);
    assert_eq!((end.get("NextShardIterator"), items(&end["ChildShards"]).len()), (None, 2));
}

#[test]
fn records_and_closed_shards_expire() {
    let world = &mut world(1);
    call(world, "IncreaseStreamRetentionPeriod", json!({ "RetentionPeriodHours": 48 }));
    put(world, "a");
    world.now += 30 * HOUR_MS;
    put(world, "b");
    call(world, "SplitShard", json!({ "ShardToSplit": "shardId-000000000000", "NewStartingHashKey": "9" }));
    assert_eq!(world.run_timers(), 0);
    world.now += 20 * HOUR_MS;
    world.run_timers();
    assert_eq!(read(world, "TRIM_HORIZON", json!({})), "b");
    world.now += 30 * HOUR_MS;
    world.run_timers();
    assert_eq!(shards::list(&world.state, &world.scope, ARN).len(), 2);
    assert_eq!(world.state.count_documents::<shards::ShardRecord>(&world.scope, ""), 0);
}

#[test]
fn the_cbor_of_java_has_times_in_milliseconds() {
    let model = Registry::of(&world(1).state).model("kinesis").unwrap();
    let fields = json!({ "Timestamp": 1.5 });
    let bytes = Protocol::Cbor11.event(model, "StartingPosition", &fields).unwrap();
    assert_eq!(bytes, b"\xa1\x69Timestamp\xc1\x19\x05\xdc");
    let read = Protocol::Cbor11.read(model, "GetShardIterator", &bytes.as_slice().into()).unwrap();
    assert_eq!(serde_json::from_slice::<Value>(&read).unwrap(), fields);
}
