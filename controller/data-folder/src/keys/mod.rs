//! Which keys a data folder is encrypted with. The folder's file `encryption.json` names them, so that a controller that lacks one says so
//! before it touches anything. The file has no secret, and it is written before a key's first use.

mod rescue;

use std::io;
use std::path::{Path, PathBuf};

use drydock_consensus::Cipher;
use drydock_service_io::host::vault::{Vault, VaultError};
use serde::{Deserialize, Serialize};

pub use self::rescue::{KEY_RESCUED, Rescue};

/// The key for secrets in the data folder, unless the configuration names a file.
pub const SECRETS_KEY: &str = "secrets.key";
const FILE: &str = "encryption.json";
/// What the disk's keys are derived for.
const PURPOSE: &str = "drydock disk";

/// A controller or a command can't have the key that it needs.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The key file can't be used.
    #[error(transparent)]
    File(#[from] VaultError),
    /// The key file is lost, damaged or another cluster's.
    #[error(
        "{folder} is encrypted with the key for secrets {needed}, and {file} {found}. That key was last read from {last_file}. Copy it back \
         as one more line, from another controller or from your own copy, or name its file with --secrets-key. Nothing was changed. If \
         other controllers still run, you can instead replace this one with an empty data folder"
    )]
    Lacking {
        /// The data folder.
        folder: PathBuf,
        /// The id of the key.
        needed: String,
        /// The key file that was tried.
        file: PathBuf,
        /// What that file has.
        found: String,
        /// Where the controller last had its keys.
        last_file: String,
    },
    /// The disk failed.
    #[error("the data folder's {FILE} can't be read: {0}")]
    Read(io::Error),
    /// The disk failed. The error names the file.
    #[error("{0}")]
    Write(io::Error),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// The ids of the keys that the folder needs. The last one encrypts.
    keys: Vec<String>,
    key_file: String,
    checksum: u32,
}

impl Record {
    fn new(keys: Vec<String>, key_file: String) -> Self {
        Self { checksum: crc32fast::hash(format!("{} {key_file}", keys.join(" ")).as_bytes()), keys, key_file }
    }
}

/// The keys of one data folder.
#[derive(Debug)]
pub struct FolderKeys {
    data: PathBuf,
    /// `None` while the folder is in plain text.
    record: Option<Record>,
    cipher: Cipher,
}

impl FolderKeys {
    /// Changes nothing. A damaged record names no key: the encrypted data names its key too.
    pub fn read(data: &Path) -> Result<Self, KeyError> {
        let is_intact = |record: &Record| *record == Record::new(record.keys.clone(), record.key_file.clone());
        let record = match std::fs::read(data.join(FILE)) {
            Ok(bytes) => Some(serde_json::from_slice(&bytes).ok().filter(is_intact).unwrap_or_else(|| {
                tracing::warn!(file = %data.join(FILE).display(), "the list of the folder's keys is damaged, and is made again");
                Record::default()
            })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(KeyError::Read(error)),
        };
        Ok(Self { data: data.to_owned(), record, cipher: Cipher::default() })
    }

    /// Unlocks a folder for a command: with `given`, or else with the first of the usual files that has the folder's keys.
    pub fn unlocked(data: &Path, given: Option<&Path>) -> Result<Self, KeyError> {
        let mut folder = Self::read(data)?;
        let [own, beside] = usual_files(data);
        let last = folder.record.as_ref().map(|record| PathBuf::from(&record.key_file));
        let mut usual = [own.clone()].into_iter().chain(last).chain([beside]);
        let fits = |file: &PathBuf| folder.open(file).is_ok_and(|vault| !vault.is_empty());
        let file = given.map(Path::to_owned).or_else(|| usual.find(fits)).unwrap_or(own);
        folder.unlock(&file)?;
        Ok(folder)
    }

    /// Encrypts and decrypts the folder's files.
    pub const fn cipher(&self) -> &Cipher {
        &self.cipher
    }

    /// Whether the folder is encrypted.
    pub const fn is_sealed(&self) -> bool {
        self.record.is_some()
    }

    /// The ids of the keys without which the folder can't be read.
    pub fn needed(&self) -> &[String] {
        self.record.as_ref().map_or(&[], |record| &record.keys)
    }

    /// The keys in a file, which may be missing only if the folder needs none.
    fn open(&self, file: &Path) -> Result<Vault, KeyError> {
        let read = Vault::if_present(file);
        let Some(record) = &self.record else { return Ok(read?) };
        let has = read.as_ref().map_or_default(Vault::ids);
        let Some(needed) = record.keys.iter().find(|id| !has.contains(id)) else { return Ok(read?) };
        let found = match read {
            Err(VaultError::Wrong { .. }) => "is damaged".to_owned(),
            read => described(&read?),
        };
        Err(KeyError::Lacking {
            folder: self.data.clone(),
            needed: needed.clone(),
            file: file.to_owned(),
            found,
            last_file: record.key_file.clone(),
        })
    }

    /// Gives the cipher the keys in a file. An encrypted folder goes on with the key that it had.
    pub fn unlock(&mut self, file: &Path) -> Result<Vault, KeyError> {
        let vault = self.open(file)?;
        self.learn(&vault);
        if let Some(record) = &mut self.record {
            let keys = vault.derive(PURPOSE);
            if record.keys.is_empty() {
                record.keys.extend(vault.ids().into_iter().take(1));
            }
            if let Some(key) = keys.iter().find(|key| Some(&key.name()) == record.keys.last()) {
                self.cipher.seal_with(key);
            }
        }
        Ok(vault)
    }

    /// Lets the cipher decrypt with the keys of a vault.
    pub fn learn(&self, vault: &Vault) {
        vault.derive(PURPOSE).iter().for_each(|key| self.cipher.learn(key));
    }

    /// Encrypts with the vault's first key from now on, if it has one.
    pub fn seal_with_first(&mut self, vault: &Vault) -> Result<(), KeyError> {
        let Some(key) = vault.derive(PURPOSE).into_iter().next() else { return Ok(()) };
        let mut keys = self.record.as_ref().map_or_default(|record| record.keys.clone());
        keys.retain(|id| *id != key.name());
        keys.push(key.name());
        self.write(keys, vault)?;
        self.cipher.seal_with(&key);
        Ok(())
    }

    /// Records where the keys of an encrypted folder are now.
    pub fn note_file(&mut self, vault: &Vault) -> Result<(), KeyError> {
        let Some(record) = self.record.as_ref().filter(|_| !vault.is_empty()) else { return Ok(()) };
        self.write(record.keys.clone(), vault)
    }

    /// Undoes [`Self::seal_with_first`] for a folder that has got no data.
    pub fn forget(data: &Path) {
        // It may not have been written.
        drop(std::fs::remove_file(data.join(FILE)));
    }

    fn write(&mut self, keys: Vec<String>, vault: &Vault) -> Result<(), KeyError> {
        let record = Record::new(keys, shown_file(vault));
        if self.record.as_ref() != Some(&record) {
            let bytes = serde_json::to_vec(&record).map_err(|error| KeyError::Write(error.into()))?;
            drydock_tls::write_private(&self.data.join(FILE), &bytes).map_err(KeyError::Write)?;
            self.record = Some(record);
        }
        Ok(())
    }
}

/// The key files that commands try for a data folder: its own, and that of a cluster of `drydock up`.
pub fn usual_files(data: &Path) -> [PathBuf; 2] {
    let absolute = std::path::absolute(data).unwrap_or_else(|_| data.to_owned());
    [data.join(SECRETS_KEY), absolute.with_file_name(SECRETS_KEY)]
}

/// The absolute path of a vault's file.
pub fn shown_file(vault: &Vault) -> String {
    std::path::absolute(vault.file()).unwrap_or_else(|_| vault.file().to_owned()).display().to_string()
}

/// What a key file has, as the end of a sentence about it.
pub fn described(vault: &Vault) -> String {
    if vault.is_empty() { "doesn't exist".to_owned() } else { format!("has only {}", vault.ids().join(", ")) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::assert_matches;
    use std::fs;

    use super::*;

    const ONE: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n";
    const TWO: &str = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n";

    /// Encrypts a record with the first key of a file.
    fn seal(data: &Path, file: &Path, keys: &str) -> Vec<u8> {
        fs::write(file, keys).unwrap();
        let mut folder = FolderKeys::read(data).unwrap();
        let vault = folder.unlock(file).unwrap();
        folder.seal_with_first(&vault).unwrap();
        folder.cipher().seal(b"s3cret").unwrap().into_owned()
    }

    #[test]
    fn a_folder_needs_every_key_that_it_has_used_and_remembers_their_file() {
        let data = tempfile::tempdir().unwrap();
        let (data, file) = (data.path(), &data.path().join("elsewhere"));
        let records = [seal(data, file, ONE), seal(data, file, &format!("{TWO}{ONE}"))];
        let folder = FolderKeys::unlocked(data, None).unwrap();
        for record in &records {
            assert!(!record.ends_with(b"s3cret"));
            assert_eq!(&*folder.cipher().open(record).unwrap(), b"s3cret");
        }
        for keys in [ONE, TWO, "damaged"] {
            fs::write(file, keys).unwrap();
            assert_matches!(FolderKeys::unlocked(data, Some(file)), Err(KeyError::Lacking { .. }));
        }
        fs::remove_file(file).unwrap();
        let said = FolderKeys::unlocked(data, None).unwrap_err().to_string();
        assert!(said.contains("secrets.key doesn't exist") && said.contains("elsewhere"), "{said}");
    }

    #[test]
    fn a_damaged_list_of_keys_is_made_again_and_the_folder_stays_encrypted() {
        let data = tempfile::tempdir().unwrap();
        let (data, file) = (data.path(), &data.path().join("secrets.key"));
        seal(data, file, ONE);
        let intact = fs::read(data.join(FILE)).unwrap();
        for at in (0..intact.len()).step_by(3) {
            let mut damaged = intact.clone();
            damaged[at] ^= 1 << (at % 8);
            fs::write(data.join(FILE), damaged).unwrap();
            let mut folder = FolderKeys::read(data).unwrap();
            let vault = folder.unlock(file).unwrap();
            folder.note_file(&vault).unwrap();
            assert!(!folder.cipher().seal(b"s3cret").unwrap().ends_with(b"s3cret"));
            assert_eq!(fs::read(data.join(FILE)).unwrap(), intact, "byte {at}");
        }
    }
}
