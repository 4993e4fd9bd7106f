//! This controller's copy of the state, with its disk. Nothing here knows `Core`.

pub(crate) mod disk;
mod disk_probe;
pub(crate) mod events;
pub(crate) mod machine;
pub(crate) mod repairs;
mod rescue;
