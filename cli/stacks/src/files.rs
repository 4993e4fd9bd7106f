//! Reads and writes the files of the state folder, with errors that name them.

use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Component, Path, PathBuf};

use crate::templates::source::{read, wrong};
use drydock_client::failure::Failure;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The failure "can't VERB PATH".
pub(super) fn cannot(verb: &str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    move |source| Failure::System { doing: format!("can't {verb} {}", path.display()), source }
}

pub(super) fn create_folder(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(cannot("create", path))
}

/// The paths in a folder, sorted.
pub(super) fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Replaces a file in one step. A link is replaced too, and its target stays as it is.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let folder = path.with_file_name("");
    create_folder(&folder)?;
    let mut file = tempfile::NamedTempFile::new_in(&folder).map_err(cannot("write", path))?;
    file.write_all(text.as_bytes()).map_err(cannot("write", path))?;
    file.persist(path).map(drop).map_err(|failure| cannot("write", path)(failure.error))
}

/// Removes a file, a link or a folder, if it exists.
pub(super) fn remove(path: &Path) -> Result<(), Failure> {
    let result = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(()),
        result => result.map_err(cannot("remove", path)),
    }
}

/// The text of a user's file, if it exists.
pub(super) fn read_optional(path: &Path) -> Result<Option<String>, Failure> {
    path.exists().then(|| read(path)).transpose()
}

/// A missing or empty file gives the default.
pub(super) fn read_json<T: DeserializeOwned + Default>(path: &Path) -> Result<T, Failure> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        result => result.map_err(cannot("read", path))?,
    };
    let text = drydock_model::text_file::decode(&bytes).map_err(|error| wrong(path, error))?;
    if text.is_empty() {
        return Ok(T::default());
    }
    serde_json::from_str(&text).map_err(|error| wrong(path, error))
}

pub(super) fn write_json(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    write(path, &serde_json::to_string(value).map_err(|error| wrong(path, error))?)
}

/// A digest for noticing changes. It may differ between releases.
pub(super) fn digest(value: &impl std::fmt::Debug) -> String {
    drydock_cloudformation::Artifact::key_for(format!("{value:?}").as_bytes())
}

/// An absolute path without `.` and `..`. It needn't exist.
pub(super) fn normalized(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            result.pop();
        } else {
            result.push(component);
        }
    }
    result
}

pub(super) fn name(path: &Path) -> std::borrow::Cow<'_, str> {
    path.file_name().unwrap_or(path.as_os_str()).to_string_lossy()
}

pub(super) fn has_ending(path: &Path, endings: &[&str]) -> bool {
    endings.iter().any(|ending| name(path).ends_with(ending))
}

/// Whether this is an editor's backup, lock or swap file.
pub(super) fn is_editors_file(path: &Path) -> bool {
    name(path).starts_with(".#") || has_ending(path, &["~", "#", ".swp", ".swx"])
}

/// A temporary folder with these files, and its real path.
#[cfg(test)]
pub(super) fn tree(files: &[(&str, &str)]) -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().canonicalize().unwrap();
    for (name, text) in files {
        write(&path.join(name), text).unwrap();
    }
    (folder, path)
}
