//! Tells the controllers which folder an agent has for EFS, and which file systems have files there. The folder's id is in a marker file
//! inside the folder, so agents report the same id if they really share the folder. Writes nothing but that marker.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use drydock_model::placement::{EFS_DATA, EFS_FOLDER, EFS_PARTIAL};
use drydock_proto::ecs::Attribute;
use tokio::sync::Mutex;
use walkdir::WalkDir;

use crate::attributes::attribute;
use crate::identity::random_hex;
use crate::runtime::docker::adoption;

const MARKER_DIRECTORY: &str = ".drydock";
const MARKER_FILE: &str = "id";
/// Characters of a folder's id. A longer marker is damaged.
const ID_CHARS_MAX: usize = 128;
/// File systems in a report, because controllers take 256 attributes in all. The report is then partial, with the newest file systems.
const FILE_SYSTEMS_MAX: usize = 100;
/// Directories of a file system that are searched for a file. A file system with more directories counts as having data.
const DIRECTORIES_MAX: usize = 64;
/// The wait for the folder, which delays a new session. After that, the report is partial and empty.
const LISTING_TIME_MAX: Duration = Duration::from_secs(3);

/// The folder `docker.efs_folder`.
#[derive(Debug, Clone)]
pub(crate) enum EfsFolder {
    /// The lock keeps a file system that hangs from taking another thread for each session.
    Seen(Arc<Mutex<PathBuf>>),
    /// Only the engine sees the files. A marker would be in another folder, which may not last.
    Unseen,
}

impl EfsFolder {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self::Seen(Arc::new(Mutex::new(path)))
    }

    /// The attributes that describe the folder now.
    pub(crate) async fn attributes(self) -> Vec<Attribute> {
        let Self::Seen(folder) = self else { return vec![attribute(EFS_PARTIAL, None)] };
        let listing = async {
            let path = folder.lock_owned().await;
            tokio::task::spawn_blocking(move || list(&path)).await.map_err(io::Error::other)?
        };
        let result = tokio::time::timeout(LISTING_TIME_MAX, listing).await.unwrap_or_else(|late| Err(late.into()));
        result.unwrap_or_else(|error| {
            tracing::warn!(%error, "docker.efs_folder can't be marked or listed, so it may not count as shared");
            vec![attribute(EFS_PARTIAL, None)]
        })
    }
}

fn list(folder: &Path) -> io::Result<Vec<Attribute>> {
    let id = identify(folder)?;
    let mut directories = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        if !name.starts_with('.') && name != "lost+found" && entry.file_type()?.is_dir() {
            directories.push((entry.metadata()?.modified()?, name));
        }
    }
    directories.sort();
    let newest_first = directories.into_iter().rev().map(|(_, name)| name);
    let mut filled = newest_first.filter(|name| adoption::is_unfinished(folder, name) || has_data(&folder.join(name)));
    let mut attributes = vec![attribute(EFS_FOLDER, Some(&id))];
    for name in filled.by_ref().take(FILE_SYSTEMS_MAX) {
        attributes.push(attribute(&format!("{EFS_DATA}{name}"), Some(&id)));
    }
    attributes.extend(filled.next().map(|_| attribute(EFS_PARTIAL, None)));
    Ok(attributes)
}

/// Reads the folder's id, after giving the folder an id if necessary.
fn identify(folder: &Path) -> io::Result<String> {
    let marker = folder.join(MARKER_DIRECTORY).join(MARKER_FILE);
    if !marker.try_exists()? {
        let id = random_hex().map_err(|error| io::Error::other(error.to_string()))?;
        let draft = folder.join(format!("{MARKER_DIRECTORY}-{id}"));
        fs::create_dir_all(&draft)?;
        // Agents may start together. A directory can't be renamed over a directory with a file, so exactly one agent wins.
        let marked = fs::write(draft.join(MARKER_FILE), id)
            .and_then(|()| fs::File::open(draft.join(MARKER_FILE))?.sync_all())
            .and_then(|()| fs::rename(&draft, folder.join(MARKER_DIRECTORY)));
        if let Err(error) = marked {
            fs::remove_dir_all(&draft)?;
            if !marker.try_exists()? {
                return Err(error);
            }
        }
    }
    let id = fs::read_to_string(&marker)?.trim().to_owned();
    if id.is_empty() || id.len() > ID_CHARS_MAX {
        return Err(io::Error::other(format!("{} is damaged", marker.display())));
    }
    Ok(id)
}

/// Empty directories are no data, because every mount creates its root directory.
fn has_data(file_system: &Path) -> bool {
    let mut entries = WalkDir::new(file_system).min_depth(1).into_iter().enumerate();
    // A container can make a directory that the agent may not read.
    entries.any(|(index, entry)| index == DIRECTORIES_MAX || !entry.is_ok_and(|entry| entry.file_type().is_dir()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn agents_that_start_together_agree_on_the_id_of_their_folder() {
        let folder = tempfile::tempdir().unwrap();
        let ids = std::thread::scope(|scope| {
            let agents = [(); 8].map(|()| scope.spawn(|| identify(folder.path()).unwrap()));
            agents.map(|agent| agent.join().unwrap())
        });
        assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        assert_ne!(identify(&folder.path().join("other")).unwrap(), ids[0]);
    }

    #[tokio::test]
    async fn a_report_names_the_file_systems_with_files_or_says_that_it_is_partial() {
        let folder = tempfile::tempdir().unwrap();
        let report = async || -> Vec<String> {
            let attributes = EfsFolder::new(folder.path().to_owned()).attributes().await;
            attributes.into_iter().filter_map(|attribute| attribute.name).collect()
        };
        let fill = |number: usize| {
            let directory = folder.path().join(format!("fs-{number}/root"));
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join("file"), "").unwrap();
        };
        identify(folder.path()).unwrap();
        fs::create_dir_all(folder.path().join("fs-empty/root")).unwrap();
        fill(0);
        assert_eq!(report().await, [EFS_FOLDER, "drydock.efs/fs-0"]);
        (1..=FILE_SYSTEMS_MAX).for_each(fill);
        assert_eq!(report().await[FILE_SYSTEMS_MAX + 1..], [EFS_PARTIAL]);
        fs::write(folder.path().join(".drydock/id"), "").unwrap();
        assert_eq!(report().await, [EFS_PARTIAL]);
    }
}
