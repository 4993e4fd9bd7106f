//! Documents: things of a service that only its own operations look at, kept as messages under their names. Another kind of them needs
//! no table: it says what it is called, and no more.

use std::sync::Arc;

use drydock_model::arn::Scope;

use crate::apply::Apply;
use crate::key::DocumentKey;
use crate::row::DocumentRow;
use crate::tables::State;

/// A kind of documents.
pub(crate) trait Document: prost::Message + Default {
    /// What it is called in snapshots, for ever: the service and the noun.
    const KIND: &'static str;
}

impl State {
    /// One by its name.
    pub(crate) fn document<D: Document>(&self, scope: &Scope, name: &str) -> Option<D> {
        self.documents.get(&self.document_key::<D>(scope, name)?).map(|row| read(row))
    }

    /// All of a kind whose names begin so, by name.
    pub(crate) fn documents<D: Document>(&self, scope: &Scope, prefix: &str) -> Vec<D> {
        let Some(first) = self.document_key::<D>(scope, prefix) else { return Vec::new() };
        self.rows_from(first).map(|row| read(row)).collect()
    }

    /// Those of a kind whose names begin with `prefix` and go on with `first` or what comes after it, each with its name. None is
    /// read before it is asked for.
    pub(crate) fn documents_from<'a, D: Document>(
        &'a self,
        scope: &Scope,
        prefix: &str,
        first: &str,
    ) -> impl Iterator<Item = (&'a str, D)> + use<'a, D> {
        let (prefix, first) = (prefix.to_owned(), self.document_key::<D>(scope, &format!("{prefix}{first}")));
        let rows = first.map(|first| {
            self.documents.range(first.clone()..).take_while(move |row| {
                row.key.scope == first.scope && row.key.kind == first.kind && row.key.name.starts_with(&prefix)
            })
        });
        rows.into_iter().flatten().map(|row| (&*row.key.name, read(row)))
    }

    /// The names of those of a kind that begin so and are so.
    pub(crate) fn names_of<D: Document>(
        &self,
        scope: &Scope,
        prefix: &str,
        is_so: impl Fn(&D) -> bool,
    ) -> Vec<Arc<str>> {
        let Some(first) = self.document_key::<D>(scope, prefix) else { return Vec::new() };
        let rows = self.rows_from(first).filter(|row| is_so(&read(row)));
        rows.map(|row| Arc::clone(&row.key.name)).collect()
    }

    /// How many of a kind have names that begin so.
    pub(crate) fn count_documents<D: Document>(&self, scope: &Scope, prefix: &str) -> usize {
        self.document_key::<D>(scope, prefix).map_or(0, |first| self.rows_from(first).count())
    }

    /// The rows of a kind whose names begin as this key's does.
    fn rows_from(&self, first: DocumentKey) -> impl Iterator<Item = &Arc<DocumentRow>> {
        self.documents.range(first.clone()..).take_while(move |row| {
            row.key.scope == first.scope && row.key.kind == first.kind && row.key.name.starts_with(&*first.name)
        })
    }

    fn document_key<D: Document>(&self, scope: &Scope, name: &str) -> Option<DocumentKey> {
        Some(DocumentKey { scope: self.scope_id(scope)?, kind: D::KIND.into(), name: name.into() })
    }
}

/// Only messages of its kind are ever put there.
pub(crate) fn read<D: Document>(row: &DocumentRow) -> D {
    D::decode(&*row.body).unwrap_or_default()
}

impl Apply<'_> {
    /// Keeps one, in place of that of the same name.
    pub(crate) fn put_document<D: Document>(&mut self, scope: &Scope, name: &str, document: &D) {
        let key = DocumentKey { scope: self.number_of(scope), kind: D::KIND.into(), name: name.into() };
        self.state.documents.put(Arc::new(DocumentRow { key, body: document.encode_to_vec().into() }));
    }

    /// Removes one, if it is there.
    pub(crate) fn remove_document<D: Document>(&mut self, scope: &Scope, name: &str) {
        if let Some(key) = self.state.document_key::<D>(scope, name) {
            self.state.documents.remove(&key);
        }
    }
}
