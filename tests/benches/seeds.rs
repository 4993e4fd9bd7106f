//! How long a rehearsal with 30 seeds takes: the rolling deployment of a service of 50 tasks on ten instances.
//!
//! `cargo bench -p drydock-tests --bench seeds`. The aim is less than 3 s.
#![allow(clippy::print_stdout, reason = "a benchmark prints")]

use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use drydock_tests::process::Run;
use drydock_tests::workspace;

/// How often it is measured.
const ROUNDS: usize = 5;

const SCENARIO: &str = "
until: 1m
instances: [{ zone: a, type: m5.xlarge, count: 5 }, { zone: b, type: m5.xlarge, count: 5 }]
images: [{ image: '*', pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }]
services: [{ name: web, task_definition: web-1.json, desired_count: 50 }]
";

fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    for file in ["web-1.json", "web-2.json"] {
        std::fs::copy(workspace::root().join("examples/simulate").join(file), folder.path().join(file))?;
    }
    std::fs::write(folder.path().join("scenario.yaml"), SCENARIO)?;
    for _ in 0..ROUNDS {
        let mut command = Command::new(drydock_tests::binary());
        command.args(["simulate", "scenario.yaml", "--deploy", "web=web-2.json", "--seeds", "30"]);
        let begun = Instant::now();
        let run = Run::of(command.current_dir(folder.path()))?;
        let took = begun.elapsed();
        ensure!(run.code == 0, "{}{}", run.stdout, run.stderr);
        println!("{took:.2?}: {}", run.stdout.lines().find(|line| line.starts_with("web: ")).unwrap_or_default());
    }
    Ok(())
}
