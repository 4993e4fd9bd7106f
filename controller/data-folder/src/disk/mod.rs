//! Whether the disk of a controller's data folder has room. One that has none ends, so it is said before.

mod probe;

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

pub use self::probe::DiskProbe;
use crate::limits::{ROOM_BYTES_MIN, ROOM_LOOK};

/// What is wrong with a controller whose disk is full, in words.
pub const FULL: &str = "has a full disk, and ends when nothing is left";

/// What is known of it.
#[derive(Debug)]
pub struct Disk {
    folder: PathBuf,
    free_bytes: AtomicU64,
    /// Whether it still takes writes.
    pub probe: DiskProbe,
}

impl Disk {
    /// The disk of a folder, which counts as empty until it is [watched](Self::watch).
    pub fn of(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), free_bytes: AtomicU64::new(u64::MAX), probe: DiskProbe::within(folder) }
    }

    /// The free space at the last look.
    pub fn free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::Relaxed)
    }

    /// Whether it has less than [`ROOM_BYTES_MIN`] left.
    pub fn is_full(&self) -> bool {
        self.free_bytes() < ROOM_BYTES_MIN
    }

    /// Looks again and again; never ends.
    pub async fn watch(&self) -> Infallible {
        loop {
            let folder = self.folder.clone();
            // The disk may not answer at all.
            let told = tokio::task::spawn_blocking(move || rustix::fs::statvfs(&folder)).await;
            if let Ok(Ok(told)) = told {
                let free = told.f_bavail.saturating_mul(told.f_frsize);
                let folder = self.folder.display();
                match (self.free_bytes.swap(free, Ordering::Relaxed) < ROOM_BYTES_MIN, free < ROOM_BYTES_MIN) {
                    (false, true) => {
                        tracing::error!(%folder, "the disk is full: this controller ends when nothing is left")
                    }
                    (true, false) => tracing::info!(%folder, "the disk has room again"),
                    _ => {}
                }
            }
            drydock_service_io::host::rounds::pause(ROOM_LOOK).await;
        }
    }
}
