//! The stores that resources share, through downtime, floods and restores.

mod bodies;
mod restores;
mod retention;
mod shares;

use drydock_kit::resources::items;
use drydock_kit::{Millis, ServiceProblem};
use drydock_state::Command;
use drydock_world::{World, done, text};
use serde_json::{Value, json};

const HOUR_MS: Millis = 3_600_000;
const DAY_MS: Millis = 24 * HOUR_MS;
const FIRST_SHARD: &str = "shardId-000000000000";

fn set_clock(world: &mut World, to: Millis) {
    world.apply(Command::SetClock(to));
    world.now = to;
}

fn run_for(world: &mut World, time: Millis) {
    world.now += time;
    world.run_timers();
}

fn create_stream(world: &mut World, name: &str, shards: u32) {
    done(world, "kinesis:CreateStream", json!({ "StreamName": name, "ShardCount": shards }));
}

fn split(world: &mut World) {
    done(
        world,
        "kinesis:SplitShard",
        json!({ "StreamName": "s", "ShardToSplit": FIRST_SHARD, "NewStartingHashKey": "9" }),
    );
}

/// The response of GetRecords for the first shard of the stream `s`.
fn read_from(world: &mut World, mut start: Value) -> Value {
    start["StreamName"] = "s".into();
    start["ShardId"] = FIRST_SHARD.into();
    let iterator = done(world, "kinesis:GetShardIterator", start);
    done(world, "kinesis:GetRecords", iterator)
}

fn read(world: &mut World) -> Value {
    read_from(world, json!({ "ShardIteratorType": "TRIM_HORIZON" }))
}

fn keys(page: Value) -> String {
    items(&page["Records"]).iter().map(|record| text(record, "/PartitionKey")).collect()
}

fn problems(world: &World, kind: &str) -> Vec<ServiceProblem> {
    world.state.service_problems(world.now).into_iter().filter(|problem| problem.kind == kind).collect()
}

/// The one problem of a kind, which must have these words.
#[track_caller]
fn problem(world: &World, kind: &str, words: &str) -> ServiceProblem {
    let [problem] = problems(world, kind).try_into().unwrap();
    assert!(problem.message.contains(words), "{}", problem.message);
    problem
}
