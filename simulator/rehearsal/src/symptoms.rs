//! Collects the [`Facts`] of a run: why tasks were stopped, and what holds each service up at the end.

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::limits::INITIAL_CHECK_MS;
use drydock_engine::{is_essential, stop_timeout_ms};
use drydock_model::reasons::StopReason;
use drydock_model::status::{HealthStatus, StopCause, StopCode};
use drydock_model::task_definition::HEALTH_INTERVAL;
use drydock_proto::elasticloadbalancingv2::TargetHealthReasonEnum;
use drydock_reconcile::place::{Refusal, Unplaced};
use drydock_reconcile::{Shortage, Wait, explain_service};
use drydock_state::balancing::drained_at;
use drydock_state::row::{ContainerRow, ServiceRow, TaskRow};
use drydock_state::{Key, ServiceKey, State, TaskKey};

use super::behaviour::{Behaviours, containers, servers, target_checks};
use super::facts::{Facts, Losses, Obstacle, SlowStart, Symptom};
use super::units::Span;

/// The exit code that SIGKILL leaves.
const KILLED: i32 = 137;
/// The different symptoms of tasks that are kept for a service. Later ones are dropped.
const SYMPTOMS_MAX: usize = 32;

/// The facts so far.
pub(crate) struct Symptoms<'a> {
    behaviours: Behaviours<'a>,
    services: BTreeMap<ServiceKey, Facts>,
    /// The stopping tasks whose failure has been examined. Their health may still change while they drain.
    examined: BTreeSet<TaskKey>,
    /// The revisions whose times have been examined, and whether that was for a starting task.
    revisions: BTreeSet<(ServiceKey, u64, bool)>,
}

impl<'a> Symptoms<'a> {
    pub(crate) const fn new(behaviours: Behaviours<'a>) -> Self {
        Self { behaviours, services: BTreeMap::new(), examined: BTreeSet::new(), revisions: BTreeSet::new() }
    }

    /// Examines the tasks that an entry has changed.
    pub(crate) fn see(&mut self, state: &State, changed: &BTreeSet<Key>) {
        for key in changed {
            let Key::Task(key) = key else { continue };
            let Some(task) = state.task(*key) else { continue };
            let Some(owner) = task.service else { continue };
            if self.revisions.insert((owner.service, owner.revision, task.is_pending())) {
                let facts = self.services.entry(owner.service).or_default();
                facts.symptoms.extend(slow_stop(state, task, &self.behaviours));
                facts.has_unknown_start |= task.is_pending() && !self.behaviours.knows_start(state, task);
            }
            if task.stop_code.is_none() {
                continue;
            }
            let Some(service) = state.service(owner.service) else { continue };
            // A deployment that replaces broken tasks isn't to blame for them.
            let is_current = owner.deployment >= service.primary_deployment;
            let facts = self.services.entry(owner.service).or_default();
            let mut symptom = None;
            if task.is_stopped() {
                self.examined.remove(key);
                symptom = match task.stop_code {
                    Some(StopCode::TaskFailedToStart) => is_current.then(|| start_failure(state, task)),
                    Some(StopCode::EssentialContainerExited) => crash(state, task).filter(|_| is_current),
                    _ => None,
                };
            } else if is_current && task.stop_cause == Some(StopCause::HealthChecks) && self.examined.insert(*key) {
                match slow_start(state, service, task, &self.behaviours) {
                    Some(start) => facts.slow_start = facts.slow_start.take().max(Some(start)),
                    None => symptom = failed_check(state, task),
                }
            }
            if facts.symptoms.len() < SYMPTOMS_MAX {
                facts.symptoms.extend(symptom);
            }
        }
    }

    /// The facts of each service by its name, given the last state and the cluster's clock at the end.
    pub(crate) fn close(
        mut self,
        state: &State,
        now_ms: u64,
        mut losses: BTreeMap<String, Losses>,
    ) -> BTreeMap<String, Facts> {
        let mut all_facts = BTreeMap::new();
        for service in state.all_services() {
            let mut facts = Facts {
                losses: losses.remove(&*service.name),
                last_old_stop: last_old_stop(state, service, &self.behaviours),
                desired: service.desired_count,
                minimum_percent: service.minimum_healthy_percent(),
                maximum_percent: service.maximum_percent(),
                waits_divisor: state.settings().waits_divisor,
                ..self.services.remove(&service.key).unwrap_or_default()
            };
            let alarms = state.deployments(service.key).filter_map(|deployment| deployment.alarms.as_deref());
            let names = alarms.flat_map(|alarms| &alarms.triggered_alarm_names);
            facts.symptoms.extend(names.map(|name| Symptom::Alarm { name: name.clone() }));
            if !service.progress.steady
                && let Some(explanation) = explain_service(state, service.key, now_ms.max(state.now()))
            {
                facts.symptoms.extend(explanation.waits.into_iter().filter_map(blockage));
            }
            all_facts.insert(service.name.to_string(), facts);
        }
        all_facts
    }
}

/// A rehearsal may end while old tasks still drain, so their ends are calculated.
fn last_old_stop(state: &State, service: &ServiceRow, behaviours: &Behaviours<'_>) -> Option<Span> {
    let deployment = state.deployment(service.primary_key()).filter(|row| !row.source_revisions.is_empty())?;
    let expected_end = |task: &TaskRow| -> Option<u64> {
        let sigterm_at = drained_at(state, task).or(task.times.stopping_at)?;
        let stop_time = containers(state, task).iter().map(|container| behaviours.stop_time(task, container)).max()?;
        Some(sigterm_at + stop_time.0)
    };
    let tasks = state.live_tasks_of(service.key).chain(state.stopped_tasks_of(service.key));
    let old_tasks = tasks.filter(|task| task.service.is_some_and(|owner| owner.deployment < deployment.key.number));
    let last_end = old_tasks.filter_map(|task| task.times.stopped_at.or_else(|| expected_end(task))).max()?;
    Some(Span(last_end.saturating_sub(deployment.created_at)))
}

fn start_failure(state: &State, task: &TaskRow) -> Symptom {
    let pull_failure =
        containers(state, task).iter().zip(task.containers.iter()).find_map(|(definition, container)| {
            let error = container.reason.as_deref()?.strip_prefix("CannotPullContainerError: ")?;
            Some(Symptom::PullFailed { image: definition.image().to_owned(), error: error.to_owned() })
        });
    pull_failure.unwrap_or_else(|| Symptom::StartFailed { error: task.stopped_reason().to_owned() })
}

/// The other containers were stopped after the crash, so the culprit is the one whose exit looks least like a stop.
fn crash(state: &State, task: &TaskRow) -> Option<Symptom> {
    let is_out_of_memory = |container: &ContainerRow| {
        container.reason.as_deref().is_some_and(|reason| StopReason::of(reason) == StopReason::OutOfMemory)
    };
    let pairs = containers(state, task).iter().zip(task.containers.iter());
    let (definition, container) =
        pairs.filter(|(definition, _)| is_essential(definition)).min_by_key(|(_, container)| {
            (
                !is_out_of_memory(container),
                matches!(container.exit_code, None | Some(0)),
                container.exit_code == Some(KILLED),
            )
        })?;
    let name = definition.name().to_owned();
    if is_out_of_memory(container) {
        let of_task = || state.definition(&task.definition)?.document.memory().parse().ok();
        return Some(Symptom::OutOfMemory { container: name, limit_mib: definition.memory.or_else(of_task) });
    }
    Some(Symptom::Exited { container: name, code: container.exit_code? })
}

/// The kill itself may come after the end of the rehearsal: a deployment doesn't wait for it, and its own tasks stop in the next one.
fn slow_stop(state: &State, task: &TaskRow, behaviours: &Behaviours<'_>) -> Option<Symptom> {
    containers(state, task).iter().find_map(|container| {
        let stop_timeout = Span(stop_timeout_ms(container));
        let is_killed = behaviours.written_stop_time(task, container)? > stop_timeout;
        is_killed.then(|| Symptom::Killed { container: container.name().to_owned(), stop_timeout })
    })
}

fn seconds(count: u32) -> Span {
    Span(u64::from(count) * 1_000)
}

/// Describes an unhealthy task if more time would have saved it.
fn slow_start(state: &State, service: &ServiceRow, task: &TaskRow, behaviours: &Behaviours<'_>) -> Option<SlowStart> {
    let grace = Span(service.health_check_grace_ms());
    let ready_after = servers(state, task).map(|container| behaviours.ready_after(task, container)).max()?;
    // A new target needs one success. Once it has been unhealthy, it needs the whole healthy threshold.
    let of_targets = target_checks(state, task).filter_map(|check| {
        let patience = seconds(check.interval_s * check.unhealthy_threshold.saturating_sub(1));
        let recovery = seconds(check.interval_s * check.healthy_threshold);
        (ready_after.0 + INITIAL_CHECK_MS > patience.0).then_some(SlowStart {
            ready_after,
            recovery,
            grace,
            container: None,
        })
    });
    let of_containers =
        containers(state, task).iter().zip(task.containers.iter()).filter_map(|(definition, container)| {
            let check = definition.health_check.as_ref().filter(|_| container.health == HealthStatus::Unhealthy)?;
            Some(SlowStart {
                ready_after: behaviours.ready_after(task, definition),
                recovery: seconds(check.interval.unwrap_or(HEALTH_INTERVAL).unsigned_abs()),
                grace,
                container: Some((definition.name().to_owned(), seconds(check.start_period().unsigned_abs()))),
            })
        });
    let age_ms = state.now().saturating_sub(task.times.started_at?);
    let healthy_ms = |start: &SlowStart| start.ready_after.0 + start.recovery.0;
    let starts: Vec<SlowStart> = of_targets.chain(of_containers).filter(|start| age_ms < healthy_ms(start)).collect();
    let mut slowest = starts.iter().max_by_key(|start| healthy_ms(start))?.clone();
    if starts.len() > 1 {
        // Only the grace period covers several checks.
        slowest.container = None;
    }
    Some(slowest)
}

fn failed_check(state: &State, task: &TaskRow) -> Option<Symptom> {
    let mut pairs = containers(state, task).iter().zip(task.containers.iter());
    if let Some((definition, _)) =
        pairs.find(|(definition, container)| is_essential(definition) && container.health == HealthStatus::Unhealthy)
    {
        return Some(Symptom::ContainerUnhealthy { container: definition.name().to_owned() });
    }
    let (target, check) =
        task.targets.iter().zip(target_checks(state, task)).find(|(target, _)| target.is_unhealthy())?;
    Some(match target.health.reason() {
        TargetHealthReasonEnum::TargetTimeout => Symptom::TargetTimedOut { timeout: seconds(check.timeout_s) },
        _ => Symptom::TargetUnhealthy { description: target.health.description().to_owned() },
    })
}

/// The symptom of a wait that doesn't end by itself.
fn blockage(wait: Wait) -> Option<Symptom> {
    match wait {
        Wait::Placement { tasks, why, lacks, .. } => Some(Symptom::Unplaced { tasks, obstacle: obstacle(&why, lacks) }),
        Wait::Bounds { deadlock: true, .. } => Some(Symptom::Deadlock),
        Wait::Hook { stage, .. } => Some(Symptom::Paused { stage }),
        _ => None,
    }
}

fn obstacle(unplaced: &Unplaced, shortages: Vec<Shortage>) -> Obstacle {
    if let Some(fault) = &unplaced.fault {
        return Obstacle::Other(fault.text().to_owned());
    }
    let Some((_, refusal)) = unplaced.closest else { return Obstacle::NoInstance };
    if let Some(expression) = unplaced.expression(refusal) {
        return Obstacle::Constraint(expression.to_owned());
    }
    let is_cause = |shortage: &Shortage| (shortage.name == "ATTRIBUTE") == (refusal == Refusal::Attribute);
    match (refusal, shortages.into_iter().find(is_cause)) {
        (Refusal::Pool | Refusal::Agent | Refusal::Location, _) => Obstacle::NoInstance,
        (Refusal::DistinctInstance, _) => Obstacle::Constraint("distinctInstance".to_owned()),
        (Refusal::Attribute, Some(shortage)) => Obstacle::Attributes(shortage.values),
        (Refusal::Lacking(_), Some(shortage)) if shortage.name.starts_with("PORTS") => Obstacle::Ports(shortage.values),
        (Refusal::Lacking(_), Some(Shortage { name, needed, left, .. })) => {
            Obstacle::Shortage { resource: name, needed, left }
        }
        _ => Obstacle::Other(refusal.reason().to_owned()),
    }
}
