//! `drydock up --detach`: starts `up` again in a session of its own, and shows its output until the cluster is ready.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::io::{BufRead as _, BufReader, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::{Screen, complain};
use drydock_client::programs::{self, Purpose};

use super::holder::{Holder, Phase};
use super::loading::LOADING_MAX;
use super::next_steps::LAST_LINE;
use super::{Arguments, container, project, supervise};

const POLL: Duration = Duration::from_millis(50);
/// The wait for a cluster that another command is starting or stopping. Then this command fails.
pub(super) const OTHER_START_MAX: Duration = LOADING_MAX.saturating_add(Duration::from_secs(600));
/// The lines that are held back in case the start fails. Older lines are only in the log.
const HELD_LINES_MAX: usize = 200;
/// The beginnings of the lines that even a brief start shows.
const IMPORTANT: [&str; 5] = ["note: ", "no Docker engine", "reason: ", "dashboard: ", "waiting for "];

/// Does what `drydock up --detach OPTIONS` does, but prints little unless the start fails. Without a data folder it starts the shared
/// cluster, whatever the current folder is.
pub async fn start(data_dir: Option<&Path>, options: &[String], screen: &Screen) -> Result<(), Failure> {
    let mut words = vec![OsString::from("up")];
    words.extend(options.iter().map(OsString::from));
    let arguments = match data_dir {
        Some(folder) => {
            words.extend(["--data-dir".into(), folder.into()]);
            project::complete(project::parse(&words)?, &mut words).await?
        }
        None => project::parse(&words)?,
    };
    launch(&arguments, &words, Transcript::new(*screen, true)).await
}

/// `words` are the command line after the program's name.
pub(super) async fn launch(
    arguments: &Arguments,
    words: &[OsString],
    mut transcript: Transcript,
) -> Result<(), Failure> {
    if let Some(image) = arguments.image() {
        return container::detached::start(image, arguments, words, transcript).await;
    }
    if container::is_main_process() {
        return Err(Failure::Usage(
            "the container would end with this command: use `docker run --detach` instead".to_owned(),
        ));
    }
    let folder = arguments.data_dir.clone().map_or_else(local_cluster::default_path, Ok)?;
    let log = log_path(&folder);
    let log_failure = || Failure::system(format!("can't use {}", log.display()));
    std::fs::create_dir_all(folder.join("logs")).map_err(log_failure())?;
    let output = File::options().create(true).append(true).open(&log).map_err(log_failure())?;
    let mut reader = BufReader::new(File::open(&log).map_err(log_failure())?);
    if is_running(&folder, reader.get_ref()).await? {
        transcript.already_running(arguments);
        if !super::upgrade::is_upgraded(&folder) {
            transcript.print("note: the cluster isn't upgraded to this release. Its next start upgrades it.");
        }
        return Ok(());
    }
    supervise::cut_log(&log);
    reader.seek(SeekFrom::End(0)).map_err(log_failure())?;
    let program = std::env::current_exe().map_err(Failure::system("can't find this program's own file"))?;
    let mut command = programs::async_command(program, Purpose::Own);
    command.args(words).arg("--in-background").stdin(Stdio::null());
    command.stdout(output.try_clone().map_err(log_failure())?).stderr(output);
    let mut child = command.spawn().map_err(Failure::system("can't start the cluster"))?;
    transcript.print(&format!("starting the cluster in the background; its log is {}", log.display()));
    let mut line = Vec::new();
    // The child has a timeout for each step of its start, and exits if one expires.
    loop {
        let status = child.try_wait().map_err(Failure::system("can't wait for the cluster"))?;
        while reader.read_until(b'\n', &mut line).map_err(log_failure())? > 0 && line.ends_with(b"\n") {
            if transcript.take(&std::mem::take(&mut line), arguments) {
                return Ok(());
            }
        }
        if let Some(status) = status {
            return Err(transcript.failure(status.code()));
        }
        tokio::time::sleep(POLL).await;
        rewind_if_cut(&mut reader).map_err(log_failure())?;
    }
}

fn rewind_if_cut(reader: &mut BufReader<File>) -> std::io::Result<()> {
    if reader.get_ref().metadata()?.len() < reader.stream_position()? { reader.rewind() } else { Ok(()) }
}

/// Waits until the folder's cluster is either ready or absent. The lock on the log makes simultaneous starts take turns.
async fn is_running(folder: &Path, log: &File) -> Result<bool, Failure> {
    let _reminder = Reminder::start("another `drydock up` to finish starting or stopping");
    let deadline = Instant::now() + OTHER_START_MAX;
    while Instant::now() < deadline {
        match log.try_lock().map(|()| Holder::of(folder)) {
            Ok(None) => return Ok(false),
            Ok(Some(holder)) if holder.phase == Phase::Ready => return Ok(true),
            Ok(Some(_)) | Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL).await,
            Err(TryLockError::Error(error)) => return Err(Failure::system("can't lock the cluster's log")(error)),
        }
    }
    Err(Failure::Wait(format!("another `drydock up` is still starting or stopping in {}", folder.display())))
}

pub(super) fn log_path(folder: &Path) -> PathBuf {
    folder.join("logs").join("up.log")
}

/// In the child: leaves the terminal's session, and keeps the log within its bound.
pub(super) fn enter_background(folder: &Path) -> Result<(), Failure> {
    rustix::process::setsid().map_err(|error| Failure::system("can't leave the terminal")(error.into()))?;
    let log = log_path(folder);
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(supervise::LOG_LOOK).await;
            supervise::cut_log(&log);
        }
    });
    Ok(())
}

/// The output of a cluster that is starting in the background.
pub(super) struct Transcript {
    screen: Screen,
    is_brief: bool,
    has_error: bool,
    held: VecDeque<String>,
}

impl Transcript {
    pub(super) fn new(screen: Screen, is_brief: bool) -> Self {
        Self { screen, is_brief, has_error: false, held: VecDeque::new() }
    }

    pub(super) fn print(&self, line: &str) {
        if self.is_brief {
            self.screen.note(line);
        } else {
            // The cluster starts even if nobody reads.
            drop(drydock_client::output::print(&format!("{line}\n")));
        }
    }

    /// Shows a line or holds it back, and returns whether the cluster is now ready.
    pub(super) fn take(&mut self, line: &[u8], arguments: &Arguments) -> bool {
        let line = String::from_utf8_lossy(line);
        let line = line.trim_end();
        if line == LAST_LINE {
            self.print(&format!("The cluster runs in the background until `{}`.", arguments.down_command()));
            return true;
        }
        // An init script may print an error and still succeed, so only the end of `up` counts.
        self.has_error = line.starts_with("error: ") || (self.has_error && !line.starts_with("ready after"));
        if self.is_brief && !IMPORTANT.iter().any(|start| line.starts_with(start)) {
            self.held.push_back(format!("{line}\n"));
            self.held.drain(..self.held.len().saturating_sub(HELD_LINES_MAX));
        } else if self.has_error {
            complain(line);
        } else {
            self.print(line);
        }
        false
    }

    pub(super) fn already_running(&self, arguments: &Arguments) {
        let down = arguments.down_command();
        self.print(&format!(
            "The cluster is already running, and keeps its options. To change them, run `{down}` first."
        ));
    }

    pub(super) fn failure(self, exit_code: Option<i32>) -> Failure {
        self.held.iter().for_each(|line| complain(line));
        match exit_code.and_then(|code| u8::try_from(code).ok()) {
            Some(code @ 1..) if self.has_error => Failure::Ended(code),
            _ => Failure::Other("the cluster stopped before it was ready".to_owned()),
        }
    }
}
