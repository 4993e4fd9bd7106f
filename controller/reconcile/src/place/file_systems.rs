//! Keeps tasks with the data of their EFS file systems, including the file systems whose first task the same step has placed.

use std::sync::Arc;

use drydock_state::row::InstanceRow;

use super::ask::Ask;
use super::explain::Fault;
use super::fleet::Fleet;

impl Fleet<'_> {
    /// The id of a file system whose data the task wouldn't find on this instance.
    pub(super) fn file_system_out_of_reach<'f>(&self, ask: &'f Ask<'_>, host: &InstanceRow) -> Option<&'f str> {
        let distant = ask.file_systems.iter().find(|file_system| match self.new_data.get(&file_system.id) {
            Some(folder) => host.efs_folder().as_ref() != Some(folder),
            None => !file_system.is_in_reach_of(host),
        });
        distant.map(|file_system| &*file_system.id)
    }

    /// Notes that the task's new file systems get their data on this instance, as `apply` will.
    pub(super) fn settle_file_systems(&mut self, ask: &Ask<'_>, host: &InstanceRow) {
        for file_system in ask.file_systems.iter().filter(|file_system| file_system.is_new()) {
            self.new_data.extend(host.efs_folder().map(|folder| (Arc::clone(&file_system.id), folder)));
        }
    }

    /// Says where the data is, if that rules an instance out.
    pub(crate) fn data_fault(&self, ask: &Ask<'_>, instance: u128) -> Option<Box<Fault>> {
        let id = self.file_system_out_of_reach(ask, self.row(instance)?)?;
        Some(Box::new(Fault::Data(self.view.whereabouts(id).into())))
    }
}
