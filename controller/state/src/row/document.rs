//! Things of services that only their own operations look at: see [`crate::document`].

use crate::bodies::Body;
use crate::key::DocumentKey;
use crate::table::Row as _;

/// A document.
#[derive(Debug, Clone)]
pub struct DocumentRow {
    /// Region, account, kind and name.
    pub key: DocumentKey,
    /// The message.
    pub body: Body,
}

/// Versions of the state are compared after every change, so a comparison must not read the disk.
impl PartialEq for DocumentRow {
    fn eq(&self, other: &Self) -> bool {
        match (&self.body, &other.body) {
            (Body::InMemory(own), Body::InMemory(others)) => self.key == other.key && own == others,
            _ => self.key == other.key && self.digest(0) == other.digest(0),
        }
    }
}

impl Eq for DocumentRow {}

impl DocumentRow {
    /// A digest of the message, which changes whenever the document does.
    #[must_use]
    pub fn version(&self) -> u64 {
        crate::table::digest_of(0, &self.body.bytes())
    }
}
