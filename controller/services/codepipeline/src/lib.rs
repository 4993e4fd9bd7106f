//! CodePipeline. A table holds the pipelines. `apply` moves executions through their stages, and each attempt of an action is a document
//! whose timer makes the provider's calls exactly once. Only the leader runs providers and reads artifacts.

mod action;
pub mod artifacts;
mod authorization;
mod control;
mod declaration;
mod events;
mod execution;
mod flow;
mod overview;
mod providers;
mod reads;
mod resource_types;
mod table;
mod variables;
mod writes;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin;
use drydock_kit::taggable::Taggable;
use drydock_kit::{AwsError, DocumentKind, SCHEMA_KEPT_DATA, Scope, Service, Timer, apply_message, refused};
use drydock_model::arn::partition;
use proto::state::{PipelineAction, PipelineControl, PipelineExecution};

const IN_PROGRESS: &str = "InProgress";
const SUCCEEDED: &str = "Succeeded";
const FAILED: &str = "Failed";
const STOPPING: &str = "Stopping";
const STOPPED: &str = "Stopped";

/// CodePipeline.
pub static SERVICE: Service = Service {
    tables: &[&table::TABLE],
    internal: &[
        (control::POLL, control::start_for_change),
        (action::REPORT, |apply, request| apply_message(apply, request, action::take_report)),
    ],
    kinds: &[
        DocumentKind::of::<PipelineControl>(),
        DocumentKind::of::<PipelineExecution>(),
        DocumentKind::of::<PipelineAction>(),
    ],
    timers: &[Timer::of::<PipelineControl>(), Timer::of::<PipelineAction>()],
    described: overview::DESCRIBED,
    activatable: overview::ACTIVATABLE,
    restrictions: &[&overview::STRUCTURE],
    resource_types: &[resource_types::TYPES],
    taggable: &[Taggable::table("codepipeline", &table::TABLE)],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ValidationException", message)
}

fn arn(Scope { region, account }: &Scope, service: &str, resource: &str) -> String {
    format!("arn:{}:{service}:{region}:{account}:{resource}", partition(region))
}

/// Responses leave out a text that a document hasn't set.
fn present(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
