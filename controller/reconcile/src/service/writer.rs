//! Turns what was decided about a service into changes, in an order in which each one's precondition still holds when
//! it is applied: the service's row first (later changes raise its version), then tasks, then the deployment, then what
//! is said about it.

use drydock_model::reasons::StopReason;
use drydock_model::status::{StopCause, StopCode, TaskStatus};
use drydock_state::event::Level;
use drydock_state::plan::{EmitServiceAction, PutServiceEvent, SetDeployment, SetService, StopTask};
use drydock_state::row::{HookRow, RolloutState, ServiceProgress, ServiceRow, TaskRow};
use drydock_state::{Change, Millis, RevisionKey, ServiceKey, TaskKey, TaskSetKey};

use super::deployment::{Look, TASKS_FAILED, Then, Turn};
use super::rolling::{Generation, Moves, Stage, Why};
use super::{Case, backoff, health, texts, wake_at, was_running, zones};
use crate::desk::Desk;
use crate::place::{Fault, Unplaced};

/// What protobuf puts before the name of a hook's stage.
const HOOK_STAGE: &str = "DEPLOYMENT_LIFECYCLE_HOOK_STAGE_";

/// Most tasks of one look that get an event each because their instance is unfit; the event of stopped tasks names more.
const UNFIT_NAMED_MAX: usize = 5;

/// `steady`: see [`is_steady`]; `starts` may have been added since, by rebalancing.
pub(super) fn write(
    desk: &mut Desk<'_>,
    case: &Case<'_>,
    moves: &Moves,
    starts: Vec<Change>,
    mut look: Look,
    steady: bool,
) {
    let set = &mut look.primary;
    write_progress(desk, case, steady && !case.rebalancing.goes);
    let stopped = write_stops(desk, case, moves);
    desk.changes.extend(starts);
    count_failures(case, set);
    let hooks = look.primary.hooks.clone().unwrap_or_default();
    write_deployment(desk, look.primary);
    if let Some(current) = look.current {
        write_deployment(desk, current);
    }
    if !stopped.is_empty() {
        say(desk, case.service.key, texts::stopped(&stopped));
        act(desk, case.service.key, Level::Info, "TASKS_STOPPED", "", Vec::new());
    }
    let pending = pending(moves.stop.iter().filter_map(|(at, _)| case.roster.tasks.get(*at).copied()));
    if pending > 0 {
        say(desk, case.service.key, texts::stopped_pending(pending));
    }
    say_deployment(desk, case, moves, &look.turn, &hooks);
    say_trouble(desk, case);
    zones::say_end(desk, case, moves);
    let under_way = case.rebalancing.goes && case.service.progress.rebalancing.is_some();
    if steady && !case.service.progress.steady && !under_way {
        say(desk, case.service.key, texts::STEADY.to_owned());
        act(desk, case.service.key, Level::Info, "SERVICE_STEADY_STATE", "", Vec::new());
        act_providers(desk, case.service.key, case.service.target_key());
    }
    zones::say_begin(desk, case);
}

/// One deployment, at its end (also one that has failed for its time alone), with as many healthy tasks as desired and none going, nor one that only its protection keeps
/// from it (rule 2.3).
pub(super) fn is_steady(case: &Case<'_>, moves: &Moves, starts: &[Change], turn: &Turn) -> bool {
    let held = case.primary.rollout_state == RolloutState::Failed && !case.primary.halted;
    let completed = *turn == Turn::Completed || held || case.primary.rollout_state == RolloutState::Completed;
    let quiet = moves.stop.is_empty() && moves.guarded == 0 && starts.is_empty();
    completed && quiet && case.is_ready() && !case.has_others() && case.roster.slots.iter().all(|slot| !slot.stopping)
}

fn write_progress(desk: &mut Desk<'_>, case: &Case<'_>, steady: bool) {
    let before = case.service.progress;
    let wake_at = next_wake(before.wake_at, wake_at(desk, case), desk.now);
    let progress = ServiceProgress {
        steady,
        start_failures: case.failures.rounds,
        not_before: case.not_before,
        wake_at,
        counted_until: case.failures.rounds_until,
        rebalancing: case.rebalancing.goes.then_some(case.count),
        rebalance_at: case.rebalancing.retry_at,
    };
    // Of a DAEMON service: how many instances should have a task.
    let desired = Some(case.shape.desired).filter(|count| *count != case.count);
    if progress != before || desired.is_some() {
        desk.changes.push(Change::SetService(SetService {
            service: case.service.key,
            version: case.service.version,
            progress: Some(progress),
            status: None,
            desired_count: desired,
        }));
    }
}

/// When to look again. A wake-up that comes too early costs a look; one that is moved at each look costs an entry in the
/// log.
pub(super) fn next_wake(before: Option<Millis>, wanted: Option<Millis>, now: Millis) -> Option<Millis> {
    match before.filter(|at| *at > now) {
        Some(set) if wanted.is_none_or(|at| set <= at) => Some(set),
        _ => wanted,
    }
}

/// ECS names the deployment or task set that started a task, even if a later deployment stops the task.
pub(super) fn scaling_reason(desk: &Desk<'_>, service: &ServiceRow, task: &TaskRow) -> String {
    let id_of = |number: u64| {
        let task_set = desk.view.task_set(service.key.task_set(number)).map(|row| row.id);
        task_set.or_else(|| desk.view.deployment(service.key.deployment(number)).map(|row| row.id))
    };
    // A service that has left the ECS controller has lost its earlier deployments.
    let id = task.service.and_then(|owner| id_of(owner.deployment)).or_else(|| id_of(service.primary_deployment));
    texts::scaling(id.unwrap_or(0))
}

/// Returns the tasks that were RUNNING, but for those that rebalancing stops.
fn write_stops(desk: &mut Desk<'_>, case: &Case<'_>, moves: &Moves) -> Vec<TaskKey> {
    let mut running = Vec::new();
    for (at, why) in &moves.stop {
        let Some(task) = case.roster.tasks.get(*at) else { continue };
        let reason = match why {
            Why::Unhealthy => health::unhealthy(task),
            Why::Draining => texts::draining(&case.service.name),
            Why::Scaling | Why::Unfit | Why::Rebalancing => scaling_reason(desk, case.service, task),
        };
        let current = case.roster.slots.get(*at).is_some_and(|slot| slot.generation == Generation::Target);
        let cause = Some(cause(*why, current));
        let stop = StopTask { task: task.key, code: StopCode::ServiceSchedulerInitiated, reason, cause };
        desk.end(task.key, Change::StopTask(stop));
        if was_running(task.last_status) && *why != Why::Rebalancing {
            running.push(task.key);
        }
    }
    running
}

/// How many of the tasks that stop have never run.
pub(super) fn pending<'a>(stops: impl Iterator<Item = &'a TaskRow>) -> u32 {
    u32::try_from(stops.filter(|task| task.last_status < TaskStatus::Running).count()).unwrap_or(u32::MAX)
}

/// What a service stops a task for; `current`: it is of the revision that the service goes to.
pub(super) fn cause(why: Why, current: bool) -> StopCause {
    match why {
        Why::Scaling if current => StopCause::ScaledIn,
        Why::Scaling => StopCause::Deployment,
        Why::Unhealthy => StopCause::HealthChecks,
        Why::Draining => StopCause::Drained,
        Why::Unfit | Why::Rebalancing => StopCause::Service,
    }
}

fn write_deployment(desk: &mut Desk<'_>, set: SetDeployment) {
    if set != SetDeployment::new(set.deployment, set.version) {
        desk.changes.push(Change::SetDeployment(Box::new(set)));
    }
}

fn count_failures(case: &Case<'_>, set: &mut SetDeployment) {
    let (primary, failures) = (case.primary, &case.failures);
    if failures.failed_tasks != primary.failed_tasks {
        set.failed_tasks = Some(failures.failed_tasks);
    }
    if failures.failed_until != primary.counted_until {
        set.counted_until = Some(failures.failed_until);
    }
    if failures.failed_at != primary.counted_at {
        set.counted_at = Some(failures.failed_at);
    }
    if failures.breaker != primary.failure_count {
        set.failure_count = Some(failures.breaker);
    }
    if failures.ran != primary.ever_ran {
        set.ever_ran = Some(failures.ran);
    }
}

fn say_deployment(desk: &mut Desk<'_>, case: &Case<'_>, moves: &Moves, turn: &Turn, hooks: &[HookRow]) {
    let (key, id) = (case.service.key, case.primary.id);
    match turn {
        Turn::Goes => {}
        Turn::Completed => say(desk, key, texts::completed(id)),
        Turn::Failed(why, then) => {
            say(desk, key, texts::failed(id, why));
            let ran = case.roster.count(|slot| slot.generation == Generation::Target && slot.stage != Stage::Starting);
            let missing = case.shape.desired.saturating_sub(ran);
            if why == TASKS_FAILED && missing > 0 {
                say(desk, key, texts::unlaunched(missing, id));
            }
            match then {
                Then::Held => {}
                Then::Stopped => say(desk, key, texts::stopped_for_good(id)),
                Then::Stalled => say(desk, key, texts::stalled(id)),
                Then::RollsBack(to) => say(desk, key, texts::rolling_back(*to)),
            }
        }
    }
    let come_to = |hook: &&HookRow| hook.awaits() && case.primary.hooks.iter().all(|known| known.id != hook.id);
    for hook in hooks.iter().filter(come_to) {
        let stage = hook.stage.as_str_name().trim_start_matches(HOOK_STAGE);
        say(desk, key, texts::paused(id, stage, &hook.hook_id()));
    }
    say_unfit(desk, case, moves);
    if moves.guarded > 0 && say_once(desk, key, texts::protected(case.primary.id)) {
        act(desk, key, Level::Info, "TASKSET_SCALE_IN_FAILURE_BY_TASK_PROTECTION", "", Vec::new());
    }
    if moves.deadlock {
        say_once(desk, key, texts::DEADLOCK.to_owned());
    }
}

/// Tasks of a DAEMON service whose instance doesn't meet the constraints any more.
fn say_unfit(desk: &mut Desk<'_>, case: &Case<'_>, moves: &Moves) {
    let unfit = moves.stop.iter().filter(|(_, why)| *why == Why::Unfit);
    let tasks: Vec<&TaskRow> = unfit.filter_map(|(at, _)| case.roster.tasks.get(*at).copied()).collect();
    if tasks.is_empty() {
        return;
    }
    let mut instances: Vec<u128> = Vec::new();
    for task in tasks.iter().take(UNFIT_NAMED_MAX) {
        let instance = task.instance.unwrap_or_default();
        instances.push(instance);
        say(desk, case.service.key, texts::unfit(task.key, instance));
    }
    let name = "SERVICE_DAEMON_PLACEMENT_CONSTRAINT_VIOLATED";
    act(desk, case.service.key, Level::Error, name, "", instances);
}

fn say_trouble(desk: &mut Desk<'_>, case: &Case<'_>) {
    let key = case.service.key;
    if let Some((_, why)) = &case.unplaced {
        say_unplaced(desk, key, why);
    }
    say_impaired(desk, key, case.failures.rounds, case.failures.grew);
    if case.failures.grew {
        report_failed_pull(desk, key);
    }
    say_throttled(desk, key, case.late);
}

/// ECS counts an image that can't be pulled as a fault of the service's configuration.
fn report_failed_pull(desk: &mut Desk<'_>, key: ServiceKey) {
    let newest = desk.view.stopped_tasks_of(key).max_by_key(|task| task.times.status_since);
    let reason = newest.map(|task| task.stopped_reason().to_owned());
    if let Some(reason) = reason.filter(|reason| matches!(StopReason::of(reason), StopReason::CannotPull(_))) {
        act(desk, key, Level::Error, "SERVICE_TASK_CONFIGURATION_FAILURE", &reason, Vec::new());
    }
}

/// The scheduler's own limit: a service launches so many tasks a minute, and `late` wait for the next.
pub(super) fn say_throttled(desk: &mut Desk<'_>, key: ServiceKey, late: u32) {
    if late > 0 && say_once(desk, key, texts::THROTTLED.to_owned()) {
        act(desk, key, Level::Error, "ECS_OPERATION_THROTTLED", "", Vec::new());
    }
}

pub(super) fn say_unplaced(desk: &mut Desk<'_>, key: ServiceKey, why: &Unplaced) {
    if say_once(desk, key, texts::unplaced(why)) {
        act_unplaced(desk, key, why);
    }
}

pub(super) fn act_unplaced(desk: &mut Desk<'_>, key: ServiceKey, why: &Unplaced) {
    if let Some(Fault::Configuration(error)) = why.fault.as_deref() {
        return act(desk, key, Level::Error, "SERVICE_TASK_CONFIGURATION_FAILURE", error, Vec::new());
    }
    let (reason, instances) = match why.closest {
        _ if why.pool.is_fargate() => ("RESOURCE:FARGATE", Vec::new()),
        Some((instance, refusal)) => (refusal.reason(), vec![instance]),
        None => ("NO ACTIVE INSTANCES", Vec::new()),
    };
    desk.changes.push(Change::EmitServiceAction(EmitServiceAction {
        service: key,
        level: Level::Error,
        name: "SERVICE_TASK_PLACEMENT_FAILURE".to_owned(),
        reason: reason.to_owned(),
        instances,
        capacity_providers: why.pool.provider().map(str::to_owned).into_iter().collect(),
    }));
}

pub(super) fn say_impaired(desk: &mut Desk<'_>, key: ServiceKey, rounds: u32, grew: bool) {
    let impaired = grew && rounds >= backoff::IMPAIRED_AFTER_FAILURES;
    if impaired && say_once(desk, key, texts::IMPAIRED.to_owned()) {
        act(desk, key, Level::Warn, "SERVICE_TASK_START_IMPAIRED", "", Vec::new());
    }
}

/// Says it with the task set's name in the prefix.
pub(super) fn say_of_task_set(desk: &mut Desk<'_>, key: TaskSetKey, message: String) {
    let (service, task_set) = (key.service, Some(key.number));
    desk.changes.push(Change::PutServiceEvent(PutServiceEvent { service, message, task_set }));
}

pub(super) fn say(desk: &mut Desk<'_>, service: ServiceKey, message: String) {
    desk.changes.push(Change::PutServiceEvent(PutServiceEvent { service, message, task_set: None }));
}

/// Says it unless it has been said for the same cause. Returns whether it was said now.
pub(crate) fn say_once(desk: &mut Desk<'_>, service: ServiceKey, message: String) -> bool {
    let of_now = desk.changes.iter().rev().take_while(|change| {
        matches!(change, Change::PutServiceEvent(put) if put.service == service)
            || matches!(change, Change::EmitServiceAction(_))
    });
    let spoken = of_now.into_iter().any(|change| matches!(change, Change::PutServiceEvent(_)));
    let fresh = !texts::said(desk.view, service, &message, desk.now, spoken);
    if fresh {
        say(desk, service, message);
    }
    fresh
}

/// With a service or a task set, the capacity providers of its revision are in steady state, too.
pub(super) fn act_providers(desk: &mut Desk<'_>, service: ServiceKey, revision: RevisionKey) {
    let strategy = desk.view.revision(revision).map(|row| &row.document.capacity_provider_strategy);
    let named = strategy.into_iter().flatten().filter_map(|item| item.capacity_provider.clone());
    let capacity_providers: Vec<String> = named.collect();
    if capacity_providers.is_empty() {
        return;
    }
    desk.changes.push(Change::EmitServiceAction(EmitServiceAction {
        service,
        level: Level::Info,
        name: "CAPACITY_PROVIDER_STEADY_STATE".to_owned(),
        reason: String::new(),
        instances: Vec::new(),
        capacity_providers,
    }));
}

pub(super) fn act(
    desk: &mut Desk<'_>,
    service: ServiceKey,
    level: Level,
    name: &str,
    reason: &str,
    instances: Vec<u128>,
) {
    desk.changes.push(Change::EmitServiceAction(EmitServiceAction {
        service,
        level,
        name: name.to_owned(),
        reason: reason.to_owned(),
        instances,
        capacity_providers: Vec::new(),
    }));
}
