//! What can be done to a data folder while no replica runs on it: read all that it holds, and make the only voter of a new
//! cluster of it. For the day on which most of a cluster's disks are gone, and for backups.
//!
//! Touches the data folder that it is given, under the same lock as a running replica.

use std::fs;
use std::path::{Path, PathBuf};

use protobuf::Message as _;
use raft::eraftpb::{ConfChange, Entry, EntryType};

use crate::cipher::Cipher;
use crate::core::restore;
use crate::error::Fatal;
use crate::log_store::anchor::{Anchor, Contents, FolderLock, sync_folder};
use crate::log_store::{self, Identity, LogStore, StoreError, StoreKind};
use crate::membership::MemberChange;
use crate::node::SNAPSHOTS;
use crate::snapshot::{SnapshotFolder, SnapshotMeta};
use crate::state_machine::{EntryRef, SnapshotSource, StateMachine};
use crate::{Membership, RaftId};

/// Bytes of entries read at a time.
const READ_BYTES: u64 = 4 * 1024 * 1024;
/// Where the new disk is made, within the old one: so that it is on the same file system.
const NEW: &str = "recovering";

/// What is left of a replica. As long as it is held no other process can open the folder.
pub struct Remains<S> {
    /// The state with every entry of the log applied, also those that the replica didn't know to be committed: the others may
    /// have acknowledged them.
    pub state_machine: S,
    /// Whose disk it is.
    pub identity: Identity,
    /// The last entry.
    pub index: u64,
    /// The highest term that the replica has seen.
    pub term: u64,
    /// The members as of the last entry.
    pub membership: Membership,
    /// The members that have ever connected to the replica.
    pub peers: Vec<RaftId>,
    kind: StoreKind,
    folder: PathBuf,
    store: Box<dyn LogStore>,
    cipher: Cipher,
}

impl<S> std::fmt::Debug for Remains<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Remains").field("folder", &self.folder).field("index", &self.index).finish_non_exhaustive()
    }
}

/// The only voter of a new cluster that goes on from a state.
#[derive(Debug, Clone)]
pub struct Founder {
    /// Its new disk's.
    pub identity: Identity,
    /// The last entry in the state.
    pub index: u64,
    /// No term of the new cluster is below it.
    pub term: u64,
    /// What the members keep of it.
    pub context: Vec<u8>,
    /// The members of before: none of them can come back under its id.
    pub gone: Vec<RaftId>,
}

/// Reads a data folder with all that its log holds. `None`: there is none. An earlier [`Remains::recover`] that was cut short is
/// carried to its end first.
///
/// # Errors
/// A replica runs on it, or it is damaged.
pub fn read<S: StateMachine>(
    folder: &Path,
    cipher: &Cipher,
    mut state_machine: S,
) -> Result<Option<Remains<S>>, Fatal> {
    if Anchor::peek(folder)?.is_none() {
        return Ok(None);
    }
    take_place(folder)?;
    let Some(Contents { kind, .. }) = Anchor::peek(folder)? else { return Ok(None) };
    let mut store = log_store::sealed(log_store::open(kind, folder)?, cipher, folder);
    let Some(boot) = store.load()? else { return Ok(None) };
    let SnapshotMeta { mut index, term, ref membership, .. } = boot.snapshot;
    let mut membership = membership.clone();
    if boot.snapshot.has_file() {
        let snapshots = SnapshotFolder::open(&folder.join(SNAPSHOTS), boot.identity.fingerprint, cipher)?;
        restore(&mut state_machine, &boot.snapshot, &mut snapshots.chunks(&boot.snapshot)?)?;
    }
    while index < boot.last_index {
        for entry in store.read(index + 1, boot.last_index + 1, READ_BYTES)? {
            apply(&mut state_machine, &mut membership, &entry)?;
            index = entry.index;
        }
    }
    let term = term.max(boot.hard_state.term);
    let peers = boot.peer_markers.iter().map(|(id, _)| *id).collect();
    let (identity, folder) = (boot.identity, folder.to_owned());
    Ok(Some(Remains {
        state_machine,
        identity,
        index,
        term,
        membership,
        peers,
        kind,
        folder,
        store,
        cipher: cipher.clone(),
    }))
}

fn apply<S: StateMachine>(state_machine: &mut S, members: &mut Membership, entry: &Entry) -> Result<(), Fatal> {
    if entry.get_entry_type() == EntryType::EntryNormal {
        if !entry.data.is_empty() {
            state_machine.apply(EntryRef { index: entry.index, term: entry.term, payload: &entry.data })?;
        }
        return Ok(());
    }
    let bad = |reason| Fatal::BadConfChange { index: entry.index, reason };
    let change = ConfChange::parse_from_bytes(&entry.data).map_err(|error| bad(error.to_string()))?;
    let change = MemberChange::from_conf_change(&change).map_err(|error| bad(error.0))?;
    // Refused when it was applied, as on every replica.
    let _ = members.apply(&change);
    Ok(())
}

impl<S: StateMachine> Remains<S> {
    /// Makes the folder the founder's. What was in it is kept in a folder within, whose path this gives. A start in the midst of it
    /// is refused, and the next [`read`] carries it to its end.
    ///
    /// # Errors
    /// The disk's error. Before anything of the old folder is moved the new one is complete.
    pub fn recover(self, founder: &Founder) -> Result<PathBuf, Fatal> {
        let Self { state_machine, folder, store, kind, cipher, .. } = self;
        let new = folder.join(NEW);
        found(&new, kind, &cipher, founder, state_machine.snapshot().as_mut())?;
        drop(store);
        let aside = take_place(&folder)?;
        aside.ok_or_else(|| StoreError::corrupt(new.display().to_string(), "it is gone").into())
    }
}

impl<S> Remains<S> {
    /// Removes all that the replica has in its folder, so that another one can begin there.
    ///
    /// # Errors
    /// The disk's error.
    pub fn clear(self) -> Result<(), Fatal> {
        let Self { folder, store, kind, .. } = self;
        drop(store);
        for part in [log_store::log_folder(kind, &folder), folder.join(SNAPSHOTS)] {
            if part.exists() {
                remove(&part)?;
            }
        }
        // Last: without it the folder is an empty one.
        let anchor = folder.join(log_store::anchor::FILE);
        fs::remove_file(&anchor).map_err(StoreError::disk("removing", &anchor))?;
        Ok(sync_folder(&folder)?)
    }
}

/// Makes an empty folder the disk of the only voter of a new cluster, with a state to begin from.
///
/// # Errors
/// The folder holds a replica's data, which stay as they are; or the disk's error.
pub fn found(
    folder: &Path,
    kind: StoreKind,
    cipher: &Cipher,
    founder: &Founder,
    state: &mut dyn SnapshotSource,
) -> Result<(), Fatal> {
    let Founder { identity, index, term, context, gone } = founder;
    let membership = Membership::alone(identity.raft_id, context.clone(), gone.iter().copied());
    let membership = membership.map_err(|error| Fatal::Config(error.to_string()))?;
    let mut store = log_store::open(kind, folder)?;
    if let Some(there) = store.load()? {
        let (found, expected) = (there.identity.raft_id.to_string(), "nobody".to_owned());
        return Err(StoreError::Foreign { path: folder.to_owned(), what: "replica", found, expected }.into());
    }
    let snapshots = SnapshotFolder::open(&folder.join(SNAPSHOTS), identity.fingerprint, cipher)?;
    let meta = snapshots.make(*index, *term, membership, state)?;
    Ok(store.create(identity, &meta)?)
}

/// Puts the new disk within a folder, where there is a whole one, in the place of the old one: part by part, the file that says
/// whose disk it is last. Until then no replica starts on a mixture. Gives where the old one is.
fn take_place(folder: &Path) -> Result<Option<PathBuf>, StoreError> {
    let _lock = FolderLock::take(folder)?;
    let new = folder.join(NEW);
    let whole = new.is_dir() && Anchor::peek(&new)?.is_some();
    let old = Anchor::peek(folder)?.filter(|_| whole);
    let Some(old) = old else {
        // Begun and not finished, or what is left once all was moved.
        return if new.is_dir() { remove(&new).map(|()| None) } else { Ok(None) };
    };
    let aside = folder.join(format!("before-recovery-{}", old.identity.raft_id));
    fs::create_dir_all(&aside).map_err(StoreError::disk("making folder", &aside))?;
    let anchor = folder.join(log_store::anchor::FILE);
    fs::copy(&anchor, aside.join(log_store::anchor::FILE)).map_err(StoreError::disk("copying", &anchor))?;
    for part in fs::read_dir(&new).map_err(StoreError::disk("listing", &new))? {
        let part = part.map_err(StoreError::disk("listing", &new))?;
        if !part.path().is_dir() {
            continue;
        }
        let (to, kept) = (folder.join(part.file_name()), aside.join(part.file_name()));
        if to.exists() && kept.exists() {
            // Made by a start in between, which was refused.
            remove(&to)?;
        } else if to.exists() {
            rename(&to, &kept)?;
        }
        rename(&part.path(), &to)?;
    }
    sync_folder(&aside)?;
    sync_folder(folder)?;
    rename(&new.join(log_store::anchor::FILE), &anchor)?;
    sync_folder(folder)?;
    remove(&new)?;
    Ok(Some(aside))
}

fn rename(from: &Path, to: &Path) -> Result<(), StoreError> {
    fs::rename(from, to).map_err(StoreError::disk("renaming", from))
}

fn remove(folder: &Path) -> Result<(), StoreError> {
    fs::remove_dir_all(folder).map_err(StoreError::disk("removing", folder))
}
