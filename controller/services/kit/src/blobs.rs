//! References to the bytes that controllers keep outside the state: layers, objects, functions' code and dumps.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::State;

/// Bytes of an object, and of a layer.
pub const BLOB_BYTES_MAX: u64 = 5 * 1_024 * 1_024 * 1_024;

/// Bytes that the controllers keep.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blob {
    /// `sha256:` and 64 digits.
    pub digest: String,
    /// How many.
    pub size: u64,
}

/// The digests of all blobs that a service refers to.
#[must_use]
pub fn digests(state: &State) -> BTreeSet<String> {
    state.integrations().into_iter().flat_map(|service| service.blobs(state)).collect()
}
