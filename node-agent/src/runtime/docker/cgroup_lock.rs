//! The lock that keeps a sweep from removing a task's cgroup while a container starts in it.
//!
//! All engines of a machine share its cgroups, but a sweep can only ask its own engine which tasks exist. The kernel protects a cgroup
//! that has a process. Until the container's process is in it, the agent holds a shared `flock` on one of the task's folders, and a
//! sweep needs the exclusive one. With systemd's cgroup driver there is no such folder, and so no lock.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

/// A sweep holds the lock for some milliseconds, so the wait may block its thread.
const RETRY_AFTER: Duration = Duration::from_millis(5);
/// After this many attempts, the lock's holder is assumed to be stuck, and the container starts without the lock.
const ATTEMPTS_MAX: usize = 200;

/// Holds the lock until it is dropped.
#[derive(Debug)]
pub(crate) struct CgroupLock {
    folder: File,
}

impl Drop for CgroupLock {
    fn drop(&mut self) {
        // A child process that another thread is starting has a copy of the file, so closing it might not release the lock yet.
        let _ = self.folder.unlock();
    }
}

impl CgroupLock {
    /// Creates the folder, and locks it against sweeps. Waits for a sweep that is removing it, but gives `None` if that doesn't end.
    pub(super) fn for_start(folder: &Path) -> io::Result<Option<Self>> {
        for _ in 0..ATTEMPTS_MAX {
            if let Some(lock) = Self::attempt(folder, File::try_lock_shared)? {
                return Ok(Some(lock));
            }
            std::thread::sleep(RETRY_AFTER);
        }
        Ok(None)
    }

    /// Creates the folder, and locks it against starts. Gives `None` if a start or another sweep has the lock.
    pub(super) fn for_sweep(folder: &Path) -> io::Result<Option<Self>> {
        Self::attempt(folder, File::try_lock)
    }

    fn attempt(path: &Path, try_lock: fn(&File) -> Result<(), TryLockError>) -> io::Result<Option<Self>> {
        let lock = || -> io::Result<Option<Self>> {
            fs::create_dir_all(path)?;
            let folder = File::open(path)?;
            try_lock(&folder)?;
            // The previous holder may have removed the folder that was opened, and its lock would then protect nothing.
            let is_current = folder.metadata()?.ino() == path.metadata()?.ino();
            Ok(is_current.then_some(Self { folder }))
        };
        match lock() {
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::NotFound) => Ok(None),
            result => result,
        }
    }
}
