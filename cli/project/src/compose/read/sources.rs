//! The files that Compose reads for a project, which its output doesn't name. A file that is missed here isn't watched,
//! gets none of the user's variables by naming them, and doesn't have its secrets masked.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_yaml::Options;
use serde_json::Value;

use crate::compose::Source;
use crate::project::{env_file, user_shell};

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
    let mut variables = BTreeMap::new();
    define(&files, &mut variables);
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
        for include in document["include"].as_array().into_iter().flatten() {
            let included = paths(include, folder, &mut variables);
            let mut folders = paths(&include["project_directory"], folder, &mut variables);
            folders.extend(included.first().and_then(|file| file.parent()).map(Path::to_owned));
            let mut own = paths(&include["env_file"], folder, &mut variables);
            own.extend(folders.first().map(|folder| folder.join(".env")));
            // The including project's values win.
            let mut defined = BTreeMap::new();
            define(&own, &mut defined);
            variables = defined.into_iter().chain(variables).collect();
            files.extend(own);
            unread.extend(included);
        }
        for service in document["services"].as_object().into_iter().flat_map(|services| services.values()) {
            unread.extend(paths(&service["extends"]["file"], folder, &mut variables));
            files.extend(paths(&service["env_file"], folder, &mut variables));
            files.extend(paths(&service["label_file"], folder, &mut variables));
        }
    }
    files.into_iter().collect()
}

fn define<'a>(files: impl IntoIterator<Item = &'a PathBuf>, variables: &mut BTreeMap<String, String>) {
    for file in files.into_iter().filter(|file| file.is_file()) {
        // Compose itself reports a mistake.
        drop(env_file::read(file, variables, &user_shell));
    }
}

fn document_in(file: &Path) -> Option<Value> {
    // A pipe can be read only once, and a device has no end.
    let bytes = std::fs::read(Some(file).filter(|file| file.is_file())?).ok()?;
    drydock_yaml::read(&drydock_model::text_file::decode(&bytes).ok()?, Options::default()).ok()
}

/// Reads a path, an object with a `path`, or a list of these.
fn paths(value: &Value, folder: &Path, variables: &mut BTreeMap<String, String>) -> Vec<PathBuf> {
    match value {
        Value::String(name) => {
            let path = folder.join(env_file::substitute(name, variables, &user_shell).as_ref().unwrap_or(name));
            vec![path.canonicalize().unwrap_or(path)]
        }
        Value::Array(items) => items.iter().flat_map(|item| paths(item, folder, variables)).collect(),
        Value::Object(_) => paths(&value["path"], folder, variables),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_included_projects_and_those_with_variables_in_their_names_are_found() {
        let guard = tempfile::tempdir().unwrap();
        let top = guard.path().canonicalize().unwrap();
        std::fs::create_dir(top.join("api")).unwrap();
        let main = "include: [api/compose.yaml, {path: other.yaml, env_file: other.env}]\n\
                    services: {web: {env_file: ['.env.${SHOP_STAGE}', '${SHOP_UNSET:-base}.env']}}";
        for (name, text) in [("compose.yaml", main), (".env", "SHOP_STAGE=test"), ("api/compose.yaml", "services: {}")]
        {
            std::fs::write(top.join(name), text).unwrap();
        }
        let found = all(&Source { folder: top.clone(), ..Source::default() }, &top);
        for name in ["api/.env", "other.env", ".env.test", "base.env"] {
            assert!(found.contains(&top.join(name)), "{name}: {found:?}");
        }
    }
}
