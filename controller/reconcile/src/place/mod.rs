//! Placement: which container instance a task goes to (rule 2.4).
//!
//! [`Ask`] is what a task asks, [`Fleet`] the instances of a cluster with what the step has placed so far, [`Placer`] the
//! search for one ask. Filters come first (resources, attributes, constraints), then the strategies, each among what
//! the one before holds equal, then a choice by the seed. Feasibility is [`Available::fits`] of the model: the very
//! function that `apply` checks with. The index that is searched is the state's ([`drydock_state::fleet`]).

mod ask;
mod daemons;
mod explain;
mod file_systems;
mod fleet;
mod machine;
mod placer;
mod pool;
mod zones;

pub use ask::Strategy;
pub(crate) use ask::{Ask, Members};
pub(crate) use drydock_state::machines::is_in_host_mode;
pub use explain::{Fault, Refusal, Unplaced};
pub(crate) use fleet::Fleet;
pub(crate) use placer::Placer;
pub use pool::Pool;

#[cfg(doc)]
use drydock_model::resources::Available;
