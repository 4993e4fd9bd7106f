//! A test write to the data folder. An idle controller writes nothing, so it wouldn't notice by itself that its disk hangs.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// The file exists under this name only for a moment.
const FILE: &str = ".probe";
/// A result is reused for this long, which bounds the writes that callers can cause, and lets a caller collect a slow disk's result.
const RESULT_AGE_MAX: Duration = Duration::from_secs(1);
/// How long a caller waits for the result. After that, it has to ask again.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// At most one test write is in progress, so a disk that hangs holds one thread.
#[derive(Debug)]
pub struct DiskProbe {
    file: PathBuf,
    stage: watch::Sender<Stage>,
}

#[derive(Debug)]
enum Stage {
    Unused,
    Writing { since: Instant },
    Done { at: Instant, result: io::Result<()> },
}

impl DiskProbe {
    pub(super) fn within(folder: &Path) -> Self {
        Self { file: folder.join(FILE), stage: watch::Sender::new(Stage::Unused) }
    }

    /// Starts a test write unless there is a recent one, and waits briefly for its end.
    pub async fn check(&self) {
        let is_due = self.stage.send_if_modified(|stage| match stage {
            Stage::Writing { .. } => false,
            Stage::Done { at, .. } if at.elapsed() < RESULT_AGE_MAX => false,
            Stage::Unused | Stage::Done { .. } => {
                *stage = Stage::Writing { since: Instant::now() };
                true
            }
        });
        if is_due {
            self.start();
        }
        let mut stages = self.stage.subscribe();
        let done = stages.wait_for(|stage| matches!(stage, Stage::Done { .. }));
        drop(tokio::time::timeout(WAIT_MAX, done).await);
    }

    /// The runtime's own threads won't do, because a process that stops would wait for them.
    fn start(&self) {
        let file = self.file.clone();
        let stage = self.stage.clone();
        let thread = std::thread::Builder::new().name("disk-probe".to_owned()).spawn(move || {
            let result = write_and_sync(&file);
            stage.send_replace(Stage::Done { at: Instant::now(), result });
        });
        if let Err(error) = thread {
            self.stage.send_replace(Stage::Done { at: Instant::now(), result: Err(error) });
        }
    }

    /// The age of the test write that is in progress.
    pub fn waiting_for(&self) -> Option<Duration> {
        match &*self.stage.borrow() {
            Stage::Writing { since } => Some(since.elapsed()),
            Stage::Unused | Stage::Done { .. } => None,
        }
    }

    /// Why a recent test write has failed.
    pub fn error(&self) -> Option<String> {
        match &*self.stage.borrow() {
            Stage::Done { at, result: Err(error) } if at.elapsed() < 2 * RESULT_AGE_MAX => Some(error.to_string()),
            _ => None,
        }
    }
}

fn write_and_sync(path: &Path) -> io::Result<()> {
    let mut file = File::create(path)?;
    std::fs::remove_file(path)?;
    file.write_all(b"probe")?;
    file.sync_data()
}
