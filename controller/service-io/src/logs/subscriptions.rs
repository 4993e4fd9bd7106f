//! Hands a subscription's payloads to its destination.

use drydock_kit::{ExceptionName, Scope};
use drydock_logs::failures;
use drydock_logs::filters::Subscription;
use drydock_requests::Request;
use serde_json::Value;

use super::calls;
use crate::Host;
use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;

/// The exceptions of Lambda, Kinesis and Firehose that end by themselves.
const TRANSIENT: [&str; 5] = [
    "LimitExceededException",
    "ResourceConflictException",
    "ServiceUnavailableException",
    "ThrottlingException",
    "TooManyRequestsException",
];

/// Delivers one payload. As on AWS, the events are skipped if the destination is missing or denies access.
///
/// # Errors
/// The delivery must be tried again.
pub(super) async fn deliver(
    host: &dyn Host,
    scope: &Scope,
    subscription: &Subscription,
    request: &Value,
) -> Result<(), ApiError> {
    let destination = subscription.destination();
    let denial =
        host.services().like_aws.denial(&host.view().now().state, scope, &subscription.actor.source, destination);
    let result = match denial {
        Some(message) => Err(drydock_access::denied(message).into()),
        None => calls::write(host, scope, &subscription.actor, subscription.target.operation(), request).await,
    };
    let Err(ApiError::Aws(error)) = result else { return result };
    let is_transient = TRANSIENT.contains(&error.name.as_str());
    let effect = if is_transient { "has fallen behind" } else { "has skipped events" };
    let message =
        format!("{} {effect}, because {destination} refused a delivery: {}", subscription.subject(), error.message);
    calls::report(host, scope, &subscription.key, failures::DELIVERY, &message).await;
    if is_transient { Err(error.into()) } else { Ok(()) }
}

/// Sends the control message that precedes PutSubscriptionFilter on AWS.
///
/// # Errors
/// The request would be refused; or, under the setting `like_aws`, the role may not write to the stream.
pub(super) async fn test_destination(host: &dyn Host, request: &Request, caller: &Caller) -> Result<(), ApiError> {
    let fields = request.fields().map_err(|_| unexpected("PutSubscriptionFilter"))?;
    let subscription = Subscription::requested(&host.view().now().state, &caller.scope, &fields);
    let Some(mut subscription) = subscription else { return Ok(()) };
    let Some(message) = subscription.control_message(host.clock().now_ms()) else { return Ok(()) };
    host.dry_run(request, caller).await?;
    subscription.actor.creator.clone_from(&caller.principal);
    let result =
        calls::write(host, &caller.scope, &subscription.actor, subscription.target.operation(), &message).await;
    // Any other failure is reported when the first events meet it.
    let is_denied = result.is_err_and(|error| error.exception() == ExceptionName::AccessDenied.as_str());
    if is_denied && host.view().now().state.settings().like_aws {
        return Err(subscription.target.failed_test().into());
    }
    Ok(())
}
