//! AWS's failures under `drydock up`, on real processes.

use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{call_in, call_query, call_rest, done};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::{docker, ports, wait};
use serde_json::{Value, json};

use crate::stacks::{Up, WAIT};

/// Runs the family `job` on Fargate, and returns the task once it has this status.
async fn run_job(aws: &str, subnet: &str, status: &str) -> Result<Value> {
    let network = json!({ "awsvpcConfiguration": { "subnets": [subnet], "assignPublicIp": "ENABLED" } });
    let request = json!({ "taskDefinition": "job", "launchType": "FARGATE", "networkConfiguration": network });
    let started = done(aws, "RunTask", &request)?;
    let arn = started["tasks"][0]["taskArn"].as_str().with_context(|| started.to_string())?;
    let has_status = async || {
        let task = done(aws, "DescribeTasks", &json!({ "tasks": [arn] }))?["tasks"][0].take();
        ensure!(task["lastStatus"] == status, "{task}");
        Ok(task)
    };
    Ok(wait::until(status, WAIT, has_status).await?.0)
}

/// Sends one message through the topic and one through the rule.
fn send_orders(up: &Up) -> Result<()> {
    let form = "Version=2010-03-31&Action=Publish&TopicArn=arn:aws:sns:us-east-1:000000000000:orders&Message=book";
    ensure!(call_query(&up.aws, "sns", form)?.status == 200);
    let events = json!({ "Entries": [{ "Source": "shop", "DetailType": "order", "Detail": "{}" }] });
    ensure!(call_in(&up.aws, "us-east-1/events", "AWSEvents.PutEvents", &events)?.status == 200);
    Ok(())
}

fn queued_orders(up: &Up) -> Result<Value> {
    let request = json!({ "QueueUrl": "orders", "AttributeNames": ["All"] });
    let mut response = call_in(&up.aws, "us-east-1/sqs", "AmazonSQS.GetQueueAttributes", &request)?.json()?;
    Ok(response["Attributes"]["ApproximateNumberOfMessages"].take())
}

async fn mapping_reports(up: &Up, beginning: &str) -> Result<String> {
    let has_result = async || {
        let line = "GET /2015-03-31/event-source-mappings";
        let listed = call_rest(&up.aws, "us-east-1/lambda", line, &Value::Null)?.json()?;
        let result = listed["EventSourceMappings"][0]["LastProcessingResult"].as_str();
        result.filter(|result| result.starts_with(beginning)).map(str::to_owned).with_context(|| listed.to_string())
    };
    Ok(wait::until("the mapping has its result", WAIT, has_result).await?.0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mapping_says_that_it_may_not_read_its_stream_and_keeps_its_position() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let flags = ["--runtime", "simulated", "--controllers", "1", "--instances", "1"];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let template =
        drydock_tests::workspace::root().join("tests/tests/suite/like_aws_stream.yaml").display().to_string();
    let deploy = |action| up.drydock(&["stack", "deploy", "clicks", "-f", &template, "-p", action]);
    deploy("Action=kinesis:*")?;
    deploy("Action=kinesis:PutRecord")?;
    let record = json!({ "StreamName": "clicks", "PartitionKey": "a", "Data": "AA==" });
    ensure!(call_in(&up.aws, "us-east-1/kinesis", "Kinesis_20131202.PutRecord", &record)?.status == 200);

    let problem = mapping_reports(&up, "PROBLEM: ").await?;
    assert!(problem.contains("kinesis:Get"), "{problem}");
    deploy("Action=kinesis:*")?;
    mapping_reports(&up, "OK").await?;
    running.terminate(WAIT).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_fail_for_as_long_as_the_stack_has_them() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let flags = ["--runtime", "simulated", "--controllers", "1", "--instances", "1"];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let template = folder.path().join("stack.yaml").display().to_string();
    std::fs::write(&template, include_str!("like_aws.yaml"))?;
    let port = format!("Port={}", ports::free()?);
    let deploy = |repaired| up.drydock(&["stack", "deploy", "shop", "-f", &template, "-p", &port, "-p", repaired]);
    let printed = deploy("Repaired=false")?;
    let output =
        |name: &str| printed.lines().find_map(|line| line.trim().strip_prefix(name)?.split_whitespace().next());
    let (subnet, address) = output("Subnet ").zip(output("Address ")).with_context(|| printed.clone())?;

    let failed = run_job(&up.aws, subnet, "STOPPED").await?;
    assert_eq!(failed["stopCode"], "TaskFailedToStart");
    assert!(failed["stoppedReason"].to_string().contains("CannotPullContainerError"), "{failed}");
    assert!(up.drydock(&["discover", "api.shop.internal"]).is_err());
    send_orders(&up)?;
    wait::holds("the rule's invocation fails", WAIT, async || {
        let listed = up.drydock(&["automation", "list", "--output", "json"])?;
        ensure!(listed.contains(r#""failed": 1"#), "{listed}");
        Ok(())
    })
    .await?;
    assert_eq!(queued_orders(&up)?, "0");

    deploy("Repaired=true")?;
    let task = run_job(&up.aws, subnet, "RUNNING").await?;
    assert!(up.drydock(&["discover", "api.shop.internal"])?.contains("10.161.1.9"));
    send_orders(&up)?;
    wait::holds("both messages arrive, and the listener opens", WAIT, async || {
        ensure!(queued_orders(&up)? == "2");
        Ok(TcpStream::connect(address).map(drop)?)
    })
    .await?;

    deploy("Repaired=false")?;
    wait::until("the listener closes", WAIT, async || TcpStream::connect(address).err().context("it is open")).await?;
    let described = done(&up.aws, "DescribeTasks", &json!({ "tasks": [task["taskArn"]] }))?;
    assert_eq!(described["tasks"][0]["lastStatus"], "RUNNING");
    running.terminate(WAIT).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_aws_refuses_fails_even_without_like_aws() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = ["--runtime", "simulated", "--controllers", "1", "--instances", "1", "--like-aws=false"];
    let (up, running) = Up::start(folder.path(), &options).await?;
    let template = folder.path().join("zone.json").display().to_string();
    for (stack, name, is_refused) in [("apex", "shop.test", true), ("below", "www.shop.test", false)] {
        let record = json!({ "HostedZoneId": { "Ref": "Zone" }, "Name": name, "Type": "CNAME", "TTL": 60, "ResourceRecords": ["a.test"] });
        let resources = json!({
            "Zone": { "Type": "AWS::Route53::HostedZone", "Properties": { "Name": "shop.test" } },
            "Record": { "Type": "AWS::Route53::RecordSet", "Properties": record },
        });
        std::fs::write(&template, json!({ "Resources": resources }).to_string())?;
        let failure = up.drydock(&["stack", "deploy", stack, "-f", &template]).err().map(|error| format!("{error:#}"));
        assert_eq!(
            failure.as_ref().map(|printed| printed.contains("at apex")),
            is_refused.then_some(true),
            "{failure:?}"
        );
    }
    running.terminate(WAIT).await.map(drop)
}

const IMAGE: &str = "drydock-test/like-aws:1";

/// An image that sets HOSTNAME, and has two folders of the user 1000, of which one is a `VOLUME`.
fn build_image(folder: &Path) -> Result<()> {
    let dockerfile = format!(
        "FROM {}\nRUN mkdir /declared /plain && chown 1000 /declared /plain\nVOLUME /declared/\nENV HOSTNAME=0.0.0.0\nUSER 1000\n",
        docker::IMAGE
    );
    std::fs::write(folder.join("Dockerfile"), dockerfile)?;
    Run::of(Command::new("docker").args(["build", "--network", "none", "--tag", IMAGE]).arg(folder))?.ok().map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn only_the_setting_gives_containers_the_restrictions_of_fargate() -> Result<()> {
    let engine = docker::Engine::reach()?;
    engine.need_image()?;
    build_image(tempfile::tempdir()?.path())?;
    let script = "echo ${HOSTNAME%%-*} $(stat -c %u:%a /declared /plain) $(httpd -p 80 2>&1 >/dev/null && echo bound)";
    let mounts = ["declared", "plain"].map(|name| json!({ "sourceVolume": name, "containerPath": format!("/{name}") }));
    let definition = json!({
        "family": "job", "networkMode": "awsvpc", "cpu": "256", "memory": "512", "requiresCompatibilities": ["FARGATE"],
        "volumes": [{ "name": "declared" }, { "name": "plain" }],
        "containerDefinitions": [{ "name": "app", "image": IMAGE, "command": ["sh", "-c", script], "mountPoints": mounts }],
    });
    for (like_aws, expected) in
        [(false, "0.0.0.0 1000:755 1000:755 bound"), (true, "ip 1000:755 0:755 httpd: bind: Permission denied")]
    {
        let agent = json!({ "stop_tasks_on_exit": true });
        let mut cluster =
            Cluster::prepare(Options { controllers: 1, instances: 1, runtime: "docker", agent, ..Options::default() })
                .await?;
        cluster.controllers[0].configure(&json!({ "settings": { "like_aws": like_aws } }))?;
        cluster.begin().await?;
        let aws = &cluster.controllers[0].aws_address;
        done(aws, "RegisterTaskDefinition", &definition)?;
        let task = run_job(aws, "subnet-a", "STOPPED").await?;
        crate::says(&cluster, &["logs", task["taskArn"].as_str().unwrap()], &[expected]).await?;
        cluster.finish().await?;
    }
    engine.remove_images("drydock-test/like-aws").map(drop)
}
