//! Runs `drydock check -f` and `drydock stack deploy` on each template, with a controller under `like_aws`.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_kit::resources::items;
use drydock_proto::control::{CheckResponse, Finding};
use drydock_tests::aws_port::{call, call_rest, done};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::{wait, workspace};
use serde_json::{Value, json};

use super::judgement::{Agreement, End, STACK, Tally};
use super::samples::{self, Sample};

/// A stack that takes longer is a disagreement, because it could still be refused.
const DEPLOYMENT_MAX: Duration = Duration::from_secs(60);

fn command(cluster: &Cluster, arguments: &[&str], sample: &Sample) -> Result<Command> {
    let copy = cluster.folder().join(format!("{STACK}.yaml"));
    std::fs::write(&copy, &sample.template)?;
    let mut command = cluster.client(arguments);
    // In its own folder, the check would find the stacks whose exports the deployment lacks.
    let original = sample.file.as_ref().filter(|_| !sample.template.contains("ImportValue"));
    command.arg("-f").arg(original.unwrap_or(&copy));
    command.args(sample.parameters().iter().map(|(name, value)| format!("--parameter={name}={value}")));
    Ok(command)
}

fn check(cluster: &Cluster, sample: &Sample) -> Result<Result<Vec<Finding>, String>> {
    let run = Run::of(&mut command(cluster, &["check", "--format", "json"], sample)?)?;
    if run.code == i32::from(drydock_client::failure::EXIT_USAGE) {
        return Ok(Err(run.stderr));
    }
    ensure!(!run.stdout.is_empty(), "{}: {}", sample.name, run.stderr);
    Ok(Ok(serde_json::from_str::<CheckResponse>(&run.stdout)?.findings))
}

/// The tasks of many samples fail on purpose, which is no refusal. Without tasks, every service becomes stable.
fn scale_services_to_zero(aws: &str) -> Result<()> {
    for cluster in items(&done(aws, "ListClusters", &json!({}))?["clusterArns"]) {
        let listed = done(aws, "ListServices", &json!({ "cluster": cluster, "maxResults": 100 }))?;
        for service in items(&listed["serviceArns"]) {
            let described = done(aws, "DescribeServices", &json!({ "cluster": cluster, "services": [service] }))?;
            if described["services"][0]["desiredCount"] != 0 {
                call(aws, "UpdateService", &json!({ "cluster": cluster, "service": service, "desiredCount": 0 }))?;
            }
        }
    }
    Ok(())
}

async fn deploy(cluster: &Cluster, sample: &Sample) -> Result<End> {
    let aws = &cluster.controllers[0].aws_address;
    let reset = call_rest(aws, "us-east-1/ecs", "POST /_drydock/reset", &Value::Null)?;
    ensure!(reset.status == 200, "{}", reset.body);
    let timeout = format!("--timeout={}s", DEPLOYMENT_MAX.as_secs());
    let mut command = command(cluster, &["stack", "deploy", STACK, "--no-rollback", &timeout], sample)?;
    let deployment = tokio::task::spawn_blocking(move || Run::of(&mut command));
    wait::holds("the deployment has ended", DEPLOYMENT_MAX * 2, async || {
        scale_services_to_zero(aws)?;
        ensure!(deployment.is_finished(), "{} is still being deployed", sample.name);
        Ok(())
    })
    .await?;
    let run = deployment.await??;
    let read = async |operation| cluster.call_table(operation, json!({ "StackName": STACK })).await;
    match read("cloudformation:DescribeStacks").await {
        Ok(stacks) if stacks["Stacks"][0]["StackStatus"] != "REVIEW_IN_PROGRESS" => {
            Ok(End::of(&stacks, &read("cloudformation:DescribeStackResources").await?))
        }
        _ => Ok(End::Rejected(run.stderr)),
    }
}

async fn compare(samples: &[Sample]) -> Result<Vec<Agreement>> {
    let mut cluster = Cluster::prepare(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let settings = json!({ "like_aws": true, "fast": true, "managed_engines": "record", "healthy_after_ms": 200 });
    cluster.controllers[0].configure(&json!({ "settings": settings }))?;
    cluster.begin().await?;
    let mut tally = Tally::default();
    for sample in samples {
        tally.add(sample, check(&cluster, sample)?, &deploy(&cluster, sample).await?);
    }
    cluster.finish().await?;
    Ok(tally.finish())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_refusal_agrees() -> Result<()> {
    assert_eq!(compare(&samples::refused()).await?, [Agreement::Refused]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn all_mutants_agree() -> Result<()> {
    assert_eq!(compare(&samples::mutants(1)).await?, [Agreement::Accepted, Agreement::Refused]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_templates_of_the_repository_agree() -> Result<()> {
    assert!(compare(&samples::below(&workspace::root())).await?.contains(&Agreement::Accepted));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs samples"]
async fn the_shared_stacks_and_cases_agree() -> Result<()> {
    assert!(compare(&samples::shared()).await?.starts_with(&[Agreement::Accepted, Agreement::Refused]));
    Ok(())
}
