//! The files that Compose reads for a project, which its output doesn't name. A file that is missed here isn't watched,
//! and gets none of the user's variables by naming them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use drydock_yaml::Options;
use serde_json::Value;

use crate::compose::Source;

/// Files of a project that are watched. Further files aren't.
const FILES_MAX: usize = 256;

/// The folder that has the first Compose file, and `.env`.
pub(super) fn project_folder(source: &Source) -> PathBuf {
    let first_file = match source.files.first() {
        Some(file) => Some(source.folder.join(file)),
        None => source.folder.ancestors().flat_map(default_files).find(|file| file.is_file()),
    };
    let folder = first_file.and_then(|file| file.parent()?.canonicalize().ok());
    folder.unwrap_or_else(|| source.folder.clone())
}

fn default_files(folder: &Path) -> Vec<PathBuf> {
    let stems = ["compose", "docker-compose", "compose.override", "docker-compose.override"];
    stems.iter().flat_map(|stem| ["yaml", "yml"].map(|ending| folder.join(format!("{stem}.{ending}")))).collect()
}

/// The Compose files, the files that they include or extend, and the files with variables.
pub(super) fn all(source: &Source, project_folder: &Path) -> Vec<PathBuf> {
    let mut files: BTreeSet<PathBuf> = source.env_files.iter().map(|file| source.folder.join(file)).collect();
    files.insert(project_folder.join(".env"));
    let mut unread: Vec<PathBuf> = source.files.iter().map(|file| source.folder.join(file)).collect();
    if unread.is_empty() {
        unread = default_files(project_folder);
    }
    while let Some(file) = unread.pop().filter(|_| files.len() < FILES_MAX) {
        if !files.insert(file.clone()) {
            continue;
        }
        let Some(document) = document_in(&file) else { continue };
        let folder = file.parent().unwrap_or(project_folder);
        unread.extend(paths(&document["include"], folder));
        for service in document["services"].as_object().into_iter().flat_map(|services| services.values()) {
            unread.extend(paths(&service["extends"]["file"], folder));
            files.extend(paths(&service["env_file"], folder));
            files.extend(paths(&service["label_file"], folder));
        }
    }
    files.into_iter().collect()
}

fn document_in(file: &Path) -> Option<Value> {
    // A pipe can be read only once, and a device has no end.
    let bytes = std::fs::read(Some(file).filter(|file| file.is_file())?).ok()?;
    drydock_yaml::read(&drydock_model::text_file::decode(&bytes).ok()?, Options::default()).ok()
}

/// Reads a path, an object with a `path`, or a list of these.
fn paths(value: &Value, folder: &Path) -> Vec<PathBuf> {
    match value {
        Value::String(name) => {
            let path = folder.join(name);
            vec![path.canonicalize().unwrap_or(path)]
        }
        Value::Array(items) => items.iter().flat_map(|item| paths(item, folder)).collect(),
        Value::Object(_) => paths(&value["path"], folder),
        _ => Vec::new(),
    }
}
