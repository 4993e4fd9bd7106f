//! Things of services that only their own operations look at: see `drydock_state::document`.

use std::borrow::Cow;

use crate::body::Body;
use crate::body::Damaged;
use crate::digest::Row as _;
use crate::key::DocumentKey;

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
        crate::digest::digest_of(0, &self.bytes())
    }

    /// The digest of the key and the message, by which replicas recognize the row. No body is read from the disk.
    #[must_use]
    pub fn row_digest(&self) -> u64 {
        self.digest(0)
    }

    /// Whether no controller has the body any longer.
    #[must_use]
    pub const fn is_lost(&self) -> bool {
        matches!(self.body, Body::Lost(_))
    }

    /// The message, which is empty if it is lost. If it is damaged, this unwinds with [`Damaged`].
    pub fn bytes(&self) -> Cow<'_, [u8]> {
        match self.body.read() {
            Some(bytes) => bytes,
            None if self.is_lost() => Cow::Borrowed(&[]),
            None => Damaged(self.key.clone()).unwind(),
        }
    }
}

impl DocumentRow {
    /// This row with a body from elsewhere, if that is the same body.
    #[must_use]
    pub fn with_copy(&self, body: &[u8]) -> Option<Self> {
        let copy = Self { key: self.key.clone(), body: Body::InMemory(body.into()) };
        (copy.row_digest() == self.row_digest()).then_some(copy)
    }
}
