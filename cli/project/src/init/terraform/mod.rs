//! Finds root modules, their required variables, and the containers that they and their local modules define.

mod containers;
mod evaluate;
mod functions;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use hcl_edit::structure::{Block, Body};
use serde_json::{Map, Value};

use self::evaluate::{Evaluator, Scope};
use super::candidate::{Candidate, Kind, environment_rank};
use super::files::{Files, folder_of};
use super::inputs::{self, Input};
use super::{UNKNOWN, has_word};
use crate::project::{file_name, resolve};

/// The blocks of each folder's files.
type Modules = BTreeMap<PathBuf, Vec<Block>>;

/// The modules that no other module calls, and the wanted module in any case.
pub(super) fn find(files: &Files, wanted: Option<&Path>) -> Vec<Candidate> {
    let mut modules = Modules::new();
    for path in files.with_extension(&["tf", "tofu"]) {
        let blocks = parse(files, path).into_iter().flat_map(Body::into_blocks);
        modules.entry(folder_of(path).to_owned()).or_default().extend(blocks);
    }
    for path in files.with_extension(&["json"]).filter(|path| file_name(path).ends_with(".tf.json")) {
        modules.entry(folder_of(path).to_owned()).or_default();
    }
    let called: BTreeSet<PathBuf> = modules
        .iter()
        .flat_map(|(folder, blocks)| blocks.iter().filter_map(|block| local_source(folder, block)))
        .collect();
    let roots = modules.keys().filter(|folder| !called.contains(*folder) || wanted == Some(folder));
    roots.map(|folder| root_module(&Evaluator::new(files, &modules), folder)).collect()
}

fn parse(files: &Files, path: &Path) -> Option<Body> {
    let body = hcl_edit::parser::parse_body(&files.text(path)?);
    files.or_note(path, body.map_err(|error| format!("line {}: {}", error.location().line(), error.message())))
}

fn literal<'a>(block: &'a Block, attribute: &str) -> Option<&'a str> {
    block.body.get_attribute(attribute)?.value.as_str()
}

/// The folder of the module that a block calls, unless that module must be downloaded.
fn local_source(folder: &Path, block: &Block) -> Option<PathBuf> {
    let source = literal(block, "source").filter(|source| block.has_ident("module") && source.starts_with('.'))?;
    Some(resolve(folder, source))
}

fn root_module(evaluator: &Evaluator<'_>, folder: &Path) -> Candidate {
    let files = evaluator.files;
    let mut stack = Candidate::new(Kind::Terraform, folder);
    // A file in a subfolder belongs to the nearest module above it.
    let is_ours = |path: &Path| path.ancestors().find(|above| evaluator.modules.contains_key(*above)) == Some(folder);
    let var_files = files.paths.iter().filter(|path| file_name(path).contains(".tfvars") && is_ours(path));
    let (examples, var_files): (Vec<_>, Vec<_>) =
        var_files.partition(|path| has_word(&file_name(path), &["example", "sample", "template", "dist"]));
    let (mut automatic, optional): (Vec<_>, Vec<_>) =
        var_files.into_iter().partition(|path| is_automatic(folder, path));
    automatic.sort_by_key(|path| file_name(path).contains(".auto."));

    // Production's file is never chosen, because its values may lead the containers to production's systems.
    let ranked = optional.iter().filter_map(|path| {
        let name = super::files::relative(folder, path);
        Some((environment_rank(&name).filter(|_| !has_word(&name, &["backend", "prod", "production"]))?, *path))
    });
    stack.extra_file = ranked.min().map(|(_, path)| path.clone());
    let mut values: Map<String, Value> = automatic
        .into_iter()
        .chain(&stack.extra_file)
        .flat_map(|path| read_values(evaluator, path))
        .flatten()
        .collect();

    let example =
        examples.into_iter().min_by_key(|path| has_word(&file_name(path), &["prod", "production", "backend"]));
    let example = example.and_then(|path| Some((file_name(path), read_values(evaluator, path)?)));
    for block in evaluator.blocks(folder, "variable").filter(|block| !block.body.has_attribute("default")) {
        let Some(name) = block.labels.first().map(|label| label.as_str()).filter(|name| !values.contains_key(*name))
        else {
            continue;
        };
        let input = required_variable(name, block, example.as_ref());
        values.insert(name.to_owned(), input.value.clone().unwrap_or_else(|| UNKNOWN.into()));
        stack.inputs.push(input);
    }
    if stack.extra_file.is_none() && !optional.is_empty() && stack.inputs.iter().any(|input| input.value.is_none()) {
        let names = super::proposal::listed(optional.iter().map(|path| files.relative(path)));
        stack
            .warnings
            .push(format!("In place of `variables`, `var_files` can name a file that isn't for production: {names}"));
    }
    containers::collect(evaluator, &Scope::root(folder, &values), &mut stack);
    stack
}

/// Whether Terraform reads a file of variables without being told to.
fn is_automatic(folder: &Path, path: &Path) -> bool {
    let name = file_name(path);
    let name = name.trim_end_matches(".json");
    folder_of(path) == folder && (name == "terraform.tfvars" || name.ends_with(".auto.tfvars"))
}

fn read_values(evaluator: &Evaluator<'_>, path: &Path) -> Option<Map<String, Value>> {
    let files = evaluator.files;
    if file_name(path).contains(".json") {
        return files.or_note(path, serde_json::from_str(&files.text(path)?));
    }
    Some(evaluator.attributes(&parse(files, path)?, &Scope::root(folder_of(path), &Map::new())))
}

fn required_variable(name: &str, block: &Block, example: Option<&(String, Map<String, Value>)>) -> Input {
    if let Some((file, values)) = example
        && let Some(value) = values.get(name).filter(|value| !is_placeholder(value))
    {
        return Input { name: name.to_owned(), value: Some(value.clone()), comment: format!("from {file}") };
    }
    let is_string = block
        .body
        .get_attribute("type")
        .is_none_or(|kind| kind.value.as_variable().is_some_and(|name| name.as_str() == "string"));
    Input::guessed(name, inputs::make_up(name).filter(|_| is_string), literal(block, "description"))
}

fn is_placeholder(value: &Value) -> bool {
    let text = value.to_string().to_lowercase();
    value.is_null()
        || ["\"\"", "<", UNKNOWN, "...", "xxx", "your", "change", "replace"].iter().any(|mark| text.contains(mark))
}
