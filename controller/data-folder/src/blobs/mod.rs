//! The folder `blobs` of a controller: a file for each blob, named by the SHA-256 of its bytes. A file gets its name once it is complete
//! and on the disk. A file whose bytes no longer match its name is set aside when that is noticed. Files are encrypted, and digests and sizes
//! are those of the plain text. Whatever isn't `async` here may block.

#[cfg(test)]
mod model;
mod sums;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File, Metadata, Permissions};
use std::io::{self, Write as _};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use bytes::{Bytes, BytesMut};
use drydock_consensus::cipher::{Cipher, Mark, SealedFile};
use drydock_kit::blobs::{BLOB_BYTES_MAX, Blob};
use drydock_service_io::host::blobs::BlobError;
use futures_util::{Stream, TryStreamExt as _};
use rustix::io::Errno;
use sha2::{Digest as _, Sha256};
use tokio::sync::Notify;

use self::sums::{Summing, Sums};
use crate::limits::{BLOB_ALWAYS_VERIFIED_BYTES_MAX, BLOB_PART_BYTES, BLOB_ROOM_BYTES_MIN};

/// Its name within the data folder.
pub const FOLDER: &str = "blobs";
/// Within it, for what isn't whole yet.
const INCOMING: &str = "incoming";
/// Within it, for damaged files. They stay until a good copy arrives, because they may be all that is left of an object.
const DAMAGED: &str = "damaged";
const ALGORITHM: &str = "sha256:";
/// Objects hold things such as Terraform's state, so only the owner may enter the folder.
const PRIVATE: u32 = 0o700;

/// A file's inode, size and time of last change. Any write through the file system changes the stamp.
type Stamp = (u64, u64, i64, i64);

fn stamp(file: &Metadata) -> Stamp {
    (file.ino(), file.len(), file.ctime(), file.ctime_nsec())
}

/// It is made with its first blob.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    cipher: Cipher,
    /// The stamps that large files had when they were last verified, and the checksums of their parts. The lock is also held while a file
    /// is renewed, replaced or removed, so that no file goes that somebody was just promised.
    verified: Mutex<BTreeMap<String, (Stamp, Sums)>>,
    next: AtomicU64,
    /// Files that this process has found damaged.
    pub damaged: AtomicU64,
    /// Notified when a blob may be missing.
    pub needs_repair: Notify,
}

/// The digits of a digest; `None` where it isn't one. Nothing else is ever a file's name.
pub fn digits(digest: &str) -> Option<&str> {
    let is_digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    digest.strip_prefix(ALGORITHM).filter(|digits| digits.len() == 64 && digits.bytes().all(is_digit))
}

/// An encrypted file begins with the first bytes of its digest. A blob in plain text can begin with any fixed mark, but not with those.
fn mark(digest: &str) -> Mark {
    let first = digits(digest).and_then(|digits| u64::from_str_radix(&digits[..16], 16).ok());
    first.unwrap_or_default().to_be_bytes()
}

impl Folder {
    /// That of a data folder, without what an earlier process didn't finish.
    pub fn open(data: &Path, cipher: &Cipher) -> Self {
        let path = data.join(FOLDER);
        // Most have none.
        let _ = std::fs::remove_dir_all(path.join(INCOMING));
        // Earlier releases made the folder readable by everybody.
        let _ = std::fs::set_permissions(&path, Permissions::from_mode(PRIVATE));
        let (next, damaged) = Default::default();
        Self { path, cipher: cipher.clone(), verified: Mutex::default(), next, damaged, needs_repair: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Stamp, Sums)>> {
        self.verified.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn file(&self, digest: &str) -> io::Result<PathBuf> {
        digits(digest).map(|digits| self.path.join(digits)).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn aside(&self, digest: &str) -> PathBuf {
        self.path.join(DAMAGED).join(digits(digest).unwrap_or_default())
    }

    /// Whether a blob is here and matches its digest. A large file is hashed again only if it has changed since it was last verified.
    pub fn is_intact(self: &Arc<Self>, digest: &str) -> Result<bool, BlobError> {
        let verified = self.read(digest, 0..u64::MAX).and_then(|mut reader| {
            let is_known = self.lock().get(digest).is_some_and(|(stamp, _)| *stamp == reader.stamp);
            if is_known { Ok(()) } else { reader.try_for_each(|part| part.map(drop)) }
        });
        match verified {
            Ok(()) => Ok(true),
            Err(BlobError::Nowhere(_) | BlobError::Damaged(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Starts a blob's grace period again, if the blob is here.
    pub fn renew(&self, digest: &str) -> io::Result<()> {
        let _held = self.lock();
        match self.file(digest).and_then(File::open) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            file => file?.set_modified(SystemTime::now()),
        }
    }

    /// Opens a range of a blob. The range may reach past the blob's end.
    pub fn read(self: &Arc<Self>, digest: &str, range: Range<u64>) -> Result<Reader, BlobError> {
        // Before the file is opened: a damaged file loses its checksums when it is set aside.
        let verified = self.lock();
        let sums = verified.get(digest).map(|(_, sums)| sums.clone());
        let file = match self.file(digest).and_then(File::open) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(BlobError::Nowhere(digest.to_owned())),
            file => file?,
        };
        drop(verified);
        let metadata = file.metadata()?;
        let file = match SealedFile::open(file, &self.cipher, mark(digest)) {
            // A controller has all keys of its folder, so the file's head is damaged.
            Err(error) if error.kind() == io::ErrorKind::InvalidData || is_damage(&error) => {
                self.set_aside(digest, stamp(&metadata))?;
                return Err(BlobError::Damaged(digest.to_owned()));
            }
            file => file?,
        };
        let size = file.size()?;
        Ok(Reader {
            folder: Arc::clone(self),
            digest: digest.to_owned(),
            file,
            stamp: stamp(&metadata),
            size,
            sums,
            hash: (range.start == 0 && range.end >= size).then(Default::default),
            left: Some(range.start.min(size)..range.end.min(size)),
            buffer: BytesMut::new(),
        })
    }

    /// The digests of all blobs that are here.
    pub fn digests(&self) -> BTreeSet<String> {
        digests_in(&self.path)
    }

    /// Removes one, unless it was written or renewed within a time.
    pub fn remove_if_older(&self, digest: &str, age: Duration) -> io::Result<()> {
        let (mut verified, file) = (self.lock(), self.file(digest)?);
        if file.metadata()?.modified()?.elapsed().is_ok_and(|since| since >= age) {
            verified.remove(digest);
            std::fs::remove_file(file)?;
        }
        Ok(())
    }

    /// Removes the damaged files, except those of the blobs that are still `missing`.
    pub fn remove_damaged(&self, missing: &BTreeSet<String>) -> io::Result<()> {
        let _held = self.lock();
        let damaged = digests_in(&self.path.join(DAMAGED));
        damaged.difference(missing).try_for_each(|digest| std::fs::remove_file(self.aside(digest)))
    }

    /// Moves a damaged file out of the way, unless a good copy has replaced it meanwhile.
    fn set_aside(&self, digest: &str, (inode, ..): Stamp) -> io::Result<()> {
        let (mut verified, file) = (self.lock(), self.file(digest)?);
        if file.metadata().is_ok_and(|now| now.ino() == inode) {
            tracing::error!(digest, "a blob's file is damaged: it is set aside, and fetched from another controller");
            verified.remove(digest);
            self.damaged.fetch_add(1, Ordering::Relaxed);
            std::fs::create_dir_all(self.path.join(DAMAGED))?;
            std::fs::rename(file, self.aside(digest))?;
            self.needs_repair.notify_one();
        }
        Ok(())
    }

    /// Begins a new one.
    pub fn begin(self: &Arc<Self>) -> io::Result<Incoming> {
        let incoming = self.path.join(INCOMING);
        if !incoming.exists() {
            DirBuilder::new().recursive(true).mode(PRIVATE).create(&incoming)?;
            File::open(self.path.parent().unwrap_or(&self.path))?.sync_all()?;
        }
        let path = incoming.join(self.next.fetch_add(1, Ordering::Relaxed).to_string());
        let (hash, summing) = Default::default();
        let file = SealedFile::create(File::create(&path)?, &self.cipher)?;
        Ok(Incoming { folder: Arc::clone(self), file, path, hash, summing, size: 0 })
    }
}

fn is_damage(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::UnexpectedEof || Errno::from_io_error(error) == Some(Errno::IO)
}

fn digests_in(folder: &Path) -> BTreeSet<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let named = entries.map(|entry| format!("{ALGORITHM}{}", entry.file_name().to_string_lossy()));
    named.filter(|digest| digits(digest).is_some()).collect()
}

/// The digest that names a blob with this hash.
pub fn digest_of(hash: Sha256) -> String {
    format!("{ALGORITHM}{}", hex::encode(hash.finalize()))
}

/// The parts of a range of a blob. Each part of a large blob is compared with its checksum. If the range is the whole blob, its digest is
/// checked too, before the last part is returned.
#[derive(Debug)]
pub struct Reader {
    folder: Arc<Folder>,
    digest: String,
    file: SealedFile,
    stamp: Stamp,
    size: u64,
    sums: Option<Sums>,
    hash: Option<(Sha256, Summing)>,
    /// `None` after the last part, or after an error.
    left: Option<Range<u64>>,
    /// Reused once the previous part is dropped. The allocator is slow to reclaim what another thread frees, so fresh buffers
    /// would cost about 25 MiB for each thread that reads.
    buffer: BytesMut,
}

impl Reader {
    fn part(&mut self, left: Range<u64>) -> Result<Bytes, BlobError> {
        let begin = left.start - left.start % BLOB_PART_BYTES as u64;
        let within = |end: u64| usize::try_from(end.saturating_sub(begin)).unwrap_or(usize::MAX).min(BLOB_PART_BYTES);
        self.buffer.resize(within(self.size), 0);
        let mut part = self.buffer.split();
        if let Err(error) = self.file.read_exact_at(&mut part, begin) {
            return Err(if is_damage(&error) { self.damaged() } else { error.into() });
        }
        if !part.is_empty() && self.sums.as_ref().is_some_and(|sums| !sums.matches(begin, &part)) {
            return Err(self.damaged());
        }
        if let Some((hash, summing)) = &mut self.hash {
            hash.update(&part);
            summing.update(&part);
        }
        self.left = Some(begin + part.len() as u64..left.end).filter(|rest| !rest.is_empty());
        if let Some((hash, summing)) = self.hash.take_if(|_| self.left.is_none()) {
            if digest_of(hash) != self.digest {
                return Err(self.damaged());
            }
            if self.size > BLOB_ALWAYS_VERIFIED_BYTES_MAX {
                self.folder.lock().insert(self.digest.clone(), (self.stamp, summing.sums()));
            }
        }
        part.truncate(within(left.end));
        let skipped = within(left.start).min(part.len());
        Ok(part.freeze().slice(skipped..))
    }

    fn damaged(&self) -> BlobError {
        match self.folder.set_aside(&self.digest, self.stamp) {
            Ok(()) => BlobError::Damaged(self.digest.clone()),
            Err(error) => error.into(),
        }
    }
}

impl Iterator for Reader {
    type Item = Result<Bytes, BlobError>;

    fn next(&mut self) -> Option<Self::Item> {
        let left = self.left.take()?;
        Some(self.part(left))
    }
}

/// A blob that is being written. Dropped, it leaves nothing.
#[derive(Debug)]
pub struct Incoming {
    folder: Arc<Folder>,
    path: PathBuf,
    file: SealedFile,
    hash: Sha256,
    summing: Summing,
    size: u64,
}

impl Incoming {
    /// Bytes so far.
    pub const fn size(&self) -> u64 {
        self.size
    }

    /// Adds bytes at its end.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), BlobError> {
        self.size += bytes.len() as u64;
        if self.size > BLOB_BYTES_MAX {
            return Err(BlobError::TooLarge);
        }
        let disk = rustix::fs::fstatvfs(self.file.file()).map_err(io::Error::from)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < BLOB_ROOM_BYTES_MIN {
            return Err(BlobError::Full);
        }
        self.hash.update(bytes);
        self.summing.update(bytes);
        Ok(self.file.write_all(bytes)?)
    }

    /// Gives it its name, if that is the one that is expected.
    pub fn finish(self, expected: Option<&str>) -> Result<Blob, BlobError> {
        let digest = digest_of(self.hash.clone());
        if expected.is_some_and(|expected| expected != digest) {
            return Err(BlobError::Other(digest));
        }
        self.file.set_mark(mark(&digest))?;
        self.file.file().set_modified(SystemTime::now())?;
        self.file.file().sync_all()?;
        let mut verified = self.folder.lock();
        std::fs::rename(&self.path, self.folder.file(&digest)?)?;
        if self.size > BLOB_ALWAYS_VERIFIED_BYTES_MAX {
            verified.insert(digest.clone(), (stamp(&self.file.file().metadata()?), self.summing.sums()));
        }
        drop(verified);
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

/// The disk may block, and digests take their time: not on a worker of the runtime.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BlobError> + Send + 'static,
) -> Result<T, BlobError> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

impl Incoming {
    /// With more bytes.
    pub async fn with(mut self, bytes: Bytes) -> Result<Self, BlobError> {
        blocking(move || self.write(&bytes).map(|()| self)).await
    }

    /// With all that a stream has.
    pub async fn with_all<E: From<BlobError>>(
        mut self,
        parts: impl Stream<Item = Result<Bytes, E>>,
    ) -> Result<Self, E> {
        let (mut parts, mut waiting) = (std::pin::pin!(parts), Vec::new());
        while let Some(part) = parts.try_next().await? {
            waiting.extend_from_slice(&part);
            if waiting.len() >= BLOB_PART_BYTES {
                self = self.with(std::mem::take(&mut waiting).into()).await?;
            }
        }
        Ok(self.with(waiting.into()).await?)
    }
}

/// What is wrong with a controller's blobs, as the ends of sentences that begin with its name.
pub fn troubles(missing: u64, has_no_room: bool) -> impl Iterator<Item = String> {
    let noun = if missing == 1 { "blob" } else { "blobs" };
    let missing = (missing > 0).then(|| format!("is missing {missing} {noun} (objects, image layers or snapshots)"));
    let mib = BLOB_ROOM_BYTES_MIN / (1_024 * 1_024);
    let full =
        has_no_room.then(|| format!("has less than {mib} MiB of disk space, and stores no more objects or layers"));
    missing.into_iter().chain(full)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::unix::fs::FileExt as _;

    use super::*;

    fn cipher() -> Cipher {
        let cipher = Cipher::default();
        cipher.seal_with(&drydock_consensus::cipher::Key { id: 1, bytes: [1; 32] });
        cipher
    }

    fn stored(folder: &Arc<Folder>, bytes: &[u8]) -> (String, PathBuf) {
        let mut incoming = folder.begin().unwrap();
        incoming.write(bytes).unwrap();
        let digest = incoming.finish(None).unwrap().digest;
        let file = folder.file(&digest).unwrap();
        (digest, file)
    }

    #[test]
    fn a_changed_or_truncated_file_is_set_aside_until_a_good_copy_arrives() {
        let data = tempfile::tempdir().unwrap();
        let folder = Arc::new(Folder::open(data.path(), &cipher()));
        for damaged in ["{\"serial\": 9}", "{\"serial\"", ""] {
            let (digest, file) = stored(&folder, b"{\"serial\": 7}");
            assert!(folder.is_intact(&digest).unwrap());
            std::fs::write(&file, damaged).unwrap();
            assert!(!folder.is_intact(&digest).unwrap() && folder.digests().is_empty(), "{damaged}");
            folder.remove_damaged(&BTreeSet::from([digest.clone()])).unwrap();
            assert_eq!(std::fs::read_to_string(folder.aside(&digest)).unwrap(), damaged);
            folder.remove_damaged(&BTreeSet::new()).unwrap();
            assert!(!folder.aside(&digest).exists());
        }
        assert_eq!(folder.damaged.load(Ordering::Relaxed), 3);
        assert_eq!(folder.path.metadata().unwrap().mode() & 0o777, 0o700);
    }

    #[test]
    fn a_range_of_a_large_blob_never_has_bytes_that_rotted_after_its_verification() {
        let data = tempfile::tempdir().unwrap();
        let part = BLOB_PART_BYTES as u64;
        let bytes: Vec<u8> = (0..5 * part + 9).map(|at| (at % 251) as u8).collect();
        let uploaded = Arc::new(Folder::open(data.path(), &cipher()));
        // The checksums come from the upload or, after a restart, from the first verification.
        for folder in [Arc::clone(&uploaded), Arc::new(Folder::open(data.path(), &cipher()))] {
            let (digest, file) = stored(&uploaded, &bytes);
            assert!(folder.is_intact(&digest).unwrap());
            let read =
                |range| folder.read(&digest, range).unwrap().collect::<Result<Vec<_>, _>>().map(|all| all.concat());
            for range in [0..1, 7..7, part - 1..2 * part + 1, 5 * part..5 * part + 9, 5 * part + 9..5 * part + 9] {
                let expected = &bytes[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()];
                assert!(read(range.clone()).unwrap() == expected, "{range:?}");
            }
            File::options().write(true).open(file).unwrap().write_all_at(&[255; 8], 3 * part + 50).unwrap();
            assert!(read(0..9).is_ok() && matches!(read(3 * part + 1..3 * part + 9), Err(BlobError::Damaged(_))));
            assert!(folder.digests().is_empty());
        }
    }

    #[test]
    fn files_are_encrypted_and_those_in_plain_text_stay_readable_whatever_they_begin_with() {
        let data = tempfile::tempdir().unwrap();
        let [plain, sealed] = [Cipher::default(), cipher()].map(|cipher| Arc::new(Folder::open(data.path(), &cipher)));
        let read = |digest: &str| sealed.read(digest, 0..u64::MAX).unwrap().next().unwrap().unwrap();
        let (digest, file) = stored(&sealed, b"s3cret");
        let encrypted = std::fs::read(&file).unwrap();
        assert!(!encrypted.ends_with(b"s3cret") && read(&digest) == b"s3cret"[..]);
        assert_eq!(read(&stored(&plain, &encrypted).0), encrypted);
        for at in 0..encrypted.len() {
            let mut damaged = encrypted.clone();
            damaged[at] ^= 1;
            std::fs::write(&file, damaged).unwrap();
            assert!(!sealed.is_intact(&digest).unwrap(), "byte {at}");
        }
    }

    #[test]
    fn garbage_stays_for_a_grace_period_from_its_last_reference() {
        let data = tempfile::tempdir().unwrap();
        let (folder, grace) = (Arc::new(Folder::open(data.path(), &cipher())), Duration::from_secs(600));
        for is_renewed in [true, false] {
            let (digest, file) = stored(&folder, b"state");
            File::open(&file).unwrap().set_modified(SystemTime::now() - 6 * grace).unwrap();
            if is_renewed {
                folder.renew(&digest).unwrap();
            }
            folder.remove_if_older(&digest, grace).unwrap();
            assert_eq!(file.exists(), is_renewed);
        }
    }

    #[test]
    fn damage_that_appears_during_a_read_withholds_the_last_part_and_spares_a_new_copy() {
        let data = tempfile::tempdir().unwrap();
        let folder = Arc::new(Folder::open(data.path(), &cipher()));
        let bytes = vec![7; BLOB_PART_BYTES + 1];
        let (digest, file) = stored(&folder, &bytes);
        let mut reader = folder.read(&digest, 0..u64::MAX).unwrap();
        File::options().write(true).open(file).unwrap().write_all_at(b"xxxxxxxx", 50).unwrap();
        stored(&folder, &bytes);
        assert_eq!(reader.next().unwrap().unwrap().len(), BLOB_PART_BYTES);
        assert!(matches!(reader.next(), Some(Err(BlobError::Damaged(_)))) && reader.next().is_none());
        assert!(folder.is_intact(&digest).unwrap());
    }
}
