//! Stand-ins for whatever a stack expects to find in its account.
//!
//! `names` decides what a value means, and `values` gives it a form; both are pure. `cluster` finds and creates resources, and
//! `ledger` remembers what was invented. [`adapt`] changes a request instead, where nothing may be created.

pub mod adapt;
mod cluster;
mod given;
mod kind;
mod ledger;
mod names;
mod need;
mod surroundings;
mod task_needs;
mod values;

pub use cluster::{Expected, definition_source};
pub use drydock_cloudformation::placeholder::is_placeholder;
pub use kind::{DOMAIN, Kind, StandIn};
pub use ledger::Invention;
pub use need::{Lookup, Need, Shape};
pub use surroundings::Surroundings;
pub use values::plain_value;
