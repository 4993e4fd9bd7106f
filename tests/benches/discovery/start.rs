//! The time from RunTask to RUNNING on an agent with the network helper and on one without, and the helper's memory for each task.

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::wait;
use serde_json::json;

use crate::{CAPACITY, helper_of, median, on};

/// Each round starts one task on each agent. The tasks stay.
const ROUNDS: usize = 21;

/// A process's private memory in MiB.
fn private_mib(pid: u64) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).context("RssAnon")?;
    Ok(kib.trim().trim_end_matches(" kB").parse::<f64>()? / 1_024.0)
}

pub(crate) async fn run() -> Result<()> {
    let engine = Engine::reach().context("this benchmark needs a Docker engine")?;
    engine.need_image()?;
    let agent = json!({ "stop_tasks_on_exit": true });
    let options =
        Options { instances: 2, runtime: "docker", capacity: CAPACITY, agent, alone: true, ..Options::default() };
    let mut cluster = Cluster::prepare(options).await?;
    cluster.agents[1].configure(&json!({ "docker": { "network_helper": false } }))?;
    cluster.begin().await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let container =
        json!({ "name": "main", "image": IMAGE, "command": ["sleep", "1000000"], "memory": 8, "stopTimeout": 2 });
    ecs.register(&json!({ "family": "sleeper", "networkMode": "awsvpc", "containerDefinitions": [container] })).await?;
    let (mut times, mut first_mib) = ([Vec::new(), Vec::new()], 0.0);
    for round in 0..=ROUNDS {
        for at in [round % 2, 1 - round % 2] {
            let request = json!({
                "taskDefinition": "sleeper", "placementConstraints": on(&cluster.agents[at]),
                "networkConfiguration": { "awsvpcConfiguration": { "subnets": [format!("subnet-{at}")] } },
            });
            let began = Instant::now();
            let arns = [ecs
                .run_as(serde_json::from_value(request)?)
                .await?
                .pop()
                .and_then(|task| task.task_arn)
                .context("a task")?];
            wait::timed("the task runs", SETTLE_MAX, async || {
                ensure!(ecs.tasks(&arns).await?.iter().any(|task| task.last_status() == "RUNNING"), "it doesn't yet");
                Ok(())
            })
            .await?;
            // The first task also waits for the helper, the pause image and the network.
            times[at].extend((round > 0).then(|| began.elapsed()));
        }
        if round == 0 {
            first_mib = private_mib(helper_of(&engine, &cluster.agents[0])?)?;
        }
    }
    let each_mib = (private_mib(helper_of(&engine, &cluster.agents[0])?)? - first_mib) / ROUNDS as f64;
    let [with, without] = times.map(|times| median(times) * 1e3);
    println!(
        "From RunTask to RUNNING: {with:.0} ms with the helper, {without:.0} ms without; ratio {:.2}",
        with / without
    );
    println!(
        "The helper's private memory: {first_mib:.1} MiB with one task, and {each_mib:.2} MiB for each further task"
    );
    cluster.finish().await
}
