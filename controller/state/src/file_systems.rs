//! Where the data of EFS file systems is. A file system is a directory in an agent's folder, which other agents may or may not share.
//!
//! Container instances carry this knowledge as attributes ([`EFS_FOLDER`], [`EFS_DATA`]). Controllers of every release therefore store
//! what agents report, and DeleteAttributes gives up the data of a machine that is gone.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::placement::EFS_DATA;
use drydock_model::status::{InstanceStatus, TaskDefinitionStatus};
use drydock_proto::control::SplitFileSystem;

use crate::key::InstanceKey;
use crate::row::InstanceRow;
use crate::tables::State;

/// The reason why an instance can't run a task whose data is elsewhere. ECS has no such reason.
pub const OUT_OF_REACH: &str = "EFS";

/// A file system, and where its data is.
#[derive(Debug, Clone)]
pub struct FileSystem {
    /// Such as `fs-0123`.
    pub id: Arc<str>,
    /// The ids of the folders that have data. A new file system has none, and a split file system has several.
    folders: BTreeSet<Arc<str>>,
}

impl FileSystem {
    /// Whether no folder has data yet, so that the first task decides where the data will be.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.folders.is_empty()
    }

    /// Whether a task on this instance finds the data.
    #[must_use]
    pub fn is_in_reach_of(&self, instance: &InstanceRow) -> bool {
        self.is_new()
            || match instance.efs_folder() {
                Some(folder) => self.folders.contains(&folder),
                // An agent that has gone back to an earlier release keeps the data that it had.
                None => instance.attribute(&attribute_of(&self.id)).is_some(),
            }
    }
}

/// The name of the attribute that says where a file system's data is.
pub(crate) fn attribute_of(file_system: &str) -> String {
    format!("{EFS_DATA}{file_system}")
}

impl State {
    /// Looks up where a file system's data is. Agents name directories by the id alone, so regions and clusters don't matter.
    #[must_use]
    pub fn file_system(&self, id: &str) -> FileSystem {
        let attribute = attribute_of(id);
        let mut folders = BTreeSet::new();
        for fleet in self.index.fleets.values() {
            let values = fleet.values_from(&attribute).take_while(|(name, _)| **name == *attribute);
            folders.extend(values.map(|(_, folder)| Arc::clone(folder)));
        }
        FileSystem { id: id.into(), folders }
    }

    /// The ids of the existing file systems whose data no other registered instance can reach.
    #[must_use]
    pub fn file_systems_only_on(&self, instance: InstanceKey) -> Vec<String> {
        self.file_systems_only_among(&[instance])
    }

    /// Like [`Self::file_systems_only_on`], for instances that leave together.
    #[must_use]
    pub fn file_systems_only_among(&self, instances: &[InstanceKey]) -> Vec<String> {
        let mut stranded = BTreeSet::new();
        for (id, folder) in instances.iter().filter_map(|key| self.instance(*key)).flat_map(|row| row.efs_data()) {
            if self.instances_with_folder(folder).all(|row| instances.contains(&row.key)) && self.can_be_mounted(id) {
                stranded.insert(id.to_owned());
            }
        }
        stranded.into_iter().collect()
    }

    /// A sentence that says where a file system's data is, and how a task can get to it.
    #[must_use]
    pub fn whereabouts(&self, id: &str) -> String {
        let holders = self.holders(&self.file_system(id));
        let places: Vec<String> = holders.into_iter().map(|holder| place(holder, id)).collect();
        let places = if places.is_empty() { "the machine of its first task".to_owned() } else { places.join(" and ") };
        format!("The data of EFS file system {id} is on {places}, and tasks run only where that docker.efs_folder is")
    }

    /// Describes a file system if its data is in several folders.
    pub(crate) fn split_of(&self, id: &str) -> Option<SplitFileSystem> {
        let file_system = self.file_system(id);
        if file_system.folders.len() < 2 {
            return None;
        }
        let holders = self.holders(&file_system);
        let cluster = self.cluster(holders.first()?.key.cluster)?;
        Some(SplitFileSystem {
            file_system_id: id.to_owned(),
            places: holders.into_iter().map(|holder| place(holder, id)).collect(),
            region: self.region_of(cluster.id).to_owned(),
            cluster: cluster.name.to_string(),
        })
    }

    /// All existing file systems whose data is in several folders.
    #[must_use]
    pub fn split_file_systems(&self) -> Vec<SplitFileSystem> {
        let mut ids = BTreeSet::new();
        for fleet in self.index.fleets.values() {
            ids.extend(fleet.values_from(EFS_DATA).map_while(|(name, _)| name.strip_prefix(EFS_DATA)));
        }
        let splits = ids.into_iter().filter_map(|id| self.split_of(id));
        splits.filter(|split| self.can_be_mounted(&split.file_system_id)).collect()
    }

    /// The registered instances that have a folder.
    pub(crate) fn instances_with_folder(&self, folder: &str) -> impl Iterator<Item = &Arc<InstanceRow>> {
        let registered = self.all_instances().filter(|row| row.status != InstanceStatus::Inactive);
        registered.filter(move |row| row.efs_folder().as_deref() == Some(folder))
    }

    /// For each folder with data, an instance that has the attribute for that data.
    fn holders(&self, file_system: &FileSystem) -> Vec<&InstanceRow> {
        let attribute = attribute_of(&file_system.id);
        let holder = |folder| self.all_instances().find(|row| row.attribute(&attribute) == Some(folder));
        file_system.folders.iter().filter_map(holder).map(|row| &**row).collect()
    }

    /// Deleting a file system leaves its files. A task definition can also name an id that EFS's API has never heard of.
    fn can_be_mounted(&self, id: &str) -> bool {
        let mut definitions = self.definitions.iter().filter(|row| row.status == TaskDefinitionStatus::Active);
        self.ask(|service| service.has_file_system(self, id)) == Some(true)
            || definitions.any(|row| row.file_system_ids().any(|mounted| mounted == id))
    }
}

/// Names an instance that has a file system's data, with the reason if no task can start there.
fn place(holder: &InstanceRow, file_system: &str) -> String {
    let name = holder.attribute("drydock.name").map_or("an instance", |name| &**name);
    let obstacle = match holder.status {
        InstanceStatus::Inactive => ", deregistered",
        _ if !holder.agent_connected => ", disconnected",
        InstanceStatus::Draining => ", draining",
        _ if holder.efs_folder().as_ref() != holder.attribute(&attribute_of(file_system)) => ", in its former folder",
        _ => "",
    };
    format!("{name} ({}{obstacle})", holder.key)
}
