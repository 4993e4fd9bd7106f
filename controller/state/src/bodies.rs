//! The bodies of applications' data, which a controller keeps on its disk instead of in its memory.
//!
//! Where a body is differs between replicas, and never affects a result, a digest or an export. This module only decides what moves. The
//! shell does the IO, behind [`BodyStore`].

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

pub use drydock_schema::body::{Body, BodyStore, LostBody, Place, StoredBody};
use imbl::OrdSet;

use crate::containment::catch;
use crate::digest::Row as _;
use crate::document::DocumentKind;
use crate::key::DocumentKey;
use crate::row::DocumentRow;
use crate::tables::State;

/// The bytes of bodies that are worth a write to the disk. A cluster with less data never uses its store.
pub const MOVE_BYTES: usize = 2 * 1_024 * 1_024;

/// The bulky documents whose bodies are in memory.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Unmoved {
    keys: OrdSet<DocumentKey>,
    bytes: usize,
}

impl Unmoved {
    pub(crate) fn add(&mut self, row: &DocumentRow) {
        if matches!(row.body, Body::InMemory(_)) && self.keys.insert(row.key.clone()).is_none() {
            self.bytes += row.body.size();
        }
    }

    pub(crate) fn remove(&mut self, row: &DocumentRow) {
        if row.body.stored().is_none() && self.keys.remove(&row.key).is_some() {
            self.bytes -= row.body.size();
        }
    }
}

/// Documents whose bodies are about to be written to a store. Any thread can do that, while the state goes on changing.
#[derive(Default)]
pub struct Move {
    rows: Vec<(Arc<DocumentRow>, &'static DocumentKind)>,
    bytes: usize,
}

/// The result of a [`Move`].
#[derive(Default)]
pub struct Moved {
    /// Each row as it was, and with its body in the store.
    pub(crate) stored: Vec<(Arc<DocumentRow>, Arc<DocumentRow>)>,
    /// The rows that can't be decoded, or for which the store had no room.
    pub(crate) left: Vec<Arc<DocumentRow>>,
}

impl Move {
    pub(crate) fn add(&mut self, row: Arc<DocumentRow>, kind: &'static DocumentKind) {
        self.bytes += row.body.size();
        self.rows.push((row, kind));
    }

    pub(crate) const fn is_worthwhile(&self) -> bool {
        self.bytes >= MOVE_BYTES
    }

    pub(crate) fn into_rows(self) -> impl Iterator<Item = Arc<DocumentRow>> {
        self.rows.into_iter().map(|(row, _)| row)
    }

    /// Writes the bodies, a few MiB at a time, because readers of the store wait for each write.
    #[must_use]
    pub fn write_to(self, store: &Arc<dyn BodyStore>) -> Moved {
        let mut moved = Moved::default();
        let mut batch = Vec::new();
        let mut bytes = 0;
        for (row, kind) in self.rows {
            let Ok(Some(keys)) = catch(|| kind.keys_if_decodable(&row)) else {
                moved.left.push(row);
                continue;
            };
            if bytes >= 2 * MOVE_BYTES {
                moved.write(store, std::mem::take(&mut batch));
                bytes = 0;
            }
            bytes += row.body.size();
            batch.push((row, !keys.is_empty()));
        }
        moved.write(store, batch);
        moved
    }
}

impl Moved {
    /// Whether every body is in the store.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.left.is_empty()
    }

    /// Each row comes with whether it has secondary keys.
    fn write(&mut self, store: &Arc<dyn BodyStore>, rows: Vec<(Arc<DocumentRow>, bool)>) {
        let bodies: Vec<Cow<'_, [u8]>> = rows.iter().map(|(row, _)| row.bytes()).collect();
        let Some(places) = store.write(&bodies.iter().map(AsRef::as_ref).collect::<Vec<_>>()) else {
            self.left.extend(rows.into_iter().map(|(row, _)| row));
            return;
        };
        for ((row, has_keys), place) in rows.into_iter().zip(places) {
            let body = StoredBody { store: Arc::clone(store), place, digest: row.digest(0), has_keys };
            let stored = DocumentRow { key: row.key.clone(), body: Body::Stored(Arc::new(body)) };
            self.stored.push((row, Arc::new(stored)));
        }
    }
}

impl State {
    /// The bytes of the bulky documents that are in memory.
    #[must_use]
    pub const fn unmoved_bytes(&self) -> usize {
        self.index.unmoved.bytes
    }

    /// Begins to move those documents.
    #[must_use]
    pub fn begin_move(&self) -> Move {
        let kinds = self.other_services().map(bulky_kinds).unwrap_or_default();
        let mut planned = Move::default();
        for row in self.index.unmoved.keys.iter().filter_map(|key| self.documents.get(key)) {
            if let Some(kind) = kinds.iter().find(|kind| *kind.name == *row.key.kind) {
                planned.add(Arc::clone(row), kind);
            }
        }
        planned
    }

    /// Takes the stored bodies in place of those in memory. A document that has changed meanwhile keeps its new body.
    pub fn end_move(&mut self, moved: Moved) {
        for (original, stored) in moved.stored {
            if self.documents.get(&original.key).is_some_and(|current| Arc::ptr_eq(current, &original)) {
                self.index.unmoved.remove(&original);
                self.documents.put(stored);
            }
        }
    }

    /// The places of all bodies that this version has in a store.
    pub fn stored_bodies(&self) -> impl Iterator<Item = Place> + '_ {
        self.documents.iter().filter_map(|row| Some(row.body.stored()?.place))
    }
}

pub(crate) fn bulky_kinds(services: &dyn crate::services::Services) -> Vec<&'static DocumentKind> {
    services.kinds().into_iter().filter(|kind| kind.is_bulky).collect()
}
