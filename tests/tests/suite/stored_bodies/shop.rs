//! Data of every kind that a folder keeps in another way, and a reader that knows the right answers.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_tests::cluster::{Cluster, Member, READY_MAX};
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::http::JsonClient;
use drydock_tests::kinesis::Stream;
use drydock_tests::wait;
use serde_json::{Value, json};

use super::{await_local_snapshot, has_local_snapshot};
use crate::buckets::s3;

pub(super) const TABLE: &str = "orders";
pub(super) const PAGE_BYTES: usize = 4_096;
const ITEMS: u64 = 24;
/// Each item is this much larger than the one before it, which is more than its key and its metadata take.
const ITEM_STEP_BYTES: u64 = 400;
/// Three records make a page.
const RECORD_BYTES: u64 = 30_000;
const RECORDS: u64 = 24;
const OBJECTS: u64 = 3;
const SECRET: &str = "correct horse";

/// The size of a text tells what it is, even in a file that is encrypted.
fn text(kind: &str, number: u64) -> String {
    let bytes = if kind == "record" { RECORD_BYTES } else { ITEM_STEP_BYTES * (number + 1) };
    format!("{kind:-<10}{number:-<10}").repeat(usize::try_from(bytes / 20).unwrap_or_default())
}

pub(super) fn item_key(number: u64) -> Value {
    key(&format!("customer-{}", number / 2), number)
}

/// A body in `bodies.sqlite`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Body {
    Item(u64),
    Records,
}

/// The items and the pages of records in SQLite's file, each with the offset of one of its bytes, which at least 100 more follow.
pub(super) fn bodies_in(file: &[u8]) -> Vec<(Body, usize)> {
    const LEAF: u8 = 13;
    let mut bodies = Vec::new();
    for (number, page) in file.chunks(PAGE_BYTES).enumerate().filter(|(_, page)| page[0] == LEAF) {
        let word = |at: usize| usize::from(u16::from_be_bytes([page[at], page[at + 1]]));
        for cell in (0..word(3)).map(|cell| word(8 + 2 * cell)) {
            // A cell begins with its size, in groups of seven bits.
            let groups = 1 + page[cell..].iter().take_while(|byte| **byte > 0x7f).count();
            let size = page[cell..].iter().take(groups).fold(0, |size, byte| size << 7 | u64::from(byte & 0x7f));
            let body = match size / ITEM_STEP_BYTES {
                steps @ 1..=ITEMS => Body::Item(steps - 1),
                _ if (2 * RECORD_BYTES..4 * RECORD_BYTES).contains(&size) => Body::Records,
                _ => continue,
            };
            bodies.push((body, number * PAGE_BYTES + cell + 60));
        }
    }
    bodies
}

pub(super) fn flip(path: &Path, at: usize, bit: u8) -> Result<()> {
    let file = std::fs::File::options().read(true).write(true).open(path)?;
    let mut byte = [0];
    file.read_exact_at(&mut byte, at as u64)?;
    Ok(file.write_all_at(&[byte[0] ^ (1 << bit)], at as u64)?)
}

/// What the cluster has acknowledged.
#[derive(Default)]
pub(super) struct Shop {
    /// By their numbers. A deleted item is null.
    items: BTreeMap<u64, Value>,
    records: u64,
}

/// The reads that have failed, each by words with which `status` names its data.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Failures {
    pub(super) items: Vec<String>,
    pub(super) pages: Vec<String>,
    pub(super) objects: Vec<String>,
    pub(super) has_secret_failed: bool,
}

/// Repeats a write until it is acknowledged, because a busy machine can cause an election.
async fn write(member: &Member, table: &str, operation: &str, request: Value) -> Result<()> {
    let attempt = async || Table::at(&member.aws_address, table).call(operation, request.clone()).await;
    wait::until("a write succeeds", READY_MAX, attempt).await.map(drop)
}

fn parameters(member: &Member) -> JsonClient {
    JsonClient::new(&member.aws_address, "ssm", "1.1", "AmazonSSM")
}

impl Shop {
    /// Writes the data, and waits until its bodies are behind a local snapshot of each running controller.
    pub(super) async fn open(cluster: &Cluster) -> Result<Self> {
        let member = &cluster.controllers[0];
        let mut table = Table::create(&member.aws_address, TABLE).await?;
        let expiry = json!({ "TimeToLiveSpecification": { "AttributeName": "due", "Enabled": true } });
        table.call("UpdateTimeToLive", expiry).await?;
        Stream::create(&member.aws_address, TABLE).await?;
        let mut shop = Self::default();
        for number in 0..ITEMS {
            shop.put(member, number, "item").await?;
        }
        shop.append(member, RECORDS).await?;
        ensure!(s3(member, "PUT /shop", &[], b"").await?.status == 200);
        for number in 0..OBJECTS {
            let stored =
                s3(member, &format!("PUT /shop/page-{number}"), &[], text("object", number).as_bytes()).await?;
            ensure!(stored.status == 200);
        }
        let secret = json!({ "Name": "password", "Type": "SecureString", "Value": SECRET });
        ensure!(parameters(member).ask("PutParameter", &secret).await?["Version"] == 1);
        Table::create(&member.aws_address, "filler").await?;
        fill(member, 10).await?;
        while !has_local_snapshot(member)? {
            fill(member, 8).await?;
        }
        for member in cluster.controllers.iter().filter(|member| member.is_started()) {
            await_local_snapshot(member).await?;
        }
        Ok(shop)
    }

    /// Every third item has a TTL, and so is read at each start.
    pub(super) async fn put(&mut self, member: &Member, number: u64, kind: &str) -> Result<()> {
        let mut item = item_key(number);
        item["data"] = json!({ "S": text(kind, number) });
        if number.is_multiple_of(3) {
            item["due"] = json!({ "N": "4000000000" });
        }
        write(member, TABLE, "PutItem", json!({ "Item": item })).await?;
        self.items.insert(number, item);
        Ok(())
    }

    pub(super) async fn delete(&mut self, member: &Member, number: u64) -> Result<()> {
        write(member, TABLE, "DeleteItem", json!({ "Key": item_key(number) })).await?;
        self.items.insert(number, Value::Null);
        Ok(())
    }

    pub(super) async fn append(&mut self, member: &Member, count: u64) -> Result<()> {
        let mut stream = Stream::at(&member.aws_address, TABLE);
        for _ in 0..count {
            stream.put(&[(self.records.to_string(), text("record", self.records).into_bytes())]).await?;
            self.records += 1;
        }
        Ok(())
    }

    /// Reads everything. A wrong answer is an error, and a refused read is a failure.
    pub(super) async fn read(&self, member: &Member) -> Result<Failures> {
        let mut failures = Failures {
            items: self.read_items(member).await?,
            pages: self.read_records(member).await?,
            ..Failures::default()
        };
        for number in 0..OBJECTS {
            let answer = s3(member, &format!("GET /shop/page-{number}"), &[], b"").await?;
            match answer.status {
                200 => ensure!(answer.body == text("object", number).as_bytes(), "object {number} has changed"),
                500.. => failures.objects.push(format!("s3://shop/page-{number}")),
                status => bail!("object {number}: {status}"),
            }
        }
        let secret =
            parameters(member).ask("GetParameter", &json!({ "Name": "password", "WithDecryption": true })).await?;
        failures.has_secret_failed = secret["__type"].as_str().is_some_and(|name| !name.contains("NotFound"));
        ensure!(failures.has_secret_failed || secret["Parameter"]["Value"] == SECRET, "{secret}");
        Ok(failures)
    }

    async fn read_items(&self, member: &Member) -> Result<Vec<String>> {
        let mut table = Table::at(&member.aws_address, TABLE);
        let mut failed = Vec::new();
        for (number, item) in &self.items {
            let response = table.ask("GetItem", json!({ "Key": item_key(*number) })).await?;
            match response.get("__type") {
                Some(_) => failed.push(item_key(*number).to_string()),
                None => ensure!(response["Item"] == *item, "item {number} is {:.200}", response.to_string()),
            }
        }
        let mut found = Vec::new();
        let take = |item: &Value| {
            found.push(item.clone());
            Ok(())
        };
        let scan = table.scan(take).await;
        ensure!(scan.is_ok() == failed.is_empty(), "the scan gives {scan:?}, and these items have failed: {failed:?}");
        let expected: Vec<&Value> = self.items.values().filter(|item| !item.is_null()).collect();
        let is_whole = found.len() == expected.len() && expected.iter().all(|item| found.contains(item));
        ensure!(scan.is_err() || is_whole, "the scan has {} of {} items, or other items", found.len(), expected.len());
        Ok(failed)
    }

    /// Goes on after each error that names a sequence number, and returns those numbers.
    async fn read_records(&self, member: &Member) -> Result<Vec<String>> {
        let mut client = JsonClient::new(&member.aws_address, "kinesis", "1.1", "Kinesis_20131202");
        let mut start =
            json!({ "StreamName": TABLE, "ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON" });
        let mut iterator = client.ask("GetShardIterator", &start).await?["ShardIterator"].take();
        let (mut gaps, mut next, mut may_skip) = (Vec::new(), 0, false);
        loop {
            let mut page = client.ask("GetRecords", &json!({ "ShardIterator": iterator })).await?;
            let Some(records) = page["Records"].as_array() else {
                let error = page.to_string();
                let last_lost = error.split(' ').find(|word| word.starts_with("49")).context(error.clone())?;
                start["ShardIteratorType"] = json!("AFTER_SEQUENCE_NUMBER");
                start["StartingSequenceNumber"] = json!(last_lost);
                iterator = client.ask("GetShardIterator", &start).await?["ShardIterator"].take();
                gaps.push(last_lost.to_owned());
                may_skip = true;
                continue;
            };
            if records.is_empty() {
                ensure!(next == self.records || may_skip, "the stream ends after {next} of {} records", self.records);
                return Ok(gaps);
            }
            for record in records {
                let number: u64 = record["PartitionKey"].as_str().context("a key")?.parse()?;
                ensure!(number == next || (may_skip && number > next), "record {number} comes in place of {next}");
                ensure!(record["Data"] == STANDARD.encode(text("record", number)), "record {number} has changed");
                (next, may_skip) = (number + 1, false);
            }
            iterator = page["NextShardIterator"].take();
        }
    }
}

/// Makes the log longer, by 0.35 MB for each count. The first ten items also push earlier bodies to the disk, and out of its cache.
pub(super) async fn fill(member: &Member, count: u64) -> Result<()> {
    for number in 0..count {
        let mut item = key("filler", number % 10);
        item["data"] = json!({ "S": "~".repeat(350_000) });
        write(member, "filler", "PutItem", json!({ "Item": item })).await?;
    }
    Ok(())
}
