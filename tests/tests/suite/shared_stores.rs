//! Streams and tables on real processes: through downtime, beside a neighbour that fills their store, after a restore, and during an
//! upgrade.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::call_in;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::{releases, wait};
use serde_json::{Value, json};

use crate::buckets::s3;

/// The services' names in signatures, with the start of their targets.
type Api = (&'static str, &'static str);
const FIREHOSE: Api = ("firehose", "Firehose_20150804");
const TABLE_STREAMS: Api = ("dynamodb", "DynamoDBStreams_20120810");

fn alone() -> Options {
    Options { controllers: 1, instances: 0, ..Options::default() }
}

fn address(cluster: &Cluster) -> &str {
    &cluster.controllers[0].aws_address
}

fn call(cluster: &Cluster, (service, prefix): Api, operation: &str, request: &Value) -> Result<Value> {
    let answer = call_in(address(cluster), &format!("us-east-1/{service}"), &format!("{prefix}.{operation}"), request)?;
    ensure!(answer.status == 200, "{operation}: {}", answer.body);
    answer.json()
}

fn item(number: u64, bytes: usize) -> Value {
    let mut item = key("a", number);
    item["data"] = json!({ "S": "x".repeat(bytes) });
    json!({ "Item": item })
}

fn orders(cluster: &Cluster) -> Table {
    Table::at(address(cluster), "orders")
}

/// Creates the table `orders`, and returns a request for an iterator at the start of its stream.
async fn create_orders(cluster: &Cluster) -> Result<Value> {
    let stream = json!({ "StreamSpecification": { "StreamEnabled": true, "StreamViewType": "NEW_IMAGE" } });
    let table = Table::create(address(cluster), "orders").await?.call("UpdateTable", stream).await?;
    let arn = &table["TableDescription"]["LatestStreamArn"];
    let described = call(cluster, TABLE_STREAMS, "DescribeStream", &json!({ "StreamArn": arn }))?;
    let shard = &described["StreamDescription"]["Shards"][0]["ShardId"];
    Ok(json!({ "StreamArn": arn, "ShardId": shard, "ShardIteratorType": "TRIM_HORIZON" }))
}

fn changes(cluster: &Cluster, start: &Value) -> Result<Vec<Value>> {
    let iterator = call(cluster, TABLE_STREAMS, "GetShardIterator", start)?;
    Ok(serde_json::from_value(call(cluster, TABLE_STREAMS, "GetRecords", &iterator)?["Records"].take())?)
}

/// Starts a cluster with the program of a release.
async fn start_release(commit: &str, controllers: usize, folder: &Path) -> Result<Cluster> {
    let release = releases::named(commit)?;
    Cluster::start(Options { program: release.unpack(folder)?, controllers, ..alone() }).await
}

async fn restart(cluster: &mut Cluster, program: &Path) -> Result<()> {
    for controller in &mut cluster.controllers {
        controller.kill()?;
        controller.program = program.to_owned();
    }
    for controller in &mut cluster.controllers {
        // A child that another thread has just forked may still hold a new script open.
        wait::holds("the controller starts", SETTLE_MAX, async || controller.start()).await?;
    }
    cluster.ready().await
}

async fn records_survive_two_days_of_downtime(mut cluster: Cluster) -> Result<()> {
    let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    let start = create_orders(&cluster).await?;
    orders(&cluster).call("PutItem", item(0, 1)).await?;
    let first = changes(&cluster, &start)?.remove(0);
    s3(&cluster.controllers[0], "PUT /archive", &[], b"").await?;
    let bucket = json!({ "RoleARN": "arn:aws:iam::000000000000:role/r", "BucketARN": "arn:aws:s3:::archive" });
    call(
        &cluster,
        FIREHOSE,
        "CreateDeliveryStream",
        &json!({ "DeliveryStreamName": "d", "ExtendedS3DestinationConfiguration": bucket }),
    )?;
    call(&cluster, FIREHOSE, "PutRecord", &json!({ "DeliveryStreamName": "d", "Record": { "Data": "AAAA" } }))?;

    let later = cluster.folder().join("two-days-later");
    let settings = format!("LD_PRELOAD='{library}' FAKETIME=+2d FAKETIME_DONT_FAKE_MONOTONIC=1");
    std::fs::write(&later, format!("#!/bin/sh\n{settings} exec '{}' \"$@\"\n", drydock_tests::binary().display()))?;
    std::fs::set_permissions(&later, std::fs::Permissions::from_mode(0o755))?;
    restart(&mut cluster, &later).await?;
    let time = |change: &Value| change["dynamodb"]["ApproximateCreationDateTime"].as_f64().context("no time");
    let mut number = 0;
    wait::holds("a change gets the new date", SETTLE_MAX, async || {
        number += 1;
        orders(&cluster).call("PutItem", item(number, 1)).await?;
        let last = changes(&cluster, &start)?.pop().context("no change")?;
        ensure!(time(&last)? > time(&first)? + 86_400.0, "{last}");
        Ok(())
    })
    .await?;
    assert_eq!(changes(&cluster, &start)?[0], first);
    wait::holds("Firehose delivers", SETTLE_MAX, async || {
        let listed = String::from_utf8(s3(&cluster.controllers[0], "GET /archive", &[], b"").await?.body)?;
        ensure!(listed.contains("<Size>3</Size>"), "{listed}");
        Ok(())
    })
    .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs faketime"]
async fn retention_counts_running_time() -> Result<()> {
    records_survive_two_days_of_downtime(Cluster::start(alone()).await?).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs faketime, releases"]
async fn records_of_the_fourth_release_survive_an_upgrade_two_days_later() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = start_release("2459d48", 3, folder.path()).await?;
    records_survive_two_days_of_downtime(cluster).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_with_a_checkpoint_from_after_the_backup_gets_every_new_record() -> Result<()> {
    let mut cluster = Cluster::start(alone()).await?;
    let mut start = create_orders(&cluster).await?;
    let backup = cluster.folder().join("backup").display().to_string();
    cluster.command(&["controller", "backup", &backup])?.ok()?;
    orders(&cluster).call("PutItem", item(0, 1)).await?;
    start["SequenceNumber"] = changes(&cluster, &start)?[0]["dynamodb"]["SequenceNumber"].take();
    start["ShardIteratorType"] = "AFTER_SEQUENCE_NUMBER".into();

    cluster.controllers[0].kill()?;
    let folder = cluster.controllers[0].data_dir.display().to_string();
    std::fs::remove_dir_all(&folder)?;
    cluster.command(&["controller", "restore", "--data-dir", &folder, &backup])?.ok()?;
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    for number in 1..=3 {
        orders(&cluster).call("PutItem", item(number, 1)).await?;
    }
    assert_eq!(changes(&cluster, &start)?.len(), 3);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn a_table_outgrows_the_limit_of_the_fourth_release_without_a_refusal() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = start_release("2459d48", 1, folder.path()).await?;
    restart(&mut cluster, &drydock_tests::binary()).await?;
    let mut large = Table::create(address(&cluster), "large").await?;
    for number in 0..680 {
        large.call("PutItem", item(number, 400_000)).await?;
    }
    assert_eq!(large.call("GetItem", json!({ "Key": key("a", 0) })).await?, item(0, 400_000));
    cluster.command(&["status"])?.ok()?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_for_a_few_items_of_a_large_table_has_the_results_of_any_other() -> Result<()> {
    let cluster = Cluster::start(alone()).await?;
    let mut tables =
        [Table::create(address(&cluster), "small").await?, Table::create(address(&cluster), "large").await?];
    for number in 0..12 {
        tables[1].call("PutItem", item(number, 400_000)).await?;
    }
    for table in &mut tables {
        for (partition, number) in [("b", 10), ("b", 9), ("b", -1), ("bb", 1), ("b\"", 2), ("c", 3)] {
            let item = json!({ "pk": { "S": partition }, "sk": { "N": number.to_string() }, "next": { "S": "c" } });
            table.call("PutItem", json!({ "Item": item })).await?;
        }
    }
    let of = |partition: &str| json!({ "KeyConditionExpression": "pk = :p", "ExpressionAttributeValues": { ":p": { "S": partition } } });
    let mut filtered = of("b");
    filtered["FilterExpression"] = json!("#next = :other");
    filtered["ExpressionAttributeNames"] = json!({ "#next": "next" });
    filtered["ExpressionAttributeValues"][":other"] = json!({ "S": "c" });
    let mut page = of("b");
    page["ExclusiveStartKey"] = key("b", 10);
    page["ScanIndexForward"] = json!(false);
    page["Limit"] = json!(1);
    let legacy =
        json!({ "KeyConditions": { "pk": { "ComparisonOperator": "EQ", "AttributeValueList": [{ "S": "bb" }] } } });
    for (query, count) in [(of("b"), 3), (of("b\""), 1), (of("none"), 0), (filtered, 3), (page, 1), (legacy, 1)] {
        let expected = tables[0].call("Query", query.clone()).await?;
        assert_eq!(expected["Count"], count, "{query}");
        assert_eq!(tables[1].call("Query", query.clone()).await?, expected, "{query}");
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_query_of_a_large_table_sees_an_item_that_transactions_keep_moving() -> Result<()> {
    let cluster = Cluster::start(alone()).await?;
    let mut writer = Table::create(address(&cluster), "large").await?;
    for number in 0..12 {
        writer.call("PutItem", item(number, 400_000)).await?;
    }
    writer.call("PutItem", json!({ "Item": key("lease", 0) })).await?;
    let moves = async {
        for number in 0..1_000 {
            let delete = json!({ "Delete": { "TableName": "large", "Key": key("lease", number) } });
            let put = json!({ "Put": { "TableName": "large", "Item": key("lease", number + 1) } });
            writer.call("TransactWriteItems", json!({ "TransactItems": [delete, put] })).await?;
        }
        Ok(())
    };
    let reads = async {
        let mut reader = Table::at(address(&cluster), "large");
        let query =
            json!({ "KeyConditionExpression": "pk = :p", "ExpressionAttributeValues": { ":p": { "S": "lease" } } });
        loop {
            assert_eq!(reader.call("Query", query.clone()).await?["Count"], 1);
        }
    };
    let ended: Result<()> = tokio::select! { ended = moves => ended, failed = reads => failed };
    ended?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn other_tables_are_read_while_a_large_table_is_copied_and_changed() -> Result<()> {
    let cluster = Cluster::start(alone()).await?;
    let mut large = Table::create(address(&cluster), "large").await?;
    for number in 0..100 {
        let mut request = item(number, 120_000);
        request["Item"]["numbers"] = json!({ "L": vec![json!({ "N": "1" }); 2_000] });
        large.call("PutItem", request).await?;
    }
    let mut small = Table::create(address(&cluster), "small").await?;
    let query =
        json!({ "KeyConditionExpression": "pk = :a", "ExpressionAttributeValues": { ":a": { "S": "a" } }, "Limit": 1 });
    let begun = Instant::now();
    let mut reader = Table::at(address(&cluster), "large");
    let request = query.clone();
    let first_query = tokio::spawn(async move { reader.call("Query", request).await });
    let mut longest = Duration::ZERO;
    let mut deleted = 0;
    while !first_query.is_finished() {
        let asked = Instant::now();
        small.call("Query", query.clone()).await?;
        longest = longest.max(asked.elapsed());
        if deleted < 10 {
            large.call("DeleteItem", json!({ "Key": key("a", deleted) })).await?;
            deleted += 1;
            large.call("PutItem", item(deleted, 1)).await?;
        }
    }
    assert_eq!(first_query.await??["Count"], 1);
    assert!(longest < begun.elapsed() / 2, "a query took {longest:?} of {:?}", begun.elapsed());
    let mut reader = Table::at(address(&cluster), "large");
    assert_eq!(reader.call("Query", query).await?["Items"][0], item(deleted, 1)["Item"]);
    cluster.finish().await
}
