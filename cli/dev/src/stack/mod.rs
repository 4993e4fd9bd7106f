//! Deploys a project's stack to the cluster. The project's files are only read, and the tools get neither the user's credentials nor
//! the stack's real state. docs/guides/dev-isolation.md describes the defences.

mod cdk;
mod cloudformation;
mod confinement;
mod endpoint;
mod environment;
mod files;
pub mod inventions;
mod package_logins;
mod progress;
mod shims;
mod terraform;
mod tool;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use drydock_account::Catalog;
use drydock_check::change::Change;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_client::pages;
use drydock_commands::stack::source::Wanted;
use drydock_project::plan::{Account, Outside, Part, Plan, Stack, Terraform};
use drydock_proto::control::ProjectFacts;
use drydock_proto::ecs::{ListContainerInstancesRequest, Service};
use drydock_stand_ins::Surroundings;

pub use self::confinement::relay_git;

/// The usual name of [`Site::provider_cache`] in the cache folder.
pub(super) const PROVIDER_CACHE: &str = "terraform.providers";
/// This file in [`Site::provider_cache`] is locked during a download.
pub(super) const CACHE_LOCK: &str = ".lock";
/// The name of [`Site::build_lock`] in the state folder.
pub(super) const BUILD_LOCK: &str = "build.lock";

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

    async fn await_build(&self) -> Result<(), Failure> {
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
    fn share_saved_account(&self) -> Result<Option<PathBuf>, Failure> {
        let Some(catalog) = &self.saved_account else { return Ok(None) };
        let file = self.ledger.with_file_name("account.json");
        let text = serde_json::to_string(&catalog.account).map_err(|error| Failure::Other(error.to_string()))?;
        files::write(&file, &text)?;
        Ok(Some(file))
    }

    /// The same site with the name and the state folder of one part.
    fn of_part(&self, part: &Part) -> Self {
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

/// What a stack has created.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deployed {
    /// The ARNs of its ECS services.
    pub services: Vec<String>,
    /// The families of its task definitions.
    pub families: Vec<String>,
    /// Its outputs, except the sensitive ones.
    pub outputs: BTreeMap<String, String>,
}

impl Deployed {
    /// Takes a task definition's ARN, or a family with or without a revision.
    fn add_family(&mut self, definition: &str) {
        let name = name_of(definition);
        let family = name.split_once(':').map_or(name, |(family, _)| family).to_owned();
        if !family.is_empty() && !self.families.contains(&family) {
            self.families.push(family);
        }
    }

    /// Describes those of the services that exist.
    async fn describe_services(&self, context: &Context) -> Result<Vec<Service>, Failure> {
        let mut services = Vec::new();
        for arn in &self.services {
            let client = context.client.in_region(arn.split(':').nth(3))?;
            let cluster = arn.rsplit('/').nth(1).unwrap_or(&context.cluster);
            match pages::services(&client, cluster, std::slice::from_ref(arn)).await {
                Err(Failure::Ecs { exception, .. }) if exception == "ClusterNotFoundException" => {}
                described => services.extend(described?.0),
            }
        }
        Ok(services)
    }
}

/// Whether the cluster has agents, and none of them has an engine.
pub(super) async fn simulates_containers(context: &Context) -> Result<bool, Failure> {
    let client = context.client.in_region(None)?;
    let request = ListContainerInstancesRequest { cluster: context.in_cluster(), ..Default::default() };
    let arns = client.ask(Kind::Read, request).await?.container_instance_arns;
    let (instances, _) = pages::instances(&client, &context.cluster, &arns).await?;
    let connected = instances.iter().filter(|instance| instance.agent_connected());
    let versions: Vec<_> = connected.filter_map(|instance| instance.version_info.as_ref()).collect();
    Ok(!versions.is_empty() && versions.iter().all(|version| version.docker_version.is_none()))
}

/// What a stack is deployed from.
enum Definition<'a> {
    Module(&'a Terraform),
    Templates(Vec<Wanted>),
}

async fn definition<'a>(stack: &'a Stack, site: &Site) -> Result<Definition<'a>, Failure> {
    let templates = match stack {
        Stack::Terraform(module) => return Ok(Definition::Module(module)),
        Stack::CloudFormation(stack) => cloudformation::read(&stack.template, &stack.parameters, site)?,
        Stack::Cdk(app) => Box::pin(cdk::synthesize(app, site)).await?,
        Stack::Converted(stack) => {
            let file = site.state_folder.join("converted.yaml");
            files::write(&file, &stack.template)?;
            let mut stacks = cloudformation::read(&file, &stack.parameters, site)?;
            for wanted in &mut stacks {
                wanted.places.clone_from(&stack.places);
                wanted.invented_role.clone_from(&stack.invented_role);
            }
            stacks
        }
    };
    Ok(Definition::Templates(templates))
}

/// Creates or updates the stacks. If the future is dropped, the next call continues the work.
///
/// # Errors
/// A stack is wrong or can't be isolated, a tool is missing, or the deployment fails.
pub async fn deploy(parts: &[Part], site: &Site) -> Result<Deployed, Failure> {
    let mut all = Deployed::default();
    for part in parts {
        let site = &site.of_part(part);
        let deployed = Box::pin(deploy_part(part, site)).await.inspect_err(|_| inventions::note_failure(site))?;
        all.services.extend(deployed.services);
        deployed.families.iter().for_each(|family| all.add_family(family));
        let prefix = part.name.as_ref().map_or_else(String::new, |name| format!("{name}."));
        all.outputs.extend(deployed.outputs.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)));
    }
    site.await_build().await?;
    Ok(all)
}

async fn deploy_part(part: &Part, site: &Site) -> Result<Deployed, Failure> {
    match definition(&part.stack, site).await? {
        Definition::Module(module) => Box::pin(terraform::deploy(module, site)).await,
        Definition::Templates(stacks) => {
            site.await_build().await?;
            Box::pin(cloudformation::deploy(stacks, site)).await
        }
    }
}

/// The templates of a part. `None` if it is a root module.
///
/// # Errors
/// As [`deploy`].
pub async fn templates(part: &Part, site: &Site) -> Result<Option<Vec<Wanted>>, Failure> {
    Ok(match definition(&part.stack, &site.of_part(part)).await? {
        Definition::Module(_) => None,
        Definition::Templates(stacks) => Some(stacks),
    })
}

/// Prints what a deployment would change.
///
/// # Errors
/// As [`deploy`].
pub async fn plan(parts: &[Part], site: &Site) -> Result<(), Failure> {
    for part in parts {
        let site = &site.of_part(part);
        match definition(&part.stack, site).await? {
            Definition::Module(module) => Box::pin(terraform::plan(module, site)).await?,
            Definition::Templates(stacks) => Box::pin(cloudformation::plan(stacks, site)).await?,
        }
    }
    Ok(())
}

/// Deletes what [`deploy`] has created.
///
/// # Errors
/// As [`deploy`].
pub async fn destroy(parts: &[Part], site: &Site) -> Result<(), Failure> {
    // A root's copy is prepared with the outputs of the roots that it reads.
    for part in parts {
        if let Stack::Terraform(module) = &part.stack {
            terraform::recall(module, &site.of_part(part))?;
        }
    }
    for part in parts.iter().rev() {
        let site = &site.of_part(part);
        if let Stack::Terraform(module) = &part.stack {
            Box::pin(terraform::destroy(module, site)).await?;
        }
        // The project may have had another kind of stack before.
        Box::pin(cloudformation::destroy(site)).await?;
    }
    Ok(())
}

/// Whether the stack must be deployed again after a change of this file.
#[must_use]
pub fn is_input(stack: &Stack, changed: &Path) -> bool {
    if files::is_editors_file(changed) {
        return false;
    }
    match stack {
        Stack::Terraform(module) => terraform::is_input(module, changed),
        Stack::CloudFormation(stack) => cloudformation::is_input(&stack.template, changed),
        Stack::Cdk(app) => cdk::is_input(app, changed),
        Stack::Converted(_) => false,
    }
}
