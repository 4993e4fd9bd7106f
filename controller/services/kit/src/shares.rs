//! A store that refuses writes when it is full, and that one owner can't fill for the others. Above its limit is a reserve, in which
//! an owner may grow only while it holds less than the room that remains. Each owner therefore leaves room for smaller owners.

use crate::{SCHEMA_FAIR_STORES, ServiceProblem};

/// The owners of one store that `status` names in a region.
pub const NAMED_MAX: usize = 3;

/// The size of a shared store.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    /// Up to this total, every owner may write. The reserve is another quarter.
    pub limit: u64,
}

impl Budget {
    /// Whether a write is accepted that brings the store to `total`, and its owner to `own`.
    #[must_use]
    pub const fn admits(self, schema: u32, own: u64, total: u64) -> bool {
        total <= self.limit || (schema >= SCHEMA_FAIR_STORES && self.fits_reserve(own, total))
    }

    /// Whether an owner holds no more than the room that remains, including the reserve.
    #[must_use]
    pub const fn fits_reserve(self, own: u64, total: u64) -> bool {
        total + own <= self.limit + self.limit / 4
    }

    /// Whether `status` names the largest owners.
    #[must_use]
    pub const fn is_crowded(self, total: u64) -> bool {
        total >= self.limit / 4 * 3
    }
}

/// The owners that `status` names, the largest first. An owner with less than a quarter of the largest one's size isn't to blame.
#[must_use]
pub fn largest<T>(owners: impl IntoIterator<Item = (T, u64)>) -> Vec<(T, u64)> {
    let mut owners: Vec<(T, u64)> = owners.into_iter().filter(|(_, size)| *size > 0).collect();
    owners.sort_by_key(|(_, size)| std::cmp::Reverse(*size));
    owners.truncate(NAMED_MAX);
    let least = owners.first().map_or(0, |(_, size)| size / 4);
    owners.retain(|(_, size)| *size >= least);
    owners
}

/// A warning about a store that is nearly full.
#[must_use]
pub fn warning(message: String) -> ServiceProblem {
    ServiceProblem { kind: "limit".to_owned(), message, is_fault: false, resource: None }
}
