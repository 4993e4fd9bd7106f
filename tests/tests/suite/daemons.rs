//! A daemon under `drydock up`: it starts before a service's task, and its updates replace the instance.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::done;
use drydock_tests::docker::IMAGE;
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::containers::engine;
use crate::stacks::Up;

const SLEEP: &str = "trap exit TERM; sleep 600 & wait";

fn container(script: &str) -> Value {
    json!({ "name": "app", "image": IMAGE, "memory": 64, "command": ["sh", "-c", script] })
}

/// Registers a daemon task definition, and passes it to CreateDaemon or UpdateDaemon.
fn deploy(up: &Up, operation: &str, mut request: Value, container: &Value) -> Result<Value> {
    let definition = json!({ "family": "agent", "containerDefinitions": [container] });
    let mut response = done(&up.aws, "RegisterDaemonTaskDefinition", &definition)?;
    request["daemonTaskDefinitionArn"] = response["daemonTaskDefinitionArn"].take();
    request["capacityProviderArns"] = json!(["pool"]);
    done(&up.aws, operation, &request)
}

/// Waits until the deployment that a response names has a status, and returns the reason.
async fn reaches(up: &Up, response: &Value, status: &str) -> Result<String> {
    let request = json!({ "daemonDeploymentArns": [response["deploymentArn"]] });
    let reason = wait::until("the deployment has ended", SETTLE_MAX * 2, async || {
        let deployment = done(&up.aws, "DescribeDaemonDeployments", &request)?["daemonDeployments"][0].take();
        ensure!(deployment["status"] == status, "{deployment}");
        Ok(deployment["statusReason"].to_string())
    });
    Ok(reason.await?.0)
}

/// Waits until the filter of ListTasks matches exactly one task, which runs.
async fn only_task(up: &Up, filter: &Value) -> Result<Value> {
    let task = wait::until("the task runs", SETTLE_MAX, async || {
        let arns = done(&up.aws, "ListTasks", filter)?["taskArns"].take();
        let mut tasks = done(&up.aws, "DescribeTasks", &json!({ "tasks": arns }))?["tasks"].take();
        ensure!(tasks[0]["lastStatus"] == "RUNNING" && tasks[1].is_null(), "{tasks}");
        Ok(tasks[0].take())
    });
    Ok(task.await?.0)
}

/// The instance of the service's task, after checking that the daemon started there first.
async fn shared_instance(up: &Up) -> Result<Value> {
    let mut application = only_task(up, &json!({ "serviceName": "web" })).await?;
    let daemon = only_task(up, &json!({ "daemonName": "agent" })).await?;
    let start = |task: &Value| task["startedAt"].as_f64().context("no startedAt");
    ensure!(start(&daemon)? <= start(&application)?, "{daemon} {application}");
    ensure!(daemon["containerInstanceArn"] == application["containerInstanceArn"], "{daemon} {application}");
    Ok(application["containerInstanceArn"].take())
}

async fn a_daemon_is_deployed(runtime: &str) -> Result<()> {
    let _stage = Stage::share(runtime == "docker").await?;
    let folder = TempDir::with_prefix_in("daemons-", stage::scratch())?;
    let flags = ["--runtime", runtime, "--controllers", "1", "--instances", "0"];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let settings = json!({
        "infrastructureRoleArn": "arn:aws:iam::000000000000:role/infrastructure",
        "instanceLaunchTemplate": {
            "ec2InstanceProfileArn": "arn:aws:iam::000000000000:instance-profile/instances",
            "networkConfiguration": { "subnets": ["subnet-0123456789abcdef0"] },
        },
    });
    let provider = json!({ "name": "pool", "cluster": "default", "managedInstancesProvider": settings });
    done(&up.aws, "CreateCapacityProvider", &provider)?;
    let creation = deploy(&up, "CreateDaemon", json!({ "daemonName": "agent" }), &container(SLEEP))?;
    reaches(&up, &creation, "SUCCESSFUL").await?;
    let definition = json!({
        "family": "web", "cpu": "256", "memory": "512", "networkMode": "host",
        "requiresCompatibilities": ["MANAGED_INSTANCES"], "containerDefinitions": [container(SLEEP)],
    });
    done(&up.aws, "RegisterTaskDefinition", &definition)?;
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 1,
        "capacityProviderStrategy": [{ "capacityProvider": "pool", "weight": 1 }],
    });
    done(&up.aws, "CreateService", &service)?;
    let first_instance = shared_instance(&up).await?;

    let daemon = json!({ "daemonArn": creation["daemonArn"] });
    if runtime == "docker" {
        let mut crashing = container("exit 7");
        crashing["healthCheck"] = json!({ "command": ["CMD", "false"] });
        let update = deploy(&up, "UpdateDaemon", daemon.clone(), &crashing)?;
        let reason = reaches(&up, &update, "ROLLBACK_SUCCESSFUL").await?;
        ensure!(reason.contains("the container app exited with code 7"), "{reason}");
        assert_eq!(shared_instance(&up).await?, first_instance);
    }
    let update = deploy(&up, "UpdateDaemon", daemon.clone(), &container(SLEEP))?;
    reaches(&up, &update, "SUCCESSFUL").await?;
    let second_instance = shared_instance(&up).await?;
    assert_ne!(second_instance, first_instance);

    running.terminate(SETTLE_MAX).await?;
    std::fs::remove_file(up.folder.with_extension("log"))?;
    let (up, running) = Up::start(folder.path(), &flags).await?;
    wait::holds("the restart has replaced the instance", SETTLE_MAX, async || {
        ensure!(shared_instance(&up).await? != second_instance);
        Ok(())
    })
    .await?;
    assert_eq!(running.output().matches("of the capacity provider pool joins").count(), 1, "{}", running.output());

    done(&up.aws, "DeleteService", &json!({ "service": "web", "force": true }))?;
    reaches(&up, &done(&up.aws, "DeleteDaemon", &daemon)?, "SUCCESSFUL").await?;
    assert_eq!(done(&up.aws, "ListTasks", &json!({}))?["taskArns"], json!([]));
    running.terminate(SETTLE_MAX).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_simulated_daemon_starts_first_and_is_updated() -> Result<()> {
    a_daemon_is_deployed("simulated").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_daemon_on_docker_is_rolled_back_and_updated() -> Result<()> {
    let _engine = engine()?;
    a_daemon_is_deployed("docker").await
}
