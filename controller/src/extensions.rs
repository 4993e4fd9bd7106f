//! The steps that a few operations need from a controller, because services are pure: keys, randomness and the bytes of objects. The
//! paths of reads and writes call these functions for every request, and name no service themselves.

use std::borrow::Cow;

use drydock_kit::proto::recorded::Answer;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_requests::{Request, Response};
use drydock_state::State;
use serde_json::json;

use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::{certificates, stacks};

/// Whether a read needs the end of an upgrade from the first release, which has no default VPC.
pub(crate) fn needs_upgrade(request: &Request) -> bool {
    matches!(request, Request::Call(call) if call.rpc.package == "ec2")
}

impl Core {
    /// Completes a write on the leader, before its command is made.
    ///
    /// # Errors
    /// AWS's exception; or the controller can't seal or read what the write needs yet.
    pub(crate) async fn prepared<'a>(
        &self,
        request: &'a Request,
        caller: &Caller,
        term: u64,
    ) -> Result<Cow<'a, Request>, ApiError> {
        let seals = matches!(request, Request::Ssm(_) | Request::SecretsManager(_))
            || certificates::seals(request)
            || stacks::is_for_stacks(request)
            || matches!(request.name(), ("lambda", "CreateFunction" | "UpdateFunctionConfiguration"));
        let provides =
            self.order(&caller.scope, request).is_ok_and(|order| order.is_some_and(|order| order.needs_keys()));
        if seals || provides {
            self.check_key()?;
        }
        if provides || certificates::needs_authority(request) {
            self.prepare_authority(caller, term).await?;
        }
        if let Some(last) = self.in_parts(request, caller, term).await? {
            return Ok(Cow::Owned(last));
        }
        self.with_objects(request, &caller.scope).await
    }

    /// Whether the leader may use its key for secrets yet.
    pub(crate) fn check_key(&self) -> Result<(), ApiError> {
        let text = "no controller leads yet whose key for secrets is known to be that of the others";
        if self.vault.is_compared() { Ok(()) } else { Err(ApiError::Unavailable(text.to_owned())) }
    }

    /// A request with the texts of the objects in S3 that it names.
    ///
    /// # Errors
    /// AWS's exception; or an object can't be read yet.
    pub(crate) async fn with_objects<'a>(
        &self,
        request: &'a Request,
        scope: &Scope,
    ) -> Result<Cow<'a, Request>, ApiError> {
        let completed = match stacks::is_for_stacks(request) {
            true => Box::pin(self.with_templates(request, scope)).await?,
            false => Box::pin(self.with_appspec(request)).await?,
        };
        Ok(completed.map_or(Cow::Borrowed(request), Cow::Owned))
    }

    /// Seals the parts of a write that must not enter the log in the clear.
    ///
    /// # Errors
    /// AWS's exception.
    pub(crate) fn sealed(
        &self,
        state: &State,
        scope: &Scope,
        request: Request,
        seed: u128,
    ) -> Result<Request, AwsError> {
        let mut request = self.planned(state, scope, request, seed)?;
        self.seal_variables(scope, &mut request, seed)?;
        certificates::sealed(&self.vault, scope, self.provided(scope, request, seed)?, seed)
    }

    /// Adds to a read's response what only a controller knows.
    ///
    /// # Errors
    /// AWS's exception.
    pub(crate) fn completed(
        &self,
        state: &State,
        scope: &Scope,
        request: &Request,
        mut response: Response,
    ) -> Result<Response, AwsError> {
        // This tells a gRPC client where the registry is. The AWS port replaces the response with a login.
        if request.name() == ("ecr", "GetAuthorizationToken")
            && let Some(answer) = response.message_mut::<Answer>()
        {
            answer.json = json!({ "authorizationData": [{ "proxyEndpoint": self.aws_url }] }).to_string();
        }
        self.open_variables(state, scope, &mut response);
        certificates::complete(&self.vault, state, request, response)
    }
}
