//! Reads a backup while it arrives, as a restore would. This runs in the client, because it needs the memory for a second copy of the state.

use std::io::{self, BufReader, PipeWriter, Write as _};
use std::thread::JoinHandle;

use drydock_client::failure::Failure;
use drydock_controller::recovery::{Backup, RecoveryError};
use drydock_state::ImportError;

/// What is known of a backup that wasn't found to be damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Restorable,
    /// A later release has made it.
    TooNew,
}

pub(super) struct Verifier {
    input: PipeWriter,
    reading: JoinHandle<Result<(), RecoveryError>>,
}

impl Verifier {
    pub(super) fn start() -> io::Result<Self> {
        let (output, input) = io::pipe()?;
        let reading = std::thread::Builder::new().spawn(|| Backup::open(BufReader::new(output))?.verify())?;
        Ok(Self { input, reading })
    }

    /// Blocks while the reader is behind.
    pub(super) fn feed(&mut self, data: &[u8]) {
        // The pipe is closed only if the reader has ended, and `finish` then has the reason.
        drop(self.input.write_all(data));
    }

    /// Blocks until everything is read.
    pub(super) fn finish(self) -> Result<Verdict, Failure> {
        drop(self.input);
        match self.reading.join() {
            Ok(Ok(())) => Ok(Verdict::Restorable),
            Ok(Err(RecoveryError::State(ImportError::Format { .. }))) => Ok(Verdict::TooNew),
            Ok(Err(error)) => {
                Err(Failure::Other(format!("the verification has failed, so no backup was made: {error}")))
            }
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}
