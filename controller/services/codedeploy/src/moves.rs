//! Carries out the steps of deployments. The leader asks for one whenever one is due.

use drydock_kit::{Apply, Millis, Scope, timestamp};
use drydock_state::balancing::shares::share_listener;
use drydock_state::key::Key;
use drydock_state::outcome::{Halt, Outcome};
use drydock_state::{Answer, Fail};
use prost::Message as _;

use crate::deployments::is_over;
use crate::endings::{Ending, end_deployment};
use crate::functions::settle;
use crate::proto::codedeploy::{DeploymentInfo, DeploymentStatus, ErrorCode, LifecycleEventStatus};
use crate::proto::state::{CodeDeployOpen, CodeDeployStep, CodeDeployment};
use crate::steps::{Move, PATIENCE_MS, brief, current, next, service, service_key, task_set};

/// The call that carries a [`CodeDeployStep`] in the log. No client can make it.
pub(crate) const STEP: &str = "/drydock.state.v1.CodeDeploy/Step";

/// Carries out what is due by now; nothing where that was done already.
pub(crate) fn take_step(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let step = CodeDeployStep::decode(request).map_err(|error| apply.contradiction(error.to_string()))?;
    let scope = Scope { region: step.region.clone(), account: step.account.clone() };
    apply.in_scope(&scope, |apply| {
        let Some(mut row) = apply.state.document::<CodeDeployment>(&scope, &step.deployment) else { return Ok(()) };
        if let Some(answer) = &step.answer {
            if settle(&mut row, apply.now, &answer.execution, answer.succeeded, &answer.failure).is_ok() {
                keep(apply, &row);
            }
            return Ok(());
        }
        let is_open = row.info.as_ref().is_some_and(|info| !is_over(info));
        match next(apply.state, &scope, apply.now, &row).filter(|_| is_open) {
            Some(due) => advance(apply, row, due),
            None => Ok(()),
        }
    })?;
    Ok(Outcome::Answered(Vec::new()))
}

/// Puts the event that is under way into another status.
pub(super) fn set_event(row: &mut CodeDeployment, now: Millis, status: LifecycleEventStatus) {
    let Some(name) = current(row).map(|event| event.lifecycle_event_name().to_owned()) else { return };
    for event in row.events.iter_mut().filter(|event| event.lifecycle_event_name() == name) {
        event.start_time.get_or_insert(timestamp(now));
        if status != LifecycleEventStatus::InProgress {
            event.end_time = Some(timestamp(now));
        }
        event.set_status(status);
    }
}

fn info(row: &mut CodeDeployment) -> &mut DeploymentInfo {
    row.info.get_or_insert_default()
}

/// Traffic can't go where it should: somebody has changed the listener or a target group.
fn not_led(why: &str) -> Ending {
    let text = format!("The ELB could not be updated due to the following error: {why}");
    Ending::Failed(ErrorCode::ElasticLoadBalancingInvalid, text)
}

fn advance(apply: &mut Apply<'_>, mut row: CodeDeployment, due: Move) -> Result<(), Halt> {
    row.updated_at = apply.now;
    info(&mut row).start_time.get_or_insert(timestamp(apply.now));
    info(&mut row).set_status(DeploymentStatus::InProgress);
    if let Some(ending) = carry_out(apply, &mut row, due)? {
        return end_deployment(apply, row, ending);
    }
    keep(apply, &row);
    Ok(())
}

/// Returns how the deployment ends, if this is its last step.
fn carry_out(apply: &mut Apply<'_>, row: &mut CodeDeployment, due: Move) -> Result<Option<Ending>, Halt> {
    match due {
        Move::Begin => begin(apply, row),
        Move::Install => return install(apply, row),
        Move::Finish => {
            set_event(row, apply.now, LifecycleEventStatus::Succeeded);
            row.until = None;
        }
        Move::Test => {
            let (green, blue) = ((row.green_group.as_str(), 100), (row.blue_group.as_str(), 0));
            if let Err(why) = share_listener(apply, &row.test_listener, green, blue, true) {
                return Ok(Some(not_led(&why)));
            }
            set_event(row, apply.now, LifecycleEventStatus::Succeeded);
        }
        Move::Shift(share, until) => return Ok(shift(apply, row, share, until).err()),
        Move::Ready(until) => {
            info(row).set_status(DeploymentStatus::Ready);
            row.until = Some(until);
        }
        Move::Keep(until) => {
            info(row).instance_termination_wait_time_started = Some(true);
            row.until = Some(until);
        }
        Move::End => {
            // The old task set may only go once nothing leads to it, whatever somebody did to the listener meanwhile.
            if let Err(ending) = lead(apply, row, 100) {
                return Ok(Some(ending));
            }
            drop_others(apply, row, row.green)?;
            return Ok(Some(Ending::Succeeded));
        }
        Move::Stop(back) => return Ok(Some(Ending::Stopped(back))),
        Move::Alarm(names) => return Ok(Some(Ending::Alarm(names))),
        Move::Fail(code, why) => return Ok(Some(Ending::Failed(code, why))),
    }
    Ok(None)
}

/// Keeps a deployment, and what looks need to know of it. Whoever waits for its next step is told by its service.
pub(super) fn keep(apply: &mut Apply<'_>, row: &CodeDeployment) {
    let id = row.info.as_ref().map(DeploymentInfo::deployment_id).unwrap_or_default();
    crate::triggers::notify(apply, row);
    apply.put_document(apply.scope, id, row);
    match brief(row) {
        Some(open) => apply.put_document(apply.scope, id, &open),
        None => apply.remove_document::<CodeDeployOpen>(apply.scope, id),
    }
    apply.mark(Key::Service(service_key(row)));
}

/// Gives the replacement this percentage of the production traffic, and the old task set the rest.
fn lead(apply: &mut Apply<'_>, row: &CodeDeployment, share: u32) -> Result<(), Ending> {
    let (green, blue) = ((row.green_group.as_str(), share), (row.blue_group.as_str(), 100 - share));
    share_listener(apply, &row.production_listener, green, blue, false).map_err(|why| not_led(&why))
}

fn begin(apply: &mut Apply<'_>, row: &mut CodeDeployment) {
    let name = current(row).map(|event| event.lifecycle_event_name().to_owned()).unwrap_or_default();
    (row.until, row.continued) = (None, false);
    let execution = apply.ids.uuid();
    let status = match row.hooks.iter_mut().find(|hook| hook.event == name) {
        Some(hook) => {
            hook.execution = execution;
            row.until = Some(apply.now.saturating_add(PATIENCE_MS));
            LifecycleEventStatus::InProgress
        }
        None => LifecycleEventStatus::Succeeded,
    };
    set_event(row, apply.now, status);
}

/// All traffic is the old task set's, and what is left of earlier deployments goes. Then the replacement is made, in the other
/// target group.
fn install(apply: &mut Apply<'_>, row: &mut CodeDeployment) -> Result<Option<Ending>, Halt> {
    if let Err(ending) = lead(apply, row, 0) {
        return Ok(Some(ending));
    }
    drop_others(apply, row, row.blue)?;
    let Some(owner) = service(apply.state, row).cloned() else { return Ok(None) };
    let request = row.replacement.clone().unwrap_or_default();
    match apply.add_task_set(&owner, &request) {
        Ok(made) => row.green = made.key.number,
        Err(Fail::Halt(halt)) => return Err(halt),
        Err(Fail::Refused(error)) => {
            let text = format!(
                "The ECS service cannot be updated due to an unexpected error: {} (Error Code: {}). Check your ECS \
                 service status.",
                error.message, error.name
            );
            return Ok(Some(Ending::Failed(ErrorCode::EcsUpdateError, text)));
        }
    }
    set_event(row, apply.now, LifecycleEventStatus::InProgress);
    row.until = Some(apply.now.saturating_add(PATIENCE_MS));
    Ok(None)
}

fn shift(apply: &mut Apply<'_>, row: &mut CodeDeployment, share: u32, until: Option<Millis>) -> Result<(), Ending> {
    lead(apply, row, share)?;
    (row.traffic, row.until) = (share, until);
    if until.is_some() {
        set_event(row, apply.now, LifecycleEventStatus::InProgress);
        return Ok(());
    }
    set_event(row, apply.now, LifecycleEventStatus::Succeeded);
    make_own(apply, row, row.green);
    Ok(())
}

/// Makes one of a deployment's task sets that which the service shows as its own.
pub(super) fn make_own(apply: &mut Apply<'_>, row: &CodeDeployment, number: u64) {
    let Some(owner) = service(apply.state, row).cloned() else { return };
    if let Some(found) = task_set(apply.state, &owner, number) {
        apply.make_primary(&owner, &found);
    }
}

/// Deletes all task sets of the service but one.
pub(super) fn drop_others(apply: &mut Apply<'_>, row: &CodeDeployment, stays: u64) -> Result<(), Halt> {
    let Some(owner) = service(apply.state, row).cloned() else { return Ok(()) };
    let all: Vec<_> = apply.state.task_sets(owner.key).cloned().collect();
    for other in all.iter().filter(|other| other.key.number != stays && !other.draining && other.is_shown()) {
        apply.drain_task_set(other, &owner)?;
    }
    apply.touch_service(&owner, |_| {});
    Ok(())
}
