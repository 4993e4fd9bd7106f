//! Encrypts the entries' payloads on their way into any store. Peers and the state machine get them in plain text.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

use raft::eraftpb::Entry;

use super::{Boot, Identity, LogStore, StoreError, WriteBatch};
use crate::cipher::Cipher;
use crate::snapshot::SnapshotMeta;

struct SealedStore {
    store: Box<dyn LogStore>,
    cipher: Cipher,
    folder: PathBuf,
}

/// The same store behind a cipher. Errors name `folder`.
pub(crate) fn sealed(store: Box<dyn LogStore>, cipher: &Cipher, folder: &Path) -> Box<dyn LogStore> {
    Box::new(SealedStore { store, cipher: cipher.clone(), folder: folder.to_owned() })
}

impl LogStore for SealedStore {
    fn load(&mut self) -> Result<Option<Boot>, StoreError> {
        let boot = self.store.load()?;
        // A replica that lacks its key must not begin to take part.
        if let Some(boot) = boot.as_ref().filter(|boot| boot.last_index > boot.truncated_index) {
            self.read(boot.last_index, boot.last_index + 1, 1)?;
        }
        Ok(boot)
    }

    fn create(&mut self, identity: &Identity, first: &SnapshotMeta) -> Result<(), StoreError> {
        self.store.create(identity, first)
    }

    fn append(&mut self, batch: &WriteBatch) -> Result<(), StoreError> {
        // The copy shares the payloads.
        let mut batch = batch.clone();
        for entry in &mut batch.entries {
            let failed = |error| StoreError::disk("encrypting", &self.folder)(error);
            if let Cow::Owned(stored) = self.cipher.seal(&entry.data).map_err(failed)? {
                entry.data = stored.into();
            }
        }
        self.store.append(&batch)
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        self.store.sync()
    }

    fn read(&self, low: u64, high: u64, max_bytes: u64) -> Result<Vec<Entry>, StoreError> {
        let mut entries = self.store.read(low, high, max_bytes)?;
        for entry in &mut entries {
            let locked = |key| StoreError::UnknownKey { path: self.folder.clone(), key };
            if let Cow::Owned(plain) = self.cipher.open(&entry.data).map_err(locked)? {
                entry.data = plain.into();
            }
        }
        Ok(entries)
    }

    fn reclaim(&mut self) -> Result<(), StoreError> {
        self.store.reclaim()
    }

    fn disk_bytes(&self) -> u64 {
        self.store.disk_bytes()
    }
}
