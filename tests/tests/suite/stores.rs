//! The parameter store and the secrets store: by boto3 through all controllers, by the `drydock` command, and in tasks, which get
//! their values or say in ECS's words why they don't.

use std::process::Command;

use anyhow::{Result, ensure};
use drydock_proto::secretsmanager::CreateSecretRequest;
use drydock_proto::secretsmanager::secrets_manager_client::SecretsManagerClient;
use drydock_tests::aws_clients::client;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::IMAGE;
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Run;
use drydock_tests::{wait, workspace};
use serde_json::{Value, json};

use crate::containers::{clean_up, engine};

pub(crate) const ROLE: &str = "arn:aws:iam::000000000000:role/exec";

/// Each call of the script goes to another controller: followers hand writes on, and all can open a value.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn boto3_keeps_parameters_and_secrets() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let mut command = client("python3", cluster.folder());
    command.arg(workspace::root().join("tests/clients/stores.py")).env("PYTHONDONTWRITEBYTECODE", "1");
    command.args(cluster.controllers.iter().map(|one| format!("http://{}", one.aws_address)));
    let ran = Run::of(&mut command)?;
    ensure!(ran.code == 0, "{}{}", ran.stdout, ran.stderr);
    // What the script has put is nowhere on a disk in the clear.
    for controller in &cluster.controllers {
        let found = Run::of(Command::new("grep").args(["-rl", "s3cret"]).arg(&controller.data_dir))?;
        assert_eq!(found.stdout, "", "{}", controller.name);
    }
    cluster.finish().await
}

fn definition(family: &str, value_from: &str) -> Value {
    json!({
        "family": family,
        "executionRoleArn": ROLE,
        "networkMode": "bridge",
        "containerDefinitions": [{
            "name": "main", "image": IMAGE, "memory": 32, "stopTimeout": 2,
            "command": ["sh", "-c", "echo \"$USER_NAME may enter\"; sleep 1000000"],
            "secrets": [{ "name": "USER_NAME", "valueFrom": value_from }],
        }],
    })
}

/// Makes the secret `prod/db` by the command.
pub(crate) fn put_secret(cluster: &Cluster) -> Result<()> {
    let file = cluster.folder().join("value");
    std::fs::write(&file, "{\"user\":\"ann\",\"password\":\"s3cret\"}\n")?;
    let put = cluster.command(&["secret", "put", "prod/db", "--file", &file.to_string_lossy()])?;
    ensure!(put.code == 0, "{}{}", put.stdout, put.stderr);
    Ok(())
}

// rule: 2.6/secrets-fetched, 2.1/reason-resource-initialization
#[tokio::test(flavor = "multi_thread")]
async fn a_task_without_its_secret_says_why_it_stopped() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    put_secret(&cluster)?;
    let arn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db";
    let table: [(&str, &str); 4] = [
        ("/nowhere", "unable to retrieve secrets from ssm"),
        ("arn:aws:secretsmanager:us-east-1:000000000000:secret:no", "can't find the specified secret"),
        (&format!("{arn}:port::"), "did not contain json key port"),
        (&format!("{arn}:user"), "unexpected ARN format"),
    ];
    for (value_from, part) in table {
        ecs.register(&definition("lost", value_from)).await?;
        let task = ecs.run("lost", 1).await?.remove(0);
        let task = ecs.reaches(task.task_arn(), "STOPPED").await?;
        let reason = task.stopped_reason();
        assert_eq!(task.stop_code().as_str_name(), "TASK_STOP_CODE_TASK_FAILED_TO_START", "{reason}");
        assert!(reason.starts_with("ResourceInitializationError: unable to pull secrets or registry auth"), "{reason}");
        assert!(reason.contains(part) && reason.contains(ROLE), "{reason}");
    }
    ecs.register(&definition("found", &format!("{arn}:user::"))).await?;
    let task = ecs.run("found", 1).await?.remove(0);
    ecs.reaches(task.task_arn(), "RUNNING").await?;
    ecs.stop(task.task_arn(), "over").await?;
    ecs.reaches(task.task_arn(), "STOPPED").await?;
    cluster.finish().await
}

/// Terraform writes the address of a database after it has made the service that needs it.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_task_waits_for_the_first_value_of_a_secret() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let request = CreateSecretRequest { name: Some("prod/db".to_owned()), ..Default::default() };
    let mut secrets = SecretsManagerClient::connect(format!("http://{}", cluster.controllers[0].api_address)).await?;
    let arn = secrets.create_secret(request).await?.into_inner().arn.unwrap_or_default();
    ecs.register(&definition("early", &arn)).await?;
    let task = ecs.run("early", 1).await?.remove(0);
    wait::holds("its agent has asked in vain", SETTLE_MAX, async || {
        ensure!(cluster.agents[0].said().contains("AWSCURRENT"), "not yet");
        Ok(())
    })
    .await?;
    put_secret(&cluster)?;
    ecs.reaches(task.task_arn(), "RUNNING").await?;
    ecs.stop(task.task_arn(), "over").await?;
    ecs.reaches(task.task_arn(), "STOPPED").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_container_finds_its_secret_in_its_environment() -> Result<()> {
    let engine = engine()?;
    let docker = Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() };
    let cluster = Cluster::start(docker).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    put_secret(&cluster)?;
    let arn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db:user::";
    ecs.register(&definition("printer", arn)).await?;
    let task = ecs.run("printer", 1).await?.remove(0);
    ecs.reaches(task.task_arn(), "RUNNING").await?;
    wait::until("the task says whom it let in", SETTLE_MAX, async || {
        let logs = cluster.command(&["logs", task.task_arn()])?;
        ensure!(logs.stdout.contains("ann may enter"), "{}{}", logs.stdout, logs.stderr);
        Ok(())
    })
    .await?;
    ecs.stop(task.task_arn(), "over").await?;
    ecs.reaches(task.task_arn(), "STOPPED").await?;
    cluster.finish().await?;
    clean_up(&engine, &[task.task_arn().to_owned()])
}
