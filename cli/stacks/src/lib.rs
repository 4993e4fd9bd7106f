//! Turns a repository into a deployed stack. `drydock-project` finds the stacks, and this crate reads them, gives them their values and
//! stand-ins, deploys them to a [`Site`], and knows the file and the line of each resource.
//!
//! [`deploy`] is for stacks that will run, [`examination`] for those that are only checked, and [`templates`] for a template that is
//! deployed as it is. The project's files are only read, and the tools get neither the user's credentials nor the stack's real state.
//! docs/guides/dev-isolation.md describes the defences.

mod cdk;
mod cloudformation;
mod confinement;
pub mod docker_settings;
pub mod earlier;
mod endpoint;
mod environment;
pub mod examination;
mod files;
pub mod in_memory;
pub mod inventions;
mod package_logins;
mod progress;
mod shims;
mod site;
pub mod templates;
mod terraform;
mod tool;

use std::collections::BTreeMap;
use std::path::Path;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_client::pages;
use drydock_project::plan::{Part, Stack, Terraform};
use drydock_proto::ecs::{ListContainerInstancesRequest, Service};

use self::templates::source::Wanted;

pub use self::cloudformation::read_request;
pub use self::confinement::relay_git;
pub use self::site::{AppliedRoot, BUILD_LOCK, Site};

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
pub async fn simulates_containers(context: &Context) -> Result<bool, Failure> {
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
        Stack::Assembly(app) => templates::assembly::read_templates(&site.context, &app.folder, app.stack.as_deref())?,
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
        Stack::Assembly(_) | Stack::Converted(_) => false,
    }
}
