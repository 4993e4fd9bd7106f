//! What agents that were killed left in Docker: found by their labels and removed, and nothing else. An agent that ends by
//! itself leaves nothing of what it was told to stop.
//!
//! Whose something is says the label `drydock.instance`. That its agent is dead is known in two ways: its data folder isn't
//! held by anybody, or it isn't there any more, which the label `drydock.folder` tells on the machine that it names.

use std::collections::{BTreeSet, HashMap};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{ContainerSummary, Volume};
use bollard::query_parameters::{
    ListContainersOptionsBuilder, ListVolumesOptionsBuilder, RemoveContainerOptionsBuilder, WaitContainerOptionsBuilder,
};
use drydock_engine::PAUSE_CONTAINER;
use futures_util::{StreamExt as _, stream};

use crate::error::AgentError;
use crate::identity::DataDir;
use crate::runtime::docker::complaints::Complaint;
use crate::runtime::docker::ebs::LABEL_KEPT;
use crate::runtime::docker::own_container::OwnContainer;
use crate::runtime::docker::{
    LABEL_CONTAINER, LABEL_FOLDER, LABEL_INSTANCE, cgroup, connection, gone_is_fine, own_container, volume, vpc,
};

/// Set in the inner container of `drydock up`, whose tasks never outlive it on purpose.
pub const INNER_VARIABLE: &str = "DRYDOCK_INNER";
/// What precedes the id of such a container in [`LABEL_FOLDER`].
const INNER_PREFIX: &str = "inner-";
/// Containers that are removed at a time.
const REMOVALS_MAX: usize = 8;

/// What there was, by name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Removed {
    /// Containers.
    pub containers: Vec<String>,
    /// Networks that nobody uses any more.
    pub networks: Vec<String>,
    /// Volumes, with what was in them.
    pub volumes: Vec<String>,
}

/// Agents that don't run, and can't start as long as this is kept.
struct Dead {
    _held: Vec<DataDir>,
    instances: BTreeSet<String>,
}

impl Dead {
    /// # Errors
    /// One of the folders is in use by an agent that runs.
    fn of(folders: &[PathBuf]) -> Result<Self, AgentError> {
        let (mut held, mut instances) = (Vec::new(), BTreeSet::new());
        for folder in folders {
            let data = DataDir::open(folder)?;
            instances.extend(data.known_identity()?.map(|identity| identity.instance_token));
            held.push(data);
        }
        Ok(Self { _held: held, instances })
    }

    fn had(&self, labels: &HashMap<String, String>) -> bool {
        labels.get(LABEL_INSTANCE).is_some_and(|instance| self.instances.contains(instance))
    }
}

/// Whether an agent runs on this data folder.
#[must_use]
pub fn is_in_use(folder: &Path) -> bool {
    matches!(DataDir::open(folder), Err(AgentError::InUse(_)))
}

/// Removes the containers alone that the agents of these data folders left, and gives their names: what is in volumes stays for the
/// next start.
///
/// # Errors
/// As [`remove`].
pub async fn remove_containers(docker: &Docker, folders: &[PathBuf]) -> Result<Vec<String>, AgentError> {
    let dead = Dead::of(folders)?;
    let removed = containers(docker, &|labels| dead.had(labels)).await?;
    if !removed.is_empty() {
        vpc::leave(docker).await;
        cgroup::leave(docker).await;
    }
    Ok(removed)
}

/// Removes what the agents of these data folders left, and what agents left whose folder is gone. Kept EBS volumes stay.
///
/// # Errors
/// One of the folders is in use by an agent that runs, or Docker refuses.
pub async fn remove(docker: &Docker, folders: &[PathBuf]) -> Result<Removed, AgentError> {
    let dead = Dead::of(folders)?;
    let volumes = list_volumes(docker).await?;
    let here = machine();
    // Listed first, so that a cluster that starts meanwhile isn't taken for one that has ended.
    let ended = ended_inner_containers(docker).await?;
    let is_left = |labels: &HashMap<String, String>| {
        let folder = labels.get(LABEL_FOLDER).and_then(|place| place.split_once(':'));
        let vanished = folder.is_some_and(|(machine, folder)| machine == here && is_gone(Path::new(folder)));
        vanished || dead.had(labels) || inner_container(labels).is_some_and(|id| ended.contains(id))
    };
    let mut removed = Removed { containers: containers(docker, &is_left).await?, ..Removed::default() };
    removed.networks = vpc::leave(docker).await;
    cgroup::leave(docker).await;
    removed.volumes =
        remove_volumes(docker, volumes, &|labels| is_left(labels) && !labels.contains_key(LABEL_KEPT)).await?;
    Ok(removed)
}

/// Removes the volumes that the tasks of these agents left, for agents that will never start again. Kept EBS volumes stay. The containers
/// must be removed first.
///
/// # Errors
/// As [`remove`].
pub async fn remove_task_volumes(docker: &Docker, folders: &[PathBuf]) -> Result<Vec<String>, AgentError> {
    let dead = Dead::of(folders)?;
    let volumes = list_volumes(docker).await?;
    remove_volumes(docker, volumes, &|labels| dead.had(labels) && !labels.contains_key(LABEL_KEPT)).await
}

/// Removes the kept EBS volumes of the cluster in the folder `data`, and returns their names. `folders` are those of its present agents.
/// The volumes of its former agents go too, even if `data` is gone. The containers must be removed first.
///
/// # Errors
/// As [`remove`].
pub async fn remove_kept_volumes(docker: &Docker, data: &Path, folders: &[PathBuf]) -> Result<Vec<String>, AgentError> {
    let dead = Dead::of(folders)?;
    let container = OwnContainer::find(docker).await.map_err(|error| refused(&error))?;
    let own_home = home(container.as_ref(), &std::path::absolute(data).map_err(AgentError::disk(data))?);
    let is_own = |labels: &HashMap<String, String>| {
        labels.get(LABEL_KEPT).is_some_and(|home| *home == own_home || dead.had(labels))
    };
    remove_volumes(docker, list_volumes(docker).await?, &is_own).await
}

/// Names the folder that contains the data folders of a cluster's agents. A kept volume belongs to this folder, because it outlives an
/// agent whose instance is terminated. Clusters in containers all have the same path, so the engine's path tells them apart.
pub(crate) fn home(container: Option<&OwnContainer>, folder: &Path) -> String {
    let engines_path = container.and_then(|container| container.outside(folder));
    engines_path.map_or_else(|| place(folder), |path| path.display().to_string())
}

async fn list_volumes(docker: &Docker) -> Result<Vec<Volume>, AgentError> {
    let options = ListVolumesOptionsBuilder::default().filters(&mine()).build();
    Ok(docker.list_volumes(Some(options)).await.map_err(|error| refused(&error))?.volumes.unwrap_or_default())
}

/// Removes volumes by their labels, and returns their names.
async fn remove_volumes(
    docker: &Docker,
    mut volumes: Vec<Volume>,
    is_left: &(dyn Fn(&HashMap<String, String>) -> bool + Sync),
) -> Result<Vec<String>, AgentError> {
    volumes.retain(|volume| is_left(&volume.labels));
    let names: Vec<String> = volumes.into_iter().map(|volume| volume.name).collect();
    for name in &names {
        volume::remove_one(docker, name).await.map_err(failed(name))?;
    }
    Ok(names)
}

fn inner_container(labels: &HashMap<String, String>) -> Option<&str> {
    Some(labels.get(LABEL_FOLDER)?.strip_prefix(INNER_PREFIX)?.split_once(':')?.0).filter(|id| !id.contains('/'))
}

/// The inner containers that have left tasks, and no longer exist.
async fn ended_inner_containers(docker: &Docker) -> Result<BTreeSet<String>, AgentError> {
    let options = ListContainersOptionsBuilder::default().all(true).build();
    let containers = connection::list(docker, options).await.map_err(|error| refused(&error))?;
    let existing: BTreeSet<&str> = containers.iter().filter_map(|container| container.id.as_deref()).collect();
    let owners = containers.iter().filter_map(|container| inner_container(container.labels.as_ref()?));
    Ok(owners.filter(|id| !existing.contains(id)).map(str::to_owned).collect())
}

/// What agents label.
fn mine() -> HashMap<String, Vec<String>> {
    HashMap::from([("label".to_owned(), vec![LABEL_INSTANCE.to_owned()])])
}

fn refused(error: &Error) -> AgentError {
    AgentError::Docker(error.to_string())
}

/// Removes containers by their labels; gives their names.
async fn containers(
    docker: &Docker,
    is_left: &(dyn Fn(&HashMap<String, String>) -> bool + Sync),
) -> Result<Vec<String>, AgentError> {
    let options = ListContainersOptionsBuilder::default().all(true).filters(&mine()).build();
    let mut containers = connection::list(docker, options).await.map_err(|error| refused(&error))?;
    // Podman removes nobody whose namespaces others are in.
    let is_pause =
        |labels: &HashMap<String, String>| labels.get(LABEL_CONTAINER).is_some_and(|name| name == PAUSE_CONTAINER);
    containers.retain(|container| container.labels.as_ref().is_some_and(is_left));
    let (pauses, others): (Vec<_>, Vec<_>) =
        containers.into_iter().partition(|container| container.labels.as_ref().is_some_and(is_pause));
    let mut removed = Vec::new();
    for group in [others, pauses] {
        let mut removals =
            stream::iter(group).map(|container| remove_container(docker, container)).buffered(REMOVALS_MAX);
        while let Some(name) = removals.next().await {
            removed.push(name?);
        }
    }
    Ok(removed)
}

async fn remove_container(docker: &Docker, container: ContainerSummary) -> Result<String, AgentError> {
    let id = container.id.unwrap_or_default();
    // Links give it others, behind the name of the container that has them.
    let is_own = |name: &String| !name.trim_start_matches('/').contains('/');
    let name = container.names.unwrap_or_default().into_iter().find(is_own).unwrap_or_else(|| id.clone());
    let options = RemoveContainerOptionsBuilder::default().force(true).v(true).build();
    match docker.remove_container(&id, Some(options)).await {
        // Docker is still carrying out the killed agent's request.
        Err(Error::DockerResponseServerError { status_code: 409, message })
            if Complaint::RemovalUnderWay.is_in(&message) =>
        {
            let options = WaitContainerOptionsBuilder::default().condition("removed").build();
            docker.wait_container(&id, Some(options)).next().await;
        }
        outcome => gone_is_fine(outcome).map_err(failed(&name))?,
    }
    Ok(name.trim_start_matches('/').to_owned())
}

fn failed(name: &str) -> impl FnOnce(drydock_engine::RuntimeError) -> AgentError {
    move |error| AgentError::Docker(format!("{name}: {error}"))
}

/// Where an agent keeps its data, for [`LABEL_FOLDER`].
pub(crate) fn place(folder: &Path) -> String {
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    format!("{}:{}", machine(), folder.display())
}

/// Whether there certainly is no such folder: one that may not be looked at is somebody's.
fn is_gone(folder: &Path) -> bool {
    matches!(folder.try_exists(), Ok(false))
}

/// The name of this machine with its id and its root folder's number, without a colon; the same after a reboot. An agent in a
/// container may have the machine's name (with its network), and never its root folder.
fn machine() -> String {
    if let Some(id) = std::env::var_os(INNER_VARIABLE).and_then(|_| own_container::id()) {
        return format!("{INNER_PREFIX}{id}");
    }
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let id = std::fs::read_to_string("/etc/machine-id").unwrap_or_default();
    let root = Path::new("/").metadata().map(|root| root.ino()).unwrap_or_default();
    format!("{}/{}-{root:x}", name.trim(), id.trim())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::is_gone;

    #[test]
    fn a_folder_that_cannot_be_looked_at_is_not_gone() {
        assert!(is_gone(Path::new("/no/such/folder")));
        assert!(!is_gone(Path::new("/")));
        // Whoever runs the tests may look everywhere; but not below a file.
        assert!(!is_gone(Path::new("/proc/self/status/below")));
    }
}
