//! Services whose resources are only recorded, so that whole stacks apply: what is created is given back exactly, changed and deleted,
//! and has no other effect. Each service is a table (`drydock_kit::table`).

mod authorization;
mod codestar_connections;
mod descriptions;
mod efs;
mod policy_rules;
mod redshift;
mod resource_types;
mod ssm;
mod stored;
mod tagged;
mod wafv2;
mod xray;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::{Apply, Integration, SCHEMA_CALLS, Scope, Service, State};
use drydock_proto::agent::RootCreation;
use drydock_proto::ssm::{ResourceTypeForTagging, Tag};

/// The recorded services.
pub static SERVICE: Service = Service {
    tables: &[&redshift::TABLE, &efs::TABLE, &wafv2::TABLE, &codestar_connections::TABLE, &xray::TABLE, &ssm::TABLE],
    integration: Some(&Recorded),
    described: descriptions::DESCRIBED,
    resource_types: &[ssm::TYPES, resource_types::TYPES],
    restrictions: &[&policy_rules::FILE_SYSTEM, &policy_rules::SECRET],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_CALLS)
};

struct Recorded;

impl Integration for Recorded {
    fn has_file_system(&self, state: &State, id: &str) -> Option<bool> {
        Some(state.scopes().any(|scope| efs::has_file_system(state, scope, id)))
    }

    fn ssm_tags(&self, state: &State, scope: &Scope, kind: ResourceTypeForTagging, id: &str) -> Option<Vec<Tag>> {
        ssm::tags(state, scope, kind, id)
    }

    fn set_ssm_tags(&self, apply: &mut Apply<'_>, kind: ResourceTypeForTagging, id: &str, tags: &[Tag]) {
        ssm::set_tags(apply, kind, id, tags);
    }

    fn root_of_access_point(&self, state: &State, scope: &Scope, id: &str) -> Option<(String, Option<RootCreation>)> {
        efs::root_of_access_point(state, scope, id)
    }
}
