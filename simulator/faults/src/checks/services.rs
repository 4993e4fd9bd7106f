//! Follows the services beside ECS through the log: their tasks, the events that functions have handled, and the timers that have fired.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::managed::PINNED;
use drydock_services::ALL;
use drydock_simulator::machine::Entry;
use drydock_state::row::TaskRow;
use drydock_state::services::Services as _;
use drydock_state::timer::Timer;
use drydock_state::{Command, Key, Outcome, State, TaskKey};

use super::daemons::Daemons;
use super::volumes::Volumes;

/// The start of the group of a `.sync` state's task. The names of the execution and the state follow.
pub(crate) const SYNC_GROUP: &str = "sync:";
/// Stands before and after an event's id, so that the id is found in any envelope.
pub(crate) const EVENT_MARK: char = '~';

/// The timers that have made a successful call, as one bit for each position in the registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FiredTimers(u128);

impl FiredTimers {
    /// Adds the timers of another night.
    pub const fn merge(&mut self, other: Self) {
        self.0 |= other.0;
    }

    /// Whether this timer has fired.
    #[must_use]
    pub fn contains(self, timer: &Timer) -> bool {
        self.0 & bit_of(timer.kind, timer.prefix) != 0
    }

    /// The registry's other timers. Each is named by the prefix of its documents, or else by their kind.
    #[must_use]
    pub fn missing(self) -> Vec<&'static str> {
        let timers = ALL.timers().into_iter().filter(|timer| !self.contains(timer));
        timers.map(|timer| if timer.prefix.is_empty() { timer.kind } else { timer.prefix }).collect()
    }
}

/// The bit of a document's timer, or zero if the document has no timer.
fn bit_of(kind: &str, name: &str) -> u128 {
    let position = ALL.timers().iter().position(|timer| timer.kind == kind && name.starts_with(timer.prefix));
    position.map_or(0, |position| 1 << position)
}

/// What the services have done so far.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    pub(crate) timers: FiredTimers,
    /// The task of each `.sync` state, by its group.
    pub(crate) sync_tasks: BTreeMap<Arc<str>, TaskKey>,
    /// The ids of the events that a function has handled without an error.
    pub(crate) handled_events: BTreeSet<String>,
    daemons: Daemons,
    pub(crate) volumes: Volumes,
}

impl Activity {
    /// Follows a new entry.
    ///
    /// # Errors
    /// The entry has started a task too many or too early, or has leaked or lost a volume.
    pub(super) fn look(&mut self, before: &State, entry: &Entry, command: &Command) -> Result<(), String> {
        if let Command::ForDocument(call) = command
            && entry.outcome == Outcome::Done
            && !entry.is_refused_call
        {
            self.timers.0 |= bit_of(&call.kind, &call.name);
        }
        for key in &entry.dirty {
            if let Key::Task(key) = key
                && let Some(task) = entry.state.task(*key)
            {
                if before.task(*key).is_none() {
                    self.look_at_new_task(&entry.state, task)?;
                }
                self.daemons.look(before, &entry.state, task)?;
                self.volumes.look(before, &entry.state, task)?;
            }
        }
        Ok(())
    }

    fn look_at_new_task(&mut self, state: &State, task: &TaskRow) -> Result<(), String> {
        let group = &task.group;
        if group.starts_with(SYNC_GROUP)
            && let Some(first) = self.sync_tasks.insert(Arc::clone(group), task.key)
        {
            return Err(format!("a .sync state has started two tasks: {first} and {} for {group}", task.key));
        }
        if is_live_server(task)
            && state.all_tasks().filter(|other| other.group == *group && is_live_server(other)).count() > 1
        {
            return Err(format!("a database has two tasks: {group}"));
        }
        Ok(())
    }

    /// A function has handled this payload.
    pub(crate) fn handled(&mut self, payload: &str) {
        self.handled_events.extend(payload.split(EVENT_MARK).nth(1).map(str::to_owned));
    }
}

/// A chore, such as a dump, may run beside its server. Only the server has a network.
fn is_live_server(task: &TaskRow) -> bool {
    task.started_by.as_deref() == Some(PINNED) && task.launch.network_configuration.is_some() && !task.is_stopped()
}
