//! The operations that Drydock has beside AWS's, such as `status`, `explain` and `exec`.

pub(crate) mod activity;
mod agent_disks;
pub(crate) mod edges;
pub(crate) mod execs;
pub mod explain;
pub(crate) mod findings;
pub(crate) mod interrupt;
pub(crate) mod names;
mod outside;
pub(crate) mod reset;
pub(crate) mod session_log;
pub(crate) mod status;
