//! Says what Terraform's names refer to, as far as it takes to follow an image's name through variables, modules and templates.

use std::path::{Path, PathBuf};

use drydock_terraform::Node;
use drydock_terraform::guess::{Budget, Names, entries, text};
use serde_json::{Map, Value, json};

use super::{Modules, literal, local_source};
use crate::init::files::Files;
use crate::init::{UNKNOWN, has_word};

/// What all modules of a stack share.
pub(super) struct Root<'a> {
    pub files: &'a Files,
    pub modules: &'a Modules,
    pub folder: &'a Path,
    pub variables: &'a Map<String, Value>,
    pub budget: Budget,
}

/// A module, or an instance of one of its blocks.
pub(super) struct Scope<'a> {
    pub root: &'a Root<'a>,
    /// The module's folder.
    pub folder: PathBuf,
    /// The `module` block that calls this module, and the scope of that block.
    pub caller: Option<(&'a Node, &'a Scope<'a>)>,
    /// The fields of `each` or of `count`.
    instance: Value,
}

impl Names for Scope<'_> {
    fn budget(&self) -> &Budget {
        &self.root.budget
    }

    fn named<'p>(&self, path: &'p [&'p str]) -> Option<(Value, &'p [&'p str])> {
        Some(match path {
            ["each" | "count", name, rest @ ..] => (self.instance.get(name)?.clone(), rest),
            ["var", name, rest @ ..] => (self.variable(name)?, rest),
            ["local", name, rest @ ..] => (self.blocks("locals").find_map(|block| self.argument(block, name))?, rest),
            ["path", name, rest @ ..] => (if *name == "module" { self.folder.to_str()? } else { "." }.into(), rest),
            ["module", name, rest @ ..] => self.output(self.block("module", &[name])?, rest)?,
            ["data", kind, name, rest @ ..] => (self.resource(self.block("data", &[kind, name])?)?, rest),
            [kind, name, rest @ ..] => (self.resource(self.block("resource", &[kind, name])?)?, rest),
            _ => return None,
        })
    }

    fn function(&self, name: &str, arguments: &[Value]) -> Option<Value> {
        let ("file", [Value::String(path)]) = (name, arguments) else { return None };
        self.root.files.text(&self.root.folder.join(path)).map(Value::String)
    }
}

impl<'a> Scope<'a> {
    pub(super) fn new(root: &'a Root<'a>) -> Self {
        Self { root, folder: root.folder.to_owned(), caller: None, instance: Value::Null }
    }

    /// The scope inside the local module that a block calls.
    pub(super) fn inside(&'a self, call: &'a Node) -> Option<Self> {
        Some(Self { folder: local_source(&self.folder, call)?, caller: Some((call, self)), ..Self::new(self.root) })
    }

    pub(super) fn blocks(&self, kind: &'static str) -> impl Iterator<Item = &'a Node> + use<'a> {
        self.root.modules.get(&self.folder).into_iter().flat_map(move |module| module.body.blocks(kind))
    }

    /// All the code of the module.
    pub(super) fn text(&self) -> &'a str {
        self.root.modules.get(&self.folder).map_or("", |module| &module.text)
    }

    fn block(&self, kind: &'static str, labels: &[&str]) -> Option<&'a Node> {
        self.blocks(kind).find(|block| block.labels == labels)
    }

    /// The key and the scope of each instance of a resource or a module. Of those with `count`, only the first is looked at.
    pub(super) fn instances(&self, block: &Node) -> Vec<(String, Self)> {
        let with = |instance| Self { instance, folder: self.folder.clone(), ..*self };
        let Some(collection) = self.argument(block, "for_each") else {
            return vec![("0".to_owned(), with(json!({ "index": 0 })))];
        };
        entries(&collection).map(|(key, value)| (key.clone(), with(json!({ "key": key, "value": value })))).collect()
    }

    fn variable(&self, name: &str) -> Option<Value> {
        let assigned = match self.caller {
            Some((call, outer)) => outer.argument(call, name),
            None => self.root.variables.get(name).cloned(),
        };
        assigned.or_else(|| self.argument(self.block("variable", &[name])?, "default"))
    }

    fn output<'p>(&self, call: &Node, path: &'p [&'p str]) -> Option<(Value, &'p [&'p str])> {
        let (key, path) = if call.is_repeated() { path.split_first()? } else { (&"0", path) };
        let (name, rest) = path.split_first()?;
        let (_, instance) = self.instances(call).into_iter().find(|(found, _)| found == key)?;
        match instance.inside(call) {
            Some(inside) => Some((inside.argument(inside.block("output", &[name])?, "value")?, rest)),
            // The registry's usual module for ECR has the outputs of the resource.
            None if has_word(literal(call, "source")?, &["ecr"]) => {
                Some((repository(&instance.argument(call, "repository_name")?), path))
            }
            None => None,
        }
    }

    fn resource(&self, block: &Node) -> Option<Value> {
        let attributes: fn(&Self, &Node) -> Option<Value> = match block.label(0) {
            "aws_ecr_repository" => |scope, block| Some(repository(&scope.argument(block, "name")?)),
            "template_file" => |scope, block| {
                let variables = scope.argument(block, "vars").unwrap_or_default();
                Some(json!({ "rendered": scope.render(&text(&scope.argument(block, "template")?), &variables)? }))
            },
            _ => return None,
        };
        if !block.is_repeated() {
            return attributes(self, block);
        }
        self.instances(block).into_iter().map(|(key, scope)| Some((key, attributes(&scope, block)?))).collect()
    }
}

fn repository(name: &Value) -> Value {
    json!({ "name": name, "repository_url": format!("{UNKNOWN}/{}", text(name)) })
}
