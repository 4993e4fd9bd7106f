//! Reads a backup while it arrives, as a restore would. This runs in the client, because it needs the memory for a second copy of the state.

use std::io::{self, BufReader, PipeWriter, Write as _};
use std::thread::JoinHandle;

use drydock_client::failure::Failure;
use drydock_controller::recovery::{Backup, FileKey, RecoveryError};
use drydock_proto::control::BackupHeader;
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
    reading: JoinHandle<Result<(BackupHeader, Verdict), RecoveryError>>,
}

impl Verifier {
    /// `key` is absent if an earlier release makes the backup.
    pub(super) fn start(key: Option<FileKey>) -> io::Result<Self> {
        let (output, input) = io::pipe()?;
        let reading = std::thread::Builder::new().spawn(move || {
            let backup = Backup::open(Box::new(BufReader::new(output)))?.decrypted(key.as_ref())?;
            let header = backup.header.clone();
            match backup.verify() {
                Err(RecoveryError::State(ImportError::Format { .. })) => Ok((header, Verdict::TooNew)),
                verified => verified.map(|()| (header, Verdict::Restorable)),
            }
        })?;
        Ok(Self { input, reading })
    }

    /// Blocks while the reader is behind.
    pub(super) fn feed(&mut self, data: &[u8]) {
        // The pipe is closed only if the reader has ended, and `finish` then has the reason.
        drop(self.input.write_all(data));
    }

    /// Blocks until everything is read.
    pub(super) fn finish(self) -> Result<(BackupHeader, Verdict), Failure> {
        drop(self.input);
        match self.reading.join() {
            Ok(Ok(verified)) => Ok(verified),
            Ok(Err(error)) => {
                Err(Failure::Other(format!("the verification has failed, so no backup was made: {error}")))
            }
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}
