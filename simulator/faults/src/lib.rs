//! The control plane under every fault that a bad night has, in the world of `drydock_simulator`. No program contains this crate.
//!
//! - [`Plan`] says how large a world is and how bad; [`night()`] runs one seed from its faults to the quiet after them. Edges
//!   decide as in production (`drydock_routing`).
//! - [`crowd`] is for benchmarks: very many tasks, and hardly a fault.
//! - [`shrink()`] makes a failing seed smaller; [`campaign()`] runs very many.
//! - [`Bug`]s can be planted, and [`find_planted`] says how many nights it takes to find each.
//! - The checkers look at every committed entry; a [`Violation`] carries the last events as a story.
//!
//! The same seed gives the same events, byte for byte. Threads only run several nights at once.
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic, clippy::disallowed_types, clippy::disallowed_methods)]

mod applications;
mod balancers;
mod campaign;
mod checks;
pub mod crowd;
mod driver;
mod edge;
mod faults;
mod instance_changes;
mod names;
mod night;
mod planted;
mod queues;
mod replace;
mod schedules;
mod shrink;
mod unlike;
mod workload;

pub use campaign::{Campaign, Found, campaign, find_planted, planted};
pub use checks::services::FiredTimers;
pub use drydock_simulator::{Bug, Random};
pub use faults::{Fault, Plan};
pub use night::{Figures, Violation, calm_states, night, told};
pub use schedules::{Firings, fire_through_failovers};
pub use shrink::{Shrunk, shrink};
