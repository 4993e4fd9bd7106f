//! StopServiceDeployment and ContinueServiceDeployment: what can be said of them without the state.

use drydock_proto::ecs::{ContinueServiceDeploymentRequest, StopServiceDeploymentRequest};

use super::well_formed;
use crate::arn::{EcsArn, Resource};
use crate::error::AwsError;
use crate::error::Origin::Aws;

/// Which deployment a request means: its scope is the caller's to check.
///
/// # Errors
/// `InvalidParameterException`: it isn't the ARN of a service deployment.
pub fn deployment_arn(text: &Option<String>) -> Result<EcsArn, AwsError> {
    match text.as_deref().unwrap_or_default().parse::<EcsArn>() {
        Ok(arn @ EcsArn { resource: Resource::ServiceDeployment(..), .. }) => Ok(arn),
        _ => Err(invalid_arn()),
    }
}

/// Of an ARN that names no service deployment, or one that isn't there.
#[must_use]
pub fn invalid_arn() -> AwsError {
    AwsError::invalid_parameter(Aws, "The ServiceDeployment ARN is invalid.")
}

/// Whether a hook's id has the form of one: its kind and its own id after the prefix.
///
/// # Errors
/// `InvalidParameterException`, which tells the form.
pub fn check_hook_id(id: &str) -> Result<(), AwsError> {
    let parts = id.strip_prefix("ecs-").and_then(|rest| rest.split_once('-'));
    if parts.is_some_and(|(kind, id)| !kind.is_empty() && !id.is_empty()) {
        return Ok(());
    }
    Err(invalid_hook_id())
}

/// Checks the type and the id within a hook's id too, which ECS does before it looks for the deployment. Earlier releases let such
/// requests into the log, so `apply` keeps to [`check_hook_id`].
///
/// # Errors
/// `InvalidParameterException`. A deployment with a malformed id passes, because its own refusal comes first.
pub fn check_whole_hook_id(deployment: &EcsArn, hook_id: &str) -> Result<(), AwsError> {
    // Drydock's ids have this length, and AWS's are longer.
    const ID_CHARS_MIN: usize = 32;
    if !matches!(&deployment.resource, Resource::ServiceDeployment(_, _, id) if id.len() == crate::ids::SERVICE_DEPLOYMENT_ID_CHARS)
    {
        return Ok(());
    }
    let id = ["ecs-pause-", "ecs-lambda-"].iter().find_map(|prefix| hook_id.strip_prefix(prefix));
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    if id.is_some_and(|id| id.len() >= ID_CHARS_MIN && id.chars().all(is_allowed)) {
        Ok(())
    } else {
        Err(invalid_hook_id())
    }
}

fn invalid_hook_id() -> AwsError {
    AwsError::invalid_parameter(Aws, "Invalid hookId: hookId must follow the format: ecs-{hookType}-{id}")
}

/// StopServiceDeployment.
///
/// # Errors
/// `InvalidParameterException`.
pub fn stop_service_deployment(request: &StopServiceDeploymentRequest) -> Result<EcsArn, AwsError> {
    well_formed(request)?;
    deployment_arn(&request.service_deployment_arn)
}

/// ContinueServiceDeployment.
///
/// # Errors
/// `InvalidParameterException`.
pub fn continue_service_deployment(request: &ContinueServiceDeploymentRequest) -> Result<EcsArn, AwsError> {
    well_formed(request)?;
    deployment_arn(&request.service_deployment_arn)
}
