//! Where in a file a value stands whose path is known, for faults that are found only when all is read. No IO.

use super::blame::Source;
use super::complaint::{Complaint, LoadError, render};
use super::tree::{Node, Position, Value};

impl Source {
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
