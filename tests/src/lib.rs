//! What the suites in this crate share: a harness that starts, kills and restarts real processes, and a reading of the
//! source tree for the house rules. Nothing here is part of the product.
#![allow(clippy::print_stderr, clippy::print_stdout, reason = "test output is for whoever runs the tests")]

pub mod aws_clients;
pub mod aws_port;
pub mod balancer;
pub mod chromium;
pub mod client;
pub mod closed;
pub mod cluster;
pub mod console;
pub mod disk;
pub mod docker;
pub mod dynamodb;
pub mod ecs_client;
pub mod engines;
pub mod etcd;
pub mod http;
pub mod isolated;
pub mod load;
pub mod moto;
pub mod openmetrics;
pub mod ports;
pub mod process;
pub mod queues;
pub mod registry;
pub mod releases;
pub mod scaling;
pub mod stage;
pub mod tables;
pub mod tasks;
pub mod wait;
pub mod wire;
pub mod workspace;
pub mod writers;
pub mod writes;

use std::io::Write as _;
use std::path::{Path, PathBuf};

/// The `drydock` program that the harness starts. It lies beside the test that runs, built by the same cargo run and in
/// the same profile; `DRYDOCK_BIN` names another.
#[must_use]
pub fn binary() -> PathBuf {
    if let Some(given) = std::env::var_os("DRYDOCK_BIN") {
        return given.into();
    }
    // target/<profile>/deps/<test> → target/<profile>/drydock-under-test
    let test = std::env::current_exe().unwrap_or_default();
    let profile = test.parent().and_then(Path::parent).unwrap_or(Path::new("."));
    profile.join("drydock-under-test")
}

/// Says that the calling test, or a part of it, is skipped, and why. Past the test runner, which shows nothing of what a test
/// prints that passes.
pub fn skipped(why: &str) {
    let thread = std::thread::current();
    // At once: others write there, too.
    let line = format!("{} skips what it can't do here: {why}\n", thread.name().unwrap_or("a test"));
    let _ = std::io::stderr().write_all(line.as_bytes());
}
