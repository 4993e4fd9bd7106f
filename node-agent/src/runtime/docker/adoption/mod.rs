//! Moves the files that earlier releases left outside the agent's volume into that volume.
//!
//! In a container, those releases gave Docker their own paths. A database, a snapshot or a file system therefore has an empty folder in
//! the volume, and its files at the same path on the engine's machine. The agent can't see these files, so a container that mounts both
//! places moves them (`mover.rs`). A folder that a task still uses stays outside, for new tasks too, until no container uses it.

mod ledger;
mod mover;

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use bollard::models::{ContainerSummary, ContainerSummaryStateEnum as State, HostConfig};
use bollard::query_parameters::{CreateContainerOptions, ListContainersOptionsBuilder, WaitContainerOptions};
use drydock_engine::RuntimeError;
use futures_util::StreamExt as _;
use ledger::Ledger;
pub use mover::run;

use super::own_container::OwnContainer;
use super::{DockerRuntime, LABEL_TASK, connection, error, machine_fault};

/// Where the mover's container has the folder of the engine's machine.
const OUTSIDE: &str = "/drydock-outside";

/// The folders whose files must stay outside for now. No agent moves them while this value exists.
#[derive(Debug, Default)]
pub(super) struct Postponed {
    pub(super) folders: Vec<PathBuf>,
    locks: Vec<File>,
}

/// The folders that have a subfolder for each database, snapshot or file system.
pub(super) fn roots(runtime: &DockerRuntime) -> Vec<PathBuf> {
    let folders = runtime.settings.volumes_folder.iter().chain(&runtime.settings.efs_folder);
    let roots: BTreeSet<PathBuf> = folders.filter_map(|folder| std::path::absolute(folder).ok()).collect();
    roots.into_iter().collect()
}

/// Whether a subfolder of a root may have files that the agent can't see yet.
pub(crate) fn is_unfinished(root: &Path, name: &str) -> bool {
    Ledger::of(root).work_folder(name).exists()
}

/// Adopts every folder that isn't in use. This must run before anything else writes to the roots.
pub(super) async fn at_start(runtime: &DockerRuntime) {
    for root in roots(runtime) {
        if let Err(error) = settle(runtime, &[root]).await {
            tracing::error!(%error, "tasks that need these files fail until the files can be moved");
        }
    }
}

/// Adopts the folders that a container with these bind sources would see.
pub(super) async fn settle(runtime: &DockerRuntime, sources: &[PathBuf]) -> Result<Postponed, RuntimeError> {
    let mut postponed = Postponed::default();
    let Some(container) = &runtime.container else { return Ok(postponed) };
    for root in roots(runtime) {
        let is_needed = sources.iter().any(|source| source.starts_with(&root));
        if !is_needed || container.outside(&root).is_none_or(|outside| outside == root) {
            continue;
        }
        let ledger = Ledger::of(&root);
        let failure = |cause: io::Error| not_adopted(&root, &cause);
        let unfinished = || -> io::Result<Vec<String>> {
            let mut names = ledger.unfinished()?;
            names.retain(|name| sources.iter().any(|source| *source == root || source.starts_with(root.join(name))));
            Ok(names)
        };
        if ledger.exists() && unfinished().map_err(failure)?.is_empty() {
            continue;
        }
        // The agents of `drydock up` share the folder for EFS.
        let shared = ledger.clone();
        let opened = tokio::task::spawn_blocking(move || shared.open()).await;
        postponed.locks.push(opened.map_err(io::Error::other).flatten().map_err(failure)?);

        let in_use = sources_in_use(runtime).await?;
        let mut idle = Vec::new();
        for name in unfinished().map_err(failure)? {
            let folder = root.join(&name);
            if in_use.iter().any(|source| source.starts_with(&folder)) {
                tracing::warn!(folder = %folder.display(), "files stay outside the agent's volume while tasks use them");
                postponed.folders.push(folder);
            } else {
                idle.push(name);
            }
        }
        if !idle.is_empty() {
            tracing::info!(root = %root.display(), folders = ?idle, "files are moved into the agent's volume");
            run_mover(runtime, container, &root, &idle).await?;
            idle.iter().try_for_each(|name| ledger.result(name)).map_err(failure)?;
        }
    }
    Ok(postponed)
}

fn not_adopted(root: &Path, cause: &io::Error) -> RuntimeError {
    let root = root.display();
    machine_fault(format!("the files in {root} on Docker's machine can't be moved into the agent's volume: {cause}"))
}

/// The paths that containers mount. A container that has exited counts while its task lives, because it may be restarted.
async fn sources_in_use(runtime: &DockerRuntime) -> Result<Vec<PathBuf>, RuntimeError> {
    let options = ListContainersOptionsBuilder::default().all(true).build();
    let containers = connection::list(&runtime.docker, options).await.map_err(|cause| error(&cause))?;
    let owner = |container: &ContainerSummary| {
        container.labels.as_ref().and_then(|labels| labels.get(LABEL_TASK)).or(container.id.as_ref()).cloned()
    };
    let alive = containers.iter().filter(|container| !matches!(container.state, Some(State::EXITED | State::DEAD)));
    let owners: BTreeSet<_> = alive.map(owner).collect();
    let users = containers.into_iter().filter(|container| owners.contains(&owner(container)));
    let mounts = users.filter_map(|container| container.mounts).flatten();
    Ok(mounts.filter_map(|mount| mount.source).map(PathBuf::from).collect())
}

/// Returns when the mover has ended. If the caller is cancelled, the mover continues, and the next mover waits for it.
async fn run_mover(
    runtime: &DockerRuntime,
    container: &OwnContainer,
    root: &Path,
    names: &[String],
) -> Result<(), RuntimeError> {
    let program = std::env::current_exe().map_err(|cause| not_adopted(root, &cause))?.display().to_string();
    let root = root.display().to_string();
    let mut command = [program.as_str(), "adopt-folders", "--", OUTSIDE, &root].map(str::to_owned).to_vec();
    command.extend_from_slice(names);
    let host = HostConfig {
        binds: Some(vec![format!("{root}:{OUTSIDE}")]),
        network_mode: Some("none".to_owned()),
        security_opt: Some(vec!["label=disable".to_owned()]),
        auto_remove: Some(true),
        ..Default::default()
    };
    let mut body = container.sibling(command, host);
    body.user = Some("0".to_owned());
    let docker = &runtime.docker;
    let created = docker.create_container(None::<CreateContainerOptions>, body).await.map_err(|cause| error(&cause))?;
    docker.start_container(&created.id, None).await.map_err(|cause| error(&cause))?;
    // The ledger has the result, because Docker may have removed the container already.
    let mut ending = std::pin::pin!(docker.wait_container(&created.id, None::<WaitContainerOptions>));
    drop(ending.next().await);
    Ok(())
}
