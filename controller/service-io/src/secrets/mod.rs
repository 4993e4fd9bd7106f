//! Secrets Manager. Values are sealed on their way into the log.

use drydock_builtin::secret_rules;
use drydock_kit::authorization::Permission;
use drydock_kit::keyring::open_secret;
use drydock_model::arn::Scope;
use drydock_model::error::Origin;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::passwords;
use drydock_proto::secretsmanager::GetRandomPasswordResponse;
use drydock_requests::stores::secrets;

use drydock_requests::{Request, Response, secretsmanager};
use drydock_state::State;
use drydock_state::query::Query;
use drydock_state::row::SecretVersionRow;
use serde_json::json;

use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Client, Hooks, Host};

pub(super) struct Secrets;

fn judge(host: &dyn Host, scope: &Scope, request: &Request) -> Result<(), AwsError> {
    let fields = request.fields().map_err(|error| AwsError::client(Origin::Machine, error.to_string()))?;
    secret_rules::judge(&Query::new(&host.view().now().state, scope), request.operation(), &fields)
}

#[tonic::async_trait]
impl Hooks for Secrets {
    fn packages(&self) -> &'static [&'static str] {
        &["secretsmanager"]
    }

    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        // Only the AWS port gives its requests ids.
        if client.request_id.is_some() {
            judge(host, &client.caller.scope, &request)?;
        }
        host.write(request, client.caller).await
    }

    async fn prepare(&self, host: &dyn Host, _: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        host.check_key().map(|()| None)
    }

    /// The caller needs the permission to read each secret of a batch, and the audit trail gets an entry for each.
    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        let Request::SecretsManager(secretsmanager::Request::BatchGetSecretValue(request)) = &*request else {
            return Ok(None);
        };
        host.takes_part()?;
        host.catch_up().await;
        let version = host.view().now();
        let (state, scope) = (&version.state, &caller.scope);
        let authorize = |id: &str| {
            let fields = json!({ "SecretId": id });
            host.authorize(caller, &Permission::of(state, scope, "secretsmanager", "GetSecretValue", &fields))
        };
        let open = |scope: &Scope, row: &SecretVersionRow| open_secret(host.vault(), scope, row);
        let response = Query::new(state, scope).batch_get_secret_value(request, &authorize, &open)?;
        Ok(Some(Response::SecretsManager(secretsmanager::Response::BatchGetSecretValue(Box::new(response)))))
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let Request::SecretsManager(request) = request else { return host.read_state(state, scope, request) };
        if let secretsmanager::Request::GetRandomPassword(request) = request {
            let random = || {
                getrandom::u64()
                    .map_err(|error| AwsError::new(Origin::Machine, ExceptionName::Server, error.to_string()))
            };
            let response = GetRandomPasswordResponse { random_password: Some(passwords::generate(request, &random)?) };
            return Ok(Response::SecretsManager(secretsmanager::Response::GetRandomPassword(Box::new(response))));
        }
        Ok(Response::SecretsManager(secrets::read(host.vault(), state, scope, request)?))
    }
}
