//! How long a large rehearsal takes: three services with 15,000 tasks in all start, and are replaced by rolling deployments.
//!
//! `cargo bench -p drydock-tests --bench rehearsal -- [--tasks N] [--rounds N] [--beside PROGRAM]`
//!
//! `--beside` runs another `drydock`, such as an earlier release, in alternating rounds.
#![allow(clippy::print_stdout, reason = "a benchmark prints")]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use drydock_tests::process::Run;
use drydock_tests::workspace;

/// An m5.4xlarge has room for twice as many, as a rolling deployment needs.
const TASKS_PER_INSTANCE: u32 = 30;

struct Arguments {
    tasks: u32,
    rounds: usize,
    beside: Option<PathBuf>,
}

fn arguments() -> Result<Arguments> {
    let mut arguments = Arguments { tasks: 15_000, rounds: 3, beside: None };
    let mut words = std::env::args().skip(1);
    while let Some(flag) = words.next() {
        let mut value = || words.next().with_context(|| format!("{flag} needs a value"));
        match flag.as_str() {
            "--tasks" => arguments.tasks = value()?.parse().context("--tasks")?,
            "--rounds" => arguments.rounds = value()?.parse().context("--rounds")?,
            "--beside" => arguments.beside = Some(std::fs::canonicalize(value()?).context("--beside")?),
            // `cargo bench` adds this flag.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    ensure!(arguments.rounds > 0, "--rounds must be at least 1");
    Ok(arguments)
}

/// The expectations make a program fail unless it has rehearsed all three deployments to their end.
fn scenario(tasks: u32) -> String {
    let desired = tasks.div_ceil(3);
    let instances = desired.div_ceil(TASKS_PER_INSTANCE);
    let list = |item: &str| ["a", "b", "c"].map(|name| item.replace("NAME", name)).join(", ");
    format!(
        "until: 15m
images: [{{ image: '*', pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }}]
instances: [{}]
services: [{}]
events: [{}]
expect: [{}]
",
        list(&format!("{{ zone: NAME, type: m5.4xlarge, count: {instances} }}")),
        list(&format!("{{ name: NAME, task_definition: web-1.json, desired_count: {desired} }}")),
        list("{ at: 10s, deploy: { service: NAME, task_definition: web-2.json } }"),
        list("{ deployment: { service: NAME, number: 2, rollout_state: COMPLETED } }"),
    )
}

fn rehearse(program: &Path, folder: &Path) -> Result<Duration> {
    let mut command = Command::new(program);
    command.args(["simulate", "scenario.yaml", "--seed", "1"]).current_dir(folder);
    let started = Instant::now();
    Run::of(&mut command)?.ok()?;
    let duration = started.elapsed();
    println!("{}: {duration:.2?}", program.display());
    Ok(duration)
}

fn median(mut durations: Vec<Duration>) -> Duration {
    durations.sort();
    durations[durations.len() / 2]
}

fn main() -> Result<()> {
    let Arguments { tasks, rounds, beside } = arguments()?;
    let folder = tempfile::tempdir()?;
    for file in ["web-1.json", "web-2.json"] {
        std::fs::copy(workspace::root().join("examples/simulate").join(file), folder.path().join(file))?;
    }
    std::fs::write(folder.path().join("scenario.yaml"), scenario(tasks))?;
    let program = std::fs::canonicalize(drydock_tests::binary())?;
    let mut durations = Vec::new();
    let mut peer_durations = Vec::new();
    for _ in 0..rounds {
        durations.push(rehearse(&program, folder.path())?);
        if let Some(peer) = &beside {
            peer_durations.push(rehearse(peer, folder.path())?);
        }
    }
    let duration = median(durations);
    println!("A rehearsal of {tasks} tasks takes {duration:.2?} (median).");
    if beside.is_some() {
        let peer_duration = median(peer_durations);
        println!(
            "That is {:.2} times the other program's {peer_duration:.2?}.",
            duration.div_duration_f64(peer_duration)
        );
    }
    Ok(())
}
