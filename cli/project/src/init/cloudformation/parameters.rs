//! Chooses a template's file of parameters, and the values that its deployments give.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use drydock_client::parameter_files;
use drydock_kit::resources::entries;
use serde_json::Value;

use crate::init::candidate::Candidate;
use crate::init::deployments::Deployment;
use crate::init::environment::Environment;
use crate::init::files::{Files, folder_of, relative};
use crate::init::inputs::Input;
use crate::init::{Search, has_word};
use crate::names::{fits, is_region};
use crate::project::{file_name, resolve};

/// The files that are tried as files of parameters. Further files, which lie deeper, aren't looked at.
const FILES_MAX: usize = 1_000;
const WORDS: [&str; 8] =
    ["param", "params", "parameter", "parameters", "config", "configuration", "samconfig", "overrides"];

type Values = BTreeMap<String, String>;

/// A file of parameters, or an environment of SAM's configuration.
pub(super) struct ParameterSet {
    path: PathBuf,
    values: Values,
    /// The name of SAM's environment, unless it is the default, which a project file can name.
    section: Option<String>,
    region: Option<String>,
    /// The template that it names.
    template: Option<PathBuf>,
}

pub(super) fn find(files: &Files, is_template: impl Fn(&Path) -> bool) -> Vec<ParameterSet> {
    let is_likely = |path: &&PathBuf| {
        let name = files.relative(path);
        !is_template(path) && (has_word(&name, &WORDS) || Environment::of(&file_name(path)) != Environment::Unnamed)
    };
    let paths =
        files.with_extension(&["json", "yaml", "yml", "toml", "properties", "params", "ini", "txt", "env", "conf"]);
    let mut sets = Vec::new();
    for path in paths.filter(is_likely).take(FILES_MAX).filter(|path| files.contains(path)) {
        let set = |values| ParameterSet { path: path.clone(), values, section: None, region: None, template: None };
        if !file_name(path).starts_with("samconfig") {
            let values = parameter_files::read(path);
            // Most of the other files are something else, so their errors aren't reported.
            let is_named_so = has_word(&file_name(path), &["param", "params", "parameter", "parameters"]);
            sets.extend(if is_named_so { files.or_unused(path, values) } else { values.ok() }.map(set));
            continue;
        }
        for (name, environment) in files.or_unused(path, parameter_files::sam_environments(path)).unwrap_or_default() {
            let setting = |name: &str| environment.settings.get(name);
            sets.push(ParameterSet {
                section: Some(name).filter(|name| name != "default"),
                region: setting("region").filter(|region| is_region(region)).cloned(),
                template: setting("template_file").or(setting("template")).map(|file| resolve(folder_of(path), file)),
                ..set(environment.parameters.clone())
            });
        }
    }
    sets
}

/// Fills in the stack's file and inputs, and returns the values of its parameters.
pub(super) fn choose(
    search: &Search<'_>,
    sets: &[ParameterSet],
    deployments: &[&Deployment],
    template: &Value,
    stack: &mut Candidate,
) -> Values {
    let (files, declared) = (search.files, &template["Parameters"]);
    let mut values = Values::new();
    if let Some((environment, set)) = best(search, sets, deployments, declared, stack) {
        (stack.environment, stack.region) = (stack.environment.or(environment), set.region.clone());
        let is_filled = |value: &String| !["${", "<", "{{", "#{"].iter().any(|mark| value.contains(mark));
        let known = set.values.iter().filter(|(name, _)| declared.get(name).is_some());
        values.extend(
            known.clone().filter(|(_, value)| is_filled(value)).map(|(name, value)| (name.clone(), value.clone())),
        );
        if set.section.is_none() && known.count() == values.len() {
            stack.extra_files.push(set.path.clone());
        } else {
            stack.inputs.extend(
                values.iter().map(|(name, value)| Input::from_file(name, value.as_str(), &files.relative(&set.path))),
            );
        }
    }
    let environment = stack.environment;
    let is_suitable = |one: &&&Deployment| one.environment.fits(environment) && search.allows(one.environment);
    let deployment =
        deployments.iter().filter(is_suitable).find(|one| one.inputs.keys().any(|name| declared.get(name).is_some()));
    for (name, parameter) in entries(declared) {
        if values.contains_key(name) {
            continue;
        }
        let mut input =
            deployment.and_then(|one| Some(Input::from_file(name, one.inputs.get(name)?.as_str(), &one.file)));
        if parameter.get("Default").is_none() {
            let is_free = parameter["Type"] == "String"
                && ["AllowedPattern", "AllowedValues", "MinLength", "MaxLength"]
                    .iter()
                    .all(|rule| parameter.get(rule).is_none());
            input = input.or_else(|| Input::image(name).filter(|_| search.names_images && is_free));
            stack.open_inputs += u32::from(input.is_none());
        }
        values.extend(input.iter().filter_map(|input| Some((name.clone(), input.value.as_str()?.to_owned()))));
        stack.inputs.extend(input);
    }
    values
}

fn best<'a>(
    search: &Search<'_>,
    sets: &'a [ParameterSet],
    deployments: &[&Deployment],
    declared: &Value,
    stack: &Candidate,
) -> Option<(Environment, &'a ParameterSet)> {
    let folder = folder_of(&stack.path);
    let named: Vec<String> =
        deployments.iter().flat_map(|one| one.paths(&["overrides", "parameters", "file"], Some(folder))).collect();
    let rank = |set: &'a ParameterSet| {
        let way = relative(folder, &set.path);
        let environment = Environment::of(&format!("{way} {}", set.section.as_deref().unwrap_or_default()));
        let is_named = set.template.as_ref() == Some(&stack.path)
            || named.iter().any(|pattern| fits(pattern, &set.path.to_string_lossy()));
        let known = set.values.keys().filter(|name| declared.get(name).is_some()).count();
        let steps_up = way.matches("../").count();
        let belongs = known > 0 && (is_named || (steps_up <= 2 && 2 * known > set.values.len()));
        let is_suitable = environment.fits(stack.environment) && search.allows(environment);
        // A file that sets few parameters of this template is probably another template's.
        let share = 2 * known / entries(declared).count().max(1);
        (belongs && is_suitable).then_some(((share == 0, environment, !is_named, Reverse(known), steps_up), set))
    };
    sets.iter().filter_map(rank).min_by_key(|(rank, _)| *rank).map(|((_, environment, ..), set)| (environment, set))
}
