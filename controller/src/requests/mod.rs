//! The path of a request, whichever port or timer it comes from. It names no service, and reaches each through
//! [`drydock_service_io::Hooks`].

pub(crate) mod context;
pub(crate) mod forward;
mod host;
pub(crate) mod propose;
pub(crate) mod read;
pub(crate) mod standstill;
pub(crate) mod write;
