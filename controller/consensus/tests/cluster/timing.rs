//! Elections after a closed port, the pace of heartbeats, and the ticks that an idle replica may sleep through.

use drydock_consensus::core::Input;
use drydock_consensus::{Config, RaftId};

use super::seeds;
use super::world::{Faults, World};

/// An idle cluster, with its leader and a follower.
pub fn idle(seed: u64, config: Config) -> (World, RaftId, RaftId) {
    let mut world = World::new(seed, 3, 0, config, Faults::none());
    world.run_until(5_000, "a leader", |world| world.leader().is_some());
    world.run(1_000);
    let leader = world.leader().unwrap();
    (world, leader, leader % 3 + 1)
}

#[test]
fn a_leader_whose_port_is_closed_is_replaced_before_the_election_timeout() {
    for seed in seeds(30) {
        let (mut world, dead, _) = idle(seed, Config::on_one_machine());
        world.crash(dead);
        world.run(20);
        world.report_down(dead);
        world.run_until(200, "another leader", |world| world.leader().is_some());
    }
}

#[test]
fn one_false_report_of_a_closed_port_doesnt_depose_the_leader() {
    for seed in seeds(30) {
        let (mut world, leader, follower) = idle(seed, Config::on_one_machine());
        let term = world.term(leader);
        for _ in 0..10 {
            world.input(follower, Input::Down(leader));
            world.run(330);
        }
        assert_eq!((world.leader(), world.term(leader)), (Some(leader), term), "seed {seed}");
    }
}

#[test]
fn a_follower_that_returns_doesnt_wait_for_a_slow_heartbeat() {
    for seed in seeds(30) {
        let (mut world, leader, follower) = idle(seed, Config::on_one_machine());
        world.crash(follower);
        world.propose(leader);
        world.run(1_000 + seed * 13);
        world.start(follower);
        world.run_until(200, "the follower has caught up", World::converged);
    }
}

#[test]
fn quiet_ticks_end_just_before_a_heartbeat_or_an_election() {
    for config in [Config::default(), Config::on_one_machine()] {
        let (mut world, leader, follower) = idle(1, config);
        for id in [leader, follower] {
            let core = world.replicas.get_mut(&id).unwrap().core.as_mut().unwrap();
            let mut wakes = 0;
            loop {
                core.tick(core.quiet_ticks());
                assert!(core.ready().unwrap().is_none(), "a quiet tick had an effect");
                core.tick(1);
                wakes += 1;
                if core.ready().unwrap().is_some() {
                    break;
                }
            }
            assert!(wakes <= if id == leader { 1 } else { 4 }, "replica {id} woke {wakes} times");
        }
    }
}
