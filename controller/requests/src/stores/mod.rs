//! Secrets, parameters and log groups, which have commands of their own.

mod data_types;
pub mod log_groups;
pub mod parameters;
pub mod secrets;

use drydock_kit::{AwsError, ExceptionName, Keyring, Origin, Scope, State};

use crate::{Request, Response};

/// The response to a read of secrets or parameters, for a caller without a controller's hooks. `None` for any other request.
pub fn read(
    keyring: &dyn Keyring,
    state: &State,
    scope: &Scope,
    request: &Request,
) -> Option<Result<Response, AwsError>> {
    match request {
        Request::Ssm(read) => Some(parameters::read(keyring, state, scope, read).map(Response::Ssm)),
        Request::SecretsManager(read) => Some(secrets::read(keyring, state, scope, read).map(Response::SecretsManager)),
        _ => None,
    }
}

fn unexpected(operation: &str) -> AwsError {
    AwsError::new(
        Origin::Machine,
        ExceptionName::Server,
        format!("the outcome doesn't answer the request: {operation}"),
    )
}
