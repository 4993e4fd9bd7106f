//! What people deploy with beside the AWS CLI and Terraform: Ansible's modules for ECS, and the command `ecs` of the package
//! ecs-deploy. Each does the same twice, and the second time finds it done.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::client;
use drydock_tests::aws_port::done;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::workspace;
use serde_json::{Value, json};

use super::web;

/// One of them, which knows nothing of Drydock but an endpoint.
fn tool(cluster: &Cluster, program: &str) -> Command {
    let mut command = client(program, cluster.folder());
    command.env("AWS_ENDPOINT_URL", format!("http://{}", cluster.controllers[0].aws_address));
    command
}

fn small() -> Options {
    Options { controllers: 1, instances: 2, healthy_after_ms: 200, ..Options::default() }
}

fn service(cluster: &Cluster) -> Result<Value> {
    let described = done(&cluster.controllers[0].aws_address, "DescribeServices", &json!({ "services": ["web"] }))?;
    Ok(described["services"][0].clone())
}

/// Plays what tests/clients/ansible.yaml says. Gives the line that counts what was changed.
fn played(cluster: &Cluster) -> Result<String> {
    let mut command = tool(cluster, "ansible-playbook");
    command.arg(workspace::root().join("tests/clients/ansible.yaml"));
    let quiet = ["ANSIBLE_LOCALHOST_WARNING", "ANSIBLE_INVENTORY_UNPARSED_WARNING", "ANSIBLE_DEPRECATION_WARNINGS"];
    command.envs(quiet.map(|name| (name, "false"))).env("ANSIBLE_PIPELINING", "true").env("PYTHONWARNINGS", "ignore");
    let said = Run::of(&mut command)?;
    ensure!(said.code == 0, "{}{}", said.stdout, said.stderr);
    said.stdout.lines().find(|line| line.contains("changed=")).map(str::to_owned).context(said.stdout.clone())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs deployers"]
async fn ansible_has_nothing_to_change_the_second_time() -> Result<()> {
    let cluster = Cluster::start(small()).await?;
    let first = played(&cluster)?;
    ensure!(first.contains("changed=4 "), "{first}");
    let again = played(&cluster)?;
    ensure!(again.contains("ok=5 ") && again.contains("changed=0 "), "{again}");
    let web = service(&cluster)?;
    assert_eq!((&web["desiredCount"], web["deployments"].as_array().map(Vec::len)), (&json!(2), Some(1)), "{web}");
    cluster.finish().await
}

/// Runs a command of `ecs`, which waits until it is carried out.
fn ecs(cluster: &Cluster, arguments: &str) -> Result<String> {
    let mut command = tool(cluster, "ecs");
    command.args(arguments.split_ascii_whitespace());
    Run::of(&mut command)?.ok().with_context(|| format!("ecs {arguments}"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs deployers"]
async fn ecs_deploy_deploys_scales_and_runs() -> Result<()> {
    let cluster = Cluster::start(small()).await?;
    let aws = &cluster.controllers[0].aws_address;
    done(aws, "RegisterTaskDefinition", &web("web", "nginx:1"))?;
    done(aws, "CreateService", &json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 1 }))?;
    let deploy = "deploy default web --image web nginx:2 --env web STAGE prod --timeout 60";
    let deployed = ecs(&cluster, deploy)?;
    ensure!(deployed.contains("Changed image of container \"web\" to: \"nginx:2\" (was: \"nginx:1\")"), "{deployed}");
    let container = |service: &Value| -> Result<Value> {
        let described = done(aws, "DescribeTaskDefinition", &json!({ "taskDefinition": service["taskDefinition"] }))?;
        Ok(described["taskDefinition"]["containerDefinitions"][0].clone())
    };
    let first = container(&service(&cluster)?)?;
    assert_eq!((&first["image"], &first["environment"][0]["value"]), (&json!("nginx:2"), &json!("prod")), "{first}");
    // It makes a revision of its own each time, and finds nothing to change in it.
    let again = ecs(&cluster, deploy)?;
    ensure!(again.contains("Deployment successful") && !again.contains("Changed environment"), "{again}");
    assert_eq!(container(&service(&cluster)?)?, first);

    for _ in 0..2 {
        ecs(&cluster, "scale default web 3 --timeout 60")?;
        let web = service(&cluster)?;
        assert_eq!((&web["runningCount"], &web["deployments"][0]["desiredCount"]), (&json!(3), &json!(3)), "{web}");
    }
    for running in 1..=2 {
        let ran = ecs(&cluster, "run default web 1")?;
        ensure!(ran.contains("Successfully started 1 instances"), "{ran}");
        let tasks = done(aws, "ListTasks", &json!({ "startedBy": "ECS Deploy" }))?;
        assert_eq!(tasks["taskArns"].as_array().map(Vec::len), Some(running), "{tasks}");
    }
    cluster.finish().await
}
