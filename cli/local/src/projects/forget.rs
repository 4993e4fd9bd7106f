//! Removes what `drydock dev` keeps outside a cluster, once the cluster's data is gone.

use std::path::Path;

use drydock_client::failure::Failure;
use drydock_node_agent::runtime::docker::user;

use super::state;
use crate::projects::built_images;
use crate::projects::registry::{OwnCluster, Registry};

/// Removes the tools' states and the images, and frees the ports.
pub(crate) async fn own_cluster(cluster: &OwnCluster) -> Result<(), Failure> {
    if let Some(marks) = &cluster.marks {
        state::remove_all(&marks.tag)?;
        // A cluster of simulated containers needs no engine.
        if let Ok(docker) = user::engine().await {
            built_images::remove_others(&docker, &state::image_scope("*", &marks.tag), &[]).await?;
        }
    }
    let (mut registry, lock) = Registry::lock()?;
    let owners =
        registry.projects.extract_if(.., |project| project.cluster.as_ref().is_some_and(|own| own.id == cluster.id));
    registry.emptied.extend(owners.map(|project| project.folder));
    registry.emptied.retain(|folder| folder.exists());
    registry.write(&lock)
}

/// Lets all projects of the shared cluster get their own clusters.
pub(crate) fn sharers() -> Result<(), Failure> {
    release(|_| true)
}

/// The same for one project, if it is in the shared cluster.
pub fn sharer(folder: &Path) -> Result<(), Failure> {
    release(|other| other == folder)
}

fn release(is_meant: impl Fn(&Path) -> bool) -> Result<(), Failure> {
    if !Registry::read()?.sharers().any(|project| is_meant(&project.folder)) {
        return Ok(());
    }
    let (mut registry, lock) = Registry::lock()?;
    registry.projects.retain(|project| project.cluster.is_some() || !is_meant(&project.folder));
    registry.write(&lock)
}
