//! What the state does with DynamoDB's items: commits, expiry, deletion and the tables of earlier releases.

use drydock_kit::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use drydock_state::command::SCHEMA_CALLS;
use drydock_storage::dynamodb::commit::{Commit, TableCommit, token_digest};
use drydock_storage::dynamodb::definition::Definition;
use drydock_storage::dynamodb::{access, adoption, store};
use drydock_world::{World, ask_as_controller, done, refused};
use serde_json::{Value, json};

pub(crate) fn create(world: &mut World) -> Definition {
    let request = json!({
        "TableName": "jobs", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "N" }],
        "StreamSpecification": { "StreamEnabled": true, "StreamViewType": "KEYS_ONLY" },
    });
    done(world, "dynamodb:CreateTable", request);
    Definition::find(&world.state, &world.scope, "jobs").unwrap()
}

pub(crate) fn job(id: u32, until: u64) -> Value {
    json!({ "id": { "N": id.to_string() }, "until": { "N": until.to_string() } })
}

/// Stores items on the condition that none of them exists.
pub(crate) fn insert(world: &mut World, table: &Definition, items: &[Value]) -> Result<Value, String> {
    let writes: Vec<_> =
        items.iter().map(|item| (table.layout.key_of(item).unwrap(), store::Encoded::new(item.clone()))).collect();
    let read: Value = writes.iter().map(|(key, _)| (key.clone(), Value::Null)).collect();
    let commit =
        json!({ "tables": { "jobs": { "id": table.table_id, "read": read, "writes": writes } }, "response": {} });
    ask_as_controller(world, "dynamodb:CommitItems", &commit)
}

fn count_after(world: &mut World, table: &Definition, seconds: u64) -> usize {
    world.now += seconds * 1_000;
    world.run_timers();
    store::items(&world.state, &world.scope, &table.table_id, "").count()
}

fn set_ttl(world: &mut World, is_enabled: bool) {
    let setting = json!({ "Enabled": is_enabled, "AttributeName": "until" });
    done(world, "dynamodb:UpdateTimeToLive", json!({ "TableName": "jobs", "TimeToLiveSpecification": setting }));
}

fn records(world: &mut World) -> Value {
    let mut request = done(world, "dynamodbstreams:ListStreams", json!({}))["Streams"][0].take();
    let stream = done(world, "dynamodbstreams:DescribeStream", request.clone());
    request["ShardId"] = stream["StreamDescription"]["Shards"][0]["ShardId"].clone();
    request["ShardIteratorType"] = json!("TRIM_HORIZON");
    let iterator = done(world, "dynamodbstreams:GetShardIterator", request);
    done(world, "dynamodbstreams:GetRecords", iterator)["Records"].take()
}

#[test]
fn an_outdated_commit_stores_none_of_its_items() {
    let world = &mut crate::world();
    let table = create(world);
    insert(world, &table, &[job(1, 0)]).unwrap();
    assert!(insert(world, &table, &[job(2, 0), job(1, 0)]).unwrap_err().starts_with("TransactionConflict"));
    assert_eq!(count_after(world, &table, 0), 1);
    done(world, "dynamodb:DeleteTable", json!({ "TableName": "jobs" }));
    create(world);
    assert!(insert(world, &table, &[job(3, 0)]).unwrap_err().starts_with("TransactionConflict"));
}

#[test]
fn items_expire_in_order_while_ttl_is_enabled() {
    let world = &mut crate::world();
    let table = create(world);
    let now = world.now / 1_000;
    insert(world, &table, &[job(1, now + 100), job(2, now + 1_000)]).unwrap();
    set_ttl(world, true);
    assert_eq!(count_after(world, &table, 0), 2);
    insert(world, &table, &[job(3, now + 10)]).unwrap();
    assert_eq!([9, 3, 100].map(|seconds| count_after(world, &table, seconds)), [3, 2, 1]);
    let removal = records(world)[3].take();
    assert_eq!(removal["dynamodb"]["Keys"], json!({ "id": { "N": "3" } }));
    assert_eq!(removal["userIdentity"], json!({ "Type": "Service", "PrincipalId": "dynamodb.amazonaws.com" }));
    set_ttl(world, false);
    assert_eq!(count_after(world, &table, 2_000), 1);
}

#[test]
fn a_deleted_table_loses_its_items_in_several_entries() {
    let world = &mut crate::world();
    let table = create(world);
    insert(world, &table, &(0..1_500).map(|id| job(id, 0)).collect::<Vec<_>>()).unwrap();
    done(world, "dynamodb:DeleteTable", json!({ "TableName": "jobs" }));
    assert_eq!(world.run_timers(), 2);
    assert_eq!(count_after(world, &table, 0), 0);
}

#[test]
fn an_upgrade_keeps_expired_items_and_begins_the_stream() {
    let mut world = crate::world().at_schema(SCHEMA_STRICTER);
    let table = create(&mut world);
    set_ttl(&mut world, true);
    let put = json!({ "TableName": "jobs", "Item": { "id": { "N": "1.0" }, "until": { "N": "1" } } });
    done(&mut world, "dynamodb:PutItem", put.clone());
    let world = &mut world.at_schema(SCHEMA_KEPT_DATA);
    world.cluster("first-entry-of-the-new-schema");
    assert_eq!(count_after(world, &table, 60), 1);
    assert!(
        store::item(&world.state, &world.scope, &table.table_id, &table.layout.key_of(&job(1, 0)).unwrap()).is_some()
    );
    assert_eq!(records(world), json!([]));
    refused(world, "dynamodb:PutItem", put, "ThrottlingException");
}

#[test]
fn an_upgrade_keeps_invalid_values_and_items_with_equal_keys_as_text() {
    let mut world = crate::world().at_schema(SCHEMA_CALLS);
    let table = create(&mut world);
    let items = [
        json!({ "id": { "N": "1" }, "tags": { "SS": [] } }),
        json!({ "id": { "N": "1.0" } }),
        json!({ "id": { "N": "1.00" } }),
    ];
    for item in items {
        done(&mut world, "dynamodb:PutItem", json!({ "TableName": "jobs", "Item": item }));
    }
    let world = &mut world.at_schema(SCHEMA_KEPT_DATA);
    ask_as_controller(world, "dynamodb:AdoptTable", &json!({ "TableName": "jobs" })).unwrap();
    let stored = store::items(&world.state, &world.scope, &table.table_id, "");
    let adopted: Vec<Value> = stored.map(|(_, item)| item.json.parse().unwrap()).collect();
    let texts =
        [r#"{"tags":{"SS":[]}}"#, r#"{"id":{"N":"1"}}"#, r#"{"id":{"N":"1.0"}}"#].map(|text| json!({ "S": text }));
    assert_eq!(adopted, [json!({ "id": { "N": "1.00" }, "drydock:set-aside": { "L": texts } })]);
}

#[test]
fn an_upgrade_gives_each_item_with_an_invalid_numeric_key_a_valid_key() {
    let mut world = crate::world().at_schema(SCHEMA_CALLS);
    let table = create(&mut world);
    for id in ["one", "two"] {
        done(&mut world, "dynamodb:PutItem", json!({ "TableName": "jobs", "Item": { "id": { "N": id } } }));
    }
    let world = &mut world.at_schema(SCHEMA_KEPT_DATA);
    ask_as_controller(world, "dynamodb:AdoptTable", &json!({ "TableName": "jobs" })).unwrap();
    for (id, substitute) in [("one", "-9000000000000000"), ("two", "-9000000000000001")] {
        let original = json!({ "id": { "N": id } }).to_string();
        let expected = json!({ "id": { "N": substitute }, "drydock:set-aside": { "L": [{ "S": original }] } });
        let key = table.layout.key_of(&expected).unwrap();
        let item = store::item(&world.state, &world.scope, &table.table_id, &key).unwrap();
        assert_eq!(item.json.parse::<Value>().unwrap(), expected);
    }
}

#[test]
fn each_part_of_a_request_needs_its_own_permission() {
    let statement = |text: &str| ("ExecuteStatement", json!({ "Statement": text }));
    let parts = json!([{ "ConditionCheck": { "TableName": "a" } }, { "Update": { "TableName": "arn:table/b" } }]);
    for ((operation, request), expected) in [
        (("Query", json!({ "TableName": "a", "IndexName": "i" })), "Query a/index/i"),
        (("BatchGetItem", json!({ "RequestItems": { "a": {}, "b": {} } })), "BatchGetItem a, BatchGetItem b"),
        (("TransactWriteItems", json!({ "TransactItems": parts })), "ConditionCheckItem a, UpdateItem b"),
        (statement(r#"select "from", é /* from x */ from "a.b"."i""#), "PartiQLSelect a.b/index/i"),
        (statement("-- SELECT\nDELETE FROM a WHERE id = 'FROM b'"), "PartiQLDelete a"),
        (statement("UPDATE a SET x = 1"), "PartiQLUpdate a"),
        (statement("INSERT INTO \"a"), ""),
    ] {
        let shown = |access: &access::Access<'_>| {
            format!("{} {}", access.action, access.resource(&drydock_world::scope()).split_once('/').unwrap().1)
        };
        assert_eq!(access::of(operation, &request).iter().map(shown).collect::<Vec<_>>().join(", "), expected);
    }
}

#[test]
fn the_engine_gets_requests_about_items_with_only_their_tables_renamed() {
    assert_eq!(["Query", "PutItem", "CreateTable", "Unknown"].map(access::is_about_items), [true, true, false, false]);
    let request_for = |table: &str| {
        json!({
            "RequestItems": { table: [] }, "Statements": [{ "Statement": format!("SELECT a FROM \"{table}\"") }],
            "TransactItems": [{ "Put": { "TableName": table, "Item": { "TableName": "a" } } }],
        })
    };
    let mut request = request_for("a");
    access::rename_tables(&mut request, &str::to_uppercase);
    assert_eq!(request, request_for("A"));
    let accesses = access::of("BatchWriteItem", &request);
    assert_eq!(Vec::from_iter(accesses.iter().map(access::Access::is_select)), [false, false, true]);
    assert_eq!(accesses[1].keys, Some(vec![&json!({ "TableName": "a" })]));
}

#[test]
fn an_item_expires_as_soon_as_its_second_has_passed_unless_that_was_five_years_ago() {
    const YEAR: u64 = 365 * 86_400;
    let world = &mut crate::world();
    world.now = 50 * YEAR * 1_000;
    let table = create(world);
    set_ttl(world, true);
    insert(world, &table, &[job(1, 50 * YEAR), job(2, 45 * YEAR + 1), job(3, 44 * YEAR)]).unwrap();
    assert_eq!([0, 1].map(|seconds| count_after(world, &table, seconds)), [2, 1]);
}

#[test]
fn the_size_of_a_table_counts_each_type_by_the_rules_of_aws() {
    for (value, bytes) in [
        (json!({ "S": "née" }), 4),
        (json!({ "N": "0012.34500" }), 4),
        (json!({ "B": "AAAAAAAAAA==" }), 7),
        (json!({ "BOOL": true }), 1),
        (json!({ "SS": ["ab", "cde"] }), 5),
        (json!({ "L": [{ "S": "abc" }, { "NULL": true }] }), 9),
        (json!({ "M": { "a": { "S": "bc" }, "d": { "L": [] } } }), 12),
    ] {
        let world = &mut crate::world();
        let table = create(world);
        insert(world, &table, &[json!({ "id": { "N": "1" }, "v": value })]).unwrap();
        let description = done(world, "dynamodb:DescribeTable", json!({ "TableName": "jobs" }));
        // The key and the two names take five bytes.
        assert_eq!(description["Table"]["TableSizeBytes"], 5 + bytes, "{value}");
        assert_eq!(description["Table"]["ItemCount"], 1);
    }
}

#[test]
fn a_commit_that_has_read_a_whole_table_is_outdated_by_any_write() {
    let world = &mut crate::world();
    let table = create(world);
    let scan = TableCommit { id: table.table_id.clone(), version: Some(0), ..TableCommit::default() };
    let commit = Commit { tables: [("jobs".to_owned(), scan)].into(), ..Commit::default() };
    assert!(!commit.has_effect());
    assert!(commit.is_current(&world.state, &world.scope, world.now));
    insert(world, &table, &[job(1, 0)]).unwrap();
    assert!(!commit.is_current(&world.state, &world.scope, world.now));
}

#[test]
fn the_token_of_a_transaction_is_taken_for_ten_minutes() {
    let world = &mut crate::world();
    let transact = |world: &mut World, token: &str| {
        let commit = Commit { token: Some((token.to_owned(), "digest".to_owned())), ..Commit::default() };
        assert!(commit.has_effect());
        ask_as_controller(world, "dynamodb:CommitItems", &json!(commit))
    };
    transact(world, "first").unwrap();
    world.now += 599_999;
    transact(world, "second").unwrap();
    assert_eq!(token_digest(&world.state, &world.scope, "first", world.now).unwrap(), "digest");
    crate::assert_refusal(transact(world, "first"), "TransactionConflict");
    world.now += 1;
    transact(world, "first").unwrap();
}

#[test]
fn an_empty_table_of_a_release_takes_no_commit_before_its_stream_has_begun() {
    let world = &mut crate::world().at_schema(SCHEMA_STRICTER);
    let table = create(world);
    world.schema = SCHEMA_KEPT_DATA;
    assert!(adoption::is_needed(&world.state, &world.scope, &table));
    crate::assert_refusal(insert(world, &table, &[job(1, 0)]), "TransactionConflict");
    world.run_timers();
    insert(world, &table, &[job(1, 0)]).unwrap();
}
