//! Decides what stays in a module, what is left out of its copy, and what stops the run. The lists name what is allowed, so a feature
//! that Terraform or a provider gains later isn't trusted by accident.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_commands::stack::source::{read, wrong};

use super::syntax::{self, Edit, Entry, quoted};
use crate::stack::files;

/// Providers whose resources only compute values, or call the AWS endpoint.
const HARMLESS_PROVIDERS: [&str; 6] = ["aws", "cloudinit", "null", "random", "time", "tls"];
/// Providers that do nothing by themselves. Their resources are judged by type.
const LIMITED_PROVIDERS: [&str; 6] = ["archive", "external", "http", "local", "template", "terraform"];
const HARMLESS_TYPES: [&str; 3] = ["terraform_data", "template_file", "template_cloudinit_config"];
/// The types that write files, each with the argument that says where.
const WRITERS: [(&str, &str); 4] = [
    ("archive_file", "output_path"),
    ("local_file", "filename"),
    ("local_sensitive_file", "filename"),
    ("template_dir", "destination_dir"),
];
/// All other settings of a provider choose credentials, accounts, endpoints or the way to them.
const PROVIDER_SETTINGS: [&str; 7] =
    ["alias", "default_tags", "for_each", "ignore_tags", "region", "skip_region_validation", "version"];
const TERRAFORM_SETTINGS: [&str; 4] = ["experiments", "provider_meta", "required_providers", "required_version"];
const PASSIVE_BLOCKS: [&str; 9] =
    ["check", "locals", "module", "moved", "output", "provider", "removed", "terraform", "variable"];
const ENDINGS: [&str; 4] = [".tf", ".tf.json", ".tofu", ".tofu.json"];

/// A file and a line.
pub(super) type Place = (PathBuf, usize);

/// A module's folder after the rules were applied.
#[derive(Debug, Default)]
pub(super) struct Module {
    /// The edited text of each file.
    pub(super) texts: BTreeMap<PathBuf, String>,
    /// The names of the modules that it calls.
    pub(super) calls: BTreeSet<String>,
    /// The relative paths among their sources.
    pub(super) local_sources: Vec<String>,
    /// Everything that decides what `init` installs.
    pub(super) requirements: BTreeSet<String>,
    /// The aliases of the AWS provider's configurations.
    pub(super) aws_aliases: BTreeSet<Option<String>>,
    /// The providers that its resources' types imply.
    pub(super) providers: BTreeSet<String>,
    pub(super) omissions: Vec<(Place, String)>,
    pub(super) refusals: Vec<(Place, String)>,
}

pub(super) fn is_configuration(path: &Path) -> bool {
    files::has_ending(path, &ENDINGS) && !files::name(path).starts_with('.')
}

pub(super) fn configuration_files(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut paths = files::list(folder).map_err(|error| wrong(folder, error))?;
    paths.retain(|path| is_configuration(path) && path.is_file());
    Ok(paths)
}

/// Takes a source such as `hashicorp/aws`, with or without its registry.
pub(super) fn is_allowed_provider(source: &str) -> bool {
    let source = source.to_lowercase();
    match source.split('/').collect::<Vec<_>>()[..] {
        [name]
        | ["hashicorp" | "opentofu", name]
        | ["registry.terraform.io" | "registry.opentofu.org", "hashicorp" | "opentofu", name]
        | ["terraform.io", "builtin", name] => HARMLESS_PROVIDERS.contains(&name) || LIMITED_PROVIDERS.contains(&name),
        _ => false,
    }
}

pub(super) fn foreign_provider(source: &str) -> String {
    format!("the provider {source} could change real resources outside the cluster")
}

fn provider_of(kind: &str) -> &str {
    kind.split_once('_').map_or(kind, |(provider, _)| provider)
}

/// Why no resource or data source of a type may exist.
fn danger(kind: &str) -> Option<String> {
    let provider = provider_of(kind);
    let effect = match kind {
        "terraform_remote_state" => "reads the real state of another stack",
        "external" | "local_command" => "runs a program, which could use a real account",
        "http" | "tls_certificate" => "can connect to a server outside the cluster",
        _ if HARMLESS_PROVIDERS.contains(&provider) || HARMLESS_TYPES.contains(&kind) => return None,
        _ if WRITERS.iter().any(|(writer, _)| *writer == kind) => return None,
        _ => "could reach real resources outside the cluster",
    };
    Some(format!("{kind} {effect}"))
}

/// An expression that moves a path into the mirror, unless it is there already.
fn confined(mirror: &Path) -> String {
    let folder = quoted(&format!("{}/", mirror.display()));
    let path = "abspath(drydock_value)";
    format!("substr({path}, 0, length({folder})) == {folder} ? drydock_value : join(\"\", [{folder}, {path}])")
}

impl Module {
    /// Reads a folder, and changes nothing in it. The edited module writes files only below `mirror`.
    pub(super) fn read(folder: &Path, mirror: &Path) -> Result<Self, Failure> {
        let mut module = Self::default();
        for file in configuration_files(folder)? {
            module.add_file(&file, &read(&file)?, mirror)?;
        }
        Ok(module)
    }

    pub(super) fn add_file(&mut self, file: &Path, text: &str, mirror: &Path) -> Result<(), Failure> {
        let edit = if files::has_ending(file, &[".json"]) { syntax::edit_json } else { syntax::edit_hcl };
        let mut judge = Judge { module: self, file, mirror };
        let edited = edit(text, &mut |entry| judge.entry(entry))
            .map_err(|error| Failure::Usage(format!("{}:{}: {}", file.display(), error.line, error.message)))?;
        self.texts.insert(file.to_owned(), edited);
        Ok(())
    }
}

/// Applies the rules to one file.
struct Judge<'a> {
    module: &'a mut Module,
    file: &'a Path,
    mirror: &'a Path,
}

impl Judge<'_> {
    fn omit(&mut self, entry: &Entry<'_>, name: &str) -> Edit {
        self.module.omissions.push(((self.file.to_owned(), entry.line), name.to_owned()));
        Edit::Remove
    }

    fn refuse(&mut self, entry: &Entry<'_>, reason: String) -> Edit {
        self.module.refusals.push(((self.file.to_owned(), entry.line), reason));
        Edit::Remove
    }

    fn require(&mut self, entry: &Entry<'_>) {
        let requirement = (entry.path, entry.literal, entry.field("source"), entry.field("version"));
        self.module.requirements.insert(format!("{requirement:?}"));
    }

    fn entry(&mut self, entry: &Entry<'_>) -> Edit {
        match *entry.path {
            ["terraform", "required_providers", name] => {
                self.require(entry);
                let source = entry.field("source").unwrap_or(name);
                if is_allowed_provider(source) { Edit::Keep } else { self.refuse(entry, foreign_provider(source)) }
            }
            ["terraform", setting, ..] if !TERRAFORM_SETTINGS.contains(&setting) => self.omit(entry, setting),
            ["provider", name] => {
                self.require(entry);
                // A block without settings stands for the caller's configuration, and must stay empty.
                if name == "aws" && entry.names().any(|setting| !["alias", "version"].contains(&setting)) {
                    self.module.aws_aliases.insert(entry.field("alias").map(str::to_owned));
                }
                Edit::Keep
            }
            ["provider", _, "dynamic"] => Edit::Keep,
            ["provider", _, "dynamic", setting, ..] | ["provider", _, setting, ..] => {
                if PROVIDER_SETTINGS.contains(&setting) { Edit::Keep } else { self.omit(entry, setting) }
            }
            ["module", name] => self.call(entry, name),
            ["import", ..] => self.omit(entry, "import"),
            ["removed", name @ ("provisioner" | "connection"), ..] => self.omit(entry, name),
            [mode @ ("resource" | "data" | "ephemeral" | "action"), ref rest @ ..]
            | ["check", _, mode @ "data", ref rest @ ..] => match rest {
                [kind, _, inner @ ..] => self.resource(entry, mode, kind, inner),
                _ => Edit::Keep,
            },
            [block, ..] if !PASSIVE_BLOCKS.contains(&block) => {
                self.refuse(entry, format!("Drydock doesn't know what a block of the type `{block}` does"))
            }
            _ => Edit::Keep,
        }
    }

    fn call(&mut self, entry: &Entry<'_>, name: &str) -> Edit {
        self.require(entry);
        self.module.calls.insert(name.to_owned());
        let Some(source) = entry.field("source") else { return Edit::Keep };
        if source.starts_with("./") || source.starts_with("../") {
            self.module.local_sources.push(source.to_owned());
        } else if source.starts_with("s3::") || source.contains(".amazonaws.com") || source.contains("codecommit:") {
            return self.refuse(entry, format!("the module {name} would be downloaded from a real account"));
        }
        Edit::Keep
    }

    /// `inner` is the entry's path inside the resource's block.
    fn resource(&mut self, entry: &Entry<'_>, mode: &str, kind: &str, inner: &[&str]) -> Edit {
        match *inner {
            [] => {
                self.module.providers.insert(provider_of(kind).to_owned());
                // Modules often have optional features that are turned off. Only Terraform can evaluate that.
                let may_be_off = entry.has("count") && is_allowed_provider(provider_of(kind));
                danger(kind).filter(|_| !may_be_off).map_or(Edit::Keep, |reason| self.refuse(entry, reason))
            }
            ["count"] => danger(kind).map_or(Edit::Keep, |reason| {
                let message = quoted(&format!("{STOP_MARK}{reason}"));
                Edit::Map(format!("drydock_value == 0 ? 0 : tonumber({message})"))
            }),
            [name @ ("provisioner" | "connection"), ..] if mode == "resource" => self.omit(entry, name),
            ["lifecycle", name @ "prevent_destroy"] => self.omit(entry, name),
            // The wait would keep a saved fix from reaching a service that fails.
            [name @ "wait_for_steady_state"] => self.omit(entry, name),
            // A block named `_` is another place for a resource's arguments.
            [argument] | ["_", argument]
                if WRITERS.contains(&(kind, argument)) && (mode != "data" || kind == "archive_file") =>
            {
                Edit::Map(confined(self.mirror))
            }
            _ => Edit::Keep,
        }
    }
}

/// Precedes the reason in the error by which an edited `count` stops Terraform.
pub(super) const STOP_MARK: &str = "drydock dev stops because ";
