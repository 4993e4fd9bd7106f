//! Has Terragrunt evaluate a unit in an edited copy of the repository. Terragrunt runs no Terraform, and downloads nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::templates::source::{read, wrong};
use drydock_client::failure::Failure;
use drydock_client::programs;
use drydock_stand_ins::{Invention, Need, plain_value};
use serde::Deserialize;
use serde_json::Value;
use walkdir::WalkDir;

use super::rewrite::{self, EDITED_FILE, EMPTY_UNIT, Gap, MARKS_FOLDER, OUTPUTS_FILE, Setting, VALUES_FILE};
use super::tree::{Entry, RESULT_FILE, Tree};
use super::{Folders, UNIT_FILE};
use crate::environment::find_untrusted_program;
use crate::files::{self, cannot};
use crate::tool::Runner;
use crate::{Site, shims};

/// The search for configuration files fails in a repository with more folders.
const FOLDERS_MAX: usize = 100_000;
/// Stand-ins can lead to other files that need more of them. A unit that needs more evaluations than this is refused.
const PASSES_MAX: usize = 5;
const SKIPPED_NAMES: [&str; 4] = [".git", ".terraform", ".terragrunt-cache", "node_modules"];
/// These mark a build cache and an environment of Python.
const SKIPPED_MARKERS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];
/// Older versions of Terragrunt ask Terraform for its version before anything else. This takes its place.
const VERSION_SCRIPT: &str = "#!/bin/sh\necho Terraform v1.5.7\n";

/// The parts of Terragrunt's result that decide on the module.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Unit {
    pub(super) terraform: Option<Module>,
    pub(super) inputs: Option<BTreeMap<String, Value>>,
    pub(super) generate: Option<BTreeMap<String, Generated>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Module {
    pub(super) source: Option<String>,
    pub(super) extra_arguments: Option<BTreeMap<String, ExtraArguments>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ExtraArguments {
    pub(super) commands: Option<Vec<String>>,
    pub(super) arguments: Option<Vec<String>>,
    pub(super) required_var_files: Option<Vec<PathBuf>>,
    pub(super) optional_var_files: Option<Vec<PathBuf>>,
    pub(super) env_vars: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Generated {
    pub(super) path: PathBuf,
    pub(super) contents: String,
    pub(super) if_exists: String,
    pub(super) disable: Option<bool>,
}

impl Unit {
    pub(super) fn source(&self) -> Option<&str> {
        self.terraform.as_ref()?.source.as_deref().filter(|source| !source.is_empty())
    }
}

/// The `.hcl` files of a repository, and those of the folders above it, in which `find_in_parent_folders` also looks.
fn configuration_files(repository: &Path, excluded: &[&Path]) -> Result<Vec<PathBuf>, Failure> {
    let is_configuration =
        |path: &PathBuf| files::has_ending(path, &[".hcl"]) && !path.ends_with(".terraform.lock.hcl") && path.is_file();
    // A folder that can't be read has nothing that Terragrunt could use.
    let above = repository.ancestors().skip(1).flat_map(files::list).flatten();
    let mut found: Vec<_> = above.filter(is_configuration).collect();
    let is_skipped = |folder: &Path| {
        SKIPPED_NAMES.contains(&&*files::name(folder))
            || SKIPPED_MARKERS.iter().any(|name| folder.join(name).exists())
            || excluded.contains(&folder)
    };
    let entries = WalkDir::new(repository).min_depth(1).into_iter();
    let mut folders = 1;
    for entry in entries.filter_entry(|entry| !(entry.file_type().is_dir() && is_skipped(entry.path()))).flatten() {
        folders += usize::from(entry.file_type().is_dir());
        if folders > FOLDERS_MAX {
            return Err(wrong(repository, format!("the repository has more than {FOLDERS_MAX} folders")));
        }
        found.extend(Some(entry.into_path()).filter(is_configuration));
    }
    Ok(found)
}

pub(super) struct Evaluator<'a> {
    site: &'a Site,
    runner: &'a Runner,
    folders: &'a Folders,
    program: PathBuf,
    /// This version has `render-json` instead of `render`.
    is_older: bool,
    texts: BTreeMap<PathBuf, String>,
    /// The values of the gaps that the unit has evaluated, by their sources.
    stand_ins: BTreeMap<String, Value>,
    /// The sources that the last evaluation has used, and that the user hasn't set.
    invented: BTreeSet<String>,
}

impl<'a> Evaluator<'a> {
    pub(super) async fn new(site: &'a Site, runner: &'a Runner, folders: &'a Folders) -> Result<Self, Failure> {
        let program = find_untrusted_program("terragrunt").ok_or_else(|| {
            Failure::Other("the stack needs the command `terragrunt`, which isn't in PATH".to_owned())
        })?;
        let program = shims::resolve(&program, &folders.unit, runner).await?;
        let paths = configuration_files(&folders.repository, &[&runner.folder, &site.cache_folder])?;
        // A file that can't be read stays unedited, so no unit can load it.
        let mut texts: BTreeMap<_, _> =
            paths.into_iter().filter_map(|path| Some((path.clone(), read(&path).ok()?))).collect();
        let unit_file = folders.unit.join(UNIT_FILE);
        texts.insert(unit_file.clone(), read(&unit_file)?);
        let script = folders.work.join("terraform");
        files::write(&script, VERSION_SCRIPT)?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o700)).map_err(cannot("write", &script))?;
        files::write(&folders.work.join(EMPTY_UNIT), "")?;

        // An older version would take `render` for a command of Terraform, and fetch the source for it.
        let mut is_older = false;
        let mut help = runner.evaluator_command(&program, &folders.unit);
        help.arg("--help");
        let observe = |line: Option<&str>| {
            is_older |= line.and_then(|line| line.split_whitespace().next()) == Some("render-json")
        };
        runner.run(&mut help, observe).await?;
        Ok(Self {
            site,
            runner,
            folders,
            program,
            is_older,
            texts,
            stand_ins: BTreeMap::new(),
            invented: BTreeSet::new(),
        })
    }

    /// The unit's source. This creates no stand-in, because their forms depend on the module's variables.
    pub(super) async fn source(&mut self) -> Result<Option<String>, Failure> {
        let gaps = self.write_copy(None)?;
        let (unit, _) = self.run(&gaps).await?;
        // A source can't depend on outputs, so they don't explain its failure.
        self.invented.retain(|source| !source.starts_with("dependency."));
        Ok(unit.source().map(str::to_owned))
    }

    /// Evaluates the unit with stand-ins for everything that it uses.
    pub(super) async fn unit(&mut self, variables: &Need) -> Result<Unit, Failure> {
        let gaps = self.write_copy(Some(variables))?;
        for _ in 0..PASSES_MAX {
            let (unit, mut needs) = self.run(&gaps).await?;
            needs.retain(|source, _| !self.stand_ins.contains_key(source));
            if needs.is_empty() {
                return Ok(unit);
            }
            let surroundings = self.site.surroundings().await?;
            for (source, need) in needs {
                let value = surroundings.value(&self.runner.endpoint.region, &source, &need).await?;
                self.stand_ins.insert(source, value);
            }
        }
        Err(self
            .explained(wrong(&self.folders.unit, "each invented value leads to further values that must be invented")))
    }

    /// Terragrunt doesn't say how an input was computed, so an input counts as invented if it contains an invented value.
    pub(super) fn invented_inputs(&self, unit: &Unit, inventions: &[Invention]) -> Vec<Invention> {
        let is_used = |invention: &&Invention| self.invented.iter().any(|source| invention.source.starts_with(source));
        let mut inputs = Vec::new();
        for (name, value) in unit.inputs.iter().flatten() {
            let found = inventions.iter().filter(is_used).filter(|invention| contains(value, &invention.value));
            inputs.extend(found.map(|invention| Invention { source: format!("var.{name}"), ..invention.clone() }));
        }
        inputs
    }

    /// Adds the invented values to a failure that they may have caused.
    pub(super) fn explained(&self, failure: Failure) -> Failure {
        let sources = self.invented.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let explain =
            |text| format!("{text}\nThese values were invented, and `values` in drydock.yaml can set them: {sources}.");
        match failure {
            Failure::Usage(text) if !sources.is_empty() => Failure::Usage(explain(text)),
            Failure::Other(text) if !sources.is_empty() => Failure::Other(explain(text)),
            failure => failure,
        }
    }

    fn tree(&self) -> Tree {
        Tree::new(self.folders.work.join("copy"))
    }

    /// Returns the gaps with their files, by the names of their marks.
    fn write_copy(&self, variables: Option<&Need>) -> Result<BTreeMap<String, (PathBuf, Gap)>, Failure> {
        let Folders { work, repository, unit } = self.folders;
        let mut tree = self.tree();
        let variables_of_shell =
            std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        let setting = Setting {
            work_folder: work,
            repository: tree.place_of(repository),
            unit: tree.place_of(unit),
            account: &self.runner.endpoint.account,
            environment: &variables_of_shell
                .filter(|(name, _)| !name.starts_with("AWS_") && programs::is_visible(name))
                .collect(),
            values: &self.site.account.values,
            variables,
        };
        tree.put(&setting.repository, Entry::Link(repository.clone()))?;
        let mut gaps = BTreeMap::new();
        for (file, text) in &self.texts {
            let edited = rewrite::edit(file, text, &setting);
            gaps.extend(edited.gaps.into_iter().map(|(name, gap)| (name, (file.clone(), gap))));
            tree.put(&tree.place_of(file), Entry::Text(edited.text))?;
        }
        tree.write()?;
        let edited: Vec<_> = self.texts.keys().map(|file| tree.place_of(file).display().to_string()).collect();
        files::write_json(&work.join(EDITED_FILE), &edited)?;
        let roots = self.site.roots.borrow();
        let outputs = roots.iter().filter_map(|root| {
            Some((tree.place_of(&root.folder.canonicalize().ok()?).display().to_string(), &root.outputs))
        });
        files::write_json(&work.join(OUTPUTS_FILE), &outputs.collect::<BTreeMap<_, _>>())?;
        Ok(gaps)
    }

    /// A gap that has no stand-in yet gets a value of the right form.
    fn write_values(&self, gaps: &BTreeMap<String, (PathBuf, Gap)>) -> Result<(), Failure> {
        let endpoint = &self.runner.endpoint;
        let mut values = BTreeMap::new();
        for (name, (_, gap)) in gaps {
            let Gap::Value { source, need, is_text } = gap else { continue };
            let known = self.stand_ins.get(source).or_else(|| self.site.account.values.get(source)).cloned();
            let value = known.unwrap_or_else(|| plain_value(&endpoint.region, &endpoint.account, source, need));
            values.insert(name, if *is_text && !value.is_string() { value.to_string().into() } else { value });
        }
        files::write_json(&self.folders.work.join(VALUES_FILE), &values)
    }

    /// Evaluates the copy once. Also returns the needs of the gaps that were used.
    async fn run(
        &mut self,
        gaps: &BTreeMap<String, (PathBuf, Gap)>,
    ) -> Result<(Unit, BTreeMap<String, Need>), Failure> {
        let work = &self.folders.work;
        self.write_values(gaps)?;
        let marks = work.join(MARKS_FOLDER);
        files::remove(&marks)?;
        files::create_folder(&marks)?;
        let folder = self.tree().place_of(&self.folders.unit);
        let mut command = self.runner.evaluator_command(&self.program, &folder);
        if self.is_older {
            command.args(["render-json", "--terragrunt-no-color"]).env("TERRAGRUNT_TFPATH", work.join("terraform"));
        } else {
            command.args(["render", "--json", "--write", "--no-color", "--out", RESULT_FILE]);
            command
                .env("TG_TF_PATH", work.join("terraform"))
                .env("TG_LOG_LEVEL", "error")
                .env("TG_LOG_CUSTOM_FORMAT", "%msg");
        }
        let ending = self.runner.run(&mut command, |_| {}).await?;

        let mut needs: BTreeMap<String, Need> = BTreeMap::new();
        for (_, (file, gap)) in gaps.iter().filter(|(name, _)| marks.join(name).exists()) {
            match gap {
                Gap::Fault { line, reason } => {
                    return Err(Failure::Usage(format!("{}:{line}: {reason}", self.shown(file))));
                }
                Gap::Value { source, need, .. } => needs.entry(source.clone()).or_default().merge(need),
            }
        }
        self.invented =
            needs.keys().filter(|source| !self.site.account.values.contains_key(*source)).cloned().collect();
        // The functions for paths have returned places in the copy.
        let copy = work.join("copy").display().to_string();
        if !ending.status.success() {
            let (unit, output) =
                (self.shown(&self.folders.unit.join(UNIT_FILE)), self.readable(&ending.last_lines).replace(&copy, ""));
            return Err(self.explained(Failure::Other(format!("Terragrunt can't evaluate {unit}:\n{output}"))));
        }
        let result = folder.join(RESULT_FILE);
        let mut unit: Value = files::read_json(&result)?;
        remove_from_texts(&mut unit, &copy);
        Ok((serde_json::from_value(unit).map_err(|error| wrong(&result, error))?, needs))
    }

    /// Terragrunt's errors with the user's lines in place of the edited ones, and without repetitions.
    fn readable(&self, output: &str) -> String {
        let mut output = output.to_owned();
        for (file, text) in &self.texts {
            let edited = read(&self.tree().place_of(file)).unwrap_or_default();
            let lines = edited.lines().zip(text.lines()).filter(|(edited, line)| edited.len() > line.len());
            output = lines.fold(output, |output, (edited, line)| output.replace(edited, line));
        }
        let mut seen = BTreeSet::new();
        output.lines().filter(|line| !line.trim().is_empty() && seen.insert(line.trim())).collect::<Vec<_>>().join("\n")
    }

    fn shown(&self, file: &Path) -> String {
        file.strip_prefix(&self.site.project_folder).unwrap_or(file).display().to_string()
    }
}

/// Whether a value is the part, or has it in its text. A short part would be found by accident.
fn contains(whole: &Value, part: &Value) -> bool {
    let [whole, part] = [whole, part].map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    whole == part || (part.len() > "false".len() && whole.contains(&part))
}

fn remove_from_texts(value: &mut Value, part: &str) {
    match value {
        Value::String(text) => *text = text.replace(part, ""),
        Value::Array(items) => items.iter_mut().for_each(|item| remove_from_texts(item, part)),
        Value::Object(fields) => fields.values_mut().for_each(|field| remove_from_texts(field, part)),
        _ => {}
    }
}
