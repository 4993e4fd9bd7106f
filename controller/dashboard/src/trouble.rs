//! What pages show of a service that isn't well, or is being deployed.

use drydock_proto::control::ExplainServiceResponse;
use drydock_proto::ecs::DeploymentRolloutState;
use drydock_words::service::waited_for;
use drydock_words::{trouble, warnings};

use crate::logs::Wish;

/// What is wrong with it: a failure, or else its first warning. The text follows its name, and has no full stop.
pub(crate) fn of(answer: &ExplainServiceResponse) -> Option<String> {
    trouble::of(answer).or_else(|| warnings::of_explained(answer).into_iter().next())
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
