//! Things of services that only their own operations look at: see [`crate::document`].

use std::sync::Arc;

use crate::key::DocumentKey;

/// A document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentRow {
    /// Region, account, kind and name.
    pub key: DocumentKey,
    /// The message.
    pub body: Arc<[u8]>,
}

impl DocumentRow {
    /// A digest of the message, which changes whenever the document does.
    #[must_use]
    pub fn version(&self) -> u64 {
        crate::table::digest_of(0, &self.body)
    }
}
