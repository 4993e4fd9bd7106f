//! Sends damaged requests to every operation. The world itself asserts that nothing panics, that no timer is parked, that a refusal
//! changes nothing, and that responses fit AWS's model.
#![allow(clippy::print_stdout, reason = "a failing test names its request")]

use std::collections::BTreeMap;

use drydock_automation::metrics::Metrics;
use drydock_leader::timers::Timers;
use drydock_state::containment::catch;
use drydock_world::{World, ask};

use super::mutation::{Mutator, Shapes};
use super::transcript::TRANSCRIPTS;
use super::{Category, Example, history};
use crate::dice::Dice;

/// Timers make at most this many calls in a row, because a recorded state may be in the middle of a large stack.
const TIMER_CALLS_MAX: usize = 12;

/// Runs the timers, and reads what the write has stored.
fn follow_write(world: &mut World, reads: &[&Example]) {
    let mut timers = Timers::default();
    let metrics = Metrics::default();
    for pause_ms in [0, 61_000] {
        world.now += pause_ms;
        for _ in 0..TIMER_CALLS_MAX {
            if !world.run_next_timer(&mut timers, Some(&metrics)) {
                break;
            }
        }
    }
    for read in reads {
        // A read may name a resource that this world lacks, so a refusal is fine.
        drop(ask(world, &read.operation, &read.request));
    }
}

/// The checks that visit the whole state.
fn check_state(before: &World, after: &World) {
    let mut replica = before.reimported();
    for entry in &after.log[before.log.len()..] {
        replica.apply_bytes(replica.applied_index() + 1, after.term, entry).unwrap();
    }
    assert!(replica == after.state, "a replica that started from a snapshot differs");
    assert!(after.reimported() == after.state, "the state differs from its own snapshot");
    for problem in after.state.service_problems(after.now) {
        assert!(!matches!(&*problem.kind, "panic" | "undecodable"), "{problem:?}");
    }
    for category in Category::ALL {
        super::components(after, category);
    }
}

fn is_read(example: &Example) -> bool {
    let (package, operation) = example.operation.split_once(':').unwrap();
    !drydock_world::Request::by_name(&drydock_services::ALL, package, operation, &example.request).unwrap().is_write()
}

/// One example of each operation for each round. A long request appears several times, because it has more parts to damage.
fn sample<'a>(
    dice: &mut Dice,
    operations: &BTreeMap<&'a str, Vec<&'a Example>>,
    rounds: usize,
) -> Vec<(&'a str, &'a Example)> {
    let mut sample = Vec::new();
    for (operation, examples) in operations {
        for _ in 0..rounds {
            let example = examples[dice.below(examples.len())];
            let weight = (example.request.to_string().len() / 100).clamp(1, 10);
            sample.extend(std::iter::repeat_n((*operation, example), weight));
        }
    }
    sample
}

/// Damages a [`sample`] of the examples. [`check_state`] is slow, so it follows only one in `check_every` writes.
fn send_damaged_requests(seed: u64, rounds: usize, check_every: usize) {
    let recorded = history::examples();
    let mut packages: BTreeMap<&str, BTreeMap<&str, Vec<&Example>>> = BTreeMap::new();
    for example in TRANSCRIPTS.values().flat_map(|transcript| &transcript.examples).chain(&recorded) {
        let (package, operation) = example.operation.split_once(':').unwrap();
        packages.entry(package).or_default().entry(operation).or_default().push(example);
    }
    let dice = &mut Dice(seed);
    let mut failures = Vec::new();
    let mut request_count = 0_usize;
    let mut write_count = 0_usize;
    for (package, operations) in &packages {
        let shapes = &Shapes::of(package);
        let reads: Vec<&Example> =
            operations.values().map(|examples| examples[0]).filter(|example| is_read(example)).collect();
        for (operation, example) in sample(dice, operations, rounds) {
            let request = Mutator { dice, shapes }.mutated(operation, &example.request);
            request_count += 1;
            let result = catch(|| {
                let mut world = example.world.clone();
                let response = ask(&mut world, &example.operation, &request);
                if world.state.all_documents().changed_since(&example.world.state.all_documents()).next().is_none() {
                    return;
                }
                assert!(response.is_ok(), "a refusal has changed the state: {response:?}");
                write_count += 1;
                follow_write(&mut world, &reads);
                if write_count.is_multiple_of(check_every) {
                    check_state(&example.world, &world);
                }
            });
            if result.is_err() {
                // This line follows the panic's own message in the test's output.
                println!("The request from {} was {} {:.2000}", example.origin, example.operation, request.to_string());
                failures.push(&example.operation);
            }
        }
    }
    println!("{write_count} of {request_count} requests have changed the state.");
    assert!(failures.is_empty(), "{failures:?}");
    assert!(write_count * 10 > request_count, "too few requests get past the checks");
}

#[test]
fn damaged_requests_harm_nothing() {
    send_damaged_requests(1, 1, 5);
}

#[test]
#[ignore = "full"]
fn many_damaged_requests_harm_nothing() {
    send_damaged_requests(2, 10, 5);
}
