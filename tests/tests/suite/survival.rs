//! What runs goes on, and what ended is told as it was: with real containers while the agent, all controllers or Docker itself is
//! away.

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::{CLUSTER, Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE, Own};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::containers::{clean_up, engine};
use crate::identities;

fn definition(family: &str, script: &str) -> Value {
    let container =
        json!({ "name": "main", "image": IMAGE, "command": ["sh", "-c", script], "memory": 32, "stopTimeout": 2 });
    json!({ "family": family, "networkMode": "none", "containerDefinitions": [container] })
}

/// Ends a task's container by itself, behind the back of whoever is away; gives when that was, as Docker has it.
async fn end(engine: &Engine, task: &ecs::Task) -> Result<String> {
    let id = task.containers[0].runtime_id();
    engine.kill(id)?;
    let mut finished = String::new();
    wait::holds("the container has ended", SETTLE_MAX, async || {
        let state = &engine.inspect(id)?["State"];
        finished = state["FinishedAt"].as_str().unwrap_or_default().to_owned();
        ensure!(state["Running"] == false, "{state}");
        Ok(())
    })
    .await?;
    Ok(finished)
}

/// That a task's end is told as it was: its code, whose doing it was, and when.
async fn told(ecs: &Ecs, task: &ecs::Task, code: i32, finished: &str) -> Result<()> {
    let stopped = ecs.reaches(task.task_arn(), "STOPPED").await?;
    assert_eq!(stopped.stop_code(), ecs::TaskStopCode::EssentialContainerExited);
    assert_eq!(stopped.containers[0].exit_code, Some(code));
    let at = stopped.execution_stopped_at.context("executionStoppedAt")?;
    let finished: prost_types::Timestamp = finished.parse()?;
    let apart = (at.seconds - finished.seconds) * 1_000 + i64::from(at.nanos - finished.nanos) / 1_000_000;
    ensure!(apart.abs() <= 2, "{at} is {apart} ms from {finished}");
    Ok(())
}

// rule: 2.1/timestamps-stop
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn what_ended_while_somebody_was_away_is_told_as_it_was() -> Result<()> {
    let engine = engine()?;
    let options = Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&definition("sleeper", "sleep 1000000")).await?;
    let mut tasks = Vec::new();
    for arn in ecs.run("sleeper", 3).await?.iter().map(ecs::Task::task_arn) {
        tasks.push(ecs.reaches(arn, "RUNNING").await?);
    }

    cluster.agents[0].kill()?;
    let finished = end(&engine, &tasks[0]).await?;
    cluster.agents[0].start()?;
    told(&ecs, &tasks[0], 137, &finished).await?;

    cluster.controllers[0].kill()?;
    let finished = end(&engine, &tasks[1]).await?;
    cluster.controllers[0].start()?;
    told(&ecs, &tasks[1], 137, &finished).await?;

    let goes_on = ecs.tasks(&[tasks[2].task_arn().to_owned()]).await?;
    assert_eq!(identities(&goes_on), identities(&tasks[2..]), "the third was restarted");
    ecs.stop(tasks[2].task_arn(), "enough").await?;
    ecs.reaches(tasks[2].task_arn(), "STOPPED").await?;
    cluster.finish().await?;
    clean_up(&engine, &tasks.iter().map(|task| task.task_arn().to_owned()).collect::<Vec<_>>())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs dockerd"]
async fn docker_is_killed_and_comes_back() -> Result<()> {
    for live_restore in [true, false] {
        let mut docker = Own::lay(live_restore)?;
        let engine = docker.start().await?;
        engine.need_image()?;
        let options = Options {
            controllers: 1,
            instances: 1,
            runtime: "docker",
            docker_host: Some(engine.host()),
            ..Options::default()
        };
        let cluster = Cluster::start(options).await?;
        let ecs = Ecs { apis: cluster.apis()? };
        ecs.register(&definition("sleeper", "sleep 1000000")).await?;
        ecs.create_service("sleeper", "sleeper:1", 2).await?;
        ecs.stable("sleeper").await?;
        let before = ecs.tasks_of("sleeper").await?;
        docker.kill()?;
        let engine = docker.start().await?;
        if live_restore {
            // They ran on, and are the same when one more is wanted of the engine that came back.
            ecs.update_service("sleeper", ecs::UpdateServiceRequest { desired_count: Some(3), ..Default::default() })
                .await?;
            ecs.stable("sleeper").await?;
            let after = identities(&ecs.tasks_of("sleeper").await?);
            assert!(identities(&before).is_subset(&after), "a container was restarted: {before:?} {after:?}");
        } else {
            for task in &before {
                let stopped = ecs.reaches(task.task_arn(), "STOPPED").await?;
                assert_eq!(stopped.stop_code(), ecs::TaskStopCode::EssentialContainerExited);
                assert_eq!(stopped.stopped_reason(), "Essential container in task exited");
            }
            ecs.stable("sleeper").await?;
        }
        ecs.delete_service("sleeper").await?;
        cluster.finish().await?;
        docker.finish(&engine).await?;
    }
    Ok(())
}

/// Engine, containers and agent end at once, as with a machine that loses its power; the controllers are elsewhere.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs dockerd"]
async fn a_machine_starts_again() -> Result<()> {
    let mut docker = Own::lay(true)?;
    let engine = docker.start().await?;
    engine.need_image()?;
    let options = Options {
        controllers: 1,
        instances: 1,
        runtime: "auto",
        docker_host: Some(engine.host()),
        agent: json!({ "stop_tasks_on_exit": true }),
        ..Options::default()
    };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let subnet = own_subnet(&cluster)?;
    let mut sleeper = definition("sleeper", "sleep 1000000");
    sleeper["networkMode"] = "awsvpc".into();
    ecs.register(&sleeper).await?;
    let create = ["service", "create", "sleeper", "-t", "sleeper:1", "-n", "2", "--subnet", subnet, "--wait"];
    cluster.command(&create)?.ok()?;
    let before = ecs.tasks_of("sleeper").await?;

    cluster.agents[0].kill()?;
    docker.cut_power()?;
    // It is there before Docker is, and pretends nothing.
    cluster.agents[0].start()?;
    wait::holds("the agent waits for Docker", SETTLE_MAX, async || {
        let said = cluster.agents[0].said();
        ensure!(said.contains("isn't reachable: waiting for it"), "{said}");
        Ok(())
    })
    .await?;
    let engine = docker.start().await?;
    for task in &before {
        let state = &engine.inspect(task.containers[0].runtime_id())?["State"];
        let code = state["ExitCode"].as_i64().and_then(|code| i32::try_from(code).ok()).context("a code")?;
        told(&ecs, task, code, state["FinishedAt"].as_str().context("a time")?).await?;
    }
    ecs.stable("sleeper").await?;
    let after = ecs.tasks_of("sleeper").await?;
    ensure!(after.len() == 2 && identities(&after).is_disjoint(&identities(&before)), "{after:?}");
    cluster.finish().await?;
    assert_eq!(engine.remains()?, Vec::<String>::new());
    docker.finish(&engine).await
}

/// Nobody will ever tell its agent to stop anything.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_deregistered_instance_takes_all_that_is_its_own_along() -> Result<()> {
    let engine = engine()?;
    let options = Options { controllers: 1, instances: 2, runtime: "docker", ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let mut sleeper = definition("sleeper", "sleep 1000000");
    sleeper["volumes"] = json!([{ "name": "data" }]);
    sleeper["containerDefinitions"][0]["mountPoints"] = json!([{ "sourceVolume": "data", "containerPath": "/data" }]);
    ecs.register(&sleeper).await?;
    let mut tasks = Vec::new();
    for task in ecs.run("sleeper", 4).await? {
        tasks.push(ecs.reaches(task.task_arn(), "RUNNING").await?);
    }
    // The second is away, and hears of it when it is back.
    cluster.agents[1].kill()?;
    let list = ecs::ListContainerInstancesRequest { cluster: Some(CLUSTER.into()), ..Default::default() };
    let instances = ecs.apis[0].ecs.clone().list_container_instances(list).await?.into_inner().container_instance_arns;
    assert_eq!(instances.len(), 2);
    for instance in &instances {
        cluster.command(&["container-instance", "deregister", instance, "--force"])?.ok()?;
    }
    cluster.agents[1].start()?;
    for agent in &mut cluster.agents {
        let ended = agent.take_process()?.ended(SETTLE_MAX).await?;
        ensure!(!ended.success() && agent.said().contains("was deregistered"), "{ended}: {}", agent.said());
    }
    for task in &tasks {
        let id = task.task_arn().rsplit('/').next().context("an id")?;
        let left: Vec<String> = engine.remains()?.into_iter().filter(|name| name.contains(id)).collect();
        assert_eq!(left, Vec::<String>::new());
    }
    cluster.finish().await
}

/// A host that serves Fargate alone is no container instance that somebody could deregister. It stays as long as a task of another
/// cluster runs there.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_deleted_cluster_takes_its_fargate_hosts_along() -> Result<()> {
    let engine = engine()?;
    let agent = json!({ "cluster": "hosts", "serves": "fargate" });
    let options = Options { controllers: 1, instances: 0, runtime: "docker", agent, ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    for name in [CLUSTER, "hosts"] {
        cluster.command(&["cluster", "create", name])?.ok()?;
    }
    cluster.add_agent()?.start()?;
    wait::holds("the host has joined", SETTLE_MAX, async || {
        ensure!(cluster.agents[0].said().contains("session open"), "{}", cluster.agents[0].said());
        Ok(())
    })
    .await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let mut guest = definition("guest", "sleep 1000000");
    let fargate =
        json!({ "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512" });
    guest.as_object_mut().context("an object")?.extend(fargate.as_object().context("an object")?.clone());
    ecs.register(&guest).await?;
    let vpc = ecs::AwsVpcConfiguration { subnets: vec![own_subnet(&cluster)?.into()], ..Default::default() };
    let mut request = ecs::RunTaskRequest {
        task_definition: Some("guest".into()),
        network_configuration: Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) }),
        ..Default::default()
    };
    request.set_launch_type(ecs::LaunchType::Fargate);
    let task = ecs.run_as(request.clone()).await?[0].task_arn().to_owned();
    ecs.reaches(&task, "RUNNING").await?;

    cluster.command(&["cluster", "delete", "hosts"])?.ok()?;
    let refused = ecs.run_as(request).await;
    assert!(refused.is_err(), "a host that leaves was given another task: {refused:?}");
    assert_eq!(ecs.reaches(&task, "RUNNING").await?.desired_status(), "RUNNING");
    ecs.stop(&task, "done").await?;
    let ended = cluster.agents[0].take_process()?.ended(SETTLE_MAX).await?;
    ensure!(!ended.success() && cluster.agents[0].said().contains("was deregistered"), "{}", cluster.agents[0].said());
    let id = task.rsplit('/').next().context("an id")?;
    let left: Vec<String> = engine.remains()?.into_iter().filter(|name| name.contains(id)).collect();
    assert_eq!(left, Vec::<String>::new());
    cluster.finish().await
}

/// Describes a subnet of a VPC that others who test on this machine don't have, and names it.
pub(crate) fn own_subnet(cluster: &Cluster) -> Result<&'static str> {
    const SUBNET: &str = "subnet-own";
    let range = format!("10.{}.0.0/20", 100 + std::process::id() % 100);
    let file = cluster.folder().join("names.json");
    let subnet = json!({ "id": SUBNET, "availabilityZone": "us-east-1a", "cidr": range });
    std::fs::write(&file, json!({ "subnets": [subnet] }).to_string())?;
    cluster.command(&["names", "put", "--file", file.to_str().context("a path")?])?.ok()?;
    Ok(SUBNET)
}
