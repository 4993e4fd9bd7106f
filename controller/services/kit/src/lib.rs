//! What services are built from. A service is a crate that exports one [`Service`]; CONTRIBUTING.md shows how to write one.
//!
//! Services are pure, like the state: a write gets the entry that is being applied, and checks everything before it changes anything.
//! A read gets a version of the state.

pub mod activation;
pub mod advisories;
pub mod authorization;
pub mod blobs;
pub mod fidelity;
pub mod frontends;
pub mod functions;
pub mod gateways;
pub mod keyring;
mod leader;
pub mod local_data;
pub mod managed;
pub mod outbox;
pub mod pages;
pub mod pattern;
pub mod policies;
mod reader;
mod registry;
pub mod resources;
mod restrictions;
mod rpc;
mod service;
pub mod shards;
pub mod shares;
pub mod stored;
pub mod table;
pub mod taggable;
pub mod tags;

/// The rpcs that carry the operations of tables, and the documents that tables store.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

pub use advisories::{Advisory, Basis};
pub use drydock_model::arn::Scope;
pub use drydock_model::constraints::Violations;
pub use drydock_model::error::{AwsError, ExceptionName, Origin, Premise};
pub use drydock_model::lineage::Lineage;
pub use drydock_proto::control::ServiceProblem;
pub use drydock_protocols::{Misfit, Model, Protocol};
pub use drydock_state::command::{
    Call, SCHEMA_CALLS, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, SCHEMA_SEALED, SCHEMA_STRICTER,
};
pub use drydock_state::query::{Query, Tagged, millis, timestamp};
pub use drydock_state::services::{Integration, Reading, StreamConsumer};
pub use drydock_state::timer::{Actor, Next, Refusal, Timed, Timer};
pub use drydock_state::{Apply, ClockShift, Document, DocumentKind, Keys, Millis, Outcome, State};
pub use keyring::{Keyring, MockKeyring};
pub use leader::{Leader, Requester, Write};
pub use reader::{Reader, Unreadable};
pub use registry::{Registry, Rules};
pub use restrictions::Restriction;
pub use rpc::{DynMessage, Handler, Rpc, apply_message, call, convert};
pub use service::{Api, Bounds, Service};

/// For how long `status` names a loop or an exhausted limit after it has last occurred.
pub const PROBLEM_SHOWN_MS: Millis = 3_600_000;

/// A refusal, by the name that the exception has in AWS's model of the service.
pub fn refused(origin: Origin, exception: &'static str, message: impl Into<String>) -> AwsError {
    AwsError::new(origin, ExceptionName::Own(exception), message)
}

/// Chooses between two forms of a refusal. Stacks and workflows store the refusals of their calls, so entries before schema 8 keep the
/// `earlier` form.
pub fn reworded<T>(schema: u32, earlier: T, current: T) -> T {
    if schema < SCHEMA_FAIR_STORES { earlier } else { current }
}

/// A time in the format of RFC 3339 with its milliseconds, and with `zone` at the end.
#[must_use]
pub fn time_text(at: Millis, zone: &str) -> String {
    format!("{}.{:03}{zone}", timestamp(at - at % 1_000).to_string().trim_end_matches('Z'), at % 1_000)
}

/// A timer's write that changes nothing. The document only learns whether its [`Actor::permission`] was granted.
#[must_use]
pub fn ask_permission() -> Next {
    Next::Write(functions::FunctionReply::default().into_call())
}

/// Publishes a service's event on the default bus. `lineage` has the marks of the rules that have led to the event's resource.
pub fn announce(apply: &mut Apply<'_>, event: &serde_json::Value, lineage: &[String]) {
    apply.caused_by(Some(Lineage::of(lineage)), |apply| {
        // Only a registry without EventBridge refuses this write.
        drop(table::write_by_name(apply, "events", "AnnounceEvent", &event.to_string()));
    });
}
