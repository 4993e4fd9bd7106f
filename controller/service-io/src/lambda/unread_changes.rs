//! Refuses clients that use a function before AWS would have finished creating or updating it.
//!
//! In a cluster with AWS's delays, the state says so. Otherwise a function is ready at once, and a client that waits correctly is as quick as
//! one that doesn't. Only the read in between tells them apart, so each controller remembers its clients' changes until they are read.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_kit::{AwsError, Query, Scope};
use drydock_lambda::transitions;
use drydock_requests::Response;
use tokio::time::Instant;

use crate::Host;

#[derive(Debug, Clone, Copy)]
struct Change {
    at: Instant,
    is_creation: bool,
}

/// The changes of the last moment that no client has read, by the function's ARN.
#[derive(Debug, Default)]
pub(super) struct UnreadChanges(Mutex<BTreeMap<String, Change>>);

fn is_change(operation: &str) -> bool {
    matches!(operation, "CreateFunction" | "UpdateFunctionCode" | "UpdateFunctionConfiguration")
}

impl UnreadChanges {
    fn recent(&self) -> MutexGuard<'_, BTreeMap<String, Change>> {
        let mut changes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        changes.retain(|_, change| {
            change.at.elapsed() < Duration::from_millis(transitions::duration_ms(change.is_creation))
        });
        changes
    }

    /// Follows an operation that has succeeded.
    pub(super) fn follow(&self, scope: &Scope, operation: &str, function: &str) {
        let Some(arn) = transitions::function_arn(scope, function) else { return };
        match operation {
            _ if is_change(operation) => {
                self.recent().insert(arn, Change { at: Instant::now(), is_creation: operation == "CreateFunction" });
            }
            "GetFunction" | "GetFunctionConfiguration" | "DeleteFunction" => {
                self.recent().remove(&arn);
            }
            _ => {}
        }
    }

    /// Lets the response of a change say that the client must wait, as AWS's does.
    pub(super) fn announce(&self, scope: &Scope, operation: &str, function: &str, response: &mut Response) {
        let change = transitions::function_arn(scope, function).and_then(|arn| self.recent().get(&arn).copied());
        if let Some((change, configuration)) = change.filter(|_| is_change(operation)).zip(response.message_mut()) {
            transitions::show(configuration, change.is_creation);
        }
    }

    /// Refuses a write that comes too early.
    pub(super) fn check(
        &self,
        host: &dyn Host,
        scope: &Scope,
        operation: &str,
        function: &str,
    ) -> Result<(), AwsError> {
        let Some(arn) = transitions::function_arn(scope, function) else { return Ok(()) };
        let version = host.view().now();
        if drydock_kit::fidelity::has_aws_delays(&version.state) {
            return transitions::check(&Query::at(&version.state, scope, host.clock().now_ms()), operation, &arn);
        }
        let change = self.recent().get(&arn).copied();
        change.and_then(|change| transitions::refusal(operation, &arn, change.is_creation)).map_or(Ok(()), Err)
    }
}
