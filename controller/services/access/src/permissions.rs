//! The permissions that the services declare.

pub use drydock_kit::authorization::Permission;
