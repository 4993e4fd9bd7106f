//! A table: an ordered persistent map of `Arc`s, with a digest kept up to date at each put and remove.
//!
//! The digest is the wrapping sum of the rows' hashes, so that the order of changes doesn't matter and one change costs
//! one hash.

use std::fmt::Debug;
use std::ops::RangeBounds;
use std::sync::Arc;

use drydock_schema::digest::Row;
use imbl::OrdMap;
use imbl::ordmap::{DiffItem, RangedIter};
use imbl::shared_ptr::DefaultSharedPtr;

/// The rows that a [`Cursor`] visits before it searches from the root, which costs about as much.
const CURSOR_STEPS_MAX: usize = 8;

#[derive(Debug, Clone)]
struct Slot<R> {
    row: Arc<R>,
    digest: u64,
    fixed: u64,
}

/// Two versions of a table share most of their rows, and a changed row has another digest, so a comparison seldom reads a row.
impl<R: PartialEq> PartialEq for Slot<R> {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
            && self.fixed == other.fixed
            && (Arc::ptr_eq(&self.row, &other.row) || self.row == other.row)
    }
}

/// Rows by key.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Table<R: Row> {
    rows: OrdMap<R::Key, Slot<R>>,
    digest: u64,
}

impl<R: Row> Default for Table<R> {
    fn default() -> Self {
        Self { rows: OrdMap::new(), digest: 0 }
    }
}

impl<R: Row> Table<R> {
    pub(crate) fn get(&self, key: &R::Key) -> Option<&Arc<R>> {
        self.rows.get(key).map(|slot| &slot.row)
    }

    pub(crate) const fn cursor(&self) -> Cursor<'_, R> {
        Cursor { table: self, following: None }
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<R>> {
        self.rows.values().map(|slot| &slot.row)
    }

    pub(crate) fn range<B: RangeBounds<R::Key>>(&self, range: B) -> impl DoubleEndedIterator<Item = &Arc<R>> {
        self.rows.range(range).map(|(_, slot)| &slot.row)
    }

    /// The keys of the rows that differ from those of an earlier version.
    pub(crate) fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = &'a R::Key> {
        earlier.rows.diff(&self.rows).map(|item| match item {
            DiffItem::Add(key, _) | DiffItem::Remove(key, _) | DiffItem::Update { new: (key, _), .. } => key,
        })
    }

    pub(crate) const fn digest(&self) -> u64 {
        self.digest
    }

    /// Puts a row in its place; returns the one that was there.
    pub(crate) fn put(&mut self, row: Arc<R>) -> Option<Arc<R>> {
        let key = row.key();
        if R::HAS_FIXED
            && let Some(slot) = self.rows.get_mut(&key)
        {
            let fixed = if row.shares_fixed(&slot.row) { slot.fixed } else { row.fixed_digest() };
            let digest = row.digest(fixed);
            self.digest = self.digest.wrapping_sub(slot.digest).wrapping_add(digest);
            return Some(std::mem::replace(slot, Slot { row, digest, fixed }).row);
        }
        let fixed = row.fixed_digest();
        let digest = row.digest(fixed);
        self.digest = self.digest.wrapping_add(digest);
        let old = self.rows.insert(key, Slot { row, digest, fixed })?;
        self.digest = self.digest.wrapping_sub(old.digest);
        Some(old.row)
    }

    /// Removes a row.
    pub(crate) fn remove(&mut self, key: &R::Key) -> Option<Arc<R>> {
        let old = self.rows.remove(key)?;
        self.digest = self.digest.wrapping_sub(old.digest);
        Some(old.row)
    }
}

type Slots<'a, R> = RangedIter<'a, <R as Row>::Key, Slot<R>, DefaultSharedPtr>;

/// Finds rows in any order, and needs no search for a row that closely follows the previous one. Tasks that were started together are
/// such neighbours.
pub(crate) struct Cursor<'a, R: Row> {
    table: &'a Table<R>,
    following: Option<Slots<'a, R>>,
}

impl<'a, R: Row> Cursor<'a, R> {
    pub(crate) fn get(&mut self, key: &R::Key) -> Option<&'a Arc<R>> {
        if let Some(following) = &mut self.following
            && let Some((found, slot)) = following.take(CURSOR_STEPS_MAX).find(|(candidate, _)| *candidate >= key)
            && found == key
        {
            return Some(&slot.row);
        }
        let following = self.following.insert(self.table.rows.range(key.clone()..));
        let (found, slot) = following.next()?;
        (found == key).then_some(&slot.row)
    }
}
