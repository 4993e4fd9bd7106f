//! How long a task takes from RunTask to RUNNING as a real container with a network of its own, at 1, 8 and 32 at once, beside
//! `docker run` of the same image with the same pause container in the same network; then how long a service of 50 takes, beside one of
//! Docker Swarm's.
//!
//! `cargo bench -p drydock-tests --bench containers -- [--rounds N] [--tasks 1,8,32] [--service N]`
//!
//! Rounds alternate, and each begins with an idle engine. "The engine alone" gets the requests by which a task is started, and
//! nothing else: what Drydock takes longer than that is its own share, from the request over three controllers' disks and the
//! agent to the status that DescribeTasks shows.
#![allow(
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "a benchmark prints, and its figures are for people"
)]

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE, PAUSE};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::load::percentile;
use drydock_tests::wait;
use serde_json::{Value, json};

/// The image of the agent's pause containers.
/// Tasks of one RunTask: ECS's most.
const TASKS_A_CALL: usize = 10;
/// What is started must run within this.
const PATIENCE: Duration = Duration::from_secs(600);
/// By which the peers' containers are found again.
const LABEL: &str = "drydock.bench";
/// CPU units and MiB of the instance: room for all.
const CAPACITY: (u32, u32) = (100_000, 100_000);

struct Arguments {
    rounds: usize,
    tasks: Vec<usize>,
    service: usize,
}

fn arguments() -> Result<Arguments> {
    let mut found = Arguments { rounds: 5, tasks: vec![1, 8, 32], service: 50 };
    let mut given = std::env::args().skip(1);
    while let Some(flag) = given.next() {
        let mut value = || given.next().with_context(|| format!("{flag} needs a value"));
        match flag.as_str() {
            "--rounds" => found.rounds = value()?.parse()?,
            "--tasks" => found.tasks = value()?.split(',').map(str::parse).collect::<Result<_, _>>()?,
            "--service" => found.service = value()?.parse()?,
            // What `cargo bench` puts in.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    ensure!(found.rounds > 0, "--rounds: at least 1");
    Ok(found)
}

/// Runs `docker`; gives what it prints.
fn docker(arguments: &[&str]) -> Result<String> {
    let output = Command::new("docker").args(arguments).output().context("docker")?;
    ensure!(output.status.success(), "docker {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

/// Does `one` so many times at once.
fn at_once(count: usize, one: impl Fn() -> Result<()> + Sync) -> Result<Duration> {
    let begun = Instant::now();
    std::thread::scope(|scope| {
        let all: Vec<_> = (0..count).map(|_| scope.spawn(&one)).collect();
        all.into_iter().try_for_each(|one| one.join().map_err(|_| anyhow::anyhow!("it panicked"))?)
    })?;
    Ok(begun.elapsed())
}

fn by_docker_run(vpc: &str) -> Result<()> {
    let pause = docker(&["run", "--detach", "--label", LABEL, "--network", vpc, PAUSE, "/pause"])?;
    let network = format!("container:{pause}");
    docker(&["run", "--detach", "--label", LABEL, "--network", &network, IMAGE, "sleep", "1000000"]).map(drop)
}

/// The engine's part of a task's start: both containers, with a look at each.
fn by_the_engine_alone(engine: &Engine, vpc: &str) -> Result<()> {
    let start = |body: Value| {
        let id = engine.create(&body)?;
        engine.start(&id)?;
        engine.inspect(&id)?;
        anyhow::Ok(id)
    };
    let labels = json!({ LABEL: "" });
    let host = json!({ "NetworkMode": vpc });
    let pause = start(json!({ "Image": PAUSE, "Entrypoint": ["/pause"], "Labels": labels, "HostConfig": host }))?;
    let host = json!({ "NetworkMode": format!("container:{pause}"), "Memory": 33_554_432, "CpuShares": 2 });
    start(json!({ "Image": IMAGE, "Cmd": ["sleep", "1000000"], "Labels": labels, "HostConfig": host })).map(drop)
}

fn remove(engine: &Engine, label: &str) -> Result<()> {
    for container in engine.containers(&[label.to_owned()])? {
        engine.remove(container["Id"].as_str().unwrap_or_default())?;
    }
    Ok(())
}

fn request(count: i32) -> ecs::RunTaskRequest {
    let vpc = ecs::AwsVpcConfiguration { subnets: vec!["subnet-0b000000000000000".to_owned()], ..Default::default() };
    ecs::RunTaskRequest {
        task_definition: Some("sleeper".to_owned()),
        count: Some(count),
        network_configuration: Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) }),
        ..Default::default()
    }
}

/// From RunTask until DescribeTasks shows all RUNNING; then all is stopped and removed.
async fn by_drydock(ecs: &Ecs, engine: &Engine, count: usize) -> Result<Duration> {
    let begun = Instant::now();
    let mut arns = Vec::new();
    while arns.len() < count {
        let some = TASKS_A_CALL.min(count - arns.len());
        let started = ecs.run_as(request(i32::try_from(some)?)).await?;
        arns.extend(started.iter().map(|task| task.task_arn().to_owned()));
    }
    wait::timed("all tasks are RUNNING", PATIENCE, async || all_are(&ecs.tasks(&arns).await?, "RUNNING")).await?;
    let took = begun.elapsed();
    for arn in &arns {
        ecs.stop(arn, "measured").await?;
    }
    wait::holds("all tasks are STOPPED", PATIENCE, async || all_are(&ecs.tasks(&arns).await?, "STOPPED")).await?;
    arns.iter().try_for_each(|arn| remove(engine, &format!("com.amazonaws.ecs.task-arn={arn}")))?;
    Ok(took)
}

fn all_are(tasks: &[ecs::Task], status: &str) -> Result<()> {
    let other = tasks.iter().find(|task| task.last_status() != status);
    ensure!(other.is_none(), "{}", other.map_or("", |task| task.last_status()));
    Ok(())
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    percentile(&times, 50)
}

fn print(what: &str, time: Duration, beside: Duration) {
    let (seconds, ratio) = (time.as_secs_f64(), time.as_secs_f64() / beside.as_secs_f64());
    println!("  {what:24}{seconds:>8.3} s   {ratio:>5.2} times Drydock's");
}

async fn compare(ecs: &Ecs, engine: &Engine, count: usize, rounds: usize) -> Result<()> {
    let vpc = docker(&["network", "ls", "--filter", "label=drydock.vpc-cidr", "--format", "{{.Name}}"])?;
    let (mut ours, mut run, mut alone) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..rounds {
        ours.push(by_drydock(ecs, engine, count).await?);
        run.push(at_once(count, || by_docker_run(&vpc))?);
        remove(engine, LABEL)?;
        alone.push(at_once(count, || by_the_engine_alone(engine, &vpc))?);
        remove(engine, LABEL)?;
    }
    let (ours, run, alone) = (median(ours), median(run), median(alone));
    println!("\n{count} at once, median of {rounds} rounds");
    print("RunTask to RUNNING", ours, ours);
    print("docker run", run, ours);
    print("the engine alone", alone, ours);
    let share = 100.0 * (1.0 - alone.as_secs_f64() / ours.as_secs_f64());
    let asked = if count == 8 { " (asked for: under 10 %)" } else { "" };
    println!("  Drydock's own share: {share:.1} %{asked}");
    Ok(())
}

/// A service from CreateService to as many tasks RUNNING as it wants.
async fn service(ecs: &Ecs, engine: &Engine, count: usize) -> Result<Duration> {
    let begun = Instant::now();
    let wanted = i32::try_from(count)?;
    ecs.create_service("many", "plain", wanted).await?;
    wait::timed("the service runs", PATIENCE, async || {
        let running = ecs.service("many").await?.running_count();
        ensure!(running == wanted, "{running} of {wanted} run");
        Ok(())
    })
    .await?;
    let took = begun.elapsed();
    let arns = ecs.task_arns(Some("many"), ecs::DesiredStatus::Running).await?;
    ecs.delete_service("many").await?;
    wait::holds("its tasks are STOPPED", PATIENCE, async || all_are(&ecs.tasks(&arns).await?, "STOPPED")).await?;
    remove(engine, "com.amazonaws.ecs.task-definition-family=plain")?;
    Ok(took)
}

/// The same by Docker Swarm. `None` where this engine is in no swarm and can't make one.
async fn swarm(count: usize) -> Result<Option<Duration>> {
    let state = docker(&["info", "--format", "{{.Swarm.LocalNodeState}}"])?;
    let is_made = state == "inactive";
    if is_made && let Err(error) = docker(&["swarm", "init", "--advertise-addr", "127.0.0.1"]) {
        println!("no comparison with Docker Swarm: {error:#}");
        return Ok(None);
    }
    let begun = Instant::now();
    let replicas = count.to_string();
    let name = ["--name", "drydock-bench", "--replicas", &replicas];
    docker(
        &[&["service", "create", "--detach", "--no-resolve-image"], &name[..], &[IMAGE, "sleep", "1000000"]].concat(),
    )?;
    wait::timed("Swarm's service runs", PATIENCE, async || {
        let states = docker(&["service", "ps", "drydock-bench", "--format", "{{.CurrentState}}"])?;
        let running = states.lines().filter(|state| state.starts_with("Running")).count();
        ensure!(running == count, "{running} of {count} run");
        Ok(())
    })
    .await?;
    let took = begun.elapsed();
    docker(&["service", "rm", "drydock-bench"])?;
    if is_made {
        docker(&["swarm", "leave", "--force"])?;
    }
    Ok(Some(took))
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = arguments()?;
    let engine = Engine::reach().context("this benchmark needs a Docker engine")?;
    engine.need_image()?;
    println!("Real containers on one engine; {} processors", std::thread::available_parallelism()?);
    let options = Options { instances: 1, runtime: "docker", capacity: CAPACITY, alone: true, ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let container =
        json!({ "name": "main", "image": IMAGE, "command": ["sleep", "1000000"], "memory": 32, "stopTimeout": 2 });
    for (family, mode) in [("sleeper", "awsvpc"), ("plain", "bridge")] {
        ecs.register(&json!({ "family": family, "networkMode": mode, "containerDefinitions": [container] })).await?;
    }
    // The pause image and the VPC's network are made by the first task.
    by_drydock(&ecs, &engine, 1).await?;
    for count in &arguments.tasks {
        compare(&ecs, &engine, *count, arguments.rounds).await?;
    }
    if arguments.service > 0 {
        let ours = service(&ecs, &engine, arguments.service).await?;
        println!("\na service of {} on this engine, until all run", arguments.service);
        print("CreateService", ours, ours);
        if let Some(theirs) = swarm(arguments.service).await? {
            print("docker service create", theirs, ours);
        }
    }
    cluster.finish().await
}
