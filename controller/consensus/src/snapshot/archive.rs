//! A snapshot that travels alone, as a backup: no log says what it is, so it does so itself. Pure, but for the reader that it is
//! given.
//!
//! ```text
//! magic "DRYBACK1"
//! frame*            as in a snapshot file
//!   header (kind 1) opaque here: whoever makes the archive says what is in it
//!   chunk  (kind 2) what the state machine yielded, at most SNAPSHOT_CHUNK_BYTES
//!   footer (kind 3) number of chunks u64
//! ```
//!
//! An archive with attachments begins with "DRYBACK2" instead, and goes on after the footer:
//!
//! ```text
//!   attachment (kind 4)* opaque here, at most SNAPSHOT_CHUNK_BYTES
//!   end        (kind 5)  number of attachments u64
//! ```

use std::io::{self, Read};

use super::{FRAME_HEAD_BYTES, KIND_CHUNK, KIND_FOOTER, KIND_HEADER, frame_head};
use crate::config::SNAPSHOT_CHUNK_BYTES;
use crate::record::Reader;
use crate::state_machine::{Halt, SnapshotSource};

pub(super) const MAGIC: &[u8; 8] = b"DRYBACK1";
const MAGIC_WITH_ATTACHMENTS: &[u8; 8] = b"DRYBACK2";
const KIND_ATTACHMENT: u8 = 4;
const KIND_END: u8 = 5;

/// The bytes of an archive, piece by piece as they are asked for: no more than one chunk is held.
pub struct Packing {
    magic: &'static [u8; 8],
    /// Not handed out yet.
    header: Option<Vec<u8>>,
    source: Box<dyn SnapshotSource>,
    chunks: u64,
    ended: bool,
}

impl Packing {
    /// Packs a state behind a header.
    #[must_use]
    pub fn new(header: Vec<u8>, source: Box<dyn SnapshotSource>) -> Self {
        Self { magic: MAGIC, header: Some(header), source, chunks: 0, ended: false }
    }

    /// Announces attachments, whose bytes must follow those of the state. Call it before the first piece is taken.
    pub const fn attach(&mut self) -> Attachments {
        self.magic = MAGIC_WITH_ATTACHMENTS;
        Attachments(0)
    }
}

/// Makes the bytes that follow the state in an archive with attachments.
#[derive(Debug)]
pub struct Attachments(u64);

impl Attachments {
    /// The bytes of one attachment, which has at most [`SNAPSHOT_CHUNK_BYTES`].
    pub fn pack(&mut self, attachment: &[u8]) -> Vec<u8> {
        self.0 += 1;
        frame(KIND_ATTACHMENT, attachment)
    }

    /// The last bytes of the archive.
    #[must_use]
    pub fn end(self) -> Vec<u8> {
        frame(KIND_END, &self.0.to_le_bytes())
    }
}

impl std::fmt::Debug for Packing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Packing").field("chunks", &self.chunks).finish_non_exhaustive()
    }
}

impl Iterator for Packing {
    type Item = Result<Vec<u8>, Halt>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(header) = self.header.take() {
            return Some(Ok([&self.magic[..], &frame(KIND_HEADER, &header)].concat()));
        }
        if self.ended {
            return None;
        }
        let next = self.source.next_chunk();
        self.ended = !matches!(next, Ok(Some(_)));
        Some(next.map(|chunk| match chunk {
            Some(chunk) => {
                self.chunks += 1;
                frame(KIND_CHUNK, &chunk)
            }
            None => frame(KIND_FOOTER, &self.chunks.to_le_bytes()),
        }))
    }
}

pub(super) fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
    [&frame_head(kind, payload), payload].concat()
}

/// Why an archive can't be read. Nothing of it may be used then.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// It is something else.
    #[error("it doesn't begin as a backup")]
    Foreign,
    /// Its end is missing.
    #[error("it is cut off: its end is missing")]
    Truncated,
    /// A checksum is wrong, or frames are where they don't belong.
    #[error("it is damaged at byte {at}: {reason}")]
    Damaged {
        /// Where the frame begins.
        at: u64,
        /// What was found.
        reason: String,
    },
    /// The disk or pipe failed.
    #[error("reading it: {0}")]
    Io(io::Error),
    /// Its checksums are right, but its [envelope](super::envelope) isn't authentic.
    #[error("it was changed after it was encrypted")]
    Forged,
}

impl From<io::Error> for ArchiveError {
    /// The reader of an envelope passes its own errors on.
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Io)
    }
}

/// The chunks of an archive, in order. After an error or the end it yields nothing more.
#[derive(Debug)]
pub struct Unpacking<R> {
    input: R,
    /// Bytes read.
    at: u64,
    /// Attachments read; `None` if no more can follow.
    attachments: Option<u64>,
    chunks: u64,
    ended: bool,
}

impl<R: Read> Unpacking<R> {
    /// Begins to read; gives the header.
    ///
    /// # Errors
    /// It is no archive, or its header is damaged.
    pub fn open(input: R) -> Result<(Vec<u8>, Self), ArchiveError> {
        let mut archive = Self { input, at: 0, attachments: None, chunks: 0, ended: false };
        let mut magic = [0; MAGIC.len()];
        match archive.fill(&mut magic) {
            Ok(()) if &magic == MAGIC => {}
            Ok(()) if &magic == MAGIC_WITH_ATTACHMENTS => archive.attachments = Some(0),
            Ok(()) | Err(ArchiveError::Truncated) => return Err(ArchiveError::Foreign),
            Err(error) => return Err(error),
        }
        match archive.frame()? {
            (KIND_HEADER, header) => Ok((header, archive)),
            (kind, _) => Err(archive.damaged(format!("a frame of kind {kind} where the header belongs"))),
        }
    }

    /// The next attachment, once all chunks have been read; `None` at the archive's end.
    ///
    /// # Errors
    /// The archive is damaged or cut off.
    pub fn attachment(&mut self) -> Result<Option<Vec<u8>>, ArchiveError> {
        let Some(count) = self.attachments.take() else { return Ok(None) };
        match self.frame()? {
            (KIND_ATTACHMENT, attachment) => {
                self.attachments = Some(count + 1);
                Ok(Some(attachment))
            }
            (KIND_END, end) if Reader(&end).u64() == Ok(count) => self.end(),
            (kind, _) => Err(self.damaged(format!("a frame of kind {kind} after {count} attachments"))),
        }
    }

    fn end(&mut self) -> Result<Option<Vec<u8>>, ArchiveError> {
        match self.input.read(&mut [0])? {
            0 => Ok(None),
            _ => Err(self.damaged("it goes on after its end".to_owned())),
        }
    }

    fn damaged(&self, reason: String) -> ArchiveError {
        ArchiveError::Damaged { at: self.at, reason }
    }

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), ArchiveError> {
        match self.input.read_exact(buffer) {
            Ok(()) => self.at += buffer.len() as u64,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(ArchiveError::Truncated);
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn frame(&mut self) -> Result<(u8, Vec<u8>), ArchiveError> {
        let start = self.at;
        let mut head = [0; FRAME_HEAD_BYTES];
        self.fill(&mut head)?;
        let length = u32::from_le_bytes([head[1], head[2], head[3], head[4]]) as usize;
        let damaged = |reason| ArchiveError::Damaged { at: start, reason };
        if length > SNAPSHOT_CHUNK_BYTES {
            return Err(damaged(format!("a frame of {length} bytes")));
        }
        let mut payload = vec![0; length];
        self.fill(&mut payload)?;
        if frame_head(head[0], &payload) != head {
            return Err(damaged("a checksum is wrong".to_owned()));
        }
        Ok((head[0], payload))
    }

    fn step(&mut self) -> Result<Option<Vec<u8>>, ArchiveError> {
        match self.frame()? {
            (KIND_CHUNK, chunk) => {
                self.chunks += 1;
                Ok(Some(chunk))
            }
            (KIND_FOOTER, footer) if Reader(&footer).u64() == Ok(self.chunks) => {
                if self.attachments.is_some() {
                    Ok(None)
                } else {
                    self.end()
                }
            }
            (KIND_FOOTER, _) => Err(self.damaged(format!("{} chunks aren't all that were written", self.chunks))),
            (kind, _) => Err(self.damaged(format!("a frame of unknown kind {kind}"))),
        }
    }
}

impl<R: Read> Iterator for Unpacking<R> {
    type Item = Result<Vec<u8>, ArchiveError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let step = self.step();
        self.ended = !matches!(step, Ok(Some(_)));
        step.transpose()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    struct Chunks(std::vec::IntoIter<Vec<u8>>);

    impl SnapshotSource for Chunks {
        fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, Halt> {
            Ok(self.0.next())
        }
    }

    fn chunks() -> Vec<Vec<u8>> {
        (0..5_u8).map(|number| vec![number; usize::from(number) * 7]).collect()
    }

    fn packed(attachments: &[Vec<u8>]) -> Vec<u8> {
        let mut packing = Packing::new(b"header".to_vec(), Box::new(Chunks(chunks().into_iter())));
        let attaching = (!attachments.is_empty()).then(|| packing.attach());
        let mut pieces: Vec<_> = packing.map(Result::unwrap).collect();
        if let Some(mut attaching) = attaching {
            pieces.extend(attachments.iter().map(|attachment| attaching.pack(attachment)));
            pieces.push(attaching.end());
        }
        pieces.concat()
    }

    /// The header, followed by the chunks and then the attachments.
    fn read(bytes: &[u8]) -> Result<(Vec<u8>, Vec<Vec<u8>>), ArchiveError> {
        let (header, mut archive) = Unpacking::open(bytes)?;
        let mut pieces = archive.by_ref().collect::<Result<Vec<_>, _>>()?;
        while let Some(attachment) = archive.attachment()? {
            pieces.push(attachment);
        }
        Ok((header, pieces))
    }

    #[test]
    fn what_is_packed_is_unpacked_and_nothing_less() {
        check(&[]);
        check(&[b"one".to_vec(), b"two".to_vec()]);
    }

    fn check(attachments: &[Vec<u8>]) {
        let packed = packed(attachments);
        assert_eq!(read(&packed).unwrap(), (b"header".to_vec(), [&chunks(), attachments].concat()));
        for length in 0..packed.len() {
            let error = read(&packed[..length]).unwrap_err();
            let foreign = length < MAGIC.len();
            assert!(matches!(error, ArchiveError::Foreign) == foreign, "{length} bytes: {error}");
            assert!(foreign || matches!(error, ArchiveError::Truncated), "{length} bytes: {error}");
        }
        for at in 0..packed.len() {
            let mut bytes = packed.clone();
            bytes[at] ^= 1 << (at % 8);
            assert!(read(&bytes).is_err(), "byte {at}");
        }
        let more = [&packed[..], b"x"].concat();
        assert!(read(&more).unwrap_err().to_string().contains("goes on"));
    }
}
