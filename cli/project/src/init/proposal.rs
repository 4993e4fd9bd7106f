//! Writes the text of the proposed file. Names from the project are quoted, so they can't become other settings. No IO.

use std::collections::BTreeSet;

use drydock_explain::defaults::DEFAULT_ACCOUNT;
use serde_json::Value;

use super::builds::Build;
use super::candidate::{Candidate, Kind};
use super::choice::Choice;
use super::files::{Files, relative};
use super::inputs::Input;
use super::matching::{self, Selector};
use super::words;
use crate::project::{file_name, valid_name};

/// Names in a list. The others are counted.
const LISTED_MAX: usize = 5;

#[derive(Default)]
struct Proposal {
    text: String,
    /// The start of each line.
    indent: &'static str,
}

pub(super) fn write(files: &Files, choice: &Choice, builds: &[Build]) -> String {
    let mut proposal = Proposal::default();
    let main = choice.main();
    proposal.line("# What `drydock dev` builds and deploys. `drydock init` proposed this file, and its comments mark the guesses.");
    proposal.line(&format!("name: {}", quoted(&valid_name(&file_name(&files.root)))));
    proposal.line("");
    let account = main.account.as_ref().filter(|account| *account != DEFAULT_ACCOUNT);
    for (key, value) in [("account", account), ("region", main.region.as_ref())] {
        if let Some(value) = value {
            proposal.line(&format!("{key}: {}  # guessed from the project's files", quoted(value)));
        }
    }
    if !choice.others.is_empty() {
        let paths = listed(choice.others.iter().map(|other| files.relative(&other.path)));
        proposal.line(&format!("# Other stacks, for `drydock init --force --stack PATH`: {paths}"));
    }
    if !main.runs_containers() {
        proposal.line("# No ECS service or task definition was found in this stack.");
    }
    for warning in &main.warnings {
        proposal.line(&format!("# {warning}"));
    }
    proposal.stacks(files, &choice.stacks);
    if !builds.is_empty() {
        proposal.line("");
        proposal.images(files, &choice.stacks, builds);
    } else if main.kind != Kind::Compose {
        proposal.line("");
        proposal.line("# No Dockerfile was found, so the stack's images are pulled.");
    }
    proposal.text
}

impl Proposal {
    fn line(&mut self, line: &str) {
        self.text.extend([self.indent, line.replace(char::is_control, " ").trim_end(), "\n"]);
    }

    fn stacks(&mut self, files: &Files, stacks: &[Candidate]) {
        if let [only] = stacks {
            return self.stack(files, only);
        }
        self.line(
            "# These are deployed in order. If you remove a stack, what the later ones read from it is invented.",
        );
        self.line("stacks:");
        let mut names: BTreeSet<String> = stacks.iter().filter_map(|stack| stack.name.clone()).collect();
        let mut used = BTreeSet::new();
        for stack in stacks {
            let mut name = stack.own_name();
            // The names that imports rely on are kept free.
            while used.contains(&name) || (stack.name.is_none() && !names.insert(name.clone())) {
                name.push_str("-2");
            }
            self.line(&format!("  - name: {}", quoted(&name)));
            used.insert(name);
            self.indent = "    ";
            self.stack(files, stack);
            self.indent = "";
        }
    }

    fn stack(&mut self, files: &Files, stack: &Candidate) {
        let path = quoted(&files.relative(&stack.path));
        let extra_files =
            stack.extra_files.iter().map(|file| quoted(&files.relative(file))).collect::<Vec<_>>().join(", ");
        let list = format!("[{extra_files}]");
        let (key, path_key, files_field, inputs_key) = match stack.kind {
            Kind::Compose if extra_files.is_empty() => return self.line(&format!("compose: {path}")),
            Kind::Compose => return self.line(&format!("compose: [{path}, {extra_files}]")),
            Kind::Cdk => return self.line(&format!("cdk: {path}")),
            Kind::Terraform => ("terraform", "folder", format!("var_files: {list}"), "variables"),
            Kind::Terragrunt => ("terragrunt", "folder", format!("var_files: {list}"), "variables"),
            Kind::CloudFormation => ("cloudformation", "template", format!("parameter_files: {list}"), "parameters"),
            Kind::Ecs => ("ecs", "file", format!("service_file: {extra_files}"), "variables"),
        };
        if stack.inputs.is_empty() && stack.settings.is_empty() && extra_files.is_empty() {
            return self.line(&format!("{key}: {path}"));
        }
        self.line(&format!("{key}:"));
        self.line(&format!("  {path_key}: {path}"));
        if !extra_files.is_empty() {
            self.line(&format!("  {files_field}  # guessed from its name"));
        }
        stack.settings.iter().for_each(|setting| self.input("  ", setting));
        if !stack.inputs.is_empty() {
            self.line(&format!("  {inputs_key}:"));
        }
        stack.inputs.iter().for_each(|input| self.input("    ", input));
    }

    fn input(&mut self, indent: &str, input: &Input) {
        let value = input.value.as_str().map_or_else(|| input.value.to_string(), quoted);
        self.line(&format!("{indent}{}: {value}  # {}", quoted(&input.name), input.comment));
    }

    fn images(&mut self, files: &Files, stacks: &[Candidate], builds: &[Build]) {
        let images = matching::find(files, stacks, builds);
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
