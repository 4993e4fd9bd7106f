//! The hash keys of shards, and the changes of shards that are allowed.

use serde_json::{Value, json};

use crate::{INVALID, LIMIT_EXCEEDED, assert_refused, call, column, shard_id, world};

fn split(shard: u32, boundary: u128) -> Value {
    json!({ "ShardToSplit": shard_id(shard), "NewStartingHashKey": boundary.to_string() })
}

fn scaling(count: u32) -> Value {
    json!({ "TargetShardCount": count, "ScalingType": "UNIFORM_SCALING" })
}

#[test]
fn new_shards_divide_the_hash_keys_evenly() {
    for (count, width) in [(3, u128::MAX / 3), (4, 1 << 126)] {
        let expected: Vec<String> = (0..count).map(|index| (u128::from(index) * width).to_string()).collect();
        let page = call(&mut world(count), "ListShards", json!({}));
        assert_eq!(column(&page["Shards"], "/HashKeyRange/StartingHashKey"), expected);
    }
}

#[test]
fn the_boundary_of_a_split_is_inside_the_parent_and_belongs_to_the_upper_child() {
    let world = &mut world(2);
    assert_refused(world, "SplitShard", split(0, 0), INVALID);
    assert_refused(world, "SplitShard", split(0, 1 << 127), INVALID);
    call(world, "SplitShard", split(0, 100));
    for (hash, shard) in [("0", 2), ("99", 2), ("100", 3)] {
        let record = json!({ "PartitionKey": "a", "Data": "", "ExplicitHashKey": hash });
        assert_eq!(call(world, "PutRecord", record)["ShardId"], shard_id(shard));
    }
}

#[test]
fn only_adjacent_shards_merge_and_their_order_does_not_matter() {
    let world = &mut world(3);
    let pair = |shard, adjacent| json!({ "ShardToMerge": shard_id(shard), "AdjacentShardToMerge": shard_id(adjacent) });
    assert_refused(world, "MergeShards", pair(0, 2), INVALID);
    assert_refused(world, "MergeShards", pair(1, 1), INVALID);
    call(world, "MergeShards", pair(0, 1));
    call(world, "MergeShards", pair(2, 3));
    let child = call(world, "ListShards", json!({}))["Shards"][4].take();
    assert_eq!(child["ParentShardId"], shard_id(2));
    assert_eq!(child["AdjacentParentShardId"], shard_id(3));
    assert_eq!(child["HashKeyRange"], json!({ "StartingHashKey": "0", "EndingHashKey": u128::MAX.to_string() }));
}

#[test]
fn scaling_at_most_doubles_or_halves_the_shards() {
    let world = &mut world(8);
    for (count, direction) in [(17, "up"), (3, "down")] {
        let refusal = format!("{LIMIT_EXCEEDED}: UpdateShardCount cannot scale {direction}");
        assert_refused(world, "UpdateShardCount", scaling(count), &refusal);
    }
    assert_eq!(call(world, "UpdateShardCount", scaling(4))["CurrentShardCount"], 8);
    assert_eq!(call(world, "UpdateShardCount", scaling(8))["CurrentShardCount"], 4);
}

#[test]
fn a_region_has_at_most_2000_open_shards() {
    let world = &mut world(1_999);
    call(world, "SplitShard", split(0, 100));
    assert_refused(world, "SplitShard", split(1_999, 50), LIMIT_EXCEEDED);
    assert_refused(world, "UpdateShardCount", scaling(2_001), LIMIT_EXCEEDED);
}
