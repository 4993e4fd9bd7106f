//! What many seeds make of one scenario: the different ways in which each service fares, and how often each expectation holds. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::check::Fault;
use super::facts::Facts;
use super::record::{DeploymentRecord, Kind, Line, Record, Summary, Unsteady, Verdict};
use super::units::Span;

/// Most seeds of one rehearsal.
pub const SEEDS_MAX: u32 = 1_000;
/// Times to steady state are of two futures where none lies between them for so many milliseconds,
const APART_MS: u64 = 2_000;
/// and for this part of the shorter one.
const APART_PART: u64 = 5;
/// After so many milliseconds of steady state nothing more is expected to come of a script.
const QUIET_MS: u64 = 10_000;

/// What is kept of one seed's record.
#[derive(Debug, Clone)]
pub struct Ending {
    /// The seed.
    pub seed: u64,
    /// With what happened to each, in words.
    services: Vec<(Summary, Vec<String>)>,
    /// The result of each expectation.
    pub verdicts: Vec<Verdict>,
    /// The deployments that were in progress.
    pub deployments: Vec<DeploymentRecord>,
    /// The lines about the deployments of daemons.
    pub daemon_lines: Vec<Line>,
    /// The material for a diagnosis, by service.
    pub facts: BTreeMap<String, Facts>,
    /// The services that weren't in steady state at the beginning, and that no event names.
    pub unsteady_before: BTreeSet<String>,
    /// What the scenario wanted done and wasn't.
    pub refused: Vec<Fault>,
    /// Whether a longer rehearsal would show no more of what the script did.
    pub is_over: bool,
}

/// One way in which a service fares.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Future {
    /// The seeds that lead there.
    pub seeds: Vec<u64>,
    /// Whether the service is in steady state at the end.
    pub ends_steady: bool,
    /// The shortest and the longest of their times to steady state, in milliseconds; none where it never leaves it, or doesn't end in it.
    pub steady_after: Option<(Span, Span)>,
    /// What happens on the way, in words.
    pub marks: Vec<String>,
}

/// A service, with all seeds.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Prospect {
    /// Which.
    pub service: String,
    /// The lowest and the highest number of RUNNING tasks.
    pub running: (u32, u32),
    /// The same of healthy ones.
    pub healthy: (u32, u32),
    /// The shortest and the longest time until a circuit breaker trips, in milliseconds.
    pub breaker_after: Option<(Span, Span)>,
    /// The most frequent first.
    pub futures: Vec<Future>,
}

/// An expectation, with all seeds.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Odds {
    /// That of the first seed with which it doesn't hold, or of the very first.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// The seeds with which it doesn't hold.
    pub broken_by: Vec<u64>,
}

/// All of it.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Futures {
    /// How many there were.
    pub seeds: usize,
    /// By name.
    pub services: Vec<Prospect>,
    /// In the scenario's order.
    pub verdicts: Vec<Odds>,
}

impl Ending {
    /// What of a record is compared.
    #[must_use]
    pub fn of(record: &Record) -> Self {
        let marked = |one: &Summary| {
            let marks = [
                (one.breaker_after.is_some(), "the circuit breaker trips"),
                (one.unplaced, "a task can't be placed"),
                (one.rebalanced, "zones are rebalanced"),
            ];
            let marks = marks.into_iter().filter(|(is, _)| *is).map(|(_, mark)| mark.to_owned());
            let odd = record.deployments.iter().filter(|row| row.service == one.service && row.status != "SUCCESSFUL");
            (one.clone(), marks.chain(odd.map(|row| format!("deployment {} is {}", row.number, row.status))).collect())
        };
        // One that wasn't steady to begin with, and that the script leaves alone, may never be.
        let is_named = |name: &str| {
            record.lines.iter().any(|line| line.kind == Kind::Script && line.service.as_deref() == Some(name))
        };
        let is_left = |time: &Unsteady| time.from == Span(0) && !is_named(&time.service) && record.began_unsteady;
        let is_long_over = |time: &Unsteady| time.until.is_some_and(|until| until.0 + QUIET_MS <= record.until.0);
        Self {
            is_over: record.unsteady.iter().all(|time| is_long_over(time) || is_left(time)),
            seed: record.seed,
            services: record.summary.iter().map(marked).collect(),
            verdicts: record.verdicts.clone(),
            deployments: record.deployments.clone(),
            daemon_lines: record.lines.iter().filter(|line| line.kind == Kind::Daemon).cloned().collect(),
            facts: record.facts.clone(),
            unsteady_before: record
                .unsteady
                .iter()
                .filter(|time| is_left(time))
                .map(|time| time.service.clone())
                .collect(),
            refused: record.refused.clone(),
        }
    }

    /// The numbers of each service.
    pub fn summaries(&self) -> impl Iterator<Item = &Summary> {
        self.services.iter().map(|(summary, _)| summary)
    }
}

impl Futures {
    /// Compares the endings of one scenario, which are in the order of their seeds.
    #[must_use]
    pub fn of(endings: &[Ending]) -> Self {
        let mut services: BTreeMap<&str, Vec<Fate<'_>>> = BTreeMap::new();
        let mut verdicts: Vec<Odds> = Vec::new();
        for ending in endings {
            for (summary, marks) in &ending.services {
                services.entry(&summary.service).or_default().push(Fate { seed: ending.seed, summary, marks });
            }
            let new = ending.verdicts.iter().skip(verdicts.len());
            verdicts.extend(new.map(|verdict| Odds { verdict: verdict.clone(), broken_by: Vec::new() }));
            for (odds, verdict) in verdicts.iter_mut().zip(&ending.verdicts).filter(|(_, verdict)| !verdict.held) {
                if odds.broken_by.is_empty() {
                    odds.verdict = verdict.clone();
                }
                odds.broken_by.push(ending.seed);
            }
        }
        let services = services.into_iter().map(|(service, fates)| prospect(service, fates)).collect();
        Self { seeds: endings.len(), services, verdicts }
    }
}

/// A service with one seed.
struct Fate<'a> {
    seed: u64,
    summary: &'a Summary,
    marks: &'a [String],
}

impl Fate<'_> {
    fn time(&self) -> Option<Span> {
        self.summary.steady_after.filter(|_| self.summary.ends_steady)
    }

    fn kind(&self) -> (bool, bool, &[String]) {
        (self.summary.ends_steady, self.time().is_some(), self.marks)
    }

    fn is_like(&self, longer: &Self) -> bool {
        let (short, long) = (self.time().unwrap_or_default().0, longer.time().unwrap_or_default().0);
        self.kind() == longer.kind() && long.saturating_sub(short) <= APART_MS.max(short / APART_PART)
    }
}

fn prospect(service: &str, mut fates: Vec<Fate<'_>>) -> Prospect {
    fates.sort_by(|a, b| (a.kind(), a.time()).cmp(&(b.kind(), b.time())));
    let future = |alike: &[Fate<'_>]| {
        let (first, last) = alike.first().zip(alike.last())?;
        let mut seeds: Vec<u64> = alike.iter().map(|fate| fate.seed).collect();
        seeds.sort_unstable();
        let (ends_steady, marks) = (first.summary.ends_steady, first.marks.to_vec());
        Some(Future { seeds, ends_steady, steady_after: first.time().zip(last.time()), marks })
    };
    let mut futures: Vec<Future> = fates.chunk_by(Fate::is_like).filter_map(future).collect();
    futures.sort_by_key(|future| std::cmp::Reverse(future.seeds.len()));
    let summaries = || fates.iter().map(|fate| fate.summary);
    let widest = |a: (u32, u32), b: (u32, u32)| (a.0.min(b.0), a.1.max(b.1));
    let breakers = || summaries().filter_map(|summary| summary.breaker_after);
    Prospect {
        service: service.to_owned(),
        running: summaries().map(|summary| summary.running).reduce(widest).unwrap_or_default(),
        healthy: summaries().map(|summary| summary.healthy).reduce(widest).unwrap_or_default(),
        breaker_after: breakers().min().zip(breakers().max()),
        futures,
    }
}
