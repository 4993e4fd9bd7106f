//! The names of what a project has on this machine: its tools' state, its locks and its images.
//!
//! Two worktrees have the same name, so all of these also carry the tag of their cluster. The tag is the first part of the project's
//! state id. The ids of release 0.4.0 have none, and those projects keep their names.

use std::path::{Path, PathBuf};

use drydock_client::client::{Client, Kind, client_token};
use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_proto::control::{LocalProject, StatusRequest};

/// The folder with the states and locks of all projects.
pub fn projects_folder() -> Result<PathBuf, Failure> {
    Ok(local_cluster::default_path()?.with_file_name("dev"))
}

/// The first digits of the cluster's fingerprint.
pub async fn cluster_tag(client: &Client) -> Result<String, Failure> {
    let fingerprint = client.ask(Kind::Read, StatusRequest {}).await?.fingerprint;
    Ok(fingerprint.chars().filter(char::is_ascii_hexdigit).take(8).collect())
}

/// A state id for a new project in this cluster.
pub async fn new_id(client: &Client) -> Result<String, Failure> {
    Ok(format!("{}-{}", cluster_tag(client).await?, client_token()?))
}

fn tag_of(name: &str) -> Option<&str> {
    name.split_once('-').map(|(tag, _)| tag)
}

/// The path of a file that all commands for this project in this cluster share, even before the cluster has stored the project.
pub fn file(project: &LocalProject, name: &str) -> Result<PathBuf, Failure> {
    let name = tag_of(&project.state_id).map_or_else(|| name.to_owned(), |tag| format!("{tag}-{name}"));
    Ok(projects_folder()?.join(&project.name).join(name))
}

/// The middle part of the names of a project's images.
pub(super) fn image_scope(project: &str, tag: &str) -> String {
    format!("{project}.{tag}")
}

/// The [`image_scope`] of a stored project.
pub fn image_scope_of(project: &LocalProject) -> String {
    tag_of(&project.state_id).map_or_else(|| project.name.clone(), |tag| image_scope(&project.name, tag))
}

/// A missing folder has no entries.
fn entries(folder: &Path) -> impl Iterator<Item = (String, PathBuf)> + use<> {
    let entries = folder.read_dir().into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry.path())))
}

/// The caches beside the projects have a dot in their names.
fn projects() -> Result<impl Iterator<Item = (String, PathBuf)>, Failure> {
    Ok(entries(&projects_folder()?).filter(|(name, _)| !name.contains('.')))
}

/// The names of the projects that release 0.4.0 has deployed. It kept no list of their folders.
pub fn untagged_projects() -> Result<Vec<String>, Failure> {
    let has_state = |folder: &Path| entries(folder).any(|(id, _)| id.chars().all(|digit| digit.is_ascii_hexdigit()));
    Ok(projects()?.filter(|(_, folder)| has_state(folder)).map(|(name, _)| name).collect())
}

/// Removes the states and locks of one cluster's projects.
pub(super) fn remove_all(tag: &str) -> Result<(), Failure> {
    for (name, path) in projects()?.flat_map(|(_, folder)| entries(&folder)) {
        if tag_of(&name) == Some(tag) {
            let removal = if path.is_dir() { std::fs::remove_dir_all(&path) } else { std::fs::remove_file(&path) };
            removal.map_err(Failure::system(format!("can't remove {}", path.display())))?;
        }
    }
    Ok(())
}
