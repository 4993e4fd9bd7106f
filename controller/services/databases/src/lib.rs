//! RDS, ElastiCache and OpenSearch. Their resources are rows of tables. A database, a cache or a domain also has a workload
//! (`drydock_kit::managed`) that runs the real engine; a row without a workload is only recorded. Drydock speaks no engine's protocol:
//! the scripts in `scripts` do that work inside the engine's image.

mod authorization;
mod defaults;
mod elasticache;
mod engines;
mod opensearch;
mod overview;
mod parameters;
mod preloads;
pub mod provision;
mod rds;
mod resource;
mod resource_types;
mod stored;

/// The descriptors and wires of this crate.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::taggable::Taggable;
use drydock_kit::{SCHEMA_KEPT_DATA, Service, State, managed};
use drydock_model::managed::Engines;
pub use engines::check_engine;
pub use rds::restrictions::{Database, databases};

/// RDS, ElastiCache and OpenSearch.
pub static SERVICE: Service = Service {
    tables: &[&rds::TABLE, &elasticache::TABLE, &opensearch::TABLE],
    internal: &[(rds::upkeep::WRITE, rds::upkeep::apply)],
    on_leader: provision::on_leader,
    restrictions: rds::creation::RESTRICTIONS,
    timers: rds::upkeep::TIMERS,
    integration: Some(&overview::Databases),
    described: overview::DESCRIBED,
    resource_types: &[resource_types::TYPES, opensearch::resource_type::TYPES],
    stored: stored::KINDS,
    taggable: &[
        Taggable::table("rds", &rds::TABLE).written_by("AddTagsToResource", "RemoveTagsFromResource"),
        Taggable::table("elasticache", &elasticache::TABLE).written_by("AddTagsToResource", "RemoveTagsFromResource"),
        opensearch::TAGGABLE,
    ],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

/// Whether a package is one of these services, in a cluster where no new database or cache would answer.
#[must_use]
pub fn only_records(state: &State, package: &str) -> bool {
    SERVICE.tables.iter().any(|table| table.name == package)
        && (state.settings().managed_engines == Engines::Record
            || managed::hosts(state).all(|host| managed::is_simulated(host)))
}
