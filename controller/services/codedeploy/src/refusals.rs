//! Refusals, in AWS's words where they are known.

use drydock_kit::AwsError;
pub(super) use drydock_kit::refused;

pub(super) fn no_application(name: &str) -> AwsError {
    refused("ApplicationDoesNotExistException", format!("No application found for name: {name}"))
}

pub(super) fn no_group(name: &str) -> AwsError {
    refused("DeploymentGroupDoesNotExistException", format!("No Deployment Group found for name: {name}"))
}

pub(super) fn no_configuration(name: &str) -> AwsError {
    refused("DeploymentConfigDoesNotExistException", format!("No deployment configuration found for name: {name}"))
}

pub(super) fn no_deployment(id: &str) -> AwsError {
    refused("DeploymentDoesNotExistException", format!("The deployment {id} could not be found"))
}

/// Refuses the first of these that is given.
pub(super) fn check_given(rows: &[(bool, &'static str, &str)]) -> Result<(), AwsError> {
    match rows.iter().find(|(given, ..)| *given) {
        Some((_, exception, text)) => Err(refused(exception, *text)),
        None => Ok(()),
    }
}
