//! What daemons promise: one task on an instance, and no task of an application before the critical daemons run.

use std::collections::BTreeSet;

use drydock_services::daemons_in_effect;
use drydock_simulator::scope;
use drydock_state::row::TaskRow;
use drydock_state::{InstanceKey, State};

/// The start of a critical daemon's name. The check goes by the name, so that it doesn't trust what the product has stored. Scripts create
/// such a daemon before its provider has instances.
pub(crate) const CRITICAL: &str = "critical";

#[derive(Debug, Default)]
pub(super) struct Daemons {
    /// Which daemons have been RUNNING on which instances. A daemon may stop at any time after that.
    started: BTreeSet<(InstanceKey, String)>,
}

impl Daemons {
    /// Follows a task that an entry has changed.
    pub(super) fn look(&mut self, before: &State, after: &State, task: &TaskRow) -> Result<(), String> {
        let Some(instance) = task.instance_key() else { return Ok(()) };
        if let Some(daemon) = task.daemon() {
            if task.is_running() {
                self.started.insert((instance, daemon.to_owned()));
            }
            if after.live_tasks_on(instance).filter(|other| other.daemon() == Some(daemon)).count() > 1 {
                return Err(format!("instance {instance} has two tasks of the daemon {daemon}"));
            }
            return Ok(());
        }
        let is_newly_placed = before.task(task.key).is_none_or(|earlier| earlier.instance.is_none());
        let provider = after.instance(instance).and_then(|row| row.info.capacity_provider.as_deref());
        let Some(provider) = provider.filter(|_| is_newly_placed) else { return Ok(()) };
        for daemon in daemons_in_effect(after, &scope()) {
            let is_required = daemon.name.starts_with(CRITICAL) && daemon.providers.iter().any(|name| name == provider);
            if is_required && !self.started.contains(&(instance, daemon.name.clone())) {
                return Err(format!(
                    "task {} is placed on {instance} before the critical daemon {} runs",
                    task.key, daemon.name
                ));
            }
        }
        Ok(())
    }
}
