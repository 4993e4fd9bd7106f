//! Keeps the attributes up to date that say where the data of EFS file systems is ([`crate::file_systems`]).

use std::sync::Arc;

use drydock_model::placement::{EFS_DATA, EFS_FOLDER, EFS_PARTIAL};

use super::Apply;
use crate::command::SCHEMA_KEPT_DATA;
use crate::file_systems::attribute_of;
use crate::key::DefinitionKey;
use crate::row::{InstanceInfo, InstanceRow};

impl Apply<'_> {
    /// The id of a file system whose data a task on this instance wouldn't find. Another task may have settled where the data is since
    /// the leader placed this task.
    pub(super) fn file_system_out_of_reach(&self, definition: &DefinitionKey, host: &InstanceRow) -> Option<&str> {
        if self.schema < SCHEMA_KEPT_DATA {
            return None;
        }
        self.state.definition(definition)?.file_system_ids().find(|id| !self.state.file_system(id).is_in_reach_of(host))
    }

    /// Notes that the new file systems of a task get their data in its host's folder.
    pub(super) fn settle_file_systems(&self, definition: &DefinitionKey, host: &mut InstanceRow) {
        if self.schema < SCHEMA_KEPT_DATA {
            return;
        }
        for id in self.state.definition(definition).into_iter().flat_map(|row| row.file_system_ids()) {
            if let Some(folder) = host.efs_folder().filter(|_| self.state.file_system(id).is_new()) {
                note_data(Arc::make_mut(&mut host.info), id, &folder);
            }
        }
    }

    /// Adds the known data that an agent's new report doesn't disprove.
    pub(super) fn with_known_data(&self, known: &InstanceRow, mut reported: InstanceInfo) -> InstanceInfo {
        if self.schema < SCHEMA_KEPT_DATA {
            return reported;
        }
        let is_partial = reported.attributes.contains_key(EFS_PARTIAL);
        if let Some(folder) = known.attribute(EFS_FOLDER).filter(|_| is_partial) {
            reported.attributes.entry(EFS_FOLDER.into()).or_insert_with(|| Some(Arc::clone(folder)));
        }
        let listed_folder = reported.attributes.get(EFS_FOLDER).filter(|_| !is_partial).cloned().flatten();
        for (id, folder) in known.efs_data() {
            if reported.attributes.contains_key(attribute_of(id).as_str()) {
                continue;
            }
            // Another folder may be the empty mount point of a disk that is missing. A task may not have written its first file yet.
            if listed_folder.as_ref() != Some(folder) || self.is_mounted_from(id, folder) {
                note_data(&mut reported, id, folder);
            }
        }
        reported
    }

    fn is_mounted_from(&self, id: &str, folder: &str) -> bool {
        let tasks = self.state.instances_with_folder(folder).flat_map(|row| self.state.live_tasks_on(row.key));
        let mut definitions = tasks.filter_map(|task| self.state.definition(&task.definition));
        definitions.any(|row| row.file_system_ids().any(|mounted| mounted == id))
    }

    /// Passes the data of an instance that is deregistered to an instance with the same folder. All other data is given up.
    pub(super) fn hand_over_data(&mut self, leaving: &mut InstanceRow) {
        if self.schema < SCHEMA_KEPT_DATA {
            return;
        }
        for (id, folder) in leaving.efs_data() {
            let heir = self.state.instances_with_folder(folder).find(|row| row.key != leaving.key).cloned();
            if let Some(mut heir) = heir.map(Arc::unwrap_or_clone) {
                note_data(Arc::make_mut(&mut heir.info), id, folder);
                self.state.put_instance(heir);
            }
        }
        Arc::make_mut(&mut leaving.info).attributes.retain(|name, _| !name.starts_with(EFS_DATA));
    }
}

fn note_data(info: &mut InstanceInfo, file_system: &str, folder: &Arc<str>) {
    info.attributes.insert(attribute_of(file_system).into(), Some(Arc::clone(folder)));
}
