//! Kinesis on real processes.

use std::process::Command;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_tests::aws_port::{call_in, call_rest};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::wait;
use serde_json::{Value, json};

const ARN: &str = "arn:aws:kinesis:us-east-1:000000000000:stream/clicks";
const MIB: usize = 1_024 * 1_024;

fn kinesis(address: &str, operation: &str, mut request: Value) -> Result<Value> {
    request["StreamName"] = "clicks".into();
    call_in(address, "us-east-1/kinesis", &format!("Kinesis_20131202.{operation}"), &request)?.json()
}

fn record(key: &str, bytes: usize) -> Value {
    json!({ "PartitionKey": key, "Data": STANDARD.encode(vec![7; bytes]) })
}

fn oldest_record(address: &str) -> Result<Value> {
    let start = json!({ "ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON" });
    let mut request = kinesis(address, "GetShardIterator", start)?;
    request["Limit"] = 1.into();
    Ok(kinesis(address, "GetRecords", request)?["Records"][0].clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_record_and_a_mapping_survive_the_leader() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let follower = cluster.controllers[(leader + 1) % 3].aws_address.clone();
    let lambda = |line: &str, request: Value| call_rest(&follower, "us-east-1/lambda", line, &request)?.json();
    kinesis(&follower, "CreateStream", json!({ "ShardCount": 1 }))?;
    assert_eq!(kinesis(&follower, "PutRecord", record("a", MIB + 1))?["__type"], "ValidationException");
    assert_eq!(kinesis(&follower, "PutRecord", record("a", MIB))?["ShardId"], "shardId-000000000000");
    let role = "arn:aws:iam::000000000000:role/function";
    lambda(
        "POST /2015-03-31/functions",
        json!({ "FunctionName": "echo", "Role": role, "PackageType": "Image", "Code": { "ImageUri": "echo" } }),
    )?;
    let mapping = json!({ "FunctionName": "echo", "EventSourceArn": ARN, "StartingPosition": "LATEST" });
    assert_eq!(
        lambda("POST /2015-03-31/event-source-mappings", mapping)?["LastProcessingResult"],
        "No records processed"
    );

    cluster.controllers[leader].kill()?;
    cluster.controllers[leader].start()?;
    cluster.ready().await?;
    ensure!(oldest_record(&follower)?["Data"] == record("a", MIB)["Data"], "the record has changed");
    kinesis(&follower, "PutRecord", record("b", 1))?;
    wait::holds("the new leader invokes the function", SETTLE_MAX, async || {
        let mappings = lambda("GET /2015-03-31/event-source-mappings", Value::Null)?;
        ensure!(mappings["EventSourceMappings"][0]["LastProcessingResult"] == "OK", "{mappings}");
        Ok(())
    })
    .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl"]
async fn a_subscription_over_http2_ends_with_the_children_of_its_shard() -> Result<()> {
    let cluster = Cluster::start(Options::default()).await?;
    let address = &cluster.controllers[0].aws_address;
    kinesis(address, "CreateStream", json!({ "ShardCount": 1 }))?;
    kinesis(address, "PutRecord", record("first-key", 1))?;
    kinesis(address, "UpdateShardCount", json!({ "TargetShardCount": 2, "ScalingType": "UNIFORM_SCALING" }))?;
    let consumer = kinesis(address, "RegisterStreamConsumer", json!({ "StreamARN": ARN, "ConsumerName": "reader" }))?;
    let request = json!({
        "ConsumerARN": consumer["Consumer"]["ConsumerARN"], "ShardId": "shardId-000000000000",
        "StartingPosition": { "Type": "TRIM_HORIZON" },
    });
    let mut curl = Command::new("curl");
    curl.args(["--http2-prior-knowledge", "--noproxy", "*", "--max-time", "60", "--data", &request.to_string()]);
    curl.args(["-H", "X-Amz-Target: Kinesis_20131202.SubscribeToShard", &format!("http://{address}/")]);
    let output = curl.output()?;
    let events = String::from_utf8_lossy(&output.stdout);
    ensure!(
        output.status.success() && events.contains("first-key") && events.contains("shardId-000000000002"),
        "{events}"
    );
    cluster.finish().await
}
