//! Fetches and reads the modules in the mirror. They are read again there, because only those files count.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use drydock_client::failure::Failure;
use drydock_terraform::{GENERATED_FILE, Instance, Module, Setting};
use serde::{Deserialize, Serialize};

use super::super::survey::{Texts, read_texts, unreadable};
use super::{OVERRIDE_FILE, Workspace, refusal};
use crate::files;

const DOWNLOADS: &str = ".terraform/modules";
const MANIFEST: &str = ".terraform/modules/modules.json";
/// Keeps a downloaded module's unedited texts. It is in the module's folder, so that a new download removes it.
const ORIGINALS_FILE: &str = ".drydock-originals.json";
/// Says that the edited downloads have their originals.
const ORIGINALS_MARKER: &str = ".terraform/drydock-keeps-originals";
/// `get` is run at most this many times, and then its error is shown.
const FETCHES_MAX: usize = 8;
/// A stack with more calls of modules is refused.
const INSTANCES_MAX: usize = 10_000;

/// The unedited modules that this run has read, by their folders.
pub(super) type Folders = BTreeMap<PathBuf, Rc<Module>>;

/// Terraform's list of the installed modules.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Manifest {
    modules: Vec<InstalledModule>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct InstalledModule {
    /// The names of the calls that lead to it, joined by dots.
    key: String,
    source: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<String>,
    dir: String,
}

/// The entries of a manifest, by their keys.
type Installed = BTreeMap<String, InstalledModule>;

fn key_of(caller: &str, name: &str) -> String {
    if caller.is_empty() { name.to_owned() } else { format!("{caller}.{name}") }
}

/// Follows the progress of `get`, which has no output for programs.
fn observe(line: &str, installed: &mut Installed) {
    if let Some((key, dir)) = line.strip_prefix("- ").and_then(|rest| rest.split_once(" in ")) {
        dir.trim_end().clone_into(&mut installed.entry(key.to_owned()).or_default().dir);
    } else if let ["Downloading", _, version @ .., "for", key] = &line.split_whitespace().collect::<Vec<_>>()[..] {
        let module = installed.entry(key.trim_end_matches('.').to_owned()).or_default();
        module.version = version.first().map(|version| (*version).to_owned());
    }
}

impl Workspace<'_> {
    /// Removes downloads that were edited without keeping their originals. Returns whether the downloads have stayed.
    pub(super) fn keep_downloads(&self) -> Result<bool, Failure> {
        let marker = self.root.join(ORIGINALS_MARKER);
        if marker.exists() {
            return Ok(true);
        }
        files::remove(&self.root.join(DOWNLOADS))?;
        files::write(&marker, "").map(|()| false)
    }

    fn read_module(&self, folder: &Path, folders: &mut Folders) -> Result<Rc<Module>, Failure> {
        if let Some(module) = folders.get(folder) {
            return Ok(Rc::clone(module));
        }
        files::remove(&folder.join(OVERRIDE_FILE))?;
        files::remove(&folder.join(GENERATED_FILE))?;
        let mut texts = read_texts(folder)?;
        if folder.starts_with(self.root.join(DOWNLOADS)) {
            let file = folder.join(ORIGINALS_FILE);
            let mut originals: Texts = files::read_json(&file)?;
            for (name, text) in &mut texts {
                *text = originals.remove(name).unwrap_or_else(|| std::mem::take(text));
            }
            files::write_json(&file, &texts)?;
        }
        let module = self.reader.borrow_mut().read(texts).map_err(unreadable(&self.mirror.original_of(folder)))?;
        self.admit([(folder, &*module)])?;
        folders.insert(folder.to_owned(), Rc::clone(&module));
        Ok(module)
    }

    fn installed(&self) -> Result<Installed, Failure> {
        let manifest: Manifest = files::read_json(&self.root.join(MANIFEST))?;
        Ok(manifest.modules.into_iter().map(|module| (module.key.clone(), module)).collect())
    }

    /// `get` refuses a module whose `required_version` isn't met, even one that it has just downloaded. So it is repeated while it
    /// brings such modules.
    pub(super) async fn fetch_modules(&self, folders: &mut Folders, setting: Setting<'_>) -> Result<(), Failure> {
        for folder in self.survey.modules.keys() {
            self.read_module(&self.mirror.copy_of(folder), folders)?;
        }
        let mut outcome = Ok(());
        for _ in 0..FETCHES_MAX {
            for (folder, module) in &*folders {
                for (name, text) in module.texts_for_fetching(setting) {
                    files::write(&folder.join(name), &text)?;
                }
            }
            let mut installed = self.installed()?;
            outcome = self.download(&["get"], |line| observe(line, &mut installed)).await;
            let earlier = folders.clone();
            // The downloads may have been replaced.
            folders.retain(|folder, _| !folder.starts_with(self.root.join(DOWNLOADS)));
            installed.retain(|_, module| !module.dir.is_empty() && self.root.join(&module.dir).is_dir());
            if outcome.is_ok() {
                break;
            }
            let instances = self.follow_calls(&installed, folders)?;
            let is_new = |instance: &&Instance| !earlier.contains_key(&instance.folder);
            if !instances.iter().filter(is_new).any(|instance| instance.module.excludes_version(setting)) {
                break;
            }
            self.write_manifest(&instances, installed)?;
        }
        outcome
    }

    /// A `get` that fails records nothing, so the next one would download the modules again and undo their edits.
    fn write_manifest(&self, instances: &[Instance], mut installed: Installed) -> Result<(), Failure> {
        let mut modules = vec![InstalledModule { dir: ".".to_owned(), ..InstalledModule::default() }];
        for caller in instances {
            for (name, source) in caller.module.calls() {
                let key = key_of(&caller.key, name);
                let called = installed.remove(&key).zip(source);
                modules.extend(called.map(|(module, source)| InstalledModule {
                    key,
                    source: source.to_owned(),
                    ..module
                }));
            }
        }
        files::write_json(&self.root.join(MANIFEST), &Manifest { modules })
    }

    /// The root is the first.
    pub(super) fn instances(&self, folders: &mut Folders) -> Result<Vec<Instance>, Failure> {
        self.follow_calls(&self.installed()?, folders)
    }

    /// The manifest also lists modules that are no longer called.
    fn follow_calls(&self, installed: &Installed, folders: &mut Folders) -> Result<Vec<Instance>, Failure> {
        let mut instances = Vec::new();
        let mut pending = vec![(String::new(), ".")];
        while let Some((key, path)) = pending.pop() {
            let folder = self.root.join(path).canonicalize().map_err(files::cannot("find", Path::new(path)))?;
            if !folder.starts_with(&self.mirror.folder) {
                return Err(refusal(&[format!(
                    "the module {key} has an absolute path, so it can't be run from a copy"
                )]));
            }
            if instances.len() >= INSTANCES_MAX {
                return Err(Failure::Usage(format!("the stack calls modules more than {INSTANCES_MAX} times")));
            }
            let module = self.read_module(&folder, folders)?;
            let keys = module.calls().map(|(name, _)| key_of(&key, name)).filter(|key| !key.is_empty());
            // Terraform doesn't run a module that isn't installed.
            let calls = keys.filter_map(|key| installed.get(&key).map(|called| (key, called.dir.as_str())));
            pending.extend(calls.collect::<Vec<_>>().into_iter().rev());
            instances.push(Instance { key, folder, path: path.to_owned(), module });
        }
        Ok(instances)
    }
}

#[cfg(test)]
mod tests {
    use super::{Installed, observe};

    #[test]
    fn the_progress_of_get_tells_the_folders_and_versions() {
        let mut installed = Installed::new();
        let output = "- app in ../app\nDownloading registry.example.test/a/vpc/aws 5.1.0 for app.vpc...\n\
            - app.vpc in .terraform/modules/app.vpc\nDownloading git::https://example.test/db for db...\n- db in .terraform/modules/db";
        output.lines().for_each(|line| observe(line, &mut installed));
        let found: Vec<_> =
            installed.iter().map(|(key, module)| (&**key, module.version.as_deref(), &*module.dir)).collect();
        let downloads =
            [("app.vpc", Some("5.1.0"), ".terraform/modules/app.vpc"), ("db", None, ".terraform/modules/db")];
        assert_eq!(found, [("app", None, "../app"), downloads[0], downloads[1]]);
    }
}
