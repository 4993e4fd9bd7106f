//! Keeps GitHub's runner from obeying what containers print. It takes a line with `::error::` or `##[…]` for a workflow command,
//! and a run's output has the containers' reasons and log lines. Writes to stdout.

use drydock_client::client::client_token;
use drydock_client::failure::Failure;
use drydock_client::output::print;

/// Is `true` in every step of GitHub Actions.
const RUNNER_VARIABLE: &str = "GITHUB_ACTIONS";

/// While this lives, the runner ignores workflow commands.
#[derive(Debug)]
pub(super) struct CommandsStopped {
    /// Resumes them. It is random, so that no container can print it.
    token: String,
}

impl CommandsStopped {
    /// Stops workflow commands, if this process is a step of GitHub Actions.
    ///
    /// # Errors
    /// The system has no random numbers, or the output is closed.
    pub(super) fn in_runner() -> Result<Option<Self>, Failure> {
        if std::env::var_os(RUNNER_VARIABLE).is_none_or(|value| value != "true") {
            return Ok(None);
        }
        let token = client_token()?;
        print(&format!("::stop-commands::{token}\n"))?;
        Ok(Some(Self { token }))
    }
}

impl Drop for CommandsStopped {
    fn drop(&mut self) {
        // If the output is closed, no runner reads it.
        let _ = print(&format!("::{}::\n", self.token));
    }
}
