//! Runs other people's tools where they reach nothing but one cluster's AWS port. Many of them look for updates or send telemetry.

use std::ffi::OsStr;
use std::process::Command;

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use crate::process::Run;
use crate::{aws_clients, stage, workspace};

/// A home folder and an endpoint for tools. Each command gets a network namespace that has only loopback.
#[derive(Debug)]
pub struct Isolated {
    address: String,
    home: TempDir,
}

impl Isolated {
    /// `aws_url` is the AWS port on loopback, with or without `http://`.
    ///
    /// # Errors
    /// The home folder or a namespace can't be created.
    pub fn new(aws_url: &str) -> Result<Self> {
        let address = aws_url.trim_start_matches("http://").trim_end_matches('/').to_owned();
        let isolated = Self { address, home: TempDir::with_prefix_in("isolated-", stage::scratch())? };
        Run::of(&mut isolated.command("true"))
            .and_then(Run::ok)
            .context("a tool can't get a network namespace of its own")?;
        Ok(isolated)
    }

    /// A command that runs in the home folder, with made-up keys and without Docker. It inherits only `PATH`.
    #[must_use]
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let home = self.home.path();
        let mut command = aws_clients::client("python3", home);
        let inherited = std::env::vars_os().map(|(name, _)| name).filter(|name| name != "PATH");
        let unwanted: Vec<_> = inherited.filter(|name| command.get_envs().all(|(own, _)| own != name)).collect();
        for name in unwanted {
            command.env_remove(name);
        }
        command
            .env("AWS_ENDPOINT_URL", format!("http://{}", self.address))
            .env("DOCKER_HOST", format!("unix://{}/no-docker.sock", home.display()))
            .env("TMPDIR", home)
            .arg(workspace::root().join("tests/clients/isolated.py"))
            .arg(&self.address)
            .arg(program);
        command
    }
}
