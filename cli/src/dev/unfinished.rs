//! A file that exists from a save until the project's images have the change. It is locked while `drydock dev` works on that, so that
//! `drydock run` can wait for the new code. If it is left behind, containers may have files that no image has.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::record::projects_folder;
use crate::failure::Failure;
use crate::output::reminder::Reminder;

pub(super) const FILE_NAME: &str = "unfinished-update";
/// After this time, `drydock run` fails.
const UPDATE_MAX: Duration = Duration::from_secs(600);
const LOOK_PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Marker {
    path: PathBuf,
    _lock: File,
}

impl Marker {
    pub(super) fn create(path: PathBuf) -> Result<Self, Failure> {
        let locking = File::create(&path).and_then(|file| file.lock().map(|()| file));
        let lock = locking.map_err(Failure::system(format!("can't write {}", path.display())))?;
        Ok(Self { path, _lock: lock })
    }

    pub(super) fn finish(self) -> Result<(), Failure> {
        std::fs::remove_file(&self.path).map_err(Failure::system(format!("can't remove {}", self.path.display())))
    }
}

fn is_locked(path: &Path) -> bool {
    File::open(path).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// Waits until this user's projects have built what was saved.
pub(crate) async fn await_updates() -> Result<(), Failure> {
    // Without that folder, there is no project.
    let Ok(Ok(projects)) = projects_folder().map(std::fs::read_dir) else { return Ok(()) };
    let _reminder = Reminder::start("`drydock dev` to build the saved files");
    let start = Instant::now();
    for project in projects.flatten() {
        while is_locked(&project.path().join(FILE_NAME)) {
            if start.elapsed() > UPDATE_MAX {
                return Err(Failure::Wait(format!(
                    "`drydock dev` is still building {}",
                    project.file_name().display()
                )));
            }
            tokio::time::sleep(LOOK_PAUSE).await;
        }
    }
    Ok(())
}
