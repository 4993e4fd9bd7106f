//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod operations;
mod tables;
mod versions;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_storage::SERVICE, &drydock_databases::SERVICE, &drydock_recorded::SERVICE])
}
