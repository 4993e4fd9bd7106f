//! Nights in which applications use all services that have timers.

use drydock_services::ALL;
use drydock_simulator::{Fault, Figures, FiredTimers, Plan, Random, night};

/// The timers that no night reaches, in the order of the registry.
const UNREACHED: [&str; 1] = [
    // It removes a request after three hours, and setting the clock doesn't shorten that wait.
    "cloudformation:custom-request",
];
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
        ALL.services()
            .all(|service| service.timers.is_empty() || service.timers.iter().any(|timer| fired.contains(timer)))
    });
    assert!(is_covered, "no script in src/applications reaches a service with some of {:?}", fired.missing());
}

#[test]
#[ignore = "full"]
fn every_timer_fires_under_all_faults() {
    const NIGHTS_MIN: u64 = 6;
    let mut fired = FiredTimers::default();
    for number in 1..=NIGHTS_MAX {
        let seed = 10 + number;
        fired.merge(play(seed, Plan::of(&mut Random::new(seed)), 300_000).timers);
        if number >= NIGHTS_MIN && fired.missing() == UNREACHED {
            break;
        }
    }
    assert_eq!(fired.missing(), UNREACHED);
}

#[test]
#[ignore = "full"]
fn the_same_seed_gives_the_same_rounds() {
    let plan = Plan { bad_every: 10_000, ..Plan::calm() };
    let figures = play(1, plan, 30_000);
    assert!(figures.rounds > 0, "{figures:?}");
    assert_eq!(figures, play(1, plan, 30_000));
}
