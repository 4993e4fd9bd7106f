//! Messages a second through SQS, on three controllers beside moto's server; the time of each operation behind a backlog; and the time
//! of a write of ECS during a flood of messages.
//!
//! `cargo bench -p drydock-tests --bench queues`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::http::{Connection, aws_request};
use drydock_tests::load::{self, Measured, percentile};
use drydock_tests::moto::{self, Moto};
use drydock_tests::queues::Queue;
use serde_json::{Value, json};
use tokio::sync::Mutex;

const CLIENTS: usize = 16;
const FLOOD_CLIENTS: usize = 500;
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(2);
const BODY_BYTES: usize = 1_024;

/// Sends a message, receives a message and deletes it. Returns the time of each step. `extra` has further fields of the send.
async fn cycle(queue: &mut Queue, mut extra: Value) -> Result<[Duration; 3]> {
    extra["MessageBody"] = json!("x".repeat(BODY_BYTES));
    let begun = Instant::now();
    queue.call("SendMessage", extra).await?;
    let sent = begun.elapsed();
    let handle = queue.call("ReceiveMessage", json!({})).await?["Messages"][0]["ReceiptHandle"].clone();
    let received = begun.elapsed();
    ensure!(handle.is_string(), "no message was received");
    queue.call("DeleteMessage", json!({ "ReceiptHandle": handle })).await?;
    Ok([sent, received - sent, begun.elapsed() - received])
}

struct Clients(Vec<Mutex<Queue>>);

impl Clients {
    async fn connect(address: &str, count: usize) -> Result<Arc<Self>> {
        let mut clients = Vec::new();
        for _ in 0..count {
            clients.push(Mutex::new(Queue::create(address, "bench", &json!({})).await?));
        }
        Ok(Arc::new(Self(clients)))
    }
}

impl load::Target for Clients {
    async fn write(&self, client: usize, _: u64) -> Result<()> {
        cycle(&mut *self.0[client].lock().await, json!({})).await.map(drop)
    }
}

async fn beside_moto(address: &str) -> Result<()> {
    let mut sides = vec![("drydock", Clients::connect(address, CLIENTS).await?, Measured::default())];
    let moto = match moto::installed() {
        Some(version) => Some(Moto::start(version).await?),
        None => None,
    };
    if let Some(moto) = &moto {
        sides.push(("moto", Clients::connect(&moto.address, CLIENTS).await?, Measured::default()));
    }
    for _ in 0..ROUNDS {
        for (_, clients, sum) in &mut sides {
            sum.add(load::run(clients, CLIENTS, ROUND).await);
        }
    }
    for (name, _, sum) in &sides {
        println!("{name}: {:.0} messages/s, p99 {:.1} ms, {} errors", sum.rate(), sum.percentile_ms(99), sum.errors);
    }
    match &sides[..] {
        [(.., ours), (.., theirs)] => {
            println!("{:.1} times moto's rate (mark: 10, aim: 20)", ours.rate() / theirs.rate())
        }
        _ => println!("moto's server isn't installed, so there is no comparison."),
    }
    moto.map_or(Ok(()), Moto::finish)
}

/// In the FIFO queue, the whole backlog is one group whose first message is in flight.
async fn behind_a_backlog(address: &str, is_fifo: bool) -> Result<()> {
    let name = if is_fifo { "backlog.fifo" } else { "backlog" };
    let mut queue = Queue::create(address, name, &json!({ "FifoQueue": is_fifo.to_string() })).await?;
    let (mut waiting, mut ids) = (0, (0_u32..).map(|id| id.to_string()));
    let mut message = |group: &str| {
        let (id, body) = (ids.next(), "x".repeat(BODY_BYTES));
        json!({ "Id": id, "MessageBody": body, "MessageGroupId": group, "MessageDeduplicationId": id.as_ref().filter(|_| is_fifo) })
    };
    for backlog in [10_000, 100_000] {
        while waiting < backlog {
            let entries = ["blocked"; 10].map(&mut message);
            let sent = queue.call("SendMessageBatch", json!({ "Entries": entries })).await?;
            ensure!(sent["Failed"].as_array().is_none_or(Vec::is_empty), "{sent}");
            waiting += 10;
        }
        queue.call("ReceiveMessage", json!({ "VisibilityTimeout": 3_600 })).await?;
        let mut times = Vec::new();
        for _ in 0..2_000 {
            times.push(cycle(&mut queue, message("free")).await?);
        }
        let [send, receive, delete] = [0, 1, 2].map(|step| median(times.iter().map(|cycle| cycle[step]).collect()));
        println!("{name} with {backlog} messages: send {send:.2?}, receive {receive:.2?}, delete {delete:.2?}");
    }
    queue.call("DeleteQueue", json!({})).await.map(drop)
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    percentile(&times, 50)
}

async fn write_of_ecs(address: &str) -> Result<Duration> {
    let (mut connection, mut times, end) = (Connection::dial(address).await?, Vec::new(), Instant::now() + ROUND);
    while Instant::now() < end {
        let begun = Instant::now();
        ensure!(connection.call(&aws_request("CreateCluster", "{}")).await?.status == 200);
        times.push(begun.elapsed());
    }
    Ok(median(times))
}

#[tokio::main]
async fn main() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, alone: true, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let address = &cluster.controllers[leader].aws_address;
    beside_moto(address).await?;
    let (quiet, flood) = (write_of_ecs(address).await?, Clients::connect(address, FLOOD_CLIENTS).await?);
    let (busy, messages) = tokio::join!(write_of_ecs(address), load::run(&flood, FLOOD_CLIENTS, ROUND));
    println!(
        "A write of ECS takes {quiet:.1?}, and {:.1?} while {FLOOD_CLIENTS} clients move {:.0} messages/s",
        busy?,
        messages.rate()
    );
    behind_a_backlog(address, false).await?;
    behind_a_backlog(address, true).await?;
    cluster.finish().await
}
