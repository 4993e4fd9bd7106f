//! The bulky documents of a snapshot or a backup that is being imported. They needn't fit into memory.

use std::sync::Arc;

use drydock_proto::state as wire;

use crate::bodies::{Body, BodyStore, Move, bulky_kinds};
use crate::digest::Row as _;
use crate::document::DocumentKind;
use crate::key::{DocumentKey, ScopeId};
use crate::row::DocumentRow;
use crate::services::Services;
use crate::tables::State;
use crate::{KindName, references};

/// The number of rows and the sum of their digests.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tally {
    pub(crate) rows: u64,
    pub(crate) digest: u64,
}

/// The default knows no bulky kind, and so leaves all documents in memory.
#[derive(Default)]
pub(crate) struct BulkImport {
    kinds: Vec<&'static DocumentKind>,
    /// Without a store, bulky documents are only counted.
    store: Option<Arc<dyn BodyStore>>,
    waiting: Move,
    dropped: Tally,
}

impl BulkImport {
    pub(crate) fn new(services: &dyn Services, store: Option<Arc<dyn BodyStore>>) -> Self {
        Self { kinds: bulky_kinds(services), store, ..Self::default() }
    }

    fn kind(&self, name: &str) -> Option<&'static DocumentKind> {
        self.kinds.iter().copied().find(|kind| kind.name == name)
    }

    /// Files the bulky documents among these, and returns the others.
    pub(crate) fn take(&mut self, state: &mut State, documents: Vec<wire::DocumentRow>) -> Vec<wire::DocumentRow> {
        let mut others = Vec::new();
        for document in documents {
            let Some(kind) = self.kind(&document.kind).filter(|_| document.lost.is_none()) else {
                others.push(document);
                continue;
            };
            let key = DocumentKey {
                scope: ScopeId(document.scope),
                kind: KindName::Known(kind.name),
                name: document.name.into(),
            };
            let row = DocumentRow { key, body: Body::InMemory(document.body.into()) };
            if self.store.is_some() {
                self.waiting.add(Arc::new(row), kind);
            } else {
                self.dropped.rows += 1;
                self.dropped.digest = self.dropped.digest.wrapping_add(row.digest(0));
            }
        }
        if let Some(store) = self.store.as_ref().filter(|_| self.waiting.is_worthwhile()) {
            let moved = std::mem::take(&mut self.waiting).write_to(store);
            for row in moved.stored.into_iter().map(|(_, stored)| stored).chain(moved.left) {
                state.documents.put(row);
            }
        }
        others
    }

    /// Files the documents whose bodies are in the store already.
    ///
    /// # Errors
    /// The reason why the chunk can't be used.
    pub(crate) fn take_stored(&self, state: &mut State, chunk: wire::StoredDocuments) -> Result<(), &'static str> {
        let store = self.store.as_ref().ok_or("it refers to data that only the controller that wrote it has")?;
        let kind = self.kind(&chunk.kind).ok_or("it refers to data of an unknown kind")?;
        for row in references::rows(chunk, &KindName::Known(kind.name), store).ok_or("a name is malformed")? {
            state.documents.put(Arc::new(row));
        }
        Ok(())
    }

    /// Files the last documents, and returns the tally of those that the state lacks.
    pub(crate) fn finish(self, state: &mut State) -> Tally {
        for row in self.waiting.into_rows() {
            state.documents.put(row);
        }
        self.dropped
    }
}
