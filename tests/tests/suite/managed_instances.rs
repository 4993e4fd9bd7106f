//! Managed Instances under `drydock up`: agents start for waiting tasks, and end when they are idle.

use anyhow::{Result, ensure};
use drydock_tests::aws_port::done;
use drydock_tests::docker::IMAGE;
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::json;
use tempfile::TempDir;

use crate::clean::pids;
use crate::containers::engine;
use crate::stacks::Up;

async fn instances_follow_a_service(runtime: &str) -> Result<()> {
    let _stage = Stage::share(runtime == "docker").await?;
    let folder = TempDir::with_prefix_in("managed-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", runtime, "--controllers", "1", "--instances", "0"]).await?;
    let subnets = json!({ "subnets": ["subnet-0123456789abcdef0"] });
    let settings = json!({
        "infrastructureRoleArn": "arn:aws:iam::123456789012:role/infrastructure",
        "infrastructureOptimization": { "scaleInAfter": 0 },
        "instanceLaunchTemplate": {
            "ec2InstanceProfileArn": "arn:aws:iam::123456789012:instance-profile/instances", "networkConfiguration": subnets,
        },
    });
    done(
        &up.aws,
        "CreateCapacityProvider",
        &json!({ "name": "pool", "cluster": "default", "managedInstancesProvider": settings }),
    )?;
    let definition = json!({
        "family": "web", "cpu": "256", "memory": "512", "networkMode": "awsvpc", "requiresCompatibilities": ["MANAGED_INSTANCES"],
        "containerDefinitions": [{ "name": "app", "image": IMAGE, "command": ["sleep", "600"], "stopTimeout": 2 }],
    });
    done(&up.aws, "RegisterTaskDefinition", &definition)?;
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 0, "placementConstraints": [{ "type": "distinctInstance" }],
        "capacityProviderStrategy": [{ "capacityProvider": "pool", "weight": 1 }],
        "networkConfiguration": { "awsvpcConfiguration": subnets },
    });
    done(&up.aws, "CreateService", &service)?;
    for count in [2, 0] {
        done(&up.aws, "UpdateService", &json!({ "service": "web", "desiredCount": count }))?;
        wait::holds("each task has an instance", SETTLE_MAX, async || {
            let cluster = done(&up.aws, "DescribeClusters", &json!({}))?["clusters"][0].take();
            let is_settled =
                cluster["runningTasksCount"] == count && cluster["registeredContainerInstancesCount"] == count;
            ensure!(is_settled, "{cluster}\n{}", running.output());
            Ok(())
        })
        .await?;
    }
    wait::holds("the agents have ended", SETTLE_MAX, async || {
        ensure!(running.output().matches("has left its cluster").count() == 2, "{}", running.output());
        Ok(())
    })
    .await?;
    assert_eq!(running.output().matches("of the capacity provider pool joins").count(), 2);
    for complaint in ["ended badly", "ended for good"] {
        ensure!(!running.output().contains(complaint), "{}", running.output());
    }
    assert_eq!(pids(&up.folder.join("i-"))?, []);
    running.terminate(SETTLE_MAX).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn simulated_instances_come_and_go_with_their_tasks() -> Result<()> {
    instances_follow_a_service("simulated").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn instances_on_docker_come_and_go_with_their_tasks() -> Result<()> {
    let _engine = engine()?;
    instances_follow_a_service("docker").await
}
