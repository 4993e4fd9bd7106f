//! Reads the project's own modules, and finds the other files that they use. It writes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_commands::stack::source::{read, wrong};
use drydock_project::plan::Terraform;

use super::rules::{self, Module};
use crate::stack::files;

/// A stack with more modules is refused.
const MODULES_MAX: usize = 2_000;
pub(super) const LOCK_FILE: &str = ".terraform.lock.hcl";
/// Version managers look for these in the working folder and above it.
const VERSION_FILES: [&str; 3] = [".terraform-version", ".opentofu-version", ".tool-versions"];
const VARIABLE_ENDINGS: [&str; 2] = [".tfvars", ".tfvars.json"];
/// The ends of the functions and arguments that read the path that follows them.
const READERS: [&str; 8] =
    ["file(", "fileset(", "filebase64(", "filemd5(", "sha256(", "source_dir", "source_file", "filename"];

pub(super) struct Survey {
    /// The root module's folder, without links.
    pub(super) root: PathBuf,
    /// By their folders.
    pub(super) modules: BTreeMap<PathBuf, Module>,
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
    pub(super) fn of(stack: &Terraform) -> Result<Self, Failure> {
        // The edited texts are only searched, so the mirror's place doesn't matter.
        Self::walk(stack, |folder| Module::read(folder, Path::new("")))
    }

    fn walk(stack: &Terraform, read_module: fn(&Path) -> Result<Module, Failure>) -> Result<Self, Failure> {
        let root = stack.folder.canonicalize().map_err(|error| wrong(&stack.folder, error))?;
        let mut modules = BTreeMap::new();
        let mut folders = vec![root.clone()];
        while let Some(folder) = folders.pop() {
            if modules.len() > MODULES_MAX {
                return Err(wrong(&root, format!("the stack has more than {MODULES_MAX} modules")));
            }
            if modules.contains_key(&folder) {
                continue;
            }
            let module = read_module(&folder)?;
            if folder == root && module.texts.is_empty() {
                return Err(wrong(&root, "the folder has no Terraform files"));
            }
            // Terraform reports a missing module, with its place.
            folders.extend(module.local_sources.iter().filter_map(|source| folder.join(source).canonicalize().ok()));
            modules.insert(folder, module);
        }
        Ok(Self { root, modules })
    }

    /// Each file's text, with its module's folder.
    fn texts(&self) -> impl Iterator<Item = (&PathBuf, &String)> {
        self.modules.iter().flat_map(|(folder, module)| module.texts.values().map(move |text| (folder, text)))
    }

    /// A path in a module is relative to that module or to the root.
    fn meanings(&self, folder: &Path, path: &str) -> [PathBuf; 2] {
        [folder, &self.root].map(|base| files::normalized(&base.join(path)))
    }

    /// The files and folders that the mirror needs. Some may not exist.
    pub(super) fn needed_paths(&self, stack: &Terraform, project: &Path) -> Result<BTreeSet<PathBuf>, Failure> {
        let project = project.canonicalize().map_err(|error| wrong(project, error))?;
        let mut variables = serde_json::json!(stack.variables).to_string();
        let root_files = files::list(&self.root).map_err(|error| wrong(&self.root, error))?;
        for file in root_files.iter().filter(|file| is_automatic_variables(file)).chain(&stack.var_files) {
            variables.push_str(&read(file)?);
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
        paths.extend(self.modules.keys().chain(&stack.var_files).cloned());
        paths.extend(self.root.ancestors().flat_map(|folder| VERSION_FILES.map(|name| folder.join(name))));
        Ok(paths)
    }

    fn reads(&self, file: &Path) -> bool {
        let is_module_file = rules::is_configuration(file) && self.modules.contains_key(&file.with_file_name(""));
        let is_root_file =
            file.parent() == Some(&self.root) && (is_automatic_variables(file) || file.ends_with(LOCK_FILE));
        let is_template =
            files::has_ending(file, &[".tftpl", ".tpl"]) && self.modules.keys().any(|folder| file.starts_with(folder));
        let is_named = |(folder, text): (&PathBuf, &String)| {
            let mut paths = read_paths(text).flat_map(|path| self.meanings(folder, path));
            paths.any(|path| file.starts_with(&path) && !folder.starts_with(&path) && !self.root.starts_with(&path))
        };
        is_module_file || is_root_file || is_template || self.texts().any(is_named)
    }
}

/// Finds a module's texts and local sources without parsing, because this runs for every saved file of the application.
fn skim(folder: &Path) -> Result<Module, Failure> {
    let mut module = Module::default();
    for file in rules::configuration_files(folder)? {
        let text = read(&file)?;
        let values = text.split("source").skip(1).map(|rest| rest.trim_start_matches([' ', '\t', '=', ':', '"']));
        let paths = values.map(leading_path).filter(|path| path.starts_with('.') && folder.join(path).is_dir());
        module.local_sources.extend(paths.map(str::to_owned));
        module.texts.insert(file, text);
    }
    Ok(module)
}

fn is_automatic_variables(file: &Path) -> bool {
    let name = files::name(file);
    let stem = VARIABLE_ENDINGS.iter().find_map(|ending| name.strip_suffix(ending));
    stem.is_some_and(|stem| stem == "terraform" || stem.ends_with(".auto")) && !files::is_editors_file(file)
}

pub(in crate::stack) fn is_input(stack: &Terraform, changed: &Path) -> bool {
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
            Err(_) => rules::is_configuration(changed),
        }
}
