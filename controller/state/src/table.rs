//! A table: an ordered persistent map of `Arc`s, with a digest kept up to date at each put and remove.
//!
//! The digest is the wrapping sum of the rows' hashes, so that the order of changes doesn't matter and one change costs
//! one hash. A row's hash is SipHash-1-3 over its encoding, keyed with the table's number; the parts of it that are large
//! and seldom change (an instance's attributes, a service's configuration) are hashed when they change, tags one by one.

use std::fmt::Debug;
use std::hash::Hasher as _;
use std::ops::RangeBounds;
use std::sync::Arc;

use imbl::OrdMap;
use imbl::ordmap::{DiffItem, RangedIter};
use imbl::shared_ptr::DefaultSharedPtr;
use siphasher::sip::SipHasher13;

use crate::codec::EncodedRow;

/// The initial size of the buffer for a row's encoding. It holds a usual task or instance, and grows for larger rows.
const ENCODING_BYTES: usize = 1024;

/// The rows that a [`Cursor`] visits before it searches from the root, which costs about as much.
const CURSOR_STEPS_MAX: usize = 8;

/// What a table holds.
pub(crate) trait Row: EncodedRow + Clone + Debug + PartialEq {
    /// Where it is found.
    type Key: Ord + Clone + Debug;

    /// Its place.
    fn key(&self) -> Self::Key;

    /// The digest of its large parts that seldom change; 0 where it has none.
    fn fixed_digest(&self) -> u64 {
        self.encode_fixed().map_or(0, |fixed| digest_of(Self::TABLE, &fixed))
    }

    /// The digest of a row whose body isn't in memory.
    fn stored_digest(&self) -> Option<u64> {
        None
    }

    /// Whether the row's body is on the disk.
    fn is_stored(&self) -> bool {
        false
    }

    /// Its digest, with that of those parts.
    fn digest(&self, fixed: u64) -> u64 {
        if let Some(digest) = self.stored_digest() {
            return digest;
        }
        let mut live = Vec::with_capacity(ENCODING_BYTES);
        self.encode_live(&mut live);
        digest_of_all(Self::TABLE, [&live, &fixed.to_le_bytes(), &self.digest_of_parts().to_le_bytes()])
    }
}

/// The digest of bytes in a domain of their own.
pub(crate) fn digest_of(domain: u8, bytes: &[u8]) -> u64 {
    digest_of_all(domain, [bytes])
}

/// The digest of bytes that follow each other.
fn digest_of_all<const N: usize>(domain: u8, parts: [&[u8]; N]) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(u64::from(domain), 0);
    parts.into_iter().for_each(|part| hasher.write(part));
    hasher.finish()
}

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

macro_rules! row {
    ($row:ty, $key:ty, |$it:ident| $get:expr) => {
        impl Row for $row {
            type Key = $key;

            fn key(&self) -> $key {
                let $it = self;
                $get
            }
        }
    };
}

mod rows {
    use super::Row;
    use crate::bodies::Body;
    use crate::key::{
        CapacityProviderKey, ClusterId, DefinitionKey, DeploymentKey, DocumentKey, FamilyKey, InstanceKey, LogGroupKey,
        LogStreamKey, ParameterKey, RevisionKey, ScalingKey, SecretKey, ServiceKey, SubnetKey, TaskId, TaskSetKey,
        TokenKey,
    };
    use crate::row::{
        AccountSettingKey, AccountSettingRow, CapacityProviderRow, ClusterRow, CostKey, CostRow, DefinitionRow,
        DeploymentRow, DocumentRow, FamilyRow, InstanceRow, LogGroupRow, LogStreamRow, ParameterRow, PastParameterRow,
        RevisionRow, ScalingRow, SecretRow, SecretVersionRow, ServiceEventsRow, ServiceRow, SubnetRow, TaskRow,
        TaskSetRow, TokenRow,
    };

    row!(AccountSettingRow, AccountSettingKey, |row| row.key.clone());
    row!(CostRow, CostKey, |row| row.key);
    row!(ClusterRow, ClusterId, |row| row.id);
    row!(FamilyRow, FamilyKey, |row| row.key.clone());
    row!(DefinitionRow, DefinitionKey, |row| row.key.clone());
    row!(InstanceRow, InstanceKey, |row| row.key);
    row!(ServiceRow, ServiceKey, |row| row.key);
    row!(ServiceEventsRow, ServiceKey, |row| row.key);
    row!(DeploymentRow, DeploymentKey, |row| row.key);
    row!(RevisionRow, RevisionKey, |row| row.key);
    row!(TaskRow, (ClusterId, TaskId), |row| row.key.sort_key());
    row!(TaskSetRow, TaskSetKey, |row| row.key);
    row!(TokenRow, TokenKey, |row| row.key.clone());
    row!(CapacityProviderRow, CapacityProviderKey, |row| row.key.clone());
    row!(ScalingRow, ScalingKey, |row| row.key.clone());
    row!(LogGroupRow, LogGroupKey, |row| row.key.clone());
    row!(LogStreamRow, LogStreamKey, |row| row.key.clone());
    row!(SubnetRow, SubnetKey, |row| row.key.clone());
    row!(ParameterRow, ParameterKey, |row| row.key.clone());
    row!(SecretRow, SecretKey, |row| row.key.clone());
    row!(SecretVersionRow, (SecretKey, std::sync::Arc<str>), |row| row.key.clone());
    row!(PastParameterRow, (ParameterKey, u64), |row| (row.0.key.clone(), row.0.version));

    impl Row for DocumentRow {
        type Key = DocumentKey;

        fn key(&self) -> DocumentKey {
            self.key.clone()
        }

        fn stored_digest(&self) -> Option<u64> {
            match &self.body {
                Body::InMemory(_) => None,
                Body::Stored(stored) => Some(stored.digest),
                Body::Lost(lost) => Some(lost.digest),
            }
        }

        fn is_stored(&self) -> bool {
            self.body.stored().is_some()
        }
    }
}
