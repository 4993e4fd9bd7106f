//! CloudFront. Its resources are rows of a table. An active distribution also has a frontend (`drydock_kit::frontends`), which gives it
//! an address. Each controller [compiles](compile) such a distribution for its edges, so neither the managed policies nor the search for
//! origins is part of the replicated state.

mod authorization;
pub mod compile;
pub mod configuration;
mod frontends;
pub mod origins;
mod overview;
mod parts;
mod policies;
mod resource_types;
mod response_headers;
mod stored;
mod table;

/// The descriptors and wires of this crate.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::taggable::{Retagging, Taggable};
use drydock_kit::{SCHEMA_CALLS, Service};
use serde_json::{Value, json};

/// CloudFront.
pub static SERVICE: Service = Service {
    tables: &[&table::TABLE],
    integration: Some(&overview::Distributions),
    described: overview::DESCRIBED,
    activatable: &[frontends::ACTIVATABLE],
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: &[Taggable { request: retagging, has_short_arns: true, ..Taggable::table("cloudfront", &table::TABLE) }],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_CALLS)
};

fn retagging(retagging: &Retagging<'_>) -> Value {
    let (field, items) = retagging.field();
    json!({ "Resource": retagging.arn, field: { "Items": items } })
}
