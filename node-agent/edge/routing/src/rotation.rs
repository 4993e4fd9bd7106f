//! How the proxy of Service Connect chooses among the tasks of an endpoint: in turn, without those that keep failing.

use std::collections::BTreeMap;

use crate::Millis;

/// A target is ejected after this many failed connections in a row within [`WINDOW_MS`].
const FAILURES_MAX: u32 = 5;
const WINDOW_MS: Millis = 30_000;
/// Each further ejection of a target lasts this much longer, up to [`EJECTION_MAX_MS`].
const EJECTION_MS: Millis = 30_000;
const EJECTION_MAX_MS: Millis = 300_000;

#[derive(Debug, Default)]
struct Failures {
    count: u32,
    first_at: Millis,
    ejected_until: Millis,
    ejection_ms: Millis,
}

/// One client's view of an endpoint's targets.
#[derive(Debug)]
pub struct Rotation<T> {
    last: Option<T>,
    failures: BTreeMap<T, Failures>,
}

impl<T> Default for Rotation<T> {
    fn default() -> Self {
        Self { last: None, failures: BTreeMap::new() }
    }
}

impl<T: Ord + Copy> Rotation<T> {
    /// The next of the sorted `targets`. One that is ejected, or that this request has `tried`, is chosen only if there is no other.
    pub fn choose(&mut self, targets: &[T], tried: &[T], now: Millis) -> Option<T> {
        self.failures.retain(|target, _| targets.binary_search(target).is_ok());
        let (before, after) = targets.split_at(targets.partition_point(|target| Some(*target) <= self.last));
        let in_turn = after.iter().chain(before).copied();
        let is_ejected = |target: &T| self.failures.get(target).is_some_and(|failures| now < failures.ejected_until);
        self.last = in_turn.min_by_key(|target| (tried.contains(target), is_ejected(target)));
        self.last
    }

    /// Notes whether a connection to a target could be made.
    pub fn note(&mut self, target: T, is_connected: bool, now: Millis) {
        if is_connected {
            self.failures.remove(&target);
            return;
        }
        let failures = self.failures.entry(target).or_default();
        if failures.count == 0 || now > failures.first_at + WINDOW_MS {
            (failures.count, failures.first_at) = (0, now);
        }
        failures.count += 1;
        if failures.count >= FAILURES_MAX && now >= failures.ejected_until {
            failures.ejection_ms = (failures.ejection_ms + EJECTION_MS).min(EJECTION_MAX_MS);
            (failures.count, failures.ejected_until) = (0, now + failures.ejection_ms);
        }
    }
}
