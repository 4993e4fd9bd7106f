//! Measurements of `examples/scaling` on Docker, with AWS's real periods.

use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::Tool;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::docker::Engine;
use drydock_tests::scaling::{Example, request};
use drydock_tests::{balancer, wait};
use serde_json::{Value, json};

const ROUNDS: usize = 15;
/// Requests a second, before and during the peak.
const RATES: [u32; 2] = [1, 7];
/// The seconds at which the peak begins and ends, and at which the run ends.
const PEAK: [u64; 3] = [60, 420, 1_560];

pub(crate) async fn on_docker(measure: impl AsyncFnOnce(&Cluster, &Example) -> Result<()>) -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let agent = json!({ "stop_tasks_on_exit": true });
    let cluster =
        Cluster::start(Options { instances: 1, runtime: "docker", agent, alone: true, ..Options::default() }).await?;
    let edge = balancer::start_edge(&cluster)?;
    let example = Example::apply(Tool::terraform()?, cluster.folder(), &cluster.controllers[0].aws_address)?;
    balancer::answers(&example.address("web")).await?;
    let result = measure(&cluster, &example).await;
    edge.terminate(READY_MAX).await?;
    cluster.finish().await.and(result)
}

async fn reaches(example: &Example, task: &Value, status: &str) -> Result<()> {
    let has_status = async || {
        ensure!(example.ecs("DescribeTasks", json!({ "tasks": [task] }))?["tasks"][0]["lastStatus"] == status);
        Ok(())
    };
    wait::timed(status, READY_MAX, has_status).await.map(drop)
}

/// The time to the response of a sleeping service, beside the time from RunTask to RUNNING.
pub(crate) async fn wake(_: &Cluster, example: &Example) -> Result<()> {
    let (network, mut times) = (example.service("preview")?["networkConfiguration"].take(), [Vec::new(), Vec::new()]);
    for _ in 0..ROUNDS {
        let begun = Instant::now();
        ensure!(request(&example.address("preview")).await? == 200);
        times[0].push(begun.elapsed());
        let task = example.ecs("ListTasks", json!({ "serviceName": "preview" }))?["taskArns"][0].take();
        example.ecs("UpdateService", json!({ "service": "preview", "desiredCount": 0 }))?;
        reaches(example, &task, "STOPPED").await?;
        wait::for_load(Duration::from_secs(1)).await;

        let (begun, run) = (
            Instant::now(),
            json!({ "taskDefinition": "preview", "launchType": "FARGATE", "networkConfiguration": network }),
        );
        let task = example.ecs("RunTask", run)?["tasks"][0]["taskArn"].take();
        reaches(example, &task, "RUNNING").await?;
        times[1].push(begun.elapsed());
        example.ecs("StopTask", json!({ "task": task }))?;
        reaches(example, &task, "STOPPED").await?;
        wait::for_load(Duration::from_secs(1)).await;
    }
    let [woken, run] = times.map(|mut times| *times.select_nth_unstable(ROUNDS / 2).1);
    println!(
        "From zero to the response: {woken:.0?}. RunTask to RUNNING: {run:.0?}. Ratio: {:.2} (mark: 1.3)",
        woken.div_duration_f64(run)
    );
    Ok(())
}

/// The requests a second that would use a task's whole reservation, from the CPU metric under a light load.
async fn capacity(example: &Example) -> Result<f64> {
    let _load = example.load("web", RATES[0]);
    wait::for_load(Duration::from_secs(150)).await;
    let now = UNIX_EPOCH.elapsed()?.as_secs();
    let request = json!({
        "Namespace": "AWS/ECS", "MetricName": "CPUUtilization", "Statistics": ["Average"], "Period": 60, "StartTime": now - 60, "EndTime": now,
        "Dimensions": [{ "Name": "ClusterName", "Value": "scaling" }, { "Name": "ServiceName", "Value": "web" }],
    });
    let response = example.call("monitoring", "GraniteServiceVersion20100801.GetMetricStatistics", &request)?;
    Ok(f64::from(RATES[0]) * 100.0 / response["Datapoints"][0]["Average"].as_f64().context("no datapoint")?)
}

/// The seconds at which the desired count changes, with the new counts.
fn changes(mut samples: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    samples.dedup_by_key(|(_, count)| *count);
    samples
}

/// Rehearses a peak of load with the cluster's policy, and then sends that load.
pub(crate) async fn rehearsal(cluster: &Cluster, example: &Example) -> Result<()> {
    // The scenario's unit is a hundredth of a request a second.
    let points = [(PEAK[0] - 1, 0), (PEAK[0], 1), (PEAK[1] - 1, 1), (PEAK[1], 0)]
        .map(|(at, rate)| json!({ "at": format!("{at}s"), "load": RATES[rate] * 100 }));
    let takes: Value = format!("{:.0}", capacity(example).await? * 100.0).parse()?;
    let scenario = json!({ "until": format!("{}s", PEAK[2]), "load": [{ "service": "web", "a_task_takes": takes, "points": points }] });
    let file = cluster.folder().join("peak.yaml");
    std::fs::write(&file, scenario.to_string())?;
    let words = [
        "--region=eu-west-1",
        "--cluster=scaling",
        "--output=json",
        "simulate",
        "--from-cluster",
        &file.to_string_lossy(),
    ];
    let record: Value = cluster.command(&words)?.ok()?.parse()?;
    let sample = |one: &Value| Some((one["at"].as_u64()? / 1_000, one["services"]["web"]["desired"].as_u64()?));
    println!(
        "Rehearsed (second, tasks): {:?}",
        changes(record["samples"].as_array().into_iter().flatten().filter_map(sample).collect())
    );

    // Like a rehearsal, the run begins on a full minute.
    wait::for_load(Duration::from_secs(60 - UNIX_EPOCH.elapsed()?.as_secs() % 60)).await;
    let (begun, mut samples) = (Instant::now(), Vec::new());
    for (until, rate) in PEAK.into_iter().zip([RATES[0], RATES[1], RATES[0]]) {
        let _load = example.load("web", rate);
        while begun.elapsed().as_secs() < until {
            samples.push((
                begun.elapsed().as_secs(),
                example.service("web")?["desiredCount"].as_u64().unwrap_or_default(),
            ));
            wait::for_load(Duration::from_secs(1)).await;
        }
    }
    println!("On Docker (second, tasks): {:?} (mark: the same peak, and times within 20 %)", changes(samples));
    Ok(())
}
