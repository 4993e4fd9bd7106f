//! Documents: the resources of services, stored as messages under their names. A new kind of documents needs no table of its own.

use std::sync::Arc;

use drydock_model::arn::Scope;

use crate::KindName;
use crate::apply::{Apply, ClockShift};
use crate::bodies::{Body, Unmoved};
use crate::containment::catch;
use crate::damage::{Damage, reading};
use crate::key::DocumentKey;
use crate::row::DocumentRow;
use crate::table::Table;
use crate::tables::State;
use crate::timer::Timer;

/// Computes the secondary keys of a document.
pub type Keys<D> = fn(&D) -> Vec<String>;

/// A kind of documents.
pub trait Document: prost::Message + Default {
    /// The kind's name in snapshots, which can never change: the service and the noun, as in `iam:role`.
    const KIND: &'static str;
    /// The secondary keys by which [`State::documents_by`] finds a document. They are derived, so a release may change them.
    const KEYS: Option<Keys<Self>> = None;
    /// Whether the documents are an application's data, whose [bodies](crate::bodies) may be on the disk. A stored document that had no
    /// secondary keys isn't read at a start, so a release can't give it any.
    const IS_BULKY: bool = false;

    /// Moves the document's times when the cluster's clock is set.
    fn shift_times(&mut self, _shift: &ClockShift) {}

    /// Whether [`Self::shift_times`] can change any document. If not, none is read.
    #[must_use]
    fn is_affected_by(_shift: &ClockShift) -> bool {
        true
    }

    /// What readers get in place of a bulky document that is [lost](crate::damage), and whose message had `size` bytes.
    #[must_use]
    fn stand_in(_name: &str, _size: usize) -> Option<Self> {
        None
    }

    /// Names a document for people, if its name wouldn't tell them enough.
    #[must_use]
    fn describe(_state: &State, _scope: &Scope, _name: &str) -> Option<String> {
        None
    }
}

/// A kind of documents, as a service exports it.
#[derive(Clone, Copy)]
pub struct DocumentKind {
    /// The [`Document::KIND`].
    pub name: &'static str,
    pub(crate) is_bulky: bool,
    /// Returns the encoded document with its times moved.
    pub(crate) shifted: fn(&DocumentRow, &ClockShift) -> Option<Vec<u8>>,
    keys: fn(&DocumentRow) -> Vec<String>,
    is_decodable: fn(&DocumentRow) -> bool,
    describe: fn(&State, &Scope, &str) -> Option<String>,
}

impl DocumentKind {
    /// The kind of `D`.
    #[must_use]
    pub const fn of<D: Document>() -> Self {
        Self {
            name: D::KIND,
            is_bulky: D::IS_BULKY,
            shifted: |row, shift| {
                let mut document = (D::is_affected_by(shift) && !row.is_lost()).then(|| read::<D>(row))??;
                document.shift_times(shift);
                Some(document.encode_to_vec())
            },
            keys: keys_of::<D>,
            is_decodable: |row| read::<D>(row).is_some(),
            describe: D::describe,
        }
    }

    /// Only a document that can be decoded is ever stored on the disk.
    pub(crate) fn keys_if_decodable(&self, row: &DocumentRow) -> Option<Vec<String>> {
        (row.body.stored().is_some() || (self.is_decodable)(row)).then(|| (self.keys)(row))
    }
}

fn keys_of<D: Document>(row: &DocumentRow) -> Vec<String> {
    let keys = D::KEYS.filter(|_| !row.body.is_stored_without_keys());
    keys.and_then(|keys| Some(keys(&read(row)?))).unwrap_or_default()
}

/// The documents of known kinds, each with its kind. A kind is searched once for each run of rows, because a run can have millions.
pub(crate) fn with_kinds<'a>(
    documents: &'a Table<DocumentRow>,
    kinds: &'a [&'a DocumentKind],
) -> impl Iterator<Item = (&'a Arc<DocumentRow>, &'a DocumentKind)> {
    let mut current: Option<&DocumentKind> = None;
    documents.iter().filter_map(move |row| {
        let is_own = |kind: &&DocumentKind| *kind.name == *row.key.kind;
        current = current.filter(is_own).or_else(|| kinds.iter().copied().find(is_own));
        Some((row, current?))
    })
}

/// An entry of the index of secondary keys: the document's key with the secondary key in place of the name, and the name.
fn indexed(document: &DocumentKey, key: String) -> (DocumentKey, Arc<str>) {
    (DocumentKey { name: key.into(), ..document.clone() }, Arc::clone(&document.name))
}

/// All documents of one version of the state, for comparison with a later version. Cloning takes constant time.
#[derive(Debug, Clone, Default)]
pub struct Documents(Table<DocumentRow>);

impl Documents {
    /// The documents that were added, changed or removed since an earlier version. The cost follows their number.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = &'a DocumentKey> {
        self.0.changed_since(&earlier.0)
    }
}

impl State {
    /// A document by its name.
    pub fn document<D: Document>(&self, scope: &Scope, name: &str) -> Option<D> {
        self.documents.get(&self.document_key::<D>(scope, name)?).and_then(|row| read(row))
    }

    /// All documents of a kind whose names start with `prefix`, ordered by name.
    pub fn documents<D: Document>(&self, scope: &Scope, prefix: &str) -> Vec<D> {
        let Some(first) = self.document_key::<D>(scope, prefix) else { return Vec::new() };
        self.rows_from(first).filter_map(|row| read(row)).collect()
    }

    /// Those of a kind whose names begin with `prefix` and go on with `first` or what comes after it, each with its name. None is
    /// read before it is asked for.
    pub fn documents_from<'a, D: Document>(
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
        rows.into_iter().flatten().filter_map(|row| Some((&*row.key.name, read(row)?)))
    }

    /// The names that start with `prefix`, of the documents that satisfy a condition.
    pub fn names_of<D: Document>(&self, scope: &Scope, prefix: &str, is_so: impl Fn(&D) -> bool) -> Vec<Arc<str>> {
        let Some(first) = self.document_key::<D>(scope, prefix) else { return Vec::new() };
        let rows = self.rows_from(first).filter(|row| read(row).is_some_and(|document| is_so(&document)));
        rows.map(|row| Arc::clone(&row.key.name)).collect()
    }

    /// The number of documents of a kind whose names start with `prefix`.
    pub fn count_documents<D: Document>(&self, scope: &Scope, prefix: &str) -> usize {
        self.document_key::<D>(scope, prefix).map_or(0, |first| self.rows_from(first).count())
    }

    /// The encoded size of each document of a kind. No document is decoded.
    pub fn document_sizes<D: Document>(&self, scope: &Scope) -> Vec<usize> {
        self.names_and_sizes::<D>(scope, "").map(|(_, size)| size).collect()
    }

    /// The names that start with `prefix`, each with the encoded size of its document. No document is read.
    pub fn names_and_sizes<'a, D: Document>(
        &'a self,
        scope: &Scope,
        prefix: &str,
    ) -> impl Iterator<Item = (&'a str, usize)> + use<'a, D> {
        let rows = self.document_key::<D>(scope, prefix).into_iter().flat_map(|first| self.rows_from(first));
        rows.map(|row| (&*row.key.name, row.body.size()))
    }

    /// The documents that have a secondary key (see [`Document::KEYS`]), each with its name, ordered by name.
    pub fn documents_by<D: Document>(&self, scope: &Scope, key: &str) -> Vec<(&str, D)> {
        let Some(key) = self.document_key::<D>(scope, key) else { return Vec::new() };
        let found = self.index.document_keys.range((key.clone(), Arc::from(""))..).take_while(|(at, _)| *at == key);
        let rows =
            found.filter_map(|(_, name)| self.documents.get(&DocumentKey { name: Arc::clone(name), ..key.clone() }));
        rows.filter_map(|row| Some((&*row.key.name, read(row)?))).collect()
    }

    /// Walks the secondary keys that start with `prefix` in their order, from `prefix` followed by `first`. Yields the rest of each key
    /// and the name of its document, and decodes no document.
    pub fn keys_from<'a, D: Document>(
        &'a self,
        scope: &Scope,
        prefix: &str,
        first: &str,
    ) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a, D> {
        let length = prefix.len();
        self.document_key::<D>(scope, &format!("{prefix}{first}")).into_iter().flat_map(move |first| {
            self.index.document_keys.range((first.clone(), Arc::from(""))..).map_while(move |(key, name)| {
                let rest = key.name.strip_prefix(&first.name[..length])?;
                (key.scope == first.scope && key.kind == first.kind).then_some((rest, &**name))
            })
        })
    }

    /// An encoded document.
    #[must_use]
    pub fn document_row(&self, key: &DocumentKey) -> Option<&Arc<DocumentRow>> {
        self.documents.get(key)
    }

    /// All documents of this version.
    #[must_use]
    pub fn all_documents(&self) -> Documents {
        Documents(self.documents.clone())
    }

    /// The timers of the attached services.
    #[must_use]
    pub fn timers(&self) -> Vec<&'static Timer> {
        self.other_services().map(|services| services.timers()).unwrap_or_default()
    }

    /// The documents that have a timer, in all regions.
    #[must_use]
    pub fn timed_documents(&self) -> Vec<DocumentKey> {
        let first = |timer: &'static Timer| {
            self.scopes.keys().map(|scope| DocumentKey {
                scope: *scope,
                kind: KindName::Known(timer.kind),
                name: timer.prefix.into(),
            })
        };
        self.timers()
            .into_iter()
            .flat_map(first)
            .flat_map(|first| self.rows_from(first))
            .map(|row| row.key.clone())
            .collect()
    }

    /// Names a document for people.
    #[must_use]
    pub fn describe_document(&self, key: &DocumentKey) -> String {
        let region = self.scope(key.scope).map_or("no region", |scope| &scope.region);
        if let Some((kind, scope)) = self.kind_of(key).zip(self.scope(key.scope))
            && let Some(description) = (kind.describe)(self, scope, &key.name)
        {
            return format!("{description} in {region}");
        }
        format!("the document {} \"{:.200}\" in {region}", &*key.kind, key.name.replace(char::is_control, "/"))
    }

    pub(crate) fn kind_of(&self, key: &DocumentKey) -> Option<&'static DocumentKind> {
        self.other_services()?.kinds().into_iter().find(|kind| *kind.name == *key.kind)
    }

    /// Derives the index of secondary keys from all documents, and notes those that can't be decoded.
    pub(crate) fn index_documents(&mut self, kinds: &[&DocumentKind]) {
        self.index.document_keys.clear();
        self.index.undecodable.clear();
        self.index.unmoved = Unmoved::default();
        self.index.damage = Damage::default();
        for (row, kind) in with_kinds(&self.documents, kinds) {
            if row.is_lost() {
                self.index.damage.lost.insert(row.key.clone());
                continue;
            }
            let Ok(keys) = reading(|| catch(|| kind.keys_if_decodable(row))) else {
                self.index.damage.unindexed.insert(row.key.clone());
                continue;
            };
            let Ok(Some(keys)) = keys else {
                self.index.undecodable.insert(row.key.clone());
                continue;
            };
            self.index.document_keys.extend(keys.into_iter().map(|key| indexed(&row.key, key)));
            if kind.is_bulky {
                self.index.unmoved.add(row);
            }
        }
    }

    /// Replaces or removes a document, and updates its secondary keys.
    pub(crate) fn store_document(&mut self, key: &DocumentKey, body: Option<Vec<u8>>, kind: &DocumentKind) {
        let new = body.map(|body| Arc::new(DocumentRow { key: key.clone(), body: Body::InMemory(body.into()) }));
        let old = match &new {
            Some(row) => self.documents.put(Arc::clone(row)),
            None => self.documents.remove(key),
        };
        if kind.is_bulky {
            if old.as_ref().is_some_and(|row| row.is_lost()) {
                self.index.damage.lost.remove(key);
            }
            old.iter().for_each(|row| self.index.unmoved.remove(row));
            new.iter().for_each(|row| self.index.unmoved.add(row));
        }
        let was_indexed = self.index.undecodable.remove(key).is_none();
        for secondary in old.iter().filter(|_| was_indexed).flat_map(|row| (kind.keys)(row)) {
            self.index.document_keys.remove(&indexed(key, secondary));
        }
        self.index
            .document_keys
            .extend(new.iter().flat_map(|row| (kind.keys)(row)).map(|secondary| indexed(key, secondary)));
    }

    /// The rows of a kind whose names begin as this key's does.
    fn rows_from(&self, first: DocumentKey) -> impl Iterator<Item = &Arc<DocumentRow>> {
        self.documents.range(first.clone()..).take_while(move |row| {
            row.key.scope == first.scope && row.key.kind == first.kind && row.key.name.starts_with(&*first.name)
        })
    }

    pub(crate) fn document_key<D: Document>(&self, scope: &Scope, name: &str) -> Option<DocumentKey> {
        Some(DocumentKey { scope: self.scope_id(scope)?, kind: KindName::Known(D::KIND), name: name.into() })
    }
}

/// A document that can't be decoded counts as absent, so that it breaks no list and can be replaced. `status` names it.
pub(crate) fn read<D: Document>(row: &DocumentRow) -> Option<D> {
    if row.is_lost() {
        return D::stand_in(&row.key.name, row.body.size());
    }
    D::decode(&*row.bytes()).ok()
}

impl Apply<'_> {
    /// Stores a document, replacing any document of the same kind and name.
    pub fn put_document<D: Document>(&mut self, scope: &Scope, name: &str, document: &D) {
        let key = DocumentKey { scope: self.number_of(scope), kind: KindName::Known(D::KIND), name: name.into() };
        self.state.store_document(&key, Some(document.encode_to_vec()), &DocumentKind::of::<D>());
    }

    /// Removes a document if it exists.
    pub fn remove_document<D: Document>(&mut self, scope: &Scope, name: &str) {
        if let Some(key) = self.state.document_key::<D>(scope, name) {
            self.state.store_document(&key, None, &DocumentKind::of::<D>());
        }
    }
}
