//! How a handler calls and reads services.

use drydock_proto::Operation as _;
use prost::Message as _;
use serde::de::DeserializeSeed as _;
use serde_json::Value;

use super::{Exceptions, Failure, Purpose, Run, Step, Stop, audit};
use crate::Origin::Gap;
use crate::proto::recorded::{Answer, ReadResourceRequest};
use crate::table::Records;
use crate::{AwsError, Millis, Origin, Query, Registry, Scope, State, refused};

/// A deletion is repeated for this long while the resource is in use, because tasks take time to drain and machines take time to stop.
const IN_USE_MAX_MS: Millis = 600_000;
/// The first pause between two attempts. Later pauses are a quarter of the time so far.
const IN_USE_RETRY_MS: Millis = 500;

/// The encoded response to an operation, as AWS's JSON.
#[must_use]
pub fn decode_response(state: &State, operation: &str, bytes: &[u8]) -> Value {
    let (package, name) = operation.split_once(':').unwrap_or_default();
    let Some(rpc) = Registry::of(state).rpcs().find(|rpc| rpc.name == name && rpc.package == package) else {
        return serde_json::from_str(&Answer::decode(bytes).unwrap_or_default().json).unwrap_or_default();
    };
    let mut response = (rpc.response)();
    response
        .as_blank()
        .merge(bytes)
        .ok()
        .and_then(|()| serde_json::to_value(response.as_any()).ok())
        .unwrap_or_default()
}

/// Calls a read of a service beside ECS, such as `codedeploy:GetDeployment`, in AWS's JSON.
///
/// # Errors
/// AWS's exception.
pub fn read(query: &Query<'_>, operation: &str, request: &Value) -> Result<Value, AwsError> {
    audit_call(query.state, operation, request, &[]);
    read_unaudited(query, operation, request)
}

pub(super) fn audit_call(state: &State, operation: &str, request: &Value, of_user: &[&Value]) {
    let (package, name) = operation.split_once(':').unwrap_or((operation, ""));
    audit::check(state, package, name, request, of_user);
}

fn read_unaudited(query: &Query<'_>, operation: &str, request: &Value) -> Result<Value, AwsError> {
    let (package, name) = operation.split_once(':').unwrap_or_default();
    let (path, bytes) = match Registry::of(query.state).rpcs().find(|rpc| rpc.name == name && rpc.package == package) {
        Some(rpc) => {
            let mut message = (rpc.request)();
            message
                .as_blank()
                .deserialize(request)
                .map_err(|error| refused(Gap, "SerializationException", error.to_string()))?;
            (rpc.path, message.as_any().encode_to_vec())
        }
        None => {
            let (service, operation, request) = (package.to_owned(), name.to_owned(), request.to_string());
            (ReadResourceRequest::PATH, ReadResourceRequest { service, operation, request }.encode_to_vec())
        }
    };
    let unknown = || refused(Gap, "UnknownOperationException", format!("{operation} is not a read."));
    let response = query.state.read(query.scope, query.now, path, &bytes).ok_or_else(unknown)??;
    Ok(decode_response(query.state, operation, &response))
}

impl From<AwsError> for Stop {
    fn from(error: AwsError) -> Self {
        Self::Failed(error.into())
    }
}

impl Run<'_> {
    /// Calls a write, such as `ec2:CreateVpc`, exactly once, and returns its response. In a deletion, a missing resource gives `null`.
    ///
    /// # Errors
    /// The call has yet to be made, or was refused.
    pub fn call(&self, operation: &str, request: Value) -> Step<Value> {
        self.make_call(operation, request, false)
    }

    /// The journal is asked once for each call, because a second question counts as a repeated call.
    fn make_call(&self, operation: &str, request: Value, is_removal: bool) -> Step<Value> {
        let Some((at, result)) = (self.journal)(operation, &request) else {
            audit_call(self.query.state, operation, &request, &[self.properties, self.before]);
            return Err(Stop::Call(operation.to_owned(), request));
        };
        let (is_deletion, now) = (matches!(self.purpose, Purpose::Delete | Purpose::Snapshot), self.query.now);
        let is_in_use = |refusal: &Failure| self.is_among(refusal, |exceptions| exceptions.in_use);
        match result {
            Err(refusal) if (is_deletion || is_removal) && self.finds_nothing(operation, &request, &refusal) => {
                Ok(Value::Null)
            }
            Err(refusal) if is_deletion && is_in_use(&refusal) && at < self.started_at + IN_USE_MAX_MS => {
                Err(if now < at + IN_USE_RETRY_MS.max(at.saturating_sub(self.started_at) / 4) {
                    Stop::Wait(refusal.message)
                } else {
                    Stop::Call(operation.to_owned(), request)
                })
            }
            result => result.map_err(Stop::Failed),
        }
    }

    /// Calls a write that adds something which may already be there.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub fn add(&self, operation: &str, request: Value) -> Step {
        match self.call(operation, request) {
            Err(Stop::Failed(refusal)) if self.is_among(&refusal, |exceptions| exceptions.existing) => Ok(()),
            result => result.map(drop),
        }
    }

    /// Calls a write that removes something which may already be gone.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub fn remove(&self, operation: &str, request: Value) -> Step {
        self.make_call(operation, request, true).map(drop)
    }

    fn is_among(&self, refusal: &Failure, list: fn(&Exceptions) -> &'static str) -> bool {
        let types =
            Registry::of(self.query.state).services().flat_map(|service| service.resource_types).copied().flatten();
        types.flat_map(|kind| list(kind.exceptions).split_whitespace()).any(|name| name == refusal.exception)
    }

    /// Whether a call has failed because its resource doesn't exist. Some tables, such as Auto Scaling's, have one exception for all
    /// refusals, so the table is asked whether it has the resource.
    fn finds_nothing(&self, operation: &str, request: &Value, refusal: &Failure) -> bool {
        let lacks_row = || {
            let (package, name) = operation.split_once(':')?;
            let table = Registry::of(self.query.state).table(package)?;
            let kind = table.kind(table.operation(name)?.kind);
            let error =
                Records::new(table, self.query.state, self.query.scope).named(kind, request.as_object()?).err()?;
            Some(matches!(error.origin, Origin::Missing(_)) && error.name.as_str() == refusal.exception)
        };
        self.is_among(refusal, |exceptions| exceptions.missing) || lacks_row() == Some(true)
    }

    /// Calls a read of a service beside ECS, and returns the part of the response at a JSON pointer.
    ///
    /// # Errors
    /// The read is refused, or the response lacks that part.
    pub fn read(&self, operation: &str, request: &Value, pointer: &str) -> Step<Value> {
        audit_call(self.query.state, operation, request, &[]);
        self.read_for_user(operation, request)?.pointer_mut(pointer).map(Value::take).ok_or_else(|| self.missing())
    }

    /// Calls a read whose operation and request a user has written.
    ///
    /// # Errors
    /// The read is refused.
    pub fn read_for_user(&self, operation: &str, request: &Value) -> Step<Value> {
        let region = if operation.starts_with("s3:") { self.home_region } else { &self.query.scope.region };
        let scope = Scope { region: region.to_owned(), account: self.query.scope.account.clone() };
        Ok(read_unaudited(&Query::at(self.query.state, &scope, self.query.now), operation, request)?)
    }

    /// Refuses to create a resource that exists, for operations that would silently take it over.
    ///
    /// # Errors
    /// `read` finds the resource before the handler's first call.
    pub fn refuse_existing<T>(&self, read: impl FnOnce() -> Step<T>) -> Step {
        if self.is_new() && self.is_first && read().is_ok() {
            return Err(Stop::Failed(Failure::new(
                Origin::Aws,
                "AlreadyExists",
                format!("{} already exists.", self.name),
            )));
        }
        Ok(())
    }
}
