//! Whether a service is well, and in a few words why not: of all that is told of it, what somebody has to mend.

use drydock_proto::control::{ExplainServiceResponse, Leaver, Wait, WaitKind};
use drydock_proto::ecs::{DeploymentRolloutState, HealthStatus, Service};
use drydock_words::failure::cause;
use drydock_words::fit;
use drydock_words::placement::placement_lines;
use drydock_words::service::{given_up, waited_for};
use drydock_words::short::{quoted, tasks};
use drydock_words::waits::{dependency_lines, wait_line};

use crate::limits::{EXCERPT_CHARS_MAX, FAILURE_COUNTS_MS};
use crate::logs::Wish;
use crate::parts::millis;

/// What is wrong with a service, without its name before it and without a full stop; `None` where nothing is.
pub(crate) fn of(answer: &ExplainServiceResponse) -> Option<String> {
    let service = answer.service.as_ref().filter(|service| service.status() == "ACTIVE")?;
    let now = answer.now.as_ref();
    let stuck = answer.waits.iter().find(|wait| is_bad(wait));
    let is_recent = |at| now.is_some_and(|now| millis(now).saturating_sub(millis(at)) < FAILURE_COUNTS_MS);
    let failure = answer.last_failure.as_ref();
    let failure =
        failure.filter(|failure| stuck.is_some_and(is_of_failures) || failure.at.as_ref().is_some_and(is_recent));
    let ill = waited_for(answer).filter(|other| other.health_status() == HealthStatus::Unhealthy);
    let unplaced = answer.waits.iter().find_map(|wait| Some((wait.tasks(), wait.placement.as_ref()?)));
    let (what, why) = if let Some((count, placement)) = unplaced {
        (format!("has no place for {}", tasks(count)), placement_lines(placement).into_iter().next()?)
    } else if let Some(ill) = ill {
        ("can't start its tasks".to_owned(), dependency_lines(ill, None, now).into_iter().nth(1)?)
    } else if let Some(failure) = failure {
        (failing(answer, service).to_owned(), cause(failure)?)
    } else {
        ("isn't well".to_owned(), wait_line(stuck?, now))
    };
    Some(format!("{what}: {}", fit::end(quoted(&why), EXCERPT_CHARS_MAX)))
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
        WaitKind::Placement | WaitKind::Disconnected => true,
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

/// The log that tells more: of the container that failed last, or that others wait for in vain.
pub(crate) fn log(answer: &ExplainServiceResponse) -> Option<Wish> {
    match &answer.last_failure {
        Some(failure) => Wish::of_failure(failure),
        None => waited_for(answer).map(|other| Wish::of_container(&other.task_arn, &other.depends_on)),
    }
}

/// Whether a deployment of it is under way.
pub(crate) fn is_deploying(answer: &ExplainServiceResponse) -> bool {
    answer.deployment.as_ref().is_some_and(|one| one.rollout_state() == DeploymentRolloutState::InProgress)
}
