//! The index of each instance's tasks, with their counts. A task that starts or stops changes both, so they share one entry.

use imbl::OrdMap;

use crate::id_map::IdMap;
use crate::index::{TaskCounts, upsert};
use crate::key::{ClusterId, InstanceKey};
use crate::posts::Posts;

/// The tasks of one instance.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct InstanceTasks {
    /// Fargate tasks aren't counted.
    pub(crate) counts: TaskCounts,
    live: Posts,
    stopped: Posts,
}

impl InstanceTasks {
    pub(crate) const fn posts_mut(&mut self, stopped: bool) -> &mut Posts {
        if stopped { &mut self.stopped } else { &mut self.live }
    }
}

/// Instances and clusters without tasks have no entry, so that the index equals the one that an import builds.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct TasksByInstance(OrdMap<ClusterId, IdMap<InstanceTasks>>);

impl TasksByInstance {
    pub(crate) fn get(&self, instance: InstanceKey) -> Option<&InstanceTasks> {
        self.0.get(&instance.cluster)?.get(instance.id)
    }

    /// An instance's STOPPED tasks, or its other tasks.
    pub(crate) fn posts(&self, instance: InstanceKey, stopped: bool) -> Option<&Posts> {
        self.get(instance).map(|tasks| if stopped { &tasks.stopped } else { &tasks.live })
    }

    /// Changes an instance's entry. If the instance has no tasks yet, `change` must add one.
    pub(crate) fn change(&mut self, instance: InstanceKey, change: impl FnOnce(&mut InstanceTasks)) {
        let is_empty = upsert(&mut self.0, instance.cluster, |instances| {
            if let Some(tasks) = instances.get_mut(instance.id) {
                change(tasks);
                if tasks.live.count() + tasks.stopped.count() == 0 {
                    instances.remove(instance.id);
                }
            } else {
                let mut tasks = InstanceTasks::default();
                change(&mut tasks);
                instances.insert(instance.id, tasks);
            }
            instances.is_empty()
        });
        if is_empty {
            self.0.remove(&instance.cluster);
        }
    }
}
