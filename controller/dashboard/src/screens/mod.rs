//! The screens: for each, what it shows as plain data, and its HTML. None of them reads the state.

pub(crate) mod builds;
pub mod charts;
mod deployment;
pub mod events;
mod findings;
pub mod fleet;
mod flow;
pub mod history;
pub mod logs;
pub mod mail;
pub mod map;
pub mod now;
mod overrides;
pub mod resources;
pub mod search;
pub mod service;
pub mod task;
pub mod traces;

pub use deployment::{Phase, Square, Squares};
