//! Finds the files that a buildspec names as its artifacts, and uploads them.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use drydock_model::builds::Order;
use drydock_model::zip::{self, UNPACKED_BYTES_MAX};
use regex::RegexSet;

use super::aws::Cloud;
use super::buildspec::Artifacts;

/// Patterns with `*`, `?` and `**`. A pattern that matches a folder also matches its files.
fn matcher(patterns: &[String]) -> Result<RegexSet, String> {
    let expression = |pattern: &String| {
        let escaped = regex::escape(pattern.trim_start_matches("./").trim_end_matches('/'));
        let wildcards = [(r"\*\*/", "(.*/)?"), (r"\*\*", ".*"), (r"\*", "[^/]*"), (r"\?", "[^/]")];
        format!(
            "(?s)^{}(/.*)?$",
            wildcards.iter().fold(escaped, |text, (wildcard, meaning)| text.replace(wildcard, meaning))
        )
    };
    RegexSet::new(patterns.iter().map(expression))
        .map_err(|error| format!("The artifacts' patterns are not valid: {error}"))
}

/// The files below a folder, by their relative paths. Links to folders aren't followed.
fn walk(folder: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let (mut folders, mut files) = (vec![(String::new(), folder.to_owned())], Vec::new());
    while let Some((prefix, folder)) = folders.pop() {
        for entry in std::fs::read_dir(folder)? {
            let entry = entry?;
            let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
            if entry.file_type()?.is_dir() {
                folders.push((name + "/", entry.path()));
            } else if entry.path().is_file() {
                files.push((name, entry.path()));
            }
        }
    }
    Ok(files)
}

pub(super) async fn upload(cloud: &impl Cloud, order: &Order, wanted: &Artifacts, source: &Path) -> Result<(), String> {
    let (included, excluded) = (matcher(wanted.files.all())?, matcher(wanted.exclude_paths.all())?);
    let base = source.join(&wanted.base_directory);
    let found = walk(&base).map_err(|error| format!("The folder {} can't be read: {error}", base.display()))?;
    let (mut files, mut total) = (BTreeMap::new(), 0);
    for (name, path) in found.into_iter().filter(|(name, _)| included.is_match(name) && !excluded.is_match(name)) {
        let unreadable = |error: io::Error| format!("The artifact {name} can't be read: {error}");
        let metadata = path.metadata().map_err(unreadable)?;
        total += metadata.len();
        if total > UNPACKED_BYTES_MAX {
            return Err(format!("The artifacts have more than {UNPACKED_BYTES_MAX} bytes."));
        }
        let is_flat = ["yes", "true"].contains(&&*wanted.discard_paths.to_lowercase());
        let key = name.rsplit('/').next().filter(|_| is_flat).unwrap_or(&name).to_owned();
        files.insert(key, (metadata.mode(), std::fs::read(&path).map_err(unreadable)?));
    }
    if files.is_empty() {
        return Err("No file matches the artifacts' patterns.".to_owned());
    }
    if order.is_zipped {
        let entries: Vec<_> = files.iter().map(|(name, (mode, bytes))| (&**name, *mode, &**bytes)).collect();
        return cloud.put_object(&order.artifacts, &zip::write(&entries).map_err(|error| error.to_string())?).await;
    }
    for (name, (_, bytes)) in &files {
        cloud.put_object(&format!("{}/{name}", order.artifacts), bytes).await?;
    }
    Ok(())
}
