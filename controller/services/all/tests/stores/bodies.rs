//! Records in pages, and states whose bodies are in a store.

mod damage;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use drydock_kit::shards::ShardRecord;
use drydock_state::State;
use drydock_state::bodies::{BodyStore, MOVE_BYTES, Place};
use drydock_storage::dynamodb::store::TableItem;
use drydock_world::{World, ask_as_controller, done, text};
use serde_json::json;

use super::{DAY_MS, HOUR_MS, create_stream, keys, read, read_from, run_for, set_clock};

#[derive(Debug, Default)]
struct Shelf {
    #[allow(clippy::disallowed_types, reason = "it stands for a disk")]
    bodies: std::sync::Mutex<BTreeMap<u64, Vec<u8>>>,
    last_id: AtomicUsize,
    reads: AtomicUsize,
    largest_write: AtomicUsize,
    is_full: AtomicBool,
}

impl BodyStore for Shelf {
    fn write(&self, bodies: &[&[u8]]) -> Option<Vec<Place>> {
        self.largest_write.fetch_max(bodies.iter().map(|body| body.len()).sum(), Relaxed);
        let store = |body: &&[u8]| {
            let id = self.last_id.fetch_add(1, Relaxed) as u64;
            self.bodies.lock().unwrap().insert(id, body.to_vec());
            Place { id, size: body.len().try_into().unwrap(), checksum: 7 }
        };
        (!self.is_full.load(Relaxed)).then(|| bodies.iter().map(store).collect())
    }

    fn read(&self, place: Place) -> Option<Vec<u8>> {
        self.reads.fetch_add(1, Relaxed);
        self.bodies.lock().unwrap().get(&place.id).filter(|_| place.checksum == 7).cloned()
    }

    fn release(&self, place: Place) {
        self.bodies.lock().unwrap().remove(&place.id);
    }
}

fn shelf() -> (Arc<Shelf>, Arc<dyn BodyStore>) {
    let shelf = Arc::new(Shelf::default());
    (Arc::clone(&shelf), shelf)
}

fn move_all(world: &mut World, store: &Arc<dyn BodyStore>) {
    let moved = world.state.begin_move().write_to(store);
    world.state.end_move(moved);
}

/// Puts a record for each letter, a minute apart. Four of them fill a page.
fn put(world: &mut World, letters: &str) {
    for letter in letters.chars() {
        world.now += 60_000;
        done(
            world,
            "kinesis:PutRecord",
            json!({ "StreamName": "s", "PartitionKey": letter, "Data": "AAAA".repeat(6_000) }),
        );
    }
}

fn put_item(world: &mut World, key: &str, expires_in_s: Option<u64>, bytes: usize) {
    let id = text(&done(world, "dynamodb:DescribeTable", json!({ "TableName": "orders" })), "/Table/TableId");
    let mut item = json!({ "id": { "S": key }, "data": { "S": "x".repeat(bytes) } });
    if let Some(seconds) = expires_in_s {
        item["due"] = json!({ "N": (world.now / 1_000 + seconds).to_string() });
    }
    let write = json!([json!([key]).to_string(), { "attributes": item.to_string(), "size": bytes }]);
    let commit = json!({ "tables": { "orders": { "id": id, "read": {}, "writes": [write] } }, "response": {} });
    ask_as_controller(world, "dynamodb:CommitItems", &commit).unwrap();
}

/// The stream `s` with ten records, and a table with three items, one of which expires in an hour.
fn filled() -> World {
    let mut world = World::with(drydock_services::ALL.0);
    create_stream(&mut world, "s", 1);
    put(&mut world, "abcdefghij");
    let table = json!({
        "TableName": "orders", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
    });
    done(&mut world, "dynamodb:CreateTable", table);
    let expiry =
        json!({ "TableName": "orders", "TimeToLiveSpecification": { "AttributeName": "due", "Enabled": true } });
    done(&mut world, "dynamodb:UpdateTimeToLive", expiry);
    // The first two names differ inside a character.
    for (key, expires_in_s) in [("ä", None), ("ö", Some(3_600)), ("z", None)] {
        put_item(&mut world, key, expires_in_s, 100);
    }
    world
}

fn import(store: &Arc<dyn BodyStore>, mut chunks: impl Iterator<Item = Vec<u8>>) -> State {
    State::import_into(Arc::clone(store), &drydock_services::ALL, &mut chunks).unwrap()
}

#[test]
fn records_in_pages_are_found_and_expire_one_by_one() {
    let world = &mut filled();
    let documents = |world: &World| world.state.count_documents::<ShardRecord>(&world.scope, "");
    assert_eq!(documents(world), 4);
    let all = read(world);
    assert_eq!(keys(all.clone()), "abcdefghij");
    for (at, record) in all["Records"].as_array().unwrap().iter().enumerate() {
        let by_number =
            json!({ "ShardIteratorType": "AT_SEQUENCE_NUMBER", "StartingSequenceNumber": record["SequenceNumber"] });
        let by_time =
            json!({ "ShardIteratorType": "AT_TIMESTAMP", "Timestamp": record["ApproximateArrivalTimestamp"] });
        assert_eq!([by_number, by_time].map(|start| keys(read_from(world, start))), [&"abcdefghij"[at..]; 2]);
    }

    run_for(world, DAY_MS - 8 * 60_000);
    assert_eq!((keys(read(world)), documents(world)), ("cdefghij".to_owned(), 4));
    run_for(world, 7 * 60_000);
    assert_eq!((keys(read(world)), documents(world)), ("j".to_owned(), 1));
    put(world, "kl");
    assert_eq!((keys(read(world)), documents(world)), ("kl".to_owned(), 1));
}

#[test]
fn a_replica_that_moves_its_bodies_stays_equal_to_one_that_does_not() {
    let (shelf, store) = shelf();
    let [mut moving, mut plain] = [filled(), filled()];
    let steps: [fn(&mut World); 7] = [
        |world| put(world, "klm"),
        |world| put_item(world, "ä", Some(60), 200),
        |world| set_clock(world, world.now + DAY_MS),
        |world| set_clock(world, 1_200_000),
        |world| run_for(world, DAY_MS + 2 * HOUR_MS),
        |world| drop(done(world, "dynamodb:DeleteTable", json!({ "TableName": "orders" }))),
        |world| run_for(world, HOUR_MS),
    ];
    for step in steps {
        move_all(&mut moving, &store);
        assert_eq!(moving.state.unmoved_bytes(), 0);
        step(&mut moving);
        step(&mut plain);
        assert_eq!(moving.state.digest(), plain.state.digest());
        assert!(moving.state.export().eq(plain.state.export()));
        assert_eq!(moving.state.all_documents().changed_since(&plain.state.all_documents()).count(), 0);
    }
    assert_eq!(shelf.bodies.lock().unwrap().len(), 0);
}

#[test]
fn a_document_that_changes_during_its_move_keeps_its_new_body() {
    let (shelf, store) = shelf();
    let mut world = filled();
    let moved = world.state.begin_move().write_to(&store);
    assert!(moved.is_complete());
    put_item(&mut world, "z", None, 5_000);
    let digest = world.state.digest();
    world.state.end_move(moved);
    assert_eq!(world.state.digest(), digest);
    assert!((5_000..5_200).contains(&world.state.unmoved_bytes()));
    assert_eq!((world.state.stored_bodies().count(), shelf.bodies.lock().unwrap().len()), (6, 6));
}

#[test]
fn a_restart_and_the_deletion_of_a_stream_read_only_the_items_that_expire() {
    let (shelf, store) = shelf();
    let mut world = filled();
    move_all(&mut world, &store);
    let before = world.state.clone();
    let chunks: Vec<Vec<u8>> = before.export_locally().collect();
    assert!(chunks.concat().len() < 5_000);
    assert!(State::import(&chunks).unwrap_err().to_string().contains("only the controller that wrote it"));

    world.state = import(&store, chunks.into_iter());
    let tomorrow = world.now + DAY_MS;
    set_clock(&mut world, tomorrow);
    assert_eq!(shelf.reads.load(Relaxed), 1);
    assert_eq!(keys(read(&mut world)), "abcdefghij");
    shelf.reads.store(0, Relaxed);
    done(&mut world, "kinesis:DeleteStream", json!({ "StreamName": "s" }));
    assert_eq!(shelf.reads.load(Relaxed), 0);
    run_for(&mut world, HOUR_MS);
    assert_eq!(world.state.count_documents::<TableItem>(&world.scope, ""), 2);
}

#[test]
fn a_large_import_goes_to_the_store_in_parts_or_stays_in_memory_if_that_is_full() {
    let mut world = filled();
    (0..40).for_each(|number| put_item(&mut world, &number.to_string(), None, 300_000));
    for is_full in [false, true] {
        let (shelf, store) = shelf();
        shelf.is_full.store(is_full, Relaxed);
        let imported = import(&store, world.state.export());
        assert_eq!(imported.digest(), world.state.digest());
        assert_eq!(imported.unmoved_bytes() < MOVE_BYTES, !is_full);
        assert_eq!(world.state.begin_move().write_to(&store).is_complete(), !is_full);
        assert!((2 * MOVE_BYTES..3 * MOVE_BYTES).contains(&shelf.largest_write.load(Relaxed)));
    }

    let mut chunks: Vec<Vec<u8>> = world.state.export().collect();
    State::verify(&drydock_services::ALL, &mut chunks.iter().cloned()).unwrap();
    *chunks[5].iter_mut().rfind(|byte| **byte == b'x').unwrap() = b'y';
    State::verify(&drydock_services::ALL, &mut chunks.into_iter()).unwrap_err();
}
