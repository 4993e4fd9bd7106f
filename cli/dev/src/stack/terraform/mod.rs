//! Runs Terraform or OpenTofu on an edited copy of a root module, with a state of its own.

mod mirror;
mod report;
mod rules;
mod survey;
mod syntax;
#[cfg(test)]
mod tests;
mod workspace;

use std::collections::BTreeMap;

use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_project::plan::Terraform;
use report::Report;
use serde::Deserialize;
use serde_json::Value;
pub(super) use survey::is_input;
use workspace::{STATE_FILE, Workspace};

use super::progress::Progress;
use super::{Deployed, Site, files};

/// Has a digest of the inputs and the services after a complete `apply`.
const APPLIED_FILE: &str = "applied";
/// Much of an `apply` is the provider's idle waiting, which the default of 10 would queue up.
const PARALLELISM: &str = "-parallelism=32";
/// The exit code of `plan -detailed-exitcode` if something would change.
const HAS_CHANGES: i32 = 2;

#[derive(Default, Deserialize)]
#[serde(default)]
struct State {
    outputs: BTreeMap<String, Output>,
    resources: Vec<Resource>,
}

#[derive(Deserialize)]
struct Output {
    value: Value,
    #[serde(default)]
    sensitive: bool,
}

#[derive(Deserialize)]
struct Resource {
    mode: String,
    r#type: String,
    instances: Vec<Instance>,
}

#[derive(Deserialize)]
struct Instance {
    #[serde(default)]
    attributes: Value,
}

fn read_state(site: &Site) -> Result<Deployed, Failure> {
    let state: State = files::read_json(&site.state_folder.join(STATE_FILE))?;
    let mut deployed = Deployed::default();
    for resource in state.resources.iter().filter(|resource| resource.mode == "managed") {
        for Instance { attributes } in &resource.instances {
            let definition = match resource.r#type.as_str() {
                "aws_ecs_service" => {
                    deployed.services.extend(attributes["id"].as_str().map(str::to_owned));
                    &attributes["task_definition"]
                }
                "aws_ecs_task_definition" => &attributes["family"],
                _ => continue,
            };
            if let Some(definition) = definition.as_str() {
                deployed.add_family(definition);
            }
        }
    }
    for (name, Output { value, sensitive }) in state.outputs {
        if !sensitive {
            deployed.outputs.insert(name, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
    }
    Ok(deployed)
}

/// Also covers the changes that people make to services by hand, which an `apply` undoes.
async fn digest(workspace: &Workspace<'_>, deployed: &Deployed) -> Result<String, Failure> {
    let services = deployed.describe_services(&workspace.site.context).await?;
    let settings: Vec<_> =
        services.iter().map(|service| (&service.status, &service.task_definition, service.desired_count)).collect();
    Ok(files::digest(&(workspace.digest(), settings)))
}

/// Whether a service has left the revision that the state has. If that happened before the `apply` ended, the digest doesn't show it.
async fn was_rolled_back(site: &Site, deployed: &Deployed) -> Result<bool, Failure> {
    let state: State = files::read_json(&site.state_folder.join(STATE_FILE))?;
    let resources = state.resources.iter().filter(|resource| resource.mode == "managed");
    let revisions: BTreeMap<&str, &str> = resources
        .flat_map(|resource| &resource.instances)
        .filter_map(|Instance { attributes }| {
            Some((attributes["id"].as_str()?, name_of(attributes["task_definition"].as_str()?)))
        })
        .filter(|(_, definition)| definition.contains(':'))
        .collect();
    let services = deployed.describe_services(&site.context).await?;
    Ok(services.iter().any(|service| {
        revisions.get(service.service_arn()).is_some_and(|applied| *applied != name_of(service.task_definition()))
    }))
}

pub(super) async fn deploy(stack: &Terraform, site: &Site) -> Result<Deployed, Failure> {
    let workspace = Workspace::open(stack, site).await?;
    let applied_file = site.state_folder.join(APPLIED_FILE);
    if let Some(applied) = files::read_optional(&applied_file)? {
        let deployed = read_state(site)?;
        if applied == digest(&workspace, &deployed).await? && !was_rolled_back(site, &deployed).await? {
            site.context.screen.note("The stack is up to date.");
            return Ok(deployed);
        }
    }
    change(&workspace, "apply").await?;
    let deployed = read_state(site)?;
    files::write(&applied_file, &digest(&workspace, &deployed).await?)?;
    Ok(deployed)
}

pub(super) async fn destroy(stack: &Terraform, site: &Site) -> Result<(), Failure> {
    let workspace = Workspace::open(stack, site).await?;
    let state: State = files::read_json(&site.state_folder.join(STATE_FILE))?;
    if state.resources.is_empty() {
        return Ok(());
    }
    change(&workspace, "destroy").await
}

async fn change(workspace: &Workspace<'_>, verb: &str) -> Result<(), Failure> {
    let site = workspace.site;
    files::remove(&site.state_folder.join(APPLIED_FILE))?;
    let mut command = workspace.prepare(verb).await?;
    command.args(["-auto-approve", "-json", PARALLELISM]);
    let program = files::name(&workspace.program);
    site.context.screen.note(&format!("Running `{program} {verb}` on a copy of the stack, with a state of its own."));
    let mut report = Report::new(workspace);
    let ending = workspace.runner.run(&mut command, |line| report.observe(line)).await?;
    report.conclude(verb, &ending)
}

pub(super) async fn plan(stack: &Terraform, site: &Site) -> Result<(), Failure> {
    let screen = site.context.screen;
    let workspace = Workspace::open(stack, site).await?;
    let mut command = workspace.prepare("plan").await?;
    command.args(["-detailed-exitcode", "-compact-warnings", PARALLELISM]);
    let mut progress = Progress::new(screen, "planning");
    let mut printed = Ok(());
    let mut has_errors = false;
    let observe = |line: Option<&str>| {
        let Some(line) = line else { return progress.report_if_due() };
        has_errors |= line.starts_with("Error: ");
        let is_noise =
            [": Refreshing state...", ": Reading...", ": Read complete"].iter().any(|part| line.contains(part));
        if printed.is_ok() && !is_noise && !has_errors {
            printed = screen.text(&format!("{line}\n"));
        }
    };
    let ending = workspace.runner.run(&mut command, observe).await?;
    match ending.status.code() {
        Some(0) => printed,
        // The next deployment must not be skipped.
        Some(HAS_CHANGES) => files::remove(&site.state_folder.join(APPLIED_FILE)).and(printed),
        _ => Err(report::failure(&workspace, "plan", report::errors_in(&ending.last_lines))),
    }
}
