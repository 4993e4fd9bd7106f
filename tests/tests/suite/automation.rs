//! Metrics, alarms, scaling and schedules in real processes.

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::{Tool, client};
use drydock_tests::process::Run;
use drydock_tests::scaling::{Example, request};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{wait, workspace};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::stacks::Up;

const WAIT: Duration = Duration::from_secs(240);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn a_custom_metric_fires_an_alarm_and_all_protocols_agree() -> Result<()> {
    let (_stage, folder) = (Stage::share(false).await?, TempDir::with_prefix_in("alarm-", stage::scratch())?);
    let (up, running) = Up::start(folder.path(), &["--runtime=simulated", "--instances=1"]).await?;
    let script = workspace::root().join("tests/clients/cloudwatch.py");
    Run::of(client("python3", folder.path()).arg(script).arg(format!("http://{}", up.aws)))?.ok()?;
    running.terminate(WAIT).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, terraform"]
async fn the_example_reacts_on_docker_while_the_leader_is_killed() -> Result<()> {
    let _engine = crate::containers::engine()?;
    let tool = Tool::terraform()?;
    react("docker", tool).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs terraform"]
async fn the_example_reacts_when_simulated_while_the_leader_is_killed() -> Result<()> {
    let tool = Tool::terraform()?;
    react("simulated", tool).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs opentofu"]
async fn the_example_reacts_with_opentofu_and_provider_6() -> Result<()> {
    let tool = Tool::opentofu()?;
    react("simulated", tool).await
}

#[test]
#[ignore = "full"]
fn a_day_is_rehearsed_with_its_policy_and_scheduled_actions() -> Result<()> {
    let folder = TempDir::with_prefix_in("day-", stage::scratch())?;
    let (scenario, report) = (workspace::root().join("examples/simulate/a-day.yaml"), folder.path().join("day.html"));
    let timeline = crate::simulate::simulate(&scenario, &["--report", &report.to_string_lossy()])?.ok()?;
    for (time, text) in [("11:50:00", "count to 16 (minimum capacity"), ("12:05:00", "count to 19 (policy cpu)")] {
        ensure!(timeline.lines().any(|line| line.starts_with(time) && line.contains(text)), "{timeline}");
    }
    ensure!(std::fs::read_to_string(report)?.contains("between 2 and 19 tasks, and reached its peak at 12:0"));
    Ok(())
}

async fn react(runtime: &str, tool: Tool) -> Result<()> {
    let (_stage, folder) =
        (Stage::share(runtime == "docker").await?, TempDir::with_prefix_in("scaling-", stage::scratch())?);
    let (up, running) =
        Up::start(folder.path(), &["--runtime", runtime, "--instance-cpu=4096", "--instance-memory=8192"]).await?;
    let example = Example::apply(tool, folder.path(), &up.aws)?;
    crate::false_alarms::ensure_none(&mut up.command())?;
    let result = provoke(&up, &example).await.with_context(|| {
        ["web", "worker", "preview", "api"]
            .map(|name| drydock(&up, &["service", "explain", name]).unwrap_or_default())
            .concat()
    });
    running.terminate(WAIT).await?;
    result
}

fn drydock(up: &Up, words: &[&str]) -> Result<String> {
    Ok(Run::of(up.command().args(["--region=eu-west-1", "--cluster=scaling"]).args(words))?.stdout)
}

async fn provoke(up: &Up, example: &Example) -> Result<()> {
    example.stack.run(&["plan", "-detailed-exitcode"])?;
    deployment_ends(example, "SUCCESSFUL").await?;
    let api_load = example.load("api", 5);
    example.stack.run(&["apply", "-auto-approve", "-var", "api_status=500"])?;
    let web_load = example.load("web", 6);
    for _ in 0..12 {
        example.call("sqs", "AmazonSQS.SendMessage", &json!({ "QueueUrl": "jobs", "MessageBody": "job" }))?;
    }
    up.kill_leader()?;
    ensure!(request(&example.address("preview")).await? == 200, "the first request didn't wake the service");
    runs(example, "worker", 2..=2).await?;
    runs(example, "web", 2..=6).await?;
    drop(web_load);
    deployment_ends(example, "ROLLBACK_SUCCESSFUL").await?;
    drop(api_load);
    ensure!(request(&example.address("api")).await? == 200);

    example.call("sqs", "AmazonSQS.PurgeQueue", &json!({ "QueueUrl": "jobs" }))?;
    for (service, count) in [("worker", 0), ("preview", 0), ("web", 1)] {
        runs(example, service, count..=count).await?;
    }
    let has_stopped = async || {
        let listed = drydock(up, &["task", "list", "--service=preview", "--desired-status=STOPPED"])?;
        ensure!(!listed.contains("DEACTIVATING"), "{listed}");
        Ok(())
    };
    wait::holds("a sleeping service's task skips its deregistration delay", Duration::from_secs(45), has_stopped)
        .await?;
    ensure!(drydock(up, &["service", "describe", "preview"])?.contains("at zero, which saved $0.00"));
    wait::holds("each minute has one report", WAIT, async || reports_are_complete(example)).await.map(drop)
}

async fn runs(example: &Example, name: &str, tasks: RangeInclusive<u64>) -> Result<Duration> {
    wait::holds(&format!("{name} runs {tasks:?} tasks"), WAIT, async || {
        example.service(name)?["runningCount"]
            .as_u64()
            .filter(|count| tasks.contains(count))
            .map(drop)
            .context("not yet")
    })
    .await
}

async fn deployment_ends(example: &Example, status: &str) -> Result<Duration> {
    wait::holds(status, WAIT, async || {
        let newest = &example.ecs("ListServiceDeployments", json!({ "service": "api" }))?["serviceDeployments"][0];
        ensure!(newest["status"] == status, "{newest}");
        Ok(())
    })
    .await
}

/// The rule has logged the tasks of at least three consecutive minutes, which span the leader's death.
fn reports_are_complete(example: &Example) -> Result<()> {
    let logged =
        example.call("logs", "Logs_20140328.FilterLogEvents", &json!({ "logGroupName": "/aws/events/reports" }))?;
    let minute = |line: &Value| {
        let task = &line["message"].as_str()?.parse::<Value>().ok()?["detail"];
        let due = task["overrides"]["containerOverrides"][0]["environment"][0]["value"].as_str()?;
        due.split(':').nth(1)?.parse::<u8>().ok().filter(|_| task["containers"][0]["exitCode"] == 0)
    };
    let minutes: Option<Vec<_>> = logged["events"].as_array().into_iter().flatten().map(minute).collect();
    let minutes = minutes.with_context(|| logged.to_string())?;
    ensure!(minutes.len() >= 3 && minutes.windows(2).all(|pair| (pair[0] + 1) % 60 == pair[1]), "{minutes:?}");
    Ok(())
}
