//! Step Functions. A table holds state machines and activities. An execution is a document whose timer lets the leader interpret the
//! definition, and each attempt of a Task state is a document whose timer makes the call.

mod budget;
mod calls;
mod choices;
mod definition;
mod executions;
mod interpreter;
mod intrinsics;
mod journal;
mod overview;
mod paths;
mod resource;
mod table;
pub mod traces;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

pub use calls::waiting_task;
use drydock_kit::{
    Apply, AwsError, ClockShift, DocumentKind, Integration, Query, SCHEMA_STRICTER, Service, ServiceProblem, Timer,
    apply_message, hex,
};
use drydock_state::event::Event;
use drydock_state::query::component::{Category, Component, Flow};
pub use executions::is_running;
use proto::state::{WorkflowCall, WorkflowEvent, WorkflowExecution, WorkflowStep, WorkflowUsage, WorkflowValue};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
pub use table::{DEFINITION_OBJECT, substitute};

/// Bytes of a definition, and of a state's input, result or output.
const VALUE_BYTES_MAX: usize = 256 * 1_024;
const TIMEOUT: &str = "States.Timeout";

/// Step Functions.
pub static SERVICE: Service = Service {
    tables: &[&table::TABLE],
    internal: &[
        (interpreter::STEP, |apply, request| apply_message(apply, request, take_step)),
        (calls::END_BUILD, calls::end_build),
    ],
    kinds: &[
        DocumentKind::of::<WorkflowExecution>(),
        DocumentKind::of::<WorkflowValue>(),
        DocumentKind::of::<WorkflowEvent>(),
        DocumentKind::of::<WorkflowCall>(),
        DocumentKind::of::<WorkflowUsage>(),
    ],
    timers: &[Timer::of::<WorkflowExecution>(), Timer::of::<WorkflowCall>()],
    integration: Some(&Workflows),
    resource_types: &[table::TYPES],
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_STRICTER)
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
}

impl Failure {
    fn new(error: &str, cause: impl Into<String>) -> Self {
        Self { error: error.to_owned(), cause: cause.into() }
    }

    /// An error that nothing can catch.
    fn runtime(cause: impl Into<String>) -> Self {
        Self::new("States.Runtime", cause)
    }

    fn too_large() -> Self {
        Self::new(
            "States.DataLimitExceeded",
            "The state has data with a size exceeding the maximum number of bytes service limit.",
        )
    }
}

/// 32 hexadecimal digits that don't give the text away.
fn digest(text: &str) -> String {
    hex(&Sha256::digest(text)[..16])
}

/// The name at the end of an ARN.
fn last_part(arn: &str) -> &str {
    arn.rsplit(':').next().unwrap_or(arn)
}

/// The milliseconds since 1970 of a timestamp in the format of RFC 3339.
fn time_of(value: &Value) -> Option<i64> {
    Some(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond())
}
