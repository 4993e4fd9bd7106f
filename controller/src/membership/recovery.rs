//! A new cluster of one controller, made of what is left of a lost one: of a data folder, or of a backup. Nothing runs meanwhile.
//!
//! The new controller has an id of its own, and those of all controllers before count as removed: one that comes back, with
//! whatever disk, is told so by the new one and ends, and can't make a majority with its like. The cluster's fingerprint stays, by
//! which `initial` still names it. Agents know their cluster by what is in the state.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use drydock_access::Trust;
use drydock_bodies::{BodyFile, own_snapshot, whole_snapshot};
use drydock_consensus::log_store::identity_of;
use drydock_consensus::node::SNAPSHOTS;
use drydock_consensus::offline::{self, Founder};
use drydock_consensus::snapshot::archive::{ArchiveError, Unpacking};
use drydock_consensus::snapshot::envelope::Decrypting;
pub use drydock_consensus::snapshot::envelope::FileKey;
use drydock_consensus::{
    Cipher, EntryRef, Fatal, Halt, Identity, Membership, RaftId, Role, SnapshotError, SnapshotSource, StateMachine,
    StoreError,
};
use drydock_data_folder::blobs::{FOLDER, Folder};
use drydock_data_folder::keys::FolderKeys;
pub use drydock_data_folder::keys::KeyError;
use drydock_peers::from_hex;
use drydock_peers::members::{encode_context, member_name};
use drydock_proto::control::BackupHeader;
use drydock_service_io::host::clock::{Clock, Clocks};
use drydock_service_io::host::vault::{self, Vault, VaultError};
use drydock_state::containment::Batch;
use drydock_state::{ImportError, Millis, ScopeId, State};
use drydock_tls::{CREDENTIALS_FILE, Credentials};
use prost::Message as _;

use crate::blobs;
use crate::config::LogStoreKind;
use crate::keys::backups;
use crate::membership::identity::{self, NoRandomness};
use crate::replica::machine::{empty_state, import};
use crate::run::store_of;

/// Why no cluster could be made. The folder is as it was.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// There is nothing to go on from.
    #[error("{path} holds nothing of a cluster: give the data folder of a controller that took part in it")]
    Nothing {
        /// The folder.
        path: PathBuf,
    },
    /// Somebody has it open.
    #[error("a controller runs on {path}: stop it first")]
    Running {
        /// The folder.
        path: PathBuf,
    },
    /// A backup would have to take the place of something.
    #[error("{path} is the data folder of a controller already: give an empty one")]
    Taken {
        /// The folder.
        path: PathBuf,
    },
    /// The folder is damaged, or the disk failed.
    #[error(transparent)]
    Disk(#[from] Fatal),
    /// The file is no backup, or isn't whole.
    #[error("this is no backup that can be restored: {0}")]
    Archive(#[from] ArchiveError),
    /// The file is whole, and yet can't be used.
    #[error("this backup can't be restored: {0}")]
    Content(String),
    /// The file is whole, but its state can't be read: a newer version made it, say.
    #[error("this backup can't be restored: {0}")]
    State(#[from] ImportError),
    /// The backup needs another key.
    #[error("{0}")]
    Key(String),
    /// The key file can't be used.
    #[error(transparent)]
    KeyFile(#[from] VaultError),
    /// The folder needs another key.
    #[error(transparent)]
    FolderKey(#[from] KeyError),
    /// The blobs don't fit on the disk, or the disk failed.
    #[error("the backup's objects and image layers can't be written: {0}")]
    Blobs(String),
    /// The file with the controller's credentials can't be replaced.
    #[error("the controller's credentials can't be prepared: {0}")]
    Credentials(std::io::Error),
    /// The operating system gives no randomness.
    #[error(transparent)]
    Randomness(#[from] NoRandomness),
}

/// What is left of a lost cluster in the folder of one of its controllers. While it is held no controller can start there.
#[derive(Debug)]
pub struct Remains(offline::Remains<Replay>, PathBuf);

/// What the folder tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Findings {
    /// Whose folder it is.
    pub name: String,
    /// The others that were members.
    pub others: Vec<String>,
    /// The last entry of the log.
    pub index: u64,
    /// When the last write came, in milliseconds since 1970, by the clock of who led then. What came after it never got here.
    pub last_write: Millis,
    /// Ids of the keys that parameters and secrets are encrypted with.
    pub secrets_keys: Vec<String>,
    /// Blobs to which the state refers, and which the folder lacks.
    pub missing_blobs: usize,
    /// The items and records that are damaged in the folder, in words.
    pub lost: Vec<String>,
}

impl Remains {
    /// Reads a controller's data folder, and changes nothing. Without `key_file`, the key is looked for where the controller last had it.
    ///
    /// # Errors
    /// There is nothing in it, a controller runs on it, it is damaged, or its key is missing.
    pub fn read(folder: &Path, key_file: Option<&Path>) -> Result<Self, RecoveryError> {
        let nothing = || RecoveryError::Nothing { path: folder.to_owned() };
        let keys = FolderKeys::unlocked(folder, key_file)?;
        let read = Replay::read(folder, keys.cipher()).map_err(|error| in_use(folder, error))?;
        // A controller that never heard of its cluster has no members.
        let remains = read.filter(|remains| !remains.membership.is_empty()).ok_or_else(nothing)?;
        Ok(Self(remains, folder.to_owned()))
    }

    /// What it has found.
    #[must_use]
    pub fn findings(&self) -> Findings {
        let Self(remains, folder) = self;
        let members = remains.membership.members();
        let own = remains.identity.raft_id;
        Findings {
            name: member_name(&remains.membership, own),
            others: members.keys().filter(|id| **id != own).map(|id| member_name(&remains.membership, *id)).collect(),
            index: remains.index,
            last_write: remains.state_machine.0.now(),
            secrets_keys: keys(&remains.state_machine.0),
            missing_blobs: missing_blobs(&remains.state_machine.0, folder),
            lost: blobs::bodies::describe_losses(&remains.state_machine.0),
        }
    }

    /// Makes the folder that of a new cluster's only controller; gives where the old content is kept.
    ///
    /// # Errors
    /// The disk's error.
    pub fn recover(self) -> Result<PathBuf, RecoveryError> {
        let Self(mut remains, folder) = self;
        let index = skip_lost_numbers(&mut remains.state_machine.0, remains.index)?;
        let gone = everybody(&remains.membership, remains.identity.raft_id);
        let founder = founder(remains.identity.fingerprint, (index, remains.term), gone)?;
        reset_credentials(&remains.state_machine.0, &folder).map_err(RecoveryError::Credentials)?;
        Ok(remains.recover(&founder)?)
    }
}

/// A backup that is being read.
pub struct Backup {
    /// What it says of itself. Until an encrypted backup is decrypted, that is little more than which key it needs.
    pub header: BackupHeader,
    /// The same, as it is in the file.
    header_bytes: Vec<u8>,
    chunks: Unpacking<Box<dyn Read>>,
}

/// What a restore has made.
#[derive(Debug)]
pub struct Restored {
    /// What the backup says of itself.
    pub header: BackupHeader,
    /// How many of the state's blobs the folder lacks.
    pub missing_blobs: usize,
    /// The file with the key that the folder is encrypted with.
    pub key_file: Option<PathBuf>,
}

impl Backup {
    /// Reads the beginning.
    ///
    /// # Errors
    /// It is no backup, or its beginning is damaged.
    pub fn open(file: Box<dyn Read>) -> Result<Self, RecoveryError> {
        let (header_bytes, chunks) = Unpacking::open(file)?;
        let header =
            BackupHeader::decode(&header_bytes[..]).map_err(|error| RecoveryError::Content(error.to_string()))?;
        Ok(Self { header, header_bytes, chunks })
    }

    /// The backup inside an encrypted one. Without a key, it must be in plain text, as earlier releases wrote it.
    ///
    /// # Errors
    /// It is damaged or was changed, or the key isn't its key.
    pub fn decrypted(self, key: Option<&FileKey>) -> Result<Self, RecoveryError> {
        match key {
            Some(key) => Self::open(Box::new(Decrypting::begin(&self.header_bytes, self.chunks, key)?)),
            None if self.header.encryption.is_none() => Ok(self),
            None => Err(RecoveryError::Key("the backup is encrypted, and its key is missing".to_owned())),
        }
    }

    /// Makes an empty folder that of a new cluster's only controller, with the state and the blobs that are in the backup. Without
    /// `key_file`, the key is looked for in the folder and beside it.
    ///
    /// # Errors
    /// The folder isn't empty; or the backup isn't whole, is of a newer version, or needs another key. Then the folder stays as it was.
    pub fn restore(
        self,
        folder: &Path,
        key_file: Option<&Path>,
        log_store: LogStoreKind,
    ) -> Result<Restored, RecoveryError> {
        if identity_of(folder).map_err(Fatal::from)?.is_some() {
            return Err(RecoveryError::Taken { path: folder.to_owned() });
        }
        let found = backups::find(&self.header, folder, key_file)?;
        let backup = self.decrypted(found.as_ref().and_then(|found| found.file_key.as_ref()))?;
        let (header, vault) = (backup.header.clone(), found.map_or_default(|found| found.vault));
        let mut new_folders = vec![folder.join(FOLDER), folder.join(SNAPSHOTS), folder.to_owned()];
        new_folders.retain(|path| !path.exists());
        let restored = backup.unpack(folder, &vault, log_store);
        if restored.is_ok() {
            drop(drydock_tls::make_private(folder));
        } else {
            FolderKeys::forget(folder);
            // They may not have been made yet.
            new_folders.iter().for_each(|path| drop(std::fs::remove_dir_all(path)));
        }
        Ok(Restored {
            header,
            missing_blobs: restored?,
            key_file: (!vault.is_empty()).then(|| vault.file().to_owned()),
        })
    }

    /// Reads the backup to its end as [`Self::restore`] would, but writes nothing.
    ///
    /// # Errors
    /// It can't be restored, or at least not by this release.
    pub fn verify(mut self) -> Result<(), RecoveryError> {
        self.read_state(|chunks| State::verify(&drydock_services::ALL, chunks))?;
        blobs::backup::verify(&mut self.chunks)
    }

    fn read_state<T>(
        &mut self,
        import: impl FnOnce(&mut dyn Iterator<Item = Vec<u8>>) -> Result<T, ImportError>,
    ) -> Result<T, RecoveryError> {
        let mut broken = None;
        let imported =
            import(&mut self.chunks.by_ref().map_while(|chunk| chunk.map_err(|error| broken = Some(error)).ok()));
        if let Some(error) = broken {
            return Err(error.into());
        }
        Ok(imported?)
    }

    fn unpack(mut self, folder: &Path, vault: &Vault, log_store: LogStoreKind) -> Result<usize, RecoveryError> {
        let snapshots = folder.join(SNAPSHOTS);
        let unusable =
            |source| Fatal::from(SnapshotError::Io { doing: "making folder", path: snapshots.clone(), source });
        std::fs::create_dir_all(&snapshots).map_err(unusable)?;
        FolderKeys::forget(folder);
        let mut keys = FolderKeys::read(folder)?;
        keys.seal_with_first(vault)?;
        let cipher = keys.cipher();
        let file = Arc::new(BodyFile::within(folder).with_cipher(cipher));
        let mut state = self.read_state(|chunks| State::import_into(file.clone(), &drydock_services::ALL, chunks))?;
        file.fault().map_or(Ok(()), |fault| Err(Fatal::from(fault)))?;
        let index = skip_lost_numbers(&mut state, self.header.index)?;
        let fingerprint = from_hex(&self.header.fingerprint);
        let fingerprint = fingerprint.ok_or_else(|| RecoveryError::Content("it names no cluster".to_owned()))?;
        // The log is written last: until then, no controller takes the folder for that of a cluster.
        blobs::backup::unpack(&mut self.chunks, folder, cipher)?;
        let missing = missing_blobs(&state, folder);
        let founder = founder(fingerprint, (index, self.header.term), self.header.controllers)?;
        reset_credentials(&state, folder).map_err(RecoveryError::Credentials)?;
        let made = offline::found(folder, store_of(log_store), cipher, &founder, own_snapshot(&state).as_mut());
        made.map(|()| missing).map_err(|error| in_use(folder, error))
    }
}

/// Whether a controller has run on a folder, or a backup was restored into it.
#[must_use]
pub fn is_used(folder: &Path) -> bool {
    !matches!(identity_of(folder), Ok(None))
}

/// Whether no client has ever written anything: whatever is written belongs to a scope.
pub(crate) fn is_unwritten(state: &State) -> bool {
    state.scope(ScopeId(1)).is_none()
}

/// Clears the folder of a controller that founded a cluster of its own while another one ran without it, as `by` has told it. `false`:
/// the folder stays, for somebody has written to that cluster, or `by` was of the same one.
///
/// # Errors
/// The folder is damaged, or the disk failed.
pub(crate) fn clear_unused(folder: &Path, cipher: &Cipher, by: RaftId) -> Result<bool, Fatal> {
    let Some(remains) = Replay::read(folder, cipher)? else { return Ok(true) };
    let nothing_decided = remains.index <= 1;
    if !is_unwritten(&remains.state_machine.0) || (remains.peers.contains(&by) && !nothing_decided) {
        return Ok(false);
    }
    remains.clear().map(|()| true)
}

/// Marks the folder of a closed cluster as awaiting a certificate, which the new controller signs at its start. Commands on this machine
/// then wait for that certificate, instead of assuming an open cluster or presenting a removed controller's certificate.
fn reset_credentials(state: &State, folder: &Path) -> std::io::Result<()> {
    if !Trust::of(state).required {
        return Ok(());
    }
    let file = folder.join(CREDENTIALS_FILE);
    if file.exists() {
        std::fs::remove_file(file)?;
    }
    let credentials = Credentials::default();
    credentials.open(folder)?;
    credentials.require()
}

/// Returns the index at which the new cluster's log begins. `last_index` can be ahead of the state's, by entries of raft's own.
fn skip_lost_numbers(state: &mut State, last_index: u64) -> Result<u64, RecoveryError> {
    let now = Clock::new(Clocks::default()).wall_ms();
    state.skip_lost_numbers(now).map_err(|halt| RecoveryError::Content(halt.to_string()))?;
    Ok(state.applied_index().max(last_index))
}

fn missing_blobs(state: &State, folder: &Path) -> usize {
    drydock_kit::blobs::digests(state).difference(&Folder::open(folder, &Cipher::default()).digests()).count()
}

fn in_use(folder: &Path, error: Fatal) -> RecoveryError {
    match error {
        Fatal::Store(StoreError::Locked { .. }) => RecoveryError::Running { path: folder.to_owned() },
        other => other.into(),
    }
}

fn everybody(membership: &Membership, own: RaftId) -> Vec<RaftId> {
    let ids = membership.members().keys().chain(membership.removed()).copied().chain([own]);
    ids.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Without a name and addresses: the controller has them from its configuration when it starts.
fn founder(fingerprint: u128, (index, term): (u64, u64), gone: Vec<RaftId>) -> Result<Founder, NoRandomness> {
    let identity = Identity { fingerprint, raft_id: identity::random_id()?, marker: identity::random()? };
    Ok(Founder { identity, index, term, context: encode_context("", "", ""), gone })
}

fn keys(state: &State) -> Vec<String> {
    state.sealed().filter_map(|sealed| vault::key_of(&sealed)).collect::<BTreeSet<_>>().into_iter().collect()
}

/// The state alone: nobody reads it while the log is applied. There is no peer to ask for a damaged body.
struct Replay(State, Arc<BodyFile>);

impl Replay {
    fn read(folder: &Path, cipher: &Cipher) -> Result<Option<offline::Remains<Self>>, Fatal> {
        let file = Arc::new(BodyFile::within(folder).with_cipher(cipher));
        let mut read = offline::read(folder, cipher, Self(empty_state(), Arc::clone(&file)));
        if let Ok(Some(offline::Remains { state_machine: Self(state, ..), .. })) = &mut read {
            state.clone().damaged_documents().for_each(|row| state.give_up(row));
        }
        file.fault().map_or(read, |fault| Err(fault.into()))
    }
}

impl StateMachine for Replay {
    type Outcome = ();

    fn apply(&mut self, entry: EntryRef<'_>) -> Result<(), Halt> {
        let state = &mut self.0;
        loop {
            if state.is_replaying_after_loss() {
                state.forget_digests();
            }
            match Batch::after(state).apply(state, entry.index, entry.term, entry.payload) {
                Err(drydock_state::Halt::Damaged { key, .. }) if let Some(row) = state.document_row(&key).cloned() => {
                    state.give_up(&row);
                    state.note_loss_in_replay(&key);
                }
                applied => {
                    return applied.map(drop).map_err(|halt| Halt { index: entry.index, reason: halt.to_string() });
                }
            }
        }
    }

    fn publish(&mut self, _index: u64, _term: u64) {}

    fn snapshot(&self) -> Box<dyn SnapshotSource> {
        whole_snapshot(&self.0)
    }

    fn restore(
        &mut self,
        index: u64,
        _term: u64,
        chunks: &mut dyn Iterator<Item = Result<Vec<u8>, SnapshotError>>,
    ) -> Result<(), Halt> {
        self.0 = import(index, chunks, self.1.clone())?;
        Ok(())
    }

    fn role_changed(&mut self, _role: Role, _term: u64, _leader: Option<RaftId>) {}

    fn membership_changed(&mut self, _index: u64, _membership: &Membership) {}
}
