//! Snapshots: what is written is read, whole or not at all.

use drydock_proto::state::{Chunk, chunk};
use drydock_state::command::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use drydock_state::{CHECKPOINT_EVERY, Command, ImportError, Outcome, State};
use drydock_world::World;
use drydock_world::script::step;
use prost::Message as _;

fn filled() -> World {
    let mut world = World::default();
    world.cluster("default");
    for line in ["register web cpu=1 memory=6", "join a", "join b", "service web td=web desired=9"] {
        step(&mut world, line);
    }
    for at in 0..200 {
        step(&mut world, if at % 2 == 0 { "run web on=a token=T" } else { "plan create web on=b" });
    }
    world
}

#[test]
fn a_damaged_snapshot_is_refused() {
    let world = filled();
    let chunks: Vec<Vec<u8>> = world.state.export().collect();
    assert_eq!(State::import(&chunks).unwrap(), world.state);
    let refused = |chunks: &[Vec<u8>]| State::import(chunks).unwrap_err();
    assert!(matches!(refused(&[]), ImportError::Incomplete(_)));
    assert!(matches!(refused(&chunks[1..]), ImportError::Incomplete(_)));
    assert!(matches!(refused(&chunks[..chunks.len() - 1]), ImportError::Incomplete(_)));
    assert!(matches!(refused(&[&chunks[..], &chunks[..1]].concat()), ImportError::Incomplete(_)));
    // A byte of a row that isn't its framing: the rows can still be read, and their digest tells.
    let mut damaged = chunks.clone();
    let at = damaged[1].windows(7).position(|bytes| bytes == b"busybox").unwrap();
    damaged[1][at] = b'c';
    assert!(matches!(refused(&damaged), ImportError::Digest { .. }));
    let mut cut = chunks;
    cut[1].pop();
    assert!(matches!(refused(&cut), ImportError::Unreadable { chunk: 1, .. }));
}

#[test]
fn very_many_tasks_come_back_with_all_that_they_are_found_by() {
    let mut world = filled();
    for line in ["join c cpu=9999 memory=99999", "join d cpu=9999 memory=99999"] {
        step(&mut world, line);
    }
    // Several of a kind follow each other, and several of one instance: they are filed together.
    for at in 0..12_000 {
        step(&mut world, if at % 10 < 5 { "run web on=c" } else { "plan create web on=d" });
    }
    let chunks: Vec<Vec<u8>> = world.state.export().collect();
    assert!(chunks.len() > 4, "there are chunks with nothing but tasks: {}", chunks.len());
    assert_eq!(State::import(&chunks).unwrap(), world.state);
    // Without the chunk that has their definitions, the first of the others can't be read.
    let lacking = [&chunks[..1], &chunks[2..]].concat();
    assert!(matches!(State::import(&lacking).unwrap_err(), ImportError::Unreadable { chunk: 1, .. }));
}

#[test]
fn chunks_are_bounded() {
    let world = filled();
    let sizes: Vec<usize> = world.state.export().map(|chunk| chunk.len()).collect();
    assert!(sizes.iter().all(|size| *size < drydock_state::CHUNK_BYTES * 2), "{sizes:?}");
}

/// A state with an instance that has an `agentHash`, and the snapshot that release 0.3.0 would make of it.
#[allow(clippy::unwrap_used, reason = "a test")]
fn without_agent_hash(schema: u32) -> (World, Vec<Vec<u8>>) {
    let mut world = World::default().at_schema(schema);
    world.cluster("default");
    let request = r#"{"versionInfo": {"agentHash": "4023248"}, "totalResources": [
        {"name": "CPU", "type": "INTEGER", "integerValue": 1024}, {"name": "MEMORY", "type": "INTEGER", "integerValue": 1024}]}"#;
    world.apply(Command::RegisterContainerInstance(serde_json::from_str(request).unwrap()));
    let mut chunks: Vec<Vec<u8>> = world.state.export().collect();
    let mut chunk = Chunk::decode(&*chunks[1]).unwrap();
    let Some(chunk::Chunk::Rows(rows)) = &mut chunk.chunk else { panic!("{chunk:?}") };
    assert_eq!(rows.instances[0].agent_hash.take().as_deref(), Some("4023248"));
    chunks[1] = chunk.encode_to_vec();
    (world, chunks)
}

#[test]
fn a_replica_that_has_lost_an_agent_hash_is_compared_again_once_the_instance_is_gone() {
    let (mut leader, chunks) = without_agent_hash(SCHEMA_STRICTER);
    assert!(!State::import(leader.state.export()).unwrap().lacks_agent_hashes());
    let mut replica = leader.clone();
    replica.state = State::import(&chunks).unwrap();
    for (command, is_compared) in [(Command::NewEpoch, false), (Command::Reset, true)] {
        replica.state = State::import(replica.state.export()).unwrap();
        for world in [&mut leader, &mut replica] {
            world.apply(command.clone());
            (0..CHECKPOINT_EVERY).for_each(|_| drop(world.apply(Command::NewEpoch)));
        }
        let (index, digest) = leader.state.latest_checkpoint().unwrap();
        leader.apply(Command::Checkpoint { index, digest });
        assert_eq!(replica.apply(Command::Checkpoint { index, digest }), Outcome::Checked(is_compared));
        assert_eq!(replica.state.lacks_agent_hashes(), !is_compared);
    }
}

#[test]
fn a_wrong_digest_is_excused_only_where_a_release_may_have_lost_an_agent_hash() {
    let (_, chunks) = without_agent_hash(SCHEMA_KEPT_DATA);
    assert!(matches!(State::import(&chunks), Err(ImportError::Digest { .. })));

    let (mut world, old_chunks) = without_agent_hash(SCHEMA_STRICTER);
    step(&mut world, "join a");
    let mut chunks: Vec<Vec<u8>> = world.state.export().collect();
    let lacks_a_row = [&chunks[0], &old_chunks[1], &chunks[2]];
    assert!(matches!(State::import(lacks_a_row), Err(ImportError::Digest { .. })));
    let at = chunks[1].windows(7).position(|bytes| bytes == b"4023248").unwrap();
    chunks[1][at] = b'5';
    assert!(matches!(State::import(&chunks), Err(ImportError::Digest { .. })));
}

#[test]
fn a_replica_remembers_its_latest_checkpoints_even_if_an_instance_never_had_an_agent_hash() {
    let (mut world, _) = without_agent_hash(SCHEMA_STRICTER);
    let request = r#"{"totalResources": [
        {"name": "CPU", "type": "INTEGER", "integerValue": 1024}, {"name": "MEMORY", "type": "INTEGER", "integerValue": 1024}]}"#;
    world.apply(Command::RegisterContainerInstance(serde_json::from_str(request).unwrap()));
    let mut checkpoints = Vec::new();
    for _ in 0..=drydock_state::CHECKPOINTS_MAX {
        (0..CHECKPOINT_EVERY).for_each(|_| drop(world.apply(Command::NewEpoch)));
        checkpoints.push(world.state.latest_checkpoint().unwrap());
    }
    for ((index, digest), is_remembered) in checkpoints.into_iter().zip([false, true]) {
        assert_eq!(world.apply(Command::Checkpoint { index, digest }), Outcome::Checked(is_remembered));
    }
}
