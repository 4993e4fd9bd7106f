//! The resource that fills a store pays for it. The tests raise the stores' counters, because really filling them would take too long.

use drydock_automation::proto::state::InvocationBacklog;
use drydock_kit::Origin::Aws;
use drydock_kit::proto::state::{OutboxUsage, ShardUsage};
use drydock_kit::shares::{Budget, largest};
use drydock_kit::{Apply, Call, Document, Outcome, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, Service, outbox, shards};
use drydock_lambda::proto::state::LambdaBacklog;
use drydock_state::{Answer, Command};
use drydock_storage::proto::state::{TableContents, TableUsage};
use drydock_world::{World, ask, ask_as_controller, done, text};
use serde_json::{Value, json};

use super::{HOUR_MS, create_stream, problem, problems};
use crate::callers::{add_function, arn};

const MIB: u64 = 1 << 20;

static COUNTERS: Service = Service {
    internal: &[
        (ShardUsage::KIND, store::<ShardUsage>),
        (shards::Shard::KIND, store::<shards::Shard>),
        (TableUsage::KIND, store::<TableUsage>),
        (TableContents::KIND, store::<TableContents>),
        (LambdaBacklog::KIND, store::<LambdaBacklog>),
        (InvocationBacklog::KIND, store::<InvocationBacklog>),
        (OutboxUsage::KIND, store::<OutboxUsage>),
        ("deliver", deliver),
    ],
    ..Service::new(&[], &[], |_| SCHEMA_KEPT_DATA)
};

fn store<D: Document>(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let (name, body): (String, Vec<u8>) = serde_json::from_slice(request).unwrap();
    apply.put_document(apply.scope, &name, &D::decode(&*body).unwrap());
    Ok(Outcome::Done)
}

/// Adds a mebibyte to the outbox.
fn deliver(apply: &mut Apply<'_>, owner: &[u8]) -> Answer {
    let owner = str::from_utf8(owner).unwrap();
    if !outbox::has_room_for(apply, &[owner], MIB) {
        return Err(drydock_kit::refused(Aws, "Full", "").into());
    }
    outbox::add(apply, owner, outbox::HttpDelivery { body: "x".repeat(1 << 20), ..Default::default() });
    Ok(Outcome::Done)
}

fn set<D: Document>(world: &mut World, name: &str, document: D) {
    let request = serde_json::to_vec(&(name, document.encode_to_vec())).unwrap();
    world.apply(Command::Call(Call { operation: D::KIND.to_owned(), request }));
}

fn world(schema: u32) -> World {
    World::with(&[drydock_services::ALL.0, &[&COUNTERS]].concat()).at_schema(schema)
}

#[test]
fn an_owner_may_hold_as_much_of_the_reserve_as_it_leaves() {
    let budget = Budget { limit: 100 };
    for (own, total, is_admitted) in [(100, 100, true), (101, 101, false), (15, 110, true), (16, 110, false)] {
        assert_eq!(budget.admits(SCHEMA_FAIR_STORES, own, total), is_admitted, "{own} of {total}");
    }
    assert!(budget.is_crowded(75) && !budget.is_crowded(74));
    assert_eq!(largest([('a', 24), ('b', 25), ('c', 100)]), [('c', 100), ('b', 25)]);
}

#[test]
fn the_largest_stream_loses_its_oldest_records_although_another_has_the_largest_shard() {
    let put = |world: &mut World, stream: &str, shard: u128| {
        world.now += 1;
        let hash = ((shard << 126) + 9).to_string();
        let record = json!({ "StreamName": stream, "PartitionKey": "k", "ExplicitHashKey": hash, "Data": "AAAA".repeat(75_000) });
        done(world, "kinesis:PutRecord", record);
    };
    let lost = |world: &World, stream: &str| -> Vec<u64> {
        let shards = shards::list(&world.state, &world.scope, &arn("kinesis", &format!("stream/{stream}")));
        shards.iter().map(|shard| shard.oldest_position - shard.first_position).collect()
    };
    for (schema, of_quiet, of_busy, words) in [
        (SCHEMA_FAIR_STORES, [0], [1, 1, 1, 2], "stream/busy has lost 5 records early"),
        (SCHEMA_KEPT_DATA, [3], [0, 0, 0, 0], "stream/quiet has lost records early"),
    ] {
        let world = &mut world(schema);
        create_stream(world, "quiet", 1);
        create_stream(world, "busy", 4);
        (0..3).for_each(|_| put(world, "quiet", 0));
        for shard in [3, 2, 1, 0, 3, 2] {
            put(world, "busy", shard);
        }
        assert_eq!(problems(world, "limit"), []);
        world.now += HOUR_MS;
        set(world, "", ShardUsage { bytes: shards::bytes_max(schema), ..ShardUsage::default() });
        let warning = problems(world, "limit").remove(0);
        assert!(!warning.is_fault && warning.message.contains("stream/busy holds 1 MiB"), "{warning:?}");
        put(world, "busy", 1);
        assert_eq!(lost(world, "quiet"), of_quiet);
        assert_eq!(lost(world, "busy"), of_busy);
        assert!(problem(world, "loss", words).is_fault);
    }
}

#[test]
fn a_stream_of_young_records_is_refused_at_the_bound_and_leaves_the_reserve_to_others() {
    let world = &mut world(SCHEMA_FAIR_STORES);
    let limit = shards::bytes_max(SCHEMA_FAIR_STORES);
    let put = |world: &mut World, stream: &str| {
        let record = json!({ "PartitionKey": "k", "Data": "AAAA".repeat(100_000) });
        ask(world, "kinesis:PutRecords", &json!({ "StreamName": stream, "Records": [record] })).map(drop)
    };
    create_stream(world, "quiet", 1);
    create_stream(world, "busy", 1);
    (0..9).for_each(|_| put(world, "busy").unwrap());
    let busy = arn("kinesis", "stream/busy");
    let shard = shards::get(&world.state, &world.scope, &busy, 0).unwrap();
    set(world, &format!("{busy} {:010}", 0), shards::Shard { bytes: limit, ..shard });
    set(world, "", ShardUsage { bytes: limit, ..ShardUsage::default() });

    world.now += HOUR_MS - 1;
    let refusal = put(world, "busy").unwrap_err();
    assert!(refusal.starts_with("ProvisionedThroughputExceededException: Drydock keeps at most 3072 MiB"), "{refusal}");
    put(world, "quiet").unwrap();
    assert_eq!(problems(world, "loss"), []);
    world.now += 1;
    put(world, "busy").unwrap();
    problem(world, "loss", "stream/busy has lost 4 records early");
}

#[test]
fn a_full_store_refuses_every_writer_of_a_large_stream_and_drops_nothing() {
    let world = &mut world(drydock_state::command::SCHEMA);
    let limit = shards::bytes_max(world.schema);
    let put = |world: &mut World, stream: &str| {
        ask(world, "kinesis:PutRecord", &json!({ "StreamName": stream, "PartitionKey": "k", "Data": "AAAA" })).map(drop)
    };
    let fill = |world: &mut World, stream: &str| {
        let shard = shards::get(&world.state, &world.scope, stream, 0).unwrap();
        set(world, &format!("{stream} {:010}", 0), shards::Shard { bytes: limit, ..shard });
    };
    create_stream(world, "quiet", 1);
    create_stream(world, "busy", 1);
    put(world, "busy").unwrap();
    let commit = table(world, "orders", 0);
    let switch = |world: &mut World, specification: Value| {
        done(world, "dynamodb:UpdateTable", json!({ "TableName": "orders", "StreamSpecification": specification }))
    };
    let enabled = switch(world, json!({ "StreamEnabled": true, "StreamViewType": "NEW_IMAGE" }));
    let busy = arn("kinesis", "stream/busy");
    fill(world, &busy);
    fill(world, &text(&enabled, "/TableDescription/LatestStreamArn"));
    set(world, "", ShardUsage { bytes: limit, ..ShardUsage::default() });
    world.now += 2 * HOUR_MS;

    let of_table = ask_as_controller(world, "dynamodb:CommitItems", &commit).map(drop);
    for refusal in [put(world, "busy").unwrap_err(), of_table.unwrap_err()] {
        assert!(refusal.starts_with("ProvisionedThroughputExceededException: Drydock keeps at most"), "{refusal}");
    }
    put(world, "quiet").unwrap();
    let shard = shards::get(&world.state, &world.scope, &busy, 0).unwrap();
    assert_eq!((shard.oldest_position, problems(world, "loss")), (shard.first_position, Vec::new()));
    switch(world, json!({ "StreamEnabled": false }));
    ask_as_controller(world, "dynamodb:CommitItems", &commit).unwrap();
}

/// Creates a table that seems to hold this many bytes, and returns the commit of one more item.
fn table(world: &mut World, name: &str, size: u64) -> Value {
    let request = json!({
        "TableName": name, "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
    });
    let id = text(&done(world, "dynamodb:CreateTable", request), "/TableDescription/TableId");
    set(world, &id, TableContents { size, ..TableContents::default() });
    let write = json!([r#"["a"]"#, { "attributes": r#"{"id":{"S":"a"}}"#, "size": 3 }]);
    json!({ "tables": { name: { "id": id, "read": {}, "writes": [write] } }, "response": {} })
}

#[test]
fn a_full_table_is_named_and_leaves_room_for_the_others() {
    let world = &mut world(SCHEMA_KEPT_DATA);
    let large = table(world, "large", 190 * MIB);
    let small = table(world, "small", MIB);
    set(world, "", TableUsage { bytes: 192 * MIB - 1, tokens: 0 });
    assert_eq!(problems(world, "limit"), []);
    set(world, "", TableUsage { bytes: 192 * MIB, tokens: 0 });
    assert!(!problem(world, "limit", "The table large").is_fault);

    set(world, "", TableUsage { bytes: 256 * MIB, tokens: 0 });
    ask_as_controller(world, "dynamodb:CommitItems", &small).unwrap_err();
    world.schema = SCHEMA_FAIR_STORES;
    ask_as_controller(world, "dynamodb:CommitItems", &large).unwrap();

    let id = text(&large, "/tables/large/id");
    set(world, &id, TableContents { size: 3_000 * MIB, ..TableContents::default() });
    set(world, "", TableUsage { bytes: 3_072 * MIB, tokens: 0 });
    let mut large = large;
    large["tables"]["large"]["writes"][0][0] = json!(r#"["b"]"#);
    ask_as_controller(world, "dynamodb:CommitItems", &small).unwrap();
    assert!(ask_as_controller(world, "dynamodb:CommitItems", &large).unwrap_err().contains("smaller than large"));
    assert!(problem(world, "limit", "The table large").is_fault);

    // A write that needs no more space is accepted even when the reserve is used up.
    set(world, "", TableUsage { bytes: 3_840 * MIB, tokens: 0 });
    ask_as_controller(world, "dynamodb:CommitItems", &small).unwrap();
}

#[test]
fn only_the_function_with_the_backlog_is_throttled() {
    for (schema, owner, is_accepted) in
        [(SCHEMA_FAIR_STORES, "other", true), (SCHEMA_FAIR_STORES, "f", false), (SCHEMA_KEPT_DATA, "other", false)]
    {
        let world = &mut world(schema);
        add_function(world);
        for name in ["", owner] {
            set(world, name, LambdaBacklog { bytes: 64 * MIB, ..LambdaBacklog::default() });
        }
        let event = json!({ "FunctionName": "f", "InvocationType": "Event" });
        assert_eq!(ask(world, "lambda:Invoke", &event).is_ok(), is_accepted);
        problem(world, "limit", &format!("The function {owner} in"));
    }
}

#[test]
fn a_rule_without_a_backlog_is_invoked_beside_a_full_backlog() {
    for (schema, bytes, throttled) in
        [(SCHEMA_FAIR_STORES, 32 * MIB, 0), (SCHEMA_FAIR_STORES, 40 * MIB, 1), (SCHEMA_KEPT_DATA, 32 * MIB, 1)]
    {
        let world = &mut world(schema);
        done(world, "events:PutRule", json!({ "Name": "r", "EventPattern": r#"{"source":["shop"]}"# }));
        let target = json!({ "Id": "t", "Arn": arn("logs", "log-group:events") });
        done(world, "events:PutTargets", json!({ "Rule": "r", "Targets": [target] }));
        set(world, "", InvocationBacklog { bytes });
        done(
            world,
            "events:PutEvents",
            json!({ "Entries": [{ "Source": "shop", "DetailType": "order", "Detail": "{}" }] }),
        );
        assert_eq!(problems(world, "limit").len(), throttled);
    }
}

#[test]
fn each_endpoint_leaves_half_of_the_reserve_to_the_next() {
    let fill = |world: &mut World, owner: &str| {
        let call = Command::Call(Call { operation: "deliver".to_owned(), request: owner.into() });
        (0..20).take_while(|_| world.apply(call.clone()) == Outcome::Done).count()
    };
    let world = &mut world(SCHEMA_KEPT_DATA);
    set(world, "", OutboxUsage { bytes: outbox::BYTES_MAX, deliveries: 0 });
    assert_eq!(fill(world, "first"), 0);
    world.schema = SCHEMA_FAIR_STORES;
    assert_eq!(fill(world, "first"), 8);
    problem(world, "limit", "8 messages wait for the endpoint of first");
    assert_eq!(fill(world, "second"), 4);
}

#[test]
fn a_table_is_no_fault_while_the_reserve_has_room_for_it() {
    let world = &mut world(SCHEMA_FAIR_STORES);
    let mut small = table(world, "small", 380 * MIB);
    set(world, "", TableUsage { bytes: 3_072 * MIB, tokens: 0 });
    assert!(!problem(world, "limit", "The table small").is_fault);

    // A transaction may read a full table while it writes to another.
    let mut large = table(world, "large", 2_600 * MIB);
    large["tables"]["large"]["writes"] = json!([]);
    small["tables"]["large"] = large["tables"]["large"].take();
    ask_as_controller(world, "dynamodb:CommitItems", &small).unwrap();
}
