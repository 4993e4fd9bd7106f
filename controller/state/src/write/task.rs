//! How tasks are put and removed: with all that they are found by. One by one as they change, and very many at once as they come
//! out of a snapshot.

use std::net::Ipv4Addr;
use std::sync::Arc;

use super::{Deadlines, count};
use crate::index::TaskCounts;
use crate::key::{Key, ServiceKey, TaskId, TaskKey};
use crate::posts::Post;
use crate::row::{TargetRow, TaskRow};
use crate::tables::State;

fn task_deadlines(row: &TaskRow) -> Deadlines {
    [row.deadline, row.protected_until, None, None]
}

/// Where it is filed under its service.
fn place_in_service(row: &TaskRow) -> Option<(ServiceKey, bool)> {
    Some((row.service?.service, row.is_stopped()))
}

fn live_targets(row: Option<&TaskRow>) -> &[TargetRow] {
    match row {
        Some(row) if !row.is_stopped() => &row.targets,
        _ => &[],
    }
}

/// Whether two tasks are in the same counts, and are found by the same texts.
fn are_alike(one: &TaskRow, other: &TaskRow) -> bool {
    let common = |row: &TaskRow| (row.key.cluster, row.service, row.is_stopped());
    common(one) == common(other) && one.definition == other.definition && one.started_by == other.started_by
}

impl State {
    /// A task never changes its definition, owner, group or `startedBy`, and it gets an instance once; what it does
    /// change is its status.
    pub(crate) fn put_task(&mut self, row: TaskRow) -> Arc<TaskRow> {
        let row = Arc::new(row);
        let old = self.tasks.put(Arc::clone(&row));
        if old.as_deref().is_some_and(|old| old.instance != row.instance) {
            // It is found elsewhere from now on.
            self.reindex_task(row.key, old.as_deref(), None);
            self.reindex_task(row.key, None, Some(&row));
        } else {
            self.reindex_task(row.key, old.as_deref(), Some(&row));
        }
        row
    }

    /// Adds tasks that are new to the indices: as if each were put, but what those that follow each other have in common is looked up
    /// once. So they are sorted by instance for what is found by that.
    pub(crate) fn file_tasks(&mut self, mut rows: Vec<Arc<TaskRow>>) {
        for alike in rows.chunk_by(|one, next| are_alike(one, next)) {
            let Some(first) = alike.first() else { continue };
            alike.iter().for_each(|row| self.reindex_own(row.key, None, Some(row)));
            self.count_with_owners(first, |counts| {
                alike.iter().for_each(|row| Tally::change(counts, None, Some(Tally::of(row))));
            });
            let ids: Vec<TaskId> = alike.iter().map(|row| TaskId::from_digits(row.key.id)).collect();
            if let Some(place) = place_in_service(first) {
                self.index.tasks_by_service.extend(place, &ids);
            }
            self.file_by_texts(first, &ids);
        }
        let place = |row: &TaskRow| Some((row.instance_key()?, row.is_stopped()));
        rows.sort_by_cached_key(|row| place(row));
        for neighbours in rows.chunk_by(|one, next| place(one) == place(next)) {
            let Some(place) = neighbours.first().and_then(|row| place(row)) else { continue };
            neighbours.iter().for_each(|row| self.count_in_group(None, Some(row)));
            self.index.tasks_by_instance.change(place.0, |tasks| {
                let shown = neighbours.iter().filter(|row| row.is_shown_on_instance());
                shown.for_each(|row| Tally::change(&mut tasks.counts, None, Some(Tally::of(row))));
                let posts = neighbours.iter().map(|row| (TaskId::from_digits(row.key.id), Post::of(row)));
                tasks.posts_mut(place.1).0.extend(posts);
            });
        }
    }

    pub(crate) fn remove_task(&mut self, key: TaskKey) {
        if let Some(old) = self.tasks.remove(&key.sort_key()) {
            self.reindex_task(key, Some(&old), None);
        }
    }

    fn reindex_task(&mut self, key: TaskKey, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        self.reindex_by_id(key, old, new);
        self.reindex_by_instance(key, old, new);
    }

    fn reindex_by_id(&mut self, key: TaskKey, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        self.reindex_own(key, old, new);
        let (before, after) = (old.map(Tally::of), new.map(Tally::of));
        if let Some(row) = new.or(old).filter(|_| before != after) {
            self.count_with_owners(row, |counts| Tally::change(counts, before, after));
        }
        if old.map(TaskRow::is_stopped) == new.map(TaskRow::is_stopped) {
            return;
        }
        let id = TaskId::from_digits(key.id);
        if let Some(place) = old.and_then(place_in_service) {
            self.index.tasks_by_service.remove(&place, id);
        }
        if let Some(place) = new.and_then(place_in_service) {
            self.index.tasks_by_service.extend(place, &[id]);
        }
        match (old, new) {
            (None, Some(row)) => self.file_by_texts(row, &[id]),
            (Some(row), None) => self.forget_texts(row, id),
            _ => {}
        }
    }

    /// What is done for each task by itself.
    fn reindex_own(&mut self, key: TaskKey, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        self.move_deadlines(|| Key::Task(key), old.map(task_deadlines), new.map(task_deadlines));
        self.index.census.move_task(old, new);
        self.index_address(old.and_then(|row| row.private_ipv4), new.and_then(|row| row.private_ipv4));
        self.index_waiting(key, old.filter(|row| row.is_waiting()), new.filter(|row| row.is_waiting()));
        self.index_targets(key, old, new);
        self.index_group_members(old, new);
    }

    fn index_targets(&mut self, key: TaskKey, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        let old = live_targets(old);
        let new = live_targets(new);
        if old.iter().map(|target| &target.group).eq(new.iter().map(|target| &target.group)) {
            return;
        }
        for target in old {
            self.index.targets.remove(&(Arc::clone(&target.group), key));
        }
        for target in new {
            self.index.targets.insert((Arc::clone(&target.group), key));
        }
    }

    fn reindex_by_instance(&mut self, key: TaskKey, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        self.count_in_group(old, new);
        let Some(task) = new.or(old) else { return };
        let Some(instance) = task.instance_key() else { return };
        let before = old.map(Tally::of);
        let after = new.map(Tally::of);
        let moved = old.map(TaskRow::is_stopped) != new.map(TaskRow::is_stopped);
        let turned = old.map(Post::of) != new.map(Post::of);
        if before == after && !turned {
            return;
        }
        let id = TaskId::from_digits(key.id);
        self.index.tasks_by_instance.change(instance, |tasks| {
            if task.is_shown_on_instance() {
                Tally::change(&mut tasks.counts, before, after);
            }
            if let Some(row) = old.filter(|_| moved) {
                tasks.posts_mut(row.is_stopped()).0.remove(&id);
            }
            if let Some(row) = new.filter(|_| moved || turned) {
                tasks.posts_mut(row.is_stopped()).0.insert(id, Post::of(row));
            }
        });
    }

    fn index_address(&mut self, old: Option<Ipv4Addr>, new: Option<Ipv4Addr>) {
        if old != new {
            old.into_iter().for_each(|address| self.index.addresses.give_back(address));
            new.into_iter().for_each(|address| self.index.addresses.take(address));
        }
    }

    fn index_waiting(&mut self, key: TaskKey, old: Option<&TaskRow>, new: Option<&TaskRow>) {
        let place = |row: &TaskRow| (key.cluster, row.times.created_at, TaskId::from_digits(key.id));
        match (old, new) {
            (Some(old), Some(new)) if place(old) != place(new) => {
                self.index.waiting.remove(&place(old));
                self.index.waiting.insert(place(new));
            }
            (Some(row), None) => {
                self.index.waiting.remove(&place(row));
                count(&mut self.index.waiting_counts, &key.cluster, |count| *count = count.saturating_sub(1));
            }
            (None, Some(row)) => {
                self.index.waiting.insert(place(row));
                count(&mut self.index.waiting_counts, &key.cluster, |count| *count += 1);
            }
            _ => {}
        }
    }

    /// Files tasks under the family and the `startedBy` that they have in common with `like`.
    fn file_by_texts(&mut self, like: &TaskRow, ids: &[TaskId]) {
        let cluster = like.key.cluster;
        self.use_definition(&like.definition, i64::try_from(ids.len()).unwrap_or(i64::MAX));
        self.index.tasks_by_family.extend((cluster, Arc::clone(&like.definition.family)), ids);
        if let Some(by) = &like.started_by {
            self.index.tasks_by_started_by.extend((cluster, Arc::clone(by)), ids);
        }
    }

    fn forget_texts(&mut self, row: &TaskRow, id: TaskId) {
        let cluster = row.key.cluster;
        self.use_definition(&row.definition, -1);
        self.index.tasks_by_family.remove(&(cluster, Arc::clone(&row.definition.family)), id);
        if let Some(by) = &row.started_by {
            self.index.tasks_by_started_by.remove(&(cluster, Arc::clone(by)), id);
        }
    }

    /// Changes the counts of a task's cluster, service and deployment.
    fn count_with_owners(&mut self, row: &TaskRow, change: impl Fn(&mut TaskCounts)) {
        self.count_cluster(row.key.cluster, |counts| change(&mut counts.tasks));
        if let Some(owner) = row.service {
            count(&mut self.index.service_counts, &owner.service, &change);
            count(&mut self.index.deployment_counts, &owner.service.deployment(owner.deployment), &change);
        }
    }
}

/// Which of the counts a task is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tally {
    Pending,
    Running,
    Stopping,
    Stopped,
}

impl Tally {
    fn of(row: &TaskRow) -> Self {
        if row.is_stopped() {
            Self::Stopped
        } else if row.is_running() {
            Self::Running
        } else if row.is_pending() {
            Self::Pending
        } else {
            Self::Stopping
        }
    }

    /// One less where it was, and one more where it is.
    fn change(counts: &mut TaskCounts, before: Option<Self>, after: Option<Self>) {
        if let Some(place) = before {
            let count = place.count(counts);
            *count = count.saturating_sub(1);
        }
        if let Some(place) = after {
            *place.count(counts) += 1;
        }
    }

    const fn count(self, counts: &mut TaskCounts) -> &mut u32 {
        match self {
            Self::Pending => &mut counts.pending,
            Self::Running => &mut counts.running,
            Self::Stopping => &mut counts.stopping,
            Self::Stopped => &mut counts.stopped,
        }
    }
}
