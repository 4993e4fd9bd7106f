//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod filters;
mod firehose;
mod log_groups;

fn gunzip(bytes: &[u8]) -> String {
    std::io::read_to_string(flate2::read::GzDecoder::new(bytes)).unwrap()
}

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_logs::SERVICE])
}
