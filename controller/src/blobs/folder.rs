//! The folder `blobs` of a controller: a file for each, named by the SHA-256 of its bytes. A file gets its name once it is whole and on
//! the disk, and never changes. Everything here may block.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use drydock_state::services::recorded::stored::{BLOB_BYTES_MAX, Blob};
use sha2::{Digest as _, Sha256};

use super::{BlobError, hex};
use crate::limits::BLOB_ROOM_BYTES_MIN;

const FOLDER: &str = "blobs";
/// Within it, for what isn't whole yet.
const INCOMING: &str = "incoming";
const ALGORITHM: &str = "sha256:";

/// It is made with its first blob.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    /// Held while a file is renewed or removed, so that none goes that somebody was just promised.
    names: Mutex<()>,
    next: AtomicU64,
}

/// The digits of a digest; `None` where it isn't one. Nothing else is ever a file's name.
pub(crate) fn digits(digest: &str) -> Option<&str> {
    let is_digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    digest.strip_prefix(ALGORITHM).filter(|digits| digits.len() == 64 && digits.bytes().all(is_digit))
}

impl Folder {
    /// That of a data folder, without what an earlier process didn't finish.
    pub(crate) fn open(data: &Path) -> Self {
        let path = data.join(FOLDER);
        // Most have none.
        let _ = std::fs::remove_dir_all(path.join(INCOMING));
        Self { path, names: Mutex::default(), next: AtomicU64::default() }
    }

    fn lock(&self) -> MutexGuard<'_, ()> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn file(&self, digest: &str) -> io::Result<PathBuf> {
        digits(digest).map(|digits| self.path.join(digits)).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub(super) fn has(&self, digest: &str) -> bool {
        self.file(digest).is_ok_and(|file| file.exists())
    }

    /// Whether it is here; it counts as new then.
    pub(super) fn renew(&self, digest: &str) -> bool {
        let _held = self.lock();
        self.file(digest).and_then(File::open).and_then(|file| file.set_modified(SystemTime::now())).is_ok()
    }

    /// At most so many bytes from an offset on; none at the end.
    pub(super) fn read(&self, digest: &str, offset: u64, most: usize) -> io::Result<Vec<u8>> {
        let mut part = vec![0; most];
        let length = File::open(self.file(digest)?)?.read_at(&mut part, offset)?;
        part.truncate(length);
        Ok(part)
    }

    /// The digests of all that are here.
    pub(super) fn digests(&self) -> Vec<String> {
        let entries = std::fs::read_dir(&self.path).into_iter().flatten().flatten();
        let named = entries.map(|entry| format!("{ALGORITHM}{}", entry.file_name().to_string_lossy()));
        named.filter(|digest| digits(digest).is_some()).collect()
    }

    /// Removes one, unless it was written or renewed within a time.
    pub(super) fn remove_if_older(&self, digest: &str, age: Duration) -> io::Result<()> {
        let (_held, file) = (self.lock(), self.file(digest)?);
        let is_old = file.metadata()?.modified()?.elapsed().is_ok_and(|since| since >= age);
        if is_old { std::fs::remove_file(file) } else { Ok(()) }
    }

    /// Begins a new one.
    pub(super) fn begin(self: &Arc<Self>) -> io::Result<Incoming> {
        let incoming = self.path.join(INCOMING);
        if !incoming.exists() {
            std::fs::create_dir_all(&incoming)?;
            File::open(self.path.parent().unwrap_or(&self.path))?.sync_all()?;
        }
        let path = incoming.join(self.next.fetch_add(1, Ordering::Relaxed).to_string());
        Ok(Incoming { folder: Arc::clone(self), file: File::create(&path)?, path, hash: Sha256::new(), size: 0 })
    }
}

/// A blob that is being written. Dropped, it leaves nothing.
#[derive(Debug)]
pub(crate) struct Incoming {
    folder: Arc<Folder>,
    path: PathBuf,
    file: File,
    hash: Sha256,
    size: u64,
}

impl Incoming {
    /// Bytes so far.
    pub(crate) const fn size(&self) -> u64 {
        self.size
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), BlobError> {
        self.size += bytes.len() as u64;
        if self.size > BLOB_BYTES_MAX {
            return Err(BlobError::TooLarge);
        }
        let disk = rustix::fs::fstatvfs(&self.file).map_err(io::Error::from)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < BLOB_ROOM_BYTES_MIN {
            return Err(BlobError::Full);
        }
        self.hash.update(bytes);
        Ok(self.file.write_all(bytes)?)
    }

    /// Gives it its name, if that is the one that is expected.
    pub(super) fn finish(self, expected: Option<&str>) -> Result<Blob, BlobError> {
        let digest = format!("{ALGORITHM}{}", hex(&self.hash.clone().finalize()));
        if expected.is_some_and(|expected| expected != digest) {
            return Err(BlobError::Other(digest));
        }
        self.file.set_modified(SystemTime::now())?;
        self.file.sync_all()?;
        let held = self.folder.lock();
        std::fs::rename(&self.path, self.folder.file(&digest)?)?;
        drop(held);
        File::open(&self.folder.path)?.sync_all()?;
        Ok(Blob { digest, size: self.size })
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        // One that was finished isn't there any more.
        let _ = std::fs::remove_file(&self.path);
    }
}
