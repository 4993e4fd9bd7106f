//! Secrets Manager. Values are sealed on their way into the log.

mod store;

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_requests::{Request, Response, answer};
use drydock_state::{Command, Outcome, State};
pub(super) use store::{open, seal};

use crate::requests::caller::Caller;
use crate::requests::errors::ApiError;
use crate::services::{Draft, Hooks, Host};

pub(super) struct Secrets;

#[tonic::async_trait]
impl Hooks for Secrets {
    fn packages(&self) -> &'static [&'static str] {
        &["secretsmanager"]
    }

    fn check(&self, request: &Request) -> Result<(), AwsError> {
        if let Request::SecretsManager(request) = request { store::check(request) } else { Ok(()) }
    }

    async fn prepare(&self, host: &dyn Host, _: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        host.check_key().map(|()| None)
    }

    fn command(&self, host: &dyn Host, draft: Draft<'_>, request: Request) -> Result<Command, ApiError> {
        let Request::SecretsManager(request) = request else { return draft.command(request) };
        store::command(host.vault(), draft.state, &draft.caller.scope, request, draft.seed)
    }

    fn written(&self, state: &State, scope: &Scope, request: &Request, outcome: Outcome) -> Result<Response, ApiError> {
        let Request::SecretsManager(request) = request else {
            return Ok(answer::written(state, scope, request, outcome)?);
        };
        store::written(state, request, outcome).map(Response::SecretsManager)
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let Request::SecretsManager(request) = request else { return host.read_state(state, scope, request) };
        store::read(host.vault(), state, scope, request).map(Response::SecretsManager)
    }
}
