//! The steps that filters and Firehose streams share: calls on their behalf, heavy work, and reports of failures.

use drydock_kit::authorization::Permission;
use drydock_kit::{Actor, Query, Scope};
use drydock_logs::failures;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::Command;
use serde_json::Value;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::incidents::joined;
use crate::{Client, Host};

/// The caller for an actor's request, if the actor may make it. The package must also be the service's name in signatures.
pub(super) fn authorize(
    host: &dyn Host,
    scope: &Scope,
    actor: &Actor,
    operation: (&str, &str),
    fields: &Value,
) -> Result<Caller, ApiError> {
    let (package, name) = operation;
    let caller = Caller::acting_for(scope.clone(), actor.clone());
    host.authorize(&caller, &Permission::of(&host.view().now().state, scope, package, name, fields))?;
    Ok(caller)
}

/// Makes a write for an actor, on the path of a client's write.
pub(super) async fn write(
    host: &dyn Host,
    scope: &Scope,
    actor: &Actor,
    operation: (&str, &str),
    fields: &Value,
) -> Result<(), ApiError> {
    let caller = authorize(host, scope, actor, operation, fields)?;
    let (package, name) = operation;
    let request = Request::by_name(&ALL, package, name, fields)?;
    host.services().of_package(package).serve_write(host, request, Client::plain(&caller)).await.map(drop)
}

/// Keeps matching and compression off the threads that serve requests and consensus.
pub(super) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    joined(tokio::task::spawn_blocking(work).await)
}

/// Shows a resource's failure in `status`. Returns `false` if a recent failure is shown already.
pub(super) async fn report(host: &dyn Host, scope: &Scope, resource: &str, kind: &str, message: &str) -> bool {
    let now = host.clock().now_ms();
    let call = failures::report(&Query::at(&host.view().now().state, scope, now), resource, kind, message);
    let Some(call) = call else { return false };
    tracing::warn!("{}", message.escape_debug());
    // If the entry is lost, the next failure is reported instead.
    host.propose(Caller::root(scope.clone()), Command::Call(call)).await.is_ok()
}
