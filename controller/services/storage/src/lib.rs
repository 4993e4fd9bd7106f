//! S3, ECR and DynamoDB. Their operations are declared by tables, and most have functions of their own. The bytes of objects and image
//! layers never enter the state: the controllers keep them, and learn from [`blobs`] which bytes are in use.

pub mod blobs;
mod dynamodb;
mod ecr;
mod resource_types;
mod s3;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::{SCHEMA_CALLS, Service};

/// S3, ECR and DynamoDB.
pub static SERVICE: Service = Service {
    tables: &[&ecr::TABLE, &dynamodb::TABLE, &s3::TABLE],
    timers: &[ecr::images::EXPIRY],
    integration: Some(&blobs::Stored),
    resource_types: &[resource_types::TYPES],
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_CALLS)
};
