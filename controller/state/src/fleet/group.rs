//! Where the tasks of each group are: what spreading and `distinctInstance` count. A group is a service
//! (`service:NAME`), or what standalone tasks were given.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

use super::ClassId;
use crate::id_map::IdMap;
use crate::index::upsert;

/// The tasks of all groups of a cluster. Each group has maps of its own: there may be a million entries in them, and without the
/// group's name in it an entry takes no comparison of texts, and no counting of references where it is copied.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Groups(OrdMap<Arc<str>, Group>);

/// The tasks of a group, by where they are; one without tasks isn't kept.
#[derive(Debug, Clone, PartialEq, Default)]
struct Group {
    /// Instances that hold any, open or not, with how many.
    hosts: IdMap<u32>,
    classes: OrdMap<ClassId, Tally>,
}

/// A group's tasks on the instances of a class.
#[derive(Debug, Clone, PartialEq, Default)]
struct Tally {
    tasks: u32,
    open_hosts: u32,
    /// Open instances by how many tasks of the group they hold.
    by_count: OrdSet<(u32, u128)>,
}

/// Where an instance counts: its class, and whether tasks may be placed on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Post {
    pub(super) class: ClassId,
    pub(super) open: bool,
}

impl Groups {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn on_instance(&self, group: &Arc<str>, instance: u128) -> u32 {
        self.0.get(group).map_or(0, |group| group.on(instance))
    }

    pub(super) fn in_class(&self, group: &Arc<str>, class: ClassId) -> u32 {
        self.tally(group, class).map_or(0, |tally| tally.tasks)
    }

    pub(super) fn open_hosts(&self, group: &Arc<str>, class: ClassId) -> u32 {
        self.tally(group, class).map_or(0, |tally| tally.open_hosts)
    }

    fn tally(&self, group: &Arc<str>, class: ClassId) -> Option<&Tally> {
        self.0.get(group)?.classes.get(&class)
    }

    /// Instances that hold any, open or not.
    pub(super) fn hosts<'a>(&'a self, group: &Arc<str>) -> impl Iterator<Item = (u128, u32)> + use<'a> {
        let hosts = self.0.get(group).into_iter().flat_map(|group| group.hosts.iter());
        hosts.map(|(instance, count)| (instance, *count))
    }

    /// Open instances of a class that hold at least `least`, those with the fewest first.
    pub(super) fn by_count<'a>(
        &'a self,
        group: &Arc<str>,
        class: ClassId,
        least: u32,
    ) -> impl Iterator<Item = (u32, u128)> + use<'a> {
        let hosts = self.tally(group, class).into_iter();
        hosts.flat_map(move |tally| tally.by_count.range((least, 0)..)).copied()
    }

    /// Leaves an instance out of [`Self::by_count`].
    pub(super) fn pass_over(&mut self, group: &Arc<str>, class: ClassId, count: u32, instance: u128) {
        if let Some(tally) = self.0.get_mut(group).and_then(|group| group.classes.get_mut(&class)) {
            tally.by_count.remove(&(count, instance));
        }
    }

    /// A task more or a task less on an instance.
    pub(super) fn change(&mut self, group: &Arc<str>, instance: u128, post: Post, more: bool) {
        self.with(group, |group| {
            let before = group.on(instance);
            let after = if more { before.saturating_add(1) } else { before.saturating_sub(1) };
            group.set(instance, post, before, after);
        });
    }

    /// The instance counts elsewhere.
    pub(super) fn move_host(&mut self, group: &Arc<str>, instance: u128, from: Post, to: Post) {
        self.with(group, |group| {
            let count = group.on(instance);
            group.set(instance, from, count, 0);
            group.set(instance, to, 0, count);
        });
    }

    fn with(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Group)) {
        let is_empty = upsert(&mut self.0, Arc::clone(name), |group| {
            change(group);
            group.hosts.is_empty()
        });
        if is_empty {
            self.0.remove(name);
        }
    }
}

impl Group {
    fn on(&self, instance: u128) -> u32 {
        self.hosts.get(instance).copied().unwrap_or(0)
    }

    fn set(&mut self, instance: u128, post: Post, before: u32, after: u32) {
        if after == 0 {
            self.hosts.remove(instance);
        } else {
            self.hosts.insert(instance, after);
        }
        let tally = self.classes.entry(post.class).or_default();
        tally.tasks = (tally.tasks + after).saturating_sub(before);
        if post.open {
            tally.open_hosts = (tally.open_hosts + u32::from(after > 0)).saturating_sub(u32::from(before > 0));
            if before > 0 {
                tally.by_count.remove(&(before, instance));
            }
            if after > 0 {
                tally.by_count.insert((after, instance));
            }
        }
        if (tally.tasks, tally.open_hosts) == (0, 0) {
            self.classes.remove(&post.class);
        }
    }
}
