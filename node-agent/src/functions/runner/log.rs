//! An environment's log. The runtime's output passes through the runner, so that it stands between the lines of its own invocation.
//!
//! Each write wakes Docker's shim, its daemon and the agent, which costs more than a short invocation. The runner's own lines therefore
//! wait briefly for further lines. The runtime's output never waits.

use std::collections::VecDeque;
use std::io::{self, PipeWriter};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::unix::pipe::Receiver;
use tokio::sync::Notify;
use tokio_util::task::AbortOnDropHandle;

/// Bytes of an invocation's log that a client can ask for.
const TAIL_BYTES: usize = 4_096;
/// A pipe holds this much, so one read gets all that the runtime has written so far.
const PIPE_BYTES: usize = 64 * 1_024;
/// The runner's own lines are written after at most this long.
const LINE_DELAY_MAX: Duration = Duration::from_millis(20);

/// Writes to the container's log.
pub(super) type Output = fn(&[u8]);

/// Dropping it writes the lines that wait.
pub(super) struct Log {
    shared: Arc<Shared>,
    writer: PipeWriter,
    _copying: AbortOnDropHandle<()>,
    _flushing: AbortOnDropHandle<()>,
}

struct Shared {
    pipe: Receiver,
    output: Output,
    text: Mutex<Text>,
    line_added: Notify,
}

#[derive(Default)]
struct Text {
    unwritten: Vec<u8>,
    tail: VecDeque<u8>,
}

impl Text {
    fn push(&mut self, bytes: &[u8]) {
        self.unwritten.extend_from_slice(bytes);
        self.extend_tail(bytes.len());
    }

    /// Copies this many bytes from the end of the unwritten text.
    fn extend_tail(&mut self, length: usize) {
        self.tail.extend(&self.unwritten[self.unwritten.len() - length..]);
        let surplus = self.tail.len().saturating_sub(TAIL_BYTES);
        self.tail.drain(..surplus);
    }

    fn flush(&mut self, output: Output) {
        if !self.unwritten.is_empty() {
            output(&self.unwritten);
            self.unwritten.clear();
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Text> {
        self.text.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Copies the output that is waiting in the pipe. Never blocks on the pipe.
    fn copy(&self) -> io::Result<()> {
        let mut text = self.lock();
        text.unwritten.reserve(PIPE_BYTES);
        let length = rustix::io::read(&self.pipe, rustix::buffer::spare_capacity(&mut text.unwritten))?;
        text.extend_tail(length);
        text.flush(self.output);
        Ok(())
    }

    async fn keep_copying(self: Arc<Self>) {
        while self.pipe.readable().await.is_ok() {
            drop(self.pipe.try_io(|| self.copy()));
            tokio::task::yield_now().await;
        }
    }

    async fn keep_flushing(self: Arc<Self>) {
        loop {
            self.line_added.notified().await;
            tokio::time::sleep(LINE_DELAY_MAX).await;
            self.lock().flush(self.output);
        }
    }
}

impl Log {
    pub(super) fn open(output: Output) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let pipe = Receiver::from_owned_fd(reader.into())?;
        let shared = Arc::new(Shared { pipe, output, text: Mutex::default(), line_added: Notify::new() });
        let copying = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&shared).keep_copying()));
        let flushing = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&shared).keep_flushing()));
        Ok(Self { shared, writer, _copying: copying, _flushing: flushing })
    }

    /// Where a runtime's stdout or stderr goes.
    pub(super) fn writer(&self) -> io::Result<PipeWriter> {
        self.writer.try_clone()
    }

    /// Starts the tail of a new invocation.
    pub(super) fn begin(&self) {
        self.end_output();
        self.shared.lock().tail.clear();
    }

    /// Adds a line after all output so far.
    pub(super) fn line(&self, line: &str) {
        self.end_output();
        let mut text = self.shared.lock();
        text.push(line.as_bytes());
        text.push(b"\n");
        self.shared.line_added.notify_one();
    }

    /// Writes all output so far, and ends its last line.
    pub(super) fn end_output(&self) {
        drop(self.shared.copy());
        let mut text = self.shared.lock();
        if text.tail.back().is_some_and(|last| *last != b'\n') {
            text.push(b"\n");
            text.flush(self.shared.output);
        }
    }

    pub(super) fn tail(&self) -> Vec<u8> {
        self.shared.lock().tail.iter().copied().collect()
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.shared.lock().flush(self.shared.output);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::io::Write as _;

    use super::*;

    thread_local! {
        static WRITES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    }

    fn log() -> Log {
        Log::open(|bytes| WRITES.with_borrow_mut(|writes| writes.push(String::from_utf8_lossy(bytes).into()))).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn the_runners_lines_share_a_write_and_none_is_left_behind() {
        let log = log();
        for _ in 0..2 {
            log.line("START");
            log.line("END");
            assert!(WRITES.take().is_empty());
            tokio::time::sleep(LINE_DELAY_MAX + Duration::from_millis(1)).await;
            assert_eq!(WRITES.take(), ["START\nEND\n"]);
        }
        log.line("last");
        drop(log);
        assert_eq!(WRITES.take(), ["last\n"]);
    }

    #[tokio::test]
    async fn the_runtimes_output_is_written_at_once_and_in_order() {
        let log = log();
        log.line("START");
        log.writer().unwrap().write_all(b"one\ntwo").unwrap();
        log.line("END");
        assert_eq!(WRITES.take().concat(), "START\none\ntwo\n");
        assert_eq!(log.tail(), b"START\none\ntwo\nEND\n");
    }
}
