//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod agents;
mod boundary;
mod callers;
mod daemons;
#[path = "../../../../proto/tests/dice.rs"]
#[allow(clippy::disallowed_types, reason = "prost-reflect takes a HashMap")]
mod dice;
mod distributions;
mod ecs_refusals;
mod express;
mod fargate;
mod file_systems;
mod gateways;
mod generated;
mod group_events;
mod handovers;
mod managed_instances;
mod managed_providers;
mod messages;
mod pipelines;
mod registries;
mod replay;
mod restrictions;
mod secret_rules;
mod stacks;
mod stores;
mod stream_triggers;
mod stricter;
mod survey;
mod tables;
mod tagging;
mod together;
mod unused_targets;
mod volumes;
mod workflows;

fn world() -> drydock_world::World {
    drydock_world::World::with(drydock_services::ALL.0)
}
