//! A queue whose groups take turns.

use std::collections::{BTreeMap, VecDeque};

/// Anything that gives out items one at a time.
pub(crate) trait Queue: Default {
    type Item;

    fn pop(&mut self) -> Option<Self::Item>;
}

impl<T> Queue for VecDeque<T> {
    type Item = T;

    fn pop(&mut self) -> Option<T> {
        self.pop_front()
    }
}

/// An item waits for at most one item of each other group, for each item before it in its own group.
#[derive(Debug)]
pub(crate) struct Rotation<K, Q> {
    turns: VecDeque<K>,
    groups: BTreeMap<K, Q>,
}

impl<K, Q> Default for Rotation<K, Q> {
    fn default() -> Self {
        Self { turns: VecDeque::new(), groups: BTreeMap::new() }
    }
}

impl<K: Ord + Clone, Q: Queue> Rotation<K, Q> {
    /// The queue of a group. A new group gets the last turn.
    pub(crate) fn group(&mut self, key: K) -> &mut Q {
        self.groups.entry(key).or_insert_with_key(|key| {
            self.turns.push_back(key.clone());
            Q::default()
        })
    }
}

impl<K: Ord, Q: Queue> Queue for Rotation<K, Q> {
    type Item = Q::Item;

    fn pop(&mut self) -> Option<Q::Item> {
        while let Some(key) = self.turns.pop_front() {
            if let Some(item) = self.groups.get_mut(&key).and_then(Queue::pop) {
                self.turns.push_back(key);
                return Some(item);
            }
            self.groups.remove(&key);
        }
        None
    }
}
