//! Removes a cluster's data. `--data-dir` may name a folder that has other files too, so only the entries that `up` creates are removed.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_controller::config::KEY_HAS_BACKUPS;
use drydock_node_agent::functions::certificates::ROOT_FILE;

use super::children::{EDGE, EFS, SECRETS_KEY};
use super::layout::{FLEET, LAYOUT_FILE, LOCK_FILE};
use super::{detached, machines, upgrade};

/// Removes everything but the files that mark the folder as a cluster's, so that an interrupted removal can be repeated.
pub(super) fn remove_data(folder: &Path) -> Result<(), Failure> {
    if !folder.join(LOCK_FILE).is_file() || !folder.join(LAYOUT_FILE).is_file() {
        return Ok(());
    }
    // `efs` is also a common name for a Terraform module.
    let file_systems = folder.join(EFS);
    if file_systems.is_dir() && !file_systems.is_symlink() {
        entries(&file_systems)?.iter().filter(|path| is_of_file_systems(path)).try_for_each(|path| remove(path))?;
    }
    let mut paths = entries(folder)?;
    paths.retain(|path| is_data(folder, path));
    // A process's folder sorts before the configuration file by which it is recognized.
    paths.sort();
    paths.extend(entries(&folder.join("logs"))?.into_iter().filter(|path| is_log(path)));
    paths.iter().try_for_each(|path| remove(path))
}

/// Finishes [`remove_data`], and returns whether the folder itself could be removed.
pub(super) fn remove_folder(folder: &Path) -> Result<bool, Failure> {
    let log = detached::log_path(folder);
    for path in [log.with_extension("log.1"), log, folder.join(LAYOUT_FILE), folder.join(LOCK_FILE)] {
        remove(&path)?;
    }
    Ok(std::fs::remove_dir(folder.join("logs")).and_then(|()| std::fs::remove_dir(folder)).is_ok())
}

/// Whether the key for secrets stays, because it may be the only one that restores a backup.
pub(super) fn keeps_key(folder: &Path) -> bool {
    let key = folder.join(SECRETS_KEY);
    key.exists() && key.with_added_extension(KEY_HAS_BACKUPS).exists()
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let listing = std::fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    listing.map_err(Failure::system(format!("can't read {}", folder.display())))
}

/// A file's name before and after its first dot.
fn split_name(path: &Path) -> Option<(&str, &str)> {
    let name = path.file_name()?.to_str()?;
    Some(name.split_once('.').unwrap_or((name, "")))
}

fn is_numbered(name: &str, prefix: &str) -> bool {
    name.strip_prefix(prefix).is_some_and(|number| number.parse::<u32>().is_ok())
}

fn is_process(name: &str) -> bool {
    matches!(name, EDGE | FLEET)
        || is_numbered(name, "controller-")
        || is_numbered(name, "agent-")
        || machines::is_id(name)
}

fn is_data(folder: &Path, path: &Path) -> bool {
    match split_name(path) {
        Some((EFS, "")) => path.is_symlink() || path.read_dir().is_ok_and(|mut rest| rest.next().is_none()),
        Some(("https", "")) => path.join(ROOT_FILE).exists(),
        Some((name, "" | "new")) if is_numbered(name, upgrade::COPY_PREFIX) => true,
        Some((name, suffix)) if is_process(name) => {
            let has_known_suffix = matches!(suffix, "" | "json" | "new") || is_numbered(suffix, "lost-");
            has_known_suffix && folder.join(format!("{name}.json")).exists()
        }
        _ => path.ends_with(upgrade::SCHEMA_FILE) || (path.ends_with(SECRETS_KEY) && !keeps_key(folder)),
    }
}

fn is_of_file_systems(path: &Path) -> bool {
    match split_name(path) {
        Some((name, "")) => name.starts_with("fs-"),
        Some(("", name)) => matches!(name, "drydock" | "adoption"),
        _ => false,
    }
}

fn is_log(path: &Path) -> bool {
    matches!(split_name(path), Some((name, "log" | "log.1")) if is_process(name))
}

/// Removes a link without following it.
fn remove(path: &Path) -> Result<(), Failure> {
    let removal = path.symlink_metadata().and_then(|metadata| {
        if metadata.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) }
    });
    match removal {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result.map_err(Failure::system(format!("can't remove {}", path.display()))),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    fn create(folder: &Path, names: &[&str]) {
        for path in names.iter().map(|name| folder.join(name)) {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
    }

    #[test]
    fn a_module_named_efs_survives() {
        let folder = tempfile::tempdir().unwrap();
        create(folder.path(), &[LOCK_FILE, LAYOUT_FILE, "logs/up.log", "efs/main.tf", "efs/fs-1/a", "efs/.drydock/id"]);
        remove_data(folder.path()).unwrap();
        assert_eq!(entries(&folder.path().join(EFS)).unwrap(), [folder.path().join("efs/main.tf")]);
    }

    #[test]
    fn the_key_of_a_backup_survives() {
        let folder = tempfile::tempdir().unwrap();
        create(folder.path(), &[LOCK_FILE, LAYOUT_FILE, "logs/up.log", SECRETS_KEY, "secrets.key.has-backups"]);
        remove_data(folder.path()).unwrap();
        assert!(!remove_folder(folder.path()).unwrap() && folder.path().join(SECRETS_KEY).exists());
    }

    #[test]
    fn only_a_clusters_own_entries_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let data = ["agent-1/a", "agent-1.json", "agent-1.lost-2/a", "secrets.key", "logs/agent-1.log.1"];
        let others = ["src/a", "fleet/a", "https/a", "agent-1.txt", "agent-x.json", "logs/app.log"];
        create(folder, &data);
        create(folder, &others);
        std::os::unix::fs::symlink(folder.join("src"), folder.join(EFS)).unwrap();
        let existing = |names: &[&str]| names.iter().filter(|name| folder.join(name).exists()).count();
        remove_data(folder).unwrap();
        assert_eq!(existing(&data), data.len(), "the folder isn't a cluster's");

        create(folder, &[LOCK_FILE, LAYOUT_FILE]);
        remove_data(folder).unwrap();
        assert!(!remove_folder(folder).unwrap());
        assert_eq!(existing(&data) + existing(&[LOCK_FILE, LAYOUT_FILE, EFS]), 0);
        assert_eq!(existing(&others), others.len());
    }
}
