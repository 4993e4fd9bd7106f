//! Queues and topics on real controllers: boto3, long polls, and FIFO order while leaders are killed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::client;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::http::json_request;
use drydock_tests::process::Run;
use drydock_tests::queues::Queue;
use drydock_tests::{aws_port, wait, workspace};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn boto3_sends_receives_and_publishes() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let (leader, mut command) = (cluster.leader().await?, client("python3", cluster.folder()));
    command.arg(workspace::root().join("tests/clients/messaging.py"));
    let endpoints = (leader..leader + 3).map(|at| format!("http://{}", cluster.controllers[at % 3].aws_address));
    Run::of(command.args(endpoints))?.ok()?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn empty_receives_write_nothing_and_a_closed_long_poll_takes_no_message() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let address = &cluster.controllers[0].aws_address;
    let mut queue = Queue::create(address, "q", &json!({})).await?;
    let applied = || -> Result<u64> {
        let page = aws_port::get(address, "/metrics")?.body;
        Ok(page.lines().find_map(|line| line.strip_prefix("drydock_raft_applied_index ")).unwrap().parse()?)
    };
    let before = applied()?;
    for _ in 0..100 {
        assert_eq!(queue.call("ReceiveMessage", json!({})).await?, json!({}));
    }
    ensure!(applied()? < before + 10, "only the leader's own entries were written");

    queue.call("SendMessage", json!({ "MessageBody": "a", "DelaySeconds": 15 })).await?;
    let (mut stream, mut response) = (tokio::net::TcpStream::connect(address).await?, String::new());
    stream
        .write_all(&json_request("sqs", "1.0", "AmazonSQS.ReceiveMessage", r#"{"QueueUrl":"q","WaitTimeSeconds":20}"#))
        .await?;
    stream.shutdown().await?;
    stream.read_to_string(&mut response).await?;
    ensure!(response.ends_with("\r\n{}"), "{response}");
    cluster.finish().await
}

/// The controllers' addresses, and what the clients have seen.
#[derive(Default)]
struct Traffic {
    addresses: Vec<String>,
    is_ending: AtomicBool,
    /// For each group, the number of the last message that was received.
    received: Mutex<BTreeMap<String, u64>>,
}

impl Traffic {
    /// Calls one controller after the other until one responds.
    async fn call(&self, queue: &mut Queue, operation: &str, request: Value) -> Result<Value> {
        let deadline = std::time::Instant::now() + READY_MAX;
        loop {
            match queue.call(operation, request.clone()).await {
                Err(error) if !error.to_string().contains(": 400 ") && std::time::Instant::now() < deadline => {
                    let at = self.addresses.iter().position(|address| *address == queue.address).unwrap();
                    queue.address.clone_from(&self.addresses[(at + 1) % self.addresses.len()]);
                }
                result => return result,
            }
        }
    }

    /// Returns the group and the number of its acknowledged messages.
    async fn send(self: Arc<Self>, mut queue: Queue, group: String) -> Result<(String, u64)> {
        let mut sent = 0;
        while !self.is_ending.load(Ordering::Relaxed) {
            sent += 1;
            let request = json!({ "MessageBody": format!("{group} {sent}"), "MessageGroupId": group });
            self.call(&mut queue, "SendMessage", request).await?;
        }
        Ok((group, sent))
    }

    /// A message never times out here, and the attempt's id recovers a lost response, so every message must arrive exactly once.
    async fn receive(self: Arc<Self>, mut queue: Queue, receiver: usize) -> Result<()> {
        let id = receiver.to_string();
        loop {
            let request = json!({ "WaitTimeSeconds": 20, "MaxNumberOfMessages": 10, "ReceiveRequestAttemptId": id });
            let (response, mut entries) = (self.call(&mut queue, "ReceiveMessage", request).await?, Vec::new());
            for message in response["Messages"].as_array().into_iter().flatten() {
                let (group, number) = message["Body"].as_str().and_then(|body| body.split_once(' ')).unwrap();
                let last = self.received.lock().unwrap().insert(group.to_owned(), number.parse()?).unwrap_or(0);
                ensure!(number.parse() == Ok(last + 1), "in group {group}, message {number} follows message {last}");
                entries.push(json!({ "Id": message["MessageId"], "ReceiptHandle": message["ReceiptHandle"] }));
            }
            if !entries.is_empty() {
                self.call(&mut queue, "DeleteMessageBatch", json!({ "Entries": entries })).await?;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn no_message_is_lost_or_reordered_while_twenty_leaders_are_killed() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, alone: true, ..Options::default() }).await?;
    let addresses = cluster.controllers.iter().map(|one| one.aws_address.clone()).collect();
    let traffic = Arc::new(Traffic { addresses, ..Traffic::default() });
    let attributes = json!({ "FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "3600" });
    let (mut senders, mut receivers) = (JoinSet::new(), JoinSet::new());
    for client in 0..20 {
        let queue = Queue::create(&traffic.addresses[client % 3], "q.fifo", &attributes).await?;
        match client {
            0..16 => receivers.spawn(Arc::clone(&traffic).receive(queue, client)),
            _ => senders.spawn(Arc::clone(&traffic).send(queue, client.to_string())),
        };
    }
    let total = || traffic.received.lock().unwrap().values().sum::<u64>();
    let kills = async {
        for _ in 0..20 {
            let (leader, before) = (cluster.leader().await?, total());
            wait::holds("messages flow", READY_MAX, async || {
                ensure!(total() > before + 20);
                Ok(())
            })
            .await?;
            cluster.controllers[leader].kill()?;
            cluster.controllers[leader].start()?;
        }
        traffic.is_ending.store(true, Ordering::Relaxed);
        let sent = senders.join_all().await.into_iter().collect::<Result<BTreeMap<_, _>>>()?;
        wait::holds("all messages have arrived", READY_MAX, async || {
            let received = traffic.received.lock().unwrap();
            ensure!(*received == sent, "{received:?} of {sent:?}");
            Ok(())
        })
        .await
    };
    tokio::select! {
        done = kills => done.map(drop)?,
        Some(failed) = receivers.join_next() => failed??,
    }
    println!("{} messages arrived in order", total());
    receivers.shutdown().await;
    cluster.finish().await
}
