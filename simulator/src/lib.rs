//! The same control plane in virtual time: controllers, agents and clients in one process, under one seeded clock and every
//! fault that a bad night has.
//!
//! What runs is what runs in production: the consensus core (`drydock_consensus::core`), the replicated state and its
//! deciders, the leader's parts (`drydock_leader`), the task engine and the agent's session core (`drydock_engine`), and what edges
//! decide (`drydock_routing`). Nights also run every service with its timers, behind the entrance (`drydock_requests`).
//! What is pretended is below them: disks, network, clocks, containers, keys and the code of functions.
//!
//! - [`World`] is all of it: a queue of events, one clock, one generator. [`World::run`] lets time pass.
//! - [`Plan`] says how large a world is and how bad; [`night`] runs one seed from its faults to the quiet after them.
//! - [`Account`] is a world without faults, whose operations a test calls one by one.
//! - [`crowd`] is for benchmarks: very many tasks, and hardly a fault.
//! - [`shrink`] makes a failing seed smaller; [`campaign()`] runs very many.
//! - [`Bug`]s can be planted, and [`find_planted`] says how many nights it takes to find each.
//! - The checkers look at every committed entry; a [`Violation`] carries the last events as a story.
//!
//! No clock, randomness, IO or hash map of its own, and no thread on which anything depends: the same seed gives the same events,
//! byte for byte. Threads run several nights at once, and hand over what takes long to compute.
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic, clippy::disallowed_types, clippy::disallowed_methods)]

mod account;
mod agent;
mod applications;
mod aside;
mod balancers;
mod bend;
mod bugs;
mod campaign;
mod checks;
mod client;
mod connections;
mod controller;
pub mod crowd;
mod edge;
mod errands;
mod faults;
mod hosts;
mod launcher;
mod leader;
mod machine;
mod names;
mod network;
mod night;
mod queues;
mod random;
pub mod rehearsal;
mod replace;
mod rest;
mod rpcs;
mod schedules;
mod sharing;
mod shell;
mod shrink;
mod stand_in;
mod standing;
mod story;
mod streams;
mod tables;
mod timers;
mod unlike;
mod world;

pub use account::{Account, CallError};
pub use bugs::Bug;
pub use campaign::{Campaign, Found, campaign, find_planted, planted};
pub use checks::services::FiredTimers;
pub use faults::{Fault, Plan};
pub use night::{Figures, Violation, night, told};
pub use random::Random;
pub use schedules::{Firings, fire_through_failovers};
pub use shrink::{Shrunk, shrink};
pub use world::World;

/// When virtual time begins, in milliseconds since 1970.
pub(crate) const EPOCH_MS: u64 = 1_800_000_000_000;
