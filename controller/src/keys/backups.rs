//! The key of a backup file, and what the file says about it in plain text.

use std::path::{Path, PathBuf};

use drydock_consensus::snapshot::envelope::{Encrypting, FileKey};
use drydock_data_folder::keys::{described, shown_file, usual_files};
use drydock_peers::hex;
use drydock_proto::control::{BackupEncryption, BackupHeader};
use drydock_proto::state::{Chunk, Header, chunk};
use drydock_service_io::host::vault::Vault;
use prost::Message as _;
use tonic::Status;

use crate::core::Core;
use crate::membership::identity;
use crate::membership::recovery::RecoveryError;

/// A format that no state will have. Earlier releases take the backup for that of a later release: they keep it, and refuse to restore it.
const UNKNOWN_FORMAT: u32 = u32::MAX;

fn file_key(vault: &Vault, encryption: &BackupEncryption) -> Option<FileKey> {
    let keys = vault.derive(&format!("drydock backup {}", encryption.salt));
    keys.into_iter().find(|key| key.name() == encryption.key).map(|key| key.bytes)
}

/// A new key for one file.
pub(crate) fn new_key(core: &Core) -> Result<(BackupEncryption, FileKey), Status> {
    let encryption = BackupEncryption {
        key: core.vault.ids().into_iter().next().unwrap_or_default(),
        controller: core.name.clone(),
        key_file: shown_file(&core.vault),
        salt: hex(identity::random().map_err(|error| Status::internal(error.to_string()))?),
    };
    let lacking = || {
        Status::unavailable(
            "this controller has no key for secrets to encrypt a backup with. A cluster gets its key once all controllers are \
             upgraded. If the key file is lost, put it back",
        )
    };
    let key = file_key(&core.vault, &encryption).ok_or_else(lacking)?;
    Ok((encryption, key))
}

/// Notes beside the key file that it must outlive its cluster. Blocks on the disk.
pub(crate) fn mark_key_file(vault: &Vault) {
    let mark = vault.file().with_added_extension(crate::config::KEY_HAS_BACKUPS);
    // Only `drydock up` reads the mark, and its controllers can write there.
    if let Err(error) = std::fs::write(&mark, "") {
        tracing::debug!(%error, mark = %mark.display(), "the key file isn't marked");
    }
}

/// Begins a file, and returns its first bytes too.
pub(crate) fn begin(header: &BackupHeader, key: &FileKey) -> (Encrypting, Vec<u8>) {
    let public = BackupHeader {
        index: header.index,
        secrets_keys: header.secrets_keys.clone(),
        blobs: header.blobs,
        encryption: header.encryption.clone(),
        ..BackupHeader::default()
    };
    let notice = Chunk { chunk: Some(chunk::Chunk::Header(Header { format: UNKNOWN_FORMAT, ..Header::default() })) };
    Encrypting::begin(&public.encode_to_vec(), &notice.encode_to_vec(), key)
}

/// The keys with which a backup is restored.
pub(crate) struct Found {
    pub(crate) vault: Vault,
    /// `None` for a backup in plain text.
    pub(crate) file_key: Option<FileKey>,
}

/// The keys in `given`, or else in one of the usual files of the data folder. `None` if an unencrypted backup was given no key.
///
/// # Errors
/// The file can't be read, or lacks a key that the backup needs.
pub(crate) fn find(header: &BackupHeader, data: &Path, given: Option<&Path>) -> Result<Option<Found>, RecoveryError> {
    let encryption = header.encryption.as_ref();
    let lacked = |vault: &Vault| {
        let has = vault.ids();
        encryption.map(|known| &known.key).into_iter().chain(&header.secrets_keys).find(|id| !has.contains(id)).cloned()
    };
    let vault = match given {
        Some(file) => Vault::if_present(file)?,
        None if encryption.is_none() => return Ok(None),
        None => {
            let usable = |file: PathBuf| Vault::of(&file).ok().filter(|vault| lacked(vault).is_none());
            usual_files(data).into_iter().find_map(usable).unwrap_or_default()
        }
    };
    let Some(needed) = lacked(&vault) else {
        return Ok(Some(Found { file_key: encryption.and_then(|known| file_key(&vault, known)), vault }));
    };
    let found = given.map_or_default(|file| format!(", and {} {}", file.display(), described(&vault)));
    let origin = encryption.map_or_default(|known| {
        format!(
            ". When the backup was made, {} had that key in {}",
            known.controller.escape_debug(),
            known.key_file.escape_debug()
        )
    });
    Err(RecoveryError::Key(format!(
        "the backup needs the key for secrets {needed}{found}{origin}. Name a file with that key in --secrets-key. Nothing was changed"
    )))
}
