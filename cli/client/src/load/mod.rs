//! Reads an ECS request from a file that people wrote, JSON or YAML, and says where it is wrong.
//!
//! The file is first read into a tree whose every value knows its line and column ([`tree`], by [`json`] or [`yaml`]),
//! then unwrapped and freed of read-only members ([`request`]), then read into the generated type by a serde
//! [`deserialize`]r over the tree. Nothing here talks to a
//! controller: what fails here has changed nothing.

pub mod complaint;
pub mod deserialize;
pub(crate) mod invisible;
pub mod place;
pub mod request;
pub mod template;

pub use complaint::{Complaint, LoadError};
pub use drydock_yaml::{json, tree, yaml};
pub use place::{Rules, Source};
pub use request::{Loaded, Shape, load};

/// Bytes of a file that is still read. AWS takes 64 KiB for a task definition; the API's own limit is 4 MiB a message.
pub const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;
