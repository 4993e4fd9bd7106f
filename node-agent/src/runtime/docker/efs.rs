//! EFS: a file system is a folder below `docker.efs_folder`, which containers mount. Makes folders there, and removes none.

use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Component, Path, PathBuf};

use drydock_engine::{RuntimeError, TaskSpec};
use drydock_proto::agent::RootCreation;
use drydock_proto::ecs::{ContainerDefinition, EfsVolumeConfiguration, Volume};
use rustix::fs::{AtFlags, FileType, Mode, OFlags};
use rustix::io::Errno;

use super::failed;

/// An access point lets any user write as its own, which a mount of a folder can't do: so everybody may write.
const MODE: u32 = 0o777;

/// The folder that a task's volume shows; it is made where it isn't there.
pub(super) fn folder(
    all: Option<&Path>,
    task: &TaskSpec,
    volume: &Volume,
    efs: &EfsVolumeConfiguration,
) -> Result<PathBuf, RuntimeError> {
    let refused = |why: &str| failed(format!("volume {}: {why}", volume.name()));
    let all = all.ok_or_else(|| refused("this agent has no folder that stands for EFS (docker.efs_folder)"))?;
    let root = match efs.authorization_config.as_ref().map_or("", |config| config.access_point_id()) {
        "" => efs.root_directory(),
        id => task
            .assigned
            .access_point_roots
            .get(volume.name())
            .ok_or_else(|| refused(&format!("there is no access point {id}")))?,
    };
    let creation = task.assigned.access_point_creations.get(volume.name());
    let creation = creation.map(|creation| usable(*creation, volume.name(), &task.containers));
    made(all, efs.file_system_id(), root, creation).map_err(|error| refused(&error.to_string()))
}

/// On EFS, every container acts as the access point's user. Here each acts as itself, so the permissions are applied only if all
/// containers that mount the volume are known to run as its owner.
fn usable(creation: RootCreation, volume: &str, containers: &[ContainerDefinition]) -> RootCreation {
    let mounts =
        |container: &&ContainerDefinition| container.mount_points.iter().any(|mount| mount.source_volume() == volume);
    let is_owner =
        |container: &ContainerDefinition| container.user().split(':').next() == Some(&creation.uid.to_string());
    if containers.iter().filter(mounts).all(is_owner) { creation } else { RootCreation { mode: MODE, ..creation } }
}

/// Only root may give a directory away. An agent without that right leaves the directory writable by everybody.
fn set_owner(folder: &File, creation: Option<RootCreation>) -> std::io::Result<()> {
    let owned = creation.filter(|owner| std::os::unix::fs::fchown(folder, Some(owner.uid), Some(owner.gid)).is_ok());
    folder.set_permissions(Permissions::from_mode(owned.map_or(MODE, |owner| owner.mode)))
}

/// Fails for a link.
fn open_in(parent: &File, name: &OsStr) -> std::io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(rustix::fs::openat(parent, name, flags, Mode::empty())?.into())
}

fn is_directory_in(parent: &File, name: &OsStr) -> std::io::Result<bool> {
    let found = rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?;
    Ok(FileType::from_raw_mode(found.st_mode).is_dir())
}

/// Each step begins at the open directory before it, because containers can replace any part of a path by a link at any time.
fn made(all: &Path, file_system: &str, root: &str, creation: Option<RootCreation>) -> std::io::Result<PathBuf> {
    let outside =
        || std::io::Error::other(format!("{root:?} isn't a directory within the file system {file_system:?}"));
    if file_system.is_empty() || file_system.contains('/') {
        return Err(outside());
    }
    std::fs::create_dir_all(all)?;
    let mut folder = std::path::absolute(all)?;
    let mut parent = File::open(all)?;
    let mut steps = Path::new(file_system)
        .components()
        .chain(Path::new(root.trim_start_matches('/')).components())
        .enumerate()
        .peekable();
    while let Some((depth, step)) = steps.next() {
        let Component::Normal(name) = step else { return Err(outside()) };
        let is_last = steps.peek().is_none();
        folder.push(name);
        match rustix::fs::mkdirat(&parent, name, Mode::RWXU) {
            Ok(()) => set_owner(&open_in(&parent, name)?, creation.filter(|_| depth > 0 && is_last))?,
            Err(Errno::EXIST) if is_directory_in(&parent, name)? => {}
            Err(Errno::EXIST) => return Err(outside()),
            Err(error) => return Err(error.into()),
        }
        // The agent may have no right to read the last one.
        if !is_last {
            parent = open_in(&parent, name)?;
        }
    }
    Ok(folder)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn a_new_root_directory_gets_the_owner_and_permissions_of_its_access_point() {
        let all = tempfile::tempdir().unwrap();
        let own = all.path().metadata().unwrap();
        let uid = if own.uid() == 0 { 1_001 } else { own.uid() };
        let creation = RootCreation { uid, gid: own.gid(), mode: 0o750 };
        for (root, user, mode) in [("/a/db", format!("{uid}:0"), 0o750), ("/a/other", String::new(), 0o777)] {
            let container = serde_json::json!({ "user": user, "mountPoints": [{ "sourceVolume": "data" }] });
            let creation = usable(creation, "data", &[serde_json::from_value(container).unwrap()]);
            let found = made(all.path(), "fs-1", root, Some(creation)).unwrap().metadata().unwrap();
            assert_eq!((found.uid(), found.mode() & 0o777), (uid, mode), "{root}");
        }
        assert_eq!(all.path().join("fs-1/a").metadata().unwrap().mode() & 0o777, 0o777);
    }

    #[test]
    fn a_root_directory_is_within_its_file_system() {
        let all = tempfile::tempdir().unwrap();
        assert_eq!(made(all.path(), "fs-1", "/a/b", None).unwrap(), all.path().join("fs-1/a/b"));
        assert_eq!(made(all.path(), "fs-1", "", None).unwrap(), all.path().join("fs-1"));
        std::os::unix::fs::symlink(all.path(), all.path().join("fs-1/link")).unwrap();
        for (file_system, root) in
            [("fs-1", "/../fs-2"), ("..", "/"), ("", "/fs-2"), ("fs-1/a", ""), ("fs-1", "/link/fs-2")]
        {
            assert!(made(all.path(), file_system, root, None).is_err(), "{file_system} {root}");
        }
        assert!(!all.path().join("fs-2").exists());
    }
}
