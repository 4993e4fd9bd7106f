//! The calls of Task states that the leader makes as a client would. A new leader repeats a call whose response isn't in the log.

use drydock_kit::Origin;
use drydock_kit::refused;
use drydock_requests::Request;
use drydock_state::Command;
use drydock_stepfunctions::relayed_response;
use serde_json::Value;

use super::objects;
use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Client, Host};

/// Calls of one operation at a time. Further calls wait.
pub(super) const CALLS_MAX: usize = 16;

pub(super) async fn carry_out(host: &dyn Host, request: Request, caller: &mut Caller) -> Result<Command, ApiError> {
    let result = if request.name().0 == "s3" {
        objects::carry_out(host, &request, caller).await
    } else {
        respond(host, request, caller).await
    };
    result.map_err(|error| match error {
        // The last two have done nothing, so the timer can try again. Anything else is for the state's own Retry.
        ApiError::Aws(_) | ApiError::Unavailable(_) | ApiError::Overloaded(_) => error,
        other => refused(Origin::Machine, "ServiceException", other.to_string()).into(),
    })
}

async fn respond(host: &dyn Host, request: Request, caller: &mut Caller) -> Result<Command, ApiError> {
    let client = take_client(caller);
    let answer = if request.is_write() {
        let hooks = host.services().of(&request);
        hooks.serve_write(host, request, Client::plain(&client)).await?
    } else {
        host.read(request, &client).await?
    };
    let response = answer.response.to_json().and_then(|json| serde_json::from_slice::<Value>(&json));
    Ok(Command::Call(relayed_response(&response.map_err(|_| unexpected("a relayed response"))?)?))
}

/// The caller of the request itself. The audit trail gets that request, so the entry with its response must not name the action again.
pub(super) fn take_client(caller: &mut Caller) -> Caller {
    let client = caller.clone();
    caller.origin.action.clear();
    client
}
