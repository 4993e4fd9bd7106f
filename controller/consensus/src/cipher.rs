//! Encrypts what a replica writes to its disk, with AES-256 in counter mode. Touches only the files that it is given.
//!
//! ```text
//! mark [8] | id of the key [4] | random first counter [16] | as many bytes as the plain text
//! ```
//!
//! Lengths and offsets stay the same, so a range of a file can be read, a transfer can be resumed, and peers exchange the same bytes
//! whatever their disks hold. Nothing is authenticated here: the checksums of the log, the snapshots and the blobs find damage.
//! Whatever doesn't begin with the mark is plain text, as earlier releases wrote it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, PoisonError, RwLock};

use aes::Aes256Enc;
use ctr::cipher::{InnerIvInit as _, KeyInit as _, StreamCipher as _, StreamCipherSeek as _};
use ctr::{Ctr128BE, CtrCore};

/// The first bytes of what is encrypted. No plain text in its place may begin with them.
pub type Mark = [u8; 8];
/// No snapshot file begins with this mark, and no message of protobuf, where `D` would end a group.
pub const MARK: Mark = *b"DRYSEAL1";
const HEAD_BYTES: usize = 28;

/// A key of 256 bits, with the id of the key from which it was derived.
#[derive(Clone)]
pub struct Key {
    /// It reveals nothing about the key.
    pub id: u32,
    /// The secret.
    pub bytes: [u8; 32],
}

impl Key {
    /// The id as operators see it.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{:08x}", self.id)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Key({})", self.name())
    }
}

/// Something names a key that the cipher doesn't have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it is encrypted with the key for secrets {0:08x}, which this controller doesn't have")]
pub struct UnknownKey(u32);

/// The keys of one disk. Clones share them. A new cipher has none, and writes plain text until [`Self::seal_with`] is called.
#[derive(Debug, Clone, Default)]
pub struct Cipher(Arc<RwLock<Keys>>);

#[derive(Debug, Default)]
struct Keys {
    known: BTreeMap<u32, Arc<Aes256Enc>>,
    sealing: Option<u32>,
}

/// What encrypts and decrypts one record or file.
#[derive(Debug)]
struct Keystream {
    id: u32,
    key: Arc<Aes256Enc>,
    counter: [u8; 16],
}

impl Keystream {
    fn head(&self) -> Vec<u8> {
        [&MARK[..], &self.id.to_be_bytes(), &self.counter].concat()
    }

    fn apply(&self, offset: u64, bytes: &mut [u8]) {
        let mut stream = Ctr128BE::from_core(CtrCore::inner_iv_init(&*self.key, &self.counter.into()));
        stream.seek(offset);
        stream.apply_keystream(bytes);
    }
}

impl Cipher {
    /// Adds a key that decrypts. No key is ever forgotten, because the disk may still need it.
    pub fn learn(&self, key: &Key) {
        let mut keys = self.0.write().unwrap_or_else(PoisonError::into_inner);
        keys.known.entry(key.id).or_insert_with(|| Arc::new(Aes256Enc::new(&key.bytes.into())));
    }

    /// Encrypts with this key from now on.
    pub fn seal_with(&self, key: &Key) {
        self.learn(key);
        self.0.write().unwrap_or_else(PoisonError::into_inner).sealing = Some(key.id);
    }

    /// A record as it is stored.
    ///
    /// # Errors
    /// The system has no randomness.
    pub fn seal<'a>(&self, plain: &'a [u8]) -> io::Result<Cow<'a, [u8]>> {
        let Some(keystream) = self.begin()? else { return Ok(Cow::Borrowed(plain)) };
        let mut stored = [&keystream.head()[..], plain].concat();
        keystream.apply(0, &mut stored[HEAD_BYTES..]);
        Ok(Cow::Owned(stored))
    }

    /// Reverses [`Self::seal`].
    ///
    /// # Errors
    /// Another key has encrypted the record, or its head is damaged.
    pub fn open<'a>(&self, stored: &'a [u8]) -> Result<Cow<'a, [u8]>, UnknownKey> {
        let Some(keystream) = self.resume(stored, MARK)? else { return Ok(Cow::Borrowed(stored)) };
        let mut plain = stored[HEAD_BYTES..].to_vec();
        keystream.apply(0, &mut plain);
        Ok(Cow::Owned(plain))
    }

    fn begin(&self) -> io::Result<Option<Keystream>> {
        let keys = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let Some((&id, key)) = keys.sealing.and_then(|id| keys.known.get_key_value(&id)) else { return Ok(None) };
        let mut counter = [0; 16];
        getrandom::fill(&mut counter).map_err(|error| io::Error::other(error.to_string()))?;
        Ok(Some(Keystream { id, key: Arc::clone(key), counter }))
    }

    fn resume(&self, stored: &[u8], mark: Mark) -> Result<Option<Keystream>, UnknownKey> {
        let Some((id, rest)) = stored.strip_prefix(&mark).and_then(<[u8]>::split_first_chunk) else { return Ok(None) };
        let (id, Some(&counter)) = (u32::from_be_bytes(*id), rest.first_chunk()) else { return Ok(None) };
        let key = self.0.read().unwrap_or_else(PoisonError::into_inner).known.get(&id).cloned();
        Ok(Some(Keystream { id, key: key.ok_or(UnknownKey(id))?, counter }))
    }
}

/// A file that is read and written as plain text. Offsets and sizes are those of the plain text.
#[derive(Debug)]
pub struct SealedFile {
    file: File,
    keystream: Option<Keystream>,
    position: u64,
}

impl SealedFile {
    /// Begins an empty file, with [`MARK`].
    ///
    /// # Errors
    /// The disk's error.
    pub fn create(file: File, cipher: &Cipher) -> io::Result<Self> {
        let keystream = cipher.begin()?;
        if let Some(keystream) = &keystream {
            file.write_all_at(&keystream.head(), 0)?;
        }
        Ok(Self { file, keystream, position: 0 })
    }

    /// Takes a file that is encrypted if it begins with `mark`.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] with an [`UnknownKey`], or the disk's error.
    pub fn open(file: File, cipher: &Cipher, mark: Mark) -> io::Result<Self> {
        let mut head = [0; HEAD_BYTES];
        let keystream = match file.read_exact_at(&mut head, 0) {
            Ok(()) => cipher.resume(&head, mark).map_err(|key| io::Error::new(io::ErrorKind::InvalidData, key))?,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => None,
            Err(error) => return Err(error),
        };
        Ok(Self { file, keystream, position: 0 })
    }

    /// Replaces the mark, for a file whose plain text could begin with any fixed bytes.
    ///
    /// # Errors
    /// The disk's error.
    pub fn set_mark(&self, mark: Mark) -> io::Result<()> {
        if self.keystream.is_some() { self.file.write_all_at(&mark, 0) } else { Ok(()) }
    }

    /// The file itself, for its metadata and for syncs.
    #[must_use]
    pub const fn file(&self) -> &File {
        &self.file
    }

    /// Bytes of the plain text.
    ///
    /// # Errors
    /// The disk's error.
    pub fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len().saturating_sub(self.start()))
    }

    /// Fills the buffer from an offset on.
    ///
    /// # Errors
    /// The file is too short, or the disk's error.
    pub fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(buffer, self.start() + offset)?;
        self.decrypt(offset, buffer);
        Ok(())
    }

    fn decrypt(&self, offset: u64, bytes: &mut [u8]) {
        if let Some(keystream) = &self.keystream {
            keystream.apply(offset, bytes);
        }
    }

    const fn start(&self) -> u64 {
        if self.keystream.is_some() { HEAD_BYTES as u64 } else { 0 }
    }
}

impl Read for SealedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.start() + self.position)?;
        self.decrypt(self.position, &mut buffer[..count]);
        self.position += count as u64;
        Ok(count)
    }
}

/// Writes after the last byte that was read or written. Never overwrite a byte with another: that would reveal their difference.
impl Write for SealedFile {
    fn write(&mut self, plain: &[u8]) -> io::Result<usize> {
        let mut stored = Cow::Borrowed(plain);
        if let Some(keystream) = &self.keystream {
            keystream.apply(self.position, stored.to_mut());
        }
        self.file.write_all_at(&stored, self.start() + self.position)?;
        self.position += plain.len() as u64;
        Ok(plain.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
