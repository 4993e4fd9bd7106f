//! Blobs as the attachments of a backup: written from a running controller, and read into a data folder.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use drydock_consensus::Cipher;
use drydock_consensus::snapshot::archive::Unpacking;
use drydock_data_folder::blobs::{Folder, Incoming, digest_of};
use drydock_proto::control::BackupBlobPart;
use drydock_service_io::host::blobs::BlobError;
use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use prost::Message as _;
use sha2::{Digest as _, Sha256};
use tokio::sync::OwnedRwLockReadGuard;

use crate::core::Core;
use crate::membership::recovery::RecoveryError;

/// While it is held, this controller removes no blob.
pub(crate) type Hold = OwnedRwLockReadGuard<()>;

pub(crate) async fn hold(core: &Core) -> Hold {
    Arc::clone(&core.blobs.garbage).read_owned().await
}

/// The order in which blobs are backed up. Those that are missing here come first, because other controllers don't hold them back.
pub(crate) fn in_order(core: &Core, referenced: &BTreeSet<String>) -> Vec<String> {
    let here = core.blobs.folder.digests();
    referenced.difference(&here).chain(referenced.intersection(&here)).cloned().collect()
}

/// The attachments of one blob; `None` if no reachable controller has it.
pub(crate) async fn pack(
    core: &Core,
    digest: String,
) -> Result<Option<BoxStream<'static, Result<Vec<u8>, BlobError>>>, BlobError> {
    let parts = match core.read_blob(&digest, 0..u64::MAX).await {
        Err(BlobError::Nowhere(_)) => return Ok(None),
        parts => parts?.map_ok(|data| BackupBlobPart { data: data.into(), digest: String::new() }),
    };
    let end = stream::iter([Ok(BackupBlobPart { data: Vec::new(), digest })]);
    Ok(Some(parts.chain(end).map_ok(|part| part.encode_to_vec()).boxed()))
}

/// Reads the blobs of a backup, and compares each with its digest.
pub(crate) fn verify(archive: &mut Unpacking<impl Read>) -> Result<(), RecoveryError> {
    let mut hash = Sha256::new();
    while let Some(attachment) = archive.attachment()? {
        let part =
            BackupBlobPart::decode(&attachment[..]).map_err(|error| RecoveryError::Content(error.to_string()))?;
        hash.update(&part.data);
        if !part.digest.is_empty() && digest_of(std::mem::take(&mut hash)) != part.digest {
            return Err(RecoveryError::Content(format!("the blob {} doesn't match its digest", part.digest)));
        }
    }
    Ok(())
}

/// Writes the blobs of a backup into a data folder. Each blob must match its digest.
pub(crate) fn unpack(archive: &mut Unpacking<impl Read>, data: &Path, cipher: &Cipher) -> Result<(), RecoveryError> {
    let (folder, mut open) = (Arc::new(Folder::open(data, cipher)), None::<Incoming>);
    let failed = |error: BlobError| match error {
        BlobError::Other(_) | BlobError::TooLarge => {
            RecoveryError::Content("a blob doesn't match its digest".to_owned())
        }
        error => RecoveryError::Blobs(error.to_string()),
    };
    while let Some(attachment) = archive.attachment()? {
        let part =
            BackupBlobPart::decode(&attachment[..]).map_err(|error| RecoveryError::Content(error.to_string()))?;
        let mut incoming = open.take().map_or_else(|| folder.begin(), Ok).map_err(|error| failed(error.into()))?;
        incoming.write(&part.data).map_err(failed)?;
        if part.digest.is_empty() {
            open = Some(incoming);
        } else {
            incoming.finish(Some(&part.digest)).map_err(failed)?;
        }
    }
    Ok(())
}
