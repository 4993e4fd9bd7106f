//! Writes the text of the proposed file. Names from the project are quoted, so they can't become other settings. No IO.

use std::collections::BTreeSet;

use serde_json::Value;

use super::builds::Build;
use super::candidate::{Candidate, Kind};
use super::files::{Files, relative};
use super::matching::{self, Selector};
use super::words;
use crate::project::{file_name, valid_name};

/// Names in a list. The others are counted.
const LISTED_MAX: usize = 5;
/// Characters of the comment beside a value. The rest is cut.
const REMARK_CHARS_MAX: usize = 90;

#[derive(Default)]
pub(super) struct Proposal {
    pub text: String,
    /// The variables or parameters that the user must fill in.
    pub missing: Vec<String>,
}

pub(super) fn write(files: &Files, stack: &Candidate, others: &[Candidate], builds: &[Build]) -> Proposal {
    let mut proposal = Proposal::default();
    proposal.line("# What `drydock dev` builds and deploys. `drydock init` proposed this file, and its comments mark the guesses.");
    proposal.line(&format!("name: {}", quoted(&valid_name(&file_name(&files.root)))));
    proposal.line("");
    if !others.is_empty() {
        let paths = listed(others.iter().map(|other| files.relative(&other.path)));
        proposal.line(&format!("# Other stacks, for `drydock init --force --stack PATH`: {paths}"));
    }
    if !stack.runs_containers() {
        proposal.line("# No ECS service or task definition was found in this stack.");
    }
    for warning in stack.warnings.iter().collect::<BTreeSet<_>>() {
        proposal.line(&format!("# {warning}"));
    }
    proposal.stack(files, stack);
    if !builds.is_empty() {
        proposal.line("");
        proposal.images(files, stack, builds);
    } else if stack.kind != Kind::Compose {
        proposal.line("");
        proposal.line("# No Dockerfile was found, so the stack's images are pulled.");
    }
    proposal
}

impl Proposal {
    fn line(&mut self, line: &str) {
        self.text.push_str(line.replace(char::is_control, " ").trim_end());
        self.text.push('\n');
    }

    fn stack(&mut self, files: &Files, stack: &Candidate) {
        let path = quoted(&files.relative(&stack.path));
        let extra_file = stack.extra_file.as_ref().map(|file| quoted(&files.relative(file)));
        let (key, path_key, inputs_key) = match (stack.kind, &extra_file) {
            (Kind::Compose, Some(overrides)) => return self.line(&format!("compose: [{path}, {overrides}]")),
            (Kind::Compose, None) => return self.line(&format!("compose: {path}")),
            (Kind::Cdk, _) => return self.line(&format!("cdk: {path}")),
            (Kind::Terraform, _) => ("terraform", "folder", "variables"),
            (Kind::CloudFormation, _) => ("cloudformation", "template", "parameters"),
        };
        if stack.inputs.is_empty() && extra_file.is_none() {
            return self.line(&format!("{key}: {path}"));
        }
        self.line(&format!("{key}:"));
        self.line(&format!("  {path_key}: {path}"));
        if let Some(file) = extra_file {
            self.line(&format!("  var_files: [{file}]  # guessed from its name"));
        }
        if !stack.inputs.is_empty() {
            self.line(&format!("  {inputs_key}:"));
        }
        for input in &stack.inputs {
            let value = match &input.value {
                Some(Value::String(text)) => format!(" {}", quoted(text)),
                Some(value) => format!(" {value}"),
                None => {
                    self.missing.push(input.name.escape_debug().to_string());
                    String::new()
                }
            };
            let mut remark: String = input.comment.chars().take(REMARK_CHARS_MAX).collect();
            if remark != input.comment {
                remark.push('…');
            }
            self.line(&format!("    {}:{value}  # {remark}", quoted(&input.name)));
        }
    }

    fn images(&mut self, files: &Files, stack: &Candidate, builds: &[Build]) {
        let images = matching::find(files, stack, builds);
        self.line("# The stack's images, and the folders that build them.");
        self.line("images:");
        let mut keys = BTreeSet::new();
        let mut unused: BTreeSet<usize> = (0..builds.len()).collect();
        for image in &images {
            let mut fields = Vec::new();
            let mut key = match &image.selector {
                Selector::Image(pattern) => pattern.clone(),
                Selector::Container { name, family } => {
                    fields.extend(family.iter().map(|family| format!("services: [{}]", quoted(family))));
                    fields.extend(name.iter().map(|name| format!("containers: [{}]", quoted(name))));
                    family.iter().chain(name).take(1).flat_map(|name| words(name)).collect::<Vec<_>>().join("-")
                }
            };
            // Patterns come first and are unique, so this changes only keys that select nothing.
            while !keys.insert(key.clone()) {
                key.push_str("-2");
            }
            let key = quoted(&key);
            if let Some((index, reason)) = image.build {
                unused.remove(&index);
                self.line(&format!("  {key}: {}  # {reason}", build_entry(files, &builds[index], fields)));
            } else {
                self.line(&format!("  # {key}: {}  # no Dockerfile clearly belongs to it", entry("FOLDER", &fields)));
            }
        }
        for index in unused.into_iter().take(LISTED_MAX) {
            self.line(&format!(
                "  # IMAGE: {}  # no image clearly belongs to it",
                build_entry(files, &builds[index], Vec::new())
            ));
        }
    }
}

fn build_entry(files: &Files, build: &Build, mut fields: Vec<String>) -> String {
    let dockerfile = relative(&build.context, &build.dockerfile);
    if dockerfile != "Dockerfile" {
        fields.push(format!("dockerfile: {}", quoted(&dockerfile)));
    }
    fields.extend(build.target.iter().map(|target| format!("target: {}", quoted(target))));
    entry(&quoted(&files.relative(&build.context)), &fields)
}

fn entry(folder: &str, fields: &[String]) -> String {
    if fields.is_empty() { folder.to_owned() } else { format!("{{ build: {folder}, {} }}", fields.join(", ")) }
}

/// A string in YAML, with quotes unless it is plainly a word or a path.
fn quoted(text: &str) -> String {
    let is_word = text.starts_with(char::is_alphabetic)
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./".contains(letter));
    let is_keyword = ["null", "true", "false"].contains(&text.to_lowercase().as_str());
    if text == "." || (is_word && !is_keyword) { text.to_owned() } else { Value::from(text).to_string() }
}

pub(super) fn listed(names: impl ExactSizeIterator<Item = String>) -> String {
    let rest = names.len().saturating_sub(LISTED_MAX);
    let list = names.take(LISTED_MAX).collect::<Vec<_>>().join(", ");
    if rest == 0 { list } else { format!("{list} and {rest} more") }
}
