//! A deployment on Docker with AWS's default settings, beside one with the settings that `drydock simulate --tune` prints. It takes
//! about seven minutes, most of which is the default deregistration delay, and needs `jq`.
//!
//! `cargo bench -p drydock-tests --bench tuning`. `DRYDOCK_BIN` chooses another program.
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod cleanup;

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs::DesiredStatus;
use drydock_tests::aws_port::done;
use drydock_tests::balancer::{Balancer, answers, start_edge};
use drydock_tests::cluster::{Cluster, Options, STOP_MAX};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use drydock_tests::wait;
use serde_json::{Value, json};

/// AWS's default deregistration delay in seconds.
const DEFAULT_DELAY_S: u32 = 300;
/// The benchmark fails if old tasks take longer to stop.
const DRAIN_MAX: Duration = Duration::from_secs(400);
/// A server that needs three seconds to start, and exits after SIGTERM.
const SERVER: &str =
    "trap 'exit 0' TERM; busybox sleep 3; echo served > /index.html; busybox httpd -f -p 80 -h / & wait";

fn create_service(cluster: &Cluster, balancer: &Balancer) -> Result<()> {
    let address = &cluster.controllers[0].aws_address;
    let container = json!({
        "name": "web", "image": IMAGE, "memory": 64, "command": ["sh", "-c", SERVER], "portMappings": [{ "containerPort": 80 }],
        "healthCheck": { "command": ["CMD", "sh", "-c", "test -f /index.html"] },
    });
    let definition = json!({ "family": "web", "networkMode": "awsvpc", "containerDefinitions": [container] });
    done(address, "RegisterTaskDefinition", &definition)?;
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 2,
        "loadBalancers": [balancer.of_service("web", 80, false)],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"] } },
    });
    done(address, "CreateService", &service)?;
    settle(cluster)
}

fn settle(cluster: &Cluster) -> Result<()> {
    cluster.run("service scale web 2 --wait").map(drop)
}

async fn old_tasks_stop(cluster: &Cluster) -> Result<()> {
    let ecs = Ecs { apis: cluster.apis()? };
    let have_stopped = async || {
        let arns = ecs.task_arns(Some("web"), DesiredStatus::Stopped).await?;
        ensure!(ecs.tasks(&arns).await?.iter().all(|task| task.stopped_at.is_some()), "a task is still stopping");
        Ok(())
    };
    wait::holds("the old tasks stop", DRAIN_MAX, have_stopped).await.map(drop)
}

struct Times {
    completed: Duration,
    stopped: Duration,
}

/// The latest update of a deployment that has just completed is its completion. The command takes longer, because its probe continues.
fn duration_of(deployment: &Value) -> Result<Duration> {
    let seconds = |field: &str| deployment[field].as_f64().with_context(|| format!("the deployment has no {field}"));
    Ok(Duration::try_from_secs_f64(seconds("updatedAt")? - seconds("createdAt")?)?)
}

/// The command fails if a request does.
async fn deploy(cluster: &Cluster, settings: &str) -> Result<Times> {
    let start = Instant::now();
    let output: Value = serde_json::from_str(&cluster.run("service deploy web --probe / -o json")?)?;
    let response = done(&cluster.controllers[0].aws_address, "DescribeServices", &json!({ "services": ["web"] }))?;
    let completed = duration_of(&response["services"][0]["deployments"][0])?;
    old_tasks_stop(cluster).await?;
    let stopped = start.elapsed();
    let probe = &output["probe"];
    println!("{settings} settings: completed in {completed:.1?}, old tasks stopped in {stopped:.1?}");
    println!("{} of {} requests failed", probe["failed"], probe["sent"]);
    Ok(Times { completed, stopped })
}

/// Runs a printed command in a shell, as a user would.
fn paste(cluster: &Cluster, line: &str) -> Result<()> {
    let client = cluster.client(&[]);
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(format!("drydock() {{ \"$PROGRAM\" \"$@\"; }}; {line}"));
    shell.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    shell.envs(client.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("PROGRAM", client.get_program());
    Run::of(&mut shell)?.ok().map(drop)
}

#[tokio::main]
async fn main() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options {
        controllers: 1,
        instances: 1,
        runtime: "docker",
        docker_host: Some(engine.host()),
        ..Options::default()
    };
    let cluster = Cluster::start(options).await?;
    let balancer = Balancer::make(&cluster.apis()?, DEFAULT_DELAY_S).await?;
    let edge = start_edge(&cluster)?;
    create_service(&cluster, &balancer)?;
    answers(&balancer.address).await?;
    let before = deploy(&cluster, "Default").await?;

    let start = Instant::now();
    let advice: Value = serde_json::from_str(&cluster.run("simulate --tune web -o json")?)?;
    println!("The search took {:.1?}: {}", start.elapsed(), advice["summary"]);
    for line in advice["commands"].as_array().context("the advice has no commands")? {
        let line = line.as_str().context("a command isn't text")?;
        println!("$ {line}");
        paste(&cluster, line)?;
    }
    settle(&cluster)?;
    old_tasks_stop(&cluster).await?;
    let after = deploy(&cluster, "Tuned").await?;
    let completed = after.completed.div_duration_f64(before.completed);
    let stopped = after.stopped.div_duration_f64(before.stopped);
    println!("Ratios: {completed:.2} until completed, {stopped:.2} until the old tasks stop");

    cleanup::remove_tasks(&cluster, &engine, &["web"]).await?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await?;
    ensure!(completed.max(stopped) <= 0.5, "the tuned deployment took more than half the time");
    Ok(())
}
