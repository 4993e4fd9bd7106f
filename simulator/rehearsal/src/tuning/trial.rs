//! Rehearses one deployment with one plan, only for as long as its outcome is open.

use std::fmt;

use drydock_model::deployment::Shift;
use drydock_model::reasons::StopReason;
use drydock_model::status::{DesiredStatus, StopCode};
use drydock_proto::ecs::DeploymentConfiguration;
use drydock_state::State;
use drydock_state::row::ServiceRow;

use super::adjustments::Plan;
use super::pace::Pace;
use super::subject::Subject;
use super::{Durations, Outcome};
use crate::check::Fault;
use crate::director::Director;
use crate::rate::Rate;
use crate::scenario::{Begin, Event, InstanceGroup, Load, Point, Requests, Scenario, Settings, TargetGroup};
use crate::script::load_at;
use crate::units::Span;
use crate::{Failure, Look, Materials, Record, UNTIL_MAX_MS, request_of};

/// The milliseconds after which a trial counts as stalled, beside its bake times.
const TRIAL_MS_MAX: u64 = 6 * 3_600_000;
/// A trial also counts as stalled if no task changes for this many milliseconds, beside the waits that its settings explain.
const STALL_MS: u64 = 20 * 60_000;
/// The grace period in seconds while the cluster is set up. The old tasks must run even if the current settings would stop them.
const SETUP_GRACE_S: i32 = 3_600;
/// The requests in a second if the scenario has none. Any rate reveals a loss, because failures are rounded up.
const RATE_DEFAULT: Rate = Rate::whole(10);
/// The key of the task definition whose health checks a plan has changed.
const TUNED_DEFINITION: &str = "the tuned task definition";

/// Why a deployment is unacceptable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// ECS or ELB refuses the settings, with this message.
    Refused(String),
    /// A new task stops, for this reason.
    TaskFails(String),
    /// The deployment fails, for this reason.
    Fails(String),
    /// Requests fail, most of them in this way.
    LosesRequests(Failure),
    /// The deployment doesn't finish, because new tasks can't be placed.
    NoRoom,
    /// The deployment doesn't finish for another reason.
    Stalls,
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(message) => write!(out, "the settings are refused ({message})"),
            Self::TaskFails(reason) => write!(out, "new tasks stop ({reason})"),
            Self::Fails(reason) => write!(out, "the deployment fails ({reason})"),
            Self::LosesRequests(Failure::NoTask | Failure::NotReady) => {
                out.write_str("requests fail while no task is ready")
            }
            Self::LosesRequests(Failure::TooMany) => out.write_str("requests fail because the tasks are overloaded"),
            Self::LosesRequests(Failure::Error) => out.write_str("the application responds with errors"),
            Self::LosesRequests(_) => out.write_str("requests in flight are cut off"),
            Self::NoRoom => out.write_str("the cluster has no room for new tasks"),
            Self::Stalls => out.write_str("the deployment doesn't finish"),
        }
    }
}

pub(super) fn ignore(_: &Look<'_>) {}

pub(super) fn run(
    subject: &Subject<'_>,
    room: Option<&[InstanceGroup]>,
    plan: &Plan,
    pace: Pace,
    seed: u64,
) -> Result<Outcome, Fault> {
    let (mut scenario, mut materials) = stage(subject, room, plan);
    pace.impose(&mut scenario, &mut materials);
    let mut spectator = ignore;
    let mut director = Director::new(&scenario, &materials, seed, &mut spectator)?;
    director.prepare()?;
    let name = subject.deploy.service.as_str();
    let state = director.state();
    let service =
        state.all_services().find(|row| *row.name == *name).ok_or_else(|| format!("{name} wasn't created"))?;
    let mut progress = Progress {
        before: service,
        patience: patience(subject, plan),
        last_change: 0,
        changed_at: Span(0),
        last_stop: Span(0),
        failure: None,
    };
    let record = director.play_until(|at, state| progress.is_decided(at, state))?;
    Ok(judge(name, &record, progress.failure)
        .map(|completed| Durations { completed, stopped: completed.max(progress.last_stop) }))
}

/// A scenario whose only event is the plan's deployment. With `room`, it has no other services.
pub(super) fn stage(subject: &Subject<'_>, room: Option<&[InstanceGroup]>, plan: &Plan) -> (Scenario, Materials) {
    let name = &subject.deploy.service;
    let mut materials = subject.materials.clone();
    let mut scenario = subject.scenario.clone();
    scenario.until = Span((TRIAL_MS_MAX + bake_ms(subject)).min(UNTIL_MAX_MS));
    scenario.controllers = Some(1);
    scenario.begin = Some(Begin::Settled);
    scenario.expect.clear();
    if scenario.settings.fast {
        // The advice is for production, where no delay is shortened.
        scenario.settings = Settings::default();
    }
    if let Some(instances) = room {
        scenario.instances = instances.to_vec();
    }
    scenario.services.retain_mut(|service| {
        service.scaling = None;
        let mut request = request_of(service, &materials);
        if request.service_name() != name {
            return room.is_none();
        }
        request.health_check_grace_period_seconds = Some(SETUP_GRACE_S);
        drop_hooks(request.deployment_configuration.as_mut());
        service.request = Some(request);
        true
    });
    put_users(subject, &mut scenario);

    let mut deploy = plan.deploy.clone();
    let request = deploy.request.get_or_insert_default();
    request.force_new_deployment = Some(true);
    request.health_check_grace_period_seconds.get_or_insert(subject.before.request.health_check_grace_period_seconds());
    drop_hooks(request.deployment_configuration.as_mut());
    if !plan.checks.is_empty() {
        let mut definition = subject.definition.clone();
        for container in &mut definition.container_definitions {
            if let Some((checks, check)) = plan.checks.get(container.name()).zip(container.health_check.as_mut()) {
                check.interval = Some(checks.interval);
                check.retries = Some(checks.retries);
                check.start_period = Some(checks.start_period);
            }
        }
        // The time at which the old check passed says nothing about the new check.
        for image in materials.images.iter_mut().chain(&mut scenario.images).filter(|image| image.ready_after.is_some())
        {
            let mut changed =
                definition.container_definitions.iter().filter(|container| plan.checks.contains_key(container.name()));
            if changed.any(|container| image.stage().is_for(definition.family(), container)) {
                image.healthy_after = None;
            }
        }
        materials.definitions.insert(TUNED_DEFINITION.to_owned(), definition);
        deploy.task_definition = Some(TUNED_DEFINITION.to_owned());
    }
    scenario.events = vec![Event { at: Some(Span(0)), deploy: Some(deploy), ..Event::default() }];
    (scenario, materials)
}

/// Nobody would continue a paused trial.
fn drop_hooks(configuration: Option<&mut DeploymentConfiguration>) {
    if let Some(configuration) = configuration {
        configuration.lifecycle_hooks = None;
    }
}

/// The load stays as it is at the beginning, when the service has the tasks that are rehearsed.
fn put_users(subject: &Subject<'_>, scenario: &mut Scenario) {
    let constant = |load: &Load| Load {
        most: None,
        points: vec![Point { at: Span(0), load: load_at(load, Span(0)) }],
        ..load.clone()
    };
    scenario.load = subject.load.map(constant).into_iter().collect();
    let assumed = || Requests {
        service: subject.deploy.service.clone(),
        a_second: subject.load.is_none().then_some(RATE_DEFAULT),
        takes: None,
        longest: None,
    };
    scenario.requests = subject.requests.cloned().or_else(|| subject.has_users().then(assumed)).into_iter().collect();
}

/// An upper bound of the time for which a deployment bakes.
fn bake_ms(subject: &Subject<'_>) -> u64 {
    let configurations =
        [&subject.before, &subject.after].map(|service| service.request.deployment_configuration.as_ref());
    let minutes = configurations.into_iter().flatten().map(Shift::of).map(|shift| {
        let steps = std::iter::successors(Some(0), |weight| Some(shift.next(*weight)).filter(|next| next > weight));
        steps.map(|_| u64::from(shift.step_bake_minutes)).sum::<u64>() + u64::from(shift.bake_minutes)
    });
    minutes.max().unwrap_or(0) * 60_000
}

/// The longest time in milliseconds for which no task of a working deployment changes.
fn patience(subject: &Subject<'_>, plan: &Plan) -> u64 {
    let mut service = subject.before.clone();
    service.apply(subject.scenario, &plan.deploy);
    let wait =
        |group: &TargetGroup| group.deregistration_delay().max(group.interval().saturating_mul(group.healthy_checks()));
    let seconds = service.target_groups.values().map(wait).max().unwrap_or(0);
    let start = subject.start_allowance.map_or(0, |time| time.0);
    (STALL_MS + bake_ms(subject) + u64::from(seconds.unsigned_abs()) * 1_000).saturating_add(start)
}

/// Follows the deployment of a trial.
struct Progress<'a> {
    /// The service before the deployment.
    before: &'a ServiceRow,
    patience: u64,
    /// When a task last changed its status, by the cluster's clock and by the rehearsal's.
    last_change: u64,
    changed_at: Span,
    /// The time from the deployment's creation until the last old task stopped. A deployment is complete while that task still drains,
    /// but the service isn't steady.
    last_stop: Span,
    /// Why a new task was stopped.
    failure: Option<String>,
}

impl Progress<'_> {
    fn is_decided(&mut self, at: Span, state: &State) -> bool {
        let key = self.before.key;
        let deployment = state.deployments(key).find(|row| row.key.number > self.before.primary_deployment);
        for task in state.live_tasks_of(key).chain(state.stopped_tasks_of(key)) {
            if task.times.status_since > self.last_change {
                self.last_change = task.times.status_since;
                self.changed_at = at;
            }
            let is_new = task.service.is_some_and(|owner| owner.deployment > self.before.primary_deployment);
            if let Some((deployment, stopped_at)) = deployment.zip(task.times.stopped_at).filter(|_| !is_new) {
                self.last_stop = self.last_stop.max(Span(stopped_at.saturating_sub(deployment.created_at)));
            }
            let Some(reason) = task.stopped_reason.as_deref().filter(|_| is_new) else { continue };
            // The scheduler also stops sound tasks, to balance zones.
            if task.stop_code != Some(StopCode::ServiceSchedulerInitiated) || StopReason::of(reason).is_unhealthy() {
                // The rest names a target group that exists only in the rehearsal.
                self.failure = reason.split(" in (target-group").next().map(str::to_owned);
                return true;
            }
        }
        let is_stopping = state.live_tasks_of(key).any(|task| task.desired_status == DesiredStatus::Stopped);
        let is_over = !is_stopping && state.deployments(key).all(|row| row.is_final());
        is_over || at.0.saturating_sub(self.changed_at.0) > self.patience
    }
}

fn judge(service: &str, record: &Record, task_failure: Option<String>) -> Result<Span, Problem> {
    if let Some(fault) = record.refused.first() {
        return Err(Problem::Refused(fault.message.clone()));
    }
    if let Some(reason) = task_failure {
        return Err(Problem::TaskFails(reason));
    }
    let deployment =
        record.deployments.iter().find(|deployment| deployment.service == service && deployment.number > 1);
    let Some((deployment, finished)) = deployment.and_then(|deployment| Some((deployment, deployment.finished?)))
    else {
        let lacks_room = record.summary.iter().any(|summary| summary.service == service && summary.unplaced);
        return Err(if lacks_room { Problem::NoRoom } else { Problem::Stalls });
    };
    if deployment.status != "SUCCESSFUL" {
        return Err(Problem::Fails(deployment.reason.clone()));
    }
    let failures = record.requests.iter().flat_map(|requests| &requests.failed).filter(|(_, count)| **count > 0);
    match failures.max_by_key(|(_, count)| **count) {
        Some((failure, _)) => Err(Problem::LosesRequests(*failure)),
        None => Ok(Span(finished.0.saturating_sub(deployment.created.0))),
    }
}
