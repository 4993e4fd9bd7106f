//! Whether a service is well, and in a few words why not: of all that is told of it, what somebody has to mend.

use drydock_proto::control::{ExplainServiceResponse, Leaver, Wait, WaitKind};
use drydock_proto::ecs::{DeploymentRolloutState, HealthStatus, Service};
use prost_types::Timestamp;

use crate::failure::cause;
use crate::fit;
use crate::placement::placement_lines;
use crate::service::{given_up, group_name, waited_for};
use crate::short::{quoted, tasks};
use crate::waits::{dependency_lines, wait_line};

/// For so many seconds after a task failed its service isn't well, whatever else is true of it.
pub const FAILURE_COUNTS_S: i64 = 120;
/// Characters of the reason.
const WHY_CHARS_MAX: usize = 300;

/// What is wrong with a service, without its name before it and without a full stop; `None` where nothing is.
#[must_use]
pub fn of(answer: &ExplainServiceResponse) -> Option<String> {
    let service = answer.service.as_ref().filter(|service| service.status() == "ACTIVE")?;
    let now = answer.now.as_ref();
    let stuck = answer.waits.iter().find(|wait| is_bad(wait));
    let is_recent = |at: &Timestamp| now.is_some_and(|now| now.seconds.saturating_sub(at.seconds) < FAILURE_COUNTS_S);
    let failure = answer.last_failure.as_ref();
    let failure =
        failure.filter(|failure| stuck.is_some_and(is_of_failures) || failure.at.as_ref().is_some_and(is_recent));
    let ill = waited_for(answer).filter(|other| other.health_status() == HealthStatus::Unhealthy);
    let unplaced = answer.waits.iter().find_map(|wait| Some((wait.tasks(), wait.placement.as_ref()?)));
    let unhealthy = answer.unwell_targets.iter().find(|targets| targets.state == "unhealthy");
    let unused = answer.unwell_targets.iter().find(|targets| targets.state == "unused");
    let outage = answer.unwell_targets.iter().find(|targets| targets.is_outage);
    let (what, why) = if let Some((count, placement)) = unplaced {
        (format!("can't place {}", tasks(count)), placement_lines(placement).into_iter().next()?)
    } else if let Some(ill) = ill {
        ("can't start its tasks".to_owned(), dependency_lines(ill, None, now).into_iter().nth(1)?)
    } else if let Some(failure) = failure {
        (failing(answer, service).to_owned(), cause(failure)?)
    } else if let Some(targets) = outage {
        (format!("has no healthy target in target group {}", group_name(targets)), targets.description.clone())
    } else if let Some(targets) = unused {
        let what = format!("has {} that target group {} doesn't use", tasks(targets.tasks), group_name(targets));
        (what, targets.description.clone())
    } else if let Some(targets) = unhealthy {
        // Within the grace period no task has been stopped yet.
        let what =
            format!("has {} failing the health check of target group {}", tasks(targets.tasks), group_name(targets));
        (what, targets.description.clone())
    } else {
        ("is unhealthy".to_owned(), wait_line(stuck?, now))
    };
    Some(format!("{what}: {}", fit::end(quoted(&why), WHY_CHARS_MAX)))
}

fn failing(answer: &ExplainServiceResponse, service: &Service) -> &'static str {
    let is_rolling_back = answer.waits.iter().any(|wait| wait.kind() == WaitKind::Rollback);
    match answer.deployment.as_ref().map(|deployment| deployment.rollout_state()) {
        _ if is_rolling_back => "is being rolled back",
        _ if given_up(answer).is_some() => "was rolled back",
        Some(DeploymentRolloutState::Failed) => "failed to deploy",
        Some(DeploymentRolloutState::InProgress) if service.deployments.len() > 1 => "has a failing deployment",
        _ if answer.steady => "lost a task",
        _ => "is failing",
    }
}

/// Whether a wait is none that a service which is well goes through.
fn is_bad(wait: &Wait) -> bool {
    match wait.kind() {
        WaitKind::Placement | WaitKind::Disconnected | WaitKind::Grace => true,
        WaitKind::Bounds => wait.bounds.is_some_and(|bounds| bounds.deadlock),
        _ => is_of_failures(wait),
    }
}

fn is_of_failures(wait: &Wait) -> bool {
    match wait.kind() {
        WaitKind::BackOff | WaitKind::Failed => true,
        WaitKind::Replacing => wait.leaver() == Leaver::Unhealthy,
        _ => false,
    }
}
