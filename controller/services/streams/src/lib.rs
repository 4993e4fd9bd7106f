//! Kinesis Data Streams. The records are in the kit's shard log, so they are replicated and need no container.

mod attachments;
mod authorization;
mod consumers;
mod fields;
mod listing;
mod policy_rules;
mod producing;
mod reading;
mod resharding;
mod resource_types;
mod settings;
mod stored;
mod streams;
mod table;
mod tokens;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin;
use drydock_kit::taggable::Taggable;
use drydock_kit::{AwsError, DocumentKind, SCHEMA_KEPT_DATA, Service, refused};
use proto::state::{KinesisAttachments, KinesisConsumer, KinesisStream};

/// Kinesis.
pub static SERVICE: Service = Service {
    tables: &[&table::KINESIS],
    kinds: &[
        DocumentKind::of::<KinesisStream>(),
        DocumentKind::of::<KinesisConsumer>(),
        DocumentKind::of::<KinesisAttachments>(),
    ],
    resource_types: &[resource_types::TYPES],
    restrictions: &[&policy_rules::POLICY],
    stored: stored::KINDS,
    taggable: &[Taggable::table("kinesis", &table::KINESIS).listed_by(attachments::tagged)],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

const VALIDATION: &str = "ValidationException";
const LIMIT_EXCEEDED: &str = "LimitExceededException";
const IN_USE: &str = "ResourceInUseException";

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "InvalidArgumentException", message)
}

fn not_found(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ResourceNotFoundException", message)
}
