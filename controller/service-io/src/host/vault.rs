//! Seals the values of parameters and secrets, so that neither log nor snapshot nor a dump of the state shows one, and opens
//! them for whoever may see them. All controllers have the same key, from a file, which is read again when it changes; it is never
//! shown. Sealing happens where a leader makes a command, opening where an answer is made: what is between is the state's.
//!
//! AES-256-GCM-SIV: a nonce that comes twice gives nothing away but that the same value was sealed for the same place twice,
//! which secrets use: their version's id makes equal values equal bytes, so that the state can tell a repeated request.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use aes_gcm_siv::aead::{Aead as _, Payload};
use aes_gcm_siv::{Aes256GcmSiv, KeyInit as _, Nonce};
use arc_swap::ArcSwap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_consensus::cipher;
use drydock_kit::keyring::CertificateFlaw;
use drydock_model::error::Origin;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::text_file;
use drydock_state::row::Sealed;
use hmac::{Hmac, Mac as _};
use sha2::Sha256;

use crate::limits::SECRETS_KEY_FILE_BYTES_MAX;

/// Bytes of a key.
const KEY_BYTES: usize = 32;
/// The first byte of what is sealed: how it is made up.
const FORM: u8 = 1;
/// Bytes that say which key it is.
const ID_BYTES: usize = 4;
const NONCE_BYTES: usize = 12;
/// What comes before the ciphertext.
const HEAD_BYTES: usize = 1 + ID_BYTES + NONCE_BYTES;
const NO_KEY: &str = "The leader has no key for secrets. A cluster gets its key once all controllers are upgraded. If the key file is lost, \
                      put it back.";

/// A file with the key for secrets can't be used.
#[derive(Debug, thiserror::Error)]
pub enum VaultError {
    /// It can't be read.
    #[error("the key for secrets, {path}: {source}")]
    Read {
        /// Which.
        path: PathBuf,
        /// The system's reason.
        source: std::io::Error,
    },
    /// It isn't in the form.
    #[error("the key for secrets, {path}: {why}")]
    Wrong {
        /// Which.
        path: PathBuf,
        /// What is wrong; never with a key in it.
        why: String,
    },
    /// It has lost a key that is in use.
    #[error("the key for secrets, {path}: it no longer has the key {id}")]
    Dropped {
        /// Which.
        path: PathBuf,
        /// The key's id.
        id: String,
    },
}

impl VaultError {
    fn is_absence(&self) -> bool {
        matches!(self, Self::Read { source, .. } if source.kind() == std::io::ErrorKind::NotFound)
    }
}

/// Makes a file with a new key, readable by its owner alone. One that is there stays as it is.
///
/// # Errors
/// The file can't be written, or the system has no randomness.
pub fn make_secrets_key(path: &Path) -> std::io::Result<()> {
    if path.exists() {
        return Ok(());
    }
    let mut key = [0; KEY_BYTES];
    getrandom::fill(&mut key).map_err(std::io::Error::other)?;
    drydock_tls::write_private(path, format!("{}\n", STANDARD.encode(key)).as_bytes())
}

struct Key {
    id: [u8; ID_BYTES],
    cipher: Aes256GcmSiv,
    /// Derives the keys of the disk and of backups.
    mac: Hmac<Sha256>,
    /// Its line in a key file.
    line: String,
}

/// The keys: the first seals, all open. A controller has none only until it gets the cluster's.
#[derive(Default)]
pub struct Vault {
    keys: ArcSwap<Vec<Key>>,
    file: PathBuf,
    /// Whether the other controllers can open what this one seals: [`NOT_KNOWN`], [`SHARED`] or [`ALONE`].
    shared: AtomicU8,
}

const NOT_KNOWN: u8 = 0;
const SHARED: u8 = 1;
const ALONE: u8 = 2;

impl fmt::Debug for Vault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Vault({} keys)", self.keys.load().len())
    }
}

impl Key {
    fn new(bytes: &[u8]) -> Option<Self> {
        let cipher = Aes256GcmSiv::new_from_slice(bytes).ok()?;
        // The tag of nothing: says which key it is, and nothing about it.
        let tag = cipher.encrypt(&Nonce::default(), Payload { msg: &[], aad: b"drydock key id" }).ok()?;
        Some(Self {
            id: *tag.first_chunk()?,
            cipher,
            mac: Hmac::new_from_slice(bytes).ok()?,
            line: STANDARD.encode(bytes) + "\n",
        })
    }
}

impl drydock_kit::Keyring for Vault {
    fn random(&self) -> Result<u128, AwsError> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes)
            .map_err(|error| AwsError::new(Origin::Machine, ExceptionName::Server, error.to_string()))?;
        Ok(u128::from_le_bytes(bytes))
    }

    fn certificate(&self, state: &drydock_state::State, id: &str, names: &[String]) -> Result<String, AwsError> {
        crate::elb::for_server(self, state, id, names)
    }

    fn flaw_of(&self, certificate: &[u8], chain: &[u8], key: &[u8]) -> Option<CertificateFlaw> {
        crate::elb::check_certificate(certificate, chain, key).err()
    }

    fn seal(&self, place: &str, nonce: u128, value: &[u8]) -> Result<Sealed, AwsError> {
        Self::seal(self, place, nonce, value)
    }

    fn open(&self, place: &str, sealed: &Sealed) -> Result<Vec<u8>, AwsError> {
        Self::open(self, place, sealed)
    }
}

impl Vault {
    /// With the keys of a file.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn of(file: &Path) -> Result<Self, VaultError> {
        Ok(Self { keys: ArcSwap::from_pointee(Self::read(file)?), file: file.to_owned(), shared: AtomicU8::default() })
    }

    /// Like [`Self::of`], but without keys if the file doesn't exist.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn if_present(file: &Path) -> Result<Self, VaultError> {
        match Self::of(file) {
            Err(error) if error.is_absence() => Ok(Self { file: file.to_owned(), ..Self::default() }),
            read => read,
        }
    }

    /// Where the keys are, or will be.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// Whether it has no key.
    pub fn is_empty(&self) -> bool {
        self.keys.load().is_empty()
    }

    /// Takes the keys that the file has now; where it can't be used, those that it had stay. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Self::read`], unless the file has never existed. A file that lacks a `needed` id can't be used: a changed bit gives
    /// another key, and memory may have the last copy of the right one.
    pub fn reload(&self, needed: &[String]) -> Result<(), VaultError> {
        let keys = match Self::read(&self.file) {
            Err(error) if error.is_absence() && self.is_empty() => return Ok(()),
            read => read?,
        };
        let found = ids(&keys);
        if let Some(id) = needed.iter().find(|id| !found.contains(id)) {
            return Err(VaultError::Dropped { path: self.file.clone(), id: id.clone() });
        }
        if found != self.ids() {
            tracing::info!(ids = ?found, "the keys for secrets have changed");
            self.set_shared(None);
            self.keys.store(Arc::new(keys));
        }
        Ok(())
    }

    /// Writes the contents of another key file above those of this file, unless this file has their first key. Returns whether it has
    /// done so. Blocks on the disk.
    ///
    /// # Errors
    /// The text has no keys, or the file can't be read or written.
    pub fn add(&self, keys: &str) -> Result<bool, VaultError> {
        let wrong = |why| VaultError::Wrong { path: self.file.clone(), why };
        let failed = |source| VaultError::Read { path: self.file.clone(), source };
        let (new, present) = (ids(&Self::parse(keys).map_err(wrong)?), Self::if_present(&self.file)?);
        if new.first().is_some_and(|first| present.ids().contains(first)) {
            return Ok(false);
        }
        let mut text = keys.to_owned();
        if !present.is_empty() {
            let own = std::fs::read(&self.file).map_err(failed)?;
            text =
                format!("{}\n{}", keys.trim_end(), text_file::decode(&own).map_err(|error| wrong(error.to_string()))?);
        }
        drydock_tls::write_private(&self.file, text.as_bytes()).map(|()| true).map_err(failed)
    }

    /// A key for another purpose from each of the keys, in their order. It reveals nothing about them.
    pub fn derive(&self, purpose: &str) -> Vec<cipher::Key> {
        let derive = |key: &Key| cipher::Key {
            id: u32::from_be_bytes(key.id),
            bytes: key.mac.clone().chain_update(purpose).finalize().into_bytes().into(),
        };
        self.keys.load().iter().map(derive).collect()
    }

    /// The keys as the contents of a key file.
    pub fn export(&self) -> String {
        self.keys.load().iter().map(|key| key.line.as_str()).collect()
    }

    /// Which keys it has, the one that seals first. An id says nothing about its key.
    pub fn ids(&self) -> Vec<String> {
        ids(&self.keys.load())
    }

    /// Nothing is sealed that the other controllers couldn't open; `None`: that isn't known yet.
    pub fn set_shared(&self, shared: Option<bool>) {
        let code = shared.map_or(NOT_KNOWN, |shared| if shared { SHARED } else { ALONE });
        self.shared.store(code, Ordering::Release);
    }

    /// Whether it is known if the others can open what is sealed here. Until then nothing may be.
    pub fn is_compared(&self) -> bool {
        self.shared.load(Ordering::Acquire) != NOT_KNOWN
    }

    /// Whether the others are known to have the key that seals.
    pub fn is_shared(&self) -> bool {
        self.shared.load(Ordering::Acquire) == SHARED
    }

    /// Reads a file of keys: 32 bytes in base64 each, a line each.
    ///
    /// # Errors
    /// It can't be read, or has a line that is no key, or none.
    fn read(path: &Path) -> Result<Vec<Key>, VaultError> {
        use std::io::Read as _;
        let unread = |source| VaultError::Read { path: path.to_owned(), source };
        let mut bytes = Vec::new();
        let file = std::fs::File::open(path).map_err(unread)?;
        file.take(SECRETS_KEY_FILE_BYTES_MAX).read_to_end(&mut bytes).map_err(unread)?;
        let keys = text_file::decode(&bytes).map_err(|error| error.to_string()).and_then(|text| Self::parse(&text));
        keys.map_err(|why| VaultError::Wrong { path: path.to_owned(), why })
    }

    fn parse(text: &str) -> Result<Vec<Key>, String> {
        let mut keys = Vec::new();
        for (at, line) in text.lines().map(str::trim).enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let bytes = STANDARD.decode(line).ok().filter(|bytes| bytes.len() == KEY_BYTES);
            let key = bytes.and_then(|bytes| Key::new(&bytes));
            let why =
                || format!("line {}: a key is {KEY_BYTES} random bytes in base64: `openssl rand -base64 32`", at + 1);
            let key = key.ok_or_else(why)?;
            // The recipe for a new key leaves it in the file twice.
            if keys.iter().all(|known: &Key| known.id != key.id) {
                keys.push(key);
            }
        }
        if keys.is_empty() { Err("it has no key".to_owned()) } else { Ok(keys) }
    }

    /// Seals a value for a place: it can be opened for that place alone.
    ///
    /// # Errors
    /// `EncryptionFailure`: there is no key, or none that the others are known to have.
    pub fn seal(&self, place: &str, nonce: u128, value: &[u8]) -> Result<Sealed, AwsError> {
        let failed =
            || AwsError::new(Origin::Machine, ExceptionName::EncryptionFailure, "The value can't be encrypted.");
        let keys = self.keys.load();
        let key =
            keys.first().ok_or_else(|| AwsError::new(Origin::Machine, ExceptionName::EncryptionFailure, NO_KEY))?;
        let refused = |text| Err(AwsError::new(Origin::Machine, ExceptionName::EncryptionFailure, text));
        match self.shared.load(Ordering::Acquire) {
            SHARED => {}
            ALONE => {
                return refused(
                    "This controller has another key for secrets than most: put theirs above it in its key file.",
                );
            }
            _ => return refused("The controllers' keys for secrets have just changed: try again."),
        }
        let nonce: [u8; NONCE_BYTES] = *nonce.to_le_bytes().first_chunk().ok_or_else(failed)?;
        let text = key.cipher.encrypt(&Nonce::from(nonce), Payload { msg: value, aad: place.as_bytes() });
        let parts = [&[FORM][..], &key.id, &nonce, &text.map_err(|_| failed())?];
        Ok(Sealed::new(parts.concat()))
    }

    /// Opens what was sealed for that place.
    ///
    /// # Errors
    /// `DecryptionFailure`: it was sealed with another one.
    pub fn open(&self, place: &str, sealed: &Sealed) -> Result<Vec<u8>, AwsError> {
        let keys = self.keys.load();
        let failed = || {
            let text =
                "The value was encrypted with a key that this controller doesn't have: add that key to its key file.";
            AwsError::new(Origin::Machine, ExceptionName::DecryptionFailure, text)
        };
        let (head, text) = sealed.as_bytes().split_at_checked(HEAD_BYTES).ok_or_else(failed)?;
        let [form, rest @ ..] = head else { return Err(failed()) };
        let (id, nonce) = rest.split_at_checked(ID_BYTES).ok_or_else(failed)?;
        let nonce: [u8; NONCE_BYTES] = nonce.try_into().map_err(|_| failed())?;
        let key = keys.iter().find(|key| *form == FORM && key.id == id).ok_or_else(failed)?;
        key.cipher.decrypt(&Nonce::from(nonce), Payload { msg: text, aad: place.as_bytes() }).map_err(|_| failed())
    }
}

fn ids(keys: &[Key]) -> Vec<String> {
    keys.iter().map(|key| shown(key.id)).collect()
}

fn shown(id: [u8; ID_BYTES]) -> String {
    format!("{:08x}", u32::from_be_bytes(id))
}

/// The id of the key that a value was sealed with.
pub fn key_of(sealed: &Sealed) -> Option<String> {
    let (form, rest) = sealed.as_bytes().split_first()?;
    (*form == FORM).then(|| rest.first_chunk().copied().map(shown)).flatten()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_state::row::Sealed;

    use super::{Vault, key_of};

    fn vault(text: &str) -> Vault {
        let vault = Vault::default();
        vault.keys.store(std::sync::Arc::new(Vault::parse(text).unwrap()));
        vault.set_shared(Some(true));
        vault
    }

    const ONE: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    const TWO: &str = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";

    #[test]
    fn what_is_sealed_is_opened_by_its_key_for_its_place_alone() {
        let one = vault(ONE);
        let sealed = one.seal("a", 7, b"s3cret").unwrap();
        assert_eq!(sealed.value_len(), b"s3cret".len());
        assert_eq!((key_of(&sealed), key_of(&Sealed::default())), (one.ids().pop(), None));
        assert!(!sealed.as_bytes().windows(3).any(|part| part == b"s3c"));
        assert_eq!(one.open("a", &sealed).unwrap(), b"s3cret");
        // Another place, another key, another byte.
        one.open("b", &sealed).unwrap_err();
        vault(TWO).open("a", &sealed).unwrap_err();
        let mut bytes = sealed.as_bytes().to_vec();
        for at in 0..bytes.len() {
            bytes[at] ^= 1;
            one.open("a", &Sealed::new(bytes.clone())).unwrap_err();
            bytes[at] ^= 1;
        }
        one.open("a", &Sealed::default()).unwrap_err();
        // A new key comes first, and the old one still opens.
        let both = vault(&format!("# new\n{TWO}\n\n{ONE}\n"));
        assert_eq!(both.open("a", &sealed).unwrap(), b"s3cret");
        assert!(one.open("a", &both.seal("a", 7, b"x").unwrap()).is_err());
        assert_eq!(vault(&format!("{TWO}\n{ONE}\n{TWO}")).ids(), both.ids());
        // The same value for the same place is the same bytes: a repeated request is told by that.
        assert_eq!(one.seal("a", 7, b"s3cret").unwrap(), sealed);
        assert_ne!(one.seal("b", 7, b"s3cret").unwrap(), sealed);
    }

    #[test]
    fn nothing_is_sealed_that_others_may_not_be_able_to_open() {
        let one = vault(ONE);
        for shared in [Some(false), None] {
            one.set_shared(shared);
            one.seal("a", 7, b"s3cret").unwrap_err();
        }
    }

    #[test]
    fn files_without_a_key_are_refused() {
        let second = format!("{ONE}\nAAAA\n");
        for (text, part) in [("", "no key"), ("# x", "no key"), ("x", "line 1"), (second.as_str(), "line 2")] {
            let why = Vault::parse(text).err().unwrap();
            assert!(why.contains(part) && !why.contains("AAAA"), "{why}");
        }
    }

    #[test]
    fn added_keys_go_above_those_that_the_file_has() {
        let folder = tempfile::tempdir().unwrap();
        let own = Vault::if_present(&folder.path().join("secrets.key")).unwrap();
        own.reload(&[]).unwrap();
        assert!(own.is_empty() && own.add("no key").is_err());
        assert_eq!([ONE, TWO, ONE].map(|key| own.add(key).unwrap()), [true, true, false]);
        own.reload(&[]).unwrap();
        assert_eq!(own.ids(), vault(&format!("{TWO}\n{ONE}")).ids());
        std::fs::write(own.file(), TWO).unwrap();
        assert!(own.reload(&vault(ONE).ids()).is_err());
        assert_eq!(own.export(), format!("{TWO}\n{ONE}\n"));
        std::fs::remove_file(own.file()).unwrap();
        assert!(own.reload(&[]).is_err() && !own.is_empty());
    }

    #[test]
    fn a_derived_key_is_the_hmac_of_its_purpose() {
        let derived = vault(ONE).derive("drydock disk").remove(0);
        assert_eq!(vec![derived.name()], vault(ONE).ids());
        assert_eq!(hex::encode(derived.bytes), "1074f37d4fd7782f340aced53a353b236aeae5e7ec63b3c0d522b4e2c6e370d4");
    }
}
