//! The controllers as a group: who belongs to it, who leads, what they answer each other, and how they join, upgrade and recover.

pub(crate) mod changes;
pub(crate) mod clock_watch;
pub(crate) mod foreign;
pub(crate) mod founding;
pub(crate) mod identity;
pub(crate) mod joining;
pub(crate) mod migration;
pub(crate) mod peer_port;
pub(crate) mod peer_watch;
pub mod recovery;
pub(crate) mod upgrade;
