//! A folder that looks like the user's, but has some other files. Everything else in it is a link, so nothing large is copied.
//! Nothing is ever written through a link.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;

use crate::files::{self, cannot};

/// Terragrunt writes its result under this name.
pub(super) const RESULT_FILE: &str = "terragrunt_rendered.json";
/// These get no link: the tools' own files, and the configuration that Terragrunt would prefer to the edited one.
const UNLINKED_NAMES: [&str; 5] = [".git", ".terraform", ".terragrunt-cache", RESULT_FILE, "terragrunt.hcl.json"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entry {
    Folder,
    Link(PathBuf),
    Text(String),
}

pub(super) struct Tree {
    root: PathBuf,
    entries: BTreeMap<PathBuf, Entry>,
}

fn children(folder: &Path) -> Result<impl Iterator<Item = PathBuf> + use<>, Failure> {
    let paths = files::list(folder).map_err(cannot("read", folder))?;
    Ok(paths.into_iter().filter(|path| !UNLINKED_NAMES.contains(&&*files::name(path))))
}

impl Tree {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { entries: [(root.clone(), Entry::Folder)].into(), root }
    }

    /// The place of an absolute path in the tree.
    pub(super) fn place_of(&self, original: &Path) -> PathBuf {
        self.root.join(original.strip_prefix("/").unwrap_or(original))
    }

    /// Makes a place a real folder. A link on the way becomes a folder with a link for each of its files.
    pub(super) fn open(&mut self, place: &Path) -> Result<(), Failure> {
        let folders: Vec<_> = place.ancestors().take_while(|folder| folder.starts_with(&self.root)).collect();
        for folder in folders.into_iter().rev() {
            if let Some(Entry::Link(target)) = self.entries.insert(folder.to_owned(), Entry::Folder) {
                let links = children(&target)?.map(|child| (folder.join(&*files::name(&child)), Entry::Link(child)));
                self.entries.extend(links);
            }
        }
        Ok(())
    }

    /// Replaces whatever is at a place. A place outside the tree is refused.
    pub(super) fn put(&mut self, place: &Path, entry: Entry) -> Result<(), Failure> {
        let place = files::normalized(place);
        let Some(parent) = place.parent().filter(|parent| parent.starts_with(&self.root)) else {
            return Err(Failure::Usage(format!(
                "{} is outside the unit's copy, so it can't be written",
                place.display()
            )));
        };
        self.open(parent)?;
        if self.entries.get(&place) == Some(&Entry::Folder) {
            self.entries.retain(|path, _| !path.starts_with(&place));
        }
        self.entries.insert(place, entry);
        Ok(())
    }

    /// Adds the files of an original folder to those at a place, and replaces the files of the same names.
    pub(super) fn overlay(&mut self, place: &Path, original: &Path) -> Result<(), Failure> {
        self.open(place)?;
        for child in children(original)? {
            let place = place.join(&*files::name(&child));
            let is_folder = match self.entries.get(&place) {
                Some(Entry::Link(target)) => target.is_dir(),
                entry => entry == Some(&Entry::Folder),
            };
            if is_folder && child.is_dir() {
                self.overlay(&place, &child)?;
            } else {
                self.put(&place, Entry::Link(child))?;
            }
        }
        Ok(())
    }

    /// The entries of a folder that has been opened.
    pub(super) fn list<'a>(&'a self, folder: &'a Path) -> impl Iterator<Item = (&'a PathBuf, &'a Entry)> {
        self.entries.iter().filter(move |(path, _)| path.parent() == Some(folder))
    }

    /// Changes only what differs, so that an unchanged tree keeps its times.
    pub(super) fn write(&self) -> Result<(), Failure> {
        // A folder precedes its contents, so it is a real folder by the time they are written.
        for (path, entry) in &self.entries {
            let is_current = match entry {
                Entry::Folder => !path.is_symlink() && path.is_dir(),
                Entry::Link(target) => fs::read_link(path).is_ok_and(|current| current == *target),
                Entry::Text(text) => !path.is_symlink() && fs::read(path).is_ok_and(|bytes| bytes == text.as_bytes()),
            };
            if !is_current {
                files::remove(path)?;
                match entry {
                    Entry::Folder => files::create_folder(path)?,
                    Entry::Link(target) => symlink(target, path).map_err(cannot("create", path))?,
                    Entry::Text(text) => files::write(path, text)?,
                }
            } else if *entry == Entry::Folder {
                let children = files::list(path).map_err(cannot("read", path))?;
                children
                    .iter()
                    .filter(|child| !self.entries.contains_key(*child))
                    .try_for_each(|child| files::remove(child))?;
            }
        }
        Ok(())
    }
}
