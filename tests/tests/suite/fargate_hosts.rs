//! Under `drydock up`, a Fargate task starts whatever its size, architecture and zone.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::docker::IMAGE;
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::stacks::Up;

const WAIT: Duration = Duration::from_secs(120);

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_tasks_start_when_simulated() -> Result<()> {
    run_largest_tasks("simulated").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn the_largest_tasks_start_on_docker() -> Result<()> {
    let _engine = crate::containers::engine()?;
    run_largest_tasks("docker").await
}

fn template() -> Value {
    let other_architecture = if cfg!(target_arch = "aarch64") { "X86_64" } else { "ARM64" };
    let init = json!({ "Name": "init", "Image": IMAGE, "Command": ["sleep", "0"], "Essential": false });
    let app = json!({
        "Name": "app", "Image": IMAGE, "Command": ["sleep", "600"], "StopTimeout": 2,
        "DependsOn": [{ "ContainerName": "init", "Condition": "SUCCESS" }],
        "Ulimits": [{ "Name": "nofile", "SoftLimit": 65_535, "HardLimit": 65_535 }],
    });
    json!({ "Resources": {
        "Vpc": { "Type": "AWS::EC2::VPC", "Properties": { "CidrBlock": "10.83.0.0/16" } },
        "Subnet": { "Type": "AWS::EC2::Subnet", "Properties": {
            "VpcId": { "Ref": "Vpc" }, "CidrBlock": "10.83.0.0/24", "AvailabilityZone": "us-east-1d",
        } },
        "Definition": { "Type": "AWS::ECS::TaskDefinition", "Properties": {
            "NetworkMode": "awsvpc", "Cpu": "32768", "Memory": "249856", "ContainerDefinitions": [init, app],
            "RuntimePlatform": { "CpuArchitecture": other_architecture },
        } },
        "Service": { "Type": "AWS::ECS::Service", "Properties": {
            "TaskDefinition": { "Ref": "Definition" }, "DesiredCount": 3, "LaunchType": "FARGATE",
            "NetworkConfiguration": { "AwsvpcConfiguration": { "Subnets": [{ "Ref": "Subnet" }] } },
        } },
    } })
}

async fn run_largest_tasks(runtime: &str) -> Result<()> {
    let _stage = Stage::share(runtime == "docker").await?;
    let folder = TempDir::with_prefix_in("fargate-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", runtime, "--controllers=1", "--like-aws=false"]).await?;
    let file = folder.path().join("template.json");
    std::fs::write(&file, template().to_string())?;
    up.drydock(&["stack", "deploy", "large", "-f", &file.to_string_lossy(), "--timeout", "120s"])?;

    let status: Value = serde_json::from_str(&up.drydock(&["status", "--output=json"])?)?;
    ensure!(status["clusters"][0]["tasksByStatus"] == json!({ "RUNNING": 3 }), "{status}");
    for instance in status["clusters"][0]["containerInstances"].as_array().context("no instances")? {
        ensure!(instance["remainingResources"] == instance["registeredResources"], "{instance}");
        ensure!(instance["registeredResources"][3]["stringSetValue"] == json!([]), "{instance}");
        let attributes = instance["attributes"].to_string();
        ensure!(
            ["ecs.ami-id", "ecs.subnet-id", "ecs.vpc-id"].iter().all(|name| attributes.contains(name)),
            "{attributes}"
        );
    }
    wait::holds("the findings say what differs", WAIT, async || {
        let findings = Run::of(up.command().args(["check", "--output=json"]))?.stdout;
        ensure!(findings.contains("other-architecture"), "{findings}");
        ensure!(findings.contains("machine-differs") == (runtime == "docker"), "{findings}");
        Ok(())
    })
    .await?;
    running.terminate(WAIT).await.map(drop)
}
