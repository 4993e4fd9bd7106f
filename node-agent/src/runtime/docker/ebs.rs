//! A task's EBS volume, which is a Docker volume. [`super::volume`] creates and removes it like the task's other volumes, unless it is kept.
//!
//! Docker has no request that sets the owner of a volume, and the agent may neither be root nor see Docker's files. A formatter therefore
//! stands in for `mkfs`: a container that never starts, through which an archive of empty folders is unpacked over the volume.

use std::collections::HashMap;
use std::io;

use bollard::models::{ContainerCreateBody, HostConfig, Mount, MountType};
use bollard::query_parameters::{ListContainersOptionsBuilder, UploadToContainerOptionsBuilder};
use drydock_engine::{FailureKind, RuntimeError, TaskSpec};
use drydock_proto::agent::EbsVolume;
use drydock_proto::ecs::TaskFilesystemType;
use tokio::sync::{Mutex, MutexGuard};

use super::{DockerRuntime, LABEL_INSTANCE, LABEL_TASK, connection, error, failed, machine_fault, pause, volume};

/// The volume's id, on the volume and on the containers of its task.
pub(super) const LABEL_VOLUME: &str = "drydock.ebs-volume";
/// The volume's id, on its formatter.
const LABEL_FORMATTER: &str = "drydock.ebs-formatter";
/// Marks a kept volume with its [`crate::leftovers::home`].
pub(crate) const LABEL_KEPT: &str = "drydock.kept-for";

/// The group that may write to a volume. It is below 65,536, because a rootless engine has no higher ids.
const GROUP: u64 = 60_900;
/// Where the formatter mounts the volume, relative to its root.
const FORMATTER_FOLDER: &str = "volume";

/// Volumes share these locks. A volume whose lock is taken waits.
static LOCKS: [Mutex<()>; 16] = [const { Mutex::const_new(()) }; 16];

/// Keeps the other containers of a task from formatting its volume.
pub(super) type Turn = MutexGuard<'static, ()>;

fn lock_of(volume_id: &str) -> &'static Mutex<()> {
    &LOCKS[volume_id.bytes().map(usize::from).sum::<usize>() % LOCKS.len()]
}

/// The name of a kept volume in Docker. It lacks the task's id, by which the task's other volumes are removed.
pub(super) fn kept_name(volume_id: &str) -> String {
    format!("drydock-{volume_id}")
}

/// Gives a container access to its task's volume, and formats the volume for the first container that mounts it. Later containers find
/// the owner and the mode that earlier ones have set. The caller must keep the result until the container exists.
pub(super) async fn attach(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    body: &mut ContainerCreateBody,
) -> Result<Option<Turn>, RuntimeError> {
    let Some(ebs) = &task.assigned.ebs_volume else { return Ok(None) };
    // A container without a mount point may still hold the volume through `volumesFrom`.
    body.labels.get_or_insert_default().insert(LABEL_VOLUME.to_owned(), ebs.volume_id.clone());
    let name = volume::ebs_name(task, ebs);
    if !grant_access(body.host_config.get_or_insert_default(), &name) {
        return Ok(None);
    }
    let turn = lock_of(&ebs.volume_id).lock().await;
    if holders(runtime, &name, LABEL_VOLUME).await?.is_empty() {
        format(runtime, task, ebs, &name).await?;
    }
    Ok(Some(turn))
}

/// Returns whether the container mounts the volume.
fn grant_access(host: &mut HostConfig, name: &str) -> bool {
    let mut is_mounted = false;
    for mount in host.mounts.iter_mut().flatten().filter(|mount| mount.source.as_deref() == Some(name)) {
        // Docker would fill an empty volume from the image, whereas a disk hides the image's files.
        mount.volume_options.get_or_insert_default().no_copy = Some(true);
        is_mounted = true;
    }
    if is_mounted {
        host.group_add.get_or_insert_default().push(GROUP.to_string());
    }
    is_mounted
}

async fn format(runtime: &DockerRuntime, task: &TaskSpec, ebs: &EbsVolume, name: &str) -> Result<(), RuntimeError> {
    let archive = empty_file_system(ebs.filesystem_type(), runtime.clock.now() / 1_000);
    let archive = archive.map_err(|cause| failed(format!("volume {}: {cause}", ebs.name)))?;
    let mount = Mount {
        typ: Some(MountType::VOLUME),
        source: Some(name.to_owned()),
        target: Some(format!("/{FORMATTER_FOLDER}")),
        ..Mount::default()
    };
    let host = HostConfig { mounts: Some(vec![mount]), network_mode: Some("none".to_owned()), ..HostConfig::default() };
    // Without the label of a container's name, the engine never hears of the formatter.
    let labels = HashMap::from([
        (LABEL_INSTANCE.to_owned(), runtime.instance.clone()),
        (LABEL_TASK.to_owned(), task.task_arn().to_owned()),
        (LABEL_FORMATTER.to_owned(), ebs.volume_id.clone()),
    ]);
    let body = ContainerCreateBody {
        image: Some(pause::ensure(&runtime.docker).await?),
        entrypoint: Some(vec![pause::PROGRAM.to_owned()]),
        labels: Some(labels),
        host_config: Some(host),
        ..ContainerCreateBody::default()
    };
    let formatter_name = format!("drydock-format-{}", ebs.volume_id);
    let formatter = runtime.create_named(&formatter_name, task.task_arn(), body).await?;
    let options = UploadToContainerOptionsBuilder::default().path("/").build();
    let upload =
        runtime.docker.upload_to_container(&formatter.id, Some(options), bollard::body_full(archive.into())).await;
    runtime.remove_known(&formatter.id).await?;
    upload.map_err(|cause| error(&cause))
}

/// An archive with the folders of a new file system, and with the permissions that ECS gives to its root.
fn empty_file_system(kind: TaskFilesystemType, now_s: u64) -> io::Result<Vec<u8>> {
    let mut folders = vec![(FORMATTER_FOLDER.to_owned(), GROUP, 0o2775)];
    // Programs that want an empty folder, such as `initdb`, fail on these file systems.
    if matches!(kind, TaskFilesystemType::Ext3 | TaskFilesystemType::Ext4) {
        folders.push((format!("{FORMATTER_FOLDER}/lost+found"), 0, 0o700));
    }
    let mut archive = tar::Builder::new(Vec::new());
    for (path, group, mode) in folders {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Directory);
        header.set_size(0);
        header.set_uid(0);
        header.set_gid(group);
        header.set_mode(mode);
        header.set_mtime(now_s);
        archive.append_data(&mut header, path, io::empty())?;
    }
    archive.into_inner()
}

/// The ids of the containers that have a volume and a label.
async fn holders(runtime: &DockerRuntime, name: &str, label: &str) -> Result<Vec<String>, RuntimeError> {
    let filters = HashMap::from([("volume", vec![name]), ("label", vec![label])]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let containers = connection::list(&runtime.docker, options).await.map_err(|cause| error(&cause))?;
    Ok(containers.into_iter().filter_map(|container| container.id).collect())
}

/// Removes the formatters that a killed agent or a cancelled request has left, because they would keep their volumes from being removed.
pub(super) async fn remove_formatters(runtime: &DockerRuntime) -> Result<(), RuntimeError> {
    let labels = vec![format!("{LABEL_INSTANCE}={}", runtime.instance), LABEL_FORMATTER.to_owned()];
    let filters = HashMap::from([("label", labels)]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    for formatter in connection::list(&runtime.docker, options).await.map_err(|cause| error(&cause))? {
        let volume_id = formatter.labels.as_ref().and_then(|labels| labels.get(LABEL_FORMATTER));
        if let Some((id, volume_id)) = formatter.id.as_ref().zip(volume_id)
            && let Ok(_turn) = lock_of(volume_id).try_lock()
        {
            runtime.remove_known(id).await?;
        }
    }
    Ok(())
}

/// Removes a kept volume with its data. The containers of its stopped task go first, because Docker keeps a volume that any container has.
pub(super) async fn delete(runtime: &DockerRuntime, volume_id: &str) -> Result<(), RuntimeError> {
    let name = kept_name(volume_id);
    for label in [LABEL_VOLUME, LABEL_FORMATTER] {
        for id in holders(runtime, &name, &format!("{label}={volume_id}")).await? {
            runtime.remove_known(&id).await?;
        }
    }
    volume::remove_one(&runtime.docker, &name).await.map_err(|cause| match cause.kind {
        FailureKind::Failed => machine_fault(cause.message),
        _ => cause,
    })
}
