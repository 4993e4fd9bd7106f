//! How many proposals a replica wants for its next batch.

use drydock_consensus::config::FULL_BATCH_PROPOSALS;
use drydock_consensus::{Config, RaftId};

use super::timing::idle;
use super::world::World;

fn wanted(world: &World, id: RaftId) -> Option<usize> {
    world.replicas[&id].core.as_ref().unwrap().proposals_wanted()
}

fn propose_together(world: &mut World, leader: RaftId, count: usize) {
    world.pause(leader, 1);
    for _ in 0..count {
        world.propose(leader);
    }
    world.run(10);
}

#[test]
fn a_second_batch_is_as_large_as_the_first_and_a_third_waits_for_a_commit() {
    for (first, second) in [(1, 1), (20, 20), (FULL_BATCH_PROPOSALS + 1, FULL_BATCH_PROPOSALS)] {
        let (mut world, leader, _) = idle(1, Config::default());
        assert_eq!(wanted(&world, leader), Some(1));
        world.mute(&[leader]);
        propose_together(&mut world, leader, first);
        assert_eq!(wanted(&world, leader), Some(second));
        propose_together(&mut world, leader, second);
        assert_eq!(wanted(&world, leader), None);
        world.heal();
        world.run_until(1_000, "both batches are committed", World::converged);
        assert_eq!(world.acknowledged, (first + second) as u64);
        assert_eq!(wanted(&world, leader), Some(1));
    }
}

#[test]
fn a_deposed_leader_takes_each_proposal_at_once_to_refuse_it() {
    let (mut world, leader, _) = idle(1, Config::default());
    world.partition(&[leader]);
    propose_together(&mut world, leader, 20);
    world.run(2_000);
    assert_eq!(wanted(&world, leader), Some(1));
}
