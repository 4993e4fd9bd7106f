//! Records and items whose bodies are on the controllers' disks: through kills, snapshots for other controllers, a full disk, damage,
//! backups and an upgrade.

mod damage;
mod flips;
mod shop;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::kinesis::Stream;
use drydock_tests::process::Run;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::full_disks::Mounted;

const NAME: &str = "orders";
/// Each write has this many bytes as a record, and again as an item. Fifty writes make a snapshot due.
const BYTES: usize = 240_000;
const MIB: u64 = 1 << 20;

fn payload(number: u64) -> String {
    format!("{number:08}").repeat(BYTES / 8)
}

fn item(number: u64) -> Value {
    let mut item = key(&format!("customer-{}", number / 2), number);
    item["data"] = json!({ "S": payload(number) });
    item
}

/// The numbers that were written. A write without a response may or may not have happened.
#[derive(Default)]
struct Ledger {
    attempts: u64,
    records: BTreeSet<u64>,
    items: BTreeSet<u64>,
}

impl Ledger {
    async fn create(controller: &Member) -> Result<Self> {
        Stream::create(&controller.aws_address, NAME).await?;
        Table::create(&controller.aws_address, NAME).await?;
        Ok(Self::default())
    }

    async fn attempt(&mut self, address: &str) -> Result<()> {
        self.attempts += 1;
        let number = self.attempts;
        Stream::at(address, NAME).put(&[(number.to_string(), payload(number).into_bytes())]).await?;
        self.records.insert(number);
        Table::at(address, NAME).call("PutItem", json!({ "Item": item(number) })).await?;
        self.items.insert(number);
        Ok(())
    }

    async fn write(&mut self, address: &str, count: usize) -> Result<()> {
        for _ in 0..count {
            wait::holds("a write succeeds", SETTLE_MAX, async || self.attempt(address).await).await?;
        }
        Ok(())
    }

    /// Checks that a controller has every acknowledged write once, and unchanged.
    async fn check(&self, controller: &Member) -> Result<()> {
        let mut table = Table::at(&controller.aws_address, NAME);
        let last = *self.items.last().context("nothing was written")?;
        let query =
            json!({ "KeyConditionExpression": "pk = :pk", "ExpressionAttributeValues": { ":pk": item(last)["pk"] } });
        let (found, _) =
            wait::until("it serves", SETTLE_MAX, async || table.call("Query", query.clone()).await).await?;
        ensure!(
            found["Items"].as_array().is_some_and(|items| items.contains(&item(last))),
            "the query lacks item {last}"
        );

        let mut records = Vec::new();
        let take = |(key, data): (String, Vec<u8>)| {
            let number: u64 = key.parse()?;
            ensure!(data == payload(number).as_bytes(), "record {number} has changed");
            records.push(number);
            Ok(())
        };
        Stream::at(&controller.aws_address, NAME).read(take).await?;
        let distinct: BTreeSet<u64> = records.iter().copied().collect();
        ensure!(distinct.len() == records.len() && distinct.is_superset(&self.records), "the records are {records:?}");

        let mut items = BTreeMap::new();
        let take = |found: &Value| {
            let number: u64 = found["sk"]["N"].as_str().context("no key")?.parse()?;
            ensure!(items.insert(number, *found == item(number)).is_none(), "item {number} comes twice");
            Ok(())
        };
        table.scan(take).await?;
        ensure!(self.items.iter().all(|number| items.get(number) == Some(&true)), "the items are {items:?}");
        Ok(())
    }
}

fn body_file(controller: &Member) -> PathBuf {
    controller.data_dir.join("snapshots/bodies.sqlite")
}

fn has_local_snapshot(controller: &Member) -> Result<bool> {
    let mut files = std::fs::read_dir(controller.data_dir.join("snapshots"))?.flatten();
    Ok(files.any(|file| file.path().extension().is_some_and(|end| end == "local")))
}

async fn await_local_snapshot(controller: &Member) -> Result<()> {
    wait::holds("there is a local snapshot", SETTLE_MAX, async || {
        has_local_snapshot(controller)?.then_some(()).context("none yet")
    })
    .await
    .map(drop)
}

fn options(controllers: usize) -> Options {
    Options { controllers, instances: 0, ..Options::default() }
}

/// A controller with enough data for a local snapshot.
async fn filled_controller() -> Result<(Cluster, Ledger)> {
    let cluster = Cluster::start(options(1)).await?;
    let mut ledger = Ledger::create(&cluster.controllers[0]).await?;
    ledger.write(&cluster.controllers[0].aws_address, 50).await?;
    await_local_snapshot(&cluster.controllers[0]).await?;
    Ok((cluster, ledger))
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_on_the_disk_survive_a_kill_and_reach_a_new_controller() -> Result<()> {
    let (mut cluster, ledger) = filled_controller().await?;
    cluster.controllers[0].kill()?;
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    cluster.add_controller()?.start()?;
    cluster.ready().await?;
    ledger.check(&cluster.controllers[1]).await?;
    ensure!(std::fs::metadata(body_file(&cluster.controllers[1]))?.len() > 16 * MIB, "the bodies are in memory");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs root"]
async fn no_write_is_lost_or_doubled_by_killed_leaders_a_full_disk_or_a_restore() -> Result<()> {
    let mut cluster = Cluster::prepare(options(3)).await?;
    let disk = Mounted::at(&cluster.controllers[2].data_dir, 500)?;
    cluster.begin().await?;
    let mut ledger = Ledger::create(&cluster.controllers[0]).await?;
    for round in 0..5 {
        let leader = cluster.leader().await?;
        let address = cluster.controllers[(leader + 1) % 3].aws_address.clone();
        ledger.write(&address, 10 + round).await?;
        let kill = async { cluster.controllers[leader].kill() };
        tokio::try_join!(ledger.write(&address, 10), kill)?;
        cluster.controllers[leader].start()?;
        cluster.ready().await?;
    }

    let filling = disk.fill()?;
    ledger.write(&cluster.controllers[0].aws_address, 60).await?;
    cluster.controllers[2].take_process()?.ended(SETTLE_MAX).await?;
    std::fs::remove_file(filling)?;
    cluster.controllers[2].start()?;
    cluster.ready().await?;
    for controller in &cluster.controllers {
        ledger.check(controller).await?;
    }

    let backup = cluster.folder().join("backup");
    Run::of(cluster.client(&["controller", "backup"]).arg(&backup))?.ok()?;
    let mut restored = Cluster::prepare(options(1)).await?;
    let data = &restored.controllers[0].data_dir;
    Run::of(restored.client(&["controller", "restore", "--data-dir"]).args([data, &backup]))?.ok()?;
    restored.controllers[0].configure(&json!({ "initial": [] }))?;
    cluster.finish().await?;
    restored.begin().await?;
    ledger.write(&restored.controllers[0].aws_address, 1).await?;
    ledger.check(&restored.controllers[0]).await?;
    restored.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_recovered_folder_has_all_bodies() -> Result<()> {
    let (mut cluster, ledger) = filled_controller().await?;
    cluster.controllers[0].kill()?;
    let data = &cluster.controllers[0].data_dir;
    Run::of(cluster.client(&["controller", "recover", "--force", "--data-dir"]).arg(data))?.ok()?;
    cluster.controllers[0].start()?;
    ledger.check(&cluster.controllers[0]).await?;
    // The recovery has written a whole snapshot, which would take as much space again.
    await_local_snapshot(&cluster.controllers[0]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn deleting_a_stream_and_a_table_gives_their_space_back() -> Result<()> {
    let (cluster, mut ledger) = filled_controller().await?;
    let controller = &cluster.controllers[0];
    ledger.write(&controller.aws_address, 110).await?;
    ensure!(std::fs::metadata(body_file(controller))?.len() > 64 * MIB);
    Table::at(&controller.aws_address, NAME).call("DeleteTable", json!({})).await?;
    Stream::at(&controller.aws_address, NAME).call("DeleteStream", json!({})).await?;
    wait::holds("the file shrinks", SETTLE_MAX, async || {
        let bytes = std::fs::metadata(body_file(controller))?.len();
        ensure!(bytes < 32 * MIB, "it has {bytes} bytes");
        Ok(())
    })
    .await?;
    cluster.finish().await
}
