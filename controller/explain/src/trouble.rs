//! Whether a service is well, and in a few words why not: of all that is told of it, what somebody has to mend.

use drydock_proto::control::{
    Dependency, ExplainServiceResponse, Leaver, Placement, TaskFailure, UnwellTargets, Wait, WaitKind,
};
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

/// The most telling sign that a service isn't well.
#[derive(Debug, Clone, Copy)]
pub enum Trouble<'a> {
    /// No instance takes so many tasks.
    Unplaced(u32, &'a Placement),
    /// Containers wait for a container that is UNHEALTHY.
    Dependency(&'a Dependency),
    /// A task has failed.
    Failure(&'a TaskFailure),
    /// Targets are unhealthy or unused.
    Targets(&'a UnwellTargets),
    /// A wait that a healthy service doesn't go through.
    Stuck(&'a Wait),
}

impl<'a> Trouble<'a> {
    /// `None` if nothing is wrong.
    #[must_use]
    pub fn of(answer: &'a ExplainServiceResponse) -> Option<Self> {
        answer.service.as_ref().filter(|service| service.status() == "ACTIVE")?;
        let stuck = answer.waits.iter().find(|wait| is_bad(wait));
        let is_recent =
            |at: &Timestamp| answer.now.is_some_and(|now| now.seconds.saturating_sub(at.seconds) < FAILURE_COUNTS_S);
        let failure = answer.last_failure.as_ref();
        let failure =
            failure.filter(|failure| stuck.is_some_and(is_of_failures) || failure.at.as_ref().is_some_and(is_recent));
        let ill = waited_for(answer).filter(|other| other.health_status() == HealthStatus::Unhealthy);
        let unplaced =
            answer.waits.iter().find_map(|wait| Some(Self::Unplaced(wait.tasks(), wait.placement.as_ref()?)));
        let targets = answer.unwell_targets.iter().filter(|targets| targets.state != "initial");
        let worst_targets = targets.min_by_key(|targets| (!targets.is_outage, targets.state != "unused"));
        unplaced
            .or(ill.map(Self::Dependency))
            .or(failure.map(Self::Failure))
            .or(worst_targets.map(Self::Targets))
            .or(stuck.map(Self::Stuck))
    }

    /// A clause that follows the service's name, without a full stop.
    #[must_use]
    pub fn describe(self, answer: &ExplainServiceResponse) -> Option<String> {
        let now = answer.now.as_ref();
        let (what, why) = match self {
            Self::Unplaced(count, placement) => {
                (format!("can't place {}", tasks(count)), placement_lines(placement).into_iter().next()?)
            }
            Self::Dependency(ill) => {
                ("can't start its tasks".to_owned(), dependency_lines(ill, None, now).into_iter().nth(1)?)
            }
            Self::Failure(failure) => (failing(answer, answer.service.as_ref()?).to_owned(), cause(failure)?),
            Self::Targets(targets) => (unwell(targets), targets.description.clone()),
            Self::Stuck(wait) => ("is unhealthy".to_owned(), wait_line(wait, now)),
        };
        Some(format!("{what}: {}", fit::end(quoted(&why), WHY_CHARS_MAX)))
    }
}

/// What is wrong with a service, without its name before it and without a full stop; `None` where nothing is.
#[must_use]
pub fn of(answer: &ExplainServiceResponse) -> Option<String> {
    Trouble::of(answer)?.describe(answer)
}

fn unwell(targets: &UnwellTargets) -> String {
    let group = group_name(targets);
    if targets.is_outage {
        format!("has no healthy target in target group {group}")
    } else if targets.state == "unused" {
        format!("has {} that target group {group} doesn't use", tasks(targets.tasks))
    } else {
        format!("has {} failing the health check of target group {group}", tasks(targets.tasks))
    }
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
