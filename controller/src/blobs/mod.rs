//! The bytes of images and objects, which are too many for the log. The state names them by their digests; each controller keeps them
//! in a [`folder`]. A blob is on the disks of a majority before anything names it ([`peers`]), and each controller fetches what it
//! lacks and removes what nothing names any more ([`upkeep`]).

pub(crate) mod folder;
pub(crate) mod peers;
pub(crate) mod upkeep;

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use drydock_state::services::recorded::stored::{BLOB_BYTES_MAX, Blob};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};

use crate::core::Core;
use crate::limits::BLOB_PART_BYTES;
use folder::{Folder, Incoming};

/// Why bytes aren't kept, or can't be had.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BlobError {
    #[error("An object or a layer can have at most {BLOB_BYTES_MAX} bytes here.")]
    TooLarge,
    #[error("The controller's disk has no room for it.")]
    Full,
    /// They aren't those that were announced.
    #[error("The bytes have the digest {0}.")]
    Other(String),
    #[error("The controller's disk fails: {0}")]
    Disk(#[from] io::Error),
    #[error("No controller that can be reached has the blob {0}.")]
    Nowhere(String),
    #[error("A majority of the controllers must keep the bytes, and too few did: {0}")]
    TooFew(String),
}

/// Those of one controller.
#[derive(Debug)]
pub(crate) struct Blobs {
    folder: Arc<Folder>,
    /// Held by whoever fetches a blob, by its digest: others who want it wait for that one.
    fetching: Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>,
}

/// Bytes as digits.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The disk may block, and digests take their time: not on a worker of the runtime.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, BlobError> + Send + 'static,
) -> Result<T, BlobError> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

impl Blobs {
    pub(crate) fn open(data: &Path) -> Self {
        Self { folder: Arc::new(Folder::open(data)), fetching: Mutex::default() }
    }

    /// Begins a new one.
    pub(crate) async fn begin(&self) -> Result<Incoming, BlobError> {
        let folder = Arc::clone(&self.folder);
        blocking(move || Ok(folder.begin()?)).await
    }

    /// A part of one that is here; empty at its end.
    async fn part(&self, digest: &str, offset: u64, most: usize) -> Result<Bytes, BlobError> {
        let (folder, digest) = (Arc::clone(&self.folder), digest.to_owned());
        blocking(move || Ok(folder.read(&digest, offset, most)?.into())).await
    }
}

impl Incoming {
    /// With more bytes.
    async fn with(mut self, bytes: Bytes) -> Result<Self, BlobError> {
        blocking(move || self.write(&bytes).map(|()| self)).await
    }

    /// With all that a stream has.
    pub(crate) async fn with_all<E: From<BlobError>>(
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

impl Core {
    /// Makes a blob of what came, if it has the digest that is expected, and has a majority keep it. Unless the state names it soon,
    /// it is removed again.
    pub(crate) async fn keep_blob(&self, incoming: Incoming, expected: Option<String>) -> Result<Blob, BlobError> {
        let blob = blocking(move || incoming.finish(expected.as_deref())).await?;
        peers::spread(self, &blob.digest).await?;
        Ok(blob)
    }

    /// A range of the bytes that blobs are, one after the other. Those that aren't here are fetched first.
    pub(crate) async fn read_blobs(
        self: &Arc<Self>,
        blobs: &[Blob],
        range: Range<u64>,
    ) -> Result<impl Stream<Item = Result<Bytes, BlobError>> + Send + use<>, BlobError> {
        let (mut wanted, mut begin) = (Vec::new(), 0_u64);
        for Blob { digest, size } in blobs {
            let within = range.start.saturating_sub(begin)..range.end.saturating_sub(begin).min(*size);
            begin = begin.saturating_add(*size);
            if !within.is_empty() {
                peers::have(self, digest, None).await?;
                wanted.push((digest.clone(), within));
            }
        }
        let core = Arc::clone(self);
        Ok(stream::iter(wanted).flat_map(move |(digest, within)| parts(Arc::clone(&core), digest, within)))
    }
}

/// A range of a blob that is here, or what it has of it.
fn parts(core: Arc<Core>, digest: String, range: Range<u64>) -> impl Stream<Item = Result<Bytes, BlobError>> + Send {
    stream::try_unfold((core, digest, range), |(core, digest, range)| async move {
        let left = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        if left == 0 {
            return Ok(None);
        }
        let part = core.blobs.part(&digest, range.start, left.min(BLOB_PART_BYTES)).await?;
        let rest = range.start + part.len() as u64..range.end;
        Ok((!part.is_empty()).then_some((part, (core, digest, rest))))
    })
}
