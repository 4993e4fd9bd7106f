//! One task with all that containers of a task do for each other, by real processes and a Docker engine, in awsvpc and in bridge
//! mode: one runs to its end first, one waits until another is healthy, they share a volume, one has a secret, and at the stop
//! the order is the reverse.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::wait::until;
use serde_json::{Value, json};

use crate::containers::{clean_up, engine};
use crate::stores::{ROLE, put_secret};

/// Time for a container's log.
const LOG_MAX: Duration = Duration::from_secs(20);

/// What is fetched, and in whose name.
const SECRET: &str = "arn:aws:secretsmanager:us-east-1:000000000000:secret:prod/db:user::";

fn definition(mode: &str) -> Value {
    let container = |name: &str, script: &str, more: Value| {
        let mut all = json!({
            "name": name, "image": IMAGE, "memory": 32, "command": ["sh", "-c", script],
            "mountPoints": [{ "sourceVolume": "data", "containerPath": "/data" }],
        });
        if let (Some(all), Value::Object(more)) = (all.as_object_mut(), more) {
            all.extend(more);
        }
        all
    };
    let wait = "while true; do sleep 0.1; done";
    json!({
        "family": mode, "networkMode": mode, "executionRoleArn": ROLE, "volumes": [{ "name": "data" }],
        "containerDefinitions": [
            // Takes longer to end than what it depends on.
            container("web", &format!("cat /data/user /etc/hosts; busybox hostname; trap 'sleep 1; exit 4' TERM; {wait}"),
                json!({ "dependsOn": [{ "containerName": "db", "condition": "HEALTHY" }] })),
            container("db", &format!("trap 'exit 3' TERM; {wait}"), json!({
                "dependsOn": [{ "containerName": "prepare", "condition": "SUCCESS" }],
                "healthCheck": { "command": ["CMD-SHELL", "cat /data/user"], "interval": 5 },
            })),
            container("prepare", "sleep 0.5; echo \"$USER_NAME was here\" > /data/user", json!({
                "essential": false, "secrets": [{ "name": "USER_NAME", "valueFrom": SECRET }],
            })),
        ]
    })
}

fn run(mode: &str) -> ecs::RunTaskRequest {
    let vpc = ecs::AwsVpcConfiguration { subnets: vec!["subnet-order".into()], ..Default::default() };
    let network = ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) };
    ecs::RunTaskRequest {
        cluster: Some(CLUSTER.into()),
        task_definition: Some(mode.into()),
        network_configuration: (mode == "awsvpc").then_some(network),
        ..Default::default()
    }
}

/// Seconds and nanoseconds of one of Docker's times.
fn moment(time: &Value) -> Result<(i64, i32)> {
    let time: prost_types::Timestamp = time.as_str().context("a time")?.parse()?;
    Ok((time.seconds, time.nanos))
}

/// What Docker says of each container's state, by name.
fn states(engine: &Engine, task: &ecs::Task) -> Result<BTreeMap<String, Value>> {
    let of = |container: &ecs::Container| {
        Ok((container.name().to_owned(), engine.inspect(container.runtime_id())?["State"].clone()))
    };
    task.containers.iter().map(of).collect()
}

// rule: 2.1/depends-healthy, 2.1/depends-success, 2.1/depends-reverse-at-stop, 2.1/task-health
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn containers_of_a_task_wait_for_each_other() -> Result<()> {
    let engine = engine()?;
    let cluster =
        Cluster::start(Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    put_secret(&cluster)?;
    // Others may test on the same engine.
    let names = cluster.folder().join("names.yaml");
    let range = format!("10.{}.0.0/20", 80 + std::process::id() % 60);
    std::fs::write(
        &names,
        format!("subnets: [{{ id: subnet-order, availabilityZone: us-east-1a, cidr: {range} }}]\n"),
    )?;
    let ran = cluster.command(&["names", "put", "--file", names.to_str().context("a path")?])?;
    ensure!(ran.code == 0, "{}", ran.stderr);

    let mut tasks = Vec::new();
    for mode in ["awsvpc", "bridge"] {
        ecs.register(&definition(mode)).await?;
        tasks.push(ecs.run_as(run(mode)).await?.remove(0).task_arn().to_owned());
    }
    for arn in &tasks {
        let task = ecs.reaches(arn, "RUNNING").await?;
        let told: BTreeMap<&str, _> = task.containers.iter().map(|one| (one.name(), one)).collect();
        assert_eq!(told["prepare"].exit_code, Some(0));
        assert_eq!(
            (told["db"].health_status(), told["web"].health_status()),
            (ecs::HealthStatus::Healthy, ecs::HealthStatus::Unknown)
        );
        assert_eq!(task.health_status(), ecs::HealthStatus::Healthy);
        let states = states(&engine, &task)?;
        let first_check = states["db"]["Health"]["Log"].as_array().and_then(|log| log.first()).context("a check")?;
        let (prepared, db) = (moment(&states["prepare"]["FinishedAt"])?, moment(&states["db"]["StartedAt"])?);
        let (healthy, web) = (moment(&first_check["End"])?, moment(&states["web"]["StartedAt"])?);
        assert!(prepared <= db && db < healthy && healthy <= web, "{prepared:?} {db:?} {healthy:?} {web:?}");
        // What a container has written is read a moment later.
        let written = until("its log is there", LOG_MAX, async || {
            let log = cluster.command(&["logs", arn])?;
            ensure!(log.stdout.contains("ann was here"), "{}{}", log.stdout, log.stderr);
            Ok(log)
        });
        let (log, _) = written.await?;
        // In awsvpc the task goes by the private name of its interface.
        let details = task.attachments.first().map(|attachment| attachment.details.as_slice()).unwrap_or_default();
        let detail = |name: &str| details.iter().find(|detail| detail.name() == name).map(ecs::KeyValuePair::value);
        if let (Some(address), Some(name)) = (detail("privateIPv4Address"), detail("privateDnsName")) {
            let found = log.stdout.matches(name).count();
            ensure!(log.stdout.contains(&format!("{address}\t{name}")) && found == 2, "{name}: {}", log.stdout);
        }
    }
    for arn in &tasks {
        ecs.stop(arn, "over").await?;
    }
    for arn in &tasks {
        let task = ecs.reaches(arn, "STOPPED").await?;
        let codes: BTreeMap<&str, _> = task.containers.iter().map(|one| (one.name(), one.exit_code())).collect();
        assert_eq!(codes, [("db", 3), ("prepare", 0), ("web", 4)].into());
        let states = states(&engine, &task)?;
        let (web, db) = (moment(&states["web"]["FinishedAt"])?, moment(&states["db"]["FinishedAt"])?);
        assert!(web <= db, "db ended at {db:?}, before web at {web:?}");
    }
    // Stopped containers are kept for their logs, and so is what was the task's.
    clean_up(&engine, &tasks)?;
    for arn in &tasks {
        engine.remove_volume(&format!("drydock-{}-data", arn.rsplit('/').next().context("an id")?))?;
    }
    cluster.finish().await
}
