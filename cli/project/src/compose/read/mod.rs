//! Reads a project with Compose's `config` command, which merges files, applies profiles and substitutes variables.

mod program;
mod secrets;
mod short_forms;
mod sources;

use std::io::Read as _;
use std::path::Path;

use drydock_client::failure::Failure;
use drydock_client::output::secrets::learn;
use serde::Deserialize as _;
use serde_json::Value;

use self::program::Compose;
use super::Source;
use super::convert::Target;
use super::model::{FileSource, Project, Service};

/// Characters of a project's name. A longer name is shortened.
const NAME_LENGTH_MAX: usize = 40;
/// Bytes of a config that a template includes. A larger config is named instead, because a task definition has only 64 KiB.
const CONFIG_BYTES_MAX: u64 = 32 * 1_024;

pub(super) fn project(source: &Source, target: Target) -> Result<Project, Failure> {
    let folder = sources::project_folder(source);
    let files = sources::all(source, &folder);
    let shell = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    learn(secrets::of(&files, &shell.collect()));
    let compose = Compose::find(source, &folder)?;
    let (mut document, warnings) = compose.config()?;
    if compose.is_legacy {
        complete_legacy(&mut document, &compose, source, &folder)?;
    }
    let mut project = parse(document)?;
    project.name = stack_name(source.name.as_ref().unwrap_or(&project.name));
    project.warnings = warnings;
    match target {
        Target::Aws => {
            for config in project.configs.values_mut() {
                let Some(file) = &config.file else { continue };
                config.content = small_text(file).map_err(Failure::system(format!("can't read {}", file.display())))?;
            }
        }
        Target::Local => {
            let definitions = project.secrets.values_mut().chain(project.configs.values_mut());
            for definition in definitions {
                let Some(variable) = &definition.environment else { continue };
                definition.content = compose.variables(&[variable])?.remove(variable);
            }
            // A finding can quote a container's log. The plan reports a file that is missing.
            let text_of =
                |secret: &FileSource| secret.content.clone().or_else(|| small_text(secret.file.as_ref()?).ok()?);
            learn(secrets::unpublished(&files, project.secrets.values().filter_map(text_of)));
            project.sources = files;
            project.folder = folder.clone();
        }
    }
    Ok(project)
}

/// Reads the output of any version of Compose.
pub(super) fn parse(document: Value) -> Result<Project, Failure> {
    let mut document = unescape(document);
    for (name, service) in document.get_mut("services").and_then(Value::as_object_mut).into_iter().flatten() {
        let complaint = |cause: String| Failure::Usage(format!("can't read the service {name}: {cause}"));
        short_forms::expand(service).map_err(complaint)?;
        // An error about the whole project wouldn't name the service.
        Service::deserialize(&*service).map_err(|error| complaint(error.to_string()))?;
    }
    Project::deserialize(&document).map_err(|error| Failure::Usage(format!("can't read the Compose project: {error}")))
}

/// Compose prints each `$` twice, so that its output is a Compose file again.
fn unescape(value: Value) -> Value {
    match value {
        Value::String(text) => text.replace("$$", "$").into(),
        Value::Array(items) => items.into_iter().map(unescape).collect(),
        Value::Object(entries) => {
            entries.into_iter().map(|(key, value)| (key.replace("$$", "$"), unescape(value))).collect()
        }
        scalar => scalar,
    }
}

/// Compose 1 prints no name, and the services of all profiles.
fn complete_legacy(document: &mut Value, compose: &Compose<'_>, source: &Source, folder: &Path) -> Result<(), Failure> {
    let mut variables = compose.variables(&["COMPOSE_PROJECT_NAME", "COMPOSE_PROFILES"])?;
    let folder_name = folder.file_name().map(|name| name.to_string_lossy().into_owned());
    if let Some(name) = variables.remove("COMPOSE_PROJECT_NAME").or(folder_name) {
        // Later versions drop these characters, and an upgrade of Compose must not rename the stack.
        document["name"] =
            name.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"-_".contains(letter), "").into();
    }
    let active: Vec<&str> = match variables.get("COMPOSE_PROFILES") {
        Some(list) if source.profiles.is_empty() => list.split(',').map(str::trim).collect(),
        _ => source.profiles.iter().map(String::as_str).collect(),
    };
    let is_active = |profile: &Value| active.iter().any(|name| *name == "*" || profile == name);
    if let Some(services) = document["services"].as_object_mut() {
        services.retain(|_, service| {
            service["profiles"].as_array().is_none_or(|list| list.is_empty() || list.iter().any(is_active))
        });
    }
    Ok(())
}

/// A name that suits a stack and a DNS label.
pub(super) fn stack_name(project_name: &str) -> String {
    let mut words: Vec<&str> =
        project_name.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    if words.first().is_none_or(|word| word.starts_with(|letter: char| letter.is_ascii_digit())) {
        words.insert(0, "app");
    }
    let mut name = words.join("-").to_ascii_lowercase();
    name.truncate(NAME_LENGTH_MAX);
    name.trim_end_matches('-').to_owned()
}

/// `None` for a folder, and for a file that is too large or isn't text.
fn small_text(path: &Path) -> std::io::Result<Option<String>> {
    let metadata = path.metadata()?;
    if !metadata.is_file() || metadata.len() > CONFIG_BYTES_MAX {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(CONFIG_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8(bytes).ok().filter(|text| !text.contains('\0')))
}
