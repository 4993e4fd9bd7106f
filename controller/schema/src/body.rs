//! The body of a document, which is in memory, in a store on the disk, or lost.

use std::borrow::Cow;
use std::fmt::Debug;
use std::panic::resume_unwind;
use std::sync::Arc;

use crate::key::DocumentKey;

/// Identifies a body in a [`BodyStore`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// The store's number for the body.
    pub id: u64,
    /// The body's length.
    pub size: u32,
    /// It is kept outside the store, so it also reveals a store that belongs to another state.
    pub checksum: u32,
}

/// Holds bodies for one replica.
pub trait BodyStore: Debug + Send + Sync {
    /// Stores the bodies durably, and returns their places in the same order. `None` if it has stored none of them.
    fn write(&self, bodies: &[&[u8]]) -> Option<Vec<Place>>;

    /// `None` if the body is damaged or gone.
    fn read(&self, place: Place) -> Option<Vec<u8>>;

    /// No version of the state in this process refers to the body any longer. A snapshot may still do so.
    fn release(&self, place: Place);
}

/// The encoded message of a document.
#[derive(Debug, Clone)]
pub enum Body {
    /// Every body begins here.
    InMemory(Arc<[u8]>),
    /// Only the bodies of bulky documents move here.
    Stored(Arc<StoredBody>),
    /// The body was damaged, and no controller had another copy.
    Lost(LostBody),
}

/// What remains of a body. The row keeps its digest, so that replicas may notice the loss at different times.
#[derive(Debug, Clone, Copy)]
pub struct LostBody {
    /// The length that the body had.
    pub size: u32,
    /// The digest of the whole row.
    pub digest: u64,
}

/// A body in a store, with the facts that are needed without reading it.
#[derive(Debug)]
pub struct StoredBody {
    /// The store that has the body.
    pub store: Arc<dyn BodyStore>,
    /// Where in the store.
    pub place: Place,
    /// The digest of the whole row.
    pub digest: u64,
    /// Whether the document has secondary keys.
    pub has_keys: bool,
}

impl Drop for StoredBody {
    fn drop(&mut self) {
        self.store.release(self.place);
    }
}

impl Body {
    /// The message, unless it is damaged or lost.
    #[must_use]
    pub fn read(&self) -> Option<Cow<'_, [u8]>> {
        match self {
            Self::InMemory(bytes) => Some(Cow::Borrowed(bytes)),
            Self::Stored(stored) => stored.store.read(stored.place).map(Cow::Owned),
            Self::Lost(_) => None,
        }
    }

    /// Where the body is, if it is in a store.
    #[must_use]
    pub fn place(&self) -> Option<Place> {
        self.stored().map(|stored| stored.place)
    }

    /// The length of the message.
    #[must_use]
    pub fn size(&self) -> usize {
        match self {
            Self::InMemory(bytes) => bytes.len(),
            Self::Stored(stored) => stored.place.size as usize,
            Self::Lost(lost) => lost.size as usize,
        }
    }

    /// The body, if it is in a store.
    pub fn stored(&self) -> Option<&StoredBody> {
        match self {
            Self::InMemory(_) | Self::Lost(_) => None,
            Self::Stored(stored) => Some(stored),
        }
    }

    /// Whether the document is known to have no secondary keys, so that indexing needn't read it.
    pub fn is_stored_without_keys(&self) -> bool {
        self.stored().is_some_and(|stored| !stored.has_keys)
    }
}

/// The document whose body is damaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damaged(pub DocumentKey);

impl Damaged {
    /// Unwinds to the state's next `reading`. Unlike a panic, it prints nothing.
    pub fn unwind(self) -> ! {
        resume_unwind(Box::new(self))
    }
}
