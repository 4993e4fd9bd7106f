//! Services beside ECS whose operations need nothing but the state: a folder each, with all that is said of them.
//!
//! Which operations a service has is listed in `proto/from_botocore.py` alone. Each is a function of its name in the service's folder,
//! and what has none doesn't compile: a write gets the entry that is being applied, and checks all that can be refused before it
//! changes anything; a read gets a version of the state. A write travels in the log as the client sent it, but for texts that only a
//! library can read: [`command`] reads these before anything is proposed. Services of which Drydock only remembers resources share one
//! folder, [`recorded`].

use drydock_model::arn::Scope;
use drydock_model::error::{AwsError, ExceptionName};
use prost::Message;

use crate::apply::{Answer, Apply};
use crate::certificates::AUTHORITY;
use crate::command::{Call, Command};
use crate::key::Millis;
use crate::outcome::Outcome;
use crate::query::Query;
use crate::tables::State;

/// Finds the functions of a service by the paths of their rpcs.
macro_rules! answers {
    (
        $package:ident, $path:literal, $label:literal;
        writes { $($write:ident: $write_name:ident($write_request:ident) -> $write_response:ident,)* }
        reads { $($read:ident: $read_name:ident($read_request:ident) -> $read_response:ident,)* }
    ) => {
        pub(super) const PATH: &str = $path;

        #[allow(unused_variables, reason = "some services write nothing")]
        pub(super) fn write(
            apply: &mut crate::apply::Apply<'_>,
            call: &crate::command::Call,
        ) -> Option<crate::apply::Answer> {
            match call.operation.strip_prefix($path)? {
                $(stringify!($write_name) => Some(super::carry_out(apply, &call.request, $write)),)*
                _ => None,
            }
        }

        #[allow(unused_variables, reason = "some services read nothing")]
        pub(super) fn read(
            query: &crate::query::Query<'_>,
            operation: &str,
            request: &[u8],
        ) -> Option<Result<Vec<u8>, drydock_model::error::AwsError>> {
            match operation.strip_prefix($path)? {
                $(stringify!($read_name) => Some(super::answer(request, |request| $read(query, request))),)*
                _ => None,
            }
        }
    };
}

macro_rules! services {
    ($($service:ident),+) => {
        fn write(apply: &mut Apply<'_>, call: &Call) -> Option<Answer> {
            None$(.or_else(|| $service::write(apply, call)))+
        }

        /// Whether one of these services has the operation with this path.
        #[must_use]
        pub fn has(operation: &str) -> bool {
            [$($service::PATH),+].iter().any(|path| operation.starts_with(path))
        }

        /// The answer to a read of one of these services, by the path of its rpc, message for message; `None` where there is no such
        /// read. `now` is the time of the log, which goes on between its entries.
        pub fn read(
            state: &State,
            scope: &Scope,
            now: Millis,
            operation: &str,
            request: &[u8],
        ) -> Option<Result<Vec<u8>, AwsError>> {
            let query = Query { now: now.max(state.now()), ..Query::new(state, scope) };
            None$(.or_else(|| $service::read(&query, operation, request)))+
        }
    };
}

pub(crate) mod acm;
pub(crate) mod codedeploy;
pub(crate) mod ec2;
pub(crate) mod elasticloadbalancingv2;
mod iam;
mod machines;
pub mod recorded;
mod resourcegroupstaggingapi;

services!(acm, codedeploy, ec2, elasticloadbalancingv2, iam, machines, recorded, resourcegroupstaggingapi);

pub(crate) use iam::is_role;

/// The command of a write, by the path of its rpc.
///
/// # Errors
/// AWS's exception for what can't be read.
pub fn command(operation: &str, request: Vec<u8>) -> Result<Command, AwsError> {
    let request = match operation.strip_prefix(codedeploy::PATH) {
        Some("CreateDeployment") => answer(&request, codedeploy::read_ahead)?,
        _ if operation.starts_with(recorded::PATH) => answer(&request, recorded::read_ahead)?,
        _ => request,
    };
    Ok(Command::Call(Call { operation: operation.to_owned(), request }))
}

/// A refusal by the name that the exception has in AWS's model of the service.
fn refused(exception: &'static str, message: impl Into<String>) -> AwsError {
    AwsError::new(ExceptionName::Own(exception), message)
}

impl Apply<'_> {
    /// Carries out a write of one of these services, or what controllers, edges and the leader say.
    pub(crate) fn call(&mut self, call: &Call) -> Answer {
        if call.operation == elasticloadbalancingv2::CHECKED {
            return carry_out(self, &call.request, elasticloadbalancingv2::note_checked);
        }
        if call.operation == crate::balancing::DRAINED {
            return self.end_drains(&call.request);
        }
        if call.operation == AUTHORITY {
            return carry_out(self, &call.request, acm::keep_authority);
        }
        if call.operation == codedeploy::STEP {
            return codedeploy::take_step(self, &call.request);
        }
        let unknown = format!("a call of {}, which this build doesn't know", call.operation);
        let outcome = write(self, call).unwrap_or_else(|| Err(self.contradiction(unknown).into()))?;
        if call.operation.starts_with(machines::PATH) {
            machines::tell_ecs(self, &call.request)?;
        }
        Ok(outcome)
    }
}

/// Answers a message with a message.
fn answer<Q: Message + Default, A: Message>(
    request: &[u8],
    answer: impl FnOnce(&Q) -> Result<A, AwsError>,
) -> Result<Vec<u8>, AwsError> {
    let request = Q::decode(request).map_err(|error| AwsError::client(error.to_string()))?;
    answer(&request).map(|answer| answer.encode_to_vec())
}

fn carry_out<Q: Message + Default, A: Message>(
    apply: &mut Apply<'_>,
    request: &[u8],
    write: impl FnOnce(&mut Apply<'_>, &Q) -> Result<A, AwsError>,
) -> Answer {
    Ok(Outcome::Answered(answer(request, |request| write(apply, request))?))
}
