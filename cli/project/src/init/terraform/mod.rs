//! Finds root modules and Terragrunt's units, their variables, and the containers that they and their local modules define.

mod containers;
mod scope;
mod state;
mod units;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_terraform::Node;
use drydock_terraform::guess::{Budget, Names as _, text};
use serde_json::Value;

use self::scope::{Root, Scope};
pub(super) use self::state::likeness;
use super::candidate::{Candidate, Kind};
use super::deployments::Deployment;
use super::environment::Environment;
use super::files::{Files, folder_of};
use super::inputs::Input;
use super::{Search, account, has_word};
use crate::names::{is_account, is_region};
use crate::project::{file_name, resolve};
use crate::terragrunt::is_code;

/// The files of a folder.
#[derive(Default)]
struct Module {
    body: Node,
    text: String,
}

type Modules = BTreeMap<PathBuf, Module>;

/// The units, the modules that nothing calls, and the wanted modules in any case.
pub(super) fn find(search: &Search<'_>) -> Vec<Candidate> {
    let files = search.files;
    let mut modules = Modules::new();
    for path in files.paths.iter().filter(|path| is_code(&file_name(path))) {
        let module = modules.entry(folder_of(path).to_owned()).or_default();
        let Some(text) = files.text(path) else { continue };
        module.body.children.extend(parse(files, path, &text).into_iter().flat_map(|file| file.children));
        module.text.push_str(&text);
    }
    let (mut stacks, mut called) = units::find(search, &modules);
    let units: BTreeSet<PathBuf> = stacks.iter().map(|unit| unit.path.clone()).collect();
    for (folder, module) in &modules {
        called.extend(module.body.blocks("module").filter_map(|block| local_source(folder, block)));
    }
    let is_root = |folder: &&PathBuf| {
        !units.contains(*folder) && (!called.contains(*folder) || search.wanted.contains(&folder.as_path()))
    };
    stacks.extend(modules.keys().filter(is_root).map(|folder| root_module(search, &modules, folder)));
    stacks
}

fn parse(files: &Files, path: &Path, text: &str) -> Option<Node> {
    let file = Node::read(&file_name(path), text);
    files.or_broken(path, file.map_err(|error| format!("line {}: {}", error.line, error.message)))
}

fn literal<'a>(block: &'a Node, argument: &str) -> Option<&'a str> {
    block.argument(argument)?.text()
}

/// The folder of the module that a block calls, unless that module must be downloaded.
fn local_source(folder: &Path, call: &Node) -> Option<PathBuf> {
    module_folder(folder, literal(call, "source")?)
}

fn module_folder(caller: &Path, source: &str) -> Option<PathBuf> {
    if source.starts_with(['.', '/']) {
        return Some(resolve(caller, source));
    }
    // Teams also fetch their own modules from their repository, at a tag.
    let (address, subfolder) = source.split('?').next()?.rsplit_once("//")?;
    let name = address.trim_end_matches(".git").rsplit('/').next()?;
    let repository = caller.ancestors().find(|above| file_name(above) == name && above.join(".git").exists())?;
    Some(resolve(repository, subfolder)).filter(|folder| folder.is_dir() && folder != caller)
}

fn root_module(search: &Search<'_>, modules: &Modules, folder: &Path) -> Candidate {
    let files = search.files;
    let mut stack = Candidate::new(Kind::Terraform, folder, files);
    let deployments = search.deployments.of(&stack);
    let values = variables::choose(search, modules, &deployments, &mut stack);
    let root = Root { files, modules, folder, variables: &values, budget: Budget::default() };
    let scope = Scope::new(&root);
    provider_settings(&scope, &mut stack);
    state::collect(&scope, &mut stack);
    let visited = containers::collect(&scope, &mut stack);
    let is_configured = stack.links.state.is_some() || scope.blocks("provider").next().is_some();
    let path = files.relative(folder);
    stack.is_nested = has_word(&path, &["template"]) || (has_word(&path, &["module", "modules"]) && !is_configured);
    if visited.iter().filter_map(|folder| modules.get(folder)).any(|module| module.text.contains("terraform.workspace"))
    {
        stack.settings.extend(workspace(files, &deployments, &stack));
    }
    account::complete(&mut stack, &deployments, &[scope.text(), &Value::from(values.clone()).to_string()]);
    stack
}

/// The workspace of a deployment for development, or else the one that the file of variables is named after.
fn workspace(files: &Files, deployments: &[&Deployment], stack: &Candidate) -> Option<Input> {
    let named = deployments.iter().find_map(|deployment| {
        let name = deployment.name(&["workspace", "tf-workspace", "terraform-workspace"])?;
        let environment = Environment::of(&name).or(deployment.environment);
        (environment.word().is_some() && environment.fits(stack.environment))
            .then(|| Input::from_file("workspace", name, &deployment.file))
    });
    named.or_else(|| {
        let file = files.relative(stack.extra_files.last()?);
        Some(Input::from_file("workspace", Environment::of(&file).word()?, &format!("the name of {file}")))
    })
}

/// Takes the account and the region from the default AWS provider, or from the variables.
fn provider_settings(scope: &Scope<'_>, stack: &mut Candidate) {
    let values = scope.root.variables;
    let (mut accounts, mut regions) = (Vec::new(), Vec::new());
    for provider in
        scope.blocks("provider").filter(|block| block.label(0) == "aws" && block.argument("alias").is_none())
    {
        regions.extend(scope.argument(provider, "region"));
        accounts.extend(scope.argument(provider, "allowed_account_ids").map(|ids| ids[0].clone()));
        let roles = provider.blocks("assume_role").filter_map(|block| scope.argument(block, "role_arn"));
        accounts.extend(roles.filter_map(|arn| Some(Value::from(arn.as_str()?.split(':').nth(4)?))));
    }
    accounts.extend(["aws_account_id", "account_id"].iter().filter_map(|name| values.get(*name)).cloned());
    regions.extend(["aws_region", "region"].iter().filter_map(|name| values.get(*name)).cloned());
    stack.account = accounts.iter().map(text).find(|text| is_account(text));
    stack.region = regions.iter().map(text).find(|text| is_region(text));
}
