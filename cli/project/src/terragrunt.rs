//! Finds Terragrunt's units, their modules and their order. It guesses their values, and runs nothing. A dependency whose path
//! isn't known is left out, and its outputs are invented.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_client::load::request::read_text;
use drydock_terraform::Node;
use drydock_terraform::guess::{Budget, Names, UNKNOWN};
use serde_json::{Map, Value, json};

use crate::project::{file_name, resolve};

pub(crate) const FILE_NAME: &str = "terragrunt.hcl";
/// Folders that are searched for units. Further folders aren't looked at.
const FOLDERS_MAX: usize = 10_000;
/// Units in one chain of dependencies. A longer chain is refused.
const CHAIN_MAX: usize = 100;
/// Files whose locals are read for one unit. Those of further files are unknown.
const FILES_MAX: usize = 100;

/// What a unit's file and the files that it includes say.
#[derive(Default)]
pub(crate) struct Unit {
    /// The address of its module, in which a local path is absolute.
    pub source: Option<String>,
    /// The folders of the units that it needs.
    pub dependencies: Vec<PathBuf>,
    /// Its `inputs`, as far as they are known.
    pub inputs: Map<String, Value>,
    /// Its own file and those that it includes.
    pub files: Vec<PathBuf>,
    pub is_skipped: bool,
}

/// Whether a file is a part of a Terraform module.
pub(crate) fn is_code(name: &str) -> bool {
    [".tf", ".tf.json", ".tofu", ".tofu.json"].iter().any(|ending| name.ends_with(ending))
}

/// The units of a folder, or the unit that it is, each after the units inside `project` that it depends on.
pub(crate) fn ordered(folder: &Path, project: &Path) -> Result<Vec<PathBuf>, String> {
    let below = units_below(folder);
    let is_single = folder.join(FILE_NAME).is_file() && (below.is_empty() || !is_shared(folder));
    let wanted = if is_single { vec![folder.to_owned()] } else { below };
    // A project may be a subfolder of its repository.
    let boundary = repository(project).unwrap_or(project);
    let mut order = Vec::new();
    for unit in wanted.iter().filter(|unit| is_single || !Unit::read(unit).is_skipped) {
        visit(unit, boundary, &mut Vec::new(), &mut order)?;
    }
    if order.is_empty() {
        return Err(format!("there is no {FILE_NAME} in or below {}", folder.display()));
    }
    Ok(order)
}

/// The root of the git repository that a folder is in.
pub(crate) fn repository(folder: &Path) -> Option<&Path> {
    folder.ancestors().find(|above| above.join(".git").exists())
}

fn visit(folder: &Path, boundary: &Path, chain: &mut Vec<PathBuf>, order: &mut Vec<PathBuf>) -> Result<(), String> {
    if order.iter().any(|known| known == folder) {
        return Ok(());
    }
    if let Some(start) = chain.iter().position(|known| known == folder) {
        let names: Vec<String> = chain[start..].iter().map(|unit| file_name(unit)).collect();
        return Err(format!("these units depend on each other in a circle: {}", names.join(", ")));
    }
    if chain.len() == CHAIN_MAX {
        return Err(format!("a chain of dependencies has more than {CHAIN_MAX} units"));
    }
    chain.push(folder.to_owned());
    for needed in Unit::read(folder).dependencies {
        if needed.starts_with(boundary) && needed.join(FILE_NAME).is_file() {
            visit(&needed, boundary, chain, order)?;
        }
    }
    order.extend(chain.pop());
    Ok(())
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path())
}

fn units_below(top: &Path) -> Vec<PathBuf> {
    let (mut pending, mut found) = (vec![top.to_owned()], BTreeSet::new());
    for _ in 0..FOLDERS_MAX {
        let Some(folder) = pending.pop() else { break };
        pending.extend(
            entries(&folder).filter(|path| path.is_dir() && !path.is_symlink() && !file_name(path).starts_with('.')),
        );
        if folder != top && folder.join(FILE_NAME).is_file() {
            found.insert(folder);
        }
    }
    found.iter().filter(|folder| is_unit(folder, found.iter())).cloned().collect()
}

/// Whether one of the folders that have a `terragrunt.hcl` is deployed, and doesn't only hold the settings of the units below it.
pub(crate) fn is_unit<'a>(folder: &Path, mut all: impl Iterator<Item = &'a PathBuf>) -> bool {
    !all.any(|other| other != folder && other.starts_with(folder)) || !is_shared(folder)
}

fn is_shared(folder: &Path) -> bool {
    let includes = parse(&folder.join(FILE_NAME)).is_some_and(|body| body.blocks("include").next().is_some());
    !includes && !entries(folder).any(|path| is_code(&file_name(&path)))
}

/// A file that can't be read says nothing here. The unit's deployment reports it.
fn parse(path: &Path) -> Option<Node> {
    Node::read(FILE_NAME, &read_text(Some(path).filter(|path| path.is_file())?).ok()?.1).ok()
}

impl Unit {
    pub(crate) fn read(folder: &Path) -> Self {
        let mut unit = Self::default();
        let [reading, certain] = [true, false].map(|guesses_variables| Reading {
            folder,
            guesses_variables,
            budget: Budget::default(),
            configurations: RefCell::default(),
        });
        let Some(own) = reading.file(folder.join(FILE_NAME)) else { return unit };
        let included: Vec<File<'_>> =
            own.body.blocks("include").filter_map(|block| reading.file(own.included(block)?)).collect();
        for file in included.iter().chain([&own]) {
            let value = |block: &Node, name: &str| file.argument(block, name).filter(|value| value != UNKNOWN);
            // Nothing is left out on a guess.
            let strict = certain.file(file.path.clone());
            let flag = |block: &Node, name: &str| strict.as_ref()?.argument(block, name)?.as_bool();
            if let Some(Value::String(source)) = file.body.blocks("terraform").find_map(|block| value(block, "source"))
            {
                let is_local = source.starts_with(['.', '/']);
                unit.source = Some(if is_local { resolve(folder, source).display().to_string() } else { source });
            }
            let mut paths = Vec::new();
            for block in file.body.blocks("dependency") {
                paths.extend(value(block, "config_path").filter(|_| flag(block, "enabled") != Some(false)));
            }
            for block in file.body.blocks("dependencies") {
                paths.extend(value(block, "paths").and_then(|list| list.as_array().cloned()).unwrap_or_default());
            }
            let folders = paths.iter().filter_map(Value::as_str).map(|path| path.trim_end_matches(FILE_NAME));
            unit.dependencies.extend(folders.map(|path| resolve(folder, path)));
            unit.is_skipped = flag(&file.body, "skip").unwrap_or(unit.is_skipped);
            unit.files.push(file.path.clone());
        }
        // The inputs come last, so that they can't use up the budget that the paths need.
        for file in included.iter().chain([&own]) {
            if let Some(Value::Object(inputs)) = file.argument(&file.body, "inputs") {
                unit.inputs.extend(inputs);
            }
        }
        unit
    }
}

/// What all files of a unit share.
struct Reading<'a> {
    /// The unit's folder.
    folder: &'a Path,
    /// Whether `get_env` gives its default.
    guesses_variables: bool,
    budget: Budget,
    configurations: RefCell<BTreeMap<PathBuf, Option<Value>>>,
}

impl Reading<'_> {
    fn file(&self, path: PathBuf) -> Option<File<'_>> {
        Some(File { reading: self, body: parse(&path)?, path })
    }

    /// What one file can read of another.
    fn configuration(&self, path: PathBuf) -> Option<Value> {
        if self.configurations.borrow().contains_key(&path) || self.configurations.borrow().len() == FILES_MAX {
            return self.configurations.borrow().get(&path)?.clone();
        }
        // A file that leads back to itself finds this.
        self.configurations.borrow_mut().insert(path.clone(), None);
        let file = self.file(path)?;
        let locals: Value = file.body.blocks("locals").flat_map(|block| file.arguments(block)).collect();
        // A field that is left out would count as null.
        let configuration = json!({ "locals": locals, "inputs": UNKNOWN });
        self.configurations.borrow_mut().insert(file.path, Some(configuration.clone()));
        Some(configuration)
    }
}

struct File<'a> {
    reading: &'a Reading<'a>,
    path: PathBuf,
    body: Node,
}

impl File<'_> {
    fn included(&self, block: &Node) -> Option<PathBuf> {
        Some(resolve(self.reading.folder, self.argument(block, "path")?.as_str()?)).filter(|path| path.is_file())
    }

    /// The folder of the included file.
    fn parent(&self) -> Option<PathBuf> {
        let is_own = self.path == self.reading.folder.join(FILE_NAME);
        let path = if is_own { self.included(self.body.blocks("include").next()?)? } else { self.path.clone() };
        Some(path.parent()?.to_owned())
    }
}

impl Names for File<'_> {
    fn budget(&self) -> &Budget {
        &self.reading.budget
    }

    fn named<'p>(&self, path: &'p [&'p str]) -> Option<(Value, &'p [&'p str])> {
        let mut includes = self.body.blocks("include");
        let (include, rest) = match path {
            ["local", name, rest @ ..] => {
                return Some((self.body.blocks("locals").find_map(|block| self.argument(block, name))?, rest));
            }
            ["include", "locals", ..] => (includes.next()?, &path[1..]),
            ["include", label, rest @ ..] => (includes.find(|block| block.label(0) == *label)?, rest),
            _ => return None,
        };
        Some((self.reading.configuration(self.included(include)?)?, rest))
    }

    fn function(&self, name: &str, arguments: &[Value]) -> Option<Value> {
        let (folder, first) = (self.reading.folder, arguments.first().and_then(Value::as_str));
        let first = first.filter(|text| *text != UNKNOWN);
        let path = match name {
            "get_env" => return arguments.get(1).filter(|_| self.reading.guesses_variables).cloned(),
            "read_terragrunt_config" => return self.reading.configuration(resolve(folder, first?)),
            // In a module, these three would need the place of its copy.
            "basename" => file_name(Path::new(first?)).into(),
            "dirname" => Path::new(first?).parent()?.to_owned(),
            "abspath" => resolve(folder, first?),
            "get_terragrunt_dir" | "get_original_terragrunt_dir" => folder.to_owned(),
            "get_repo_root" | "get_path_to_repo_root" => repository(folder)?.to_owned(),
            "get_parent_terragrunt_dir" | "path_relative_from_include" => self.parent()?,
            "path_relative_to_include" => folder.strip_prefix(self.parent()?).ok()?.to_owned(),
            "find_in_parent_folders" => {
                let name = if arguments.is_empty() { FILE_NAME } else { first? };
                folder.ancestors().skip(1).map(|above| above.join(name)).find(|path| path.exists())?
            }
            _ => return None,
        };
        Some(path.display().to_string().into())
    }
}
