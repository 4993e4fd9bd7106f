//! The options that name the files to check, and their account.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use drydock_account::Catalog;
use drydock_client::failure::Failure;
use drydock_explain::defaults::DEFAULT_ACCOUNT;
use drydock_stacks::examination::Files;
use drydock_stacks::templates::StackInputs;
use drydock_stacks::templates::source::wrong;

use super::bounds::Bounds;

/// The templates to check in place of a cluster.
#[derive(Debug, Args)]
pub(super) struct Templates {
    /// The same as a PATH, and can be repeated. A template can also come from a pipe.
    #[arg(short, long = "file", value_name = "FILE", conflicts_with = "cdk")]
    files: Vec<PathBuf>,
    /// Checks the folder that `cdk synth` has written, without a cluster or Docker.
    #[arg(long, value_name = "FOLDER")]
    cdk: Option<PathBuf>,
    /// The stack to check. With -f, the name of the last template's stack.
    #[arg(long, value_name = "NAME")]
    pub(super) stack: Option<String>,
    /// The AWS account that the files are meant for [default: the account that they name].
    #[arg(long, value_name = "ID", value_parser = parse_account)]
    pub(super) account_id: Option<String>,
    /// Takes networks, roles, exports, zones and certificates from a file of `drydock account save`, instead of treating them as unknown.
    #[arg(long, value_name = "FILE", conflicts_with = "account_id")]
    account: Option<PathBuf>,
    #[command(flatten)]
    pub(super) inputs: StackInputs,
    #[command(flatten)]
    pub(super) bounds: Bounds,
}

fn parse_account(text: &str) -> Result<String, &'static str> {
    let is_valid = text.len() == DEFAULT_ACCOUNT.len() && text.bytes().all(|digit| digit.is_ascii_digit());
    if is_valid { Ok(text.to_owned()) } else { Err("an account's id has 12 digits") }
}

/// A pipe or the standard input has no repository around it, and can be read only once.
fn is_stream(path: &Path) -> bool {
    let is_device = path.parent().is_some_and(|folder| ["/dev", "/dev/fd"].map(Path::new).contains(&folder));
    is_device || !(path.is_file() || path.is_dir())
}

impl Templates {
    /// Whether the command is about templates. A parameter without a template counts, so that it isn't silently ignored.
    pub(super) fn is_given(&self) -> bool {
        let has_account = self.account_id.is_some() || self.account.is_some();
        !self.files.is_empty() || self.cdk.is_some() || has_account || !self.inputs.is_empty()
    }

    /// The account of `--account`, which must be that of the chosen region.
    pub(super) fn saved_account(&self, region: Option<&str>) -> Result<Option<Arc<Catalog>>, Failure> {
        let Some(file) = &self.account else { return Ok(None) };
        let catalog = drydock_commands::account::load(file)?;
        match region.filter(|region| *region != catalog.account.region) {
            Some(region) => {
                Err(wrong(file, format!("it describes {}, but the region is {region}", catalog.account.region)))
            }
            None => Ok(Some(Arc::new(catalog))),
        }
    }

    /// The values of `-f` or `--cdk`.
    pub(super) fn paths(&self) -> &[PathBuf] {
        self.cdk.as_ref().map_or(&self.files[..], std::slice::from_ref)
    }

    /// The files of `-f` or `--cdk`. Those of `-f` count as a project if `may_be_project`, unless one of them is a stream.
    pub(super) fn files(&self, may_be_project: bool) -> Result<Files<'_>, Failure> {
        match &self.cdk {
            Some(folder) => Ok(Files::Assembly(folder)),
            None if self.files.is_empty() => Err(Failure::Usage(
                "parameters, tags, --account, --account-id and --against need a path, -f or --cdk".to_owned(),
            )),
            None if may_be_project && !self.files.iter().any(|file| is_stream(file)) => Ok(Files::Project(&self.files)),
            None => Ok(Files::Templates(&self.files)),
        }
    }

    /// The other files that the options name.
    pub(super) fn input_files(&self) -> Vec<PathBuf> {
        self.inputs.files().chain(&self.account).cloned().collect()
    }
}
