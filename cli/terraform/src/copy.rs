//! Produces the texts of the copy.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::configuration::{Configuration, WORKSPACE};
use crate::demand::Demand;
use crate::edits::{Change, Edit, quoted};
use crate::evaluation::Evaluator as _;
use crate::facts::Role;
use crate::graph::{Instance, Vertex};
use crate::module::{Module, Remark};
use crate::repairs::{Mend, Method};
use crate::rules::{OUTDATED_PROVIDER, local_name};
use crate::syntax::{Node, Span};
use crate::uses::{FileUse, Reading};
use crate::version;

/// The file with the locals that a module gains. Adding them elsewhere would move the user's lines.
pub const GENERATED_FILE: &str = "zz_drydock.tf";
const ARCHIVE: &str = "stand-in.zip";
const PUBLIC_KEY: &str = "stand-in.pub";

/// The circumstances of a copy.
#[derive(Debug, Clone, Copy)]
pub struct Setting<'a> {
    /// The edited modules write files only below this folder.
    pub mirror: &'a Path,
    /// The folder that has the [`stand_in_files`].
    pub stand_ins: &'a Path,
    /// The version of Terraform, if it is known.
    pub version: Option<&'a str>,
}

/// The names and contents of the files that stand in for missing ones.
#[must_use]
pub fn stand_in_files() -> [(&'static str, Vec<u8>); 2] {
    // An archive with one empty file named `a`: its header, its entry in the directory, and the directory's end.
    let entry = [&b"\x14\0\0\0\0\0\0\0\x21\0"[..], &[0; 12], b"\x01\0\0\0"].concat();
    let end = b"PK\x05\x06\0\0\0\0\x01\0\x01\0\x2f\0\0\0\x1f\0\0\0\0\0";
    let archive = [&b"PK\x03\x04"[..], &entry, b"aPK\x01\x02\x14\0", &entry, &[0; 14], b"a", end].concat();
    let key = format!("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{} drydock\n", "A".repeat(43));
    [(ARCHIVE, archive), (PUBLIC_KEY, key.into_bytes())]
}

/// An expression that moves a path into the mirror, unless it is there already.
fn confined(mirror: &Path) -> String {
    let folder = quoted(&format!("{}/", mirror.display()));
    let path = "abspath(drydock_value)";
    format!("substr({path}, 0, length({folder})) == {folder} ? drydock_value : join(\"\", [{folder}, {path}])")
}

impl Module {
    fn unmet_versions<'a>(&'a self, setting: Setting<'a>) -> impl Iterator<Item = &'a Span> {
        let is_unmet =
            move |constraints: &str| setting.version.is_some_and(|version| version::excludes(constraints, version));
        self.required_versions.iter().filter(move |(_, constraints)| is_unmet(constraints)).map(|(span, _)| span)
    }

    /// Whether a `required_version` excludes the installed Terraform.
    #[must_use]
    pub fn excludes_version(&self, setting: Setting<'_>) -> bool {
        self.unmet_versions(setting).next().is_some()
    }

    /// Whether it runs with another version of Terraform or of the AWS provider than it asks for.
    #[must_use]
    pub fn needs_other_version(&self, setting: Setting<'_>) -> bool {
        self.excludes_version(setting) || self.omissions.iter().any(|(_, name)| name == OUTDATED_PROVIDER)
    }

    fn edits_in(&self, setting: Setting<'_>) -> Vec<Edit> {
        let versions = self.unmet_versions(setting).map(|span| (span.clone(), Change::Remove));
        let paths = self.written_paths.iter().map(|span| (span.clone(), Change::MapValue(confined(setting.mirror))));
        self.edits.iter().cloned().chain(versions).chain(paths).collect()
    }

    /// The name and the text of each file, with enough edits for fetching the modules that it calls.
    #[must_use]
    pub fn texts_for_fetching(&self, setting: Setting<'_>) -> Vec<(&str, String)> {
        let edits = self.edits_in(setting);
        let mut texts: Vec<_> = self.files.iter().map(|file| (file.name.as_str(), file.edited(&edits))).collect();
        if !self.replaced.is_empty() {
            // Newer versions evaluate locals while they fetch. A resource's output is unknown, and has any attribute.
            let local =
                |address: &String| format!("  {} = terraform_data.drydock.output\n", crate::rules::local_name(address));
            let locals: String = self.replaced.iter().map(local).collect();
            texts.push((
                GENERATED_FILE,
                format!("resource \"terraform_data\" \"drydock\" {{}}\nlocals {{\n{locals}}}\n"),
            ));
        }
        texts
    }

    /// The settings that the copy lacks, by their names.
    #[must_use]
    pub fn omissions(&self, setting: Setting<'_>) -> Vec<Remark> {
        let versions = self.unmet_versions(setting).map(|span| (self.place(span.start), "required_version".to_owned()));
        versions.chain(self.omissions.iter().cloned()).collect()
    }
}

/// The edits of one folder, and the locals that it gains.
struct Draft<'a> {
    module: &'a Module,
    edits: Vec<Edit>,
    locals: BTreeMap<String, String>,
}

impl Draft<'_> {
    fn expression(&self, argument: &Node) -> String {
        let span = argument.value_span.clone();
        let text = self.module.file_at(span.start).map(|file| file.expression(span, &self.edits));
        // A heredoc needs the end of its line.
        format!("({}\n  )", text.unwrap_or_default())
    }

    /// The loops bind `count` and `each`, so the author's expressions keep their meaning.
    fn replace(&mut self, block: &Vertex, demand: &Demand, value: Option<&Value>) {
        let argument = |name: &str| block.node.child(name).filter(|argument| argument.value.is_some());
        let kept = demand
            .fields
            .keys()
            .filter_map(|name| Some(format!("{} = {}", quoted(name), self.expression(argument(name)?))));
        let invented = quoted(&value.map_or_else(|| "{}".to_owned(), Value::to_string));
        let instance = format!("merge(jsondecode({invented}), {{ {} }})", kept.collect::<Vec<_>>().join(", "));
        let all = if let Some(count) = argument("count") {
            format!(
                "[for count in [for index in range({}) : {{ index = index }}] : {instance}]",
                self.expression(count)
            )
        } else if let Some(collection) = argument("for_each") {
            let pairs = format!("[for key, value in {} : {{ key = key, value = value }}]", self.expression(collection));
            format!("{{ for each in {pairs} : each.key => {instance} }}")
        } else {
            instance
        };
        self.locals.insert(local_name(&block.address), all);
    }

    fn mend(&mut self, mend: &Mend, value: Option<&Value>) {
        let (name, value) = mend.local(value);
        let change = match mend.method {
            Method::Catch => Change::Wrap("try(".to_owned(), format!(", local.{name})")),
            Method::CatchNull => Change::Wrap(
                "try([for drydock_value in [".to_owned(),
                format!("] : drydock_value if drydock_value != null][0], local.{name})"),
            ),
            // The expression stays, so that the resources keep their order.
            Method::Replace => Change::Wrap(format!("[local.{name}, try("), ", null)][0]".to_owned()),
        };
        self.edits.push((mend.span.clone(), change));
        self.locals.insert(name, value);
    }

    fn supply(&mut self, file: &FileUse, is_written: bool, stand_ins: &Path) {
        let (name, path) = match file.reading {
            Reading::Folder => ("drydock_folder", stand_ins.to_owned()),
            Reading::PublicKey => ("drydock_public_key", stand_ins.join(PUBLIC_KEY)),
            Reading::File | Reading::Digest => ("drydock_archive", stand_ins.join(ARCHIVE)),
        };
        self.locals.insert(name.to_owned(), quoted(&path.to_string_lossy()));
        let choice = |exists: &str| format!("try({exists}, true) ? drydock_value : local.{name}");
        let change = match file.reading {
            Reading::Folder => Change::MapValue(choice("length(fileset(drydock_value, \"**\")) > 0")),
            Reading::File => Change::MapValue(choice("fileexists(drydock_value)")),
            // Terraform fails if a file appears between its plan and its apply.
            _ if is_written => Change::Replace(format!("local.{name}")),
            _ => Change::MapPart(choice("fileexists(drydock_value)")),
        };
        self.edits.push((file.span.clone(), change));
    }
}

impl Configuration {
    /// The uses of files that are or may be missing, with the file if it is known, and whether the stack writes it.
    fn doubtful_files(&self) -> impl Iterator<Item = (&FileUse, Option<PathBuf>, bool)> {
        self.uses.files.iter().filter(|file| !file.span.is_empty()).filter_map(|file| {
            let Some(path) = file.path.text() else {
                let is_output =
                    file.path.all.iter().any(|(role, name)| *role == Role::Resource || name.contains("archive_file."));
                return (file.path.value().is_none() && !is_output).then_some((file, None, false));
            };
            let place =
                if path.starts_with('~') { PathBuf::from(path) } else { self.graph.instances[0].folder.join(path) };
            let is_written = self.uses.written.iter().any(|written| written.starts_with(&place));
            let is_empty =
                file.reading == Reading::Folder && place.read_dir().is_ok_and(|mut entries| entries.next().is_none());
            let is_missing = if is_written { file.reading == Reading::Digest } else { !place.exists() || is_empty };
            is_missing.then_some((file, Some(place), is_written))
        })
    }

    /// The files and folders in the copy that a build would have made, and that get stand-ins.
    #[must_use]
    pub fn missing_files(&self) -> BTreeSet<PathBuf> {
        let missing = self.doubtful_files().filter(|(file, path, is_written)| {
            self.may_exist(&self.graph.vertices[file.vertex])
                && !is_written
                && !path.as_ref().is_some_and(|path| path.starts_with("~"))
        });
        missing.filter_map(|(_, path, _)| path).collect()
    }

    /// The validations, preconditions and postconditions that would judge an invented value instead of the user's.
    fn undecidable_conditions<'a>(&self, vertex: &'a Vertex) -> Vec<&'a Node> {
        let parent = vertex.node.child("lifecycle").unwrap_or(&vertex.node);
        let mut rules: Vec<&Node> = parent.children.iter().collect();
        rules.retain(|rule| {
            let is_rule = ["validation", "precondition", "postcondition"].contains(&&*rule.name);
            let Some(condition) = rule.argument("condition").filter(|_| is_rule) else { return false };
            let mut scope = self.scope(vertex);
            scope.enter(&vertex.node);
            let is_invented =
                |source: &str| self.assumed.contains(source) || !(source.starts_with("var.") || source == WORKSPACE);
            let marks = scope.evaluate(condition).all;
            vertex.kind() == "data" || marks.iter().any(|(role, source)| *role != Role::Resource && is_invented(source))
        });
        rules
    }

    /// The path and the text of every configuration file of the copy. `invented` has the value of each [`crate::Substitute`].
    #[must_use]
    pub fn edited_files(&self, setting: Setting<'_>, invented: &BTreeMap<String, Value>) -> BTreeMap<PathBuf, String> {
        let instances = &self.graph.instances;
        let mut drafts: BTreeMap<&Path, Draft<'_>> = BTreeMap::new();
        for Instance { folder, module, .. } in instances {
            let mut draft = Draft { module, edits: module.edits_in(setting), locals: BTreeMap::new() };
            if let Some(name) = self.values.get(WORKSPACE).filter(|_| !module.workspace_references.is_empty()) {
                let change = Change::Replace("local.drydock_workspace".to_owned());
                draft.edits.extend(module.workspace_references.iter().map(|span| (span.clone(), change.clone())));
                let name = name.as_str().map_or_else(|| name.to_string(), str::to_owned);
                draft.locals.insert("drydock_workspace".to_owned(), quoted(&name));
            }
            drafts.insert(folder, draft);
        }
        let mut edit = |instance: usize, action: &dyn Fn(&mut Draft<'_>)| {
            drafts.get_mut(&*instances[instance].folder).into_iter().for_each(action);
        };
        for (file, _, is_written) in self.doubtful_files() {
            edit(file.instance, &|draft| draft.supply(file, is_written, setting.stand_ins));
        }
        for vertex in &self.graph.vertices {
            for rule in self.undecidable_conditions(vertex) {
                edit(vertex.instance, &|draft| draft.edits.push((rule.span.clone(), Change::Remove)));
            }
        }
        for (source, (vertices, demand)) in self.replacements() {
            edit(vertices[0].instance, &|draft| draft.replace(vertices[0], &demand, invented.get(&source)));
        }
        for ((instance, ..), mend) in &self.graph.mends {
            edit(*instance, &|draft| draft.mend(mend, invented.get(&mend.source)));
        }
        let mut files = BTreeMap::new();
        for (folder, Draft { module, edits, locals }) in drafts {
            files.extend(module.files.iter().map(|file| (folder.join(&file.name), file.edited(&edits))));
            if !locals.is_empty() {
                let lines: Vec<String> = locals.iter().map(|(name, value)| format!("  {name} = {value}")).collect();
                files.insert(folder.join(GENERATED_FILE), format!("locals {{\n{}\n}}\n", lines.join("\n")));
            }
        }
        files
    }
}
