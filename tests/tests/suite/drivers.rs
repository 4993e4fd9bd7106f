//! What containers are given as they start and where goes what they write, with a real engine: environment files and secrets,
//! a log driver of Docker's, and FireLens to an endpoint of one's own.

use std::io::Read as _;
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Run;
use drydock_tests::{ports, stage, wait};
use serde_json::{Value, json};

use crate::containers::{clean_up, engine};

const SECRET: &str = "arn:aws:secretsmanager:us-east-1:000000000000:secret:key";

fn container(name: &str, script: &str, further: &Value) -> Value {
    let mut all =
        json!({ "name": name, "image": IMAGE, "memory": 32, "stopTimeout": 2, "command": ["sh", "-c", script] });
    all.as_object_mut().unwrap().extend(further.as_object().unwrap().clone());
    all
}

async fn run(ecs: &Ecs, family: &str, containers: &[Value]) -> Result<String> {
    let role = "arn:aws:iam::000000000000:role/exec";
    ecs.register(&json!({
        "family": family, "networkMode": "host", "executionRoleArn": role, "containerDefinitions": containers
    }))
    .await?;
    Ok(ecs.run(family, 1).await?.remove(0).task_arn().to_owned())
}

// rule: 2.6/environment-files-fetched, 2.1/reason-resource-initialization, 2.6/firelens-router
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn containers_get_their_environment_and_write_where_they_are_told() -> Result<()> {
    let engine = engine()?;
    let s3 = tempfile::TempDir::new_in(stage::scratch())?;
    std::fs::create_dir(s3.path().join("bucket"))?;
    std::fs::write(s3.path().join("bucket/a.env"), "ONE=file a\nTWO=file a\nEMPTY=\n")?;
    std::fs::write(s3.path().join("bucket/b.env"), "\u{feff}MARKED=1\nTWO=file b\nTHREE=file b\n")?;
    let forward = format!("127.0.0.1:{}", ports::free()?);
    let agent = json!({ "s3_folder": s3.path(), "docker": { "fluent_forward": forward } });
    let options = Options { controllers: 1, instances: 1, runtime: "docker", agent, ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let file = cluster.folder().join("value");
    std::fs::write(&file, "s3cret")?;
    cluster.command(&["secret", "put", "key", "--file", &file.to_string_lossy()])?.ok()?;

    let tasks = [
        writes(&cluster, &engine, &ecs).await?,
        forwards(&cluster, &ecs, &forward).await?,
        misses(&engine, &ecs).await?,
    ];
    cluster.finish().await?;
    clean_up(&engine, &tasks)
}

/// `environment` holds before the first file, and that before the second; what json-file keeps can be read.
async fn writes(cluster: &Cluster, engine: &Engine, ecs: &Ecs) -> Result<String> {
    let files = ["a", "b"].map(|name| json!({ "type": "s3", "value": format!("arn:aws:s3:::bucket/{name}.env") }));
    let environment = json!({
        "environment": [{ "name": "ONE", "value": "own" }],
        "environmentFiles": files,
        "logConfiguration": { "logDriver": "json-file", "options": { "max-size": "1m", "max-buffer-size": "2m" } },
    });
    let main = container("main", "echo \"$ONE, $TWO, $THREE, ${EMPTY-unset}.\"; sleep 1000000", &environment);
    let task = run(ecs, "writer", &[main]).await?;
    let running = ecs.reaches(&task, "RUNNING").await?;
    crate::says(cluster, &["logs", &task], &["own, file a, file b, ."]).await?;
    crate::says(cluster, &["task", "explain", &task], &["bucket/b.env", "without a byte-order mark"]).await?;
    let config = &engine.inspect(running.containers[0].runtime_id())?["HostConfig"]["LogConfig"];
    assert_eq!(config["Type"], "json-file");
    // The engine may have options of its own beside them.
    for (option, value) in [("max-size", "1m"), ("max-buffer-size", "2m"), ("mode", "non-blocking")] {
        assert_eq!(config["Config"][option], value, "{option}");
    }
    ecs.stop(&task, "seen").await?;
    ecs.reaches(&task, "STOPPED").await?;
    Ok(task)
}

/// What a container writes comes to the endpoint. The router has the secret in its environment, and the disk hasn't.
async fn forwards(cluster: &Cluster, ecs: &Ecs, address: &str) -> Result<String> {
    let listener = TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    let log = json!({ "logConfiguration": {
        "logDriver": "awsfirelens",
        "options": { "Name": "http" },
        "secretOptions": [{ "name": "apikey", "valueFrom": SECRET }],
    } });
    let router = json!({ "firelensConfiguration": { "type": "fluentbit" } });
    let script = "cat /fluent-bit/etc/fluent-bit.conf; echo \"a key of ${#apikey_0}\"; sleep 1000000";
    let containers =
        [container("app", "echo hello endpoint; sleep 1000000", &log), container("router", script, &router)];
    let task = run(ecs, "routed", &containers).await?;
    ecs.reaches(&task, "RUNNING").await?;
    let tag = format!("app-firelens-{}", task.rsplit('/').next().context("an id")?);
    let mut heard = Vec::new();
    wait::holds("the endpoint hears of it", SETTLE_MAX, async || {
        let (mut connection, _) = listener.accept()?;
        connection.set_read_timeout(Some(Duration::from_secs(5)))?;
        let mut part = [0; 4_096];
        let length = connection.read(&mut part)?;
        heard.extend_from_slice(&part[..length]);
        let text = String::from_utf8_lossy(&heard);
        ensure!(text.contains(&tag) && text.contains("hello endpoint"), "{text}");
        Ok(())
    })
    .await?;
    let parts = ["apikey ${apikey_0}", "a key of 6"];
    crate::says(cluster, &["logs", &task, "--container", "router"], &parts).await?;
    let found = Run::of(Command::new("grep").args(["-rl", "s3cret"]).arg(&cluster.agents[0].data_dir))?;
    assert_eq!(found.stdout, "", "the value is on the agent's disk");
    ecs.stop(&task, "seen").await?;
    ecs.reaches(&task, "STOPPED").await?;
    Ok(task)
}

/// Without its secret no container is made.
async fn misses(engine: &Engine, ecs: &Ecs) -> Result<String> {
    let secrets = json!({ "secrets": [{ "name": "KEY", "valueFrom": format!("{SECRET}-nowhere") }] });
    let task = run(ecs, "lost", &[container("main", "sleep 1000000", &secrets)]).await?;
    let stopped = ecs.reaches(&task, "STOPPED").await?;
    assert_eq!(stopped.stop_code(), ecs::TaskStopCode::TaskFailedToStart);
    let reason = stopped.stopped_reason();
    assert!(reason.starts_with("ResourceInitializationError: unable to pull secrets or registry auth"), "{reason}");
    assert_eq!(engine.containers(&[format!("com.amazonaws.ecs.task-arn={task}")])?, Vec::<Value>::new());
    Ok(task)
}
