//! What all members of a cluster can read, while some of them are of the previous release. Pure.

use std::collections::BTreeMap;

use drydock_state::command::{SCHEMA, SCHEMA_RELEASED};

/// The highest schema of log entries that every one of `others` reads, as far as `told` has it: whoever hasn't told may be of the previous
/// release.
#[must_use]
pub fn read_by_all(told: &BTreeMap<u64, u32>, others: impl Iterator<Item = u64>) -> u32 {
    others.map(|id| told.get(&id).copied().unwrap_or(SCHEMA_RELEASED)).fold(SCHEMA, u32::min)
}
