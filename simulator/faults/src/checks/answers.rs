//! What DNS promises: after every entry, a resolver that has got each change answers with the addresses of running tasks and no others.

use std::collections::BTreeSet;
use std::net::IpAddr;

use drydock_discovery::directory::changes;
use drydock_model::status::{DesiredStatus, TaskStatus};
use drydock_resolver::{Client, Directory, Name, Record, RecordType};
use drydock_simulator::Bug;
use drydock_simulator::machine::Entry;
use drydock_state::State;

use crate::names::{NAMESPACE, SERVICE};

/// A resolver's copy of the directory.
#[derive(Debug, Default)]
pub(super) struct Resolver {
    pub(super) bug: Option<Bug>,
    directory: Directory,
}

impl Resolver {
    /// Takes the changes of a new entry, and asks for the service's name.
    ///
    /// # Errors
    /// What is wrong with the response.
    pub(super) fn look(&mut self, before: &State, entry: &Entry) -> Result<(), String> {
        let state = &*entry.state;
        let named =
            state.all_services().find(|row| *row.name == *SERVICE && !row.document.service_registries.is_empty());
        let keeps_removed = self.bug == Some(Bug::DeregistrationLost);
        self.directory
            .update(changes(before, state).into_iter().filter(|(_, entry)| entry.kind.is_some() || !keeps_removed));
        let Some(service) = named else { return Ok(()) };
        let running = state.live_tasks_of(service.key).filter(|task| {
            let runs = (task.last_status, task.desired_status) == (TaskStatus::Running, DesiredStatus::Running);
            runs && state.registry_of(task).is_some()
        });
        let running: BTreeSet<IpAddr> = running.filter_map(|task| task.private_ipv4).map(IpAddr::V4).collect();
        let name = Name::from_ascii(format!("{SERVICE}.{NAMESPACE}.")).map_err(|error| error.to_string())?;
        let seed = usize::try_from(entry.index).unwrap_or_default();
        let records: Vec<Record> = self.directory.resolve(&Client::default(), &name, RecordType::A, seed).records;
        match records.iter().filter_map(|record| record.data.ip_addr()).find(|address| !running.contains(address)) {
            Some(address) => Err(format!("{name} resolves to {address}, which no running task has")),
            None if records.is_empty() && !running.is_empty() => {
                Err(format!("{name} doesn't resolve, although tasks run"))
            }
            None => Ok(()),
        }
    }
}
