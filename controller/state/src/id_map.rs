//! An ordered persistent map for the random ids of instances.
//!
//! Tasks start and report in no order of their instances, so in a large fleet each search misses the processor's cache. A B-tree misses it
//! several times in each node. This trie computes the child from the id's next hexadecimal digit instead. A branch exists only where two
//! ids share a prefix, so equal contents have equal shapes, and the depth is at most 32.

use std::sync::Arc;

const DIGIT_BITS: u32 = 4;

/// Values by id. A clone shares all nodes until one of the two maps changes.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct IdMap<V> {
    /// One bit for each digit that has a child.
    digits: u16,
    children: Arc<[Child<V>]>,
}

#[derive(Debug, Clone, PartialEq)]
enum Child<V> {
    Entry(u128, V),
    Branch(IdMap<V>),
}

impl<V> Default for IdMap<V> {
    fn default() -> Self {
        Self { digits: 0, children: Arc::default() }
    }
}

/// The bit for an id's digit at a depth, counted from the left.
const fn digit_bit(id: u128, depth: u32) -> u16 {
    1 << ((id << (depth * DIGIT_BITS)) >> (u128::BITS - DIGIT_BITS))
}

impl<V: Clone> IdMap<V> {
    pub(crate) const fn is_empty(&self) -> bool {
        self.digits == 0
    }

    pub(crate) fn get(&self, id: u128) -> Option<&V> {
        let mut node = self;
        let mut depth = 0;
        loop {
            match &node.children[node.position(id, depth).ok()?] {
                Child::Entry(found, value) => return (*found == id).then_some(value),
                Child::Branch(branch) => node = branch,
            }
            depth += 1;
        }
    }

    pub(crate) fn get_mut(&mut self, id: u128) -> Option<&mut V> {
        let mut node = self;
        let mut depth = 0;
        loop {
            let position = node.position(id, depth).ok()?;
            match &mut Arc::make_mut(&mut node.children)[position] {
                Child::Entry(found, value) => return (*found == id).then_some(value),
                Child::Branch(branch) => node = branch,
            }
            depth += 1;
        }
    }

    /// Adds or replaces a value.
    pub(crate) fn insert(&mut self, id: u128, value: V) {
        self.insert_at(0, id, value);
    }

    pub(crate) fn remove(&mut self, id: u128) {
        self.remove_at(0, id);
    }

    /// The entries by ascending id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u128, &V)> {
        let mut path = vec![self.children.iter()];
        std::iter::from_fn(move || {
            loop {
                match path.last_mut()?.next() {
                    Some(Child::Entry(id, value)) => return Some((*id, value)),
                    Some(Child::Branch(branch)) => path.push(branch.children.iter()),
                    None => path.truncate(path.len() - 1),
                }
            }
        })
    }

    /// The position of an id's child, or else the position at which it would be inserted.
    const fn position(&self, id: u128, depth: u32) -> Result<usize, usize> {
        let bit = digit_bit(id, depth);
        let position = (self.digits & (bit - 1)).count_ones() as usize;
        if self.digits & bit == 0 { Err(position) } else { Ok(position) }
    }

    fn insert_at(&mut self, depth: u32, id: u128, value: V) {
        let child = match self.position(id, depth) {
            Ok(position) => &mut Arc::make_mut(&mut self.children)[position],
            Err(position) => {
                let (before, after) = self.children.split_at(position);
                self.children =
                    before.iter().cloned().chain([Child::Entry(id, value)]).chain(after.iter().cloned()).collect();
                self.digits |= digit_bit(id, depth);
                return;
            }
        };
        match child {
            Child::Branch(branch) => branch.insert_at(depth + 1, id, value),
            Child::Entry(found, old_value) if *found == id => *old_value = value,
            Child::Entry(other_id, _) => {
                let digits = digit_bit(*other_id, depth + 1);
                let mut branch = Self { digits, children: Arc::new([child.clone()]) };
                branch.insert_at(depth + 1, id, value);
                *child = Child::Branch(branch);
            }
        }
    }

    fn remove_at(&mut self, depth: u32, id: u128) {
        let Ok(position) = self.position(id, depth) else { return };
        if matches!(&self.children[position], Child::Entry(found, _) if *found == id) {
            self.children = self.children[..position].iter().chain(&self.children[position + 1..]).cloned().collect();
            self.digits &= !digit_bit(id, depth);
            return;
        }
        let child = &mut Arc::make_mut(&mut self.children)[position];
        if let Child::Branch(branch) = child {
            branch.remove_at(depth + 1, id);
            if let [entry @ Child::Entry(..)] = &*branch.children {
                *child = entry.clone();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::IdMap;

    /// Ids that differ in their first, second or last digit.
    fn any_id() -> impl Strategy<Value = u128> {
        (0_u128..4, 0_u128..3, 0_u128..2)
            .prop_map(|(first, second, last)| ((first * 5) << 124) | (second << 120) | (last * 15))
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_sorted_map(steps in prop::collection::vec((any_id(), 0_u8..3, any::<u8>()), 0..80)) {
            let mut map = IdMap::default();
            let mut expected = BTreeMap::new();
            let mut versions = Vec::new();
            for (id, action, value) in steps {
                prop_assert_eq!(map.get(id), expected.get(&id));
                match action {
                    0 => {
                        map.insert(id, value);
                        expected.insert(id, value);
                    }
                    1 => {
                        map.remove(id);
                        expected.remove(&id);
                    }
                    _ => map.get_mut(id).into_iter().chain(expected.get_mut(&id)).for_each(|old| *old = value),
                }
                versions.push((map.clone(), expected.clone()));
            }
            for (map, expected) in versions {
                prop_assert!(map.iter().eq(expected.iter().map(|(id, value)| (*id, value))));
                prop_assert_eq!(map.is_empty(), expected.is_empty());
                let mut rebuilt = IdMap::default();
                expected.into_iter().for_each(|(id, value)| rebuilt.insert(id, value));
                prop_assert_eq!(rebuilt, map);
            }
        }
    }
}
