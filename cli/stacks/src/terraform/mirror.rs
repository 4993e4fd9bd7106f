//! The copy of the project in which Terraform runs. A file's copy is at its absolute path below the mirror's folder, so relative
//! paths keep their meaning. No link leads out of the mirror, so nothing that is written there can reach the project.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use crate::templates::source::wrong;
use drydock_client::failure::Failure;
use serde::{Deserialize, Serialize};

use super::survey::is_configuration;
use crate::files;
use crate::files::cannot;

/// A stack that needs more files, or more bytes, is refused.
const ENTRIES_MAX: usize = 300_000;
const BYTES_MAX: u64 = 4 << 30;
const SKIPPED_NAMES: [&str; 5] = [".git", ".terraform", ".terragrunt-cache", ".aws", "cdk.out"];
/// `init` would install the modules and providers of tests too.
const SKIPPED_ENDINGS: [&str; 4] = [".tftest.hcl", ".tftest.json", ".tofutest.hcl", ".tofutest.json"];
/// These mark a build cache and an environment of Python.
const SKIPPED_MARKERS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Item {
    Folder,
    /// A link to this folder. A link to a file counts as that file.
    Link(PathBuf),
    /// `changed` is the inode's time, which programs can't set back.
    File {
        bytes: u64,
        changed: (i64, i64),
    },
}

/// The originals, by their paths. No path leads through a link.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Listing(BTreeMap<PathBuf, Item>);

/// A file may vanish at any time, and containers leave data that their user can't read. Terraform complains if it needs either.
fn unless_unavailable<T>(result: io::Result<T>, path: &Path) -> Result<Option<T>, Failure> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => Ok(None),
        result => result.map(Some).map_err(cannot("copy", path)),
    }
}

impl Listing {
    /// Lists the `paths` with everything below them, except states and what `is_excluded` names.
    pub(super) fn of(paths: BTreeSet<PathBuf>, is_excluded: impl Fn(&Path) -> bool) -> Result<Self, Failure> {
        let mut items = BTreeMap::new();
        let mut total_bytes = 0;
        let mut pending = Vec::new();
        for path in paths {
            pending.extend(resolve_parents(&path, &mut items));
        }
        while let Some(path) = pending.pop() {
            let name = files::name(&path);
            let is_skipped = SKIPPED_NAMES.contains(&&*name)
                || files::has_ending(&path, &SKIPPED_ENDINGS)
                || (name.contains(".tfstate") && !is_configuration(&path));
            if is_skipped || items.contains_key(&path) || path.to_str().is_none() || is_excluded(&path) {
                continue;
            }
            let Ok(metadata) = path.metadata() else { continue };
            let item = if metadata.is_file() {
                total_bytes += metadata.len();
                Item::File { bytes: metadata.len(), changed: (metadata.ctime(), metadata.ctime_nsec()) }
            } else if !metadata.is_dir() {
                continue;
            } else if path.is_symlink() {
                let target = path.canonicalize().map_err(cannot("follow", &path))?;
                pending.push(target.clone());
                Item::Link(target)
            } else {
                let children = unless_unavailable(files::list(&path), &path)?.into_iter().flatten();
                pending.extend(children.filter(|child| !SKIPPED_MARKERS.iter().any(|name| child.join(name).exists())));
                Item::Folder
            };
            if items.len() >= ENTRIES_MAX || total_bytes > BYTES_MAX {
                let limit = format!("{ENTRIES_MAX} files or {} GiB", BYTES_MAX >> 30);
                return Err(wrong(
                    &path,
                    format!("the stack's folders are too large to copy: they exceed {limit} here"),
                ));
            }
            items.insert(path, item);
        }
        Ok(Self(items))
    }
}

/// Records the links among a path's folders, and returns the path without them. `None` if the path doesn't exist.
fn resolve_parents(path: &Path, items: &mut BTreeMap<PathBuf, Item>) -> Option<PathBuf> {
    let mut folder = PathBuf::new();
    for name in path.parent()? {
        folder = files::normalized(&folder.join(name));
        if folder.is_symlink() {
            let target = folder.canonicalize().ok()?;
            items.insert(folder, Item::Link(target.clone()));
            folder = target;
        }
    }
    Some(folder.join(path.file_name()?))
}

pub(super) struct Mirror {
    pub(super) folder: PathBuf,
}

impl Mirror {
    pub(super) fn copy_of(&self, original: &Path) -> PathBuf {
        self.folder.join(original.strip_prefix("/").unwrap_or(original))
    }

    pub(super) fn original_of(&self, copy: &Path) -> PathBuf {
        Path::new("/").join(copy.strip_prefix(&self.folder).unwrap_or(copy))
    }

    /// Copies what has changed, and removes the copies of what is gone. The files that Terraform has written stay.
    pub(super) fn update(&self, listing: &Listing) -> Result<(), Failure> {
        let record = self.folder.with_extension("json");
        if !record.exists() {
            // An update was interrupted, so the mirror's contents are unknown.
            files::remove(&self.folder)?;
        }
        let previous: Listing = files::read_json(&record)?;
        files::remove(&record)?;
        for (path, item) in previous.0.iter().rev() {
            let is_parent = || {
                listing.0.range(path.clone()..).next().is_some_and(|(next, _)| next != path && next.starts_with(path))
            };
            if listing.0.get(path) != Some(item) && !(*item == Item::Folder && is_parent()) {
                files::remove(&self.copy_of(path))?;
            }
        }
        for (path, item) in &listing.0 {
            let copy = self.copy_of(path);
            // The copies of configuration files have been edited.
            if previous.0.get(path) == Some(item) && !is_configuration(path) && copy.exists() {
                continue;
            }
            if *item == Item::Folder {
                files::create_folder(&copy)?;
                continue;
            }
            files::create_folder(&copy.with_file_name(""))?;
            files::remove(&copy)?;
            if let Item::Link(target) = item {
                symlink(self.copy_of(target), &copy).map_err(cannot("create", &copy))?;
            } else {
                unless_unavailable(fs::copy(path, &copy), path)?;
            }
        }
        files::write_json(&record, listing)
    }
}
