//! Whether the machine's disk takes more. A task that is placed where nothing can be written fails, and so does the next one; so the
//! agent says it in its hello, and gets no new tasks until it does again. What runs, runs on.

use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use drydock_model::placement::DISK_FULL;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tokio::time::Instant;

/// How often is tried whether the data folder takes [`ROOM_BYTES`].
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// Below it images, logs and the journal soon find none.
const ROOM_BYTES: usize = 4 * 1_024 * 1_024;
/// So long after a container failed for want of room the next may be tried: images may lie on another disk than the data folder.
const AGAIN_AFTER: Duration = Duration::from_secs(60);
/// A disk that takes longer for the test counts as hung. Pulls of large images can delay a sync by many seconds.
const HUNG_AFTER: Duration = Duration::from_secs(30);
/// What it is called while it is tried.
const TRIED: &str = "room.tried";

/// What is known of the disk.
#[derive(Debug)]
pub(crate) struct Disk {
    trouble: watch::Receiver<Option<String>>,
    failed: Arc<Notify>,
    /// None where nothing is kept.
    watching: Option<AbortHandle>,
}

impl Disk {
    /// Looks after the disk of a data folder from now on.
    pub(crate) fn watch(folder: Option<&Path>) -> Self {
        let (tell, trouble) = watch::channel(None);
        let failed = Arc::new(Notify::new());
        let watching =
            folder.map(|folder| tokio::spawn(look_after(folder.to_owned(), Arc::clone(&failed), tell)).abort_handle());
        Self { trouble, failed, watching }
    }

    /// Why it takes no more, in the words that the controllers are told; `None` where it does.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.trouble.borrow().clone()
    }

    /// Ends once that is another thing.
    pub(crate) async fn changed(&mut self) {
        if self.trouble.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Who hears of operations that failed for want of room.
    pub(crate) fn failed(&self) -> Arc<Notify> {
        Arc::clone(&self.failed)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.watching.iter().for_each(AbortHandle::abort);
    }
}

/// Whether somebody says that a disk is full: Docker, a registry's layer, the system.
pub(crate) fn is_for_want_of_room(error: &str) -> bool {
    let error = error.to_ascii_lowercase();
    error.contains("no space left on device") || error.contains("disk quota exceeded")
}

/// Whether an error is that of a full disk: room can be made, whatever else it is must be mended.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// An error of the data folder in a few words.
fn why(error: &io::Error) -> String {
    if is_full(error) {
        return DISK_FULL.to_owned();
    }
    let text = error.to_string();
    format!("its disk takes nothing: {}", text.split(" (os error ").next().unwrap_or_default())
}

async fn look_after(folder: PathBuf, failed: Arc<Notify>, tell: watch::Sender<Option<String>>) {
    let mut until: Option<Instant> = None;
    loop {
        let tried = folder.clone();
        // The disk may not answer at all; where the task panics this process ends.
        let mut trying = tokio::task::spawn_blocking(move || has_room(&tried));
        let tried = match tokio::time::timeout(HUNG_AFTER, &mut trying).await {
            Ok(tried) => tried,
            Err(_) => {
                tracing::error!(folder = %folder.display(), "the disk hangs: no new tasks come here until it responds");
                tell.send_replace(Some(why(&ErrorKind::TimedOut.into())));
                trying.await
            }
        };
        let tried = tried.unwrap_or(Ok(()));
        let trouble = tried.err().map(|error| why(&error));
        let no_image = || until.is_some_and(|until| Instant::now() < until).then(|| DISK_FULL.to_owned());
        let trouble = trouble.or_else(no_image);
        if trouble != *tell.borrow() {
            let folder = folder.display();
            match trouble.as_deref() {
                Some(DISK_FULL) => {
                    tracing::warn!(%folder, "the disk is full: no new tasks come here until there is room");
                }
                Some(why) => {
                    tracing::error!(%folder, why, "nothing can be written: no new tasks come here until it can")
                }
                None => tracing::info!("the disk takes more again: new tasks may come"),
            }
            tell.send_replace(trouble);
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK_EVERY) => {}
            () = failed.notified() => until = Some(Instant::now() + AGAIN_AFTER),
        }
    }
}

/// Writes so much, and removes it: that knows quotas, too. Mostly the system never brings it to the disk.
fn has_room(folder: &Path) -> io::Result<()> {
    let path = folder.join(TRIED);
    let write = || {
        let mut file = fs::File::create(&path)?;
        // The journal needs syncs too. This one comes first, so that it has no data to write.
        file.sync_data()?;
        let piece = [0x5A; 64 * 1_024];
        (0..ROOM_BYTES / piece.len()).try_for_each(|_| file.write_all(&piece))
    };
    let written = write();
    // It may never have been made.
    let _ = fs::remove_file(&path);
    written
}

#[cfg(test)]
mod tests {
    use std::io::Error;

    use super::{DISK_FULL, Disk, has_room, is_for_want_of_room, why};

    #[test]
    fn who_says_that_a_disk_is_full_is_understood() {
        assert!(is_for_want_of_room("failed to register layer: write /usr/lib/x: no space left on device"));
        assert!(is_for_want_of_room("No space left on device (os error 28)"));
        assert!(!is_for_want_of_room("manifest unknown"));
    }

    #[test]
    fn a_full_disk_is_told_from_one_that_fails() {
        let table = [
            (28, DISK_FULL),
            (122, DISK_FULL),
            (30, "its disk takes nothing: Read-only file system"),
            (5, "its disk takes nothing: Input/output error"),
            (13, "its disk takes nothing: Permission denied"),
        ];
        assert_eq!(table.map(|(code, _)| why(&Error::from_raw_os_error(code))), table.map(|(_, said)| said.to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_container_that_found_no_room_keeps_others_away_for_a_while() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::watch(Some(folder.path()));
        assert!(disk.trouble().is_none() && has_room(folder.path()).is_ok());
        assert!(has_room(&folder.path().join("nowhere")).is_err());
        disk.failed().notify_one();
        disk.changed().await;
        assert_eq!(disk.trouble().as_deref(), Some(DISK_FULL));
        disk.changed().await;
        assert_eq!(disk.trouble(), None);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "nothing is left over");
    }
}
