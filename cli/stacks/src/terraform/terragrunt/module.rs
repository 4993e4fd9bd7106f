//! Puts a root module together as Terragrunt would: the source's files, the unit's own, the generated ones, and the inputs.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::templates::source::{read, wrong};
use drydock_client::failure::Failure;
use drydock_project::plan::Terraform;
use drydock_stand_ins::{Need, Shape};
use drydock_terraform::hcl::parse;
use drydock_terraform::read_variables;
use hcl_edit::expr::Expression;
use hcl_edit::parser::parse_expr;
use serde_json::Value;

use super::Folders;
use super::evaluation::{ExtraArguments, Unit};
use super::needs;
use super::source::Source;

use super::tree::{Entry, Tree};
use crate::files;

const INPUTS_FILE: &str = "drydock-inputs.auto.tfvars";
const AUTOMATIC_ENDINGS: [&str; 2] = [".auto.tfvars", ".auto.tfvars.json"];
const AUTOMATIC_NAMES: [&str; 2] = ["terraform.tfvars", "terraform.tfvars.json"];

/// A variable's type, if it declares one.
type Declared = Option<Expression>;

/// The root module, before it is written.
pub(super) struct Root {
    tree: Tree,
    folder: PathBuf,
}

/// A literal of HCL.
fn literal(value: &Value) -> String {
    match value {
        Value::String(text) => drydock_terraform::quoted(text),
        Value::Array(items) => format!("[{}]", items.iter().map(literal).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let field =
                |(name, value): (&String, _)| format!("{} = {}", drydock_terraform::quoted(name), literal(value));
            format!("{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(", "))
        }
        _ => value.to_string(),
    }
}

/// What Terraform makes of a value that it gets as text, which is how Terragrunt passes all inputs. A variable of a simple type or
/// of none gets the text itself, and the others parse it.
fn as_received(value: Value, declared: &Declared) -> Value {
    let is_simple = declared.as_ref().is_none_or(|declared| {
        declared.as_variable().is_some_and(|word| ["string", "number", "bool"].contains(&word.as_str()))
    });
    match value {
        Value::Array(_) | Value::Object(_) if is_simple => value.to_string().into(),
        Value::String(text)
            if !is_simple && parse_expr(text.trim()).is_ok_and(|value| value.is_array() || value.is_object()) =>
        {
            let parsed = read_variables(INPUTS_FILE, &format!("value = {}\n", text.trim()));
            parsed.ok().and_then(|mut values| values.remove("value")).unwrap_or(Value::String(text))
        }
        _ => value,
    }
}

impl Root {
    pub(super) fn new(source: &Source, folders: &Folders) -> Result<Self, Failure> {
        let mut tree = Tree::new(folders.work.join("module"));
        // A download's own path would only make the copy's paths longer.
        let top = if source.is_local { tree.place_of(&source.top) } else { tree.place_of(Path::new("source")) };
        let folder = files::normalized(&top.join(source.module.strip_prefix(&source.top).unwrap_or(Path::new(""))));
        tree.put(&top, Entry::Link(source.top.clone()))?;
        tree.open(&folder)?;
        if source.module != folders.unit {
            tree.overlay(&folder, &folders.unit)?;
        }
        Ok(Self { tree, folder })
    }

    /// The names and texts of the module's files that `is_wanted` names.
    fn texts(&self, is_wanted: impl Fn(&Path) -> bool) -> Result<Vec<(String, String)>, Failure> {
        let mut texts = Vec::new();
        for (path, entry) in
            self.tree.list(&self.folder).filter(|(path, _)| is_wanted(path) && !files::is_editors_file(path))
        {
            let text = match entry {
                Entry::Link(target) if target.is_file() => read(target)?,
                Entry::Text(text) => text.clone(),
                _ => continue,
            };
            texts.push((files::name(path).into_owned(), text));
        }
        Ok(texts)
    }

    /// Terraform's own run reports the files that can't be parsed.
    fn variables(&self) -> Result<BTreeMap<String, Declared>, Failure> {
        let mut variables = BTreeMap::new();
        for (_, text) in self.texts(|path| files::has_ending(path, &[".tf", ".tofu"]))? {
            let Ok(body) = parse(&text) else { continue };
            for block in body.get_blocks("variable") {
                let declared = block.body.get_attribute("type").map(|attribute| attribute.value.clone());
                variables.extend(block.labels.first().map(|name| (name.as_str().to_owned(), declared)));
            }
        }
        for (_, text) in self.texts(|path| files::has_ending(path, &[".tf.json", ".tofu.json"]))? {
            let Ok(document) = serde_json::from_str::<Value>(&text) else { continue };
            let blocks = &document["variable"];
            let groups = blocks.as_array().map_or(std::slice::from_ref(blocks), Vec::as_slice);
            for (name, block) in groups.iter().filter_map(Value::as_object).flatten() {
                variables.insert(name.clone(), block["type"].as_str().and_then(|text| parse_expr(text).ok()));
            }
        }
        Ok(variables)
    }

    /// The form of the inputs.
    pub(super) fn need(&self) -> Result<Need, Failure> {
        let fields = self
            .variables()?
            .into_iter()
            .filter_map(|(name, declared)| Some((needs::of_type(&name, &declared?), name)));
        Ok(needs::unnamed(Shape::Object(fields.map(|(need, name)| (name, need)).collect())))
    }

    fn generate(&mut self, unit: &Unit) -> Result<(), Failure> {
        for file in unit.generate.iter().flat_map(BTreeMap::values).filter(|file| file.disable != Some(true)) {
            let place = files::normalized(&self.folder.join(&file.path));
            let folder = place.with_file_name("");
            self.tree.open(&folder)?;
            if file.if_exists != "skip" || self.tree.list(&folder).all(|(path, _)| *path != place) {
                self.tree.put(&place, Entry::Text(file.contents.clone()))?;
            }
        }
        Ok(())
    }

    /// Writes the module. `given` has the settings of drydock.yaml, and `is_in_shell` says whether `TF_VAR_*` sets a variable.
    pub(super) fn write(
        mut self,
        unit: Unit,
        given: &Terraform,
        is_in_shell: impl Fn(&str) -> bool,
    ) -> Result<Terraform, Failure> {
        self.generate(&unit)?;
        let declared = self.variables()?;
        let mut stack = Terraform { folder: self.folder.clone(), ..Terraform::default() };
        let mut inputs = unit.inputs.unwrap_or_default();
        inputs.retain(|name, value| !value.is_null() && !is_in_shell(name));
        let mut optional_files = Vec::new();
        for extra in
            unit.terraform.and_then(|module| module.extra_arguments).into_iter().flat_map(BTreeMap::into_values)
        {
            // Some teams give the variables to `plan`, and apply its file.
            if extra.commands.iter().flatten().any(|command| command == "apply" || command == "plan") {
                optional_files.extend(extra.optional_var_files.iter().flatten().map(|file| self.folder.join(file)));
                add_arguments(extra, &mut stack, &mut inputs);
            }
        }
        // Inputs rank below all files of variables, but their own file wouldn't.
        let is_automatic =
            |path: &Path| files::has_ending(path, &AUTOMATIC_ENDINGS) || AUTOMATIC_NAMES.contains(&&*files::name(path));
        for (name, text) in self.texts(is_automatic)? {
            let set = read_variables(&name, &text).unwrap_or_default();
            inputs.retain(|name, _| !set.contains_key(name));
        }
        let received = |(name, value): (String, Value)| Some((as_received(value, declared.get(&name)?), name));
        let mut text = String::new();
        for (value, name) in inputs.into_iter().filter_map(received) {
            let _ = writeln!(text, "{name} = {}", literal(&value));
        }
        self.tree.put(&self.folder.join(INPUTS_FILE), Entry::Text(text))?;
        self.tree.write()?;

        let mut var_files = Vec::new();
        for file in stack.var_files.iter().filter(|file| file.exists() || !optional_files.contains(file)) {
            var_files.push(
                file.canonicalize().map_err(|error| wrong(file.strip_prefix(&self.folder).unwrap_or(file), error))?,
            );
        }
        var_files.extend(given.var_files.iter().cloned());
        let arguments = stack.variables.into_iter().filter_map(received).map(|(value, name)| (name, value));
        Ok(Terraform {
            variables: arguments.chain(given.variables.clone()).collect(),
            var_files,
            workspace: given.workspace.clone().or(stack.workspace),
            ..stack
        })
    }
}

/// Takes the variables and the workspace from a block, and ignores its other options.
fn add_arguments(extra: ExtraArguments, stack: &mut Terraform, inputs: &mut BTreeMap<String, Value>) {
    for (name, value) in extra.env_vars.into_iter().flatten() {
        if let Some(name) = name.strip_prefix("TF_VAR_") {
            inputs.insert(name.to_owned(), value.into());
        } else if name == "TF_WORKSPACE" {
            stack.workspace = Some(value);
        }
    }
    let mut arguments = extra.arguments.iter().flatten().map(String::as_str);
    while let Some(argument) = arguments.next() {
        let (option, attached) =
            argument.split_once('=').map_or((argument, None), |(option, value)| (option, Some(value)));
        match option.trim_start_matches('-') {
            "var-file" => {
                stack.var_files.extend(attached.or_else(|| arguments.next()).map(|file| stack.folder.join(file)))
            }
            "var" => {
                let assignment = attached.or_else(|| arguments.next()).and_then(|text| text.split_once('='));
                stack.variables.extend(assignment.map(|(name, value)| (name.to_owned(), value.into())));
            }
            _ => {}
        }
    }
    let files = extra.required_var_files.into_iter().chain(extra.optional_var_files).flatten();
    stack.var_files.extend(files.map(|file| stack.folder.join(file)));
}
