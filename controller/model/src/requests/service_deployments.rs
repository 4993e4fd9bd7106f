//! StopServiceDeployment and ContinueServiceDeployment: what can be said of them without the state.

use drydock_proto::ecs::{ContinueServiceDeploymentRequest, StopServiceDeploymentRequest};

use super::well_formed;
use crate::arn::{Arn, Resource};
use crate::error::AwsError;

/// Which deployment a request means: its scope is the caller's to check.
///
/// # Errors
/// `InvalidParameterException`: it isn't the ARN of a service deployment.
pub fn deployment_arn(text: &Option<String>) -> Result<Arn, AwsError> {
    match text.as_deref().unwrap_or_default().parse::<Arn>() {
        Ok(arn @ Arn { resource: Resource::ServiceDeployment(..), .. }) => Ok(arn),
        _ => Err(invalid_arn()),
    }
}

/// Of an ARN that names no service deployment, or one that isn't there.
#[must_use]
pub fn invalid_arn() -> AwsError {
    AwsError::invalid_parameter("The ServiceDeployment ARN is invalid.")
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
    Err(AwsError::invalid_parameter("Invalid hookId: hookId must follow the format: ecs-{hookType}-{id}"))
}

/// StopServiceDeployment.
///
/// # Errors
/// `InvalidParameterException`.
pub fn stop_service_deployment(request: &StopServiceDeploymentRequest) -> Result<Arn, AwsError> {
    well_formed(request)?;
    deployment_arn(&request.service_deployment_arn)
}

/// ContinueServiceDeployment.
///
/// # Errors
/// `InvalidParameterException`.
pub fn continue_service_deployment(request: &ContinueServiceDeploymentRequest) -> Result<Arn, AwsError> {
    well_formed(request)?;
    deployment_arn(&request.service_deployment_arn)
}
