//! Which step of a deployment is due. Pure: the same state and time give the same step, to the leader that asks for it and to `apply`.

use std::sync::Arc;

use drydock_kit::{ClockShift, Document, Millis, Next, Query, Scope, State, Timed};
use drydock_model::status::ServiceStatus;
use drydock_state::key::{ClusterId, ServiceKey};
use drydock_state::row::{ServiceRow, TaskSetRow};

use crate::configurations::shifts;
use crate::deployments::is_over;
use crate::hooks;
use crate::proto::codedeploy::{
    BlueGreenDeploymentConfiguration, DeploymentReadyAction, ErrorCode, LifecycleEvent, LifecycleEventStatus,
};
use crate::proto::state::{CodeDeployOpen, CodeDeployment};

/// Events that no function is asked in.
pub(super) const INSTALL: &str = "Install";
pub(super) const TEST_TRAFFIC: &str = "AllowTestTraffic";
pub(super) const TRAFFIC: &str = "AllowTraffic";
/// The first event after the replacement is ready for traffic.
const BEFORE_TRAFFIC: &str = "BeforeAllowTraffic";

const MINUTE_MS: Millis = 60_000;
/// So long a replacement may take to become steady, and a function to answer.
pub(super) const PATIENCE_MS: Millis = 60 * MINUTE_MS;

/// Between two looks at whether the replacement has become steady.
const REPLACEMENT_CHECK_MS: Millis = 100;
/// Between two looks at the service and the alarms, while a deployment waits for something else.
const SERVICE_CHECK_MS: Millis = 1_000;

/// Under the deployment's id.
impl Document for CodeDeployOpen {
    const KIND: &'static str = "codedeploy:open-deployment";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.may_be_due(&mut self.until);
    }
}

/// A step of a deployment.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Move {
    /// Begins the event; with a function it goes on once that has answered.
    Begin,
    /// Makes the replacement.
    Install,
    /// The event is over.
    Finish,
    /// Gives the replacement the test traffic.
    Test,
    /// Gives it this percentage of the production traffic, for so long if there is more.
    Shift(u32, Option<Millis>),
    /// Somebody has to continue until then.
    Ready(Millis),
    /// The old task set stays until then.
    Keep(Millis),
    /// The old task set ends, and the deployment with it.
    End,
    /// Somebody stopped it, or nobody continued; whether traffic goes back.
    Stop(Option<bool>),
    Fail(ErrorCode, String),
    /// These alarms are firing.
    Alarm(Vec<String>),
}

fn key(cluster: u64, number: u64) -> ServiceKey {
    ServiceKey { cluster: ClusterId(u32::try_from(cluster).unwrap_or_default()), number }
}

pub(super) fn service_key(row: &CodeDeployment) -> ServiceKey {
    key(row.cluster, row.service)
}

fn active(state: &State, key: ServiceKey) -> Option<&Arc<ServiceRow>> {
    state.service(key).filter(|row| row.status == ServiceStatus::Active && row.is_code_deploy())
}

/// The service of a deployment, while it exists and has CodeDeploy as its controller.
pub(super) fn service<'a>(state: &'a State, row: &CodeDeployment) -> Option<&'a Arc<ServiceRow>> {
    active(state, service_key(row))
}

/// A task set of a deployment, while it isn't deleted.
pub(super) fn task_set(state: &State, service: &ServiceRow, number: u64) -> Option<Arc<TaskSetRow>> {
    state.task_set(service.key.task_set(number)).filter(|row| !row.draining).cloned()
}

/// The event that is under way, or comes next.
pub(super) fn current(row: &CodeDeployment) -> Option<&LifecycleEvent> {
    row.events.iter().find(|event| event.status() != LifecycleEventStatus::Succeeded)
}

fn waits(row: &CodeDeployment) -> BlueGreenDeploymentConfiguration {
    row.info.as_ref().and_then(|info| info.blue_green_deployment_configuration).unwrap_or_default()
}

fn minutes(now: Millis, minutes: i32) -> Millis {
    now.saturating_add(Millis::try_from(minutes).unwrap_or_default().saturating_mul(MINUTE_MS))
}

pub(super) fn next(state: &State, scope: &Scope, now: Millis, row: &CodeDeployment) -> Option<Move> {
    if let Some(back) = row.stopped {
        return Some(Move::Stop(Some(back)));
    }
    let Some(service) = service(state, row) else {
        return Some(Move::Fail(ErrorCode::InvalidEcsService, "The ECS service is not ACTIVE any more.".to_owned()));
    };
    let firing = crate::alarms::firing(state, scope, &row.alarms);
    if !firing.is_empty() {
        return Some(Move::Alarm(firing));
    }
    let is_over = row.until.is_some_and(|until| until <= now);
    let Some(event) = current(row) else {
        let stays = waits(row).terminate_blue_instances_on_deployment_success.unwrap_or_default();
        return match row.until {
            None => Some(Move::Keep(minutes(now, stays.termination_wait_time_in_minutes()))),
            Some(_) => (is_over || row.continued).then_some(Move::End),
        };
    };
    let name = event.lifecycle_event_name();
    if event.status() == LifecycleEventStatus::Failed {
        let why = event.diagnostics.as_ref().map(|told| told.message().to_owned()).unwrap_or_default();
        let text = format!("The deployment failed because the validation function of {name} failed. {why}");
        return Some(Move::Fail(ErrorCode::HookExecutionFailure, text.trim_end().to_owned()));
    }
    let begins = event.status() == LifecycleEventStatus::Pending;
    match name {
        INSTALL if begins => Some(Move::Install),
        INSTALL => match task_set(state, service, row.green) {
            None => Some(Move::Fail(ErrorCode::EcsUpdateError, "The replacement task set was deleted.".to_owned())),
            Some(green) if green.progress.steady => Some(Move::Finish),
            Some(_) => is_over.then(|| {
                let text = "The deployment timed out while waiting for the replacement task set to become healthy. This \
                            time out period is 60 minutes.";
                Move::Fail(ErrorCode::Timeout, text.to_owned())
            }),
        },
        TEST_TRAFFIC => Some(Move::Test),
        TRAFFIC => (begins || is_over).then(|| shift(now, row)),
        BEFORE_TRAFFIC if begins && !row.continued => {
            let ready = waits(row).deployment_ready_option.unwrap_or_default();
            match row.until {
                _ if ready.action_on_timeout() != DeploymentReadyAction::StopDeployment => Some(Move::Begin),
                None => Some(Move::Ready(minutes(now, ready.wait_time_in_minutes()))),
                Some(_) => is_over.then_some(Move::Stop(None)),
            }
        }
        _ if begins => Some(Move::Begin),
        _ => is_over.then(|| {
            let text = format!("The deployment timed out while waiting for the validation function of {name}.");
            Move::Fail(ErrorCode::HookExecutionFailure, text)
        }),
    }
}

fn shift(now: Millis, row: &CodeDeployment) -> Move {
    let (shares, interval) = shifts(row.routing.as_ref().unwrap_or(&Default::default()));
    let share = shares.into_iter().find(|share| *share > row.traffic).unwrap_or(100);
    let until = now.saturating_add(Millis::from(interval).saturating_mul(MINUTE_MS));
    Move::Shift(share, (share < 100).then_some(until))
}

/// What looks need to know of a deployment; `None` for one that has ended.
pub(super) fn brief(row: &CodeDeployment) -> Option<CodeDeployOpen> {
    row.info.as_ref().filter(|info| !is_over(info))?;
    let event = current(row).filter(|event| event.status() == LifecycleEventStatus::InProgress);
    let name = event.map(LifecycleEvent::lifecycle_event_name).unwrap_or_default();
    Some(CodeDeployOpen {
        cluster: row.cluster,
        service: row.service,
        until: row.until.filter(|_| !row.continued && row.stopped.is_none()),
        replacement: if name == INSTALL { row.green } else { 0 },
        asks: row.hooks.iter().any(|hook| hook.event == name),
    })
}

/// Those of the deployments that haven't ended that are so, of all regions. No others are read in full.
pub(super) fn open(
    state: &State,
    is_so: impl Fn(&CodeDeployOpen) -> bool,
) -> impl Iterator<Item = (&Scope, CodeDeployment)> {
    state.scopes().flat_map(move |scope| {
        let ids = state.names_of::<CodeDeployOpen>(scope, "", &is_so);
        ids.into_iter().filter_map(move |id| Some((&**scope, state.document::<CodeDeployment>(scope, &id)?)))
    })
}

impl Timed for CodeDeployment {
    fn next(&self, id: &str, query: &Query<'_>) -> Next {
        let Some(open) = brief(self) else { return Next::Idle };
        if next(query.state, query.scope, query.now, self).is_some() {
            return Next::Write(hooks::step(query.scope, id, None));
        }
        let check = query.now + if open.replacement == 0 { SERVICE_CHECK_MS } else { REPLACEMENT_CHECK_MS };
        Next::At(self.until.filter(|until| *until > query.now).map_or(check, |until| until.min(check)))
    }
}
