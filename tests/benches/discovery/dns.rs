//! The processor time of a query in a task's network, for the network helper and for dnsmasq with the same records.

use std::fmt::Write as _;
use std::net::UdpSocket;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::done;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::{Process, Run, cpu_time_of};
use drydock_tests::wait;
use serde_json::json;

use crate::{CAPACITY, NAMESPACE, helper_of, median, namespace, on, pid_of, registries};

/// The argument with which this program is the client.
pub(crate) const CLIENT: &str = "--query";
/// Each has as many tasks as one response has records, so both servers send the same.
const SERVICES: usize = 1_250;
const TASKS_EACH: usize = 8;
const QUERIES: usize = 100_000;
const IN_FLIGHT: usize = 16;
const ROUNDS: usize = 5;
const SETUP_MAX: Duration = Duration::from_secs(900);

/// Asks a server for the services' names in turn. Each response must have all records.
pub(crate) fn send_queries(server: &str) -> Result<()> {
    let query = |service: usize| {
        let mut bytes = vec![0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        for label in format!("s{service}.{NAMESPACE}.").split('.') {
            bytes.push(u8::try_from(label.len()).unwrap_or_default());
            bytes.extend(label.as_bytes());
        }
        [bytes, vec![0, 1, 0, 1]].concat()
    };
    let (queries, socket): (Vec<Vec<u8>>, _) = ((0..SERVICES).map(query).collect(), UdpSocket::bind("127.0.0.1:0")?);
    socket.connect(server)?;
    socket.set_read_timeout(Some(Duration::from_secs(5)))?;
    let mut response = [0; 1_500];
    for sent in 0..QUERIES + IN_FLIGHT {
        if sent >= IN_FLIGHT {
            socket.recv(&mut response)?;
            ensure!(usize::from(response[7]) == TASKS_EACH, "a response has {} records", response[7]);
        }
        if sent < QUERIES {
            socket.send(&queries[sent % SERVICES])?;
        }
    }
    Ok(())
}

pub(crate) async fn run() -> Result<()> {
    let engine = Engine::reach().context("this benchmark needs a Docker engine")?;
    engine.need_image()?;
    let agent = json!({ "stop_tasks_on_exit": true });
    let options =
        Options { controllers: 1, instances: 2, capacity: CAPACITY, agent, alone: true, ..Options::default() };
    let mut cluster = Cluster::prepare(options).await?;
    cluster.agents[0].configure(&json!({ "runtime": "docker" }))?;
    cluster.agents[1].configure(&json!({ "availability_zone": "us-east-1a", "stop_tasks_on_exit": false }))?;
    cluster.begin().await?;
    let (ecs, aws) = (Ecs { apis: cluster.apis()? }, cluster.controllers[0].aws_address.clone());
    let names = cluster.folder().join("names.json");
    std::fs::write(
        &names,
        json!({ "subnets": [{ "id": "subnet-a", "availabilityZone": "us-east-1a", "cidr": "10.199.0.0/16" }] })
            .to_string(),
    )?;
    cluster.command(&["names", "put", "--file", &names.to_string_lossy()])?.ok()?;
    let container =
        json!({ "name": "main", "image": IMAGE, "command": ["sleep", "1000000"], "memory": 8, "stopTimeout": 2 });
    ecs.register(&json!({ "family": "sleeper", "networkMode": "awsvpc", "containerDefinitions": [container] })).await?;
    let service = |name: &str, count: usize, agent: usize| {
        json!({
            "serviceName": name, "taskDefinition": "sleeper", "desiredCount": count, "placementConstraints": on(&cluster.agents[agent]),
            "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-a"] } },
        })
    };
    done(&aws, "CreateService", &service("client", 1, 0))?;
    let (namespace, mut hosts) = (namespace(&aws)?, String::new());
    for number in 0..SERVICES {
        let name = format!("s{number}");
        let mut request = service(&name, TASKS_EACH, 1);
        request["serviceRegistries"] = registries(&aws, &namespace, &name)?;
        done(&aws, "CreateService", &request)?;
        for task in number * TASKS_EACH..(number + 1) * TASKS_EACH {
            writeln!(hosts, "10.199.{}.{} {name}.{NAMESPACE}", task / 256, task % 256)?;
        }
    }
    wait::holds("all tasks run", SETUP_MAX, async || {
        let running = done(&aws, "DescribeClusters", &json!({}))?["clusters"][0]["runningTasksCount"].take();
        ensure!(running == SERVICES * TASKS_EACH + 1, "{running} run");
        Ok(())
    })
    .await?;
    let task = ecs.tasks_of("client").await?.pop().context("a task")?;
    let network = format!("--net=/proc/{}/ns/net", pid_of(&engine, task.containers[0].runtime_id())?);
    let file = cluster.folder().join("hosts");
    std::fs::write(&file, hosts)?;
    let mut command = Command::new("nsenter");
    command.args([
        &network,
        "dnsmasq",
        "--no-daemon",
        "--conf-file=/dev/null",
        "--no-resolv",
        "--no-hosts",
        "--port=5353",
    ]);
    command.arg(format!("--addn-hosts={}", file.display()));
    let dnsmasq = Process::start("dnsmasq", command, &cluster.folder().join("dnsmasq.log"))?;
    let has_peer = Command::new("dnsmasq").arg("--version").output().is_ok();
    let servers = [("127.0.0.11:53", helper_of(&engine, &cluster.agents[0])?), ("127.0.0.1:5353", dnsmasq.id().into())];
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..ROUNDS {
        for ((server, pid), times) in servers.into_iter().zip(&mut times).take(1 + usize::from(has_peer)) {
            let before = cpu_time_of(pid)?;
            Run::of(Command::new("nsenter").arg(&network).arg(std::env::current_exe()?).args([CLIENT, server]))?
                .ok()?;
            times.push(cpu_time_of(pid)?.saturating_sub(before));
        }
    }
    let [ours, theirs] = times.map(|times| median(times) * 1e6 / QUERIES as f64);
    println!("A query with {} registered tasks: {ours:.1} µs of processor time", SERVICES * TASKS_EACH);
    if has_peer {
        println!("  dnsmasq: {theirs:.1} µs; ratio {:.2}", ours / theirs);
    } else {
        println!("  dnsmasq isn't installed");
    }
    dnsmasq.kill()?;
    cluster.finish().await
}
