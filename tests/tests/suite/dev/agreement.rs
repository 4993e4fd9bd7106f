//! `check`, `dev` and `ci` invent the same values for the same files, and name the same lines.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::stage::Stage;

const PROJECT: &str = "name: shop\necs: { file: task.json, service_file: service.json }";
const TASK: &str = r#"{
  "family": "web", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512",
  "executionRoleArn": "arn:aws:iam::${AWS_ACCOUNT_ID}:role/execution",
  "containerDefinitions": [{
    "name": "web", "image": "web",
    "secrets": [{ "name": "API_URL", "valueFrom": "arn:aws:secretsmanager:us-east-1:111122223333:secret:api-AbCdEf" }],
    "readonlyRootFilesystem": true,
    "portMappings": [{ "containerPort": 8080,
      "hostPort": 8080 }]
  }]
}"#;
const SERVICE: &str = r#"{
  "serviceName": "web", "taskDefinition": "web", "launchType": "FARGATE", "desiredCount": 1, "enableExecuteCommand": true,
  "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1"], "assignPublicIp": "ENABLED" } }
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_agree_about_a_task_definition_and_its_service() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let folder = cluster.folder().join("shop");
    fs::create_dir(&folder)?;
    fs::write(folder.join("drydock.yaml"), PROJECT)?;
    let run = |line: &str| -> Result<String> {
        let mut command = cluster.client(&Vec::from_iter(line.split(' ')));
        let Run { stdout, stderr, .. } = Run::of(command.current_dir(&folder).env("HOME", cluster.folder()))?;
        Ok(stdout + &stderr)
    };
    let all_name = |place: &str, task: &str| -> Result<String> {
        fs::write(folder.join("task.json"), task)?;
        fs::write(folder.join("service.json"), SERVICE)?;
        let ci = run("ci --runtime simulated --task-definition task.json --service service.json")?;
        for (command, output) in [("check", &run("check .")?), ("dev", &run("dev --once")?), ("ci", &ci)] {
            ensure!(output.contains(place) && !output.contains("(line "), "{command} doesn't name {place}:\n{output}");
        }
        Ok(ci)
    };
    all_name("task.json:9", &TASK.replace("\"hostPort\": 8080", "\"hostPort\": 80"))?;
    all_name("task.json:7", &TASK.replace("readonlyRootFilesystem", "readonlyRootFilesytem"))?;
    // ECS Exec can't start on a read-only root.
    let with_role = TASK.replace("\"executionRoleArn\"", "\"taskRoleArn\": \"app\", \"executionRoleArn\"");
    let ci = all_name("task.json:7", &with_role)?;

    let value = ci.split("the secret API_URL of web is ").nth(1).and_then(|rest| rest.split('"').nth(1));
    let value = value.with_context(|| ci.clone())?;
    let stored = run("secret get api-AbCdEf")?;
    ensure!(value.starts_with("https://") && stored.contains(value), "ci has {value}, and dev {stored}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn dev_runs_a_service_on_ec2_as_ci_does() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let home = tempfile::tempdir()?;
    let folder = home.path().join("web");
    fs::create_dir(&folder)?;
    fs::write(folder.join("drydock.yaml"), PROJECT)?;
    for (name, copy) in [("task-definition.json", "task.json"), ("service.json", "service.json")] {
        fs::copy(drydock_tests::workspace::root().join("examples/web").join(name), folder.join(copy))?;
    }
    let run = |line: &str| {
        let mut command = std::process::Command::new(drydock_tests::binary());
        command.args(line.split(' ')).current_dir(&folder).env_clear().env("HOME", home.path());
        Run::of(command.env("DOCKER_HOST", "unix:///nonexistent"))
    };
    let outcome = run("dev --once --runtime simulated");
    run("down")?.ok()?;
    outcome?.ok().map(drop)
}
