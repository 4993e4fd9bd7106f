//! What several nouns need. Nothing here imports a noun.

pub(crate) mod databases;
pub mod deployments;
pub mod distributions;
pub mod explain;
pub(crate) mod functions;
pub(crate) mod inputs;
pub mod interrupt;
pub mod lines;
pub(crate) mod log_reading;
pub mod lookups;
pub(crate) mod places;
pub mod wait;
