//! What it costs that tasks find each other: a DNS query beside dnsmasq, one change with 30 and with 300 services, and the start of a task
//! with and without the network helper. docs/reference/benchmarks.md describes the method.
//!
//! `cargo bench -p drydock-tests --bench discovery -- [dns] [growth] [start]`
#![allow(
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "a benchmark prints, and its figures are for people"
)]

mod dns;
mod growth;
mod start;

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use drydock_tests::aws_port;
use drydock_tests::cluster::Member;
use drydock_tests::docker::Engine;
use serde_json::{Value, json};

/// CPU units and MiB of an instance, which has room for all tasks.
const CAPACITY: (u32, u32) = (1_000_000, 1_000_000);
const NAMESPACE: &str = "bench.internal";

fn cloud_map(address: &str, operation: &str, request: &Value) -> Result<Value> {
    let target = format!("Route53AutoNaming_v20170314.{operation}");
    let response = aws_port::call_in(address, "us-east-1/servicediscovery", &target, request)?;
    ensure!(response.status == 200, "{response:?}");
    response.json()
}

/// Creates the namespace, and returns its id.
fn namespace(address: &str) -> Result<Value> {
    let operation = cloud_map(address, "CreatePrivateDnsNamespace", &json!({ "Name": NAMESPACE, "Vpc": "vpc-1" }))?;
    Ok(cloud_map(address, "GetOperation", &operation)?["Operation"]["Targets"]["NAMESPACE"].take())
}

/// Creates a name with A records, and returns the `serviceRegistries` for it.
fn registries(address: &str, namespace: &Value, name: &str) -> Result<Value> {
    let records = json!({ "DnsRecords": [{ "Type": "A", "TTL": 0 }] });
    let made =
        cloud_map(address, "CreateService", &json!({ "Name": name, "NamespaceId": namespace, "DnsConfig": records }))?;
    Ok(json!([{ "registryArn": made["Service"]["Arn"] }]))
}

/// The placement constraints for the instance of an agent.
fn on(agent: &Member) -> Value {
    json!([{ "type": "memberOf", "expression": format!("attribute:drydock.name == {}", agent.name) }])
}

/// The process id of a container.
fn pid_of(engine: &Engine, container: &str) -> Result<u64> {
    engine.inspect(container)?["State"]["Pid"].as_u64().context("a process")
}

/// The process id of an agent's network helper.
fn helper_of(engine: &Engine, agent: &Member) -> Result<u64> {
    let folder = json!(agent.data_dir.join("helper"));
    let is_own = |one: &&Value| one["Mounts"].as_array().into_iter().flatten().any(|mount| mount["Source"] == folder);
    let all = engine.containers(&["drydock.helper".to_owned()])?;
    pid_of(engine, all.iter().find(is_own).and_then(|one| one["Id"].as_str()).context("a helper")?)
}

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort_unstable();
    drydock_tests::load::percentile(&times, 50).as_secs_f64()
}

#[tokio::main]
async fn main() -> Result<()> {
    let mut parts: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    if let [first, server] = parts.as_slice()
        && first == dns::CLIENT
    {
        return dns::send_queries(server);
    }
    if parts.is_empty() {
        parts = ["dns", "growth", "start"].map(str::to_owned).into();
    }
    for part in parts {
        match part.as_str() {
            "dns" => dns::run().await?,
            "growth" => growth::run().await?,
            "start" => start::run().await?,
            other => bail!("unknown argument {other}"),
        }
    }
    Ok(())
}
