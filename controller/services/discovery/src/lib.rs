//! How tasks find each other: Cloud Map, Route 53, and the [`directory`] that resolvers get from both.

pub mod api_targets;
mod authorization;
pub mod directory;
mod resource_types;
mod route53;
mod servicediscovery;
mod stored;

/// The wires of this crate's services.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::taggable::Taggable;
use drydock_kit::{Apply, AwsError, Integration, SCHEMA_CALLS, Scope, Service, State};
use drydock_state::registries::Registry;
use drydock_state::service_connect::Namespace;

/// Cloud Map and Route 53.
pub static SERVICE: Service = Service {
    tables: &[&servicediscovery::TABLE, &route53::TABLE],
    restrictions: &[
        &route53::restrictions::VPC_ID,
        &route53::restrictions::RECORD_SETS,
        &route53::restrictions::APEX_RECORDS,
        &route53::restrictions::START_TYPE,
        &servicediscovery::restrictions::HTTP_NAMESPACE,
        &servicediscovery::restrictions::PRIVATE_NAMESPACE,
        &servicediscovery::restrictions::PUBLIC_NAMESPACE,
        &servicediscovery::restrictions::DNS_CONFIG,
    ],
    timers: &[servicediscovery::SETTLING],
    integration: Some(&Discovery),
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: &[
        Taggable::table("servicediscovery", &servicediscovery::TABLE),
        route53::tagged::ZONES,
        route53::tagged::HEALTH_CHECKS,
    ],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_CALLS)
};

struct Discovery;

impl Integration for Discovery {
    fn namespace(&self, state: &State, scope: &Scope, name: &str) -> Option<Namespace> {
        servicediscovery::namespace(state, scope, name)
    }

    fn create_namespace(&self, apply: &mut Apply<'_>, name: &str) -> Result<(), AwsError> {
        servicediscovery::create_namespace(apply, name)
    }

    fn registry(&self, state: &State, scope: &Scope, arn: &str) -> Option<Registry> {
        servicediscovery::registry(state, scope, arn)
    }

    fn registration_changed(&self, apply: &mut Apply<'_>, scope: &Scope, id: &str) {
        servicediscovery::note_registration(apply, scope, id);
    }
}

/// The id at the end of an ARN or of `/hostedzone/Z1`.
fn last(name: &str) -> String {
    name.rsplit('/').next().unwrap_or_default().to_owned()
}

/// A response, from a JSON object.
fn object(value: serde_json::Value) -> drydock_kit::table::Members {
    match value {
        serde_json::Value::Object(members) => members,
        _ => Default::default(),
    }
}
