//! A restored cluster repeats no sequence number, and readers pass the numbers that it has skipped.

use drydock_world::{World, done, text};
use serde_json::json;

use super::{HOUR_MS, keys, read, read_from, set_clock, split};
use crate::stream_triggers::{drain, mapped, put};

fn restored(backup: &World, hours_later: u64) -> World {
    let mut world = backup.clone();
    let now = world.now + hours_later * HOUR_MS;
    world.state.skip_lost_numbers(now).unwrap();
    set_clock(&mut world, now);
    world
}

#[test]
fn a_checkpoint_of_the_lost_cluster_precedes_all_new_records() {
    let (backup, uuid) = &mapped("a", json!({}));
    // The lost cluster may itself have come from this backup.
    for mut lost in [backup.clone(), restored(backup, 1)] {
        put(&mut lost, "bc");
        let checkpoint = text(&read(&mut lost), "/Records/2/SequenceNumber");
        let world = &mut restored(backup, 2);
        assert!(world.state.applied_index() > lost.state.applied_index());
        put(world, "de");
        world.now += 1_000;
        put(world, "f");
        let after = json!({ "ShardIteratorType": "AFTER_SEQUENCE_NUMBER", "StartingSequenceNumber": checkpoint });
        assert_eq!(keys(read_from(world, after)), "def");
        let at = json!({ "ShardIteratorType": "AT_TIMESTAMP", "Timestamp": world.now / 1_000 });
        assert_eq!(keys(read_from(world, at)), "f");
        assert_eq!(drain(world, uuid), ["adef"]);
    }
}

#[test]
fn a_shard_that_ends_with_skipped_numbers_leads_to_its_children() {
    let (backup, uuid) = &mut mapped("a", json!({}));
    drain(backup, uuid);
    let world = &mut restored(backup, 1);
    split(world);
    put(world, "b");
    assert_eq!(read(world).get("NextShardIterator"), None);
    assert_eq!(drain(world, uuid), ["b"]);
}

#[test]
fn a_fifo_queue_goes_on_with_higher_numbers_and_in_order() {
    let send = |world: &mut World, body: &str| {
        let message =
            json!({ "QueueUrl": "q.fifo", "MessageBody": body, "MessageGroupId": "g", "MessageDeduplicationId": body });
        text(&done(world, "sqs:SendMessage", message), "/SequenceNumber")
    };
    let lost = &mut crate::world();
    // The year 2096, since the size of the numbers follows the date.
    lost.now = 4_000_000_000_000;
    done(lost, "sqs:CreateQueue", json!({ "QueueName": "q.fifo", "Attributes": { "FifoQueue": "true" } }));
    send(lost, "a");
    let world = &mut restored(lost, 1);
    assert!(send(lost, "b") < send(world, "c"));
    let received = done(world, "sqs:ReceiveMessage", json!({ "QueueUrl": "q.fifo", "MaxNumberOfMessages": 10 }));
    assert_eq!([text(&received, "/Messages/0/Body"), text(&received, "/Messages/1/Body")], ["a", "c"]);
}

#[test]
fn the_index_skips_a_thousand_entries_for_each_millisecond_and_at_least_a_second() {
    let (mut backup, _) = mapped("a", json!({}));
    set_clock(&mut backup, HOUR_MS);
    for (now, skipped) in [(0, 1_000_000), (HOUR_MS + 5_000, 5_000_000)] {
        let mut state = backup.state.clone();
        state.skip_lost_numbers(now).unwrap();
        assert_eq!(state.applied_index() - backup.state.applied_index(), skipped);
    }
}
