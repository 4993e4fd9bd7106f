//! Finds Terragrunt's units, and looks into their modules.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use drydock_terraform::guess::Budget;

use super::scope::{Root, Scope};
use super::{Modules, containers, module_folder, provider_settings};
use crate::init::candidate::{Candidate, Kind, count};
use crate::init::files::folder_of;
use crate::init::{Search, UNKNOWN, account};
use crate::project::file_name;
use crate::terragrunt::{self, Unit};

/// The resources that a unit is assumed to get from each unit that it depends on.
const DEPENDENCY_SIZE: u32 = 8;

/// The units, and the folders of their modules.
pub(super) fn find(search: &Search<'_>, modules: &Modules) -> (Vec<Candidate>, BTreeSet<PathBuf>) {
    let files = search.files.paths.iter().filter(|path| path.ends_with(terragrunt::FILE_NAME));
    let folders: Vec<PathBuf> = files.map(|path| folder_of(path).to_owned()).collect();
    let mut used = BTreeSet::new();
    let units = folders.iter().filter(|folder| terragrunt::is_unit(folder, folders.iter()));
    (units.map(|folder| candidate(search, modules, folder, &mut used)).collect(), used)
}

fn candidate(search: &Search<'_>, modules: &Modules, folder: &Path, used: &mut BTreeSet<PathBuf>) -> Candidate {
    let files = search.files;
    let unit = Unit::read(folder);
    let mut stack = Candidate::new(Kind::Terragrunt, folder, files);
    let source = unit.source.as_deref().unwrap_or(".");
    let module = module_folder(folder, source).filter(|module| modules.contains_key(module));
    let code = module.as_deref().unwrap_or(folder);
    let root = Root { files, modules, folder: code, variables: &unit.inputs, budget: Budget::default() };
    let scope = Scope::new(&root);
    provider_settings(&scope, &mut stack);
    if module.is_some() {
        containers::collect(&scope, &mut stack);
    } else {
        let name = file_name(folder);
        let source = if source.contains(UNKNOWN) || unit.source.is_none() { &name } else { source };
        containers::collect_remote(source, &name, &unit.inputs, &mut stack);
    }
    stack.size = stack.size.saturating_add(count(unit.dependencies.iter()).saturating_mul(DEPENDENCY_SIZE));
    let texts: Vec<String> = unit.files.iter().filter_map(|file| files.text(file)).collect();
    let deployments = search.deployments.of(&stack);
    account::complete(&mut stack, &deployments, &texts.iter().map(String::as_str).collect::<Vec<_>>());
    used.extend(module);
    stack
}
