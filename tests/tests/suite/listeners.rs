//! Listeners that can't have what they want: their port, or a file for each client.

use std::net::TcpListener;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::balancer::Balancer;
use drydock_tests::cluster::{Cluster, Options, READY_MAX, STOP_MAX};
use drydock_tests::http::Connection;
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tempfile::TempDir;

use crate::stacks::Up;

const CROWD: usize = 10_000;
/// Files that the edge may open. It lets in a third as many clients.
const FILES: usize = 12_000;
/// Of the edge. Each client that it lets in takes some 25 KiB.
const RESIDENT_BYTES_MAX: u64 = 300 * 1_024 * 1_024;

#[tokio::test(flavor = "multi_thread")]
async fn whoever_makes_a_listener_at_a_taken_port_is_told_where_it_answers() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("listeners-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", "simulated", "--controllers", "1", "--instances", "1"]).await?;
    let made = up.drydock(&["load-balancer", "create", "shop", "--subnet", "subnet-1,subnet-2", "--output", "json"])?;
    let made: serde_json::Value = serde_json::from_str(&made)?;
    let taken = TcpListener::bind((made["LoadBalancers"][0]["DNSName"].as_str().context("no name")?, 0))?;
    let port = taken.local_addr()?.port();
    up.drydock(&["target-group", "create", "shop"])?;
    let why = format!("port {port} of {} is taken", taken.local_addr()?.ip());
    let (listener, mut create) = (format!("shop:{port}"), up.command());
    create.args(["listener", "create", &listener, "--target-group", "shop"]);
    // The same call again changes nothing, and a busy edge has more time.
    wait::holds("the command says it", READY_MAX, async || {
        let said = Run::of(&mut create)?.stderr;
        ensure!(said.contains("it answers at 127.") && said.contains(&why), "{said}");
        Ok(())
    })
    .await?;
    wait::holds("up says it, for AWS's clients can't", READY_MAX, async || {
        let said = running.output();
        ensure!(said.contains("load balancer shop answers at 127.") && said.contains(&why), "{said}");
        Ok(())
    })
    .await?;
    running.terminate(STOP_MAX).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs open-files"]
async fn of_ten_thousand_clients_those_above_the_limit_are_refused_within_bounded_memory() -> Result<()> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = u64::try_from(FILES)?;
    setrlimit(Resource::Nofile, Rlimit { current: current.map(|soft| soft.max(wanted)), maximum })?;
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let balancer = Balancer::make(&cluster.apis()?, 0).await?;
    cluster.command(&["load-balancer", "set", "web", "idle_timeout.timeout_seconds=4000"])?.ok()?;
    let mut command = Command::new("sh");
    command.args(["-c", &format!(r#"ulimit -n {FILES} && exec "$@""#), "sh"]).arg(drydock_tests::binary());
    command
        .args(["edge", "--endpoint", &cluster.controllers[0].api_address, "--data-dir"])
        .arg(cluster.folder().join("edge"));
    let edge = Process::start("edge", command, &cluster.folder().join("edge.log"))?;
    // There are no targets: the answer is 503.
    let served = async || {
        let mut connection = Connection::dial(&balancer.address).await?;
        connection.call(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n").await.map(|_| connection)
    };
    let mut held = vec![wait::until("it answers", READY_MAX, served).await?.0];
    for _ in 1..CROWD {
        held.extend(served().await.ok());
    }
    let resident = edge.resident_bytes()?;
    println!("{} of {CROWD} clients were let in, in {} MiB", held.len(), resident >> 20);
    ensure!(held.len() == FILES / 3 && resident < RESIDENT_BYTES_MAX);
    drop(held);
    wait::until("there is room again", READY_MAX, served).await?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}

/// An edge that has only one processor uses a different scheduler.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs taskset"]
async fn an_edge_on_one_processor_responds_and_stops() -> Result<()> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let allowed = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
    let processor = allowed.and_then(|list| list.trim().split(['-', ',']).next()).expect("a list of processors");
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let balancer = Balancer::make(&cluster.apis()?, 0).await?;
    let mut command = Command::new("taskset");
    command.args(["--cpu-list", processor]).arg(drydock_tests::binary());
    command
        .args(["edge", "--endpoint", &cluster.controllers[0].api_address, "--data-dir"])
        .arg(cluster.folder().join("edge"));
    let edge = Process::start("edge", command, &cluster.folder().join("edge.log"))?;
    let request = async || {
        let mut connection = Connection::dial(&balancer.address).await?;
        connection.call(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n").await
    };
    let answer = wait::until("the edge responds", READY_MAX, request).await?.0;
    ensure!(answer.status == 503, "a group without targets responded with {}", answer.status);
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}
