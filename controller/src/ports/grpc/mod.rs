//! The controller's gRPC edge. It decodes, hands on to the core, and says what went wrong in the wire's words; it decides
//! nothing.

pub(crate) mod access;
pub(crate) mod agents;
pub(crate) mod assets;
mod backup;
pub(crate) mod control;
pub(crate) mod directory;
mod dumps;
pub(crate) mod edges;
pub(crate) mod exec;
pub(crate) mod findings;
pub(crate) mod functions;
pub(crate) mod local_projects;
pub(crate) mod logs;
pub(crate) mod operations;
pub(crate) mod reflection;
pub(crate) mod store;
pub(crate) mod watch;
