//! Finds a project's `drydock.yaml`, and reads it into a [`Plan`]. It changes no file.

pub(crate) mod env_file;
mod images;
mod reader;
mod services;
mod shape;
mod short_forms;
mod stacks;
#[cfg(test)]
pub(super) mod tests;

use std::path::{Component, Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::load::request::{from_tree, read_text};

use super::plan::Plan;
use crate::compose;

/// The names of a project file. The first is the usual name, and wins.
pub const FILE_NAMES: [&str; 2] = ["drydock.yaml", "drydock.yml"];
/// The files that Compose looks for, in its order.
pub const COMPOSE_FILE_NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// Characters of a project's name. A folder's longer name is cut, and a longer `name` is refused.
const NAME_CHARS_MAX: usize = 40;

/// Looks up a variable of the user's shell.
pub(crate) type Shell<'a> = &'a dyn Fn(&str) -> Option<String>;

/// What a project is read for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Run,
    /// Only the stacks count, so the files of builds and containers needn't exist.
    Check,
}

/// Reads a project file, a Compose file, or the project that a folder belongs to. The default is the current folder.
///
/// # Errors
/// There is no project, or its files are wrong.
pub fn read(file: Option<&Path>) -> Result<Plan, Failure> {
    let path = file.unwrap_or(Path::new("."));
    if !path.is_dir() {
        return read_file(path);
    }
    let folder = real_folder(path)?;
    if let Some(file) = folder.ancestors().find_map(|folder| first_file(folder, &FILE_NAMES)) {
        return read_file(&file);
    }
    if first_file(&folder, &COMPOSE_FILE_NAMES).is_none() {
        return Err(Failure::Usage(format!(
            "there is no drydock.yaml in {} or above it; run `drydock init` in the project's folder to create one",
            folder.display()
        )));
    }
    let mut plan = read_compose(&folder, Vec::new())?;
    plan.sources.extend(FILE_NAMES.map(|name| folder.join(name)));
    Ok(plan)
}

/// The key `like_aws` of a folder's project file, without reading the stack's files.
///
/// # Errors
/// The project file is wrong.
pub fn like_aws(folder: &Path) -> Result<Option<bool>, Failure> {
    let Some(file) = first_file(folder, &FILE_NAMES) else { return Ok(None) };
    let (name, text) = read_text(&file)?;
    let loaded = from_tree::<shape::Project>(&name, &text, |text, _| short_forms::parse(text, &user_shell))?;
    Ok(loaded.request.like_aws())
}

fn read_file(path: &Path) -> Result<Plan, Failure> {
    let Some(file_name) = path.file_name().filter(|_| path.is_file()) else {
        return Err(Failure::Usage(format!("there is no file {}", path.display())));
    };
    // A link belongs to the project that it is in, so only the folder is resolved.
    let folder = real_folder(&path.with_file_name("."))?;
    let file = folder.join(file_name);
    if is_compose_file(&file) {
        return read_compose(&folder, vec![file]);
    }
    let (name, text) = read_text(path)?;
    if !self::file_name(path).contains("drydock") && has_compose_services(&text) {
        return read_compose(&folder, vec![file]);
    }
    let mut plan = from_text(&name, &text, &folder, &user_shell, Purpose::Run)?;
    plan.sources.insert(0, file);
    Ok(plan)
}

pub(super) fn user_shell(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|_| drydock_client::programs::is_visible(name))
}

pub(super) fn from_text(
    name: &str,
    text: &str,
    folder: &Path,
    shell: Shell<'_>,
    purpose: Purpose,
) -> Result<Plan, Failure> {
    let loaded = from_tree(name, text, |text, _| short_forms::parse(text, shell))?;
    reader::Reader { folder, source: &loaded.source, shell, purpose }.plan(loaded.request)
}

fn read_compose(folder: &Path, files: Vec<PathBuf>) -> Result<Plan, Failure> {
    let folder = folder.to_owned();
    compose::plan(&compose::Source { folder, files, profiles: Vec::new(), env_files: Vec::new(), name: None })
}

pub(super) fn is_compose_file(path: &Path) -> bool {
    let name = file_name(path);
    name.contains("compose") && !name.contains("drydock") && (name.ends_with(".yaml") || name.ends_with(".yml"))
}

/// Both kinds of file have `services`, but only a project file names a stack.
pub(super) fn has_compose_services(text: &str) -> bool {
    has_key(text, &["services"]) && !names_stack(text)
}

pub(super) fn names_stack(text: &str) -> bool {
    has_key(text, &["terraform", "terragrunt", "cloudformation", "cdk", "ecs", "compose", "stacks"])
}

fn has_key(text: &str, keys: &[&str]) -> bool {
    text.lines().filter_map(|line| line.split_once(':')).any(|(key, _)| keys.contains(&key))
}

/// The first of the names that is a file in the folder.
pub fn first_file(folder: &Path, names: &[&str]) -> Option<PathBuf> {
    names.iter().map(|name| folder.join(name)).find(|path| path.is_file())
}

pub(super) fn real_folder(path: &Path) -> Result<PathBuf, Failure> {
    path.canonicalize().map_err(|error| Failure::Usage(format!("can't open {}: {error}", path.display())))
}

/// The last part of a path, which is empty for the root.
pub(super) fn file_name(path: &Path) -> String {
    path.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}

/// An absolute path without `.` and `..`, so that it can be compared with the paths of changed files.
pub(super) fn resolve(folder: &Path, path: impl AsRef<Path>) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in folder.join(path).components() {
        if component == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(component);
        }
    }
    resolved
}

/// The valid project name that is closest to a text.
pub(super) fn valid_name(text: &str) -> String {
    let hyphenated = text.to_ascii_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let mut name = hyphenated.trim_start_matches('-').to_owned();
    if !name.starts_with(char::is_alphabetic) {
        name.insert_str(0, "app-");
    }
    name.truncate(NAME_CHARS_MAX);
    name.trim_end_matches('-').to_owned()
}

/// Whether a text can name images, services or containers. An empty pattern would match all of them.
pub(super) fn is_pattern(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./:@*?".contains(letter))
}
