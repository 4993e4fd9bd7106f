//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod deployments;
mod traffic;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_codedeploy::SERVICE, &drydock_elb::SERVICE])
}
