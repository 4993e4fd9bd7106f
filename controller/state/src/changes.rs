//! The tasks and machines that differ between two versions of the state, for the tables that edges and resolvers get. The cost follows the
//! number of changed rows.

use std::collections::BTreeSet;

use crate::balancing::{address_of, machine_of};
use crate::key::{InstanceKey, TaskKey};
use crate::row::InstanceRow;
use crate::tables::State;

impl State {
    /// The instances that have come, gone, or changed the way in which they are reached.
    pub fn changed_machines<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = InstanceKey> {
        let place =
            |row: &InstanceRow| (machine_of(row), address_of(row), row.status, row.info.ec2_instance_id.clone());
        self.changed_instance_rows(earlier).filter(move |key| {
            self.instance(*key).map(|row| place(row)) != earlier.instance(*key).map(|row| place(row))
        })
    }

    /// The tasks that have changed, or whose machine has.
    #[must_use]
    pub fn changed_tasks(&self, earlier: &Self) -> BTreeSet<TaskKey> {
        let moved = self.changed_machines(earlier).flat_map(|key| self.live_tasks_on(key)).map(|task| task.key);
        self.changed_task_rows(earlier).chain(moved).collect()
    }

    /// The tasks whose rows were added, changed or removed.
    pub fn changed_task_rows<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = TaskKey> {
        self.tasks.changed_since(&earlier.tasks).map(|(cluster, id)| TaskKey { cluster: *cluster, id: id.digits() })
    }

    /// The instances whose rows were added, changed or removed.
    pub fn changed_instance_rows<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = InstanceKey> {
        self.instances.changed_since(&earlier.instances).copied()
    }
}
