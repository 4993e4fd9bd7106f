//! Where in a file a value stands whose path is known, for faults that are found only when all is read. No IO.

use std::collections::BTreeMap;

use drydock_model::error::AwsError;
use drydock_proto::control::DeclaredResource;
use serde::de::DeserializeOwned;

use super::complaint::{Complaint, LoadError, render};
use super::tree::{Node, Position, Value};

/// A file as it was read, kept for telling places in it.
#[derive(Debug)]
pub struct Source {
    pub(super) name: String,
    pub(super) text: String,
    pub(super) root: Node,
}

/// The refusal of a request by ECS's rules, which are pure.
pub type Rules<T> = fn(&T) -> Option<AwsError>;

impl Source {
    /// A controller's exception at the field that it is about, ready for people. `None` if the file as it stands isn't refused with
    /// this text, because then the exception is about something else, such as a flag.
    #[must_use]
    pub fn blame<T: DeserializeOwned>(&self, exception: &str, text: &str, rules: Rules<T>) -> Option<String> {
        let AwsError { field, .. } =
            rules(&super::deserialize::read(&self.root).ok()?).filter(|own| own.message == text)?;
        let hint = field.remedy().map(str::to_owned);
        let (mut at, mut path, mut outer) = (None, String::new(), &self.root);
        let steps: Vec<&str> = field.path().split('/').collect();
        for (step, (name_at, node)) in steps.iter().zip(self.root.along(&steps)) {
            path += &if matches!(outer.value, Value::List(_)) { format!("[{step}]") } else { format!(".{step}") };
            // With a remedy, the field's value isn't what is wrong.
            (at, outer) = (Some(if hint.is_some() { name_at } else { node.at }), node);
        }
        let complaint =
            Complaint { at, path: path.trim_prefix('.').to_owned(), message: format!("{exception}: {text}"), hint };
        Some(render(&self.name, &self.text, &[complaint]))
    }

    /// The file with the lines of its fields, for findings about the resource that it describes.
    #[must_use]
    pub fn declaration(&self) -> DeclaredResource {
        let mut field_lines = BTreeMap::new();
        let mut open = vec![(String::new(), &self.root)];
        while let Some((prefix, node)) = open.pop() {
            let parts: Vec<(String, Position, &Node)> = match &node.value {
                Value::List(items) => {
                    items.iter().zip(0..).map(|(item, at): (_, u32)| (at.to_string(), item.at, item)).collect()
                }
                Value::Object(all) => all.iter().map(|one| (one.name.to_lowercase(), one.at, &one.node)).collect(),
                _ => Vec::new(),
            };
            for (step, at, part) in parts {
                field_lines.insert(format!("{prefix}{step}"), at.line);
                open.push((format!("{prefix}{step}/"), part));
            }
        }
        DeclaredResource {
            file: self.name.clone(),
            line: self.root.at.line,
            field_lines,
            ..DeclaredResource::default()
        }
    }

    /// What people call the file.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// All of the file, whatever its members are.
    #[must_use]
    pub fn document(&self) -> serde_json::Value {
        // Every tree is such a value.
        super::deserialize::read(&self.root).unwrap_or_default()
    }

    /// Faults at paths such as `events[2].scale.service`, ready for people: each at the value, or at what is nearest above
    /// it where the file doesn't have it.
    #[must_use]
    pub fn wrong<'a>(&self, faults: impl IntoIterator<Item = (&'a str, &'a str)>) -> LoadError {
        let complaint = |(path, message): (&str, &str)| Complaint {
            at: Some(place(&self.root, path)),
            path: path.to_owned(),
            message: message.to_owned(),
            hint: None,
        };
        let complaints: Vec<Complaint> = faults.into_iter().map(complaint).collect();
        LoadError::Wrong(render(&self.name, &self.text, &complaints))
    }
}

fn place(node: &Node, path: &str) -> Position {
    let path = path.trim_start_matches(['.', '[', ']']);
    let inside = match &node.value {
        // A name may itself have dots, as an image's name does, so the longest name that fits is meant.
        Value::Object(members) => members
            .iter()
            .filter_map(|member| Some((&member.node, path.strip_prefix(&member.name)?)))
            .filter(|(_, rest)| rest.is_empty() || rest.starts_with(['.', '[', ']']))
            .min_by_key(|(_, rest)| rest.len()),
        Value::List(items) => {
            let (index, rest) = path.split_once([']', '.']).unwrap_or((path, ""));
            index.parse().ok().and_then(|index: usize| items.get(index)).map(|item| (item, rest))
        }
        _ => None,
    };
    inside.map_or(node.at, |(node, rest)| place(node, rest))
}
