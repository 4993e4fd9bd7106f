//! The keys, indexes and capacity of DynamoDB's tables, under AWS's rules.

use drydock_world::{World, ask, done};
use serde_json::{Value, json};

use crate::{assert_refusal, be_like_aws};

const GLOBAL: &str = "GlobalSecondaryIndexes";
const LOCAL: &str = "LocalSecondaryIndexes";
const UPDATES: &str = "GlobalSecondaryIndexUpdates";

fn key(names: &[&str]) -> Value {
    names.iter().zip(["HASH", "RANGE"]).map(|(name, role)| json!({ "AttributeName": name, "KeyType": role })).collect()
}

fn attributes(names: &[&str]) -> Value {
    names.iter().map(|name| json!({ "AttributeName": name, "AttributeType": "S" })).collect()
}

fn index(name: &str, key_names: &[&str]) -> Value {
    json!({ "IndexName": name, "KeySchema": key(key_names), "Projection": { "ProjectionType": "ALL" } })
}

fn indexes(prefix: &str, count: u32) -> Value {
    (0..count).map(|number| index(&format!("{prefix}{number}"), &["id", "price"])).collect()
}

fn capacity(units: u32) -> Value {
    json!({ "ReadCapacityUnits": units, "WriteCapacityUnits": units })
}

fn orders() -> Value {
    json!({
        "TableName": "orders", "BillingMode": "PAY_PER_REQUEST", "KeySchema": key(&["id", "day"]),
        "AttributeDefinitions": attributes(&["id", "day", "price"]), GLOBAL: indexes("global", 1),
    })
}

fn world_with_orders() -> World {
    let mut world = crate::world();
    be_like_aws(&mut world);
    done(&mut world, "dynamodb:CreateTable", orders());
    world
}

/// Returns the table as it is described afterwards.
fn update(world: &mut World, mut request: Value) -> Result<Value, String> {
    request["TableName"] = json!("orders");
    ask(world, "dynamodb:UpdateTable", &request)?;
    Ok(done(world, "dynamodb:DescribeTable", json!({ "TableName": "orders" }))["Table"].take())
}

#[test]
fn a_table_is_created_only_with_a_consistent_definition_within_the_quotas() {
    let world = &mut crate::world();
    be_like_aws(world);
    let mut largest = orders();
    largest[GLOBAL] = indexes("global", 20);
    largest[LOCAL] = indexes("local", 5);
    for (pointer, value, excerpt) in [
        ("/TableName", json!("my orders"), "regular expression"),
        ("/KeySchema/0/KeyType", json!("RANGE"), "not a HASH key"),
        ("/KeySchema/1/KeyType", json!("HASH"), "not a RANGE key"),
        ("/KeySchema", key(&["id", "id"]), "the same name"),
        ("/KeySchema", key(&["id", "other"]), "not defined"),
        ("/KeySchema", key(&["id"]), "Table KeySchema does not have a range key"),
        ("/AttributeDefinitions", attributes(&["id", "day", "price", "other"]), "does not exactly match"),
        ("/BillingMode", json!("PROVISIONED"), "must both be specified"),
        ("/GlobalSecondaryIndexes", indexes("global", 21), "limit of 20"),
        ("/GlobalSecondaryIndexes/0/IndexName", json!("local0"), "Duplicate index name"),
        ("/GlobalSecondaryIndexes/0/Projection/ProjectionType", json!("INCLUDE"), "NonKeyAttributes is not"),
        ("/LocalSecondaryIndexes", indexes("local", 6), "limit of 5"),
        ("/LocalSecondaryIndexes/0/KeySchema", key(&["id"]), "Index KeySchema does not have a range key"),
        ("/LocalSecondaryIndexes/0/KeySchema", key(&["day", "price"]), "same leading hash key"),
    ] {
        let mut request = largest.clone();
        *request.pointer_mut(pointer).unwrap() = value;
        assert_refusal(ask(world, "dynamodb:CreateTable", &request), excerpt);
    }
    let table = done(world, "dynamodb:CreateTable", largest)["TableDescription"].take();
    assert_eq!(table[GLOBAL][19]["IndexStatus"], "CREATING");
}

#[test]
fn an_update_that_contradicts_the_table_is_refused() {
    let world = &mut world_with_orders();
    let deletion = |name: &str| json!({ "Delete": { "IndexName": name } });
    let creation = |name: &str| json!({ "Create": index(name, &["other"]) });
    for (request, excerpt) in [
        (json!({ UPDATES: [deletion("global0"), creation("new")] }), "LimitExceededException"),
        (json!({ UPDATES: [deletion("absent")] }), "ResourceNotFoundException"),
        (json!({ UPDATES: [creation("global0")] }), "already exists"),
        (json!({ UPDATES: [creation("new")] }), "not defined"),
        (json!({ "StreamSpecification": { "StreamEnabled": false } }), "no stream to disable"),
        (json!({ "StreamSpecification": { "StreamEnabled": true } }), "StreamViewType"),
        (json!({ "BillingMode": "PAY_PER_REQUEST", "ProvisionedThroughput": capacity(1) }), "Neither"),
        (json!({ "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "N" }] }), "can't be changed"),
        (json!({ "ReplicaUpdates": [{ "Create": { "RegionName": "us-east-1" } }] }), "replicas"),
    ] {
        assert_refusal(update(world, request), excerpt);
    }
}

#[test]
fn the_definitions_of_attributes_come_and_go_with_their_indexes() {
    let world = &mut world_with_orders();
    let creation = json!({ "Create": index("by-city", &["city"]) });
    let table = update(world, json!({ UPDATES: [creation], "AttributeDefinitions": attributes(&["id", "city"]) }));
    assert_eq!(table.unwrap()["AttributeDefinitions"], attributes(&["id", "day", "price", "city"]));
    let table = update(world, json!({ UPDATES: [{ "Delete": { "IndexName": "global0" } }] })).unwrap();
    assert_eq!(table["AttributeDefinitions"], attributes(&["id", "day", "city"]));
    assert_eq!(table[GLOBAL][0]["IndexName"], "by-city");
}

#[test]
fn the_capacity_of_a_table_and_its_index_follows_the_billing_mode() {
    let world = &mut world_with_orders();
    let units = |table: Value| {
        [&table, &table[GLOBAL][0]].map(|part| part["ProvisionedThroughput"]["ReadCapacityUnits"].clone())
    };
    let change = json!({ "Update": { "IndexName": "global0", "ProvisionedThroughput": capacity(3) } });
    let request = json!({ "BillingMode": "PROVISIONED", "ProvisionedThroughput": capacity(5), UPDATES: [change] });
    assert_eq!(units(update(world, request).unwrap()), [5, 3]);
    let table = update(world, json!({ "BillingMode": "PAY_PER_REQUEST" })).unwrap();
    assert_eq!(table["WarmThroughput"]["ReadUnitsPerSecond"], 12_000);
    assert_eq!(units(table), [0, 0]);
}
