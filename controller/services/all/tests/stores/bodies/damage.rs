//! Bodies that a store can't read: they change no result, and are mended or given up.

use std::assert_matches;
use std::sync::Arc;

use drydock_state::containment::{self, Batch};
use drydock_state::damage::{DAMAGE, reading};
use drydock_state::row::DocumentRow;
use drydock_state::{Halt, State};
use drydock_storage::dynamodb::definition::Layout;
use drydock_storage::dynamodb::store::TableItem;
use drydock_world::{World, ask, done, text};
use serde_json::json;

use super::super::{DAY_MS, FIRST_SHARD, HOUR_MS, keys, problem, problems, read, read_from, run_for, set_clock};
use super::{Shelf, filled, import, move_all, put, put_item, shelf};

/// [`filled`], with all bodies on a shelf.
fn stored() -> (World, Arc<Shelf>) {
    let (shelf, store) = shelf();
    let mut world = filled();
    move_all(&mut world, &store);
    (world, shelf)
}

/// Damages a stored document. They are the items `z`, `ä` and `ö`, the pages `abcd` and `efgh`, and the records `i` and `j`.
fn damage(world: &World, shelf: &Shelf, number: usize) -> Arc<DocumentRow> {
    let row = Arc::clone(world.state.stored_documents().nth(number).unwrap());
    shelf.bodies.lock().unwrap().remove(&row.body.place().unwrap().id);
    row
}

fn lose(world: &mut World, shelf: &Shelf, number: usize) {
    let row = damage(world, shelf, number);
    world.state.give_up(&row);
}

/// The entries of a course that needs every stored body, and the state at its end.
fn course() -> (Vec<Vec<u8>>, State) {
    let mut world = filled();
    world.log.clear();
    put_item(&mut world, "z", Some(60), 200);
    put(&mut world, "klm");
    let earlier = world.now - 60_000;
    set_clock(&mut world, earlier);
    run_for(&mut world, DAY_MS + 2 * HOUR_MS);
    done(&mut world, "dynamodb:DeleteTable", json!({ "TableName": "orders" }));
    run_for(&mut world, HOUR_MS);
    (world.log, world.state)
}

/// Applies entries, and has `repair` deal with each damaged document.
fn replay(world: &mut World, entries: &[Vec<u8>], mut repair: impl FnMut(&mut State, &DocumentRow)) {
    let mut batch = Batch::after(&world.state);
    for entry in entries {
        let (index, digest) = (world.state.applied_index() + 1, world.state.digest());
        while let Err(halt) = batch.apply(&mut world.state, index, world.term, entry) {
            let Halt::Damaged { key, .. } = halt else { panic!("{halt}") };
            assert_eq!((world.state.applied_index(), world.state.digest()), (index - 1, digest));
            let row = Arc::clone(world.state.document_row(&key).unwrap());
            repair(&mut world.state, &row);
            batch = Batch::after(&world.state);
        }
    }
}

#[test]
fn a_replica_that_mends_its_bodies_ends_with_the_state_of_the_others() {
    let (entries, expected) = course();
    let peer = filled().state;
    for number in 0..7 {
        let (mut world, shelf) = stored();
        damage(&world, &shelf, number);
        let mut repairs = 0;
        replay(&mut world, &entries, |state, row| {
            let body = peer.document_row(&row.key).unwrap().body.read().unwrap();
            assert_eq!(row.with_copy(&body[1..]), None);
            state.mend(&row.with_copy(&body).unwrap());
            repairs += 1;
        });
        assert_eq!(repairs, 1, "document {number}");
        assert!(world.state.export().eq(expected.export()), "document {number}");
    }
}

#[test]
fn a_replica_that_gives_a_body_up_applies_every_entry_and_frees_all_space() {
    let (entries, _) = course();
    for number in 0..7 {
        let (mut world, shelf) = stored();
        damage(&world, &shelf, number);
        replay(&mut world, &entries, State::give_up);
        world.now = world.state.now();
        run_for(&mut world, DAY_MS + HOUR_MS);
        assert_eq!(world.state.count_documents::<TableItem>(&world.scope, ""), 0, "document {number}");
        assert_eq!(
            (keys(read(&mut world)), world.state.lost_documents().len()),
            (String::new(), 0),
            "document {number}"
        );
    }
}

#[test]
fn damage_is_never_taken_for_an_absent_document_or_for_a_defect() {
    let (world, shelf) = stored();
    let row = damage(&world, &shelf, 0);
    let contained = || containment::catch(|| world.state.documents::<TableItem>(&world.scope, "")).is_ok();
    assert_eq!(reading(contained).unwrap_err().0, row.key);
    assert_eq!(reading(|| world.state.export().count()).unwrap_err().0, row.key);
}

#[test]
fn no_entry_is_applied_while_the_expiry_of_a_damaged_item_is_unknown() {
    let (entries, expected) = course();
    let (mut world, shelf) = stored();
    let row = damage(&world, &shelf, 2);
    let before = world.state.clone();
    world.state = import(&(Arc::clone(&shelf) as _), before.export_locally());
    let result = world.state.clone().apply_bytes(before.applied_index() + 1, world.term, &entries[0]);
    assert_matches!(result, Err(Halt::Damaged { key, .. }) if key == row.key);

    let peer = filled().state;
    let copy = row.with_copy(&peer.document_row(&row.key).unwrap().body.read().unwrap()).unwrap();
    replay(&mut world, &entries, |state, _| state.mend(&copy));
    assert_eq!(world.state.digest(), expected.digest());
}

#[test]
fn a_lost_item_is_named_until_it_is_replaced_and_travels_in_snapshots() {
    let (mut world, shelf) = stored();
    let digest = world.state.digest();
    lose(&mut world, &shelf, 2);
    assert_eq!(world.state.digest(), digest);
    State::verify(&drydock_services::ALL, &mut world.state.export()).unwrap();
    let mut peer = filled();
    peer.state = world.reimported();
    let local = import(&(Arc::clone(&shelf) as _), world.state.export_locally());
    assert!(local.export().eq(peer.state.export()));

    for world in [&mut world, &mut peer] {
        run_for(world, 2 * HOUR_MS);
        assert!(problem(world, DAMAGE, r#"the item {"id":{"S":"ö"}} of the table orders"#).is_fault);
        put_item(world, "ö", None, 10);
        run_for(world, HOUR_MS);
        assert_eq!(
            (problems(world, DAMAGE), world.state.count_documents::<TableItem>(&world.scope, "")),
            (Vec::new(), 3)
        );
    }
    assert_eq!(world.state.digest(), peer.state.digest());
}

#[test]
fn a_reader_gets_an_error_at_lost_records_and_can_go_on_after_them() {
    for (number, before, after) in [(4, "abcd", "ijklm"), (5, "abcdefgh", "jklm")] {
        let (mut world, shelf) = stored();
        lose(&mut world, &shelf, number);
        let world = &mut world;
        put(world, "klm");
        let page = read(world);
        let error = ask(world, "kinesis:GetRecords", &json!({ "ShardIterator": text(&page, "/NextShardIterator") }))
            .unwrap_err();
        assert_eq!(keys(page), before);
        let last_lost = error.split(' ').find(|word| word.starts_with("49")).unwrap();
        assert!(problem(world, "loss", &format!("{last_lost} in {FIRST_SHARD}")).is_fault);
        let start = json!({ "ShardIteratorType": "AFTER_SEQUENCE_NUMBER", "StartingSequenceNumber": last_lost });
        assert_eq!(keys(read_from(world, start)), after);

        run_for(world, DAY_MS + HOUR_MS);
        assert_eq!((keys(read(world)), problems(world, "loss")), (String::new(), Vec::new()));
    }
}

#[test]
fn the_key_of_a_lost_item_is_named_as_a_client_would_write_it() {
    let numbers = ["0", "3", "12", "1200", "-1.25", "0.5", "-0.0012"].map(|number| ("N", number));
    for (kind, text) in numbers.into_iter().chain([("S", "1e2"), ("B", "AA=="), ("B", "AAE="), ("B", "AAEC")]) {
        let table = json!({
            "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
            "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": kind }],
        });
        let layout: Layout = serde_json::from_value(table).unwrap();
        let key = json!({ "id": { kind: text } });
        assert_eq!(layout.attributes_of(&layout.key_of(&key).unwrap()), key);
    }
}
