//! What stream records and table items cost one controller.
//!
//! `cargo bench -p drydock-tests --bench stores -- [footprint] [neighbour] [limits] [--beside PROGRAM] [--bytes N]`
#![allow(
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "a benchmark prints, and its figures are for people"
)]

use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::disk::folder_bytes;
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::kinesis::Stream;
use drydock_tests::{load, wait};
use futures_util::future::try_join_all;
use serde_json::{Value, json};

const NAME: &str = "large";
const CLIENTS: u64 = 4;
const FOOTPRINT_BYTES: u64 = 250_000_000;
const LIMIT_BYTES: u64 = 2_000_000_000;
/// Release 0.4.0 refuses items beyond this footprint, and counts at most this much beside an item's payload here.
const RELEASED_ITEM_BYTES: u64 = 256 << 20;
const ITEM_OVERHEAD_BYTES: u64 = 290;
/// More items than a query loads by their keys, so the first query makes a copy of the table.
const PARTITION_ITEMS: u64 = 500;
const NEIGHBOUR_ITEMS: u64 = 100_000;
/// The time for snapshots to end, and for the allocator to return memory.
const REST: Duration = Duration::from_secs(3);

struct Controller {
    cluster: Cluster,
    address: String,
    /// The size of a record's data, and of an item's payload.
    bytes: u64,
}

fn payload(number: u64, bytes: u64) -> String {
    format!("{number:010}").repeat(usize::try_from(bytes / 10).unwrap_or_default())
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

fn query_of(partition: u64) -> Value {
    let values = json!({ ":pk": { "S": format!("customer-{partition}") } });
    json!({ "KeyConditionExpression": "pk = :pk", "ExpressionAttributeValues": values, "Limit": 10 })
}

/// One client's share of some numbers, in batches.
fn batches(numbers: Range<u64>, size: u64, client: u64) -> impl Iterator<Item = Range<u64>> {
    let starts =
        (client..).step_by(usize::try_from(CLIENTS).unwrap_or(1)).map(move |batch| numbers.start + batch * size);
    starts.take_while(move |start| *start < numbers.end).map(move |start| start..numbers.end.min(start + size))
}

impl Controller {
    async fn start(program: &Path, bytes: u64) -> Result<Self> {
        let options =
            Options { controllers: 1, instances: 0, alone: true, program: program.to_owned(), ..Options::default() };
        let cluster = Cluster::start(options).await?;
        let address = cluster.controllers[0].aws_address.clone();
        Stream::create(&address, NAME).await?;
        Table::create(&address, NAME).await?;
        Ok(Self { cluster, address, bytes })
    }

    async fn put_records(&self, numbers: Range<u64>) -> Result<()> {
        let client = async |client| {
            let mut stream = Stream::at(&self.address, NAME);
            for batch in batches(numbers.clone(), (250_000 / self.bytes).clamp(1, 500), client) {
                let records: Vec<_> =
                    batch.map(|number| (number.to_string(), payload(number, self.bytes).into_bytes())).collect();
                stream.put(&records).await?;
            }
            anyhow::Ok(())
        };
        try_join_all((0..CLIENTS).map(client)).await.map(drop)
    }

    async fn put_items(&self, name: &str, numbers: Range<u64>) -> Result<()> {
        let put = |number| {
            let mut item = key(&format!("customer-{}", number / PARTITION_ITEMS), number % PARTITION_ITEMS);
            item["data"] = json!({ "S": payload(number, self.bytes) });
            json!({ "PutRequest": { "Item": item } })
        };
        let client = async |client| {
            let mut table = Table::at(&self.address, name);
            for batch in batches(numbers.clone(), 25, client) {
                table
                    .call("BatchWriteItem", json!({ "RequestItems": { name: batch.map(put).collect::<Value>() } }))
                    .await?;
            }
            anyhow::Ok(())
        };
        try_join_all((0..CLIENTS).map(client)).await.map(drop)
    }

    async fn memory_mib(&mut self) -> Result<f64> {
        wait::for_load(REST).await;
        Ok(mib(self.cluster.controllers[0].process()?.resident_bytes()?))
    }

    /// All that the data folder's device has written. A process's own count has whole folios of the page cache, which can make it several
    /// times too high for a log that is synced after each append.
    fn written_mib(&self) -> Result<f64> {
        const SECTOR_BYTES: u64 = 512;
        rustix::fs::sync();
        let device = std::fs::metadata(&self.cluster.controllers[0].data_dir)?.dev();
        let path = format!("/sys/dev/block/{}:{}/stat", rustix::fs::major(device), rustix::fs::minor(device));
        let counters = std::fs::read_to_string(path).context("the data folder isn't on a block device")?;
        Ok(mib(counters.split_whitespace().nth(6).context("no count of sectors")?.parse::<u64>()? * SECTOR_BYTES))
    }

    /// Returns the seconds from a start after `kill -9` until an item is read.
    async fn restart(&mut self) -> Result<f64> {
        self.cluster.controllers[0].kill()?;
        let begun = Instant::now();
        self.cluster.controllers[0].start()?;
        let read =
            async || Table::at(&self.address, NAME).call("GetItem", json!({ "Key": key("customer-0", 0) })).await;
        wait::timed("it serves", Duration::from_secs(300), read).await?;
        Ok(begun.elapsed().as_secs_f64())
    }
}

type Figures = Vec<(&'static str, f64)>;

async fn seconds_of<T>(work: impl Future<Output = Result<T>>) -> Result<f64> {
    let begun = Instant::now();
    work.await.map(|_| begun.elapsed().as_secs_f64())
}

async fn footprint(controller: &mut Controller) -> Result<Figures> {
    let items =
        (FOOTPRINT_BYTES / controller.bytes).min(RELEASED_ITEM_BYTES / (controller.bytes + ITEM_OVERHEAD_BYTES));
    let written_at_start = controller.written_mib()?;
    let mut figures = vec![(
        "Seconds for the records",
        seconds_of(controller.put_records(0..FOOTPRINT_BYTES / controller.bytes)).await?,
    )];
    figures.push(("MiB of memory with the records", controller.memory_mib().await?));
    let written = controller.written_mib()?;
    figures.push(("MiB written for the records", written - written_at_start));
    figures.push(("Seconds for the items", seconds_of(controller.put_items(NAME, 0..items)).await?));
    figures.push(("MiB of memory with records and items", controller.memory_mib().await?));
    figures.push(("MiB written for the items", controller.written_mib()? - written));
    let mut table = Table::at(&controller.address, NAME);
    figures.push(("Seconds for the first query", seconds_of(table.call("Query", query_of(0))).await?));
    figures.push(("MiB of memory after that query", controller.memory_mib().await?));
    figures.push(("Seconds for a restart", controller.restart().await?));
    figures.push(("MiB of memory after the restart", controller.memory_mib().await?));
    Ok(figures)
}

/// A small table's queries during a large table's first query, and then for as long again.
async fn neighbour(controller: &mut Controller) -> Result<Figures> {
    let mut small = Table::create(&controller.address, "small").await?;
    controller.put_items("small", 0..25).await?;
    controller.put_items(NAME, 0..NEIGHBOUR_ITEMS).await?;
    small.call("Query", query_of(0)).await?;
    wait::for_load(REST).await;
    let mut times_while = async |goes_on: &dyn Fn() -> bool| {
        let mut times = Vec::new();
        while goes_on() {
            times.push(seconds_of(small.call("Query", query_of(0))).await? * 1e3);
        }
        times.sort_by(f64::total_cmp);
        anyhow::Ok([50, 99, 100].map(|percent| load::percentile(&times, percent)))
    };
    let mut large = Table::at(&controller.address, NAME);
    let begun = Instant::now();
    let first_query = tokio::spawn(async move { large.call("Query", query_of(0)).await });
    let during = times_while(&|| !first_query.is_finished()).await?;
    first_query.await??;
    let end = Instant::now() + begun.elapsed();
    let alone = times_while(&|| Instant::now() < end).await?;
    Ok(vec![
        ("Median ms of a small query alone", alone[0]),
        ("Its median beside the first query, as a multiple", during[0] / alone[0]),
        ("Its p99, as a multiple", during[1] / alone[1]),
        ("Its longest ms beside the first query", during[2]),
    ])
}

/// Stores 2 GB in a stream and in a table, reads them back after a kill, and goes on until both refuse.
async fn limits(controller: &mut Controller) -> Result<Figures> {
    let count = LIMIT_BYTES / controller.bytes;
    let empty = controller.memory_mib().await?;
    controller.put_records(0..count).await?;
    let with_records = controller.memory_mib().await?;
    controller.put_items(NAME, 0..count).await?;
    let with_items = controller.memory_mib().await?;
    let mut figures = vec![
        ("MiB of memory for 2 GB of records", with_records - empty),
        ("MiB of memory for 2 GB of items", with_items - with_records),
        ("MiB on the disk", mib(folder_bytes(&controller.cluster.controllers[0].data_dir)?)),
        ("Seconds for a restart", controller.restart().await?),
        ("MiB of memory after the restart", controller.memory_mib().await?),
    ];

    let mut is_seen = vec![false; usize::try_from(count)?];
    let take = |(key, data): (String, Vec<u8>)| {
        let is_right = data == payload(key.parse()?, controller.bytes).as_bytes();
        ensure!(
            is_right && !std::mem::replace(&mut is_seen[key.parse::<usize>()?], true),
            "record {key} is wrong or doubled"
        );
        Ok(())
    };
    figures.push(("Seconds to read the records", seconds_of(Stream::at(&controller.address, NAME).read(take)).await?));
    ensure!(is_seen.iter().all(|is_seen| *is_seen), "a record is missing");
    let mut table = Table::at(&controller.address, NAME);
    figures.push(("Seconds for the first query", seconds_of(table.call("Query", query_of(0))).await?));
    let mut items = 0;
    let take = |_: &Value| {
        items += 1;
        Ok(())
    };
    figures.push(("Seconds to scan the items", seconds_of(table.scan(take)).await?));
    ensure!(items == count, "the table has {items} items");

    for beyond in [controller.put_records(count..2 * count).await, controller.put_items(NAME, count..2 * count).await] {
        let refusal = beyond.err().context("4 GB were accepted")?.to_string();
        ensure!(refusal.contains("Drydock keeps at most"), "{refusal}");
        println!("{refusal}");
    }
    figures.push(("MiB of memory at both limits", controller.memory_mib().await?));
    Ok(figures)
}

async fn measure(part: &str, program: &Path, bytes: u64) -> Result<Figures> {
    let mut controller = Controller::start(program, bytes).await?;
    let figures = match part {
        "footprint" => footprint(&mut controller).await?,
        "neighbour" => neighbour(&mut controller).await?,
        _ => limits(&mut controller).await?,
    };
    controller.cluster.finish().await?;
    Ok(figures)
}

#[tokio::main]
async fn main() -> Result<()> {
    let mut parts = Vec::new();
    let mut beside: Option<PathBuf> = None;
    let mut bytes = 1_000;
    let mut given = std::env::args().skip(1);
    while let Some(word) = given.next() {
        let mut value = || given.next().with_context(|| format!("{word} needs a value"));
        match word.as_str() {
            "--beside" => beside = Some(std::fs::canonicalize(value()?).context("--beside")?),
            "--bytes" => bytes = value()?.parse::<std::num::NonZeroU64>()?.get(),
            "footprint" | "neighbour" | "limits" => parts.push(word),
            // `cargo bench` adds this flag.
            "--bench" => {}
            other => bail!("unknown argument {other}"),
        }
    }
    for part in ["footprint", "neighbour", "limits"]
        .into_iter()
        .filter(|part| parts.is_empty() || parts.iter().any(|given| given == part))
    {
        println!("{part}, with records and items of {bytes} bytes");
        let own = measure(part, &drydock_tests::binary(), bytes).await?;
        let others = match &beside {
            Some(program) if part != "limits" => measure(part, program, bytes).await?,
            _ => Vec::new(),
        };
        for (at, (name, figure)) in own.into_iter().enumerate() {
            let peer = others.get(at).map(|(_, other)| format!(" beside {other:.2}, or {:.2} times", figure / other));
            println!("  {name}: {figure:.2}{}", peer.unwrap_or_default());
        }
    }
    Ok(())
}
