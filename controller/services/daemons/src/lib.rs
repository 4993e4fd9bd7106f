//! ECS's daemons: one task on each Managed Instance.
//!
//! A daemon's timer takes a [`census`] of its instances, and [`plan`] decides on the leader what to start and what to drain. Replicas
//! only carry out the resulting [`step`]. A task is never replaced in place: a deployment names a batch of instances, and
//! the fleet of their capacity provider launches replacements, which wait for their daemons (see [`integration`]).

mod arns;
mod census;
mod conversion;
mod daemons;
mod definitions;
mod deployments;
mod documents;
mod events;
mod in_effect;
mod integration;
mod limits;
mod plan;
mod reads;
mod restrictions;
mod rollout;
mod step;
mod stored;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use daemons::{create_daemon, delete_daemon, update_daemon};
use definitions::{
    delete_daemon_task_definition, describe_daemon_task_definition, list_daemon_task_definitions,
    register_daemon_task_definition,
};
use drydock_kit::taggable::{Notation, Taggable};
use drydock_kit::{DocumentKind, Rpc, SCHEMA_KEPT_DATA, Service, Timer, apply_message, operations};
use drydock_proto::ecs;
pub use in_effect::{DaemonInEffect, in_effect};
use proto::state::{
    Daemon, DaemonFamily, DaemonMetadata as Metadata, DaemonPlacement as Placement,
    StoredDaemonDefinition as Definition, StoredDaemonDeployment as Deployment, StoredDaemonRevision as Revision,
};
use reads::{
    describe_daemon, describe_daemon_deployments, describe_daemon_revisions, list_daemon_deployments, list_daemons,
};

const OPERATIONS: &[Rpc] = drydock_proto::ecs_daemons_operations!(operations!);

/// The service.
pub static SERVICE: Service = Service {
    operations: &[OPERATIONS],
    internal: &[
        (step::TAKE, |apply, request| apply_message(apply, request, step::take)),
        (step::FORGET, |apply, request| apply_message(apply, request, step::forget)),
        (definitions::RETIRE, |apply, request| apply_message(apply, request, definitions::retire)),
    ],
    on_leader: |_, write| write.edit(conversion::screen),
    restrictions: restrictions::ALL,
    advisories: &[&restrictions::NO_ARNS],
    kinds: &[
        DocumentKind::of::<DaemonFamily>(),
        DocumentKind::of::<Definition>(),
        DocumentKind::of::<Daemon>(),
        DocumentKind::of::<Metadata>(),
        DocumentKind::of::<Revision>(),
        DocumentKind::of::<Deployment>(),
        DocumentKind::of::<Placement>(),
    ],
    timers: &[Timer::of::<Daemon>(), Timer::of::<Definition>()],
    integration: Some(&integration::Daemons),
    stored: stored::KINDS,
    stored_in_tasks: stored::IN_TASKS,
    taggable: &[Taggable::new("ecs", Notation::ECS).under("daemon").listed_by(integration::tagged)],
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};
