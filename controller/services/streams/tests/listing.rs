//! The pages and the filters of lists.

use drydock_world::done;
use serde_json::json;

use crate::{INVALID, assert_refused, call, column, shard_id, world};

#[test]
fn a_list_of_streams_continues_after_a_token_or_a_name() {
    let world = &mut world(1);
    done(world, "kinesis:CreateStream", json!({ "StreamName": "views" }));
    let first_page = done(world, "kinesis:ListStreams", json!({ "Limit": 1 }));
    assert_eq!(first_page["HasMoreStreams"], true);
    for request in [json!({ "NextToken": first_page["NextToken"] }), json!({ "ExclusiveStartStreamName": "clicks" })] {
        assert_eq!(done(world, "kinesis:ListStreams", request)["StreamNames"], json!(["views"]));
    }
}

#[test]
fn a_page_of_shards_says_whether_more_follow() {
    let world = &mut world(4);
    for (start, has_more) in [(0, true), (1, false)] {
        let expected = [start + 1, start + 2].map(shard_id);
        let response = call(world, "DescribeStream", json!({ "Limit": 2, "ExclusiveStartShardId": shard_id(start) }));
        assert_eq!(column(&response["StreamDescription"]["Shards"], "/ShardId"), expected);
        assert_eq!(response["StreamDescription"]["HasMoreShards"], has_more);
        let page = call(world, "ListShards", json!({ "MaxResults": 2, "ExclusiveStartShardId": shard_id(start) }));
        assert_eq!(column(&page["Shards"], "/ShardId"), expected);
        assert_eq!(page["NextToken"].is_string(), has_more);
    }
    let page = call(world, "ListShards", json!({ "MaxResults": 3 }));
    let request = json!({ "NextToken": page["NextToken"] });
    assert_refused(world, "ListShards", request.clone(), "InvalidArgumentException: NextToken and StreamName");
    assert_eq!(column(&done(world, "kinesis:ListShards", request)["Shards"], "/ShardId"), [shard_id(3)]);
}

#[test]
fn a_filter_selects_the_shards_that_were_open_at_its_time() {
    let world = &mut world(1);
    world.now = 2_000_000;
    call(world, "SplitShard", json!({ "ShardToSplit": shard_id(0), "NewStartingHashKey": "9" }));
    world.now = 3_000_000;
    for (filter, numbers) in [
        (json!({ "Type": "FROM_TRIM_HORIZON" }), 0..=2),
        (json!({ "Type": "AT_TRIM_HORIZON" }), 0..=0),
        (json!({ "Type": "AFTER_SHARD_ID", "ShardId": shard_id(1) }), 2..=2),
        (json!({ "Type": "AT_TIMESTAMP", "Timestamp": 1_999.999 }), 0..=0),
        (json!({ "Type": "AT_TIMESTAMP", "Timestamp": 2_000 }), 0..=2),
        (json!({ "Type": "AT_TIMESTAMP", "Timestamp": 2_000.001 }), 1..=2),
        (json!({ "Type": "FROM_TIMESTAMP", "Timestamp": 1 }), 0..=2),
        (json!({ "Type": "FROM_TIMESTAMP", "Timestamp": 2_001 }), 1..=2),
    ] {
        let expected: Vec<String> = numbers.map(shard_id).collect();
        let page = call(world, "ListShards", json!({ "ShardFilter": filter }));
        assert_eq!(column(&page["Shards"], "/ShardId"), expected, "{filter}");
    }
    assert_refused(world, "ListShards", json!({ "ShardFilter": { "Type": "AT_TIMESTAMP" } }), INVALID);
}
