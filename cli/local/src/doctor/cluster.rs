//! The cluster of `drydock doctor`. It is started and removed by `up` and `down`, so the trial meets whatever those commands would meet.

use std::fs::File;
use std::path::PathBuf;
use std::process::Stdio;

use drydock_client::client::Client;
use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::programs::{self, Purpose};

use super::report::Problem;
use crate::projects;
use crate::up::container::detached::Volume;

/// The last lines of a failed command that are shown.
const LINES_MAX: usize = 8;
/// About what an empty cluster writes.
const FREE_BYTES_MIN: u64 = 32 * 1_024 * 1_024;
const OPTIONS: [&str; 7] =
    ["--detach", "--runtime=docker", "--controllers=1", "--instances=1", "--fast", "--api-port=0", "--aws-port=0"];

/// The folder is always the same, so that a run removes what a killed run has left.
pub(super) struct Cluster {
    folder: PathBuf,
    image: Option<String>,
    _lock: File,
}

impl Cluster {
    pub(super) fn claim(image: Option<String>) -> Result<Self, Problem> {
        let homeless =
            |cause: String| Problem::new(cause, "Set HOME or XDG_DATA_HOME to a folder that you can write to.");
        let folder =
            local_cluster::default_path().map_err(|_| homeless("There is no folder for clusters".to_owned()))?;
        let folder = folder.with_file_name("doctor");
        let path = folder.with_extension("lock");
        let lock = path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| File::create(&path));
        let lock = lock.map_err(|error| homeless(format!("{} can't be created: {error}", path.display())))?;
        // On a full disk, a cluster couldn't even log why it doesn't start.
        if rustix::fs::fstatvfs(&lock).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN) {
            let cause = format!("The disk that has {} is full", folder.display());
            return Err(Problem::new(cause, "Free disk space, or set XDG_DATA_HOME to a folder on another disk."));
        }
        lock.try_lock().map_err(|_| Problem::new("Another `drydock doctor` is running.", "Wait for it to end."))?;
        Ok(Self { folder, image, _lock: lock })
    }

    pub(super) fn image(&self) -> Option<&str> {
        self.image.as_deref()
    }

    pub(super) async fn start(&self) -> Result<(String, Client), Problem> {
        self.remove().await?;
        let image = self.image.iter().map(|image| format!("--image={image}"));
        let words: Vec<String> = ["up"].into_iter().chain(OPTIONS).map(str::to_owned).chain(image).collect();
        let failed = |cause: String| Problem::new(cause, "Correct the error of `drydock up` above.");
        self.drydock(&words).await.map_err(|lines| failed(format!("A cluster doesn't start:\n{lines}")))?;
        let client = self.client().await.map_err(|failure| failed(failure.to_string()))?;
        Ok(("A controller and an agent have started.".to_owned(), client))
    }

    async fn client(&self) -> Result<Client, Failure> {
        let endpoint = match self.image {
            Some(_) => Volume::of(Some(&self.folder))?.published_address().await?,
            None => projects::running_endpoint(Some(&self.folder)).await?,
        };
        let endpoint = endpoint.ok_or_else(|| Failure::Other("the cluster has stopped after its start".to_owned()))?;
        Client::new(&endpoint, false)
    }

    pub(super) async fn remove(&self) -> Result<(), Problem> {
        self.drydock(&["down", "--volumes"].map(str::to_owned)).await.map_err(|lines| {
            let fix = format!("Run `{} --volumes`.", projects::down_command(&self.folder));
            Problem::new(format!("The trial's cluster can't be removed:\n{lines}"), fix)
        })
    }

    /// The error has the end of the command's output.
    async fn drydock(&self, words: &[String]) -> Result<(), String> {
        let program =
            std::env::current_exe().map_err(|error| format!("can't find this program's own file: {error}"))?;
        let mut command = programs::async_command(program, Purpose::Own);
        // Ctrl-C must not interrupt a start or a removal halfway.
        command.args(words).arg("--data-dir").arg(&self.folder).stdin(Stdio::null()).process_group(0);
        let output = command.output().await.map_err(|error| format!("can't run this program: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text);
        // One line names a log that is removed with the cluster.
        let lines: Vec<&str> = text.lines().filter(|line| !line.contains("up.log")).collect();
        Err(lines[lines.len().saturating_sub(LINES_MAX)..].join("\n"))
    }
}
