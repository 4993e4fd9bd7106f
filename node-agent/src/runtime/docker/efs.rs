//! EFS: a file system is a folder below `docker.efs_folder`, which containers mount. Makes folders there, and removes none.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Component, Path, PathBuf};

use drydock_engine::{RuntimeError, TaskSpec};
use drydock_proto::ecs::{EfsVolumeConfiguration, Volume};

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
    made(all, efs.file_system_id(), root).map_err(|error| refused(&error.to_string()))
}

/// Step by step, and never by a link: containers can put any into a file system.
fn made(all: &Path, file_system: &str, root: &str) -> std::io::Result<PathBuf> {
    let outside =
        || std::io::Error::other(format!("{root:?} isn't a directory within the file system {file_system:?}"));
    if file_system.is_empty() || file_system.contains('/') {
        return Err(outside());
    }
    std::fs::create_dir_all(all)?;
    let mut folder = std::path::absolute(all)?;
    for step in Path::new(file_system).components().chain(Path::new(root.trim_start_matches('/')).components()) {
        match step {
            Component::Normal(name) => folder.push(name),
            _ => return Err(outside()),
        }
        match std::fs::create_dir(&folder) {
            Ok(()) => std::fs::set_permissions(&folder, Permissions::from_mode(MODE))?,
            Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => return Err(error),
            Err(_) if !folder.symlink_metadata()?.is_dir() => return Err(outside()),
            Err(_) => {}
        }
    }
    Ok(folder)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::made;

    #[test]
    fn a_root_directory_is_within_its_file_system() {
        let all = tempfile::tempdir().unwrap();
        assert_eq!(made(all.path(), "fs-1", "/a/b").unwrap(), all.path().join("fs-1/a/b"));
        assert_eq!(made(all.path(), "fs-1", "").unwrap(), all.path().join("fs-1"));
        std::os::unix::fs::symlink(all.path(), all.path().join("fs-1/link")).unwrap();
        for (file_system, root) in
            [("fs-1", "/../fs-2"), ("..", "/"), ("", "/fs-2"), ("fs-1/a", ""), ("fs-1", "/link/fs-2")]
        {
            assert!(made(all.path(), file_system, root).is_err(), "{file_system} {root}");
        }
        assert!(!all.path().join("fs-2").exists());
    }
}
