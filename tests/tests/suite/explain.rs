//! `service explain` and `task explain` through real processes: why a task isn't placed, what a deployment waits for and
//! until when, who ended a task. Any controller says the same.

use anyhow::{Context as _, Result};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Process;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::{says, web};

/// Nothing that this suite runs counts as healthy before somebody has looked: seconds that no test waits for.
const LONG_MS: u64 = 600_000;

fn of(family: &str, cpu: u32, knobs: &Value) -> Value {
    json!({
        "family": family,
        "containerDefinitions": [
            { "name": "main", "image": "image", "cpu": cpu, "memory": 64, "dockerLabels": knobs }
        ]
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_without_a_place_is_explained_by_any_controller() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 2, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&of("big", 3_000, &json!({}))).await?;
    ecs.create_service("big", "big:1", 3).await?;
    let parts = [
        "service big: ACTIVE, 3 desired, 2 running, 0 pending",
        "1 task can't be placed. Retrying when there is room, or in ",
        "2 of 2 instances ruled out by RESOURCE:CPU",
        "3000 CPU units needed, 1096 left",
        "of big:1: IN_PROGRESS",
    ];
    says(&cluster, &["service", "explain", "big"], &parts).await?;
    for address in cluster.addresses() {
        says(&cluster, &["--endpoint", &address, "--stale", "service", "explain", "big"], &parts).await?;
    }
    let ran = cluster.command(&["service", "explain", "big", "--output", "json"])?;
    let answer: Value = serde_json::from_str(&ran.stdout).with_context(|| ran.stdout.clone())?;
    assert_eq!(answer["waits"][0]["kind"], "PLACEMENT", "{answer:#}");
    assert_eq!(answer["waits"][0]["cause"], "ROOM");
    assert_eq!(answer["waits"][0]["placement"]["filtered"], json!([{"reason": "RESOURCE:CPU", "instances": 2}]));
    assert!(answer["waits"][0]["until"].as_str() > answer["now"].as_str(), "{answer:#}");
    assert!(answer["appliedIndex"].as_u64() > Some(0));

    // The same of a task that is run, before and after the attempt.
    let ran = cluster.command(&["task", "run", "big", "--count", "2", "--dry-run"])?;
    assert_eq!(ran.code, 1);
    assert!(ran.stdout.contains("No instance would take 2 tasks."), "{}", ran.stdout);
    let ran = cluster.command(&["task", "run", "big", "--ebs-volume", "absent,size=1", "--dry-run"])?;
    assert!(ran.stdout.is_empty() && ran.stderr.to_lowercase().contains("volume"), "{}{}", ran.stdout, ran.stderr);
    let ran = cluster.command(&["task", "run", "big"])?;
    assert!(ran.stderr.contains("2 of 2 instances ruled out by RESOURCE:CPU"), "{}", ran.stderr);

    let ran = cluster.command(&["service", "scale", "big", "2", "--wait"])?;
    assert!(ran.code == 0, "{}", ran.stderr);
    says(&cluster, &["service", "explain", "big"], &["COMPLETED", "The service is in steady state"]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn each_end_of_a_task_has_somebody_who_decided_it() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&of("ends", 64, &json!({"drydock.sim/run-for-ms": "50", "drydock.sim/exit-code": "3"}))).await?;
    ecs.register(&of("broken", 64, &json!({"drydock.sim/pull-error": "no such image"}))).await?;
    ecs.register(&web("web", "nginx:1")).await?;

    let ended = ecs.run("ends", 1).await?[0].task_arn().to_owned();
    ecs.reaches(&ended, "STOPPED").await?;
    let parts = [
        "STOPPED",
        "An essential container ended",
        "EssentialContainerExited",
        "main exited with code 3",
        "stays listed",
    ];
    says(&cluster, &["task", "explain", &ended], &parts).await?;

    let broken = ecs.run("broken", 1).await?[0].task_arn().to_owned();
    ecs.reaches(&broken, "STOPPED").await?;
    says(&cluster, &["task", "explain", &broken], &["It couldn't be started", "no such image"]).await?;

    let stopped = ecs.run("web", 1).await?[0].task_arn().to_owned();
    ecs.reaches(&stopped, "RUNNING").await?;
    says(&cluster, &["task", "explain", &stopped], &["RUNNING, for ", "family:web", "(ACTIVE)"]).await?;
    ecs.stop(&stopped, "no longer wanted").await?;
    let parts = ["A user stopped it", "UserInitiated: no longer wanted"];
    says(&cluster, &["task", "explain", &stopped], &parts).await?;

    ecs.create_service("web", "web:1", 1).await?;
    ecs.stable("web").await?;
    let first = ecs.tasks_of("web").await?[0].task_arn().to_owned();
    let ran = cluster.command(&["service", "deploy", "web", "--wait"])?;
    assert!(ran.code == 0, "{}", ran.stderr);
    says(&cluster, &["task", "explain", &first], &["Deployment ecs-svc/", "replaced it"]).await?;
    let second = ecs.tasks_of("web").await?[0].task_arn().to_owned();
    let ran = cluster.command(&["service", "scale", "web", "0", "--wait"])?;
    assert!(ran.code == 0, "{}", ran.stderr);
    says(&cluster, &["task", "explain", &second], &["Its service had one task too many"]).await?;

    ecs.create_service("never", "broken:1", 1).await?;
    says(&cluster, &["service", "explain", "never"], &["Tasks fail to start", "The next retry is in"]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_deployment_says_what_it_waits_for_and_a_lost_agent_is_told() -> Result<()> {
    let options = Options { instances: 1, healthy_after_ms: LONG_MS, ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&of("slow", 64, &json!({"drydock.sim/stop-ms": "600000"}))).await?;
    ecs.create_service("slow", "slow:1", 1).await?;
    let parts = ["IN_PROGRESS (stage SCALE_UP)", "1 task RUNNING, not long enough to count as healthy", "10 min."];
    says(&cluster, &["service", "explain", "slow"], &parts).await?;
    let task = ecs.tasks_of("slow").await?[0].task_arn().to_owned();
    says(&cluster, &["task", "explain", &task], &["RUNNING, for ", "It counts as healthy in "]).await?;
    cluster.agents[0].kill()?;
    let parts = ["1 task on 1 instance whose agent isn't connected; times out in "];
    says(&cluster, &["service", "explain", "slow"], &parts).await?;
    let ran = cluster.command(&["task", "run", "slow"])?;
    assert!(ran.stderr.contains("ruled out by AGENT (the agent isn't connected)"), "{}", ran.stderr);
    says(&cluster, &["task", "explain", &task], &["Its agent isn't connected; the task will be considered lost in "])
        .await?;
    cluster.finish().await
}

/// What somebody wants to know whose deployment failed is the end of the very command that waited for it.
#[tokio::test(flavor = "multi_thread")]
async fn a_wait_that_fails_says_why() -> Result<()> {
    // On a busy machine, the report of an exit can take longer than the usual time until a task counts as healthy.
    let cluster = Cluster::start(Options { instances: 1, healthy_after_ms: 40_000, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let crash =
        json!({"drydock.sim/run-for-ms": "50", "drydock.sim/exit-code": "127", "drydock.sim/log-every-ms": "20"});
    ecs.register(&of("crash", 64, &crash)).await?;
    ecs.register(&of("gone", 64, &json!({"drydock.sim/pull-error": "no such host"}))).await?;
    let breaker = ["--circuit-breaker", "on", "--circuit-breaker-threshold", "COUNT=1", "--wait"];
    for (family, parts) in [
        (
            "crash",
            ["Container main exited with code 127 (command not found).", "The last lines of its log:", "main: line"],
        ),
        ("gone", ["no such host", "Container main never ran; its image is image.", "drydock task explain "]),
    ] {
        let ran = cluster.command(&[&["service", "create", family, "-t", family][..], &breaker].concat())?;
        assert_eq!(ran.code, 4, "{}{}", ran.stdout, ran.stderr);
        for part in parts.into_iter().chain(["The last task that failed was "]) {
            assert!(ran.stderr.contains(part), "no {part:?} in {}", ran.stderr);
        }
        says(&cluster, &["service", "describe", family], &parts).await?;
        let ran = cluster.command(&["service", "explain", family])?;
        assert!(!ran.stdout.contains("The next attempt"), "nothing does: {}", ran.stdout);
    }
    // Without a breaker it may never end: a log is told meanwhile.
    let command = cluster.client(&["service", "create", "again", "-t", "crash", "--circuit-breaker", "off", "--wait"]);
    let waiting = drydock_tests::process::Process::start("wait", command, &cluster.folder().join("wait.log"))?;
    drydock_tests::wait::holds("it says why", drydock_tests::ecs_client::SETTLE_MAX, async || {
        anyhow::ensure!(waiting.output().contains("exited with code 127"), "{}", waiting.output());
        Ok(())
    })
    .await?;
    waiting.kill()?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_that_waits_for_another_is_named() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let pair = json!({ "family": "pair", "containerDefinitions": [
        { "name": "app", "image": "image", "memory": 64, "healthCheck": { "command": ["CMD", "true"], "interval": 5, "retries": 1 },
            "dockerLabels": { "drydock.sim/unhealthy-after-ms": "1" } },
        { "name": "sidecar", "image": "image", "memory": 64,
            "dependsOn": [{ "containerName": "app", "condition": "HEALTHY" }] } ] });
    ecs.register(&pair).await?;
    ecs.create_service("pair", "pair:1", 1).await?;
    let parts =
        ["sidecar waits for app to be HEALTHY.", "app has been UNHEALTHY for ", "A startTimeout of app would end that"];
    says(&cluster, &["service", "explain", "pair"], &parts).await?;
    let task = ecs.tasks_of("pair").await?[0].task_arn().to_owned();
    says(&cluster, &["task", "explain", &task], &parts).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_logs_of_a_service_are_those_of_all_its_tasks() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 2, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&of("talk", 64, &json!({"drydock.sim/log-every-ms": "50"}))).await?;
    ecs.create_service("talk", "talk:1", 2).await?;
    ecs.stable("talk").await?;
    let ids = async || -> Result<Vec<String>> {
        let tasks = ecs.tasks_of("talk").await?;
        Ok(tasks.iter().filter_map(|task| Some(task.task_arn().rsplit('/').next()?[..12].to_owned())).collect())
    };
    let both: Vec<String> = ids().await?.iter().map(|id| format!("{id} main | main: line 1")).collect();
    let both: Vec<&str> = both.iter().map(String::as_str).collect();
    says(&cluster, &["logs", "--service", "talk"], &both).await?;
    says(&cluster, &["logs", "talk", "--filter", "line 1"], &both).await?;

    let follower = Process::start(
        "follower",
        cluster.client(&["logs", "talk", "--follow"]),
        &cluster.folder().join("follow.log"),
    )?;
    let before = ids().await?;
    let ran = cluster.command(&["service", "scale", "talk", "3"])?;
    assert!(ran.code == 0, "{}", ran.stderr);
    wait::holds("a task that joins is followed, too", SETTLE_MAX, async || {
        let now = ids().await?;
        let new = now.iter().find(|id| !before.contains(id)).context("none has joined")?;
        anyhow::ensure!(follower.output().contains(&format!("{new} main | ")), "{}", follower.output());
        Ok(())
    })
    .await?;
    follower.kill()?;
    cluster.finish().await
}
