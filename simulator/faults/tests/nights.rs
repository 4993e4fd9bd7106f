//! Whole nights in virtual time: a service reaches its count, faults of every kind pass, and afterwards all is as it was
//! asked for. One that isn't says with which command its seed is told again.
#![allow(clippy::unwrap_used, reason = "a test")]

use std::ops::RangeInclusive;

use drydock_fault_tests::{Bug, Fault, Plan, Random, Violation, find_planted, night, planted, shrink};

/// Milliseconds of faults of a night here: two minutes, as [`again`] says.
const BAD_MS: u64 = 120_000;

/// How to see a night of [`BAD_MS`] again.
fn again(seed: u64, edition: u8) -> String {
    format!(
        "again: cargo run --release -p drydock-fault-tests --example campaign -- --seed {seed} --minutes 2 --edition {edition}"
    )
}

#[test]
fn on_a_calm_night_services_reach_their_count() {
    let figures = night(1, Plan::calm().of_edition(Plan::WITHOUT_APPLICATIONS), 60_000)
        .unwrap_or_else(|violation| panic!("{violation}"));
    assert!(figures.commits > 20 && figures.calls > 10, "{figures:?}");
    assert_eq!(figures.faults, 0);
}

#[test]
fn the_same_seed_gives_the_same_night() {
    let run = |seed| {
        let plan = Plan::of(&mut Random::new(seed)).of_edition(Plan::WITHOUT_APPLICATIONS);
        night(seed, plan, 60_000).map(|figures| figures.trace)
    };
    let trace = run(7).unwrap();
    assert_eq!(trace, run(7).unwrap());
    assert_ne!(trace, run(8).unwrap());
}

/// Runs the nights of these seeds, and returns how many steps their deployments took to shift traffic.
fn bad_nights(seeds: RangeInclusive<u64>, edition: u8) -> u64 {
    let run = |seed| {
        let plan = Plan::of(&mut Random::new(seed)).of_edition(edition);
        night(seed, plan, BAD_MS).unwrap_or_else(|violation| panic!("{violation}\n{}", again(seed, edition))).steps
    };
    seeds.map(run).sum()
}

#[test]
fn three_bad_nights_end_well() {
    bad_nights(1..=3, Plan::WITHOUT_APPLICATIONS);
}

#[test]
#[ignore = "full"]
fn eight_bad_nights_end_well() {
    assert!(bad_nights(1..=8, Plan::EDITION) > 0, "no deployment shifted its traffic step by step");
}

#[test]
#[ignore = "full"]
fn each_kind_of_fault_happens_and_is_got_over() {
    for kind in Fault::ALL {
        let plan = Plan { bad_every: 2_000, ..Plan::calm() }.of_edition(Plan::WITHOUT_APPLICATIONS);
        let others = Fault::ALL.into_iter().filter(|other| *other != kind);
        let plan = others.fold(plan, Plan::sparing);
        // The rarer ones don't happen every night.
        let happened = (1..=5).any(|seed| {
            let figures = night(seed, plan, BAD_MS);
            figures.unwrap_or_else(|violation| panic!("{}: {violation}", kind.name())).faults > 0
        });
        assert!(happened, "no {}", kind.name());
    }
}

/// Nights that nobody has seen before. One that fails says its seed; what it found gets a test where it was.
#[test]
#[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the one place where a seed comes from outside")]
#[ignore = "full"]
fn fresh_nights_end_well() {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
    for seed in (now.as_secs() << 8..).take(3) {
        let plan = Plan::of(&mut Random::new(seed));
        if let Err(violation) = night(seed, plan, BAD_MS) {
            panic!("{}\n{}", shrink(plan, BAD_MS, *violation), again(seed, plan.edition));
        }
    }
}

#[test]
#[ignore = "full"]
fn a_fifo_queue_keeps_its_messages_and_their_order_through_bad_nights() {
    let run = |seed| {
        let plan =
            Plan { queue_clients: 16, bad_every: 3_000, ..Plan::of(&mut Random::new(seed)) }.sparing(Fault::Release);
        let plan = plan.of_edition(Plan::WITHOUT_APPLICATIONS);
        night(seed, plan, BAD_MS).unwrap_or_else(|violation| panic!("{violation}")).messages
    };
    let messages: u64 = (1..=6).map(run).sum();
    assert!(messages > 200, "only {messages} messages went through the queue");
}

#[test]
#[ignore = "full"]
fn hundreds_of_machines_get_over_their_night() {
    let plan = Plan { agents: 200, bad_every: 3_000, ..Plan::of(&mut Random::new(1)) };
    let figures =
        night(1, plan.of_edition(Plan::WITHOUT_APPLICATIONS), 60_000).unwrap_or_else(|violation| panic!("{violation}"));
    assert!(figures.faults > 10, "{figures:?}");
}

#[test]
fn a_failing_night_is_made_smaller() {
    let (seed, plan, violation) = first_failing(Bug::RoomGivenBackTwice).unwrap();
    let shrunk = shrink(plan, BAD_MS, *violation);
    assert!(shrunk.violation.what.contains("is said to have"), "{shrunk}");
    assert!(shrunk.bad_ms < BAD_MS, "{shrunk}");
    assert!(Fault::ALL.iter().any(|kind| shrunk.plan.spares(*kind)), "{shrunk}");
    let again = night(seed, shrunk.plan, shrunk.bad_ms).unwrap_err();
    assert_eq!(*again, shrunk.violation, "it fails again, in the very same way");
    assert!(shrunk.to_string().starts_with("shrunk in "), "{shrunk}");
}

/// The first night of a planted bug that shows it.
fn first_failing(bug: Bug) -> Option<(u64, Plan, Box<Violation>)> {
    (1..=20).find_map(|seed| {
        let plan = planted(bug, seed);
        night(seed, plan, BAD_MS).err().map(|violation| (seed, plan, violation))
    })
}

/// What each planted bug violates: any of these.
const SHOWN: [(Bug, &[&str]); 58] = [
    (Bug::AcknowledgeBeforeSync, &["told others what its disk doesn't hold yet", "its disk ends with"]),
    (Bug::SyncErrorIgnored, &["told others what its disk doesn't hold yet", "its disk ends with", "is forgotten"]),
    (Bug::AppliedBeforeSynced, &["its disk ends with"]),
    (Bug::VoteBeforeSync, &["is forgotten"]),
    (Bug::OldEntriesKept, &["applied another entry", "is new though", "is forgotten", "panicked"]),
    (Bug::EntrySkipped, &["another state"]),
    (Bug::OrderLeaks, &["another state"]),
    (Bug::StaleSnapshot, &["another state"]),
    (Bug::TableMissing, &["another state"]),
    (Bug::RoomGivenBackTwice, &["is said to have"]),
    // What a controller remembers for this bug is gone when it starts again: then it differs from others.
    (Bug::StatusBack, &["back to", "another state"]),
    (Bug::DeadlineForgotten, &["nobody will ever give it up"]),
    (Bug::StaleRead, &["a strong read is answered by entry", "not linearizable"]),
    (Bug::AnswerBeforeCommit, &["not linearizable", "which is another one", "was acknowledged before"]),
    (Bug::WriteRepeated, &["not linearizable"]),
    (Bug::TokensForgotten, &["the client token of"]),
    (Bug::UnhealthyCounted, &["healthy tasks of service"]),
    (Bug::PartitionIsDeath, &["is given up before its time", "healthy tasks of service"]),
    (Bug::MinimumIgnored, &["healthy tasks of service"]),
    (Bug::MaximumIgnored, &["at most"]),
    (Bug::ReportsLost, &["not quiet"]),
    (Bug::DeltaLost, &["not quiet"]),
    (Bug::TwoOwners, &["both run task"]),
    (Bug::ContainerLeft, &["still has a container of"]),
    (Bug::AnswerOfAnother, &["which is another one"]),
    (Bug::ManifestBack, &["goes back"]),
    // Where an instance had no task yet, none finds a place there.
    (Bug::RoomShrinks, &["has less than its tasks need", "Lacking(Cpu)"]),
    (Bug::DaemonTwice, &["tasks of a DAEMON service on"]),
    (Bug::TermOfAnother, &["both lead term"]),
    (Bug::RoomOverstated, &["and has room for"]),
    (Bug::OrderByChance, &["the same seed gives another night"]),
    (Bug::ClockBelieved, &["the state's time is pushed"]),
    (Bug::WaitsLeftBehind, &["setting the time ends"]),
    (Bug::KeyOfItsOwn, &["can read what is encrypted with the key"]),
    (Bug::NewestWritten, &["is of an earlier release, and can't read entry"]),
    (Bug::LeavingServed, &["a request goes to task"]),
    (Bug::DrainForgotten, &["is cut short"]),
    (Bug::WeightsKept, &["add up to 200"]),
    (Bug::WaitedServed, &["gave up long ago"]),
    (Bug::DeregistrationLost, &["which no running task has"]),
    (Bug::MessagesLost, &["undeleted messages"]),
    (Bug::GroupsIgnored, &["holds its group", "is out of order"]),
    (Bug::MessagesNotHidden, &["holds its group"]),
    (Bug::StackCallDropped, &["a stack hasn't settled"]),
    (Bug::StackDeletionSkipped, &["a stack has leaked"]),
    (Bug::CallWithoutDocument, &["has started two tasks"]),
    (Bug::TaskNeverStarted, &["without a finished task"]),
    (Bug::ServerNotAwaited, &["a database has two tasks"]),
    (Bug::ThrottledEventDropped, &["an accepted event is lost"]),
    (Bug::TimerPanics, &["a timer is parked"]),
    (Bug::IdleInstancesKept, &["an instance has leaked"]),
    (Bug::DaemonStartedTwice, &["has two tasks of the daemon"]),
    (Bug::DaemonsNotAwaited, &["before the critical daemon"]),
    (Bug::AllVolumesKept, &["a volume has leaked: "]),
    (Bug::NoVolumeKept, &["a volume is lost: "]),
    (Bug::AgentsKeepAllVolumes, &["a volume has leaked on a disk"]),
    (Bug::AgentsKeepNoVolume, &["a kept volume has lost its data"]),
    (Bug::RoutesLeft, &["has left a resource"]),
];

#[allow(clippy::print_stdout, reason = "seeds to detection")]
fn are_found(bugs: &[Bug]) {
    let all = find_planted(bugs, 40, BAD_MS, 2);
    all.iter().for_each(|found| println!("{found}"));
    assert_eq!(all.len(), bugs.len());
    for found in all {
        let (_, shown) = SHOWN.iter().find(|(bug, _)| *bug == found.bug).unwrap();
        assert!(shown.iter().any(|part| found.what.contains(part)), "{found}");
    }
}

#[test]
fn a_resolver_that_answers_with_a_stopped_task_is_found() {
    are_found(&[Bug::DeregistrationLost]);
}

#[test]
fn a_parked_timer_and_a_repeated_call_are_found() {
    are_found(&[Bug::TimerPanics, Bug::CallWithoutDocument]);
}

#[test]
fn an_unguarded_instance_and_a_lost_volume_are_found() {
    are_found(&[Bug::DaemonsNotAwaited, Bug::NoVolumeKept]);
}

#[test]
#[ignore = "full"]
fn the_planted_bugs_of_fleets_volumes_and_express_services_are_found() {
    are_found(&Bug::ALL.into_iter().filter(|bug| bug.application().is_some()).collect::<Vec<_>>());
}

/// One bug each in the log, the state, reads, deployments and upgrades.
#[test]
fn five_planted_bugs_are_found() {
    are_found(&[
        Bug::AcknowledgeBeforeSync,
        Bug::EntrySkipped,
        Bug::StaleRead,
        Bug::MinimumIgnored,
        Bug::NewestWritten,
    ]);
}

#[test]
#[ignore = "full"]
fn all_other_planted_bugs_are_found() {
    are_found(&Bug::ALL.into_iter().filter(|bug| bug.application().is_none()).collect::<Vec<_>>());
}
