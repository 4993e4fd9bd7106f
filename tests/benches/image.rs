//! The time from `docker run` of Drydock's image to a healthy port, beside `docker run` of a container that does nothing.
//!
//! `cargo bench -p drydock-tests --bench image -- IMAGE`
#![allow(clippy::print_stdout, reason = "a benchmark prints")]

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::process::Run;
use drydock_tests::{aws_port, ports, wait};

const ROUNDS: usize = 7;
const START_MAX: Duration = Duration::from_secs(60);

fn docker(arguments: &[&str]) -> Result<String> {
    Ok(Run::of(Command::new("docker").args(arguments))?.ok()?.trim().to_owned())
}

async fn until_healthy(image: &str) -> Result<Duration> {
    let address = format!("127.0.0.1:{}", ports::free_row(1)?);
    let start = Instant::now();
    let container = docker(&[
        "run",
        "-d",
        "-p",
        &format!("{address}:4566"),
        "-v",
        "/var/run/docker.sock:/var/run/docker.sock",
        image,
    ])?;
    let outcome = wait::holds("the port is healthy", START_MAX, async || {
        ensure!(aws_port::get(&address, "/_drydock/health")?.status == 200);
        Ok(())
    })
    .await;
    let elapsed = start.elapsed();
    docker(&["stop", &container])?;
    docker(&["rm", "--volumes", &container])?;
    outcome.map(|_| elapsed)
}

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort();
    times[times.len() / 2].as_secs_f64()
}

#[tokio::main]
async fn main() -> Result<()> {
    let image = std::env::args().skip(1).find(|word| !word.starts_with('-')).context("name Drydock's image")?;
    // The image is removed when this value is dropped.
    let engine = Engine::reach()?;
    engine.need_image()?;
    let mut trivial_times = Vec::new();
    let mut drydock_times = Vec::new();
    for _ in 0..ROUNDS {
        let start = Instant::now();
        docker(&["run", "--rm", IMAGE, "busybox", "true"])?;
        trivial_times.push(start.elapsed());
        drydock_times.push(until_healthy(&image).await?);
    }
    let trivial = median(trivial_times);
    let drydock = median(drydock_times);
    println!("a trivial container: {trivial:.2} s; a healthy port: {drydock:.2} s; ratio: {:.1}", drydock / trivial);
    Ok(())
}
