//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod auto_scaling;
mod groups;
mod instances;
mod lists;
mod lookups;
mod network;
mod providers;
mod published;
mod resources;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_ec2::SERVICE])
}
