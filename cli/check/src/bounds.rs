//! The options by which the user decides what a checked repository can reach.

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use drydock_client::failure::Failure;
use drydock_client::sandbox::{Sandbox, Wishes};
use drydock_stacks::earlier::Base;

use super::Arguments;

#[derive(Debug, Args)]
pub(super) struct Bounds {
    /// Lets the check read and run a file or folder outside the repository, such as shared modules or a toolchain. Can be repeated.
    #[arg(long, value_name = "PATH", env = "DRYDOCK_SANDBOX_READ", value_delimiter = ':')]
    sandbox_read: Vec<PathBuf>,
    /// Runs the repository's programs without a sandbox, so they can read your logins and change your files.
    #[arg(long, env = "DRYDOCK_NO_SANDBOX", value_parser = BoolishValueParser::new())]
    no_sandbox: bool,
}

impl Arguments {
    /// The sandbox for the files of this command line, and for their earlier version.
    ///
    /// # Errors
    /// A path of `--sandbox-read` doesn't exist, a report's path has a link of the repository, or the sandbox's folders can't be created.
    pub(super) fn sandbox(&self, base: Option<&Base>) -> Result<Sandbox, Failure> {
        let templates = self.given_templates();
        let checked = self.paths().iter().cloned();
        let sandbox = Sandbox::new(&Wishes {
            checked: checked.chain(base.map(|base| base.location().to_owned())).collect(),
            inputs: templates.input_files(),
            readable: templates.bounds.sandbox_read.clone(),
            is_waived: templates.bounds.no_sandbox,
        })?;
        // Reports are written outside the sandbox.
        match self.report.iter().find_map(|file| sandbox.repositories().link_on(file.path())) {
            Some(link) if !sandbox.is_waived() => Err(Failure::Usage(format!(
                "--report would write through {}, which is a link of the checked repository. Name another file",
                link.display()
            ))),
            _ => Ok(sandbox),
        }
    }
}
