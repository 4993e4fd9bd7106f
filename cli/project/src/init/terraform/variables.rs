//! Chooses a root module's files of variables, and the values that its deployments and examples give.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use drydock_terraform::Node;
use drydock_terraform::guess::{Budget, Names as _};
use serde_json::{Map, Value};

use super::scope::{Root, Scope};
use super::{Modules, parse};
use crate::init::candidate::Candidate;
use crate::init::deployments::Deployment;
use crate::init::environment::Environment;
use crate::init::files::{Files, folder_of, relative};
use crate::init::inputs::{Input, is_blank};
use crate::init::{Search, UNKNOWN, has_word, proposal};
use crate::names::fits;
use crate::project::{Purpose, file_name};

/// The files of variables that are compared for one module. Further files aren't looked at.
const FILES_MAX: usize = 100;

type Values = Map<String, Value>;

struct VarFile<'a> {
    path: &'a PathBuf,
    environment: Environment,
    /// A deployment passes it.
    is_named: bool,
    values: Values,
}

/// Fills in the stack's files and inputs, and returns the values of its variables.
pub(super) fn choose(
    search: &Search<'_>,
    modules: &Modules,
    deployments: &[&Deployment],
    stack: &mut Candidate,
) -> Values {
    let (files, folder) = (search.files, stack.path.clone());
    let variables = modules.get(&folder).into_iter().flat_map(|module| module.body.blocks("variable"));
    let declared: Vec<(&str, &Node)> =
        variables.filter_map(|block| Some((block.labels.first()?.as_str(), block))).collect();
    let is_declared = |name: &String| declared.iter().any(|(known, _)| known == name);
    let required: BTreeSet<&str> =
        declared.iter().filter(|(_, block)| block.argument("default").is_none()).map(|(name, _)| *name).collect();

    let (examples, found): (Vec<_>, Vec<_>) =
        nearby_files(files, modules, deployments, &folder).into_iter().partition(|file| !is_usable(file.path));
    let (mut automatic, mut optional): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|file| is_automatic(&folder, file.path));
    automatic.sort_by_key(|file| file_name(file.path).contains(".auto."));
    let mut values: Values = automatic.into_iter().flat_map(|file| file.values).collect();
    // This leaves out the settings of backends, and the files of other modules.
    optional.retain(|file| {
        let known = file.values.keys().filter(|name| is_declared(name)).count();
        known > 0 && (2 * known > file.values.len() || file.values.keys().any(|name| required.contains(name.as_str())))
    });
    for file in select(&mut optional, &required, &values, search.purpose, &mut stack.environment).into_iter().rev() {
        values.extend(file.values);
        stack.extra_files.push(file.path.clone());
    }

    let environment = stack.environment;
    let is_suitable = |one: &&&Deployment| one.environment.fits(environment) && search.allows(one.environment);
    let deployment = deployments.iter().filter(is_suitable).find(|one| one.inputs.keys().any(is_declared));
    let example = examples.into_iter().min_by_key(|file| file.environment);
    for (name, block) in &declared {
        if values.contains_key(*name) {
            continue;
        }
        let mut input =
            deployment.and_then(|one| Some(Input::from_file(name, typed(one.inputs.get(*name)?)?, &one.file)));
        if required.contains(name) {
            let of_example = |file: &VarFile<'_>| {
                let value = file.values.get(*name).filter(|value| !is_blank(value))?;
                Some(Input::from_file(name, value.clone(), &file_name(file.path)))
            };
            let image = || Input::image(name).filter(|_| search.names_images && is_string(block));
            input = input.or_else(|| example.as_ref().and_then(of_example)).or_else(image);
            stack.open_inputs += u32::from(input.is_none());
            values.insert((*name).to_owned(), UNKNOWN.into());
        }
        values.extend(input.iter().map(|input| (input.name.clone(), input.value.clone())));
        stack.inputs.extend(input);
    }
    if stack.extra_files.is_empty() && !optional.is_empty() && stack.open_inputs > 0 {
        let names = proposal::listed(optional.iter().map(|file| files.relative(file.path)));
        stack.warnings.push(format!(
            "Required variables are invented. `var_files` can name a file whose values are safe to use here: {names}"
        ));
    }
    values
}

/// Takes the file of the best environment, and then the files that supply further required variables. The first file wins.
fn select<'a>(
    optional: &mut Vec<VarFile<'a>>,
    required: &BTreeSet<&str>,
    automatic: &Values,
    purpose: Purpose,
    environment: &mut Environment,
) -> Vec<VarFile<'a>> {
    let supplied = |file: &VarFile<'_>| file.values.keys().filter(|name| required.contains(name.as_str())).count();
    optional.sort_by_cached_key(|file| {
        (file.environment, !file.is_named, Reverse(supplied(file)), file.path.as_os_str().len())
    });
    let mut chosen: Vec<VarFile<'a>> = Vec::new();
    for file in std::mem::take(optional) {
        let is_open = |name: &String| {
            required.contains(name.as_str())
                && !automatic.contains_key(name)
                && chosen.iter().all(|known| !known.values.contains_key(name))
        };
        let is_first = file.environment != Environment::Unnamed
            && chosen.iter().all(|known| known.environment == Environment::Unnamed);
        let is_shared = file.environment == Environment::Unnamed
            && has_word(&file_name(file.path), &["common", "global", "shared", "base"]);
        let is_needed =
            is_first || is_shared || (file.is_named && chosen.is_empty()) || file.values.keys().any(is_open);
        // Production's values may lead the containers to production's systems.
        let is_safe = file.environment != Environment::Production || purpose == Purpose::Check;
        if is_needed && is_safe && file.environment.fits(*environment) {
            *environment = environment.or(file.environment);
            chosen.insert(if is_first { 0 } else { chosen.len() }, file);
        } else {
            optional.push(file);
        }
    }
    chosen
}

/// The files in and below a module's folder, those beside it that belong to no other module, and those that its deployments pass.
fn nearby_files<'a>(
    files: &'a Files,
    modules: &Modules,
    deployments: &[&Deployment],
    folder: &Path,
) -> Vec<VarFile<'a>> {
    let named: Vec<String> =
        deployments.iter().flat_map(|one| one.paths(&["file", "files", "tfvars"], Some(folder))).collect();
    let parent = folder_of(folder);
    let read = |path: &'a PathBuf| {
        let owner = path.ancestors().take_while(|above| *above != parent).find(|above| modules.contains_key(*above));
        let is_named = named.iter().any(|pattern| fits(pattern, &path.to_string_lossy()));
        let name = relative(if path.starts_with(folder) { folder } else { parent }, path);
        let is_near =
            owner == Some(folder) || (owner.is_none() && path.starts_with(parent) && name.matches('/').count() <= 2);
        let is_backend = has_word(&name, &["backend", "backends"]);
        let values = (is_near || is_named).then(|| read_values(files, path))??;
        let is_state = is_backend && ["bucket", "key"].iter().any(|key| values.contains_key(*key));
        (!is_state).then(|| VarFile { path, environment: Environment::of(&name), is_named, values })
    };
    files.var_files.iter().filter_map(read).take(FILES_MAX).collect()
}

/// Whether a file is meant for Terraform, and isn't an example or a template of such a file.
fn is_usable(path: &Path) -> bool {
    let name = file_name(path);
    name.trim_end_matches(".json").ends_with(".tfvars") && !has_word(&name, &["example", "sample", "template", "dist"])
}

/// Whether Terraform reads a file of variables without being told to.
fn is_automatic(folder: &Path, path: &Path) -> bool {
    let name = file_name(path);
    let name = name.trim_end_matches(".json");
    folder_of(path) == folder && (name == "terraform.tfvars" || name.ends_with(".auto.tfvars"))
}

fn read_values(files: &Files, path: &Path) -> Option<Values> {
    let text = files.text(path)?;
    if file_name(path).contains(".json") {
        return files.or_note(path, serde_json::from_str(&text));
    }
    // A template of such a file needn't be valid, and its placeholders are unknown.
    let body = if is_usable(path) { parse(files, path, &text) } else { Node::read(&file_name(path), &text).ok() };
    let root = Root {
        files,
        modules: &Modules::new(),
        folder: folder_of(path),
        variables: &Map::new(),
        budget: Budget::default(),
    };
    Some(Scope::new(&root).arguments(&body?))
}

/// A value of the command line. A list or an object counts only if it is JSON.
fn typed(text: &str) -> Option<Value> {
    if text.starts_with(['[', '{']) { serde_json::from_str(text).ok() } else { Some(text.into()) }
}

fn is_string(variable: &Node) -> bool {
    variable.argument("type").is_none_or(|kind| kind.names() == ["string"])
}
