//! Lines pass subscription filters and Firehose: while the leader and the agent are killed, and with a real function in a loop.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use drydock_tests::aws_port::{call_in, call_rest};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{self, Engine};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::{engines, wait};
use serde_json::{Value, json};

use crate::logs::{GROUP, definition, logs};

const ROLE: &str = "arn:aws:iam::000000000000:role/logs";
/// A runtime that returns its event, with each of Firehose's records marked as `Ok`.
const RUNTIME: &str = r#"api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
while wget -S -O /tmp/event "$api/next" 2>/tmp/head; do
    id=$(sed -n 's/.*aws-request-id: //p' /tmp/head)
    grep -q awslogs /tmp/event && echo "main: line $((count += 1))"
    wget -q -O /dev/null --post-data "$(sed 's/"recordId"/"result":"Ok",&/g' /tmp/event)" "$api/$id/response"
done"#;

/// Sends the group's lines to the bucket `archive`, through a transforming function if there is one.
fn subscribe(address: &str, transformer: Option<&Value>) -> Result<()> {
    let created = call_rest(address, "us-east-1/s3", "PUT /archive", &Value::Null)?;
    ensure!(created.status == 200, "{created:?}");
    let extraction = json!([{ "ParameterName": "DataMessageExtraction", "ParameterValue": "true" }]);
    let mut processors = vec![
        json!({ "Type": "Decompression" }),
        json!({ "Type": "CloudWatchLogProcessing", "Parameters": extraction }),
    ];
    if let Some(arn) = transformer {
        let parameter = json!({ "ParameterName": "LambdaArn", "ParameterValue": arn });
        processors.push(json!({ "Type": "Lambda", "Parameters": [parameter] }));
    }
    let destination = json!({
        "RoleARN": ROLE, "BucketARN": "arn:aws:s3:::archive", "BufferingHints": { "SizeInMBs": 1, "IntervalInSeconds": 1 },
        "ProcessingConfiguration": { "Enabled": true, "Processors": processors },
    });
    let request = json!({ "DeliveryStreamName": "lines", "ExtendedS3DestinationConfiguration": destination });
    let stream = call_in(address, "us-east-1/firehose", "Firehose_20150804.CreateDeliveryStream", &request)?.json()?;
    logs(address, "CreateLogGroup", &json!({ "logGroupName": GROUP }))?;
    let filter = json!({
        "logGroupName": GROUP, "filterName": "all", "filterPattern": "", "destinationArn": stream["DeliveryStreamARN"], "roleArn": ROLE,
    });
    logs(address, "PutSubscriptionFilter", &filter).map(drop)
}

/// The number of different lines in the bucket, if none is missing.
fn archived(address: &str) -> Result<usize> {
    let read = |path: &str| call_rest(address, "us-east-1/s3", &format!("GET /archive{path}"), &Value::Null);
    let listing = read("")?.body;
    let mut numbers = BTreeSet::<usize>::new();
    for (key, _) in listing.split("<Key>").filter_map(|part| part.split_once("</Key>")) {
        let body = read(&format!("/{key}"))?.body;
        numbers.extend(body.lines().filter_map(|line| line.strip_prefix("main: line ")?.parse::<usize>().ok()));
    }
    ensure!(numbers.last() == Some(&numbers.len()), "lines are missing: {numbers:?}");
    Ok(numbers.len())
}

/// Returns the new number of lines.
async fn more_lines_arrive(address: &str, before: usize) -> Result<usize> {
    // More lines than any buffer held when the process was killed.
    let wanted = before + 100;
    let has_grown = async || {
        let count = archived(address)?;
        ensure!(count >= wanted, "{count} of {wanted} lines");
        Ok(())
    };
    wait::holds("more lines reach the bucket", SETTLE_MAX, has_grown).await?;
    archived(address)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn no_line_is_lost_when_the_leader_or_the_agent_is_killed() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 3, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let leader = cluster.leader().await?;
    let address = cluster.controllers[(leader + 1) % 3].aws_address.clone();
    subscribe(&address, None)?;
    let talks = json!({ "dockerLabels": { "drydock.sim/log-every-ms": "50" } });
    ecs.register(&definition("web", &json!({}), &talks)).await?;
    ecs.run("web", 1).await?;
    let count = more_lines_arrive(&address, 0).await?;

    cluster.controllers[leader].kill()?;
    let count = more_lines_arrive(&address, count).await?;

    cluster.agents[0].kill()?;
    cluster.start_all()?;
    cluster.ready().await?;
    more_lines_arrive(&address, count).await?;
    cluster.finish().await
}

/// Returns the function's ARN.
fn create_function(address: &str, name: &str, group: &str) -> Result<Value> {
    let function = json!({
        "FunctionName": name, "Role": ROLE, "PackageType": "Image", "Code": { "ImageUri": docker::IMAGE }, "Timeout": 60,
        "ImageConfig": { "EntryPoint": ["sh", "-c"], "Command": [RUNTIME] }, "LoggingConfig": { "LogGroup": group },
    });
    Ok(call_rest(address, "us-east-1/lambda", "POST /2015-03-31/functions", &function)?.json()?["FunctionArn"].take())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_function_that_is_subscribed_to_its_own_group_is_stopped() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, docker_host: Some(engine.host()), ..Options::default() };
    let cluster = engines::cluster(docker::IMAGE, options).await?;
    let address = cluster.controllers[0].aws_address.clone();
    subscribe(&address, Some(&create_function(&address, "transform", "elsewhere")?))?;
    let function = create_function(&address, "echo", GROUP)?;
    let filter =
        json!({ "logGroupName": GROUP, "filterName": "own", "filterPattern": "main", "destinationArn": function });
    logs(&address, "PutSubscriptionFilter", &filter)?;
    // A client must have seen that the function is active.
    call_rest(&address, "us-east-1/lambda", "GET /2015-03-31/functions/echo", &Value::Null)?;
    call_rest(&address, "us-east-1/lambda", "POST /2015-03-31/functions/echo/invocations", &json!("awslogs"))?;
    let has_ended = async || {
        let status = cluster.command(&["status", "--output", "json"])?.stdout;
        ensure!(status.contains("keeps triggering itself"), "{status}");
        let count = archived(&address)?;
        ensure!(count >= 2, "{count} invocations");
        Ok(())
    };
    wait::holds("the loop is reported, and its lines are in the bucket", SETTLE_MAX * 2, has_ended).await?;
    cluster.finish().await
}
