//! Reads the labelled mutants, and applies their changes to a template. README.md describes the format.

use std::fmt;

use drydock_cloudformation::Template;
use serde::Deserialize;
use serde_json::Value;

pub(super) struct Stack {
    pub(super) name: &'static str,
    pub(super) template: &'static str,
    pub(super) mutants: &'static str,
}

macro_rules! stacks {
    ($($name:literal),*) => {
        &[$(Stack {
            name: $name,
            template: include_str!(concat!("stacks/", $name, ".yaml")),
            mutants: include_str!(concat!("mutants/", $name, ".yaml")),
        }),*]
    };
}

pub(super) const STACKS: &[Stack] =
    stacks!["public", "nat", "endpoints", "bridge", "isolated-instances", "files", "api", "jobs", "messages"];

/// One mutant of every `step`, with its description.
pub(crate) fn templates(step: usize) -> Vec<(String, Value)> {
    let mut templates = Vec::new();
    for stack in STACKS {
        let template = Template::parse(stack.template).unwrap().root;
        let groups: Vec<Group> = serde_json::from_value(serde_saphyr::from_str(stack.mutants).unwrap()).unwrap();
        for mutant in groups.iter().flat_map(|group| &group.mutants).step_by(step) {
            templates.push((format!("{}: {}", stack.name, mutant.change), mutant.change.applied_to(&template)));
        }
    }
    templates
}

#[derive(Deserialize)]
pub(super) struct Group {
    pub(super) source: String,
    pub(super) mutants: Vec<Mutant>,
}

#[derive(Deserialize)]
pub(super) struct Mutant {
    #[serde(flatten)]
    pub(super) change: Change,
    #[serde(flatten)]
    pub(super) label: Label,
}

#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Label {
    Failing { fails: String, blame: Vec<String> },
    Harmless { harmless: String },
}

#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Change {
    Remove { remove: String },
    Set { set: String, to: Value },
    Extend { extend: String, with: Value },
}

impl fmt::Display for Change {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Remove { remove } => write!(formatter, "remove {remove}"),
            Self::Set { set, to } => write!(formatter, "set {set} to {to}"),
            Self::Extend { extend, with } => write!(formatter, "extend {extend} with {with}"),
        }
    }
}

impl Change {
    pub(super) fn applied_to(&self, original: &Value) -> Value {
        let mut template = original.clone();
        match self {
            Self::Remove { remove: paths } => paths.split(", ").for_each(|path| remove(&mut template, path)),
            Self::Set { set, to } => *template.pointer_mut(&pointer(original, set)).unwrap() = to.clone(),
            Self::Extend { extend, with } => match template.pointer_mut(&pointer(original, extend)).unwrap() {
                Value::Array(items) => items.push(with.clone()),
                map => map.as_object_mut().unwrap().extend(with.as_object().unwrap().clone()),
            },
        }
        assert!(template != *original, "`{self}` changes nothing");
        template
    }
}

fn remove(template: &mut Value, path: &str) {
    let resources = template["Resources"].as_object_mut().unwrap();
    if resources.remove(path).is_some() {
        for dependencies in resources.values_mut().filter_map(|resource| resource.get_mut("DependsOn")) {
            dependencies.as_array_mut().unwrap().retain(|dependency| dependency != path);
        }
        return;
    }
    let pointer = pointer(template, path);
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    match template.pointer_mut(parent).unwrap() {
        Value::Array(items) => items.remove(key.parse().unwrap()),
        map => map.as_object_mut().unwrap().remove(key).unwrap(),
    };
}

/// Turns a path into a JSON pointer.
fn pointer(template: &Value, path: &str) -> String {
    let mut words = path.split(' ');
    let properties = format!("/Resources/{}/Properties", words.next().unwrap());
    words.fold(properties, |parent, word| {
        nearest(template, &[parent], word).unwrap_or_else(|| panic!("`{path}` doesn't select exactly one value"))
    })
}

/// Searches below the parents, one level at a time.
fn nearest(template: &Value, parents: &[String], word: &str) -> Option<String> {
    let mut children = Vec::new();
    let mut matches = Vec::new();
    for parent in parents {
        let keys: Vec<(String, bool)> = match template.pointer(parent)? {
            Value::Object(map) => map.keys().map(|key| (key.clone(), false)).collect(),
            Value::Array(items) => {
                items.iter().enumerate().map(|(index, item)| (index.to_string(), is_named(item, word))).collect()
            }
            _ => Vec::new(),
        };
        for (key, has_the_name) in keys {
            let list = if has_the_name || key == word { &mut matches } else { &mut children };
            list.push(format!("{parent}/{key}"));
        }
    }
    match matches.len() {
        0 if !children.is_empty() => nearest(template, &children, word),
        1 => matches.pop(),
        _ => None,
    }
}

fn is_named(item: &Value, name: &str) -> bool {
    item == name || ["Sid", "Name", "Description"].iter().any(|key| item[key] == name)
}
