//! Diagnoses one service from all runs of a rehearsal.

use std::collections::{BTreeMap, BTreeSet};

use drydock_rehearsal::facts::{DEFAULT_REQUEST_TIME, Facts, Losses};
use drydock_rehearsal::futures::Ending;
use drydock_rehearsal::scenario::{Event, Scenario};
use drydock_rehearsal::units::{Prediction, Span};
use drydock_rehearsal::{DeploymentRecord, Failure, Summary};

use super::causes::{self, Cause, Kind};
use super::{Duration, Problem, Severity, at_worst, frequency, lost, requests};
use crate::numbers::{predicted, seconds};
use crate::text::{between, lasting};

/// The old tasks' end is mentioned if it comes at least this many milliseconds after the predicted range.
const NOTICEABLE_MS: u64 = 3_000;

/// How a run ends for a service, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    RolledBack,
    Failed,
    Unfinished,
    Unsteady,
    Succeeded,
}

/// A service with one seed.
struct Run<'a> {
    seed: u64,
    summary: &'a Summary,
    facts: &'a Facts,
    /// The first deployment that failed, or else the last one. The service's creation doesn't count.
    deployment: Option<&'a DeploymentRecord>,
}

impl<'a> Run<'a> {
    fn of(ending: &'a Ending, summary: &'a Summary) -> Option<Self> {
        let deployments = || ending.deployments.iter().filter(|row| row.service == summary.service && row.number > 1);
        let deployment = deployments().find(|row| row.rollout_state == "FAILED").or_else(|| deployments().next_back());
        Some(Self { seed: ending.seed, summary, facts: ending.facts.get(&summary.service)?, deployment })
    }

    fn outcome(&self) -> Outcome {
        match self.deployment {
            Some(row) if row.status.starts_with("ROLLBACK") && row.status != "ROLLBACK_FAILED" => Outcome::RolledBack,
            Some(row) if row.rollout_state == "FAILED" => Outcome::Failed,
            Some(row) if row.finished.is_none() => Outcome::Unfinished,
            _ if self.summary.ends_steady => Outcome::Succeeded,
            _ => Outcome::Unsteady,
        }
    }

    fn duration(&self) -> Option<Span> {
        match self.deployment {
            Some(row) => Some(between(row.created, row.finished?)),
            None => self.summary.steady_after,
        }
    }
}

/// A service with all seeds.
pub(super) struct ServiceRuns<'a> {
    scenario: &'a Scenario,
    name: &'a str,
    runs: Vec<Run<'a>>,
}

impl<'a> ServiceRuns<'a> {
    /// The services that the scenario's events can affect, by name. A service that was already in trouble says nothing about a change to
    /// another.
    pub(super) fn all(scenario: &'a Scenario, endings: &'a [Ending]) -> impl Iterator<Item = Self> {
        let mut services: BTreeMap<&str, Vec<Run<'_>>> = BTreeMap::new();
        for ending in endings {
            for summary in ending.summaries() {
                services.entry(&summary.service).or_default().extend(Run::of(ending, summary));
            }
        }
        let subjects: BTreeSet<Option<&str>> = scenario.events.iter().map(subject).collect();
        services.retain(|name, _| {
            let was_steady = || endings.iter().all(|ending| !ending.unsteady_before.contains(*name));
            subjects.is_empty()
                || subjects.contains(&Some(*name))
                || scenario.load.iter().any(|load| load.service == *name)
                || scenario
                    .expect
                    .iter()
                    .flat_map(|expectation| &expectation.steady)
                    .any(|steady| steady.service == *name)
                || subjects.contains(&None) && was_steady()
        });
        services.into_iter().map(move |(name, runs)| Self { scenario, name, runs })
    }

    /// The service's problems. The cause of a bad outcome comes first.
    pub(super) fn problems(&self) -> Vec<Problem> {
        let hazards = || self.scenario.hazards.iter().filter(|hazard| hazard.service == self.name);
        let mut fatal: Vec<Cause> = hazards().filter(|hazard| hazard.fails).map(causes::of_hazard).collect();
        let mut warnings: Vec<Cause> = hazards().filter(|hazard| !hazard.fails).map(causes::of_hazard).collect();
        let mut observed = self.observed_causes();
        // A hazard explains the failure that it gives the simulated tasks.
        observed.retain(|cause| !fatal.iter().any(|hazard| hazard.kind == cause.kind));
        observed.retain(|cause| {
            cause.kind != Kind::SigtermIgnored || !warnings.iter().any(|hazard| hazard.kind == cause.kind)
        });
        let (kills, mut troubles): (Vec<_>, Vec<_>) =
            observed.into_iter().partition(|cause| cause.kind == Kind::SigtermIgnored);
        warnings.extend(kills);
        let has_lasting_failure = troubles.iter().any(is_lasting);
        let worst = self.runs.iter().min_by_key(|run| run.outcome()).filter(|run| run.outcome() != Outcome::Succeeded);
        let mut effect = format!("{} would fail", self.subject());
        if let Some(run) = worst {
            effect = self.effect(run.outcome());
            fatal.append(&mut troubles);
            if fatal.is_empty() {
                fatal.push(unexplained(run));
            }
        } else if has_lasting_failure {
            let loses_tasks =
                |run: &&Run<'_>| run.facts.symptoms.iter().any(|one| is_lasting(&causes::of_symptom(one, run.facts)));
            let seeds: Vec<u64> = self.runs.iter().filter(loses_tasks).map(|run| run.seed).collect();
            effect = format!("The service {} would keep losing tasks{}", self.name, frequency(&seeds, self.runs.len()));
            fatal.append(&mut troubles);
        }
        let mut problems = Vec::new();
        for cause in fatal {
            let effect = std::mem::replace(&mut effect, format!("Also in {}", self.name));
            problems.push(self.problem(Severity::Failure, effect, cause));
        }
        let is_planned = !has_lasting_failure && !self.loses_machines();
        problems.extend(self.lost_requests(is_planned));
        for mut cause in troubles {
            cause.clause.insert_str(0, "some tasks would be replaced: ");
            warnings.push(cause);
        }
        warnings.extend(self.gap_without_traffic().filter(|_| is_planned));
        problems.extend(warnings.into_iter().map(|cause| self.warning(cause)));
        problems
    }

    /// How long the successful runs take.
    pub(super) fn duration(&self) -> Option<Duration> {
        if self.is_doomed() {
            return None;
        }
        let successes = || self.runs.iter().filter(|run| run.outcome() == Outcome::Succeeded);
        let times: Vec<Span> = successes().filter_map(Run::duration).collect();
        let prediction = Prediction::of(&times)?;
        let verb = if self.is_deployed() { "complete" } else { "be back in steady state" };
        let others = if successes().count() < self.runs.len() { " in the other runs" } else { "" };
        let has_unknown_start = successes().any(|run| run.facts.has_unknown_start);
        let time = if has_unknown_start {
            format!("{} plus the unknown start time of its tasks", seconds(prediction.median))
        } else {
            predicted(prediction)
        };
        let mut clause = format!("{} would {verb} in {time}{others}", self.subject());
        let stops: Vec<Span> = successes().filter_map(|run| run.facts.last_old_stop).collect();
        let last_old_stop = Prediction::of(&stops).map(|stop| stop.median);
        if let Some(stop) = last_old_stop.filter(|stop| stop.0 >= prediction.high.0 + NOTICEABLE_MS) {
            let wait = seconds(between(prediction.median, stop));
            clause = format!("{clause}, and its last old task would stop {wait} later");
        }
        Some(Duration { service: self.name.to_owned(), prediction, has_unknown_start, last_old_stop, clause })
    }

    /// What is assumed about the service's requests.
    pub(super) fn not_checked(&self) -> Option<String> {
        let losses = self.runs.first()?.facts.losses.as_ref()?;
        (losses.is_duration_assumed && self.is_deployed()).then(|| {
            format!(
                "requests to {} that take longer than {} (--request-time)",
                self.name,
                seconds(DEFAULT_REQUEST_TIME)
            )
        })
    }

    fn is_doomed(&self) -> bool {
        self.scenario.hazards.iter().any(|hazard| hazard.service == self.name && hazard.fails)
    }

    fn is_deployed(&self) -> bool {
        self.runs.iter().any(|run| run.deployment.is_some())
    }

    fn loses_machines(&self) -> bool {
        self.scenario.events.iter().any(|event| event.lose.is_some() || event.terminate.is_some())
    }

    fn subject(&self) -> String {
        format!("The {} {}", if self.is_deployed() { "deployment of" } else { "service" }, self.name)
    }

    fn effect(&self, outcome: Outcome) -> String {
        let seeds: Vec<u64> = self.runs.iter().filter(|run| run.outcome() == outcome).map(|run| run.seed).collect();
        let length = lasting(self.scenario.until);
        let effect = match outcome {
            Outcome::RolledBack => format!("{} would roll back", self.subject()),
            Outcome::Failed => format!("{} would fail", self.subject()),
            Outcome::Unfinished if self.is_doomed() => format!("{} would never complete", self.subject()),
            Outcome::Unfinished => format!("{} wouldn't finish within {length}", self.subject()),
            Outcome::Unsteady | Outcome::Succeeded => {
                format!("The service {} wouldn't be in steady state after {length}", self.name)
            }
        };
        effect + &frequency(&seeds, self.runs.len())
    }

    fn problem(&self, severity: Severity, effect: String, mut cause: Cause) -> Problem {
        // The flags change a deployment, so they are refused without one.
        cause.flags = cause.flags.filter(|_| self.is_deployed());
        Problem { service: Some(self.name.to_owned()), severity, effect, cause }
    }

    fn warning(&self, cause: Cause) -> Problem {
        self.problem(Severity::Warning, format!("Warning for {}", self.name), cause)
    }

    /// One cause of each kind. The slowest start of all runs decides, so that the suggested value works with every seed.
    fn observed_causes(&self) -> Vec<Cause> {
        let slowest = self.runs.iter().filter_map(|run| run.facts.slow_start.as_ref()).max();
        let symptoms = self.runs.iter().flat_map(|run| run.facts.symptoms.iter().map(|symptom| (symptom, run.facts)));
        let mut found = Vec::from_iter(slowest.map(causes::of_slow_start));
        for (symptom, facts) in BTreeMap::from_iter(symptoms) {
            let cause = causes::of_symptom(symptom, facts);
            match found.iter_mut().find(|other| other.kind == cause.kind) {
                // These symptoms are sorted by their numbers of tasks, and the largest counts.
                Some(smaller) if cause.kind == Kind::Placement => *smaller = cause,
                Some(_) => {}
                None => found.push(cause),
            }
        }
        found
    }

    /// The requests that each run loses for any reason, by its seed. Assumed traffic has no numbers.
    pub(super) fn totals(&self) -> impl Iterator<Item = (u64, u64)> {
        self.runs.iter().map(|run| {
            let losses = run.facts.losses.iter().filter(|losses| !losses.is_traffic_assumed);
            (run.seed, losses.flat_map(|losses| losses.failed.values()).sum())
        })
    }

    /// A problem for each reason why requests fail. Each gives the total, and its own share if there are other reasons. The largest
    /// share comes first.
    fn lost_requests(&self, is_planned: bool) -> Vec<Problem> {
        // Whether the tasks are missing or still starting, users see one outage.
        let reason = |failure: &Failure| if failure.is_outage() { Failure::NoTask } else { *failure };
        let runs = || self.runs.iter().filter_map(|run| Some((run, run.facts.losses.as_ref()?)));
        let failures: BTreeSet<Failure> = runs().flat_map(|(_, losses)| losses.failed.keys().map(reason)).collect();
        let mut problems = Vec::new();
        for &failure in &failures {
            let count = |losses: &Losses| -> u64 {
                losses.failed.iter().filter(|(other, _)| reason(other) == failure).map(|(_, count)| count).sum()
            };
            let Some((run, losses)) = runs().max_by_key(|(_, losses)| count(losses)) else { continue };
            let mut cause = requests::cause(failure, losses, run.facts, is_planned);
            let mut seeds: Vec<u64> = runs().filter(|(_, losses)| count(losses) > 0).map(|(run, _)| run.seed).collect();
            let mut amount = "requests".to_owned();
            if !losses.is_traffic_assumed {
                amount = lost(self.totals().map(|(_, total)| total));
                if failures.len() > 1 {
                    let share = at_worst(runs().map(|(_, losses)| count(losses)));
                    cause.clause.insert_str(0, &format!("for {share} of them{}, ", frequency(&seeds, self.runs.len())));
                    seeds = self.totals().filter(|(_, total)| *total > 0).map(|(seed, _)| seed).collect();
                }
            }
            let frequency = frequency(&seeds, self.runs.len());
            // No setting of a deployment saves the requests of a dead machine, and a service without traffic has none in flight.
            let is_unavoidable = self.loses_machines() && matches!(failure, Failure::Gone | Failure::NoTask);
            let is_hypothetical = losses.is_traffic_assumed && failure == Failure::Cut;
            let problem = if is_hypothetical {
                self.warning(cause)
            } else if is_unavoidable {
                cause.clause.insert_str(0, &format!("{amount} would fail{frequency}: "));
                self.warning(cause)
            } else {
                let effect = format!("{} would lose {amount}{frequency}", self.subject());
                self.problem(Severity::LostRequests, effect, cause)
            };
            problems.push((count(losses), problem));
        }
        problems.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
        problems.into_iter().map(|(_, problem)| problem).collect()
    }

    /// A worker that must never run twice stops first on purpose, so this is only a warning.
    fn gap_without_traffic(&self) -> Option<Cause> {
        let run = self.runs.iter().find(|run| run.summary.running.0 == 0 && run.deployment.is_some())?;
        let facts = run.facts;
        let must_stop_first = facts.minimum_percent == 0 && facts.maximum_percent < causes::maximum_with_room(facts);
        (facts.losses.is_none() && facts.desired > 0 && must_stop_first)
            .then(|| requests::no_minimum("no task runs for a while", facts))
    }
}

const fn is_lasting(cause: &Cause) -> bool {
    matches!(cause.kind, Kind::Crash | Kind::OutOfMemory | Kind::HealthCheck)
}

/// The service that an event is about. `None` if it can affect any.
fn subject(event: &Event) -> Option<&str> {
    let deployed = event.deploy.as_ref().map(|deploy| deploy.service.as_str());
    deployed.or_else(|| event.scale.as_ref().map(|scale| scale.service.as_str()))
}

/// The cause of a bad outcome without a symptom.
fn unexplained(run: &Run<'_>) -> Cause {
    match run.deployment.filter(|_| run.outcome() <= Outcome::Failed) {
        Some(deployment) => Cause::new(Kind::Other, deployment.reason.as_str()),
        None => Cause::new(Kind::Other, "it is still waiting when the rehearsal ends")
            .fix("rehearse for longer with --until, or see --timeline"),
    }
}
