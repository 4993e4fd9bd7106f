//! Runs Terraform or OpenTofu on an edited copy of a root module, with a state of its own.

mod attempts;
mod doubts;
mod facts;
mod launch;
mod mirror;
mod report;
mod sensitive;
mod state;
mod steps;
mod survey;
mod terms;
mod terragrunt;
#[cfg(test)]
mod tests;
mod workspace;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use doubts::Guesses;
use drydock_client::client::Kind;
use drydock_client::failure::Failure;
use drydock_client::output::secrets;
use drydock_client::output::words::name_of;
use drydock_explain::findings::printable;
use drydock_project::plan::Terraform;
use drydock_proto::control::ProjectFacts;
use drydock_proto::ecs::{DescribeTaskDefinitionRequest, LaunchType, Service, UpdateServiceRequest};
use drydock_stand_ins::Invention;
use report::Report;
use state::{SERVICE, State, TASK_DEFINITION};
use workspace::{Prepared, Workspace};

use super::progress::Progress;
use super::{AppliedRoot, Deployed, Site, files};

/// Has a digest of the inputs and the services after a complete `apply`.
const APPLIED_FILE: &str = "applied";
/// Has the facts of the last `apply`, for the runs that skip it.
const FACTS_FILE: &str = "facts.json";
/// The exit code of `plan -detailed-exitcode` if something would change.
const HAS_CHANGES: i32 = 2;

/// The root module that Terraform runs.
struct Root<'a> {
    stack: Cow<'a, Terraform>,
    /// The folder of the user's files, if the module is a copy that Terragrunt's settings have produced.
    original: Option<PathBuf>,
    /// The folder that the project names.
    folder: &'a Path,
    /// The variables to which Terragrunt has given values that are invented, or that a pipeline would set.
    inputs: Vec<Invention>,
}

impl<'a> Root<'a> {
    async fn of(stack: &'a Terraform, site: &Site) -> Result<Self, Failure> {
        if !stack.uses_terragrunt {
            return Ok(Self { stack: Cow::Borrowed(stack), original: None, folder: &stack.folder, inputs: Vec::new() });
        }
        let rendered = Box::pin(terragrunt::render(stack, site)).await?;
        Ok(Self {
            stack: Cow::Owned(rendered.stack),
            original: rendered.original,
            folder: &stack.folder,
            inputs: rendered.inputs,
        })
    }

    async fn inventions(&self, site: &Site) -> Result<Vec<Invention>, Failure> {
        Ok([site.surroundings().await?.inventions().await, self.inputs.clone()].concat())
    }

    /// The user's name for a file of the copy.
    fn shown(&self, workspace: &Workspace<'_>, file: &Path) -> String {
        let shown = workspace.shown(file);
        let project = &workspace.site.project_folder;
        let Some(original) = &self.original else { return shown };
        let copy = project.join(&shown);
        // A module can call its neighbours, which were copied with it.
        let mut folders = self.stack.folder.ancestors().zip(original.ancestors());
        let file = folders.find_map(|(from, to)| Some(to.join(copy.strip_prefix(from).ok()?)));
        match file.filter(|file| file.exists()) {
            Some(file) => file.strip_prefix(project).unwrap_or(&file).display().to_string(),
            None => shown,
        }
    }
}

pub(super) fn is_input(stack: &Terraform, changed: &Path) -> bool {
    if stack.uses_terragrunt { terragrunt::is_input(stack, changed) } else { survey::is_input(stack, changed) }
}

/// Also covers the changes that people make to services by hand, which an `apply` undoes.
async fn digest(workspace: &Workspace<'_>, deployed: &Deployed) -> Result<String, Failure> {
    let services = deployed.describe_services(&workspace.site.context).await?;
    let settings: Vec<_> =
        services.iter().map(|service| (&service.status, &service.task_definition, service.desired_count)).collect();
    Ok(files::digest(&(workspace.digest(), settings)))
}

/// Whether a service has left the revision that the state has. If that happened before the `apply` ended, the digest doesn't show it.
async fn was_rolled_back(site: &Site, state: &State) -> Result<bool, Failure> {
    let services = state.deployed().describe_services(&site.context).await?;
    Ok(services.iter().any(|service| {
        let applied = state.existing(SERVICE).find(|resource| resource.text("id") == Some(service.service_arn()));
        let definition = applied.and_then(|resource| resource.text("task_definition")).map(name_of);
        definition.is_some_and(|applied| applied.contains(':') && applied != name_of(service.task_definition()))
    }))
}

pub(super) async fn deploy(stack: &Terraform, site: &Site) -> Result<Deployed, Failure> {
    let root = Root::of(stack, site).await?;
    let workspace = Workspace::open(&root.stack, site).await?;
    let applied_file = site.state_folder.join(APPLIED_FILE);
    let facts_file = site.state_folder.join(FACTS_FILE);
    let mut state = State::read(site)?;
    sensitive::learn_recorded(site)?;
    let is_current = match files::read_optional(&applied_file)?.filter(|_| sensitive::is_recorded(site)) {
        Some(applied) => {
            applied == digest(&workspace, &state.deployed()).await? && !was_rolled_back(site, &state).await?
        }
        None => false,
    };
    if is_current {
        site.context.screen.note("The stack is up to date.");
        facts::add(&mut site.facts.borrow_mut(), files::read_json::<ProjectFacts>(&facts_file)?);
    } else {
        let is_retry = !applied_file.exists();
        files::remove(&applied_file)?;
        let earlier_journal = steps::take_journal(site)?;
        let outcome = Box::pin(attempts::apply(&root, &workspace, is_retry)).await?;
        let earlier_state = std::mem::replace(&mut state, State::read(site)?);
        let inventions = root.inventions(site).await?;
        let run = facts::Run {
            stack: &site.project,
            region: &workspace.runner.endpoint.region,
            assumed_account: site.account.id.is_none().then_some(&workspace.runner.endpoint.account),
            prepared: &outcome.prepared,
            problems: &outcome.problems,
            state: &state,
            guesses: Guesses(&inventions),
            shown: &|file| root.shown(&workspace, file),
            is_complete: matches!(outcome.is_complete, Ok(true)),
        };
        if let Some(change) = &site.change {
            let journals = [&earlier_journal, &steps::read_journal(site)?];
            change.borrow_mut().append(steps::Update { run: &run, earlier: &earlier_state, journals }.change());
        }
        let facts = run.facts();
        files::write_json(&facts_file, &facts)?;
        facts::add(&mut site.facts.borrow_mut(), facts);
        run.warnings().for_each(|warning| site.context.screen.note(&printable(&warning)));
        let refusals = run.refusals();
        outcome.is_complete?;
        if !site.is_check {
            Box::pin(supply_tasks(site, &state)).await?;
            if !refusals.is_empty() {
                return Err(report::failure(&workspace, "apply", &refusals.join("\n")));
            }
        }
        files::write(&applied_file, &digest(&workspace, &state.deployed()).await?)?;
    }
    site.roots.borrow_mut().push(AppliedRoot { folder: stack.folder.clone(), outputs: state.all_outputs() });
    Ok(state.deployed())
}

fn needs_instances(service: &Service) -> bool {
    service.capacity_provider_strategy.is_empty() && service.launch_type() == LaunchType::Ec2
}

/// Creates the secrets, files and container instances that the stack's tasks expect. That has to wait for the `apply`, which may create them itself.
async fn supply_tasks(site: &Site, state: &State) -> Result<(), Failure> {
    let surroundings = site.surroundings().await?;
    let services = state.deployed().describe_services(&site.context).await?;
    let own = state.existing(TASK_DEFINITION).filter_map(|definition| definition.text("arn"));
    let arns: BTreeSet<&str> = own.chain(services.iter().map(|service| service.task_definition())).collect();
    let mut has_supplied = false;
    for (arn, region) in arns.into_iter().filter_map(|arn| Some((arn, arn.split(':').nth(3)?))) {
        let request = DescribeTaskDefinitionRequest { task_definition: Some(arn.to_owned()), ..Default::default() };
        let response = site.context.client.in_region(Some(region))?.ask(Kind::Read, request).await?;
        if let Some(definition) = response.task_definition {
            has_supplied |= surroundings.supply_tasks(region, &definition).await?;
        }
    }
    for service in services.iter().filter(|service| needs_instances(service)) {
        let region = service.service_arn().split(':').nth(3).unwrap_or_default();
        surroundings.supply_instances(region, name_of(service.cluster_arn())).await?;
    }
    // A circuit breaker may have given up on the tasks that lacked them. Only ECS's own deployments can be forced.
    let is_waiting =
        |service: &&Service| !service.deployments.is_empty() && service.running_count < service.desired_count;
    for service in services.iter().filter(|_| has_supplied).filter(is_waiting) {
        let request = UpdateServiceRequest {
            cluster: service.cluster_arn.clone(),
            service: service.service_name.clone(),
            force_new_deployment: Some(true),
            ..Default::default()
        };
        site.context.client.in_region(service.service_arn().split(':').nth(3))?.ask(Kind::Idempotent, request).await?;
    }
    Ok(())
}

pub(super) async fn destroy(stack: &Terraform, site: &Site) -> Result<(), Failure> {
    let root = Root::of(stack, site).await?;
    let workspace = Workspace::open(&root.stack, site).await?;
    if State::read(site)?.resources.is_empty() {
        return Ok(());
    }
    files::remove(&site.state_folder.join(APPLIED_FILE))?;
    let prepared = Box::pin(workspace.prepare("destroy", &attempts::earlier_repairs(&workspace)?)).await?;
    let report = change(&root, &workspace, &prepared, "destroy", &BTreeSet::new()).await?;
    report.conclude("destroy", &Guesses(&root.inventions(site).await?))
}

/// Makes a root's outputs known to the roots that read them, without running Terraform.
pub(super) fn recall(stack: &Terraform, site: &Site) -> Result<(), Failure> {
    let outputs = State::read(site)?.all_outputs();
    site.roots.borrow_mut().push(AppliedRoot { folder: stack.folder.clone(), outputs });
    Ok(())
}

async fn change<'a>(
    root: &'a Root<'a>,
    workspace: &'a Workspace<'a>,
    prepared: &'a Prepared,
    verb: &str,
    targets: &BTreeSet<String>,
) -> Result<Report<'a>, Failure> {
    let mut command = launch::command(workspace, prepared)?;
    command.args(["-auto-approve", "-json"]).args(targets.iter().map(|target| format!("-target={target}")));
    let program = files::name(&workspace.program);
    let folder = root.folder.strip_prefix(&workspace.site.project_folder).unwrap_or(root.folder).display().to_string();
    workspace.site.context.screen.note(&match targets.len() {
        0 if folder.is_empty() => {
            format!("Running `{program} {verb}` on a copy of the stack, with a state of its own.")
        }
        0 => format!("Running `{program} {verb}` on a copy of {folder}, with a state of its own."),
        _ => "  Some counts depend on new resources, so those are created first.".to_owned(),
    });
    let mut report = Report::new(root, workspace, prepared);
    let ending = workspace.runner.run(&mut command, |line| report.observe(line)).await?;
    sensitive::learn_recorded(workspace.site)?;
    report.end(ending);
    Ok(report)
}

pub(super) async fn plan(stack: &Terraform, site: &Site) -> Result<(), Failure> {
    let screen = site.context.screen;
    let root = Root::of(stack, site).await?;
    let workspace = Workspace::open(&root.stack, site).await?;
    let prepared = Box::pin(workspace.prepare("plan", &attempts::earlier_repairs(&workspace)?)).await?;
    let mut command = launch::command(&workspace, &prepared)?;
    sensitive::learn_recorded(site)?;
    command.args(["-detailed-exitcode", "-compact-warnings"]);
    let mut progress = Progress::new(screen, "planning");
    let mut printed = Ok(());
    let mut has_errors = false;
    let observe = |line: Option<&str>| {
        let Some(line) = line else { return progress.report_if_due() };
        has_errors |= line.starts_with("Error: ");
        let is_noise =
            [": Refreshing state...", ": Reading...", ": Read complete"].iter().any(|part| line.contains(part));
        if printed.is_ok() && !is_noise && !has_errors {
            printed = screen.text(&(secrets::shown(line) + "\n"));
        }
    };
    let ending = workspace.runner.run(&mut command, observe).await?;
    recall(stack, site)?;
    match ending.status.code() {
        Some(0) => printed,
        // The next deployment must not be skipped.
        Some(HAS_CHANGES) => files::remove(&site.state_folder.join(APPLIED_FILE)).and(printed),
        _ => Err(report::failure(&workspace, "plan", report::errors_in(&ending.last_lines))),
    }
}
