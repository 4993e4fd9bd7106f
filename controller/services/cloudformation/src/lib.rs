//! CloudFormation. Everything that depends on a parser, a schema or a resource type runs on the leader alone: [`prepare`] turns a
//! request into a plan, and a stack's timer works out each round of the operation. Replicas only store the results, so they agree across
//! releases. Each call of a step is a timed document of its own, and therefore happens exactly once.

mod actors;
mod adoption;
mod api;
mod authorization;
pub mod catalog;
mod changes;
mod deferred;
mod drift;
pub mod dry;
mod engine;
mod files;
pub mod forms;
mod keys;
pub mod ordering;
mod outline;
mod overview;
pub mod placeholder;
mod policy;
mod prepare;
mod refactor;
mod restrictions;
mod sam;
mod schema;
mod skipped;
mod spelling;
mod store;
mod stored;
mod tagged;
mod template;
mod types;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

pub use actors::actor;
pub use deferred::{hidden_values, hidden_values_of_stacks, resolve};
use drydock_kit::Origin;
use drydock_kit::{AwsError, DocumentKind, SCHEMA_STRICTER, Service, Timer, apply_message, refused};
pub use engine::spelling::respelled;
pub use files::{WantedFile, wanted_file};
pub use keys::{Keys, Unknowns};
pub use outline::Outline;
use prepare::Proposer;
pub use prepare::{FILES, FROM_FILE};
use proto::state::{
    CustomRequest, Stack, StackCall, StackCallResult, StackChangeSet, StackDrift, StackEvent, StackInstance, StackPlan,
    StackRefactor, StackResource, StackSet,
};
pub use schema::{Likeness, UnknownProperty};
use serde_json::Value;
pub use skipped::{SKIP_UNSUPPORTED, is_supported, placeholders};
pub use template::include::Includes;
pub use template::packaging::Artifact;
pub use template::parameters::is_hidden;
pub use template::text::{COMBINED, to_json, to_tree};
pub use template::unsupported::Unsupported;
pub use template::{TEMPLATE_BYTES_MAX, Template};
pub use types::custom::{CustomResponse, RESPOND, RESPONSE_BYTES_MAX, RESPONSE_PATH};

/// The name of the service in calls and in signatures.
pub const PACKAGE: &str = "cloudformation";
/// The kind of the documents whose calls may contain references for [`resolve`].
pub const CALL_KIND: &str = <StackCall as drydock_kit::Document>::KIND;

/// The service.
pub static SERVICE: Service = Service {
    tables: &[&api::TABLE],
    internal: &[(engine::ROUND, |apply, request| apply_message(apply, request, store::store_round))],
    on_leader: prepare::on_leader,
    restrictions: restrictions::ALL,
    kinds: &[
        DocumentKind::of::<Stack>(),
        DocumentKind::of::<StackPlan>(),
        DocumentKind::of::<StackResource>(),
        DocumentKind::of::<StackCall>(),
        DocumentKind::of::<StackCallResult>(),
        DocumentKind::of::<StackEvent>(),
        DocumentKind::of::<StackChangeSet>(),
        DocumentKind::of::<StackDrift>(),
        DocumentKind::of::<StackRefactor>(),
        DocumentKind::of::<StackSet>(),
        DocumentKind::of::<StackInstance>(),
        DocumentKind::of::<CustomRequest>(),
    ],
    timers: &[
        Timer::of::<Stack>(),
        Timer::of::<StackCall>(),
        Timer::of::<StackInstance>(),
        Timer::of::<CustomRequest>(),
    ],
    integration: Some(&overview::Stacks),
    resource_types: &[
        types::ecs::TYPES,
        types::daemons::TYPES,
        types::express::TYPES,
        types::gateways::TYPES,
        types::configuration::TYPES,
        types::logs::TYPES,
        types::own::TYPES,
        types::cdk::TYPES,
        types::custom::TYPES,
    ],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_STRICTER)
};

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ValidationError", message)
}

/// A stored JSON text. An empty text gives `null`.
fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_default()
}
