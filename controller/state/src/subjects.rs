//! What the cluster query language asks of an instance, as the state knows it (rule 2.4).

use drydock_model::query::Subjects;

use crate::row::InstanceRow;
use crate::tables::State;

/// An instance as a subject of expressions.
#[derive(Clone, Copy)]
pub struct InstanceSubjects<'a> {
    /// Where its tasks are found.
    pub state: &'a State,
    /// It.
    pub row: &'a InstanceRow,
}

impl Subjects for InstanceSubjects<'_> {
    fn agent_connected(&self) -> Option<bool> {
        Some(self.row.agent_connected)
    }

    fn agent_version(&self) -> Option<&str> {
        Some(&self.row.info.agent_version)
    }

    fn attribute(&self, name: &str) -> Option<Option<Option<&str>>> {
        Some(self.row.info.attributes.get(name).map(|value| value.as_deref()))
    }

    fn ec2_instance_id(&self) -> Option<Option<&str>> {
        Some(self.row.info.ec2_instance_id.as_deref())
    }

    fn registered_at(&self) -> Option<u64> {
        Some(self.row.registered_at)
    }

    fn running_tasks_count(&self) -> Option<u64> {
        Some(u64::from(self.state.instance_counts(self.row.key).running))
    }

    fn any_group(&self, is: &dyn Fn(&str) -> bool) -> Option<bool> {
        let mut tasks = self.state.live_tasks_on(self.row.key);
        Some(tasks.any(|task| task.is_shown_on_instance() && task.counts_for_placement() && is(&task.group)))
    }
}
