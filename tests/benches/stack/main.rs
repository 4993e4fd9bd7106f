//! The processor time that Drydock needs while Terraform applies the 60 resources of `main.tf`: three controllers, three agents with
//! simulated containers, and an edge.
//!
//! `cargo bench -p drydock-tests --bench stack`. The aim is less than 2 s, with what the cluster takes when idle.
#![allow(clippy::print_stdout, reason = "a benchmark prints")]

use std::time::{Duration, Instant};

use anyhow::Result;
use drydock_tests::aws_clients::Stack;
use drydock_tests::balancer::start_edge;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Process;
use drydock_tests::wait;

/// For so long the cluster is watched before, with nothing to do.
const IDLE: Duration = Duration::from_secs(20);

fn cpu_time(cluster: &mut Cluster, edge: &Process) -> Result<Duration> {
    let members = cluster.controllers.iter_mut().chain(&mut cluster.agents);
    members.map(|member| member.process()?.cpu_time()).chain([edge.cpu_time()]).sum()
}

#[tokio::main]
async fn main() -> Result<()> {
    let mut cluster = Cluster::start(Options::default()).await?;
    let (edge, folder) = (start_edge(&cluster)?, tempfile::tempdir()?);
    std::fs::write(folder.path().join("main.tf"), include_str!("main.tf"))?;
    let stack = Stack::init(folder.path().to_owned(), &cluster.controllers[0].aws_address)?;
    let before = cpu_time(&mut cluster, &edge)?;
    wait::for_load(IDLE).await;
    let idle = cpu_time(&mut cluster, &edge)? - before;
    for verb in ["apply", "destroy"] {
        let (before, begun) = (cpu_time(&mut cluster, &edge)?, Instant::now());
        let said = stack.run(&[verb, "-auto-approve"])?;
        let (used, summary) = (cpu_time(&mut cluster, &edge)? - before, said.lines().last().unwrap_or_default());
        let took = begun.elapsed();
        let anyway = idle.mul_f64(took.div_duration_f64(IDLE));
        println!("{used:.2?} of processor time in {took:.0?}, in which an idle cluster takes {anyway:.2?}: {summary}");
    }
    edge.kill()?;
    cluster.finish().await
}
