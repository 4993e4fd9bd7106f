//! Reads what `drydock check PATH…` examines. It makes the proposal of `drydock init`, and reads that as a project file.

use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::load::request::read_text;

use super::candidate::{Candidate, Kind};
use super::choice::Choice;
use super::files::{Files, folder_of};
use super::{blockers, candidates, no_stack, proposal};
use crate::ecs::{Document, Form};
use crate::plan::Plan;
use crate::project::{self, FILE_NAMES, Purpose, file_name, first_file, real_folder};
use crate::terragrunt;

/// Where the imports of the checked templates come from, if no checked template exports them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exporters {
    /// The repository's other templates, which are then checked too.
    Repository,
    /// A saved account, which shows what is really deployed.
    Account,
}

/// The plan for a folder with or without `drydock.yaml`, for that file itself, or for files of any supported kind. It writes nothing,
/// and the plan has no builds.
///
/// # Errors
/// A path doesn't exist or has no stack, or the stack's files are wrong.
pub fn plan_for_check(paths: &[PathBuf], exporters: Exporters) -> Result<Plan, Failure> {
    let paths: Vec<PathBuf> = paths.iter().map(|path| absolute(path)).collect::<Result<_, _>>()?;
    let Some(first) = paths.first() else { return plan_for_check(&[PathBuf::from(".")], exporters) };
    if let Some(file) = paths.iter().find_map(|path| project_file(path)) {
        if paths.len() > 1 {
            return Err(Failure::Usage(format!("{} describes a whole project, so check it alone", file.display())));
        }
        let (name, text) = read_text(&file)?;
        return project::from_text(&name, &text, folder_of(&file), &project::user_shell, Purpose::Check);
    }
    let shared = first.ancestors().find(|above| above.is_dir() && paths.iter().all(|path| path.starts_with(above)));
    let shared = shared.unwrap_or(first);
    // Modules, files of variables and workflows are often elsewhere in the repository, unless its search doesn't reach these paths.
    let reaches = |files: &Files| paths.iter().all(|path| files.paths.iter().any(|found| found.starts_with(path)));
    let files = terragrunt::repository(shared).map(Files::find).filter(reaches).unwrap_or_else(|| Files::find(shared));
    let choice = choose(&files, &paths, exporters);
    let mut broken = files.broken();
    broken.retain(|file, _| paths.iter().any(|path| file.starts_with(path)));
    if let Some((_, error)) = broken.iter().find(|(file, _)| may_hide_the_stack(file, choice.as_ref().ok())) {
        return Err(Failure::Usage(error.clone()));
    }
    let choice = choice?;
    let blockers: Vec<&str> = choice.stacks.iter().flat_map(|stack| &stack.blockers).map(String::as_str).collect();
    if !blockers.is_empty() {
        return Err(Failure::Usage(blockers.join("\n")));
    }
    let text = proposal::write(&files, &choice, &[]);
    let mut plan =
        project::from_text("the proposed drydock.yaml", &text, &files.root, &project::user_shell, Purpose::Check)?;
    let others: Vec<&Candidate> =
        choice.others.iter().filter(|other| paths.iter().any(|path| other.path.starts_with(path))).collect();
    if !others.is_empty() {
        let chosen = proposal::listed(choice.stacks.iter().map(|stack| files.relative(&stack.path)));
        let others = proposal::listed(others.iter().map(|stack| files.relative(&stack.path)));
        plan.notes.insert(0, format!("The check covers {chosen}. Name another stack's path to check that: {others}."));
    }
    for stack in choice.stacks.iter().filter(|stack| stack.kind != Kind::Compose && !stack.extra_files.is_empty()) {
        let names = proposal::listed(stack.extra_files.iter().map(|file| files.relative(file)));
        plan.notes.push(format!("{} is read with {names}.", files.relative(&stack.path)));
    }
    let unused = files.unused().into_iter().filter(|(file, _)| paths.iter().any(|path| file.starts_with(path)));
    plan.notes
        .extend(unused.map(|(_, error)| format!("This file of parameters can't be read, so it isn't used: {error}")));
    plan.notes
        .extend(broken.into_values().map(|error| format!("This file can't be read, so it isn't checked: {error}")));
    Ok(plan)
}

/// Whether a file that can't be parsed may be the one that the user means. Elsewhere in a repository, it is usually a fixture or the
/// input of a generator. Terraform reports the files of a chosen module itself.
fn may_hide_the_stack(broken: &Path, choice: Option<&Choice>) -> bool {
    choice.map(Choice::main).is_none_or(|main| match main.kind {
        Kind::Compose => true,
        Kind::CloudFormation => main.path != broken && main.path.parent() == broken.parent(),
        _ => false,
    })
}

/// A link to a file belongs to the folder that it is in, so only the folder is resolved.
fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    match path.file_name().filter(|_| path.is_file()) {
        Some(name) => Ok(real_folder(&path.with_file_name("."))?.join(name)),
        None => real_folder(path),
    }
}

fn project_file(path: &Path) -> Option<PathBuf> {
    if path.is_dir() {
        return first_file(path, &FILE_NAMES);
    }
    let name = file_name(path);
    let names_stack = || read_text(path).is_ok_and(|(_, text)| project::names_stack(&text) && !text.contains("AWS::"));
    let is_yaml = name.ends_with(".yaml") || name.ends_with(".yml");
    (FILE_NAMES.contains(&name.as_str()) || (is_yaml && names_stack())).then(|| path.to_owned())
}

/// The path by which the stack that a file belongs to is known.
fn stack_path(path: &Path) -> &Path {
    let name = file_name(path);
    let stands_for_folder = terragrunt::is_code(&name) || [terragrunt::FILE_NAME, "cdk.json"].contains(&name.as_str());
    if stands_for_folder && path.is_file() { folder_of(path) } else { path }
}

fn choose(files: &Files, paths: &[PathBuf], exporters: Exporters) -> Result<Choice, Failure> {
    let is_service = |path: &Path| {
        let document =
            files.text(path).and_then(|text| Document::parse(path, text, &std::collections::BTreeMap::new()).ok());
        document.is_some_and(|document| document.form() == Some(Form::Service))
    };
    let (extra_files, paths): (Vec<&PathBuf>, Vec<_>) =
        paths.iter().partition(|path| path.is_file() && (file_name(path).contains(".tfvars") || is_service(path)));
    let mut wanted: Vec<&Path> = Vec::new();
    for path in paths.into_iter().map(|path| stack_path(path)) {
        if !wanted.contains(&path) {
            wanted.push(path);
        }
    }
    let mut others = candidates(files, &wanted, Purpose::Check)?;
    let mut stacks = Vec::new();
    for path in wanted.iter().copied() {
        let is_named = |stack: &Candidate| stack.path == path && path != files.root;
        let named = others.iter().position(|stack| is_named(stack) && (stack.runs_containers() || path.is_file()));
        stacks.push(match named.or_else(|| others.iter().position(|stack| stack.path.starts_with(path))) {
            Some(index) => others.remove(index),
            None if path.is_dir() => return Err(no_stack(files, path)),
            None => unrecognized(files, path)?,
        });
    }
    give_extra_files(files, &mut stacks, &extra_files)?;
    if stacks.len() > 1 {
        return Ok(Choice { stacks, main: 0, others: Vec::new() });
    }
    // Other services are only added from a folder that the user has named.
    let needs_naming = |kind| kind == Kind::Ecs || (kind == Kind::CloudFormation && exporters == Exporters::Account);
    others.retain(|other| !needs_naming(other.kind) || wanted.iter().any(|path| other.path.starts_with(path)));
    let choice = Choice::around(files, stacks.pop().ok_or_else(|| no_stack(files, &files.root))?, others);
    let is_found = !wanted.contains(&choice.main().path.as_path());
    let tools = if is_found && !choice.is_convincing(files) { blockers::tools(files) } else { Vec::new() };
    if tools.is_empty() { Ok(choice) } else { Err(Failure::Usage(tools.join("\n"))) }
}

/// Files of variables and services replace those that were guessed.
fn give_extra_files(files: &Files, stacks: &mut [Candidate], given: &[&PathBuf]) -> Result<(), Failure> {
    let (var_files, services): (Vec<&PathBuf>, Vec<_>) =
        given.iter().partition(|path| file_name(path).contains(".tfvars"));
    let mut modules =
        stacks.iter_mut().filter(|stack| matches!(stack.kind, Kind::Terraform | Kind::Terragrunt)).peekable();
    if let Some(file) = var_files.first() {
        if modules.peek().is_none() {
            return Err(Failure::Usage(format!("{} has variables; name its root module too", files.relative(file))));
        }
        for module in modules {
            module.extra_files = var_files.iter().map(|file| (*file).clone()).collect();
            // These were learnt for another environment.
            (module.inputs, module.settings, module.account) = Default::default();
        }
    }
    let mut definitions = stacks.iter_mut().filter(|stack| stack.kind == Kind::Ecs);
    for service in services {
        let advice =
            || Failure::Usage(format!("{} is a service; name its task definition too", files.relative(service)));
        definitions.next().ok_or_else(advice)?.extra_files = vec![service.clone()];
    }
    Ok(())
}

/// A file in which the search has found no stack. If it resembles one, its reader names the mistake.
fn unrecognized(files: &Files, path: &Path) -> Result<Candidate, Failure> {
    let (name, text) = read_text(path)?;
    let kind = if text.contains("Resources") {
        Kind::CloudFormation
    } else if ["containerDefinitions", "task_definition"].iter().any(|sign| text.contains(sign))
        || name.ends_with("sonnet")
    {
        Kind::Ecs
    } else if project::has_compose_services(&text) {
        Kind::Compose
    } else {
        let kinds = "a file of Terraform, Terragrunt, the CDK, ecspresso or Compose, a template or a task definition";
        return Err(Failure::Usage(format!("{name} isn't {kinds}")));
    };
    Ok(Candidate::new(kind, path, files))
}
