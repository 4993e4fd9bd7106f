//! DynamoDB on real controllers: the engine sees exactly the committed items, whichever controller is asked or killed.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::wait;
use serde_json::{Value, json};
use tokio::task::JoinSet;

fn item(number: u64, colour: Value) -> Value {
    let mut item = key("shirts", number);
    item["colour"] = colour;
    item
}

fn increment(number: u64) -> Value {
    json!({
        "TableName": "stock", "Key": key("counters", number), "UpdateExpression": "ADD sold :one",
        "ExpressionAttributeValues": { ":one": { "N": "1" } },
    })
}

/// An attribute with a number, of all items that a query finds.
async fn query(table: &mut Table, index: Option<&str>, value: &str, attribute: &str) -> Result<Value> {
    let request = json!({
        "IndexName": index, "KeyConditionExpression": format!("{} = :value", index.unwrap_or("pk")),
        "ExpressionAttributeValues": { ":value": { "S": value } },
    });
    let response = table.call("Query", request).await?;
    Ok(response["Items"].as_array().context("items")?.iter().map(|item| item[attribute]["N"].clone()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_serves_indexes_statements_and_transactions() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let follower = (cluster.leader().await? + 1) % 3;
    let address = &cluster.controllers[follower].aws_address;
    let table = &mut Table::create(address, "stock").await?;
    for (number, colour) in [(10, json!({ "S": "red" })), (9, json!({ "S": "blue" })), (8, json!({ "N": "7" }))] {
        table.call("PutItem", json!({ "Item": item(number, colour) })).await?;
    }
    assert_eq!(query(table, None, "shirts", "sk").await?, json!(["8", "9", "10"]));
    assert_eq!(query(&mut Table::create(address, "STOCK").await?, None, "shirts", "sk").await?, json!([]));

    // The item whose colour is a number stays in the table, and out of the new index.
    let index = json!({
        "IndexName": "colour", "KeySchema": [{ "AttributeName": "colour", "KeyType": "HASH" }], "Projection": { "ProjectionType": "ALL" },
    });
    let update = json!({
        "AttributeDefinitions": [{ "AttributeName": "colour", "AttributeType": "S" }], "GlobalSecondaryIndexUpdates": [{ "Create": index }],
    });
    table.call("UpdateTable", update).await?;
    assert_eq!(query(table, Some("colour"), "red", "sk").await?, json!(["10"]));
    let statement = "UPDATE stock SET colour = 'red' WHERE pk = 'shirts' AND sk = 9";
    table.call("ExecuteStatement", json!({ "Statement": statement })).await?;
    table.call("DeleteItem", json!({ "Key": key("shirts", 10) })).await?;
    assert_eq!(query(table, Some("colour"), "red", "sk").await?, json!(["9"]));
    assert_eq!(query(table, None, "shirts", "sk").await?, json!(["8", "9"]));

    let check = json!({
        "TableName": "stock", "Key": key("shirts", 9), "ConditionExpression": "attribute_not_exists(pk)",
        "ReturnValuesOnConditionCheckFailure": "ALL_OLD",
    });
    let parts = json!([{ "Update": increment(0) }, { "ConditionCheck": check }]);
    let refusal = table.ask("TransactWriteItems", json!({ "TransactItems": parts })).await?;
    assert_eq!(refusal["CancellationReasons"][1]["Item"], item(9, json!({ "S": "red" })));
    assert_eq!(query(table, None, "counters", "sold").await?, json!([]));
    let refusal = table.ask("PutItem", json!({ "Item": item(1, json!({ "S": "x".repeat(400 * 1_024) })) })).await?;
    assert_eq!(refusal["message"], "Item size has exceeded the maximum allowed size");
    let refusal = table.ask("Scan", json!({ "FilterExpression": "(".repeat(4_096) })).await?;
    assert_eq!(refusal["__type"], "ValidationException");
    cluster.finish().await
}

/// Repeats a transaction until it is acknowledged.
async fn transact(table: &mut Table, parts: &Value, token: &str) -> Result<()> {
    let request = json!({ "TransactItems": parts, "ClientRequestToken": token });
    while let Some(exception) = table.ask("TransactWriteItems", request.clone()).await?.get("__type") {
        ensure!(exception == "InternalFailure" || exception == "ThrottlingException", "{exception}");
    }
    Ok(())
}

/// Increments two counters in each of 25 transactions.
async fn sell(mut table: Table, client: usize) -> Result<()> {
    let parts = json!([{ "Update": increment(0) }, { "Update": increment(1) }]);
    for sale in 0..25 {
        transact(&mut table, &parts, &format!("{client}-{sale}")).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn each_transaction_counts_once_across_a_killed_leader_and_a_restart() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let followers = [1, 2].map(|next| cluster.controllers[(leader + next) % 3].aws_address.clone());
    let mut table = Table::create(&followers[0], "stock").await?;
    // JSON needs six bytes for this character, so the second item exceeds both an entry and a snapshot's chunk.
    let large = [(0, 1), (1, 180_000)].map(|(number, length)| item(number, json!({ "S": "\u{1}".repeat(length) })));
    let puts = large.each_ref().map(|item| json!({ "Put": { "TableName": "stock", "Item": item } }));
    tokio::time::timeout(SETTLE_MAX, transact(&mut table, &json!(puts), "large")).await??;

    let mut clients = JoinSet::new();
    for client in 0..8 {
        clients.spawn(tokio::time::timeout(SETTLE_MAX, sell(Table::at(&followers[client % 2], "stock"), client)));
    }
    wait::holds("the sales have begun", SETTLE_MAX, async || {
        let sold = query(&mut table, None, "counters", "sold").await?;
        assert_eq!(sold[0], sold[1]);
        ensure!(sold[0].is_string());
        Ok(())
    })
    .await?;
    cluster.controllers[leader].kill()?;
    for result in clients.join_all().await {
        result??;
    }
    for next in [1, 2] {
        cluster.controllers[(leader + next) % 3].stop().await?;
    }
    for controller in &mut cluster.controllers {
        controller.start()?;
    }
    cluster.ready().await?;
    sell(Table::at(&followers[0], "stock"), 0).await?;
    for controller in &cluster.controllers {
        let table = &mut Table::at(&controller.aws_address, "stock");
        assert_eq!(query(table, None, "counters", "sold").await?, json!(["200", "200"]));
        ensure!(table.call("GetItem", json!({ "Key": key("shirts", 1) })).await?["Item"] == large[1]);
    }
    cluster.finish().await
}
