//! What differs between two revisions of a service, member by member. Items of a list that have a name are compared by it, so a
//! variable that is put in front changes nothing else.

use std::collections::{BTreeMap, BTreeSet};

use drydock_proto::ecs::TaskDefinition;
use serde_json::{Value, json};

/// Members of a task definition that nobody wrote.
const DERIVED: [&str; 9] = [
    "taskDefinitionArn",
    "revision",
    "status",
    "registeredAt",
    "registeredBy",
    "deregisteredAt",
    "deleteRequestedAt",
    "compatibilities",
    "requiresAttributes",
];

/// A member that differs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// Such as `containerDefinitions[app].image`.
    pub path: String,
    /// Absent where it is new.
    pub before: Option<String>,
    /// Absent where it is gone.
    pub after: Option<String>,
}

/// All that a revision's tasks are made from: their task definition, and what their service adds.
#[must_use]
pub fn made_from(definition: &TaskDefinition, service: Value) -> Value {
    let mut document = json!(definition);
    if let Some(members) = document.as_object_mut() {
        members.retain(|name, _| !DERIVED.contains(&name.as_str()));
        members.insert("service".to_owned(), service);
    }
    document
}

/// All differences, by path.
#[must_use]
pub fn between(before: &Value, after: &Value) -> Vec<Difference> {
    let (mut old, mut new) = (BTreeMap::new(), BTreeMap::new());
    flatten(String::new(), before, &mut old);
    flatten(String::new(), after, &mut new);
    let paths: BTreeSet<&String> =
        old.keys().chain(new.keys()).filter(|path| old.get(*path) != new.get(*path)).collect();
    let differs = |path: &String| Difference {
        path: path.clone(),
        before: old.get(path).cloned(),
        after: new.get(path).cloned(),
    };
    paths.into_iter().map(differs).collect()
}

fn flatten(path: String, value: &Value, into: &mut BTreeMap<String, String>) {
    match value {
        Value::Null => {}
        Value::Object(members) => {
            // The path has an item's name already.
            let is_named = path.ends_with(']') && members.len() > 1;
            for (name, member) in members.iter().filter(|(name, _)| !(is_named && *name == "name")) {
                flatten(if path.is_empty() { name.clone() } else { format!("{path}.{name}") }, member, into);
            }
        }
        Value::Array(items) if items.iter().all(Value::is_object) => {
            for (at, item) in items.iter().enumerate() {
                let name = item["name"].as_str().map_or_else(|| at.to_string(), str::to_owned);
                flatten(format!("{path}[{name}]"), item, into);
            }
        }
        Value::String(text) => drop(into.insert(path, text.clone())),
        other => drop(into.insert(path, other.to_string())),
    }
}
