//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod limits;
mod permissions;
mod sending;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_mail::SERVICE])
}
