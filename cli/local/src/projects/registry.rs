//! The file `projects.json`, which says which cluster each project folder uses. It is beside the clusters' data, because `drydock dev`
//! writes nothing into a project, and because a file in the project would be copied with it.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::output::reminder::Reminder;
use serde::{Deserialize, Serialize};

use super::ports::Ports;
use crate::up::atomic_file;

const FILE_NAME: &str = "projects.json";

/// All of a user's projects.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Registry {
    /// Those with their own clusters, and those that share one.
    pub projects: Vec<Project>,
    /// The [`Marks::network`] of the shared cluster when it was last seen.
    pub shared_network: Option<u8>,
    /// The folders whose own cluster was removed. Repeating `down --volumes` there must not remove the shared cluster.
    #[serde(default)]
    pub(crate) emptied: BTreeSet<PathBuf>,
}

/// A folder in which `drydock dev` has run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Project {
    /// The project's root.
    pub folder: PathBuf,
    identity: Option<Identity>,
    /// The name under which it was last deployed.
    pub name: String,
    /// The name that its files gave it when it was found in another folder. The default name follows the folder, but a stack can't be renamed.
    pub name_after_move: Option<String>,
    /// `None` if it uses the shared cluster, which is that of a plain `drydock up`.
    pub cluster: Option<OwnCluster>,
}

/// The cluster of one project.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OwnCluster {
    /// The name of its data folder.
    pub id: String,
    /// They stay reserved while it is stopped, because stored URLs contain them.
    pub ports: Ports,
    /// Known once it has run.
    pub marks: Option<Marks>,
    /// It runs in Drydock's image although this system could run it, and has its data in a volume.
    #[serde(default)]
    pub uses_image: bool,
    /// The image that the user has named. Otherwise each version of Drydock runs its own.
    pub image: Option<String>,
}

/// What a cluster draws at random in its first start.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Marks {
    /// Part of the names of its projects' images and states.
    pub tag: String,
    /// Its load balancers and gateways listen in 127.31.NETWORK.0/24. Unknown if it has no default VPC.
    pub network: Option<u8>,
}

/// What a folder keeps when it is moved within a file system, and what a copy doesn't get. Inodes alone are reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    inode: u64,
    created: Duration,
}

impl Identity {
    /// `None` also if the file system doesn't record when a folder was created.
    fn of(folder: &Path) -> Option<Self> {
        let metadata = folder.metadata().ok()?;
        let created = metadata.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
        (!created.is_zero()).then(|| Self { inode: metadata.ino(), created })
    }
}

impl Project {
    /// Without `cluster`, the project is in the shared cluster.
    pub fn new(folder: &Path, name: &str, cluster: Option<OwnCluster>) -> Self {
        let identity = Identity::of(folder);
        Self { folder: folder.to_owned(), identity, name: name.to_owned(), name_after_move: None, cluster }
    }

    /// Whether its folder is now beside its old path, as after `mv shop shop-old`.
    fn was_renamed(&self) -> bool {
        let siblings = self.folder.parent().and_then(|parent| parent.read_dir().ok());
        self.identity.is_some()
            && siblings.into_iter().flatten().flatten().any(|sibling| Identity::of(&sibling.path()) == self.identity)
    }

    /// Records where the project is now, and the name that it has there.
    pub fn settle(&mut self, folder: &Path, name: &str) {
        if self.folder != folder {
            self.name_after_move = Some(name.to_owned());
        } else if self.name_after_move.is_none() {
            name.clone_into(&mut self.name);
        }
        folder.clone_into(&mut self.folder);
        self.identity = Identity::of(folder);
    }
}

/// Contains the data folders of the projects' clusters.
pub(super) fn clusters_folder() -> Result<PathBuf, Failure> {
    Ok(local_cluster::default_path()?.with_file_name("projects"))
}

impl OwnCluster {
    /// The cluster's `--data-dir`.
    pub fn data_dir(&self) -> Result<PathBuf, Failure> {
        Ok(clusters_folder()?.join(&self.id))
    }

    /// Whether it runs in a container.
    pub const fn is_in_container(&self) -> bool {
        self.uses_image || !crate::HAS_SERVERS
    }

    /// Whether its next start is its first. Somebody may have deleted its data by hand.
    pub fn is_new(&self) -> Result<bool, Failure> {
        Ok(if self.is_in_container() {
            self.marks.is_none()
        } else {
            super::stored_layout(&self.data_dir()?).is_none()
        })
    }
}

/// The right to change the registry.
pub struct Lock {
    _file: File,
}

impl Registry {
    /// Readers need no lock, because the file is replaced in one step.
    pub fn read() -> Result<Self, Failure> {
        // A service's user may have no home folder, or one that it can't enter.
        let path = local_cluster::default_path().map(|path| path.with_file_name(FILE_NAME));
        let Some(path) = path.ok().filter(|path| path.parent().is_some_and(Path::is_dir)) else {
            return Ok(Self::default());
        };
        match std::fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| {
                let advice = "correct it, or name a cluster with --endpoint or --data-dir";
                Failure::Other(format!("{} is damaged ({error}): {advice}", path.display()))
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(Failure::system(format!("can't read {}", path.display()))(error)),
        }
    }

    /// Waits for other writers. Each holds the lock at most while it starts a cluster, which has timeouts.
    pub fn lock() -> Result<(Self, Lock), Failure> {
        let _reminder = Reminder::start("another project's cluster to start");
        let folder = clusters_folder()?;
        let locking = std::fs::create_dir_all(&folder)
            .and_then(|()| File::create(folder.with_extension("lock")))
            .and_then(|file| file.lock().map(|()| file));
        let file = locking.map_err(Failure::system(format!("can't lock {}", folder.display())))?;
        Ok((Self::read()?, Lock { _file: file }))
    }

    /// Replaces the file. Only the holder of the lock may do that.
    pub fn write(&self, _lock: &Lock) -> Result<(), Failure> {
        let text = serde_json::to_string_pretty(self);
        let text = text.map_err(|error| Failure::Other(format!("the project can't be recorded: {error}")))?;
        atomic_file::replace(&local_cluster::default_path()?.with_file_name(FILE_NAME), &text)
    }

    /// The index of the project of exactly this folder. A fresh clone at a known path continues with that path's cluster.
    pub fn position(&self, folder: &Path) -> Option<usize> {
        let identity = Identity::of(folder);
        // A snapshot of a file system has the identity too, but its original is still in place.
        let is_same = |project: &Project| {
            identity.is_some()
                && project.identity == identity
                && (project.folder == folder || Identity::of(&project.folder) != identity)
        };
        let projects = || self.projects.iter();
        projects()
            .position(is_same)
            .or_else(|| projects().position(|project| project.folder == folder && !project.was_renamed()))
    }

    /// The projects that have their own clusters.
    pub fn own_clusters(&self) -> impl Iterator<Item = (&Project, &OwnCluster)> {
        self.projects.iter().filter_map(|project| Some((project, project.cluster.as_ref()?)))
    }

    /// The projects in the shared cluster.
    pub fn sharers(&self) -> impl Iterator<Item = &Project> {
        self.projects.iter().filter(|project| project.cluster.is_none())
    }

    /// The project whose own cluster has the usual ports.
    pub fn first(&self) -> Option<(&Project, &OwnCluster)> {
        self.own_clusters().find(|(_, cluster)| cluster.ports == Ports::USUAL)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn a_moved_folder_and_a_fresh_clone_are_found_but_a_new_folder_is_not() {
        let home = tempfile::tempdir().unwrap();
        let [first, moved, other] = ["first", "moved", "other"].map(|name| home.path().join(name));
        std::fs::create_dir(&first).unwrap();
        std::fs::create_dir(&other).unwrap();
        let mut registry = Registry { projects: vec![Project::new(&first, "first", None)], ..Registry::default() };
        assert_eq!(registry.position(&other), None);

        std::fs::rename(&first, other.join("away")).unwrap();
        std::fs::create_dir(&first).unwrap();
        assert_eq!(registry.position(&first), Some(0));
        std::fs::rename(other.join("away"), &moved).unwrap();
        assert_eq!(registry.position(&first).is_none(), Identity::of(&moved).is_some());
        assert_eq!(registry.position(&moved), Identity::of(&moved).map(|_| 0));

        for _ in 0..2 {
            let project = &mut registry.projects[0];
            project.settle(&moved, "moved");
            assert_eq!((project.name.as_str(), project.name_after_move.as_deref()), ("first", Some("moved")));
        }
        assert_eq!((registry.position(&first), registry.position(&moved)), (None, Some(0)));
    }
}
