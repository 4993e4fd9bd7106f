//! Nights in which applications use all services that have timers.

use std::ops::Range;

use drydock_fault_tests::{Fault, Figures, FiredTimers, Plan, Random, campaign, night};
use drydock_services::ALL;

/// The timers that no night reaches, in the order of the registry.
const UNREACHED: [&str; 4] = [
    // It forgets a closed stream after a day.
    "dynamodbstreams:stream",
    // It adopts the tables of earlier releases, and applications begin after the upgrade.
    "dynamodb/table/",
    // It writes to the log files of agents, which nights don't have.
    "states:log",
    // It removes a request after three hours, and setting the clock doesn't shorten that wait.
    "cloudformation:custom-request",
];
/// This timer discards records after a day or more, which only a few nights reach.
const RARE: &str = "shards:shard";
/// Any change to the product can lead a seed into one long outage, so the tests continue with further seeds, up to this many.
const NIGHTS_MAX: u64 = 16;

fn play(seed: u64, plan: Plan, bad_ms: u64) -> Figures {
    // Applications would spend most of the night waiting for the end of an upgrade.
    night(seed, plan.sparing(Fault::Release), bad_ms).unwrap_or_else(|violation| panic!("{violation}"))
}

#[test]
fn every_service_fires_a_timer_while_controllers_fail() {
    // Without the faults that last for minutes, a short night is enough.
    let long_faults = [Fault::Agent, Fault::Zone, Fault::Spot, Fault::Images, Fault::Stall, Fault::Sleep, Fault::Jump];
    let plan =
        long_faults.into_iter().fold(Plan { bad_every: 4_000, loss: 20, doubled: 20, ..Plan::calm() }, Plan::sparing);
    let mut fired = FiredTimers::default();
    let is_covered = (1..=NIGHTS_MAX).any(|seed| {
        fired.merge(play(seed, plan, 90_000).timers);
        ALL.services().all(|service| {
            service.timers.iter().all(|timer| UNREACHED.contains(&timer.kind) || timer.kind == RARE)
                || service.timers.iter().any(|timer| fired.contains(timer))
        })
    });
    assert!(is_covered, "no script in src/applications reaches a service with some of {:?}", fired.missing());
}

#[test]
#[ignore = "full"]
fn every_timer_fires_under_all_faults() {
    const NIGHTS_MIN: u64 = 6;
    let missing = |fired: &FiredTimers| fired.missing().into_iter().filter(|kind| *kind != RARE).collect::<Vec<_>>();
    let mut fired = FiredTimers::default();
    for number in 1..=NIGHTS_MAX {
        let seed = 10 + number;
        fired.merge(play(seed, Plan::of(&mut Random::new(seed)), 300_000).timers);
        if number >= NIGHTS_MIN && missing(&fired) == UNREACHED {
            break;
        }
    }
    assert_eq!(missing(&fired), UNREACHED);
}

#[test]
#[ignore = "full"]
fn the_same_seed_gives_the_same_rounds() {
    let plan = Plan { bad_every: 10_000, ..Plan::calm() };
    let figures = play(1, plan, 30_000);
    assert!(figures.rounds > 0, "{figures:?}");
    assert_eq!(figures, play(1, plan, 30_000));
}

/// Plays nights with all faults and a single application, and reports every night that fails.
fn play_alone(application: &'static str, seeds: Range<u64>, bad_ms: u64) {
    let plan =
        |seed| Plan { only_application: Some(application), ..Plan::of(&mut Random::new(seed)) }.sparing(Fault::Release);
    let outcome = campaign(seeds, plan, bad_ms, 1, |_| {});
    let problems: Vec<_> =
        outcome.violations.iter().map(|(seed, violation)| format!("seed {seed}: {}", violation.what)).collect();
    if let Some(first) = outcome.violations.values().next() {
        panic!("{}{}", first.story, problems.join("\n"));
    }
    assert!(outcome.figures.rounds > 0 && outcome.figures.faults > 0, "{:?}", outcome.figures);
}

#[test]
#[ignore = "full"]
fn fleets_with_daemons_get_over_all_faults() {
    play_alone("fleet", 21..33, 300_000);
}

#[test]
#[ignore = "full"]
fn volumes_are_neither_leaked_nor_lost_under_all_faults() {
    play_alone("volumes", 41..47, 300_000);
}

#[test]
#[ignore = "full"]
fn express_services_and_gateways_leave_nothing_under_all_faults() {
    play_alone("ingress", 61..65, 300_000);
}

#[test]
#[ignore = "full"]
fn no_action_of_a_pipeline_runs_twice_under_all_faults() {
    play_alone("pipeline", 81..85, 300_000);
}
