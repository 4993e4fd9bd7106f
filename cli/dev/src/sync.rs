//! Copies saved files into running containers, through the engine that has built their image.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use bollard::Docker;
use bollard::exec::{CreateExecOptions, StartExecResults};
use bollard::query_parameters::UploadToContainerOptionsBuilder;
use bytes::Bytes;
use drydock_client::failure::Failure;
use drydock_local::projects::built_images::engine_failure;
use drydock_project::plan::Image;
use drydock_proto::ecs::Task;
use futures_util::StreamExt as _;
use futures_util::future::join_all;

use super::changes::{Change, Files};
use super::session::Session;

/// Larger changes rebuild the image instead.
const BYTES_MAX: u64 = 256 * 1_024 * 1_024;
/// A task that hasn't taken the files after this time is replaced instead.
const COPY_MAX: Duration = Duration::from_secs(30);

/// Changed files, ready for a container's root folder.
pub(super) struct Parcel {
    pub(super) archive: Bytes,
    removals: Vec<String>,
}

pub(super) fn fits(files: &Files) -> bool {
    let sizes = files.values().filter_map(|source| source.symlink_metadata().ok()).map(|metadata| metadata.len());
    sizes.sum::<u64>() <= BYTES_MAX
}

pub(super) fn pack(files: &Files) -> Result<Parcel, Failure> {
    let mut builder = tar::Builder::new(Vec::new());
    let mut removals = Vec::new();
    for (target, source) in files {
        match append(&mut builder, source, target.strip_prefix("/").unwrap_or(target)) {
            Ok(()) => {}
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                removals.push(target.display().to_string())
            }
            Err(error) => return Err(Failure::system(format!("can't read {}", source.display()))(error)),
        }
    }
    let archive = builder.into_inner().map_err(Failure::system("can't collect the changed files"))?;
    Ok(Parcel { archive: archive.into(), removals })
}

fn append(builder: &mut tar::Builder<Vec<u8>>, source: &Path, name: &Path) -> io::Result<()> {
    let metadata = source.symlink_metadata()?;
    let mut header = tar::Header::new_gnu();
    header.set_metadata(&metadata);
    // The files belong to root, as after COPY. The user's own id may not exist in the engine's user namespace.
    header.set_uid(0);
    header.set_gid(0);
    if metadata.is_symlink() {
        builder.append_link(&mut header, name, source.read_link()?)
    } else if metadata.is_file() {
        // The file may be growing, so the size is that of the bytes that were read.
        let content = std::fs::read(source)?;
        header.set_size(content.len() as u64);
        builder.append_data(&mut header, name, content.as_slice())
    } else {
        // Docker creates missing folders, and an entry would replace the owner of an existing one.
        Ok(())
    }
}

/// Returns the ARNs of the tasks that now have the whole change. The others must be replaced.
pub(super) async fn copy(session: &Session, docker: &Docker, image: &Image, change: &Change) -> BTreeSet<String> {
    let mut current_tasks = BTreeSet::new();
    if change.needs_build || change.needs_restart || !fits(&change.files) {
        return current_tasks;
    }
    let copying = async {
        for service in session.services.list(&session.record.get().await).await? {
            let containers = service.containers(&image.users);
            if containers.is_empty() {
                continue;
            }
            let mut tasks = service.tasks().await?;
            tasks.retain(|task| task.last_status() == "RUNNING");
            let outcomes =
                join_all(tasks.iter().map(|task| copy_to_task(docker, task, &containers, &change.files))).await;
            match outcomes.into_iter().collect::<Result<(), Failure>>() {
                Ok(()) if tasks.is_empty() => {}
                Ok(()) => {
                    current_tasks.extend(tasks.iter().map(|task| task.task_arn().to_owned()));
                    session.say(&format!("synchronized {} to {}", describe(&change.files), service.name()));
                }
                Err(failure) => session
                    .say(&format!("{} is redeployed, because the files can't be copied: {failure}", service.name())),
            }
        }
        Ok(())
    };
    session.report(copying.await);
    current_tasks
}

fn describe(files: &Files) -> String {
    match files.keys().next() {
        Some(target) if files.len() == 1 => target.display().to_string(),
        _ => format!("{} files", files.len()),
    }
}

async fn copy_to_task(docker: &Docker, task: &Task, names: &BTreeSet<String>, files: &Files) -> Result<(), Failure> {
    let containers = task.containers.iter().filter(|container| names.contains(container.name()));
    for container in containers.filter(|container| container.last_status() != "STOPPED") {
        let copying = copy_to_container(docker, container.runtime_id(), files);
        tokio::time::timeout(COPY_MAX, copying)
            .await
            .map_err(|_| Failure::Other("Docker doesn't respond".to_owned()))??;
    }
    Ok(())
}

async fn copy_to_container(docker: &Docker, id: &str, files: &Files) -> Result<(), Failure> {
    // Writing through a bind mount would give the user's own files to root, and removing a folder above one would delete them.
    let mounts = docker.inspect_container(id, None).await.map_err(engine_failure)?.mounts.into_iter().flatten();
    let bound_paths: Vec<String> = mounts
        .filter(|mount| mount.name.as_ref().is_none_or(String::is_empty))
        .filter_map(|mount| mount.destination)
        .collect();
    let mut files = files.clone();
    files.retain(|target, _| !bound_paths.iter().any(|bound| target.starts_with(bound)));
    if let Some(bound) =
        bound_paths.iter().find(|bound| files.keys().any(|target| Path::new(bound).starts_with(target)))
    {
        return Err(Failure::Other(format!("{bound} is mounted")));
    }
    let parcel = pack(&files)?;
    if !parcel.removals.is_empty() {
        let command = ["rm", "-rf", "--"].into_iter().chain(parcel.removals.iter().map(String::as_str)).collect();
        let options =
            CreateExecOptions { cmd: Some(command), user: Some("0"), attach_stdout: Some(true), ..Default::default() };
        let exec = docker.create_exec(id, options).await.map_err(engine_failure)?;
        if let StartExecResults::Attached { output, .. } =
            docker.start_exec(&exec.id, None).await.map_err(engine_failure)?
        {
            // The output ends when the command does.
            output.count().await;
        }
        if docker.inspect_exec(&exec.id).await.map_err(engine_failure)?.exit_code != Some(0) {
            return Err(Failure::Other("`rm` fails in the container".to_owned()));
        }
    }
    let options = UploadToContainerOptionsBuilder::default().path("/").build();
    docker.upload_to_container(id, Some(options), bollard::body_full(parcel.archive)).await.map_err(engine_failure)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn links_stay_links_folders_are_left_alone_and_missing_files_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("file"), "text").unwrap();
        std::fs::create_dir(folder.path().join("folder")).unwrap();
        std::os::unix::fs::symlink("file", folder.path().join("link")).unwrap();
        let files =
            ["file", "folder", "gone", "link"].map(|name| (Path::new("/app").join(name), folder.path().join(name)));

        let parcel = pack(&files.into()).unwrap();
        let mut archive = tar::Archive::new(&*parcel.archive);
        let entries = archive.entries().unwrap().map(Result::unwrap);
        let listing: Vec<_> = entries
            .map(|entry| {
                format!("{} {:?} {}", entry.path().unwrap().display(), entry.header().entry_type(), entry.size())
            })
            .collect();
        assert_eq!(listing, ["app/file Regular 4", "app/link Symlink 0"]);
        assert_eq!(parcel.removals, ["/app/gone"]);
    }
}
