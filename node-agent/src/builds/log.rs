//! A build's log. The runner and all commands write to one pipe, which keeps their output in order, and a thread copies that output with
//! the build's secrets replaced.

use std::io::{self, PipeReader, PipeWriter, Read as _, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use tokio::process::Command;

/// What CodeBuild prints in place of a secret.
const MASK: &[u8] = b"***";
/// Ends the copy. The pipe itself stays open for as long as a command's background process lives.
const END: &[u8] = b"\0\xffthe end of the build's log\xfe";
const CHUNK_BYTES: usize = 16 * 1_024;

type Secrets = Arc<Mutex<Vec<String>>>;

pub(super) struct Log {
    pipe: PipeWriter,
    secrets: Secrets,
    copier: JoinHandle<io::Result<()>>,
}

impl Log {
    pub(super) fn open(output: impl Write + Send + 'static) -> io::Result<Self> {
        let (reader, pipe) = io::pipe()?;
        let secrets = Secrets::default();
        let shared_secrets = Arc::clone(&secrets);
        let copier = std::thread::Builder::new().spawn(move || copy(reader, output, &shared_secrets))?;
        Ok(Self { pipe, secrets, copier })
    }

    /// Masks a value in all further output.
    pub(super) fn hide(&self, secret: &str) {
        // Without quotes, a shell prints the value's words with single spaces between them.
        let unquoted = secret.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        let forms = [secret.trim().to_owned(), unquoted].into_iter().filter(|form| !form.is_empty());
        self.secrets.lock().unwrap_or_else(PoisonError::into_inner).extend(forms);
    }

    /// Writes a line of the runner's own.
    pub(super) fn say(&self, line: &str) {
        // A log that can't be written must not fail the build.
        drop((&self.pipe).write_all(format!("[Container] {line}\n").as_bytes()));
    }

    /// Runs a command whose output goes to the log.
    pub(super) async fn run(&self, command: &mut Command) -> io::Result<std::process::ExitStatus> {
        command.stdout(self.pipe.try_clone()?).stderr(self.pipe.try_clone()?).status().await
    }

    /// Waits until the output so far has been copied.
    pub(super) fn close(mut self) {
        if self.pipe.write_all(END).is_ok() {
            drop(self.copier.join());
        }
    }
}

fn copy(mut pipe: PipeReader, mut output: impl Write, secrets: &Secrets) -> io::Result<()> {
    let mut pending = Vec::new();
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let length = match pipe.read(&mut chunk) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            result => result?,
        };
        pending.extend(&chunk[..length]);
        let masked = take_masked(&mut pending, &secrets.lock().unwrap_or_else(PoisonError::into_inner));
        // The commands must be able to go on writing, even if their output is lost.
        drop(output.write_all(&masked).and_then(|()| output.flush()));
        if length == 0 || pending.starts_with(END) {
            return Ok(());
        }
    }
}

/// Takes output up to the end of the log, or up to bytes that the next read may complete to a secret.
fn take_masked(pending: &mut Vec<u8>, secrets: &[String]) -> Vec<u8> {
    let mut masked = Vec::with_capacity(pending.len());
    let mut position = 0;
    while let Some(rest @ [byte, ..]) = pending.get(position..) {
        let candidates = secrets.iter().map(String::as_bytes).filter(|secret| secret.first() == Some(byte));
        let is_begun = |text: &[u8]| text.len() > rest.len() && text.starts_with(rest);
        if rest.starts_with(END) || is_begun(END) || candidates.clone().any(is_begun) {
            break;
        }
        if let Some(length) = candidates.filter(|secret| rest.starts_with(secret)).map(<[u8]>::len).max() {
            masked.extend(MASK);
            position += length;
        } else {
            masked.push(*byte);
            position += 1;
        }
    }
    pending.drain(..position);
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_wherever_the_reads_divide_it() {
        let secrets = ["horse", "horse\nstaple"].map(str::to_owned);
        let output = [b"a hohorse, a horse\nstaple, a hors", END].concat();
        for size in 1..=output.len() {
            let mut pending = Vec::new();
            let mut masked = Vec::new();
            for chunk in output.chunks(size) {
                pending.extend(chunk);
                masked.extend(take_masked(&mut pending, &secrets));
            }
            assert_eq!(String::from_utf8_lossy(&masked), "a ho***, a ***, a hors", "{size}");
            assert_eq!(pending, END);
        }
    }
}
