//! The life of the cluster's key for secrets on one controller: where it comes from, and what it encrypts on the disk.
//!
//! The first leader of a cluster makes the key, unless it was given one. The others get it with their token or by a [`handover`]. A key
//! file only ever gains keys here, and no key is made while any data needs another.

pub(crate) mod backups;
pub(crate) mod handover;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use drydock_consensus::Cipher;
use drydock_data_folder::keys::{FolderKeys, KeyError, Rescue, SECRETS_KEY};
use drydock_service_io::host::vault::{Vault, VaultError, make_secrets_key};
use rustix::io::Errno;
use tokio::sync::Notify;

use crate::config::Config;
use crate::core::Core;

/// Where a controller has its key for secrets.
pub(crate) fn file_of(config: &Config) -> PathBuf {
    config.secrets_key.clone().unwrap_or_else(|| config.data_dir.join(SECRETS_KEY))
}

/// One controller's part, beside its [`Vault`].
pub(crate) struct Keeper {
    /// The lock is also held while the key file is written.
    folder: Mutex<FolderKeys>,
    pub(crate) cipher: Cipher,
    pub(crate) rescue: Arc<Rescue>,
    /// The operator has named the key file, so this controller never writes it.
    pub(crate) is_given: bool,
    /// No earlier release has run on the folder, so its encryption needn't wait for the end of an upgrade.
    is_new: bool,
    /// Notified when this controller has got a key.
    pub(crate) arrived: Notify,
    /// The private key to which a handover is encrypted. It ends with the process.
    receiving_key: OnceLock<Vec<u8>>,
}

impl Keeper {
    /// Reads the key file, and makes sure that it has the keys of the data folder.
    pub(crate) fn open(config: &Config, is_new: bool) -> Result<(Self, Vault), KeyError> {
        if is_new {
            FolderKeys::forget(&config.data_dir);
        }
        let (mut folder, file) = (FolderKeys::read(&config.data_dir)?, file_of(config));
        let is_given = config.secrets_key.is_some();
        let vault = folder.unlock(&file)?;
        if is_given && vault.is_empty() {
            return Err(VaultError::Read { path: file, source: Errno::NOENT.into() }.into());
        }
        if is_new && !folder.is_sealed() {
            folder.seal_with_first(&vault)?;
        }
        folder.note_file(&vault)?;
        let (cipher, folder) = (folder.cipher().clone(), Mutex::new(folder));
        let rescue = Arc::new(Rescue::new(&config.name));
        Ok((
            Self { folder, cipher, rescue, is_given, is_new, arrived: Notify::new(), receiving_key: OnceLock::new() },
            vault,
        ))
    }

    fn folder(&self) -> MutexGuard<'_, FolderKeys> {
        self.folder.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// These block on the disk.
impl Core {
    /// Follows the key file, unless that has lost a key of the data folder.
    pub(crate) fn reload_keys(&self) -> Result<(), VaultError> {
        let folder = self.keys.folder();
        let reloaded = self.vault.reload(folder.needed());
        self.keys.rescue.follow(&self.vault, reloaded.as_ref().err());
        reloaded
    }

    /// Makes the cluster's key, as its leader, unless this controller has one.
    pub(crate) fn make_key(&self) -> Result<(), KeyError> {
        let mut folder = self.keys.folder();
        if self.vault.is_empty() {
            let file = self.vault.file();
            make_secrets_key(file).map_err(KeyError::Write)?;
            self.take_key_file(&mut folder)?;
            tracing::info!(file = %file.display(), "made the cluster's key for secrets: keep a copy, because backups need it");
            // A controller without a key asks for it whenever a stream opens, before it stores any entry.
            self.links.reopen();
        }
        Ok(())
    }

    /// Puts the contents of another controller's key file above this controller's keys.
    fn add_keys(&self, keys: &str) -> Result<(), KeyError> {
        let mut folder = self.keys.folder();
        if self.vault.add(keys)? {
            self.take_key_file(&mut folder)?;
            tracing::info!(file = %self.vault.file().display(), "received the cluster's key for secrets");
        }
        Ok(())
    }

    fn take_key_file(&self, folder: &mut FolderKeys) -> Result<(), KeyError> {
        self.vault.reload(folder.needed())?;
        self.keys.arrived.notify_one();
        folder.learn(&self.vault);
        if self.keys.is_new { folder.seal_with_first(&self.vault) } else { Ok(()) }
    }

    /// Lets the disk follow the key file. A key that `is_shared` encrypts from now on, unless an earlier release may still return.
    pub(crate) fn update_disk_key(&self, is_shared: bool) -> Result<(), KeyError> {
        let mut folder = self.keys.folder();
        folder.learn(&self.vault);
        let is_due = folder.is_sealed() || self.view.now().state.schema() >= drydock_state::command::SCHEMA_SEALED;
        if is_shared && is_due { folder.seal_with_first(&self.vault) } else { Ok(()) }
    }
}
