//! Auto Scaling groups on `drydock up`, by the AWS CLI: their machines are agents that come and go.

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::client;
use drydock_tests::aws_port::done;
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::clean::pids;
use crate::stacks::Up;

/// Waits until so many instances have joined, and so many tasks run on them. Gives the instances.
async fn settled(up: &Up, instances: usize, tasks: u64, gone: &Value) -> Result<Value> {
    let found = wait::until("the group has settled", SETTLE_MAX * 2, async || {
        let all = done(&up.aws, "ListContainerInstances", &json!({}))?["containerInstanceArns"].take();
        let cluster = done(&up.aws, "DescribeClusters", &json!({}))?["clusters"][0].take();
        let is_new = gone.as_array().into_iter().flatten().all(|old| !all.to_string().contains(&old.to_string()));
        let counts = (all.as_array().map(Vec::len), cluster["runningTasksCount"].as_u64());
        ensure!(is_new && counts == (Some(instances), Some(tasks)), "{all} {cluster}");
        Ok(all)
    });
    Ok(found.await?.0)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs aws"]
async fn managed_scaling_adds_machines_and_a_refresh_replaces_them() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("groups-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", "simulated", "--controllers", "1", "--instances", "0"]).await?;
    let aws = |line: &str| {
        let mut command = client("aws", folder.path());
        Run::of(command.args(["--endpoint-url", &format!("http://{}", up.aws)]).args(line.split(' ')))?.ok()
    };
    let image = "resolve:ssm:/aws/service/ecs/optimized-ami/amazon-linux-2/recommended/image_id";
    aws(&format!(
        "ec2 create-launch-template --launch-template-name ecs --launch-template-data ImageId={image},InstanceType=t3.small"
    ))?;
    aws(
        "autoscaling create-auto-scaling-group --auto-scaling-group-name pool --launch-template LaunchTemplateName=ecs \
         --min-size 1 --max-size 3 --availability-zones us-east-1a",
    )?;
    settled(&up, 1, 0, &Value::Null).await?;

    let group =
        json!({ "autoScalingGroupArn": "pool", "managedScaling": { "status": "ENABLED", "instanceWarmupPeriod": 1 } });
    done(&up.aws, "CreateCapacityProvider", &json!({ "name": "pool", "autoScalingGroupProvider": group }))?;
    let providers = json!({
        "cluster": "default", "capacityProviders": ["pool"], "defaultCapacityProviderStrategy": [{ "capacityProvider": "pool", "weight": 1 }],
    });
    done(&up.aws, "PutClusterCapacityProviders", &providers)?;
    let container = json!({ "name": "app", "image": "app", "memory": 1_500 });
    done(&up.aws, "RegisterTaskDefinition", &json!({ "family": "app", "containerDefinitions": [container] }))?;
    done(&up.aws, "CreateService", &json!({ "serviceName": "app", "taskDefinition": "app", "desiredCount": 4 }))?;
    let old = settled(&up, 3, 3, &Value::Null).await?;

    done(&up.aws, "UpdateService", &json!({ "service": "app", "desiredCount": 3 }))?;
    aws("autoscaling start-instance-refresh --auto-scaling-group-name pool")?;
    settled(&up, 3, 3, &old).await?;

    aws("autoscaling delete-auto-scaling-group --auto-scaling-group-name pool --force-delete")?;
    settled(&up, 0, 0, &Value::Null).await?;
    assert_eq!(pids(&up.folder.join("i-"))?, [], "{}", running.output());
    running.terminate(SETTLE_MAX).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs aws"]
async fn the_machines_of_another_region_join_its_cluster() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("groups-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", "simulated", "--controllers", "1", "--instances", "0"]).await?;
    let aws = |line: &str| {
        let mut command = client("aws", folder.path());
        command.args(["--region", "eu-west-1", "--endpoint-url", &format!("http://{}", up.aws)]);
        Run::of(command.args(line.split(' ')))?.ok()
    };
    let has = async |instances: usize| {
        wait::holds("the group has settled", SETTLE_MAX, async || {
            let listed = up.drydock(&["container-instance", "list", "--region", "eu-west-1"])?;
            ensure!(listed.matches("eu-west-1b").count() == instances, "{listed}{}", running.output());
            Ok(())
        })
        .await
    };
    let image = "resolve:ssm:/aws/service/ecs/optimized-ami/amazon-linux-2/recommended/image_id";
    up.drydock(&["cluster", "create", "default", "--region", "eu-west-1"])?;
    aws(&format!("ec2 create-launch-template --launch-template-name ecs --launch-template-data ImageId={image}"))?;
    aws(
        "autoscaling create-auto-scaling-group --auto-scaling-group-name pool --launch-template LaunchTemplateName=ecs \
         --min-size 2 --max-size 2 --availability-zones eu-west-1b",
    )?;
    has(2).await?;
    aws("autoscaling delete-auto-scaling-group --auto-scaling-group-name pool --force-delete")?;
    has(0).await?;
    running.terminate(SETTLE_MAX).await.map(drop)
}
