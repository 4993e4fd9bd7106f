//! An environment's log. The runtime's output passes through the runner, so that it stands between the lines of its own invocation.

use std::collections::VecDeque;
use std::io::{self, PipeWriter};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::net::unix::pipe::Receiver;
use tokio_util::task::AbortOnDropHandle;

/// Bytes of an invocation's log that a client can ask for.
const TAIL_BYTES: usize = 4_096;
/// A pipe holds this much, so one read gets all that the runtime has written so far.
const PIPE_BYTES: usize = 64 * 1_024;

/// Writes to the container's log.
pub(super) type Output = fn(&[u8]);

pub(super) struct Log {
    shared: Arc<Shared>,
    writer: PipeWriter,
    _copying: AbortOnDropHandle<()>,
}

struct Shared {
    pipe: Receiver,
    output: Output,
    tail: Mutex<VecDeque<u8>>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, VecDeque<u8>> {
        self.tail.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self, bytes: &[u8]) {
        let mut tail = self.lock();
        (self.output)(bytes);
        tail.extend(bytes);
        let surplus = tail.len().saturating_sub(TAIL_BYTES);
        tail.drain(..surplus);
    }

    /// Copies the output that is waiting in the pipe. Never blocks on the pipe.
    fn copy(&self) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(PIPE_BYTES);
        rustix::io::read(&self.pipe, rustix::buffer::spare_capacity(&mut bytes))?;
        self.write(&bytes);
        Ok(())
    }
}

impl Log {
    pub(super) fn open(output: Output) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let shared = Arc::new(Shared { pipe: Receiver::from_owned_fd(reader.into())?, output, tail: Mutex::default() });
        let own = Arc::clone(&shared);
        let copying = tokio::spawn(async move {
            while own.pipe.readable().await.is_ok() {
                drop(own.pipe.try_io(|| own.copy()));
                tokio::task::yield_now().await;
            }
        });
        Ok(Self { shared, writer, _copying: AbortOnDropHandle::new(copying) })
    }

    /// Where a runtime's stdout or stderr goes.
    pub(super) fn writer(&self) -> io::Result<PipeWriter> {
        self.writer.try_clone()
    }

    /// Starts the tail of a new invocation.
    pub(super) fn begin(&self) {
        self.end_output();
        self.shared.lock().clear();
    }

    /// Writes a line after all output so far.
    pub(super) fn line(&self, text: &str) {
        self.end_output();
        self.shared.write(format!("{text}\n").as_bytes());
    }

    /// Writes all output so far, and ends its last line.
    pub(super) fn end_output(&self) {
        drop(self.shared.copy());
        let is_in_line = self.shared.lock().back().is_some_and(|last| *last != b'\n');
        if is_in_line {
            self.shared.write(b"\n");
        }
    }

    pub(super) fn tail(&self) -> Vec<u8> {
        self.shared.lock().iter().copied().collect()
    }
}
