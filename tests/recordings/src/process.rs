//! An account in a real `drydock up`, which `account.py` starts and calls through boto3.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::play::{Account, BUSYBOX, Call, Refusal};

/// The cluster has `--fast`, so AWS's minutes are seconds.
const PATIENCE: Duration = Duration::from_secs(45);

/// What runs the containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Runtime {
    /// Nothing does.
    Simulated,
    /// The engine of `DOCKER_HOST`, which should be a private one from `.ci/with-engine`.
    Docker,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Order<'a> {
    Reset {},
    Call(&'a Call<'a>),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Reply {
    Response(Value),
    Refusal(Refusal),
    Failure(String),
}

/// A cluster that stops when this value is dropped.
pub struct Process {
    relay: Child,
    replies: BufReader<ChildStdout>,
}

impl Process {
    /// Starts a cluster of `program`. `python` must have boto3.
    ///
    /// # Errors
    /// Python can't be started.
    pub fn start(python: &Path, program: &Path, runtime: Runtime) -> Result<Self> {
        let mut command = match runtime {
            // Some cases register made-up addresses as targets, so the cluster gets a network that has only loopback.
            Runtime::Simulated => {
                let mut unshare = Command::new("unshare");
                unshare
                    .args(["--map-root-user", "--net", "sh", "-c", r#"ip link set lo up && exec "$@""#, "sh"])
                    .arg(python);
                unshare
            }
            Runtime::Docker => Command::new(python),
        };
        command.args(["-c", include_str!("../account.py")]).arg(program);
        if runtime == Runtime::Docker {
            command.arg(BUSYBOX);
        }
        let relay = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut relay = relay.with_context(|| format!("can't start {}", python.display()))?;
        let replies = BufReader::new(relay.stdout.take().context("the relay has no output")?);
        Ok(Self { relay, replies })
    }

    /// Empties the account.
    ///
    /// # Errors
    /// The cluster doesn't respond.
    pub fn reset(&mut self) -> Result<()> {
        self.send(&Order::Reset {}).map(drop)
    }

    fn send(&mut self, order: &Order<'_>) -> Result<Result<Value, Refusal>> {
        writeln!(self.relay.stdin.as_mut().context("the relay has no input")?, "{}", serde_json::to_string(order)?)?;
        let mut line = String::new();
        self.replies.read_line(&mut line)?;
        match serde_json::from_str(&line).context("the relay has ended")? {
            Reply::Response(response) => Ok(Ok(response)),
            Reply::Refusal(refusal) => Ok(Err(refusal)),
            Reply::Failure(reason) => bail!(reason),
        }
    }
}

impl Account for Process {
    fn call(&mut self, call: &Call<'_>) -> Result<Result<Value, Refusal>> {
        self.send(&Order::Call(call))
    }

    fn wait(&mut self, time: Duration) -> Result<()> {
        std::thread::sleep(time);
        Ok(())
    }

    fn now(&self) -> Duration {
        SystemTime::UNIX_EPOCH.elapsed().unwrap_or(Duration::ZERO)
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Waiting closes the relay's input, at whose end the relay stops the cluster.
        let _ = self.relay.wait();
    }
}
