//! `up` with a controller whose disk is slow, or hangs. A pipe in place of one of the controller's files stands for that disk.

use std::fs::File;
use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use drydock_tests::process::{Process, Run};
use tempfile::TempDir;

/// Longer than `up` waits without progress.
const LOADING_SECONDS: u32 = 75;
const END_MAX: Duration = Duration::from_secs(300);
const SLOW_FILE: &str = "controller-1/credentials.json";

struct Folder(TempDir);

impl Folder {
    fn with_pipe() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        std::fs::create_dir(folder.path().join("controller-1"))?;
        Run::of(Command::new("mkfifo").arg(folder.path().join(SLOW_FILE)))?.ok()?;
        Ok(Self(folder))
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(drydock_tests::binary());
        command.args(line.split(' ')).arg("--data-dir").arg(self.0.path());
        command.env_clear().env("DOCKER_HOST", "unix:///nonexistent");
        command
    }

    /// Returns the exit code and the output.
    async fn up(&self) -> Result<(Option<i32>, String)> {
        let log = self.0.path().join("output");
        let command = self.command("up -d --runtime simulated --controllers 1 --instances 0 --api-port 0");
        let status = Process::start("up", command, &log)?.ended(END_MAX).await?;
        Ok((status.code(), std::fs::read_to_string(log)?))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(self.command("down").output());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn up_waits_for_a_controller_that_loads_but_not_for_one_that_hangs() -> Result<()> {
    let (slow, hung) = (Folder::with_pipe()?, Folder::with_pipe()?);
    let path = slow.0.path().join(SLOW_FILE);
    // Opening blocks until the controller reads, so this isn't a task of the runtime.
    let runtime = tokio::runtime::Handle::current();
    let mut pace = tokio::time::interval(Duration::from_secs(1));
    std::thread::spawn(move || {
        let mut pipe = File::options().write(true).open(&path)?;
        std::fs::remove_file(&path)?;
        for _ in 0..LOADING_SECONDS {
            runtime.block_on(pace.tick());
            pipe.write_all(" ".repeat(64 * 1_024).as_bytes())?;
        }
        pipe.write_all(b"{}")
    });
    let (loaded, stuck) = tokio::try_join!(slow.up(), hung.up())?;
    assert_eq!(loaded.0, Some(0), "{}", loaded.1);
    assert!(stuck.0 == Some(1) && stuck.1.contains("haven't elected a leader"), "{stuck:?}");
    Ok(())
}
