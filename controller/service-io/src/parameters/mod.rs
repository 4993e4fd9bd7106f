//! Systems Manager's parameters. Values are sealed on their way into the log.

use drydock_kit::authorization::Permission;
use drydock_model::arn::Scope;
use drydock_model::requests::parameters::secret_reference;
use drydock_requests::stores::parameters;

use drydock_requests::{Request, Response, ssm};
use drydock_state::State;
use serde_json::json;

use crate::host::caller::{Caller, Rights};
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

pub(super) struct Parameters;

#[tonic::async_trait]
impl Hooks for Parameters {
    fn packages(&self) -> &'static [&'static str] {
        &["ssm"]
    }

    async fn prepare(&self, host: &dyn Host, _: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        host.check_key().map(|()| None)
    }

    /// A name that refers to a secret also needs the permission to read that secret.
    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        let names = match &*request {
            // An agent may read exactly the names that its tasks have.
            _ if matches!(caller.rights, Rights::Agent(..)) => return Ok(None),
            Request::Ssm(ssm::Request::GetParameter(request)) => request.name.as_slice(),
            Request::Ssm(ssm::Request::GetParameters(request)) => request.names.as_slice(),
            _ => return Ok(None),
        };
        let state = &host.view().now().state;
        for (secret_id, _) in names.iter().filter_map(|name| secret_reference(name)) {
            let fields = json!({ "SecretId": secret_id });
            host.authorize(caller, &Permission::of(state, &caller.scope, "secretsmanager", "GetSecretValue", &fields))?;
        }
        Ok(None)
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let Request::Ssm(request) = request else { return host.read_state(state, scope, request) };
        Ok(Response::Ssm(parameters::read(host.vault(), state, scope, request)?))
    }
}
