//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod alarms;
mod deployments;
mod traffic;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[
        &drydock_codedeploy::SERVICE,
        &drydock_elb::SERVICE,
        &drydock_automation::SERVICE,
        &drydock_messaging::SERVICE,
    ])
}
