//! Tasks are started and stopped in a row while their agent and Docker are killed at random moments: each ends as was done to
//! it, and in the end nothing of them is left.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE, Own};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::survival::own_subnet;

/// Tasks unless `DRYDOCK_TEST_TASKS` says otherwise.
const TASKS: usize = 24;
/// Tasks that are there at once.
const AT_ONCE: usize = 8;
/// Milliseconds that whoever is killed has run before, and is away, at most.
const RUNS_MAX_MS: u64 = 800;
const AWAY_MAX_MS: u64 = 1_500;

/// What is done to a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// It ends by itself.
    Exits,
    /// StopTask.
    IsStopped,
    /// Its container is killed behind everybody's back.
    IsKilled,
}

const FATES: [Fate; 4] = [Fate::Exits, Fate::IsStopped, Fate::Exits, Fate::IsKilled];

impl Fate {
    fn definition(self) -> (&'static str, &'static str) {
        match self {
            Self::Exits => ("job", "sleep 0.3; exit 3"),
            _ => ("server", "trap 'exit 0' TERM; while true; do sleep 0.05; done"),
        }
    }

    /// Why a task stopped, and its exit code.
    fn end(self) -> (ecs::TaskStopCode, i32) {
        match self {
            Self::Exits => (ecs::TaskStopCode::EssentialContainerExited, 3),
            Self::IsStopped => (ecs::TaskStopCode::UserInitiated, 0),
            Self::IsKilled => (ecs::TaskStopCode::EssentialContainerExited, 137),
        }
    }
}

/// The same seed rolls the same.
struct Dice(u64);

impl Dice {
    fn roll(&mut self, below: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % below
    }
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

fn definition(fate: Fate) -> Value {
    let (family, script) = fate.definition();
    json!({
        "family": family,
        "networkMode": "awsvpc",
        "volumes": [{ "name": "data" }],
        "containerDefinitions": [{
            "name": "main", "image": IMAGE, "command": ["sh", "-c", script], "memory": 32, "stopTimeout": 5,
            "mountPoints": [{ "sourceVolume": "data", "containerPath": "/data" }]
        }]
    })
}

struct Stage {
    cluster: Cluster,
    ecs: Ecs,
    docker: Own,
    engine: Engine,
    subnet: &'static str,
    dice: Dice,
    kills: usize,
    spares_docker: bool,
}

impl Stage {
    async fn run(&self, fate: Fate) -> Result<String> {
        let vpc = ecs::AwsVpcConfiguration { subnets: vec![self.subnet.to_owned()], ..Default::default() };
        let request = ecs::RunTaskRequest {
            task_definition: Some(fate.definition().0.to_owned()),
            network_configuration: Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) }),
            ..Default::default()
        };
        Ok(self.ecs.run_as(request).await?.remove(0).task_arn().to_owned())
    }

    /// Kills the agent, Docker or both, and starts them again. Docker is spared
    /// unless `DRYDOCK_TEST_TASKS` is set: killed in the middle of a start it may have words that nobody has seen yet.
    async fn interrupt(&mut self) -> Result<()> {
        let who = if self.spares_docker { 1 } else { self.dice.roll(3) };
        wait::for_load(Duration::from_millis(self.dice.roll(RUNS_MAX_MS))).await;
        if who != 0 {
            self.cluster.agents[0].kill()?;
        }
        if who != 1 {
            self.docker.kill()?;
        }
        wait::for_load(Duration::from_millis(self.dice.roll(AWAY_MAX_MS))).await;
        self.cluster.start_all()?;
        if who != 1 {
            self.engine = self.docker.start().await?;
        }
        self.kills += 1;
        Ok(())
    }

    async fn round(&mut self) -> Result<()> {
        let mut tasks = Vec::new();
        for at in 0..AT_ONCE {
            let fate = FATES[at % FATES.len()];
            tasks.push((fate, self.run(fate).await?));
        }
        self.interrupt().await?;
        for (fate, arn) in &tasks {
            match fate {
                Fate::Exits => {}
                Fate::IsStopped => {
                    self.ecs.reaches(arn, "RUNNING").await?;
                    self.ecs.stop(arn, "enough").await?;
                }
                Fate::IsKilled => {
                    let task = self.ecs.reaches(arn, "RUNNING").await?;
                    self.engine.kill(task.containers[0].runtime_id())?;
                }
            }
        }
        self.interrupt().await?;
        for (fate, arn) in &tasks {
            let task = self.ecs.reaches(arn, "STOPPED").await?;
            let code = task.containers[0].exit_code;
            let (why, reason) = (task.stopped_reason(), task.containers[0].reason());
            // Docker says 255 of a container whose end it has missed.
            let is_known = self.spares_docker || code != Some(255);
            let fits = task.stop_code() == fate.end().0 && (!is_known || code == Some(fate.end().1));
            ensure!(fits, "{fate:?}: {arn} {:?} {code:?} {why:?} {reason:?}", task.stop_code());
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn tasks_end_as_was_done_to_them_and_leave_nothing() -> Result<()> {
    let mut docker = Own::lay(true)?;
    let asked = number("DRYDOCK_TEST_TASKS").and_then(|tasks| usize::try_from(tasks).ok());
    let (wanted, spares_docker) = (asked.unwrap_or(TASKS), asked.is_none());
    let seed = number("DRYDOCK_TEST_TASKS_SEED").unwrap_or(u64::from(std::process::id())).max(1);
    println!("DRYDOCK_TEST_TASKS_SEED={seed}");
    let engine = docker.start().await?;
    engine.need_image()?;
    let options = Options {
        controllers: 1,
        instances: 1,
        runtime: "docker",
        docker_host: Some(engine.host()),
        // Nobody reads their logs.
        agent: json!({ "task_cleanup_wait_seconds": 1, "stop_tasks_on_exit": true }),
        ..Options::default()
    };
    let cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let subnet = own_subnet(&cluster)?;
    for fate in [Fate::Exits, Fate::IsStopped] {
        ecs.register(&definition(fate)).await?;
    }
    let mut stage = Stage { cluster, ecs, docker, engine, subnet, dice: Dice(seed), kills: 0, spares_docker };
    // Docker that is killed while it makes the VPC's network leaves a device, and doesn't know it any more.
    let first = stage.run(Fate::Exits).await?;
    stage.ecs.reaches(&first, "STOPPED").await?;
    let (start, mut tasks) = (Instant::now(), 0);
    while tasks < wanted {
        stage.round().await.with_context(|| format!("after {tasks} tasks"))?;
        tasks += AT_ONCE;
    }
    // The network of the VPC and the network helper go with the agent.
    wait::holds("nothing is left of the tasks", SETTLE_MAX, async || {
        let left = stage.engine.remains()?;
        let count = |kind: &str| left.iter().filter(|name| name.contains(kind)).count();
        ensure!(left.len() == count("drydock-vpc-").min(1) + count("drydock-helper-").min(1), "{left:?}");
        Ok(())
    })
    .await?;
    let Stage { cluster, docker, engine, kills, .. } = stage;
    cluster.finish().await?;
    assert_eq!((engine.remains()?, docker.namespaces()?), (Vec::new(), 0));
    println!("{tasks} tasks and {kills} kills in {:?}", start.elapsed());
    docker.finish(&engine).await
}
