//! Holds each head of HTTP/1 back until it is whole and has been [judged](super::framing). In place of one that is refused hyper
//! reads a stand-in, so the refusal is answered, counted and logged in its turn, as every other request is.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, ready};

use drydock_routing::desync::Class;
use tokio::io::ReadBuf;

use super::framing::{Flaw, Framing, HEAD_BYTES_MAX, Note};
use crate::limits::{HEAD_BYTES_FREE, HEADS_BYTES_MAX};

const STAND_IN: &[u8] = b"GET / HTTP/1.1\r\n\r\n";

/// The notes on one connection's requests, from when they are read until they are answered.
#[derive(Debug, Default)]
pub(crate) struct Notes(Mutex<NumberedNotes>);

#[derive(Debug, Default)]
struct NumberedNotes {
    read: u64,
    taken: u64,
    waiting: VecDeque<(u64, Note)>,
}

impl Notes {
    fn lock(&self) -> MutexGuard<'_, NumberedNotes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, note: Note) {
        let mut all = self.lock();
        all.read += 1;
        if note != Note::default() {
            let number = all.read;
            all.waiting.push_back((number, note));
        }
    }

    /// That of the next request.
    pub(crate) fn next(&self) -> Note {
        let mut all = self.lock();
        all.taken += 1;
        let is_next = all.waiting.front().is_some_and(|(number, _)| *number == all.taken);
        let numbered = if is_next { all.waiting.pop_front() } else { None };
        numbered.map(|(_, note)| note).unwrap_or_default()
    }
}

/// One head's part of the room that all large ones share; given back on drop.
#[derive(Debug)]
pub(crate) struct Share {
    all: Arc<AtomicUsize>,
    bytes: usize,
}

impl Share {
    pub(crate) const fn new(all: Arc<AtomicUsize>) -> Self {
        Self { all, bytes: 0 }
    }

    /// It has so many bytes now. Says whether all of them fit.
    pub(crate) fn resize(&mut self, bytes: usize) -> bool {
        self.all.fetch_add(bytes, Ordering::Relaxed);
        let before = std::mem::replace(&mut self.bytes, bytes);
        self.all.fetch_sub(before, Ordering::Relaxed) - before <= HEADS_BYTES_MAX
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// Between one client and hyper.
#[derive(Debug)]
pub(crate) struct Heads {
    framing: Framing,
    notes: Arc<Notes>,
    /// Read, and not yet handed on; so many at its beginning may be.
    held: Vec<u8>,
    cleared: usize,
    /// A head was refused: what follows it is dropped.
    has_ended: bool,
    share: Share,
}

impl Heads {
    pub(crate) fn new(notes: Arc<Notes>, all: Arc<AtomicUsize>) -> Self {
        Self {
            framing: Framing::Head(0),
            notes,
            held: Vec::new(),
            cleared: 0,
            has_ended: false,
            share: Share::new(all),
        }
    }

    /// Whether a head has begun, and isn't whole.
    pub(crate) const fn holds_one(&self) -> bool {
        self.held.len() > self.cleared
    }

    /// Fills the buffer with what may go on of the bytes that `read` brings. Whole heads, the usual case, aren't copied.
    pub(crate) fn poll_read(
        &mut self,
        buffer: &mut ReadBuf<'_>,
        mut read: impl FnMut(&mut ReadBuf<'_>) -> Poll<io::Result<()>>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        while self.cleared == 0 {
            ready!(read(buffer))?;
            let new = &mut buffer.filled_mut()[before..];
            if new.is_empty() {
                // hyper wouldn't answer a client that has closed its half. The refusal ends the connection.
                return if self.has_ended { Poll::Pending } else { Poll::Ready(Ok(())) };
            }
            let passed = self.take(new);
            buffer.set_filled(before + passed);
            if passed > 0 {
                return Poll::Ready(Ok(()));
            }
        }
        let length = self.cleared.min(buffer.remaining());
        buffer.put_slice(&self.held[..length]);
        self.held = self.held.split_off(length);
        self.cleared -= length;
        self.account();
        Poll::Ready(Ok(()))
    }

    /// How many of these bytes go on at once; it keeps the others.
    fn take(&mut self, new: &mut [u8]) -> usize {
        if self.has_ended {
            return 0;
        }
        let Self { framing, notes, held, cleared, has_ended, .. } = self;
        let judged = |note: Note| {
            *has_ended = matches!(note.flaw, Some(Flaw::Refused(..)));
            notes.add(note);
        };
        let passed = if held.is_empty() {
            let passed = framing.pass(new, judged);
            if passed == new.len() {
                return passed;
            }
            held.extend(&new[passed..]);
            passed
        } else {
            // Parsed again only at its end: a head that trickles costs no more than one that doesn't.
            let unseen = held.len().saturating_sub(2);
            held.extend_from_slice(new);
            let unseen = &held[unseen..];
            let ends = unseen.windows(2).any(|two| two == b"\n\n") || unseen.windows(3).any(|three| three == b"\n\r\n");
            if ends || held.len() >= HEAD_BYTES_MAX {
                *cleared = framing.pass(held, judged);
            }
            0
        };
        if !self.has_ended && !self.account() && self.held.len() - self.cleared > HEAD_BYTES_FREE {
            self.has_ended = true;
            self.notes.add(Flaw::Refused(503, Class::Compliant).into());
        }
        if self.has_ended {
            self.held = [&self.held[..self.cleared], STAND_IN].concat();
            self.cleared = self.held.len();
            self.account();
        }
        passed
    }

    /// Counts what it holds now. Says whether that fits.
    fn account(&mut self) -> bool {
        self.share.resize(self.held.capacity().saturating_sub(HEAD_BYTES_FREE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What hyper gets of a text that comes in pieces of a size, and the notes on its first requests.
    fn handed_on(heads: &mut Heads, text: &[u8], piece: usize) -> (Vec<u8>, Vec<Note>) {
        let (mut pieces, mut all) = (text.chunks(piece), Vec::new());
        let mut room = vec![0; piece.max(5)];
        loop {
            let mut buffer = ReadBuf::new(&mut room);
            let read = heads.poll_read(&mut buffer, |buffer| match pieces.next() {
                Some(piece) => {
                    buffer.put_slice(piece);
                    Poll::Ready(Ok(()))
                }
                None => Poll::Pending,
            });
            if read.is_pending() {
                let read = heads.notes.lock().read;
                return (all, (0..read).map(|_| heads.notes.next()).collect());
            }
            all.extend(buffer.filled());
        }
    }

    #[test]
    fn requests_are_told_apart_however_their_bytes_come() {
        let good = concat!(
            "POST /a HTTP/1.1\r\ncontent-length: 14\r\n\r\nGET / HTTP/9.9\r\n",
            "POST /b HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n1A;x=1\r\n0\r\n\r\nGET / HTTP/9.9\r\n\r\nxyz\r\n0\r\nsum: 1\r\n\r\n",
            "POST /c HTTP/1.1\ncontent-length: 1\nContent-Length: 1\n\nx",
        );
        let text = format!("{good}GET /d HTTP/3.0\r\n\r\nGET /e HTTP/1.1\r\n\r\n");
        for piece in 1..=text.len() {
            let (bytes, notes) = handed_on(&mut Heads::new(Arc::default(), Arc::default()), text.as_bytes(), piece);
            let flaws: Vec<_> = notes.iter().map(|note| note.flaw).collect();
            assert_eq!(bytes, [good.as_bytes(), STAND_IN].concat(), "in pieces of {piece}");
            assert_eq!(flaws[..3], [None, None, Some(Flaw::Doubtful(Class::Ambiguous("DuplicateContentLength")))]);
            assert!(matches!(flaws[3..], [Some(Flaw::Refused(505, _))]), "in pieces of {piece}: {flaws:?}");
        }
    }

    #[test]
    fn paths_are_masked_however_their_bytes_come() {
        let text: [&[u8]; 4] = [
            b"POST /a b?c=\"<\xe9>\" HTTP/1.1\r\nx: \"a b\"\r\ncontent-length: 3\r\n\r\n< >",
            b"GET /plain HTTP/1.1\r\n\r\n",
            b"GET http://a?\t`#x y HTTP/1.0\n\n",
            b"GET /a \rb HTTP/1.1\r\n\r\n",
        ];
        let masked: [&[u8]; 4] = [
            b"POST /a_b?c=_____ HTTP/1.1\r\nx: \"a b\"\r\ncontent-length: 3\r\n\r\n< >",
            text[1],
            b"GET http://a?__#x_y HTTP/1.0\n\n",
            STAND_IN,
        ];
        let text = text.concat();
        for piece in 1..=text.len() {
            let (bytes, notes) = handed_on(&mut Heads::new(Arc::default(), Arc::default()), &text, piece);
            assert_eq!(bytes, masked.concat(), "in pieces of {piece}");
            let paths: Vec<_> = notes.iter().map(|note| note.raw_path.as_ref().map(|raw| &*raw.0)).collect();
            let expected: [Option<&[u8]>; 4] = [Some(b"/a b?c=\"<\xe9>\""), None, Some(b"/?\t`"), None];
            assert_eq!(paths, expected, "in pieces of {piece}");
            assert!(matches!(notes[3].flaw, Some(Flaw::Refused(400, _))), "in pieces of {piece}");
        }
    }

    #[test]
    fn large_heads_that_never_end_share_their_room() {
        let all = Arc::new(AtomicUsize::new(0));
        let large = format!("GET / HTTP/1.1\r\nx: {}", "x".repeat(60_000));
        let mut crowd: Vec<Heads> = (0..1_500).map(|_| Heads::new(Arc::default(), Arc::clone(&all))).collect();
        let notes: Vec<_> = crowd.iter_mut().map(|heads| handed_on(heads, large.as_bytes(), 65_536).1).collect();
        assert!(notes[0].is_empty() && notes[1_499] == [Note::from(Flaw::Refused(503, Class::Compliant))]);
        assert!(all.load(Ordering::Relaxed) <= HEADS_BYTES_MAX);
        let small = b"GET / HTTP/1.1\r\nhost: a\r\n\r\n";
        assert_eq!(handed_on(&mut Heads::new(Arc::default(), Arc::clone(&all)), small, 3).0, small);
        drop(crowd);
        assert_eq!(all.load(Ordering::Relaxed), 0);
    }
}
