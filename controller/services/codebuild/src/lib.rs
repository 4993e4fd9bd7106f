//! CodeBuild. A table holds the projects. A build is a document whose timer starts one managed task, and waits for that task's end. The
//! task's runner reads the buildspec, so nothing here parses YAML or touches a source.

mod authorization;
mod builds;
mod lists;
mod settings;
mod steps;
mod stored;
mod table;
mod tagged;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin;
use drydock_kit::{AwsError, DocumentKind, SCHEMA_STRICTER, Service, Timer, refused};
use proto::state::{Build, BuildCounter};

const INVALID: &str = "InvalidInputException";
const MISSING: &str = "ResourceNotFoundException";
const LIMIT: &str = "AccountLimitExceededException";

/// CodeBuild.
pub static SERVICE: Service = Service {
    tables: &[&table::TABLE],
    internal: &[(steps::STEP, steps::take)],
    kinds: &[DocumentKind::of::<Build>(), DocumentKind::of::<BuildCounter>()],
    timers: &[Timer::of::<Build>()],
    resource_types: &[table::TYPES],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_STRICTER)
};

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, INVALID, message)
}
