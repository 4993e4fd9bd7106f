//! What failed tasks do to a service: the start-failure throttle, a deployment's `failedTasks` and what its circuit
//! breaker counts (rule 2.3).

use std::collections::BTreeMap;

use drydock_model::status::{HealthStatus, StopCause, StopCode, TaskStatus};
use drydock_state::row::{DeploymentRow, ServiceProgress, ServiceRow, TaskRow, TaskSetRow};
use drydock_state::{Millis, State};

use super::breaker::{self, Failure};
use super::health::Checks;
use super::rests::ended_by_itself;
use super::tasks::Tasks;
use super::{backoff, deployment, texts};

/// Counts after a look at the tasks of the primary deployment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Failures {
    /// Rounds of failed starts in a row.
    pub(crate) rounds: u32,
    /// `createdAt` of the newest task counted in `rounds`.
    pub(crate) rounds_until: Millis,
    /// `failedTasks`.
    pub(crate) failed_tasks: u32,
    /// When the newest task counted in `failed_tasks` stopped.
    pub(crate) failed_until: Millis,
    /// How many of them stopped exactly then.
    pub(crate) failed_at: u32,
    /// What the circuit breaker has counted.
    pub(crate) breaker: u32,
    /// A task of the deployment has run.
    pub(crate) ran: bool,
    /// Another round has failed since the last look.
    pub(crate) grew: bool,
}

/// Looks at all tasks of the primary deployment, to which the service goes since `since`. Both counts are of consecutive
/// failures. A task that has run ends the rounds of failed starts, whatever became of it: ECS slows down none that start.
/// `failed_tasks` is 0 again once a task counts as healthy after the last failure: that one runs heals nothing, for it may end at
/// once.
pub(crate) fn count(
    view: &State,
    tasks: &Tasks<'_>,
    service: &ServiceRow,
    (primary, since): (&DeploymentRow, Millis),
    now: Millis,
) -> Failures {
    let before = if deployment::is_fresh(primary) { ServiceProgress::default() } else { service.progress };
    let mut seen = Seen::default();
    let mut checked: BTreeMap<Option<u64>, Checks> = BTreeMap::new();
    let ours = |task: &&TaskRow| task.service.is_some_and(|owner| owner.deployment == service.primary_deployment);
    let mut checks_of = |task: &TaskRow| {
        let revision = task.service.map(|owner| owner.revision);
        *checked.entry(revision).or_insert_with(|| Checks::of(view, task))
    };
    for task in tasks.live.iter().copied().filter(ours) {
        if task.last_status == TaskStatus::Running {
            let checks = checks_of(task);
            let healthy_at = healthy_at(view, task, checks).filter(|at| *at <= now);
            // A task that was told to stop has left the roster, so nothing wakes the service when it would count as healthy.
            seen.healthy_at = seen.healthy_at.max(healthy_at.filter(|_| task.is_running()));
            seen.ran |= task.is_running();
            seen.stayed |= healthy_at.is_some() || checks.have_spoken(task);
        }
        seen.note_run(task);
    }
    for task in tasks.stopped.iter().copied().filter(ours) {
        seen.note_run(task);
        let ran = task.times.started_at.is_some() && task.times.created_at >= since;
        seen.ran |= ran;
        let checks = checks_of(task);
        seen.stayed |= ran && (checks.have_spoken(task) || !ended_early(view, task));
        if failed_to_start(task) {
            seen.start_failures.push(task.times.created_at);
        }
        let failure = failed_to_start(task).then_some(Failure::Start);
        let unwell = failed_checks(task) || (ended_by_itself(task) && !was_well(view, task, checks));
        if let Some(failure) = failure.or(unwell.then_some(Failure::Unwell)) {
            seen.failures.push((task.times.status_since, failure));
        }
    }
    seen.settle(before, primary)
}

/// Rounds of failed starts in a row of one task set's tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StartFailures {
    /// How many.
    pub(crate) rounds: u32,
    /// `createdAt` of the newest task counted in `rounds`.
    pub(crate) rounds_until: Millis,
    /// Another round has failed since the last look.
    pub(crate) grew: bool,
}

/// Looks at all tasks of a task set, as [`count`] does at those of a deployment.
pub(crate) fn of_task_set(tasks: &Tasks<'_>, row: &TaskSetRow) -> StartFailures {
    let before = row.progress;
    let ours = |task: &&TaskRow| task.service.is_some_and(|owner| owner.deployment == row.key.number);
    let mut seen = Seen::default();
    tasks.live.iter().copied().filter(ours).for_each(|task| seen.note_run(task));
    for task in tasks.stopped.iter().copied().filter(ours) {
        seen.note_run(task);
        if failed_to_start(task) {
            seen.start_failures.push(task.times.created_at);
        }
    }
    let (rounds, rounds_until) = seen.rounds(before);
    StartFailures { rounds, rounds_until, grew: rounds > before.start_failures }
}

/// The last failed starts in a row of the revision that last served, and until when it starts no task for them. Without
/// this, one that can't start any more takes, again and again, the room of the deployment that is to replace it.
pub(crate) fn of_source(view: &State, tasks: &Tasks<'_>, deployment: u64) -> Option<(u32, Millis)> {
    let ours = |task: &&TaskRow| task.service.is_some_and(|owner| owner.deployment == deployment);
    let mut seen = Seen::default();
    tasks.all().filter(ours).for_each(|task| seen.note_run(task));
    let ran = seen.newest_run.unwrap_or_default();
    let stopped = tasks.stopped.iter().copied().filter(ours);
    let failed: Vec<&TaskRow> = stopped.filter(|task| failed_to_start(task) && task.times.created_at > ran).collect();
    let last = failed.iter().map(|task| task.times.status_since).max()?;
    let (rounds, _) = backoff::rounds(0, ran, failed.iter().map(|task| task.times.created_at));
    Some((rounds, last.saturating_add(view.settings().shortened(backoff::DELAY_SOURCE_MS))))
}

/// Tasks of the revision that last served which have ended since the service goes to another, by themselves or by
/// somebody's hand, without those in whose place another of that revision has come to run.
pub(crate) fn lost_of_source(tasks: &Tasks<'_>, deployment: u64, since: Millis) -> u32 {
    let ours = |task: &&TaskRow| task.service.is_some_and(|owner| owner.deployment == deployment);
    let gave_way = |task: &TaskRow| failed_checks(task) || task.stop_cause == Some(StopCause::Drained);
    let taken = |task: &TaskRow| task.stop_code == Some(StopCode::ServiceSchedulerInitiated) && !gave_way(task);
    let ended = |task: &&TaskRow| task.last_status > TaskStatus::Running && task.times.status_since >= since;
    let lost =
        || tasks.all().filter(ours).filter(|task| ended(task) && !taken(task)).map(|task| task.times.status_since);
    // Those that came for one whose row has been collected meanwhile have replaced none of the others.
    let Some(first) = lost().min() else { return 0 };
    let came = |task: &&TaskRow| task.last_status >= TaskStatus::Running && task.times.created_at >= first;
    let replaced = tasks.all().filter(ours).filter(came).count();
    u32::try_from(lost().count().saturating_sub(replaced)).unwrap_or(u32::MAX)
}

/// It never ran, by its own fault: neither stopped by anybody nor lost with its instance.
pub(crate) fn failed_to_start(task: &TaskRow) -> bool {
    let own_fault =
        matches!(task.stop_code, None | Some(StopCode::TaskFailedToStart | StopCode::EssentialContainerExited));
    task.times.started_at.is_none() && own_fault
}

/// It was replaced because its health checks failed.
pub(crate) fn failed_checks(task: &TaskRow) -> bool {
    let by_us = task.stop_code == Some(StopCode::ServiceSchedulerInitiated);
    by_us && texts::is_unhealthy(task.stopped_reason())
}

/// Whether a task that has ended had come to count as healthy. On real accounts tasks whose container exits right after its
/// start trip the breaker, and AWS doesn't say how long after: <https://github.com/aws/containers-roadmap/issues/1206>.
fn was_well(view: &State, task: &TaskRow, checks: Checks) -> bool {
    match checks.verdict(task).0 {
        _ if !checks.any() => !ended_early(view, task),
        HealthStatus::Healthy => true,
        HealthStatus::Unhealthy => false,
        // Once it has said anything, it says so no more only where a container was started again. What it had said isn't
        // known any more: it was well, as a rule.
        HealthStatus::Unknown => checks.have_spoken(task),
    }
}

/// Whether a task that has ended ran for less than it takes to count as healthy without a check. Its agent's clock says so:
/// reports may come late.
fn ended_early(view: &State, task: &TaskRow) -> bool {
    let times = &task.times;
    let ended = times.execution_stopped_at.or(times.stopped_at);
    let ran = times.started_at.zip(ended).map_or(0, |(started, ended)| ended.saturating_sub(started));
    ran < view.settings().healthy_after_ms
}

/// When a RUNNING task came to count as healthy, or will: see [`super::roster`].
fn healthy_at(view: &State, task: &TaskRow, checks: Checks) -> Option<Millis> {
    if checks.any() {
        let (health, since) = checks.verdict(task);
        return since.filter(|_| health == HealthStatus::Healthy);
    }
    Some(task.times.status_since.saturating_add(view.settings().healthy_after_ms))
}

#[derive(Default)]
struct Seen {
    /// `createdAt` of the newest task that has run.
    newest_run: Option<Millis>,
    start_failures: Vec<Millis>,
    /// One RUNS, or did since the service goes to this deployment.
    ran: bool,
    /// One did so for as long as it takes to count as healthy, or until its checks said something.
    stayed: bool,
    /// When each stopped, and how it failed; also those that were counted before.
    failures: Vec<(Millis, Failure)>,
    /// When the newest that is healthy became so.
    healthy_at: Option<Millis>,
}

impl Seen {
    fn note_run(&mut self, task: &TaskRow) {
        if task.times.started_at.is_some() || task.last_status == TaskStatus::Running {
            self.newest_run = self.newest_run.max(Some(task.times.created_at));
        }
    }

    /// The failures that the deployment's row hasn't counted: those after `counted_until`, and those of that very
    /// millisecond beyond `counted_at`.
    fn not_counted(&self, primary: &DeploymentRow) -> Vec<(Millis, Failure)> {
        let mut counted = primary.counted_at;
        let is_new = |(at, _): &&(Millis, Failure)| {
            if *at == primary.counted_until && counted > 0 {
                counted -= 1;
                return false;
            }
            *at >= primary.counted_until
        };
        self.failures.iter().filter(is_new).copied().collect()
    }

    /// Rounds of failed starts in a row, and until when they are counted.
    fn rounds(&mut self, before: ServiceProgress) -> (u32, Millis) {
        let failed = std::mem::take(&mut self.start_failures);
        let (counted, until) = backoff::rounds(before.start_failures, before.counted_until, failed);
        (if self.newest_run > Some(until) { 0 } else { counted }, until)
    }

    fn settle(mut self, before: ServiceProgress, primary: &DeploymentRow) -> Failures {
        let ran = primary.ever_ran || self.ran;
        let new = self.not_counted(primary);
        let (rounds, rounds_until) = self.rounds(before);
        let failed_until = new.iter().map(|(at, _)| *at).max().unwrap_or(primary.counted_until);
        let at_until = new.iter().filter(|(at, _)| *at == failed_until).count();
        let before_at = if failed_until == primary.counted_until { primary.counted_at } else { 0 };
        let healed = self.healthy_at > Some(failed_until);
        let count = |of: usize| u32::try_from(of).unwrap_or(u32::MAX);
        Failures {
            rounds,
            rounds_until,
            failed_tasks: if healed { 0 } else { primary.failed_tasks.saturating_add(count(new.len())) },
            failed_until,
            failed_at: before_at.saturating_add(count(at_until)),
            breaker: breaker::count(primary, &new, self.healthy_at, self.stayed),
            ran,
            grew: rounds > before.start_failures,
        }
    }
}
