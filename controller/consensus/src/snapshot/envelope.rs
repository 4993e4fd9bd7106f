//! An [archive](super::archive) that is encrypted as a whole, by the STREAM construction over AES-256-GCM-SIV. Pure, but for the reader
//! that it is given.
//!
//! The envelope is an archive itself, so that its checksums tell damage from a wrong key:
//!
//! ```text
//! header   in plain text: it says which key is needed
//! chunk    a notice in plain text, for readers that know no envelopes
//! chunk*   the next bytes of the inner archive, encrypted
//! chunk    the last segment of the stream, which is the only empty one
//! ```
//!
//! Each segment authenticates its position, the header and the notice. A key must encrypt only one envelope.

use std::io::{self, Cursor, Read};

use aead_stream::aead::Payload;
use aead_stream::{DecryptorBE32, EncryptorBE32};
use aes_gcm_siv::Aes256GcmSiv;

use super::archive::{ArchiveError, MAGIC, Unpacking, frame};
use super::{KIND_CHUNK, KIND_FOOTER, KIND_HEADER};

/// Bytes of plain text in a segment, at most.
const SEGMENT_BYTES: usize = 256 * 1024;
/// Bytes that encryption adds to a segment.
const TAG_BYTES: usize = 16;

/// The key of one envelope.
pub type FileKey = [u8; 32];

/// The stream has run out of segment numbers.
#[derive(Debug, thiserror::Error)]
#[error("the backup is too long to be encrypted")]
pub struct TooLong;

/// Makes the bytes of an envelope, piece by piece.
pub struct Encrypting {
    stream: EncryptorBE32<Aes256GcmSiv>,
    public: Vec<u8>,
    chunks: u64,
}

impl Encrypting {
    /// Also returns the envelope's first bytes.
    #[must_use]
    pub fn begin(header: &[u8], notice: &[u8], key: &FileKey) -> (Self, Vec<u8>) {
        let public = [frame(KIND_HEADER, header), frame(KIND_CHUNK, notice)].concat();
        let first = [&MAGIC[..], &public].concat();
        (Self { stream: EncryptorBE32::new(&(*key).into(), &Default::default()), public, chunks: 1 }, first)
    }

    /// The bytes for the next piece of the inner archive.
    ///
    /// # Errors
    /// There were 2³² segments.
    pub fn encrypt(&mut self, piece: &[u8]) -> Result<Vec<u8>, TooLong> {
        let mut frames = Vec::new();
        for segment in piece.chunks(SEGMENT_BYTES) {
            let segment = self.stream.encrypt_next(Payload { msg: segment, aad: &self.public }).map_err(|_| TooLong)?;
            frames.extend_from_slice(&frame(KIND_CHUNK, &segment));
            self.chunks += 1;
        }
        Ok(frames)
    }

    /// The envelope's last bytes.
    ///
    /// # Errors
    /// As [`Self::encrypt`].
    pub fn end(self) -> Result<Vec<u8>, TooLong> {
        let last = self.stream.encrypt_last(Payload { msg: &[], aad: &self.public }).map_err(|_| TooLong)?;
        Ok([frame(KIND_CHUNK, &last), frame(KIND_FOOTER, &(self.chunks + 1).to_le_bytes())].concat())
    }
}

/// The bytes of the inner archive. Each is authentic, and they end only where their writer has ended them. Its errors contain an
/// [`ArchiveError`].
pub struct Decrypting {
    envelope: Unpacking<Box<dyn Read>>,
    /// `None` after the last segment.
    stream: Option<DecryptorBE32<Aes256GcmSiv>>,
    public: Vec<u8>,
    segment: Cursor<Vec<u8>>,
}

impl Decrypting {
    /// Continues an envelope whose header has been read.
    ///
    /// # Errors
    /// The envelope is damaged or cut off.
    pub fn begin(header: &[u8], mut envelope: Unpacking<Box<dyn Read>>, key: &FileKey) -> Result<Self, ArchiveError> {
        let notice = envelope.next().ok_or(ArchiveError::Truncated)??;
        let public = [frame(KIND_HEADER, header), frame(KIND_CHUNK, &notice)].concat();
        let stream = Some(DecryptorBE32::new(&(*key).into(), &Default::default()));
        Ok(Self { envelope, stream, public, segment: Cursor::default() })
    }

    fn next_segment(&mut self) -> Result<Vec<u8>, ArchiveError> {
        let Some(stream) = &mut self.stream else { return Ok(Vec::new()) };
        let chunk = self.envelope.next().ok_or(ArchiveError::Truncated)??;
        let payload = Payload { msg: &chunk, aad: &self.public };
        if chunk.len() > TAG_BYTES {
            return stream.decrypt_next(payload).map_err(|_| ArchiveError::Forged);
        }
        let last = self.stream.take().and_then(|stream| stream.decrypt_last(payload).ok());
        let goes_on = self.envelope.next().transpose()?.is_some() || self.envelope.attachment()?.is_some();
        last.filter(|_| !goes_on).ok_or(ArchiveError::Forged)
    }
}

impl Read for Decrypting {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.segment.position() == self.segment.get_ref().len() as u64 {
            self.segment = Cursor::new(self.next_segment().map_err(io::Error::other)?);
        }
        self.segment.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::assert_matches;

    use super::*;

    const KEY: FileKey = [7; 32];

    fn sealed(pieces: &[&[u8]]) -> Vec<u8> {
        let (mut encrypting, mut bytes) = Encrypting::begin(b"header", b"notice", &KEY);
        pieces.iter().for_each(|piece| bytes.extend(encrypting.encrypt(piece).unwrap()));
        [bytes, encrypting.end().unwrap()].concat()
    }

    fn opened(bytes: &[u8], key: &FileKey) -> Result<Vec<u8>, ArchiveError> {
        let (header, envelope) = Unpacking::open(Box::new(Cursor::new(bytes.to_vec())) as Box<dyn Read>)?;
        let mut plain = Vec::new();
        Decrypting::begin(&header, envelope, key)?.read_to_end(&mut plain)?;
        Ok(plain)
    }

    /// An envelope whose checksums and count are right again after a change.
    fn forged(bytes: &[u8], change: fn(&mut Vec<Vec<u8>>)) -> Vec<u8> {
        let (header, envelope) = Unpacking::open(bytes).unwrap();
        let mut frames: Vec<_> = [header].into_iter().chain(envelope.map(Result::unwrap)).collect();
        change(&mut frames);
        let mut bytes = [MAGIC.to_vec(), frame(KIND_HEADER, &frames[0])].concat();
        frames[1..].iter().for_each(|chunk| bytes.extend(frame(KIND_CHUNK, chunk)));
        [bytes, frame(KIND_FOOTER, &(frames.len() as u64 - 1).to_le_bytes())].concat()
    }

    #[test]
    fn only_the_key_reveals_the_contents() {
        let large = b"correct horse ".repeat(SEGMENT_BYTES / 10);
        let bytes = sealed(&[b"first", b"", &large]);
        assert!(!bytes.windows(7).any(|part| part == b"correct"));
        assert!(opened(&bytes, &KEY).unwrap() == [&b"first"[..], &large].concat());
        assert_matches!(opened(&bytes, &[8; 32]), Err(ArchiveError::Forged));
    }

    #[test]
    fn every_cut_and_every_flipped_bit_is_noticed() {
        let bytes = sealed(&[b"one", b"two"]);
        for length in MAGIC.len()..bytes.len() {
            assert_matches!(opened(&bytes[..length], &KEY), Err(ArchiveError::Truncated), "{length} bytes");
        }
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(opened(&flipped, &KEY).is_err(), "bit {bit}");
        }
        assert!(opened(&[&bytes[..], b"x"].concat(), &KEY).is_err());
    }

    #[test]
    fn changes_with_correct_checksums_are_noticed() {
        let bytes = sealed(&[b"one", b"two"]);
        assert_eq!(opened(&forged(&bytes, |_| {}), &KEY).unwrap(), b"onetwo");
        // The frames are the header, the notice, two segments and the last segment.
        let changes: [fn(&mut Vec<Vec<u8>>); 7] = [
            |frames| frames[0][0] ^= 1,
            |frames| frames[1][0] ^= 1,
            |frames| frames[2][0] ^= 1,
            |frames| frames.swap(2, 3),
            |frames| drop(frames.remove(3)),
            |frames| frames.truncate(4),
            |frames| frames.push(frames[2].clone()),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            assert!(opened(&forged(&bytes, change), &KEY).is_err(), "change {number}");
        }
    }
}
