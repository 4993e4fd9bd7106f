//! A user with made-up logins who checks somebody's repository.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use drydock_tests::process::Run;
use tempfile::TempDir;

/// Terraform fails with an error that quotes the items of the list `local.seen`, with commas between them.
pub(super) const SHOWN: &str = "output \"seen\" { value = tonumber(join(\",\", local.seen)) }\n";

/// The folder has the home folder `user`, with the repository `user/shop`, and `bin`, which is first in `PATH`.
pub(super) struct Reviewer(TempDir);

impl Reviewer {
    pub(super) fn new() -> Result<Self> {
        let reviewer = Self(TempDir::with_prefix("check-")?);
        reviewer.write("user/.gitconfig", "[user]\nname = test\nemail = test@example.com\n")?;
        reviewer.write("user/.aws/credentials", "LOGIN=MARK-aws")?;
        reviewer.write("user/.docker/config.json", r#"{"mark": "MARK-docker"}"#)?;
        reviewer.write("user/.local/share/drydock/up/secrets.key", "MARK-key")?;
        reviewer.write("user/other/.env", "LOGIN=MARK-project")?;
        fs::create_dir_all(reviewer.path("user/shop/.git"))?;
        Ok(reviewer)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// `TOP` in the text stands for the folder. A script becomes executable.
    pub(super) fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.path(name);
        fs::create_dir_all(path.with_file_name(""))?;
        fs::write(&path, text.replace("TOP", &self.0.path().to_string_lossy()))?;
        Ok(fs::set_permissions(path, fs::Permissions::from_mode(if text.starts_with("#!") { 0o755 } else { 0o644 }))?)
    }

    /// A shell's command line in the repository, in which `$DRYDOCK` is the program.
    pub(super) fn shell(&self, line: &str) -> Result<Command> {
        let mut command = Command::new("sh");
        command.args(["-ec", line]).current_dir(self.path("user/shop")).env_clear().env("HOME", self.path("user"));
        command.env("PATH", format!("{}:{}", self.path("bin").display(), std::env::var("PATH")?));
        command.env("DRYDOCK", drydock_tests::binary()).env("DOCKER_HOST", "unix:///nonexistent");
        command.env("DATABASE_URL", "MARK-variable").env("GITHUB_TOKEN", "MARK-token");
        Ok(command)
    }

    /// Everything that the command line prints, whether it fails or not.
    pub(super) fn output(&self, line: &str) -> Result<String> {
        let run = Run::of(&mut self.shell(line)?)?;
        Ok(run.stdout + &run.stderr)
    }

    /// Makes a folder a repository with one commit.
    pub(super) fn commit(&self, name: &str) -> Result<()> {
        let mut command = self.shell("git init -q -b main; git add .; git commit -qm first")?;
        Run::of(command.current_dir(self.path(name)))?.ok().map(drop)
    }

    /// Gives the repository a CDK app that runs a script, and then fails so that its output is shown.
    pub(super) fn write_app(&self, script: &str) -> Result<()> {
        self.write("user/shop/cdk.json", r#"{"app": "sh own.sh"}"#)?;
        self.write("user/shop/node_modules/.bin/cdk", "#!/bin/sh\nsh app.sh\n")?;
        self.write("user/shop/own.sh", &format!("{script}\nexit 1\n"))
    }
}
