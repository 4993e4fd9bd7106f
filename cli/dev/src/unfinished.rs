//! A file that exists from a save until the project's images have the change. It is locked while `drydock dev` works on that, so that
//! `drydock run` can wait for the new code. If it is left behind, containers may have files that no image has.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_local::projects::state;
use drydock_proto::control::ListLocalProjectsRequest;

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

/// Waits until the cluster's projects have built what was saved.
pub async fn await_updates(client: &Client) -> Result<(), Failure> {
    if !state::projects_folder().is_ok_and(|folder| folder.exists()) {
        return Ok(());
    }
    let projects = match client.ask(Kind::Read, ListLocalProjectsRequest {}).await {
        // The cluster is too old for projects, or this user may not have any.
        Err(Failure::Refused { .. } | Failure::Ecs { .. }) => return Ok(()),
        response => response?.projects,
    };
    let _reminder = Reminder::start("`drydock dev` to build the saved files");
    let start = Instant::now();
    for project in projects {
        while is_locked(&state::file(&project, FILE_NAME)?) {
            if start.elapsed() > UPDATE_MAX {
                return Err(Failure::Wait(format!("`drydock dev` is still building {}", project.name)));
            }
            tokio::time::sleep(LOOK_PAUSE).await;
        }
    }
    Ok(())
}
