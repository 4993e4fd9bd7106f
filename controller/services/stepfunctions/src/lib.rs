//! Step Functions. A table holds state machines and activities. An execution is a document whose timer lets the leader interpret the
//! definition, and each attempt of a Task state is a document whose timer makes the call.

mod aliases;
mod authorization;
mod budget;
mod calls;
mod choices;
mod definition;
mod executions;
mod history;
mod interpreter;
mod intrinsics;
mod journal;
mod logging;
mod machines;
mod overview;
mod paths;
mod requests;
mod resource;
mod resource_types;
mod restrictions;
mod results;
mod sdk;
pub mod stored;
mod table;
mod task_tokens;
pub mod traces;
mod validation;
mod versions;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

pub use calls::{StopExecution, waiting_task};
use drydock_kit::taggable::Taggable;
use drydock_kit::{
    Apply, AwsError, ClockShift, DocumentKind, Integration, Outcome, Query, SCHEMA_KEPT_DATA, SCHEMA_STRICTER, Service,
    ServiceProblem, Timer, apply_message,
};
use drydock_state::event::Event;
use drydock_state::query::component::{Category, Component, Flow};
pub use executions::{is_running, synchronous_response};
use proto::state::{
    WorkflowCall, WorkflowEvent, WorkflowExecution, WorkflowLog, WorkflowStep, WorkflowUsage, WorkflowValue,
};
pub use resource_types::substitute;
pub use sdk::{is_relayed, relayed_response, response_too_large};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
pub use table::DEFINITION_OBJECT;

/// Bytes of a definition, and of a state's input, result or output.
pub const VALUE_BYTES_MAX: usize = 256 * 1_024;
const TIMEOUT: &str = "States.Timeout";
const DATA_LIMIT: &str = "States.DataLimitExceeded";
const RUNTIME: &str = "States.Runtime";

/// Step Functions.
pub static SERVICE: Service = Service {
    tables: &[&table::TABLE],
    internal: &[
        (interpreter::STEP, |apply, request| apply_message(apply, request, take_step)),
        (calls::END_BUILD, calls::end_build),
        (sdk::RESPONSE, |_, response| Ok(Outcome::Answered(response.to_vec()))),
    ],
    kinds: &[
        DocumentKind::of::<WorkflowExecution>(),
        DocumentKind::of::<WorkflowValue>(),
        DocumentKind::of::<WorkflowEvent>(),
        DocumentKind::of::<WorkflowCall>(),
        DocumentKind::of::<WorkflowUsage>(),
        DocumentKind::of::<WorkflowLog>(),
    ],
    timers: &[Timer::of::<WorkflowExecution>(), Timer::of::<WorkflowCall>(), Timer::of::<WorkflowLog>()],
    integration: Some(&Workflows),
    resource_types: &[resource_types::TYPES],
    restrictions: restrictions::ALL,
    stored: stored::KINDS,
    taggable: &[Taggable::table("states", &table::TABLE)],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |path| {
        if path == sdk::RESPONSE { SCHEMA_KEPT_DATA } else { SCHEMA_STRICTER }
    })
};

#[allow(clippy::unnecessary_wraps, reason = "the signature of a write")]
fn take_step(apply: &mut Apply<'_>, step: &WorkflowStep) -> Result<(), AwsError> {
    journal::commit(apply, apply.scope, step);
    Ok(())
}

struct Workflows;

impl Integration for Workflows {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::Workflow { overview::components(query) } else { Vec::new() }
    }

    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        budget::problems(query)
    }

    fn clock_set(&self, apply: &mut Apply<'_>, shift: &ClockShift) {
        journal::shift_histories(apply, shift);
    }

    fn flows(&self, query: &Query<'_>, arn: &str) -> Option<Vec<Flow>> {
        arn.contains(":stateMachine:").then(|| overview::flows(query, arn))
    }

    fn events_emitted(&self, apply: &mut Apply<'_>, events: &[Event]) {
        calls::tasks_changed(apply, events);
    }
}

/// An error in a state.
#[derive(Debug, Clone)]
struct Failure {
    error: String,
    cause: String,
    origin: Origin,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// The cause is complete.
    Reported,
    /// A path or a template, which doesn't know the state that the cause must name.
    Evaluation,
    /// A missed heartbeat, which has the name of any timeout.
    Heartbeat,
}

impl Failure {
    fn new(error: &str, cause: impl Into<String>) -> Self {
        Self { error: error.to_owned(), cause: cause.into(), origin: Origin::Reported }
    }

    /// An error that nothing can catch.
    fn runtime(cause: impl Into<String>) -> Self {
        Self { origin: Origin::Evaluation, ..Self::new(RUNTIME, cause) }
    }

    fn too_large() -> Self {
        let cause = "The state has data with a size exceeding the maximum number of bytes service limit.";
        Self { origin: Origin::Evaluation, ..Self::new(DATA_LIMIT, cause) }
    }

    /// `source` is a state's name, a service or a function's ARN.
    fn result_too_large(source: &str) -> Self {
        let limit = "with a size exceeding the maximum number of bytes service limit";
        Self::new(DATA_LIMIT, format!("The state/task '{source}' returned a result {limit}."))
    }

    /// Completes the cause of an evaluation's failure.
    fn in_state(self, name: &str, entry_event: u64) -> Self {
        match self.origin {
            Origin::Evaluation if self.error == DATA_LIMIT => Self::result_too_large(name),
            Origin::Evaluation => {
                let place = format!("the state '{name}' (entered at the event id #{entry_event})");
                Self::new(&self.error, format!("An error occurred while executing {place}. {}", self.cause))
            }
            Origin::Reported | Origin::Heartbeat => self,
        }
    }
}

/// 32 hexadecimal digits that don't give the text away.
fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..16])
}

/// The name at the end of an ARN.
fn last_part(arn: &str) -> &str {
    arn.rsplit(':').next().unwrap_or(arn)
}

/// The milliseconds since 1970 of a timestamp in the format of RFC 3339.
fn time_of(value: &Value) -> Option<i64> {
    Some(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond())
}

/// Like [`time_of`], for only the form that AWS reads: with hyphens, and with a `T` before the time.
fn strict_time_of(value: &Value) -> Option<i64> {
    time_of(value).filter(|_| value.as_str().is_some_and(|text| text.get(10..11) == Some("T")))
}
