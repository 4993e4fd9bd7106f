//! The task engine of the node agent, pure and sans-IO: a manifest of tasks, the results of a runtime's operations and
//! the time go in, operations, journal writes and reports come out ([`Engine::step`]).
//!
//! Architecture invariants:
//! - No clock, randomness, IO, thread, float or unordered map (held by clippy.toml): the same inputs give the same
//!   effects, so that the simulator runs this very code.
//! - Statuses only grow. A task is never restarted; a container only by its own `restartPolicy`.
//! - Nothing runs before the first listing: what a restarted agent finds it adopts.
//! - A task that the manifest lacks is never stopped before the controllers confirm it.
//! - Whatever waits has a deadline ([`limits`]), and [`Engine::next_deadline`] is the earliest.
//!
//! It knows no Docker, no tokio and no disk; it may depend on `drydock-model` and `drydock-proto`.
#![forbid(unsafe_code)]

mod address_conflict;
mod container;
pub mod dependency;
mod engine;
mod fetch;
mod host;
mod ingress;
mod io;
pub mod limits;
mod manifest;
mod network;
mod pause;
mod ports;
mod report;
pub mod session;
pub mod simulated;
mod spec;
mod start;
mod stop;
mod target;
mod task;
mod tasks;
pub mod value_from;
mod view;

pub use engine::{Engine, Output, Settings, Source};
pub use fetch::{DumpTransfer, UNFETCHED, is_configured_by_s3};
pub use host::Offer;
pub use io::{
    Answer, Effect, EffectId, FailureKind, Input, JournalWrite, Listed, Observation, ObservedState, Outcome,
    PAUSE_CONTAINER, PauseContainer, Probed, ProvidedNetwork, REMAINS, Restored, RuntimeError, RuntimeOp,
};
pub use limits::Millis;
pub use manifest::manifest_digest;
pub use network::{Address, elastic_network_interface, given_address, given_network};
pub use ports::{DYNAMIC_PORTS, PortRange, fold_ranges};
pub use report::{OUT_OF_MEMORY, millis, timestamp};
pub use spec::{
    ContainerSpec, Containers, Login, Needs, TaskSpec, is_essential, repository, start_timeout_ms, stop_timeout_ms,
};
pub use target::accepted_codes;
pub use view::TaskView;
