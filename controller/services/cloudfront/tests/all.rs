//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod lifecycle;

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_cloudfront::SERVICE])
}
