//! Lets the leader's writes of the same items take turns. A commit's versions keep it correct without these locks, but all except one of
//! the concurrent writes of an item would have to be repeated.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// More than the number of requests that can be in progress.
const PERMITS: u32 = 1 << 20;

#[derive(Clone, Copy)]
pub(super) enum Mode {
    Shared,
    Exclusive,
}

/// The locks that are held or awaited, by name. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Locks(Arc<Mutex<BTreeMap<String, Arc<Semaphore>>>>);

/// Releases its locks when it is dropped.
pub(super) struct Guard {
    locks: Locks,
    names: Vec<String>,
    permits: Vec<OwnedSemaphorePermit>,
}

impl Locks {
    fn by_name(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Semaphore>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the locks in the order of their names, so that no two requests wait for each other.
    pub(super) async fn acquire(&self, wanted: BTreeMap<String, Mode>) -> Guard {
        let mut guard = Guard { locks: self.clone(), names: Vec::new(), permits: Vec::new() };
        for (name, mode) in wanted {
            guard.names.push(name.clone());
            let lock =
                Arc::clone(self.by_name().entry(name).or_insert_with(|| Arc::new(Semaphore::new(PERMITS as usize))));
            let permits = match mode {
                Mode::Shared => 1,
                Mode::Exclusive => PERMITS,
            };
            // Nothing closes these semaphores.
            guard.permits.extend(lock.acquire_many_owned(permits).await);
        }
        guard
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.permits.clear();
        let mut locks = self.locks.by_name();
        for name in &self.names {
            if locks.get(name).is_some_and(|lock| Arc::strong_count(lock) == 1) {
                locks.remove(name);
            }
        }
    }
}
