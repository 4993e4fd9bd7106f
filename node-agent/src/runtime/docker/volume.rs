//! Volumes: bind mounts, Docker volumes, and volumes that live as long as their task.

use std::collections::HashMap;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use bollard::Docker;
use bollard::models::{Mount, MountType, VolumeCreateRequest};
use bollard::query_parameters::{ListVolumesOptionsBuilder, RemoveVolumeOptionsBuilder};
use drydock_engine::{ContainerSpec, FailureKind, Listed, RuntimeError, TaskSpec};
use drydock_model::arn::short_name;
use drydock_model::managed;
use drydock_proto::agent::EbsVolume;
use drydock_proto::ecs::{MountPoint, Scope, Volume};

use super::{DockerRuntime, LABEL_FOLDER, LABEL_INSTANCE, LABEL_TASK, ebs, efs, error, failed};
use crate::config::DockerConfig;
use crate::leftovers;

/// What a task's volume is in Docker.
enum Source {
    /// A folder of the host, which Docker makes where there is none.
    Bind(String),
    /// A volume, by the name that it has in Docker.
    Volume { name: String, of_task: bool },
}

fn find<'a>(task: &'a TaskSpec, mount: &MountPoint) -> Result<&'a Volume, RuntimeError> {
    let volume = task.definition.volumes.iter().find(|volume| volume.name == mount.source_volume);
    volume.ok_or_else(|| failed(format!("there's no volume {:?} in the task definition", mount.source_volume())))
}

fn source(settings: &DockerConfig, task: &TaskSpec, volume: &Volume) -> Result<Source, RuntimeError> {
    if let Some(config) = &volume.efs_volume_configuration {
        let folder = efs::folder(settings.efs_folder.as_deref(), task, volume, config)?;
        return Ok(Source::Bind(folder.display().to_string()));
    }
    if volume.configured_at_launch() {
        let absence = || failed(format!("volume {}: the task was launched without its configuration", volume.name()));
        let ebs = task.assigned.ebs_volume.as_ref().ok_or_else(absence)?;
        return Ok(Source::Volume { name: ebs_name(task, ebs), of_task: true });
    }
    let remote =
        volume.s3files_volume_configuration.is_some() || volume.fsx_windows_file_server_volume_configuration.is_some();
    if remote {
        let name = volume.name();
        return Err(failed(format!("volume {name}: FSx and S3 aren't supported by the Docker runtime")));
    }
    if let Some(path) =
        volume.host.as_ref().and_then(|host| host.source_path.as_deref()).filter(|path| !path.is_empty())
    {
        let Some(all) = settings.volumes_folder.as_deref().filter(|_| task.assigned.cluster == managed::CLUSTER) else {
            return Ok(Source::Bind(path.to_owned()));
        };
        let folder = managed_folder(all, path).map_err(|error| failed(format!("{}: {error}", all.display())))?;
        return Ok(Source::Bind(folder.display().to_string()));
    }
    let shared = volume.docker_volume_configuration.as_ref().is_some_and(|docker| docker.scope() == Scope::Shared);
    Ok(if shared {
        Source::Volume { name: volume.name().to_owned(), of_task: false }
    } else {
        Source::Volume { name: format!("{}{}", prefix(task.task_id()), volume.name()), of_task: true }
    })
}

/// Creates the folder of a managed task's volume, so that the agent's user owns it. Other users of the machine can't enter `all`.
fn managed_folder(all: &Path, name: &str) -> std::io::Result<PathBuf> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(all)?;
    let folder = std::path::absolute(all.join(name))?;
    std::fs::create_dir_all(&folder).map(|()| folder)
}

/// How the names of a task's own volumes begin.
pub(super) fn prefix(task_id: &str) -> String {
    format!("drydock-{task_id}-")
}

/// The labels of a task's own volumes.
pub(super) fn labels(runtime: &DockerRuntime, task_arn: &str) -> HashMap<String, String> {
    let labels = [(LABEL_INSTANCE, &*runtime.instance), (LABEL_TASK, task_arn), (LABEL_FOLDER, &*runtime.place)];
    labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
}

/// The name of a task's EBS volume in Docker.
pub(super) fn ebs_name(task: &TaskSpec, volume: &EbsVolume) -> String {
    if volume.is_kept { ebs::kept_name(&volume.volume_id) } else { prefix(task.task_id()) + &volume.name }
}

/// The mounts of a container: of volumes, then of folders of the host in Docker's older form, `from:to`, as ECS's agent has
/// them: for these Docker makes a folder that isn't there.
pub(crate) fn mounts(settings: &DockerConfig, spec: &ContainerSpec) -> Result<(Vec<Mount>, Vec<String>), RuntimeError> {
    let (mut mounts, mut binds) = (Vec::new(), Vec::new());
    for point in &spec.definition().mount_points {
        match source(settings, &spec.task, find(&spec.task, point)?)? {
            Source::Bind(path) => {
                let mode = if point.read_only() { ":ro" } else { "" };
                binds.push(format!("{path}:{}{mode}", point.container_path()));
            }
            Source::Volume { name, .. } => mounts.push(Mount {
                typ: Some(MountType::VOLUME),
                source: Some(name),
                target: point.container_path.clone(),
                read_only: point.read_only,
                ..Default::default()
            }),
        }
    }
    for mount in spec.local_override().into_iter().flat_map(|change| &change.mounts) {
        if mount.source.is_empty() {
            mounts.push(Mount {
                typ: Some(MountType::VOLUME),
                target: Some(mount.target.clone()),
                ..Default::default()
            });
        } else {
            let mode = match (mount.read_only, mount.is_relabelled) {
                (true, true) => ":ro,z",
                (true, false) => ":ro",
                (false, true) => ":z",
                (false, false) => "",
            };
            binds.push(format!("{}:{}{mode}", mount.source, mount.target));
        }
    }
    Ok((mounts, binds))
}

/// Makes the volumes that a container mounts; those that are there stay as they are.
pub(crate) async fn create(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<(), RuntimeError> {
    for point in &spec.definition().mount_points {
        let volume = find(&spec.task, point)?;
        if let Source::Volume { name, of_task } = source(&runtime.settings, &spec.task, volume)? {
            create_one(runtime, &spec.task, volume, name, of_task).await?;
        }
    }
    Ok(())
}

async fn create_one(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    volume: &Volume,
    name: String,
    of_task: bool,
) -> Result<(), RuntimeError> {
    let docker = volume.docker_volume_configuration.clone().unwrap_or_default();
    if !of_task && !docker.autoprovision() {
        // A shared volume that isn't to be made must be there.
        return runtime.docker.inspect_volume(&name).await.map(|_| ()).map_err(|cause| error(&cause));
    }
    let mut labels: HashMap<String, String> = docker.labels.into_iter().collect();
    if of_task {
        labels.extend(self::labels(runtime, task.task_arn()));
    }
    if let Some(assigned) = task.assigned.ebs_volume.as_ref().filter(|_| volume.configured_at_launch()) {
        labels.insert(ebs::LABEL_VOLUME.to_owned(), assigned.volume_id.clone());
        if assigned.is_kept {
            // With this label, every listing would report the volume as the remains of its task.
            labels.remove(LABEL_TASK);
            let parent = runtime.folder.as_deref().and_then(Path::parent);
            let home = parent.map_or_else(String::new, |parent| leftovers::home(runtime.container.as_deref(), parent));
            labels.insert(ebs::LABEL_KEPT.to_owned(), home);
        }
    }
    let request = VolumeCreateRequest {
        name: Some(name),
        driver: docker.driver,
        driver_opts: Some(docker.driver_opts.into_iter().collect()),
        labels: Some(labels),
        ..Default::default()
    };
    runtime.docker.create_volume(request).await.map(|_| ()).map_err(|cause| error(&cause))
}

/// Removes the volumes that lived for a task. By their names: one that Docker was killed while making has no labels.
pub(crate) async fn remove(runtime: &DockerRuntime, task_arn: &str) -> Result<(), RuntimeError> {
    let prefix = prefix(short_name(task_arn));
    // Docker finds it anywhere in a name.
    let found = list(&runtime.docker, "name", prefix.clone()).await?;
    for volume in found.into_iter().filter(|volume| volume.name.starts_with(&prefix)) {
        remove_one(&runtime.docker, &volume.name).await?;
    }
    Ok(())
}

/// Removes a volume. Gone already is fine; one that is in use stays, which is an error.
pub(crate) async fn remove_one(docker: &Docker, name: &str) -> Result<(), RuntimeError> {
    let options = RemoveVolumeOptionsBuilder::default().force(true).build();
    match docker.remove_volume(name, Some(options)).await.map_err(|cause| error(&cause)) {
        Err(RuntimeError { kind: FailureKind::NotFound, .. }) => Ok(()),
        done => done,
    }
}

async fn list(docker: &Docker, filter: &str, value: String) -> Result<Vec<bollard::models::Volume>, RuntimeError> {
    let filters = HashMap::from([(filter, vec![value])]);
    let options = ListVolumesOptionsBuilder::default().filters(&filters).build();
    Ok(docker.list_volumes(Some(options)).await.map_err(|cause| error(&cause))?.volumes.unwrap_or_default())
}

/// Tasks of which there are volumes and none of the containers, in a listing's words.
pub(crate) async fn remains(runtime: &DockerRuntime, containers: &[Listed]) -> Result<Vec<Listed>, RuntimeError> {
    let mut out: Vec<Listed> = Vec::new();
    let volumes = list(&runtime.docker, "label", format!("{LABEL_INSTANCE}={}", runtime.instance)).await?;
    // No task starts before a listing has succeeded, so this failure mustn't fail the listing.
    if volumes.iter().any(|volume| volume.labels.contains_key(ebs::LABEL_VOLUME))
        && let Err(error) = Box::pin(ebs::remove_formatters(runtime)).await
    {
        tracing::warn!(%error, "a container that formatted a volume stays until the next listing");
    }
    for volume in volumes {
        let Some(task_arn) = volume.labels.get(LABEL_TASK) else { continue };
        if containers.iter().chain(&out).all(|one| one.task_arn != *task_arn) {
            out.push(Listed::remains(task_arn.clone(), volume.name));
        }
    }
    Ok(out)
}
