//! The cluster that a project is deployed into, with the project's folders and values.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use drydock_account::Catalog;
use drydock_check::change::Change;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_kit::resources::text;
use drydock_project::plan::{Account, Outside, Part, Plan};
use drydock_proto::control::ProjectFacts;
use drydock_stand_ins::Surroundings;
use serde_json::Value;

use crate::{files, tool};

/// The usual name of [`Site::provider_cache`] in the cache folder.
pub(crate) const PROVIDER_CACHE: &str = "terraform.providers";

/// This file in [`Site::provider_cache`] is locked during a download.
pub(crate) const CACHE_LOCK: &str = ".lock";

/// The name of [`Site::build_lock`] in the state folder.
pub const BUILD_LOCK: &str = "build.lock";

/// Where a stack is deployed.
#[derive(Debug, Clone)]
pub struct Site {
    /// The cluster.
    pub context: Context,
    /// The project's name, which a template's stack gets too.
    pub project: String,
    /// The project's folder.
    pub project_folder: PathBuf,
    /// The logins that the tools may use.
    pub outside: Outside,
    /// A private folder for this project in this cluster.
    pub state_folder: PathBuf,
    /// The folder with the downloads of all projects.
    pub cache_folder: PathBuf,
    /// The folder with Terraform's providers.
    pub provider_cache: PathBuf,
    /// The account that the project is written for.
    pub account: Account,
    /// In a check, the account whose resources are used instead of stand-ins.
    pub saved_account: Option<Arc<Catalog>>,
    /// The file with the stand-ins of all the project's stacks.
    pub ledger: PathBuf,
    /// This file is locked while the project's first images are being built.
    pub build_lock: PathBuf,
    /// The stack is only deployed to be examined, so no task runs, and a refused resource is a finding instead of an error.
    pub is_check: bool,
    /// What the deployment has learnt so far. It counts even if the deployment fails.
    pub facts: Rc<RefCell<ProjectFacts>>,
    /// The root modules that have been applied so far.
    pub roots: Rc<RefCell<Vec<AppliedRoot>>>,
    /// In the check of a change, what the root modules' updates have done so far.
    pub change: Option<Rc<RefCell<Change>>>,
}

impl Site {
    /// The site of `drydock dev`, before its first stack is deployed.
    #[must_use]
    pub fn new(context: Context, name: &str, plan: &Plan, state_folder: &Path, cache_folder: &Path) -> Self {
        Self {
            context,
            project: name.to_owned(),
            project_folder: plan.folder.clone(),
            outside: plan.outside.clone(),
            state_folder: state_folder.to_owned(),
            cache_folder: cache_folder.to_owned(),
            provider_cache: cache_folder.join(PROVIDER_CACHE),
            account: plan.account.clone(),
            saved_account: None,
            ledger: state_folder.join("stand-ins.json"),
            build_lock: state_folder.join(BUILD_LOCK),
            is_check: false,
            facts: Rc::default(),
            roots: Rc::default(),
            change: None,
        }
    }

    pub(crate) async fn await_build(&self) -> Result<(), Failure> {
        tool::lock(&self.build_lock, "the build of the images", &self.context.screen).await.map(drop)
    }

    /// The project's stand-ins. Another process may add to them while a tool runs, so don't keep the result.
    ///
    /// # Errors
    /// The ledger can't be read, or the cluster can't be reached.
    pub async fn surroundings(&self) -> Result<Surroundings, Failure> {
        files::create_folder(&self.ledger.with_file_name(""))?;
        let surroundings = Surroundings::open(&self.context.client, &self.ledger, &self.account.values).await?;
        Ok(surroundings.with_account(self.saved_account.clone()))
    }

    /// Writes the saved account to a file that the provider's proxy can read. The user's own file may have been a pipe.
    pub(crate) fn share_saved_account(&self) -> Result<Option<PathBuf>, Failure> {
        let Some(catalog) = &self.saved_account else { return Ok(None) };
        let file = self.ledger.with_file_name("account.json");
        let text = serde_json::to_string(&catalog.account).map_err(|error| Failure::Other(error.to_string()))?;
        files::write(&file, &text)?;
        Ok(Some(file))
    }

    /// The same site with the name and the state folder of one part.
    pub(crate) fn of_part(&self, part: &Part) -> Self {
        let Some(name) = &part.name else { return self.clone() };
        Self { project: name.clone(), state_folder: self.state_folder.join("parts").join(name), ..self.clone() }
    }
}

/// A root module whose state a later one may read.
#[derive(Debug, Clone)]
pub struct AppliedRoot {
    /// Its folder in the project.
    pub folder: PathBuf,
    /// All its outputs.
    pub outputs: BTreeMap<String, serde_json::Value>,
}

/// A value of `drydock.yaml` as a template gets it. A list counts as its items with commas between them.
pub(crate) fn plain(value: &Value) -> String {
    value.as_array().map_or_else(|| text(value), |all| all.iter().map(text).collect::<Vec<_>>().join(","))
}
