//! Instances in the order of what they have left, persistent: a version costs nothing to keep, and a change copies the
//! path to it alone.
//!
//! It is a B-tree, because every task that starts or stops moves its instance, and wide nodes keep that to a few cache misses. Each node
//! knows the most CPU and the most memory of any instance below it, and a search descends only where both suffice. Every operation takes
//! about log(n) steps. The tree's shape depends on the order of changes, so no result may depend on the shape.

use std::sync::Arc;

/// A node with more children is split.
const CHILDREN_MAX: usize = 16;
/// A node with fewer children is merged with a sibling.
const CHILDREN_MIN: usize = 4;

/// What an instance has left, as far as the tree looks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Room {
    /// CPU units.
    pub cpu: u32,
    /// MiB.
    pub memory_mib: u32,
}

impl Room {
    fn max(self, other: Self) -> Self {
        Self { cpu: self.cpu.max(other.cpu), memory_mib: self.memory_mib.max(other.memory_mib) }
    }

    /// Whether so much fits.
    #[must_use]
    pub const fn holds(self, needs: Self) -> bool {
        needs.cpu <= self.cpu && needs.memory_mib <= self.memory_mib
    }
}

/// Where an instance is in a tree: by one resource, then by the other, then by its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Spot {
    /// What the tree is ordered by.
    pub first: u32,
    /// The other.
    pub second: u32,
    /// Whose spot it is.
    pub id: u128,
}

/// One instance (a leaf), or the summary of its children. All leaves are at the same depth.
#[derive(Debug, Clone, Default)]
struct Node {
    /// The greatest spot of this subtree.
    last: Spot,
    /// The most that any spot of this subtree has.
    most: Room,
    size: usize,
    children: Option<Arc<Vec<Node>>>,
}

impl Node {
    fn parent_of(children: Vec<Self>) -> Self {
        let mut node = Self { children: Some(Arc::new(children)), ..Self::default() };
        node.summarize();
        node
    }

    const fn is_leaf(&self) -> bool {
        self.children.is_none()
    }

    fn children(&self) -> &[Self] {
        self.children.as_deref().map_or(&[], Vec::as_slice)
    }

    fn children_mut(&mut self) -> &mut Vec<Self> {
        Arc::make_mut(self.children.get_or_insert_default())
    }

    fn summarize(&mut self) {
        self.size = self.children().iter().map(|child| child.size).sum();
        self.most = self.children().iter().fold(Room::default(), |most, child| most.max(child.most));
        if let Some(last) = self.children().last().map(|child| child.last) {
            self.last = last;
        }
    }

    /// The number of children that lie entirely before a spot.
    fn children_before(&self, spot: Spot) -> usize {
        self.children().iter().take_while(|child| child.last < spot).count()
    }

    /// Moves the upper half of too many children to a new sibling.
    fn split_if_overfull(&mut self) -> Option<Self> {
        let count = self.children().len();
        if count <= CHILDREN_MAX {
            return None;
        }
        let sibling = Self::parent_of(self.children_mut().split_off(count / 2));
        self.summarize();
        Some(sibling)
    }

    /// Returns the new sibling if this node was split.
    fn insert(&mut self, spot: Spot, room: Room) -> Option<Self> {
        self.last = self.last.max(spot);
        self.most = self.most.max(room);
        self.size += 1;
        let position = self.children_before(spot);
        let children = self.children_mut();
        if children.first().is_none_or(Self::is_leaf) {
            children.insert(position, Self { last: spot, most: room, size: 1, children: None });
        } else {
            let position = position.min(children.len() - 1);
            let sibling = children[position].insert(spot, room)?;
            children.insert(position + 1, sibling);
        }
        self.split_if_overfull()
    }

    fn remove(&mut self, spot: Spot) {
        let position = self.children_before(spot);
        let children = self.children_mut();
        let Some(child) = children.get_mut(position) else { return };
        if !child.is_leaf() {
            child.remove(spot);
            if child.children().len() < CHILDREN_MIN {
                merge_with_next(children, position.saturating_sub(1));
            }
        } else if child.last == spot {
            children.remove(position);
        }
        self.summarize();
    }

    fn first(&self, span: (Spot, Spot), needs: Room, accepts: &mut dyn FnMut(Spot) -> bool) -> Option<Spot> {
        let (from, to) = span;
        for child in &self.children()[self.children_before(from)..] {
            let found = if !child.most.holds(needs) {
                None
            } else if child.is_leaf() {
                (child.last <= to && accepts(child.last)).then_some(child.last)
            } else {
                child.first(span, needs, accepts)
            };
            if found.is_some() || child.last >= to {
                return found;
            }
        }
        None
    }

    fn for_each(&self, visit: &mut dyn FnMut(Spot, Room)) {
        for child in self.children() {
            if child.is_leaf() {
                visit(child.last, child.most);
            } else {
                child.for_each(visit);
            }
        }
    }
}

/// Every inner node has a sibling, because a root with a single inner child is replaced by that child.
fn merge_with_next(siblings: &mut Vec<Node>, position: usize) {
    let next = siblings.remove(position + 1);
    let node = &mut siblings[position];
    node.children_mut().extend_from_slice(next.children());
    node.summarize();
    if let Some(upper_half) = node.split_if_overfull() {
        siblings.insert(position + 1, upper_half);
    }
}

/// Spots in order.
#[derive(Debug, Clone, Default)]
pub struct Tree {
    /// The root is never an instance itself, even when it has no children.
    root: Node,
}

impl PartialEq for Tree {
    fn eq(&self, other: &Self) -> bool {
        let contents = |tree: &Self| {
            let mut spots = Vec::with_capacity(tree.len());
            tree.for_each(&mut |spot, room| spots.push((spot, room)));
            spots
        };
        contents(self) == contents(other)
    }
}

impl Tree {
    /// How many there are.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.root.size
    }

    /// Whether there is none.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.root.size == 0
    }

    /// Puts a spot in, which isn't there yet.
    pub fn insert(&mut self, spot: Spot, room: Room) {
        if let Some(sibling) = self.root.insert(spot, room) {
            self.root = Node::parent_of(vec![std::mem::take(&mut self.root), sibling]);
        }
    }

    /// Takes a spot out, if it is there.
    pub fn remove(&mut self, spot: Spot) {
        self.root.remove(spot);
        if let [child] = self.root.children()
            && !child.is_leaf()
        {
            self.root = child.clone();
        }
    }

    /// How many spots are before one.
    #[must_use]
    pub fn rank(&self, spot: Spot) -> usize {
        let mut rank = 0;
        let mut nodes = self.root.children();
        while let Some((node, later)) = nodes.split_first() {
            if node.last < spot {
                rank += node.size;
                nodes = later;
            } else {
                nodes = node.children();
            }
        }
        rank
    }

    /// The spot that has so many before it.
    #[must_use]
    pub fn nth(&self, mut rank: usize) -> Option<Spot> {
        let mut nodes = self.root.children();
        while let Some((node, later)) = nodes.split_first() {
            if node.size <= rank {
                rank -= node.size;
                nodes = later;
            } else if node.is_leaf() {
                return Some(node.last);
            } else {
                nodes = node.children();
            }
        }
        None
    }

    /// The first spot within `span` (both ends count) that has room and that `accepts` takes.
    pub fn first(&self, span: (Spot, Spot), needs: Room, accepts: &mut dyn FnMut(Spot) -> bool) -> Option<Spot> {
        self.root.first(span, needs, accepts)
    }

    /// Visits the spots in order.
    pub fn for_each(&self, visit: &mut dyn FnMut(Spot, Room)) {
        self.root.for_each(visit);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::{CHILDREN_MAX, CHILDREN_MIN, Node, Room, Spot, Tree};

    fn spot((first, second, id): (u32, u32, u128)) -> (Spot, Room) {
        (Spot { first, second, id }, Room { cpu: first, memory_mib: second })
    }

    fn any_spot() -> impl Strategy<Value = (Spot, Room)> {
        (0_u32..6, 0_u32..6, 0_u128..8).prop_map(spot)
    }

    proptest! {
        /// The tree is a sorted list, whatever was put in and taken out, and in whatever order.
        #[test]
        fn as_a_sorted_list(
            steps in prop::collection::vec((any_spot(), any::<bool>()), 0..300),
            (from, to) in (any_spot(), any_spot()),
            needs in (0_u32..6, 0_u32..6),
            odd: bool,
        ) {
            let (mut tree, mut list) = (Tree::default(), std::collections::BTreeMap::new());
            for ((spot, room), put) in steps {
                tree.remove(spot);
                list.remove(&spot);
                if put {
                    tree.insert(spot, room);
                    list.insert(spot, room);
                }
            }
            let needs = Room { cpu: needs.0, memory_mib: needs.1 };
            let accepts = |spot: Spot| !odd || spot.id % 2 == 1;
            let mut of_list = list.iter().filter(|(spot, room)| from.0 <= **spot && **spot <= to.0 && room.holds(needs));
            let expected = of_list.find(|(spot, _)| accepts(**spot)).map(|(spot, _)| *spot);
            prop_assert_eq!(tree.first((from.0, to.0), needs, &mut |spot| accepts(spot)), expected);
            prop_assert_eq!(tree.len(), list.len());
            for (rank, spot) in list.keys().enumerate() {
                prop_assert_eq!((tree.nth(rank), tree.rank(*spot)), (Some(*spot), rank));
            }
            prop_assert_eq!(tree.nth(list.len()), None);
            let mut again = Tree::default();
            for (spot, room) in list.iter().rev() {
                again.insert(*spot, *room);
            }
            prop_assert_eq!(again, tree);
        }
    }

    /// Checks the widths and summaries below a node, and returns its height.
    fn checked_height(node: &Node) -> usize {
        let mut heights = Vec::new();
        for child in node.children().iter().filter(|child| !child.is_leaf()) {
            assert!((CHILDREN_MIN..=CHILDREN_MAX).contains(&child.children().len()));
            let recomputed = Node::parent_of(child.children().to_vec());
            assert_eq!((child.last, child.most, child.size), (recomputed.last, recomputed.most, recomputed.size));
            heights.push(checked_height(child));
        }
        heights.dedup();
        assert!(heights.len() <= 1, "{heights:?}");
        1 + heights.iter().sum::<usize>()
    }

    #[test]
    fn a_large_tree_stays_balanced_while_it_grows_and_empties() {
        let shuffled = |factor: u32| {
            let numbers = (0..1_000).map(move |step| step * factor % 1_000);
            numbers.map(|number: u32| spot((number % 7, number % 11, number.into())))
        };
        let mut tree = Tree::default();
        for (spot, room) in shuffled(37) {
            tree.insert(spot, room);
            checked_height(&tree.root);
        }
        assert_eq!(checked_height(&tree.root), 3);
        let full = tree.clone();
        for (spot, room) in shuffled(91) {
            assert_eq!(tree.nth(tree.rank(spot)), Some(spot));
            assert_eq!(tree.first((spot, spot), room, &mut |_| true), Some(spot));
            tree.remove(spot);
            assert_eq!(tree.first((spot, spot), room, &mut |_| true), None);
            checked_height(&tree.root);
        }
        assert_eq!(tree, Tree::default());
        assert_ne!(tree, full);
    }

    #[test]
    fn a_version_is_not_changed_by_later_ones() {
        let mut tree = Tree::default();
        (0..100).map(|id| spot((1, 1, id))).for_each(|(spot, room)| tree.insert(spot, room));
        let (kept, mut seen) = (tree.clone(), 0);
        (0..100).map(|id| spot((1, 1, id))).for_each(|(spot, _)| tree.remove(spot));
        kept.for_each(&mut |_, _| seen += 1);
        assert_eq!((seen, tree.is_empty()), (100, true));
    }
}
