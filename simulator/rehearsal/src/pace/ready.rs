//! When an application became ready, worked out from when its task's health changed. Pure.
//!
//! A check only bounds that time: it lies between the check that passed and the one before it. A task that never passed gives only a
//! lower bound. Events don't say which check changed, so that follows from the checks' schedules. All times are milliseconds since the
//! task's start.

use drydock_engine::limits::INITIAL_CHECK_MS;
use drydock_model::reasons::StopReason;
use drydock_model::task_definition::{HEALTH_RETRIES, has_health_check};
use drydock_proto::ecs::ContainerDefinition;

use super::memory::Life;
use super::{AFTER_CHECK_MS, interval, ms};
use crate::scenario::TargetGroup;

/// A check can seem this early, because a task counts as started a little after its container.
const EARLY_MS: u64 = 500;
/// A check and its report can be this late on a busy machine.
const LATE_MS: u64 = 2_000;
/// A target may have become healthy under more patient settings than today's. A later change than this has another cause.
const FORMER_PATIENCE_MAX_MS: u64 = 120_000;

/// The health check of a target group. The slowest is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TargetCheck {
    interval: u64,
    /// A new target that hasn't answered by then is unhealthy. Until then it is checked every second, whatever the interval.
    patience: u64,
    /// From the first success of an unhealthy target until it is healthy.
    recovery: u64,
}

impl TargetCheck {
    pub(super) fn of(group: &TargetGroup) -> Self {
        let interval = ms(group.interval());
        let span = |checks: i32| interval.saturating_mul(u64::try_from(checks).unwrap_or_default().saturating_sub(1));
        Self { interval, patience: span(group.unhealthy_checks()), recovery: span(group.healthy_checks()) }
    }

    /// The latest time at which a new target's first verdict is reported. Each counted failure can slip by one check.
    fn verdict_by(self) -> u64 {
        self.patience + self.patience / self.interval.max(1) * INITIAL_CHECK_MS + LATE_MS
    }
}

/// What a task's checks show.
#[derive(Debug, Clone, Copy)]
pub(super) enum Readiness {
    Ready(Ready),
    /// It failed its checks for as long as it was observed.
    NotBefore(u64),
}

/// The times of a task that became ready.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ready {
    /// A time with which the same checks would give the same results.
    pub(super) estimate: u64,
    /// The upper bound.
    pub(super) at_most: u64,
    /// When its container's health check passed, if that is known.
    pub(super) container_passed: Option<u64>,
}

/// `None` if the task has no checks, its events are lost, or its checks haven't decided.
pub(super) fn readiness(life: &Life<'_>) -> Option<Readiness> {
    let changes = life.changes?;
    match life.target {
        Some(target) => behind_load_balancer(life, changes, target),
        None => by_container(life, changes),
    }
}

fn by_container(life: &Life<'_>, changes: &[u64]) -> Option<Readiness> {
    let every = interval(life.main)?;
    let checks = life.definition.container_definitions.iter().filter(|container| has_health_check(container)).count();
    if life.was_unhealthy() {
        // A further change means that it was healthy first.
        return (changes.len() == checks).then_some(Readiness::NotBefore(life.observed_for));
    }
    // A single check alternates and ended healthy, so the number of changes shows whether its first verdict was a failure.
    let passed = if checks == 1 { changes.get(1 - changes.len() % 2) } else { changes.last() };
    let passed = *passed.filter(|_| life.is_well())?;
    // A rollback stops an unhealthy task like any other, and a stopped task doesn't show its health.
    let may_be_failure =
        life.task.stop_code.is_some() && changes.len() == 1 && passed + EARLY_MS >= last_try(life.main, every)?;
    if may_be_failure && life.steady_within().is_none() {
        return None;
    }
    // The estimate is early in the interval, so that a stricter check fails in a rehearsal only if it must fail.
    let estimate = (passed + AFTER_CHECK_MS).saturating_sub(every);
    Some(Readiness::Ready(Ready { estimate, at_most: passed, container_passed: Some(passed) }))
}

/// When a container whose checks all fail becomes UNHEALTHY.
fn last_try(container: &ContainerDefinition, every: u64) -> Option<u64> {
    let check = container.health_check.as_ref()?;
    let retries = u64::try_from(check.retries.unwrap_or(HEALTH_RETRIES)).ok()?;
    Some(every.max(ms(check.start_period())) + every * retries.saturating_sub(1))
}

/// Checks run a little late. If a container's last try was the one that passed, the observed time would make it UNHEALTHY.
pub(super) fn in_time(container: &ContainerDefinition, every: u64, passed: u64) -> u64 {
    last_try(container, every).filter(|last| passed + EARLY_MS < last + every).map_or(passed, |last| passed.min(last))
}

fn behind_load_balancer(life: &Life<'_>, changes: &[u64], target: TargetCheck) -> Option<Readiness> {
    let last = changes.last().copied().unwrap_or(0);
    let every = interval(life.main);
    let failure = changes.iter().position(|&change| is_target_failure(life, change, last, target));
    // Before a first verdict, only the report of the target's address and the container's check change anything.
    let is_first_verdict =
        |place: &usize| *place <= 1 + usize::from(every.is_some()) && changes[*place] <= target.verdict_by();
    if let Some(place) = failure.filter(is_first_verdict) {
        return Some(after_failure(life, changes[place], last, target));
    }
    // A lone early change may be the report of the address, so the task must have outlasted its first verdict.
    let is_decided = last > LATE_MS || life.observed_for > target.verdict_by() || life.steady_within().is_some();
    if !life.is_well() || !is_decided {
        return None;
    }
    let mut passes = changes[..failure.unwrap_or(changes.len())].to_vec();
    let container_passed = every.and_then(|every| container_pass(&passes, every)).map(|place| passes.remove(place));
    let (timely, late): (Vec<u64>, Vec<u64>) = passes.iter().partition(|&&change| change <= target.verdict_by());
    let passed = match (timely.as_slice(), late.as_slice()) {
        ([] | [..=LATE_MS], &[change @ ..=FORMER_PATIENCE_MAX_MS]) => change,
        // Without a change, the first check passed before the task was reported as running.
        _ => timely.last().map_or(0, |&change| change.min(target.patience)),
    };
    let estimate = passed.saturating_sub(INITIAL_CHECK_MS / 2);
    Some(Readiness::Ready(Ready { estimate, at_most: last.max(INITIAL_CHECK_MS), container_passed }))
}

/// A service keeps few events, so a change also counts as a failure if its time and the task's fate fit one.
fn is_target_failure(life: &Life<'_>, change: u64, last: u64, target: TargetCheck) -> bool {
    let is_due = (target.patience.saturating_sub(EARLY_MS)..=target.verdict_by()).contains(&change);
    let has_recovered = last + EARLY_MS >= change + target.interval + target.recovery;
    let was_replaced = change == last && StopReason::of(life.task.stopped_reason()) == StopReason::UnhealthyTarget;
    life.was_reported_unhealthy(change).unwrap_or(is_due && (has_recovered || was_replaced))
}

/// The readiness of a target whose first verdict was a failure.
fn after_failure(life: &Life<'_>, failed: u64, last: u64, target: TargetCheck) -> Readiness {
    if last == failed || life.was_unhealthy() {
        // It may have passed some checks, but not enough.
        return Readiness::NotBefore(life.observed_for.saturating_sub(target.recovery + target.interval).max(failed));
    }
    let first_success = last.saturating_sub(target.recovery);
    let (estimate, at_most) = if first_success + EARLY_MS >= failed + target.interval {
        // The first verdict may have slipped, and all later checks with it.
        let slip = failed.saturating_sub(target.patience).min(target.interval / 4);
        (first_success.saturating_sub(target.interval / 2 + slip), first_success)
    } else {
        // It recovered under other settings than today's.
        (failed.midpoint(last), last)
    };
    Readiness::Ready(Ready { estimate, at_most, container_passed: None })
}

/// The place of the change at which the container's check passed, which happens at a multiple of its interval.
fn container_pass(changes: &[u64], every: u64) -> Option<usize> {
    let lateness = |change: u64| (change + EARLY_MS).checked_sub(every)?.checked_rem(every);
    // Usually both checks wait for the same thing, and the container's check notices it within an interval of the target's.
    if let &[.., previous, last] = changes
        && last <= previous + every + LATE_MS
        && lateness(last).is_some_and(|late| late <= LATE_MS)
    {
        return Some(changes.len() - 1);
    }
    let candidates = changes.iter().enumerate().filter_map(|(place, &change)| Some((lateness(change)?, place)));
    candidates.min().map(|(_, place)| place)
}
