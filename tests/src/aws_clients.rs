//! AWS's own clients and Terraform as commands that know nothing of whoever runs them.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::process::Run;

/// What every AWS client is told: credentials that nobody looks at, a region, and nothing of whoever runs the tests.
#[must_use]
pub fn client(program: &str, home: &Path) -> Command {
    let mut command = Command::new(program);
    for name in ["AWS_PROFILE", "AWS_SESSION_TOKEN", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"] {
        command.env_remove(name);
    }
    let told = [
        ("AWS_ACCESS_KEY_ID", "any"),
        ("AWS_SECRET_ACCESS_KEY", "any"),
        ("AWS_DEFAULT_REGION", "us-east-1"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_PAGER", ""),
    ];
    command.envs(told).env("HOME", home).current_dir(home);
    command
}

/// The folder with the providers for Terraform.
///
/// # Errors
/// No folder is named.
pub fn provider_mirror() -> Result<PathBuf> {
    crate::provided("DRYDOCK_TEST_PROVIDERS").map(PathBuf::from)
}

/// A program that applies stacks, with its mirror of providers.
#[derive(Debug, Clone)]
pub struct Tool {
    program: String,
    mirror: PathBuf,
    /// The major version of the mirror's AWS provider.
    pub provider: u8,
}

impl Tool {
    /// Terraform with version 5 of the AWS provider.
    ///
    /// # Errors
    /// There is no mirror.
    pub fn terraform() -> Result<Self> {
        Ok(Self { program: "terraform".to_owned(), mirror: provider_mirror()?, provider: 5 })
    }

    /// OpenTofu with version 6 of the AWS provider.
    ///
    /// # Errors
    /// `DRYDOCK_TEST_OPENTOFU` doesn't name their conda environment.
    pub fn opentofu() -> Result<Self> {
        let folder = crate::provided("DRYDOCK_TEST_OPENTOFU")?;
        Ok(Self { program: format!("{folder}/bin/tofu"), mirror: Path::new(&folder).join("plugins"), provider: 6 })
    }
}

/// A folder for Terraform or OpenTofu, all of whose requests go to one AWS port.
#[derive(Debug)]
pub struct Stack {
    /// The folder.
    pub home: PathBuf,
    address: String,
    tool: Tool,
}

impl Stack {
    /// Installs its providers from Terraform's mirror.
    ///
    /// # Errors
    /// There is none, or Terraform fails.
    pub fn init(home: PathBuf, address: &str) -> Result<Self> {
        Self::init_with(Tool::terraform()?, home, address)
    }

    /// Installs its providers from a tool's mirror.
    ///
    /// # Errors
    /// The tool fails.
    pub fn init_with(tool: Tool, home: PathBuf, address: &str) -> Result<Self> {
        let stack = Self { home, address: address.to_owned(), tool };
        stack.run(&["init", &format!("-plugin-dir={}", stack.tool.mirror.display())])?;
        Ok(stack)
    }

    /// The tool with these arguments.
    #[must_use]
    pub fn command(&self, arguments: &[&str]) -> Command {
        let (mut command, url) = (client(&self.tool.program, &self.home), format!("http://{}", self.address));
        if self.tool.provider >= 6 {
            // As docs/services/s3.md says for machines that don't resolve names under `localhost`.
            command.env("AWS_ENDPOINT_URL_S3_CONTROL", url.replace("127.0.0.1", "localhost")).env("HTTP_PROXY", &url);
            command.env_remove("NO_PROXY").env_remove("no_proxy");
        }
        command.env("AWS_ENDPOINT_URL", url).env("CHECKPOINT_DISABLE", "1");
        command.env_remove("TF_CLI_CONFIG_FILE").env("TF_CLI_ARGS", "-no-color").args(arguments);
        command
    }

    /// Runs it, and gives what it printed.
    ///
    /// # Errors
    /// It fails.
    pub fn run(&self, arguments: &[&str]) -> Result<String> {
        let Run { code, stdout, stderr, .. } = Run::of(&mut self.command(arguments))?;
        // Its errors first: a plan is longer than what anybody reads.
        ensure!(code == 0, "terraform {arguments:?}: exit code {code}\n{stderr}\n…\n{}", last_lines(&stdout));
        Ok(stdout)
    }
}

/// The end of what Terraform has printed.
#[must_use]
pub fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}
