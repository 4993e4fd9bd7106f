//! Bodies that a replica can't read from its disk.
//!
//! A *damaged* body is one replica's problem, so it must never reach a result: reading it unwinds with [`Damaged`], and an entry that
//! needs it isn't applied. The shell then [mends](State::mend) it with a peer's copy. If no controller has one, the shell
//! [gives it up](State::give_up). The body is then *lost*, which all replicas treat alike: readers get [`Document::stand_in`].

use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use drydock_model::arn::Scope;
pub use drydock_schema::body::Damaged;
use imbl::OrdSet;

use crate::bodies::{Body, LostBody};
use crate::document::Document;
use crate::key::DocumentKey;
use crate::row::DocumentRow;
use crate::tables::State;

/// The kind of the problems in `status`.
pub const DAMAGE: &str = "damage";

/// Runs code that may read bodies. It must leave nothing half changed that is used afterwards.
///
/// # Errors
/// It has met a damaged body.
pub fn reading<T>(code: impl FnOnce() -> T) -> Result<T, Damaged> {
    catch_unwind(AssertUnwindSafe(code))
        .map_err(|payload| *payload.downcast::<Damaged>().unwrap_or_else(|other| resume_unwind(other)))
}

/// What a state knows about its unreadable bodies.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Damage {
    pub(crate) lost: OrdSet<DocumentKey>,
    /// The documents whose secondary keys an import couldn't read.
    pub(crate) unindexed: OrdSet<DocumentKey>,
    /// The documents that were given up during the present replay of the log. Its entries may have replaced them since.
    lost_in_replay: OrdSet<DocumentKey>,
}

impl Damage {
    /// Any entry may depend on the index of secondary keys.
    pub(crate) fn check_indexed(&self) -> Result<(), Damaged> {
        self.unindexed.get_min().map_or(Ok(()), |key| Err(Damaged(key.clone())))
    }
}

impl State {
    /// The documents whose bodies are in a store.
    pub fn stored_documents(&self) -> impl Iterator<Item = &Arc<DocumentRow>> {
        self.stored_documents_after(None)
    }

    /// Those whose keys come after a key.
    pub fn stored_documents_after(&self, key: Option<DocumentKey>) -> impl Iterator<Item = &Arc<DocumentRow>> {
        let rows = self.documents.range((key.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        rows.filter(|row| row.body.stored().is_some())
    }

    /// Reads every stored body, and yields the documents for which that fails.
    pub fn damaged_documents(&self) -> impl Iterator<Item = &Arc<DocumentRow>> {
        self.stored_documents().filter(|row| row.body.read().is_none())
    }

    /// The lost documents of all kinds and regions.
    pub fn lost_documents(&self) -> impl ExactSizeIterator<Item = &DocumentKey> {
        self.index.damage.lost.iter()
    }

    /// The names of the lost documents of a kind that start with `prefix`.
    pub fn lost_names<'a, D: Document>(
        &'a self,
        scope: &Scope,
        prefix: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a, D> {
        self.names_in::<D>(&self.index.damage.lost, scope, prefix)
    }

    fn names_in<'a, D: Document>(
        &self,
        lost: &'a OrdSet<DocumentKey>,
        scope: &Scope,
        prefix: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a, D> {
        let first = if lost.is_empty() { None } else { self.document_key::<D>(scope, prefix) };
        first.into_iter().flat_map(move |first| {
            lost.range(first.clone()..).map_while(move |key| {
                let matches = key.scope == first.scope && key.kind == first.kind && key.name.starts_with(&*first.name);
                matches.then_some(&*key.name)
            })
        })
    }

    /// Replaces a damaged document by its [copy](DocumentRow::with_copy), unless the document has changed meanwhile.
    pub fn mend(&mut self, copy: &DocumentRow) {
        if let Some(kind) = self.kind_of(&copy.key)
            && self.stored_like(copy).is_some()
        {
            // Storing would otherwise read the old body for its secondary keys. The copy has the same keys.
            self.documents.put(Arc::new(copy.clone()));
            self.index.damage.unindexed.remove(&copy.key);
            self.store_document(&copy.key, Some(copy.bytes().into_owned()), kind);
        }
    }

    /// Marks a damaged document as lost, unless it has changed meanwhile. No replica may still have its body.
    pub fn give_up(&mut self, damaged: &DocumentRow) {
        let Some((size, has_keys)) = self.stored_like(damaged) else { return };
        let key = &damaged.key;
        let body = Body::Lost(LostBody { size, digest: damaged.row_digest() });
        self.documents.put(Arc::new(DocumentRow { key: key.clone(), body }));
        self.index.damage.lost.insert(key.clone());
        if self.index.damage.unindexed.remove(key).is_none() && has_keys {
            let entries = self.index.document_keys.clone();
            let of_document = |(secondary, name): &&(DocumentKey, Arc<str>)| {
                *name == key.name && secondary.scope == key.scope && secondary.kind == key.kind
            };
            for entry in entries.iter().filter(of_document) {
                self.index.document_keys.remove(entry);
            }
        }
    }

    /// If this state has the same row with its body in a store: the body's size, and whether it has secondary keys.
    fn stored_like(&self, row: &DocumentRow) -> Option<(u32, bool)> {
        let stored = self.documents.get(&row.key)?.body.stored()?;
        (stored.digest == row.row_digest()).then_some((stored.place.size, stored.has_keys))
    }

    /// Drops the remembered digests. Entries that have met a stand-in leave other counters than they do with the body, so the log's
    /// digests may be those of another course of events.
    pub fn forget_digests(&mut self) {
        self.checkpoints.clear();
    }

    /// Whether the entries being applied were first applied with a body that is lost now.
    #[must_use]
    pub fn is_replaying_after_loss(&self) -> bool {
        !self.index.damage.lost_in_replay.is_empty()
    }

    /// Whether such a body was that of a document of this kind whose name starts with `prefix`.
    #[must_use]
    pub fn has_replay_lost<D: Document>(&self, scope: &Scope, prefix: &str) -> bool {
        self.names_in::<D>(&self.index.damage.lost_in_replay, scope, prefix).next().is_some()
    }

    /// See [`Self::is_replaying_after_loss`].
    pub fn note_loss_in_replay(&mut self, key: &DocumentKey) {
        self.index.damage.lost_in_replay.insert(key.clone());
    }

    /// The entries from here on are applied for the first time.
    pub fn end_replay(&mut self) {
        self.index.damage.lost_in_replay.clear();
    }
}
