//! The one path from a write that has passed the [entrance](crate::entrance) to its command, and from the outcome to the response.
//!
//! A controller takes the steps one by one, because it forwards the request and waits for IO between them. Everybody else calls [`decide`].

use drydock_kit::{AwsError, Call, Leader, Registry, Scope};
use drydock_state::{Command, Outcome, State};

use crate::stores::{log_groups, parameters, secrets};
use crate::{Request, Response, answer, references, restrictions};

/// What a write puts into the log.
#[derive(Debug)]
pub struct Decision {
    /// The write itself.
    pub command: Command,
    /// The records of the advisories that it breaks or corrects, which follow if it succeeds.
    pub records: Vec<Call>,
}

/// Takes all steps: [`check`], [`restrictions::judge`] and [`command`].
///
/// # Errors
/// AWS's exception.
pub fn decide(leader: &Leader<'_>, request: Request, sender: restrictions::Sender) -> Result<Decision, AwsError> {
    check(&request, leader.scope)?;
    let records = restrictions::judge(leader, &request, sender)?;
    Ok(Decision { command: command(leader, request)?, records })
}

/// Refuses a write that is wrong regardless of the state.
///
/// # Errors
/// AWS's exception.
pub fn check(request: &Request, scope: &Scope) -> Result<(), AwsError> {
    references::check(request, scope)?;
    match request {
        Request::SecretsManager(request) => secrets::check(request),
        Request::Ssm(request) => parameters::check(request),
        Request::Logs(request) => log_groups::check(request),
        _ => answer::check(request),
    }
}

/// Runs the service's step on the leader. The command has everything sealed that must not enter the log in the clear.
///
/// # Errors
/// AWS's exception.
pub fn command(leader: &Leader<'_>, request: Request) -> Result<Command, AwsError> {
    let (state, scope) = (leader.state, leader.scope);
    match request {
        Request::Call(_) => Registry::of(state).command(leader, request.method(), request.encode()),
        Request::SecretsManager(request) => secrets::command(leader.keyring, state, scope, request, leader.seed),
        Request::Ssm(request) => parameters::command(leader.keyring, state, scope, request, leader.seed),
        Request::Logs(request) => log_groups::command(request),
        _ => answer::command(state, scope, request, leader.seed),
    }
}

/// The response to a write. `state` has seen its entry.
///
/// # Errors
/// The outcome is a refusal, or isn't that of the request.
pub fn written(state: &State, scope: &Scope, request: &Request, outcome: Outcome) -> Result<Response, AwsError> {
    match (request, outcome) {
        (_, Outcome::Refused(error)) => Err(error),
        (Request::SecretsManager(request), outcome) => {
            secrets::written(state, scope, request, outcome).map(Response::SecretsManager)
        }
        (Request::Ssm(request), outcome) => parameters::written(request, outcome).map(Response::Ssm),
        (Request::Logs(request), outcome) => log_groups::written(request, &outcome).map(Response::Logs),
        (_, outcome) => answer::written(state, scope, request, outcome),
    }
}
