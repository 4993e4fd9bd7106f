//! Calls the function of a lifecycle hook, for ECS and for CodeDeploy.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use drydock_kit::keyring::open_parameter;
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::functions::{Function, check_address};
use drydock_model::requests::deployment_configuration::HOOK_DETAILS_BYTES_MAX;

use crate::http::Purpose;
use crate::{Host, holds, http};

/// How long a Lambda function may run.
const ANSWER_WAIT_MAX: Duration = Duration::from_mins(15);
/// What a function may answer: its details, and room for the rest.
const ANSWER_BYTES_MAX: usize = HOOK_DETAILS_BYTES_MAX + 4_096;

/// Sends an event to a hook's function, or to the HTTP address that stands for the function. An error completes a sentence that starts
/// with the target.
pub async fn call(
    host: &dyn Host,
    scope: &Scope,
    target: &str,
    place: Result<Function<'_>, AwsError>,
    event: String,
) -> Result<Vec<u8>, String> {
    let address = match place.map_err(|error| error.message)? {
        Function::At(address) => address.to_owned(),
        Function::Parameter(name) => {
            let opened =
                host.view().now().state.parameter(scope, &name).map(|row| open_parameter(host.vault(), scope, row));
            let Some(opened) = opened else { return invoke(host, scope, target, event).await };
            let address = opened.map_err(|error| error.message)?;
            check_address(&address).map_err(|why| format!("has no address in the parameter {name}: {why}"))?;
            address
        }
    };
    holds::await_release(host, "a lifecycle hook", || Some(address.clone())).await;
    let answer = tokio::time::timeout(ANSWER_WAIT_MAX, post(host, &address, event)).await;
    answer.unwrap_or_else(|_| Err("didn't answer within 15 minutes".to_owned()))
}

async fn invoke(host: &dyn Host, scope: &Scope, target: &str, event: String) -> Result<Vec<u8>, String> {
    let request =
        InvocationRequest { function_name: Some(target.to_owned()), payload: Some(event.into()), ..Default::default() };
    let response = super::invoke(host, request, scope).await.map_err(|error| format!("can't be invoked: {error}"))?;
    match response.payload.unwrap_or_default() {
        error if response.function_error.is_some() => Err(format!("failed: {:.512}", String::from_utf8_lossy(&error))),
        answer if answer.len() > ANSWER_BYTES_MAX => Err(format!("answered with more than {ANSWER_BYTES_MAX} bytes")),
        answer => Ok(answer),
    }
}

async fn post(host: &dyn Host, address: &str, event: String) -> Result<Vec<u8>, String> {
    let (answer, _connection) =
        http::post(Purpose::Delivery(host), address, &[("content-type", "application/json")], event).await?;
    if !answer.status().is_success() {
        return Err(format!("answered with status {}", answer.status().as_u16()));
    }
    let body = to_bytes(Body::new(answer.into_body()), ANSWER_BYTES_MAX).await;
    Ok(body.map_err(|error| format!("answered with more than {ANSWER_BYTES_MAX} bytes, or broke off: {error}"))?.into())
}
