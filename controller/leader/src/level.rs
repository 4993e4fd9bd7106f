//! What all members of a cluster can read, while some of them are of an earlier release. Pure.

use std::collections::BTreeMap;

use drydock_state::command::{SCHEMA, SCHEMA_FIRST_RELEASE};

/// The highest schema of log entries that every one of `others` reads, as far as `told` has it: whoever hasn't told may be of the first
/// release.
#[must_use]
pub fn read_by_all(told: &BTreeMap<u64, u32>, others: impl Iterator<Item = u64>) -> u32 {
    let schemas =
        others.map(|id| told.get(&id).map_or(SCHEMA_FIRST_RELEASE, |schema| (*schema).max(SCHEMA_FIRST_RELEASE)));
    schemas.fold(SCHEMA, u32::min)
}
