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
pub mod kinesis;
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

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// The `drydock` program that the harness starts. It lies above the test that runs, built by the same cargo run and in
/// the same profile; `DRYDOCK_BIN` names another.
#[must_use]
pub fn binary() -> PathBuf {
    if let Some(given) = std::env::var_os("DRYDOCK_BIN") {
        return given.into();
    }
    // Cargo puts programs into target/<profile>, but doesn't promise how far below that a test is.
    const NAME: &str = "drydock-under-test";
    let test = std::env::current_exe().unwrap_or_default();
    let found = test.ancestors().map(|folder| folder.join(NAME)).find(|program| program.is_file());
    found.unwrap_or_else(|| Path::new(".").join(NAME))
}

/// The value of a variable that names a tool or an input of the calling test.
///
/// # Errors
/// The variable isn't set.
pub fn provided(variable: &str) -> Result<String> {
    std::env::var(variable).with_context(|| format!("the test needs {variable}; `.ci/run --test NAME` provides it"))
}
