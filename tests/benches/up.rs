//! `drydock up` beside another version of the program: the processor time of an idle cluster, and the time from a restart on existing
//! data to the first response of a service on Docker.
//!
//! `cargo bench -p drydock-tests --bench up -- [idle] [restart] [--beside PROGRAM] [--rounds N]`
#![allow(clippy::print_stdout, reason = "a benchmark prints")]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use drydock_proto::ecs;
use drydock_tests::balancer::{self, Balancer};
use drydock_tests::client::Api;
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::{Process, cpu_time_of};
use drydock_tests::{ports, stage, wait};
use serde_json::json;
use tempfile::TempDir;

/// The time that a new cluster gets to settle, and the time for which the idle cluster is then measured.
const SETTLE: Duration = Duration::from_secs(5);
const IDLE: Duration = Duration::from_secs(30);
/// The services of the application. The last service is behind the load balancer.
const SERVICES: [&str; 5] = ["api", "cache", "database", "worker", "web"];
const TASKS_PER_SERVICE: i32 = 2;

/// One program with its data folder.
struct Side {
    program: PathBuf,
    folder: TempDir,
    api_port: u16,
}

impl Side {
    fn new(program: &Path) -> Result<Self> {
        // The three controllers' ports are ten apart.
        let api_port = ports::free_row(22)?;
        Ok(Self { program: program.to_owned(), folder: TempDir::new_in(stage::scratch())?, api_port })
    }

    fn start(&self) -> Result<Process> {
        let mut command = Command::new(&self.program);
        command.args(["up", "--runtime", "docker", "--aws-port", "0", "--api-port", &self.api_port.to_string()]);
        command.arg("--data-dir").arg(self.folder.path().join("data"));
        Process::start("up", command, &self.folder.path().join("up.log"))
    }

    async fn start_new(&self) -> Result<Process> {
        let running = self.start()?;
        wait::holds("up is ready", SETTLE_MAX, async || {
            ensure!(running.output().contains("Ctrl-C"), "{}", running.output());
            Ok(())
        })
        .await?;
        Ok(running)
    }

    fn ecs(&self) -> Result<Ecs> {
        Ok(Ecs { apis: vec![Api::new(&format!("127.0.0.1:{}", self.api_port))?] })
    }

    /// The processor time of all processes whose arguments name the data folder.
    fn cpu_time(&self) -> Result<Duration> {
        let folder = self.folder.path().to_string_lossy();
        let pids = std::fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        let is_own =
            |pid: &u64| std::fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|all| all.contains(&*folder));
        pids.filter(is_own).map(cpu_time_of).sum()
    }

    /// Creates the application, and returns the address of its load balancer.
    async fn deploy(&self) -> Result<String> {
        let ecs = self.ecs()?;
        let balancer = Balancer::make(&ecs.apis, 0).await?;
        let server = "echo served > /index.html && exec busybox httpd -f -p 80 -h /";
        ecs.register(&json!({
            "family": "server", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512",
            "containerDefinitions": [{
                "name": "main", "image": IMAGE, "command": ["sh", "-c", server], "stopTimeout": 2,
                "portMappings": [{ "containerPort": 80 }],
            }],
        }))
        .await?;
        for name in SERVICES {
            let mut request: ecs::CreateServiceRequest = serde_json::from_value(json!({
                "serviceName": name, "taskDefinition": "server", "desiredCount": TASKS_PER_SERVICE, "launchType": "FARGATE",
                "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"] } },
            }))?;
            request.load_balancers.extend((name == "web").then(|| balancer.of_service("main", 80, false)));
            ecs.apis[0].ecs.clone().create_service(request).await?;
        }
        Ok(balancer.address)
    }

    /// Waits until all tasks of the application run.
    async fn runs(&self) -> Result<()> {
        let ecs = self.ecs()?;
        let all_run = async || {
            for name in SERVICES {
                ensure!(ecs.service(name).await?.running_count == Some(TASKS_PER_SERVICE), "{name} is starting");
            }
            Ok(())
        };
        wait::holds("all tasks run", SETTLE_MAX, all_run).await.map(drop)
    }
}

fn report(what: &str, times: &[Duration]) {
    match times {
        [ours, theirs] => {
            println!("{what}: {ours:.2?} beside {theirs:.2?}, or {:.2} times as long", ours.div_duration_f64(*theirs));
        }
        _ => println!("{what}: {times:.2?}"),
    }
}

/// All clusters run at the same time.
async fn idle(programs: &[PathBuf]) -> Result<()> {
    let (mut sides, mut running) = (Vec::new(), Vec::new());
    for program in programs {
        let side = Side::new(program)?;
        running.push(side.start_new().await?);
        sides.push(side);
    }
    wait::for_load(SETTLE).await;
    let before = sides.iter().map(Side::cpu_time).collect::<Result<Vec<_>>>()?;
    wait::for_load(IDLE).await;
    let used =
        sides.iter().zip(before).map(|(side, before)| Ok((side.cpu_time()? - before).div_f64(IDLE.as_secs_f64())));
    report("Processor time of an idle second", &used.collect::<Result<Vec<_>>>()?);
    for process in running {
        process.terminate(SETTLE_MAX).await?;
    }
    Ok(())
}

/// The clusters take turns, because they share Docker.
async fn restart(programs: &[PathBuf], rounds: usize) -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let mut sides = Vec::new();
    for program in programs {
        let side = Side::new(program)?;
        let running = side.start_new().await?;
        let address = side.deploy().await?;
        side.runs().await?;
        running.terminate(SETTLE_MAX).await?;
        sides.push((side, address, Vec::new()));
    }
    for _ in 0..rounds {
        for (side, address, times) in &mut sides {
            let (begun, running) = (Instant::now(), side.start()?);
            balancer::answers(address).await?;
            let first = begun.elapsed();
            side.runs().await?;
            times.push([first, begun.elapsed()]);
            running.terminate(SETTLE_MAX).await?;
        }
    }
    for (at, what) in ["From a restart to the first response", "Until all tasks run"].into_iter().enumerate() {
        let medians =
            sides.iter_mut().map(|(_, _, times)| times.select_nth_unstable_by_key(rounds / 2, |both| both[at]).1[at]);
        report(what, &medians.collect::<Vec<_>>());
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let (mut programs, mut rounds, mut parts) = (vec![drydock_tests::binary()], 5, Vec::new());
    let mut given = std::env::args().skip(1);
    while let Some(word) = given.next() {
        let mut value = || given.next().with_context(|| format!("{word} needs a value"));
        match word.as_str() {
            "--beside" => programs.push(std::fs::canonicalize(value()?).context("--beside")?),
            "--rounds" => rounds = value()?.parse::<std::num::NonZeroUsize>()?.get(),
            "idle" | "restart" => parts.push(word),
            // `cargo bench` adds this flag.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    let is_wanted = |name: &str| parts.is_empty() || parts.iter().any(|part| part == name);
    if is_wanted("idle") {
        idle(&programs).await?;
    }
    if is_wanted("restart") {
        restart(&programs, rounds).await?;
    }
    Ok(())
}
