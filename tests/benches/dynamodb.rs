//! DynamoDB's PutItem and Query on three controllers beside moto's server, with two sizes of tables.
//!
//! `cargo bench -p drydock-tests --bench dynamodb`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::load::{self, Measured};
use drydock_tests::moto::{self, Moto};
use serde_json::{Value, json};
use tokio::sync::Mutex;

const CLIENTS: usize = 16;
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(2);
const TABLE_SIZES: [u64; 2] = [2_000, 20_000];
/// A query returns one partition.
const PARTITION_ITEMS: u64 = 10;
const PAYLOAD_BYTES: usize = 256;
/// The least multiple of moto's rate that passes.
const MARK: f64 = 5.0;

fn item(number: u64, revision: u64) -> Value {
    let mut item = key(&format!("customer-{}", number / PARTITION_ITEMS), number % PARTITION_ITEMS);
    item["payload"] = json!({ "S": format!("{revision:0PAYLOAD_BYTES$}") });
    item
}

struct Clients {
    tables: Vec<Mutex<Table>>,
    operation: &'static str,
    size: u64,
}

impl load::Target for Clients {
    async fn write(&self, client: usize, sequence: u64) -> Result<()> {
        let mut table = self.tables[client].lock().await;
        let item = item((sequence * CLIENTS as u64 + client as u64) % self.size, sequence);
        if self.operation == "PutItem" {
            return table.call("PutItem", json!({ "Item": item })).await.map(drop);
        }
        let request =
            json!({ "KeyConditionExpression": "pk = :pk", "ExpressionAttributeValues": { ":pk": item["pk"] } });
        ensure!(table.call("Query", request).await?["Count"] == PARTITION_ITEMS);
        Ok(())
    }
}

async fn fill(address: &str, name: &str, size: u64) -> Result<()> {
    let mut table = Table::create(address, name).await?;
    let puts: Vec<Value> = (0..size).map(|number| json!({ "PutRequest": { "Item": item(number, 0) } })).collect();
    for batch in puts.chunks(25) {
        table.call("BatchWriteItem", json!({ "RequestItems": { name: batch } })).await?;
    }
    Ok(())
}

/// Measures both servers in alternating rounds, and returns whether Drydock reaches the mark.
async fn compare(addresses: [&str; 2], name: &str, operation: &'static str, size: u64) -> bool {
    let mut sides = addresses.map(|address| {
        let tables = (0..CLIENTS).map(|_| Mutex::new(Table::at(address, name))).collect();
        (Arc::new(Clients { tables, operation, size }), Measured::default())
    });
    for _ in 0..ROUNDS {
        for (clients, sum) in &mut sides {
            sum.add(load::run(clients, CLIENTS, ROUND).await);
        }
    }
    let [(_, drydock), (_, moto)] = &sides;
    let ratio = drydock.rate() / moto.rate();
    println!("{operation} with {size} items: {ratio:.1} times moto's rate (mark: {MARK})");
    for (server, sum) in [("drydock", drydock), ("moto", moto)] {
        println!(
            "  {server}: {:.0} requests/s, p99 {:.1} ms, {} errors",
            sum.rate(),
            sum.percentile_ms(99),
            sum.errors
        );
    }
    ratio >= MARK && drydock.errors + moto.errors == 0
}

#[tokio::main]
async fn main() -> Result<()> {
    let moto = Moto::start(moto::installed().context("moto's server isn't installed")?).await?;
    let mut cluster = Cluster::start(Options { instances: 0, alone: true, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let addresses = [cluster.controllers[leader].aws_address.as_str(), moto.address.as_str()];
    let mut has_passed = true;
    for size in TABLE_SIZES {
        let name = format!("bench-{size}");
        for address in addresses {
            fill(address, &name, size).await?;
        }
        for operation in ["PutItem", "Query"] {
            has_passed &= compare(addresses, &name, operation, size).await;
        }
    }
    moto.finish()?;
    cluster.finish().await?;
    ensure!(has_passed, "a request has failed, or a rate is below the mark");
    Ok(())
}
