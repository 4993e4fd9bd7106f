//! How deployments end, and how traffic goes back to where it was: by a deployment of its own, as on AWS.

use drydock_kit::{Apply, timestamp};
use drydock_state::balancing::shares::share_listener;
use drydock_state::outcome::Halt;

use crate::deployments::add_deployment;
use crate::moves::{drop_others, keep, make_own};
use crate::names::new_id;
use crate::proto::codedeploy::{
    AutoRollbackEvent, DeploymentCreator, DeploymentInfo, DeploymentStatus, ErrorCode, ErrorInformation,
    LifecycleEventStatus, RollbackInfo,
};
use crate::proto::state::CodeDeployment;

/// How a deployment ends.
pub(super) enum Ending {
    Succeeded,
    /// By request, which may say whether traffic goes back; or because nobody continued it.
    Stopped(Option<bool>),
    Failed(ErrorCode, String),
    /// These alarms are firing.
    Alarm(Vec<String>),
}

/// Whether a deployment rolls back by itself after such an end.
pub(super) fn rolls_back(info: &DeploymentInfo, after: AutoRollbackEvent) -> bool {
    let given = info.auto_rollback_configuration.as_ref();
    given.is_some_and(|given| given.enabled() && given.events().any(|event| event == after))
}

/// Without a rollback traffic and task sets stay as they are, until the next deployment begins.
pub(super) fn end_deployment(apply: &mut Apply<'_>, mut row: CodeDeployment, ending: Ending) -> Result<(), Halt> {
    let mut info = row.info.take().unwrap_or_default();
    let (status, error, back) = match ending {
        Ending::Succeeded => (DeploymentStatus::Succeeded, None, false),
        Ending::Stopped(back) => {
            let why = match back {
                Some(_) => "The deployment was stopped by a user.",
                None => "The deployment was stopped because traffic rerouting wasn't started in time.",
            };
            let back = back.unwrap_or_else(|| rolls_back(&info, AutoRollbackEvent::DeploymentStopOnRequest));
            (DeploymentStatus::Stopped, Some((ErrorCode::ManualStop, why.to_owned())), back)
        }
        Ending::Alarm(names) => {
            let why = format!(
                "One or more alarms have been activated according to the Amazon CloudWatch metrics you selected, and the affected \
                 deployments have been stopped. Activated alarms: <{}>",
                names.join(", ")
            );
            let back = rolls_back(&info, AutoRollbackEvent::DeploymentStopOnAlarm);
            (DeploymentStatus::Stopped, Some((ErrorCode::AlarmActive, why)), back)
        }
        Ending::Failed(code, why) => {
            let back = rolls_back(&info, AutoRollbackEvent::DeploymentFailure);
            (DeploymentStatus::Failed, Some((code, why)), back)
        }
    };
    info.set_status(status);
    info.error_information =
        error.map(|(code, message)| ErrorInformation { code: Some(code.into()), message: Some(message) });
    info.complete_time = Some(timestamp(apply.now));
    for event in &mut row.events {
        match event.status() {
            LifecycleEventStatus::Pending => event.set_status(LifecycleEventStatus::Skipped),
            LifecycleEventStatus::InProgress => event.set_status(LifecycleEventStatus::Failed),
            _ => {}
        }
    }
    row.until = None;
    // Without a replacement there is nothing to take back.
    if back && row.green != 0 {
        info.rollback_info = Some(roll_deployment_back(apply, &mut row, &info)?);
    }
    row.info = Some(info);
    keep(apply, &row);
    Ok(())
}

/// All traffic is the old task set's again, and the replacement goes. A deployment of its own says so, which is over at once. Where
/// the traffic can't go back, somebody has changed the listener, and both task sets stay: either may be in use.
fn roll_deployment_back(
    apply: &mut Apply<'_>,
    row: &mut CodeDeployment,
    info: &DeploymentInfo,
) -> Result<RollbackInfo, Halt> {
    let (green, blue) = ((row.green_group.as_str(), 0), (row.blue_group.as_str(), 100));
    if let Err(why) = share_listener(apply, &row.production_listener, green, blue, false) {
        let rollback_message = Some(format!("The deployment could not be rolled back: {why}"));
        return Ok(RollbackInfo { rollback_message, ..RollbackInfo::default() });
    }
    if !row.test_listener.is_empty() {
        // It may lead to neither, as it did before there was test traffic.
        let _ = share_listener(apply, &row.test_listener, green, blue, false);
    }
    row.traffic = 0;
    make_own(apply, row, row.blue);
    drop_others(apply, row, row.blue)?;
    let id = new_id(&mut apply.ids);
    let at = Some(timestamp(apply.now));
    let made = DeploymentInfo {
        deployment_id: Some(id.clone()),
        previous_revision: info.revision.clone(),
        revision: info.previous_revision.clone(),
        status: Some(DeploymentStatus::Succeeded.into()),
        error_information: None,
        create_time: at,
        start_time: at,
        complete_time: at,
        description: None,
        creator: Some(DeploymentCreator::CodeDeployRollback.into()),
        rollback_info: Some(RollbackInfo {
            rollback_triggering_deployment_id: info.deployment_id.clone(),
            rollback_message: Some(format!("Traffic is back where it was before {}.", info.deployment_id())),
            ..RollbackInfo::default()
        }),
        ..info.clone()
    };
    let done = CodeDeployment { info: Some(made), events: Vec::new(), hooks: Vec::new(), ..row.clone() };
    add_deployment(apply, &done);
    Ok(RollbackInfo {
        rollback_message: Some(format!("The deployment was rolled back by {id}.")),
        rollback_deployment_id: Some(id),
        ..RollbackInfo::default()
    })
}
