//! This controller's copy of the state. Nothing here knows `Core`.

pub(crate) mod events;
pub(crate) mod machine;
pub(crate) mod repairs;
mod rescue;
