//! All tests of this crate, as one program.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod embedded;
mod filters;
mod firehose;
mod firehose_api;
mod firehose_formats;
mod log_groups;
mod neighbours;
mod subscriptions;

fn gunzip(bytes: &[u8]) -> String {
    std::io::read_to_string(flate2::read::GzDecoder::new(bytes)).unwrap()
}

fn world() -> drydock_world::World {
    drydock_world::World::with(&[&drydock_logs::SERVICE, &neighbours::SERVICE])
}
