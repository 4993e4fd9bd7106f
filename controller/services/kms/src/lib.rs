//! KMS. A table holds keys, aliases and grants, and a document holds each key's sealed material. This crate decides whether a request may
//! use a key. The controller then does the cryptography as a read, so no plaintext enters the log.

pub mod authorization;
mod imports;
mod key;
mod lifecycle;
mod managed;
mod policy_rules;
mod reads;
mod resource_types;
mod ring;
mod rules;
mod specs;
mod table;
pub mod uses;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws};
use drydock_kit::taggable::Taggable;
use drydock_kit::{AwsError, DocumentKind, Integration, Millis, SCHEMA_KEPT_DATA, Service, State, Timer, refused};
use drydock_state::row::Sealed;
pub use imports::import_target;
use proto::state::KeyRing;
pub use ring::{MaterialName, STORE_MATERIAL};
use serde::{Deserialize, Deserializer};

const DAY_MS: Millis = 86_400_000;

/// KMS.
pub static SERVICE: Service = Service {
    tables: &[&table::TABLE],
    internal: &[(ring::MEET_DEADLINES, ring::meet_deadlines)],
    kinds: &[DocumentKind::of::<KeyRing>()],
    timers: &[Timer::of::<KeyRing>()],
    integration: Some(&Kms),
    described: reads::DESCRIBED,
    restrictions: &[
        &policy_rules::NEW_KEY,
        &policy_rules::KEY,
        &rules::SETTINGS,
        &rules::ROTATION,
        &rules::TAGS,
        &rules::ALIAS_AS_ID,
    ],
    resource_types: &[resource_types::TYPES],
    taggable: &[Taggable::table("kms", &table::TABLE).named_in("KeyId")],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

struct Kms;

impl Integration for Kms {
    fn sealed(&self, state: &State) -> Vec<Sealed> {
        let rings = state.scopes().flat_map(|scope| state.documents::<KeyRing>(scope, ""));
        let materials = rings.flat_map(|ring| ring.materials).filter(|material| !material.sealed.is_empty());
        materials.map(|material| Sealed::new(material.sealed)).collect()
    }
}

/// A binary field of a request.
#[derive(Default)]
pub struct Binary(pub Vec<u8>);

impl<'de> Deserialize<'de> for Binary {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        STANDARD.decode(String::deserialize(from)?).map(Self).map_err(serde::de::Error::custom)
    }
}

fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ValidationException", message)
}

fn invalid_state(message: impl Into<String>) -> AwsError {
    refused(Aws, "KMSInvalidStateException", message)
}

fn unsupported(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "UnsupportedOperationException", message)
}

/// The response to a valid request that has `DryRun`.
#[must_use]
pub fn dry_run() -> AwsError {
    refused(Aws, "DryRunOperationException", "The request would have succeeded, but the DryRun option is set.")
}
