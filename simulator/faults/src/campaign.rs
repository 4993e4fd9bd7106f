//! Many nights on several threads, and what they come to. The figures don't depend on how many threads there are.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use drydock_simulator::{Bug, Random};

use crate::faults::{Fault, Plan};
use crate::night::{Figures, Violation, night};

/// What many nights came to.
#[derive(Debug, Clone, Default)]
pub struct Campaign {
    /// Their figures together; the longest way to quiet.
    pub figures: Figures,
    /// By their seeds.
    pub violations: BTreeMap<u64, Violation>,
}

impl Campaign {
    fn add(&mut self, seed: u64, one: Result<Figures, Box<Violation>>) {
        match one {
            Ok(one) => self.figures.add(&one),
            Err(violation) => drop(self.violations.insert(seed, *violation)),
        }
    }
}

/// Runs the nights of `seeds`, each with `bad_ms` milliseconds of faults, on `jobs` threads; `plan` says what a seed means.
/// What is violated is told at once, as the seeds come.
pub fn campaign(
    seeds: Range<u64>,
    plan: impl Fn(u64) -> Plan + Sync,
    bad_ms: u64,
    jobs: usize,
    tell: impl Fn(&Violation) + Sync,
) -> Campaign {
    let next = AtomicU64::new(seeds.start);
    let work = || {
        let mut own = Campaign::default();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return own;
            }
            let one = night(seed, plan(seed), bad_ms);
            if let Err(violation) = &one {
                tell(violation);
            }
            own.add(seed, one);
        }
    };
    let mut all = Campaign::default();
    for own in on_threads(jobs, work) {
        all.figures.add(&own.figures);
        all.violations.extend(own.violations);
    }
    all
}

/// How a planted bug was found.
#[derive(Debug, Clone)]
pub struct Found {
    /// Which.
    pub bug: Bug,
    /// The first night that shows it, from 1; none where none did.
    pub night: Option<u64>,
    /// What is violated then.
    pub what: String,
}

impl std::fmt::Display for Found {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let night = self.night.map_or_else(|| "–".to_owned(), |night| night.to_string());
        write!(out, "{:<22} {night:>4}  {}", format!("{:?}", self.bug), self.what)
    }
}

/// The last edition of the nights without load balancers.
const UNBALANCED: u8 = 6;

/// The plan of a night that is to show a planted bug. It has load balancers and applications only if the bug needs them, because
/// they make a night longer.
#[must_use]
pub fn planted(bug: Bug, seed: u64) -> Plan {
    let plan = Plan { bug: Some(bug), bad_every: 2_000, ..Plan::of(&mut Random::new(seed)) };
    let plan = Plan { queue_clients: if Bug::OF_QUEUES.contains(&bug) { 16 } else { 0 }, ..plan };
    if Bug::OF_APPLICATIONS.contains(&bug) || bug.application().is_some() {
        let edition = if bug.application().is_some() { Plan::EDITION } else { Plan::WITHOUT_FLEETS };
        // Applications need a finished upgrade, and some time between the outages.
        return Plan { bad_every: 10_000, only_application: bug.application(), edition, ..plan }
            .sparing(Fault::Release);
    }
    plan.of_edition(if bug.is_of_late_editions() { Plan::WITHOUT_APPLICATIONS } else { UNBALANCED })
}

/// What a night with a planted bug violates. That a seed means one night is seen by running it again.
fn shown(bug: Bug, seed: u64, bad_ms: u64) -> Option<String> {
    let run = || night(seed, planted(bug, seed), bad_ms).map_err(|violation| violation.what);
    match run() {
        Ok(first) if bug == Bug::OrderByChance => {
            (run() != Ok(first)).then(|| "the same seed gives another night".to_owned())
        }
        ended => ended.err(),
    }
}

/// Plants each of `bugs`, one after another, and runs nights of `bad_ms` milliseconds with faults until one shows it, `nights` at
/// most.
#[must_use]
pub fn find_planted(bugs: &[Bug], nights: u64, bad_ms: u64, jobs: usize) -> Vec<Found> {
    let next = AtomicU64::new(0);
    let work = || {
        let mut own = Vec::new();
        loop {
            let at = usize::try_from(next.fetch_add(1, Ordering::Relaxed)).unwrap_or(usize::MAX);
            let Some(bug) = bugs.get(at).copied() else { return own };
            let first = (1..=nights).find_map(|seed| Some((seed, shown(bug, seed, bad_ms)?)));
            let (night, what) = first.map_or((None, String::new()), |(seed, what)| (Some(seed), what));
            own.push(Found { bug, night, what });
        }
    };
    let mut all: Vec<Found> = on_threads(jobs, work).into_iter().flatten().collect();
    all.sort_by_key(|found| found.bug);
    all
}

/// What each thread gives. One that panics outside of its nights ends everything: its figures would be missing.
#[allow(clippy::disallowed_methods, reason = "each night is one thread's alone")]
fn on_threads<T: Send>(jobs: usize, work: impl Fn() -> T + Sync) -> Vec<T> {
    thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs.max(1)).map(|_| scope.spawn(&work)).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    })
}
