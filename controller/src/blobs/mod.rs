//! The bytes of images and objects, which are too large for the log. The state refers to them by their digests, and each controller keeps
//! them in a [`Folder`]. A blob is on the disks of a majority before a write refers to it ([`peers`]). Each controller fetches the blobs
//! that it lacks, verifies those that it has, and removes garbage ([`upkeep`]). Changes of the membership wait for copies ([`audit`]).
//! The [`bodies`] of items and records do pass through the log, but are verified and fetched in the same way.

pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod bodies;
pub(crate) mod peers;
pub(crate) mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use drydock_consensus::Cipher;
use drydock_data_folder::blobs::{Folder, Incoming, Reader, blocking};
use drydock_kit::blobs::Blob;
use drydock_service_io::host::blobs::{BlobError, Kept};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::RwLock;

use crate::core::Core;
use crate::limits::BLOB_ROOM_BYTES_MIN;

/// Those of one controller.
#[derive(Debug)]
pub(crate) struct Blobs {
    folder: Arc<Folder>,
    /// Held by whoever fetches a blob, by its digest: others who want it wait for that one.
    fetching: Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>,
    /// Blobs that this controller lacks and couldn't copy at once.
    missing: AtomicU64,
    /// Whether the cluster stores blobs, or somebody has tried to.
    is_in_use: AtomicBool,
    /// Backups share this lock. No garbage is removed while they run.
    garbage: Arc<RwLock<()>>,
}

impl Blobs {
    pub(crate) fn open(data: &Path, cipher: &Cipher) -> Self {
        let (fetching, missing, is_in_use, garbage) = Default::default();
        Self { folder: Arc::new(Folder::open(data, cipher)), fetching, missing, is_in_use, garbage }
    }

    /// Begins a new one.
    pub(crate) async fn begin(&self) -> Result<Incoming, BlobError> {
        self.is_in_use.store(true, Ordering::Relaxed);
        self.in_folder(|folder| Ok(folder.begin()?)).await
    }

    /// How many blobs this controller lacks and couldn't copy at once.
    pub(crate) fn missing(&self) -> u64 {
        self.missing.load(Ordering::Relaxed)
    }

    /// How many damaged files this process has found.
    pub(crate) fn damaged(&self) -> u64 {
        self.folder.damaged.load(Ordering::Relaxed)
    }

    async fn in_folder<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<Folder>) -> Result<T, BlobError> + Send + 'static,
    ) -> Result<T, BlobError> {
        let folder = Arc::clone(&self.folder);
        blocking(move || work(&folder)).await
    }

    async fn is_intact(&self, digest: &str) -> Result<bool, BlobError> {
        let digest = digest.to_owned();
        self.in_folder(move |folder| folder.is_intact(&digest)).await
    }

    /// A range of a blob that is here. The file is opened when the first part is wanted.
    fn parts(&self, digest: &str, range: Range<u64>) -> impl Stream<Item = Result<Bytes, BlobError>> + Send + use<> {
        let (folder, digest) = (Arc::clone(&self.folder), digest.to_owned());
        let next = |mut reader: Reader| blocking(move || Ok(reader.next().transpose()?.map(|part| (part, reader))));
        let opened = stream::once(blocking(move || folder.read(&digest, range)));
        opened.map_ok(move |reader| stream::try_unfold(reader, next)).try_flatten()
    }
}

impl Core {
    /// Makes a blob of what came, if it has the digest that is expected, and has a majority keep it. Unless the state refers to it soon,
    /// it is removed again. Call [`Self::confirm_blob`] after the write that refers to it.
    pub(crate) async fn keep_blob(&self, incoming: Incoming, expected: Option<String>) -> Result<Kept, BlobError> {
        let blob = blocking(move || incoming.finish(expected.as_deref())).await?;
        let mut kept = Kept { blob, holders: BTreeSet::from([self.me]) };
        peers::spread(self, &mut kept).await?;
        Ok(kept)
    }

    /// Makes sure that a majority still holds a blob. A change of the membership doesn't wait for blobs to which the state doesn't refer
    /// yet, so the voters may be others by the time that the write is committed. If they are the same, this costs nothing.
    pub(crate) async fn confirm_blob(&self, mut kept: Kept) -> Result<(), BlobError> {
        peers::spread(self, &mut kept).await
    }

    /// Whether the cluster stores blobs, and this controller's disk has no room for more.
    pub(crate) fn has_no_room_for_blobs(&self) -> bool {
        self.blobs.is_in_use.load(Ordering::Relaxed) && self.disk.free_bytes() < BLOB_ROOM_BYTES_MIN
    }

    /// A range of the bytes that blobs are, one after the other. Each blob is verified first, and fetched if it is missing or damaged.
    /// Without room for a copy, its bytes are relayed from another controller.
    pub(crate) async fn read_blobs(
        &self,
        blobs: &[Blob],
        range: Range<u64>,
    ) -> Result<impl Stream<Item = Result<Bytes, BlobError>> + Send + use<>, BlobError> {
        let (mut wanted, mut begin) = (Vec::new(), 0_u64);
        for Blob { digest, size } in blobs {
            let within = range.start.saturating_sub(begin)..range.end.saturating_sub(begin).min(*size);
            begin = begin.saturating_add(*size);
            if !within.is_empty() {
                wanted.push(self.read_blob(digest, within).await?);
            }
        }
        Ok(stream::iter(wanted).flatten())
    }

    async fn read_blob(&self, digest: &str, range: Range<u64>) -> Result<peers::Parts, BlobError> {
        let had = peers::have(self, digest, &peers::others(self)).await;
        if had.is_err() {
            self.blobs.folder.needs_repair.notify_one();
        }
        match had {
            Ok(()) => Ok(self.blobs.parts(digest, range).boxed()),
            Err(BlobError::Full) => peers::relay(self, digest, range).await,
            Err(error) => Err(error),
        }
    }
}
