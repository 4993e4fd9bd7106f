//! Lists and reads a project's files within bounds. It never reads outside the project's folder.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::path::{Path, PathBuf};

use drydock_client::load::request::read_text;

use crate::project::file_name;

/// Files and folders that are listed, the shallowest first. A note says if there are more.
const ENTRIES_MAX: usize = 100_000;
/// Levels of folders. Deeper folders aren't searched.
const DEPTH_MAX: usize = 8;
/// Bytes that are read in all. A note says if further files were skipped.
const READ_BYTES_MAX: usize = 256 << 20;
/// Further notes are dropped.
const NOTES_MAX: usize = 10;
/// Folders of dependencies and generated files.
const SKIPPED: [&str; 8] =
    ["node_modules", "vendor", "venv", "site-packages", "__pycache__", "target", "dist", "cdk.out"];
/// The only hidden folders that are searched have one of these names after their dot.
const HIDDEN: [&str; 19] = [
    "aws",
    "cloudformation",
    "deploy",
    "deployment",
    "deployments",
    "docker",
    "infra",
    "infrastructure",
    "github",
    "gitlab",
    "circleci",
    "buildkite",
    "ci",
    "cicd",
    "ecs",
    "ecspresso",
    "ops",
    "devops",
    "cdk",
];

pub(super) struct Files {
    pub root: PathBuf,
    /// Absolute paths, by depth and then by name.
    pub paths: Vec<PathBuf>,
    /// Those of them that have Terraform's variables, or are examples of such files.
    pub var_files: Vec<PathBuf>,
    bytes_read: Cell<usize>,
    notes: RefCell<BTreeSet<String>>,
    /// The files of parameters that were refused, each with the cause.
    unused: RefCell<BTreeMap<PathBuf, String>>,
    /// The errors of the templates and Terraform files that can't be parsed.
    broken: RefCell<BTreeMap<PathBuf, String>>,
}

impl Files {
    pub(super) fn find(root: &Path) -> Self {
        let mut files = Self {
            root: root.to_owned(),
            paths: Vec::new(),
            var_files: Vec::new(),
            bytes_read: Cell::new(0),
            notes: RefCell::default(),
            unused: RefCell::default(),
            broken: RefCell::default(),
        };
        let mut folders = VecDeque::from([(root.to_owned(), 0)]);
        let mut room = ENTRIES_MAX;
        while let Some((folder, depth)) = folders.pop_front() {
            let Some(entries) = files.or_note(&folder, folder.read_dir()) else { continue };
            let mut paths: Vec<PathBuf> = entries.take(room).flatten().map(|entry| entry.path()).collect();
            paths.sort();
            room -= paths.len();
            for path in paths {
                if path.is_file() {
                    files.paths.push(path);
                } else if depth < DEPTH_MAX && is_searched(&path) {
                    folders.push_back((path, depth + 1));
                }
            }
            if room == 0 {
                files.note(&format!("only the first {ENTRIES_MAX} files and folders were searched"));
                break;
            }
        }
        files.var_files = files.paths.iter().filter(|path| file_name(path).contains(".tfvars")).cloned().collect();
        files
    }

    pub(super) fn with_extension(&self, extensions: &[&str]) -> impl Iterator<Item = &PathBuf> {
        self.paths
            .iter()
            .filter(|path| path.extension().is_some_and(|found| extensions.iter().any(|wanted| found == *wanted)))
    }

    /// The content of a text file of the project. Anything else is no evidence, and gives `None`.
    pub(super) fn text(&self, path: &Path) -> Option<String> {
        if self.bytes_read.get() > READ_BYTES_MAX {
            self.note(&format!("only the first {} MiB of the project's files were read", READ_BYTES_MAX >> 20));
            return None;
        }
        let (_, text) = self.or_note(path, read_text(Some(path).filter(|path| self.contains(path))?))?;
        self.bytes_read.set(self.bytes_read.get() + text.len());
        Some(text.replace("\r\n", "\n"))
    }

    /// Whether a path leads to a file inside the project.
    pub(super) fn contains(&self, path: &Path) -> bool {
        path.canonicalize().is_ok_and(|path| path.starts_with(&self.root) && path.is_file())
    }

    pub(super) fn relative(&self, path: &Path) -> String {
        relative(&self.root, path)
    }

    /// Turns an error into a note, because one bad file mustn't keep the others from being used.
    pub(super) fn or_note<T>(&self, path: &Path, result: Result<T, impl Display>) -> Option<T> {
        result.inspect_err(|error| self.note(&format!("skipped {}: {error}", self.relative(path)))).ok()
    }

    /// Like [`Self::or_note`], for a file of a stack, which a check mustn't pass over.
    pub(super) fn or_broken<T>(&self, path: &Path, result: Result<T, impl Display>) -> Option<T> {
        if let Err(error) = &result {
            self.broken.borrow_mut().insert(path.to_owned(), format!("{}: {error}", self.relative(path)));
        }
        self.or_note(path, result)
    }

    /// Like [`Self::or_note`], for a file of parameters. A check must say that it goes by the defaults instead.
    pub(super) fn or_unused<T>(&self, path: &Path, result: Result<T, impl Display>) -> Option<T> {
        if let Err(error) = &result {
            self.unused.borrow_mut().insert(path.to_owned(), error.to_string());
        }
        self.or_note(path, result)
    }

    pub(super) fn unused(&self) -> BTreeMap<PathBuf, String> {
        self.unused.take()
    }

    pub(super) fn broken(&self) -> BTreeMap<PathBuf, String> {
        self.broken.take()
    }

    fn note(&self, text: &str) {
        let mut notes = self.notes.borrow_mut();
        if notes.len() < NOTES_MAX {
            notes.insert(text.replace(char::is_control, " "));
        }
    }

    pub(super) fn notes(&self) -> BTreeSet<String> {
        self.notes.take()
    }
}

fn is_searched(path: &Path) -> bool {
    let name = file_name(path);
    let is_wanted = name.strip_prefix('.').map_or(!SKIPPED.contains(&name.as_str()), |hidden| HIDDEN.contains(&hidden));
    is_wanted && path.is_dir() && !path.is_symlink()
}

/// The way from a folder to a path. Both are absolute.
pub(super) fn relative(folder: &Path, path: &Path) -> String {
    let shared = folder.iter().zip(path).take_while(|(left, right)| left == right).count();
    let mut way: PathBuf = folder.iter().skip(shared).map(|_| "..").collect();
    way.extend(path.iter().skip(shared));
    if folder == path { ".".to_owned() } else { way.display().to_string() }
}

/// The folder that a file is in.
pub(super) fn folder_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}
