//! Drydock's own commands on a Fargate service that Terraform made in another region and cluster: rollback, rehearsals and `drydock ci`.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::call_in;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::stacks::{Up, WAIT};

/// The stack that these commands are tried on. Its service is `api`.
pub(super) const STACK: &str = "tf-api-private";

/// `cluster` is an ARN, and `wrong_group` a security group that doesn't admit the load balancer.
pub(super) async fn try_on(up: &Up, home: &Path, cluster: &str, wrong_group: &Value) -> Result<()> {
    let scope = format!("{}/ecs", cluster.split(':').nth(3).context("no region")?);
    let ecs = |operation: &str, request: Value| {
        let answer = call_in(&up.aws, &scope, &format!("AmazonEC2ContainerServiceV20141113.{operation}"), &request)?;
        ensure!(answer.status == 200, "{operation}: {}", answer.body);
        answer.json()
    };
    let describe = || ecs("DescribeServices", json!({ "cluster": cluster, "services": ["api"] }));
    // The commands have to find the region and the cluster by the name of the service.
    wait::holds("the service is steady", WAIT, async || {
        let explained = up.drydock(&["service", "explain", "api"])?;
        ensure!(explained.contains("The service is in steady state"), "{explained}");
        Ok(())
    })
    .await?;
    let described = describe()?;
    let before = &described["services"][0];

    let mut network = before["networkConfiguration"].clone();
    network["awsvpcConfiguration"]["securityGroups"] = json!([wrong_group]);
    ecs("UpdateService", json!({ "cluster": cluster, "service": "api", "networkConfiguration": network }))?;
    up.drydock(&["service", "rollback", "api", "--wait"])?;
    let after = describe()?["services"][0].take();
    for field in ["taskDefinition", "networkConfiguration"] {
        ensure!(
            after[field] == before[field],
            "{field} is {} after the rollback, and was {}",
            after[field],
            before[field]
        );
    }

    let report = up.drydock(&["simulate", "--deploy", "api"])?;
    ensure!(report.contains("COMPLETED"), "{report}");
    up.drydock(&["service", "deploy", "api", "--rehearse", "--wait"])?;

    let definition = ecs("DescribeTaskDefinition", json!({ "taskDefinition": before["taskDefinition"] }))?;
    let file = |name: &str, content: &Value| -> Result<String> {
        std::fs::write(home.join(name), content.to_string())?;
        Ok(home.join(name).display().to_string())
    };
    let (definition, service) = (file("definition.json", &definition)?, file("service.json", &described)?);
    let files = ["--task-definition", &definition, "--service", &service];
    let checks = ["ci", "--runtime", "simulated", "--env", "A=b", "--image", "api=api:next", "--get", "api:8000/=200"];
    up.drydock(&[&checks[..], &files].concat()).map(drop)
}
