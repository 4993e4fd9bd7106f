//! The same control plane in virtual time: controllers, agents and clients in one process, under one seeded clock.
//!
//! What runs is what runs in production: the consensus core (`drydock_consensus::core`), the replicated state and its
//! deciders, the leader's parts (`drydock_leader`), the task engine and the agent's session core (`drydock_engine`), and every
//! service with its timers, behind the entrance (`drydock_requests`). What is pretended is below them: disks, network, clocks,
//! containers, keys and the code of functions.
//!
//! - [`World`] is all of it: a queue of events, one clock, one generator. [`World::run`] lets time pass.
//! - A [`Driver`] gives a world its work. [`Watch`] is the driver of `drydock-rehearsal`, and `drydock-fault-tests` has its own.
//! - [`Account`] is a world without faults, whose operations a test calls one by one.
//! - The pretended machines can have a [`Bug`]. What it does to the product's data comes from outside, as [`tampering`].
//!
//! No clock, randomness, IO or hash map of its own, and no thread on which anything depends: the same seed gives the same events,
//! byte for byte. Threads only hand over what takes long to compute.
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic, clippy::disallowed_types, clippy::disallowed_methods)]

mod account;
pub mod agent;
mod aside;
mod bugs;
pub mod client;
mod connections;
pub mod controller;
pub mod counting;
mod driver;
mod hosts;
pub mod launcher;
mod leader;
pub mod machine;
pub mod network;
mod random;
mod rest;
pub mod rpcs;
pub mod sharing;
pub mod shell;
mod stand_in;
mod standing;
pub mod story;
mod streams;
pub mod tables;
pub mod tampering;
pub mod timers;
mod watch;
mod world;

pub use account::{Account, CallError};
pub use bugs::Bug;
pub use driver::Driver;
use drydock_model::arn::Scope;
pub use random::Random;
pub use watch::Watch;
pub use world::{Conditions, Time, World};

/// When virtual time begins, in milliseconds since 1970.
pub const EPOCH_MS: u64 = 1_800_000_000_000;

/// The region and account of every world.
#[must_use]
pub fn scope() -> Scope {
    Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() }
}

/// The ARN of a resource in that region and account.
#[must_use]
pub fn arn(service: &str, resource: &str) -> String {
    let scope = scope();
    format!("arn:aws:{service}:{}:{}:{resource}", scope.region, scope.account)
}
