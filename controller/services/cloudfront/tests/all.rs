//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod behaviors;
mod lifecycle;
mod origins;
mod serving;
mod support;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[
        &drydock_cloudfront::SERVICE,
        &drydock_discovery::SERVICE,
        &drydock_ec2::SERVICE,
        &drydock_elb::SERVICE,
    ])
}
