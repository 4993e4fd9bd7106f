//! Finds the folder that a unit's `terraform.source` names. Terraform downloads a remote one, as it would a child module.

use std::path::{Component, Path, PathBuf};

use crate::templates::source::wrong;
use drydock_client::failure::Failure;
use serde_json::{Value, json};

use super::{Folders, UNIT_FILE};
use crate::environment::find_program;
use crate::files::{self, cannot};
use crate::progress::Progress;
use crate::terraform::report;
use crate::tool::Runner;
use crate::{Site, shims};

/// The name of the call by which Terraform downloads the source.
const CALL: &str = "source";

pub(super) struct Source {
    /// Has everything that the module can reach by relative paths.
    pub(super) top: PathBuf,
    pub(super) module: PathBuf,
    pub(super) is_local: bool,
}

/// The module's folder inside the package that an address names.
pub(super) fn subfolder(address: &str) -> PathBuf {
    let path = address.split('?').next().unwrap_or(address);
    let path = path.split_once("://").map_or(path, |(_, rest)| rest);
    let inside = path.split_once("//").map_or("", |(_, inside)| inside);
    Path::new(inside).components().filter(|part| matches!(part, Component::Normal(_))).collect()
}

/// The arguments of a module call for a remote address. `None` for a local one.
pub(super) fn remote_call(address: &str, unit: &Path) -> Option<Value> {
    if let Some(rest) = address.strip_prefix("tfr://") {
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut call = json!({ "source": path.trim_start_matches('/').trim_end_matches("//.") });
        if let Some(version) = query.split('&').find_map(|option| option.strip_prefix("version=")) {
            call["version"] = version.into();
        }
        return Some(call);
    }
    if let Some(path) = address.strip_prefix("git::").filter(|path| path.starts_with(['.', '/'])) {
        let (repository, rest) = path.split_at(path.find("//").or_else(|| path.find('?')).unwrap_or(path.len()));
        let repository = files::normalized(&unit.join(repository));
        return Some(json!({ "source": format!("git::file://{}{rest}", repository.display()) }));
    }
    let is_local = address.starts_with(['.', '/']) || unit.join(address).is_dir();
    (!is_local).then(|| json!({ "source": address }))
}

impl Source {
    /// A unit without an address is its own module.
    pub(super) async fn get(
        address: Option<&str>,
        folders: &Folders,
        site: &Site,
        runner: &Runner,
    ) -> Result<Self, Failure> {
        let address = address.unwrap_or(".");
        match remote_call(address, &folders.unit) {
            None => Self::local(address, folders),
            Some(_)
                if address.starts_with("s3::")
                    || address.contains(".amazonaws.com")
                    || address.contains("codecommit:") =>
            {
                Err(wrong(&folders.unit.join(UNIT_FILE), "the source would be downloaded from a real account"))
            }
            Some(call) => Self::download(&call, folders, site, runner).await,
        }
    }

    pub(super) fn local(address: &str, folders: &Folders) -> Result<Self, Failure> {
        let real = |path: &str| {
            let failure =
                |error| wrong(&folders.unit.join(UNIT_FILE), format!("can't find the source {address}: {error}"));
            folders.unit.join(path).canonicalize().map_err(failure)
        };
        let module = real(address)?;
        let package = real(address.split_once("//").map_or(address, |(package, _)| package))?;
        let top = [&folders.repository, &package].into_iter().find(|top| module.starts_with(top)).unwrap_or(&module);
        Ok(Self { top: top.clone(), module, is_local: true })
    }

    /// A download is kept until the address changes, as Terragrunt keeps its own.
    async fn download(call: &Value, folders: &Folders, site: &Site, runner: &Runner) -> Result<Self, Failure> {
        let folder = folders.work.join("download");
        let (top, record) = (folder.join("package"), folder.join("downloaded"));
        let inside = subfolder(call["source"].as_str().unwrap_or_default());
        let source = Self { module: top.join(&inside), top, is_local: false };
        if files::read_json::<Value>(&record)? == *call {
            return Ok(source);
        }
        files::remove(&folder)?;
        files::write_json(&folder.join("main.tf.json"), &json!({ "module": { CALL: call } }))?;
        let program = ["terraform", "tofu"].into_iter().find_map(find_program).ok_or_else(|| {
            Failure::Other("the stack needs the command `terraform` or `tofu`, which isn't in PATH".to_owned())
        })?;
        let program = shims::resolve(&program, &folders.unit, runner).await?;
        let has_logins = !site.outside.withholds_terraform_logins;
        let logins = if has_logins { ", which may use your logins" } else { "" };
        site.context.screen.note(&format!("Downloading the unit's source{logins}."));
        let mut command = runner.download_command(&program, &folder, has_logins)?;
        command.args(["get", "-no-color"]);
        let mut progress = Progress::new(site.context.screen, "downloading");
        let ending = runner.run(&mut command, |_| progress.report_if_due()).await?;
        // The command also fails because the call has no arguments, so only the files tell whether the download has worked.
        let installed = folder.join(".terraform/modules").join(CALL);
        if !installed.join(inside).is_dir() {
            let (unit, errors) = (folders.unit.display(), report::errors_in(&ending.last_lines));
            return Err(Failure::Other(format!("the source of {unit} can't be downloaded:\n{errors}")));
        }
        std::fs::rename(installed, &source.top).map_err(cannot("create", &source.top))?;
        files::remove(&folder.join(".terraform"))?;
        files::write_json(&record, call)?;
        Ok(source)
    }
}
