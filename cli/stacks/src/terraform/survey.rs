//! Reads the project's own modules, and finds the other files that they use. It writes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::templates::source::{read, wrong};
use drydock_client::failure::Failure;
use drydock_project::plan::Terraform;
use drydock_terraform::{Module, Reader, SyntaxError};

use crate::files;

/// A stack with more modules is refused.
const MODULES_MAX: usize = 2_000;
pub(super) const LOCK_FILE: &str = ".terraform.lock.hcl";
/// Version managers look for these in the working folder and above it.
const VERSION_FILES: [&str; 7] = [
    ".terraform-version",
    ".opentofu-version",
    ".tool-versions",
    "mise.toml",
    ".mise.toml",
    "mise.local.toml",
    ".mise.local.toml",
];
const ENDINGS: [&str; 4] = [".tf", ".tf.json", ".tofu", ".tofu.json"];
const VARIABLE_ENDINGS: [&str; 2] = [".tfvars", ".tfvars.json"];
/// The ends of the functions and arguments that read the path that follows them.
const READERS: [&str; 8] =
    ["file(", "fileset(", "filebase64(", "filemd5(", "sha256(", "source_dir", "source_file", "filename"];

pub(super) struct Survey {
    /// The root module's folder, without links.
    pub(super) root: PathBuf,
    /// By their folders.
    pub(super) modules: BTreeMap<PathBuf, Rc<Module>>,
    /// The texts in each module's folder, by their files' names.
    texts: BTreeMap<PathBuf, Texts>,
}

/// Texts by their files' names.
pub(super) type Texts = BTreeMap<String, String>;

pub(super) fn is_configuration(path: &Path) -> bool {
    files::has_ending(path, &ENDINGS) && !files::name(path).starts_with('.')
}

/// The configuration files in a folder.
pub(super) fn read_texts(folder: &Path) -> Result<Texts, Failure> {
    let paths = files::list(folder).map_err(|error| wrong(folder, error))?;
    let paths = paths.iter().filter(|path| is_configuration(path) && path.is_file());
    paths.map(|path| Ok((files::name(path).into_owned(), read(path)?))).collect()
}

/// The failure for a file in this folder.
pub(super) fn unreadable(folder: &Path) -> impl FnOnce(SyntaxError) -> Failure {
    move |error| Failure::Usage(format!("{}:{}: {}", folder.join(error.file).display(), error.line, error.message))
}

/// The path with which a string begins. If the rest is computed, this is the folder that is certain.
fn leading_path(string: &str) -> &str {
    let (path, rest) = string.split_at(string.find(['"', '\\', '\n', '$', '%', '*', '{']).unwrap_or(string.len()));
    if rest.starts_with(['$', '%', '*', '{']) { path.rsplit_once('/').map_or("", |(folder, _)| folder) } else { path }
}

/// The paths in a text that begin with `..`.
fn upward_paths(text: &str) -> impl Iterator<Item = &str> {
    let starts = text.match_indices("..").map(|(offset, _)| text.split_at(offset));
    let paths = starts.filter(|(before, _)| ["\"", "}/", "\"./", "%s/"].iter().any(|start| before.ends_with(start)));
    paths.map(|(_, string)| leading_path(string))
}

/// The paths in a text that are read.
fn read_paths(text: &str) -> impl Iterator<Item = &str> {
    READERS.iter().flat_map(|reader| text.split(reader).skip(1)).filter_map(|rest| {
        let string = rest.trim_start_matches([' ', '=', '\r', '\n']).strip_prefix('"')?;
        let mut bases = ["${path.module}/", "${path.root}/", "${path.cwd}/"].iter();
        Some(leading_path(bases.find_map(|base| string.strip_prefix(base)).unwrap_or(string)))
    })
}

impl Survey {
    pub(super) fn of(stack: &Terraform, reader: &mut Reader) -> Result<Self, Failure> {
        let mut modules = BTreeMap::new();
        let survey = Self::walk(stack, |folder| {
            let module = reader.read(read_texts(folder)?).map_err(unreadable(folder))?;
            let sources = module.calls().filter_map(|(_, source)| source);
            let sources = sources.filter(|source| source.starts_with("./") || source.starts_with("../"));
            // The files that only a provisioner names aren't needed.
            let texts = module.live_texts().map(|(name, text)| (name.to_owned(), text)).collect();
            let sources = sources.map(str::to_owned).collect();
            modules.insert(folder.to_owned(), module);
            Ok((texts, sources))
        })?;
        Ok(Self { modules, ..survey })
    }

    /// `read_module` returns a folder's texts, and the relative paths of the modules that it calls.
    fn walk(
        stack: &Terraform,
        mut read_module: impl FnMut(&Path) -> Result<(Texts, Vec<String>), Failure>,
    ) -> Result<Self, Failure> {
        let root = stack.folder.canonicalize().map_err(|error| wrong(&stack.folder, error))?;
        let mut all = BTreeMap::new();
        let mut folders = vec![root.clone()];
        while let Some(folder) = folders.pop() {
            if all.len() > MODULES_MAX {
                return Err(wrong(&root, format!("the stack has more than {MODULES_MAX} modules")));
            }
            if all.contains_key(&folder) {
                continue;
            }
            let (texts, sources) = read_module(&folder)?;
            if folder == root && texts.is_empty() {
                return Err(wrong(&root, "the folder has no Terraform files"));
            }
            // Terraform reports a missing module, with its place.
            folders.extend(sources.iter().filter_map(|source| folder.join(source).canonicalize().ok()));
            all.insert(folder, texts);
        }
        Ok(Self { root, modules: BTreeMap::new(), texts: all })
    }

    /// Each file's text, with its module's folder.
    fn texts(&self) -> impl Iterator<Item = (&PathBuf, &String)> {
        self.texts.iter().flat_map(|(folder, texts)| texts.values().map(move |text| (folder, text)))
    }

    pub(super) fn file_names(&self) -> impl Iterator<Item = &Path> {
        self.texts.values().flat_map(Texts::keys).map(Path::new)
    }

    /// The files of variables, in the order in which Terraform reads them.
    pub(super) fn variable_files(&self, stack: &Terraform) -> Result<Vec<PathBuf>, Failure> {
        let mut paths = files::list(&self.root).map_err(|error| wrong(&self.root, error))?;
        paths.retain(|path| is_automatic_variables(path));
        paths.sort_by_key(|path| files::name(path).contains(".auto."));
        Ok([paths, stack.var_files.clone()].concat())
    }

    /// A path in a module is relative to that module or to the root.
    fn meanings(&self, folder: &Path, path: &str) -> [PathBuf; 2] {
        [folder, &self.root].map(|base| files::normalized(&base.join(path)))
    }

    /// The files and folders that the mirror needs. Some may not exist.
    pub(super) fn needed_paths(&self, stack: &Terraform, project: &Path) -> Result<BTreeSet<PathBuf>, Failure> {
        let project = project.canonicalize().map_err(|error| wrong(project, error))?;
        let mut variables = serde_json::json!(stack.variables).to_string();
        for file in self.variable_files(stack)? {
            variables.push_str(&read(&file)?);
        }
        let mut paths = BTreeSet::new();
        for (folder, text) in self.texts().chain([(&self.root, &variables)]) {
            paths.extend(upward_paths(text).flat_map(|path| self.meanings(folder, path)));
            if text.contains("dirname(") {
                paths.insert(project.clone());
            }
        }
        // The wrong one of a path's meanings can be a large part of the machine.
        let repository = project.ancestors().find(|folder| folder.join(".git").exists()).unwrap_or(&project);
        paths.retain(|path| {
            path.starts_with(repository) || (!repository.starts_with(path) && path.parent() != Some(Path::new("/")))
        });
        paths.extend(self.texts.keys().chain(&stack.var_files).cloned());
        paths.extend(self.root.ancestors().flat_map(|folder| VERSION_FILES.map(|name| folder.join(name))));
        Ok(paths)
    }

    fn reads(&self, file: &Path) -> bool {
        let is_module_file = is_configuration(file) && self.texts.contains_key(&file.with_file_name(""));
        let is_root_file =
            file.parent() == Some(&self.root) && (is_automatic_variables(file) || file.ends_with(LOCK_FILE));
        let is_template =
            files::has_ending(file, &[".tftpl", ".tpl"]) && self.texts.keys().any(|folder| file.starts_with(folder));
        let is_named = |(folder, text): (&PathBuf, &String)| {
            let mut paths = read_paths(text).flat_map(|path| self.meanings(folder, path));
            paths.any(|path| file.starts_with(&path) && !folder.starts_with(&path) && !self.root.starts_with(&path))
        };
        is_module_file || is_root_file || is_template || self.texts().any(is_named)
    }
}

/// Finds a module's texts and local sources without parsing, because this runs for every saved file of the application.
fn skim(folder: &Path) -> Result<(Texts, Vec<String>), Failure> {
    let texts = read_texts(folder)?;
    let values = texts.values().flat_map(|text| text.split("source").skip(1));
    let paths = values.map(|rest| leading_path(rest.trim_start_matches([' ', '\t', '=', ':', '"'])));
    let sources = paths.filter(|path| path.starts_with('.') && folder.join(path).is_dir()).map(str::to_owned).collect();
    Ok((texts, sources))
}

fn is_automatic_variables(file: &Path) -> bool {
    let name = files::name(file);
    let stem = VARIABLE_ENDINGS.iter().find_map(|ending| name.strip_suffix(ending));
    stem.is_some_and(|stem| stem == "terraform" || stem.ends_with(".auto")) && !files::is_editors_file(file)
}

pub(crate) fn is_input(stack: &Terraform, changed: &Path) -> bool {
    if changed.iter().any(|name| name == ".terraform" || name == ".git") {
        return false;
    }
    // The file itself may be gone.
    let folder = changed.with_file_name("").canonicalize();
    let file = folder.map_or_else(|_| changed.to_owned(), |folder| folder.join(&*files::name(changed)));
    stack.var_files.iter().any(|var_file| var_file == changed)
        || match Survey::walk(stack, skim) {
            Ok(survey) => survey.reads(&file),
            // The deployment shows the error.
            Err(_) => is_configuration(changed),
        }
}
