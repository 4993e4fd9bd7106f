//! What services are built from. A service is a crate that exports one [`Service`]; CONTRIBUTING.md shows how to write one.
//!
//! Services are pure, like the state: a write gets the entry that is being applied, and checks everything before it changes anything.
//! A read gets a version of the state.

pub mod functions;
pub mod gateways;
pub mod local_data;
pub mod managed;
pub mod outbox;
pub mod pages;
pub mod pattern;
mod registry;
pub mod resources;
mod rpc;
mod service;
pub mod table;
pub mod tags;

/// The rpcs that carry the operations of tables, and the documents that tables store.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

pub use drydock_model::arn::Scope;
pub use drydock_model::error::{AwsError, ExceptionName};
pub use drydock_model::ids::hex;
pub use drydock_protocols::Protocol;
pub use drydock_state::command::{Call, SCHEMA_CALLS, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
pub use drydock_state::query::{Query, Tagged, millis, timestamp};
pub use drydock_state::services::{Integration, Reading};
pub use drydock_state::timer::{Next, Refusal, Timed, Timer};
pub use drydock_state::{Apply, ClockShift, Document, DocumentKind, Keys, Millis, Outcome, State};
pub use registry::Registry;
pub use rpc::{DynMessage, Handler, Rpc, apply_message, convert};
pub use service::{Api, Bounds, Service};

/// A refusal, by the name that the exception has in AWS's model of the service.
pub fn refused(exception: &'static str, message: impl Into<String>) -> AwsError {
    AwsError::new(ExceptionName::Own(exception), message)
}

/// A time in the format of RFC 3339 with its milliseconds, and with `zone` at the end.
#[must_use]
pub fn time_text(at: Millis, zone: &str) -> String {
    format!("{}.{:03}{zone}", timestamp(at - at % 1_000).to_string().trim_end_matches('Z'), at % 1_000)
}
