//! What a resource is like, according to its service.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Scope;
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::case::Case;
use super::{Cloud, resources};

/// Scalars by their paths.
type Observation = BTreeMap<String, String>;

/// The responses to the reads of the case's type, or else the rows of all tables.
pub(super) fn observe(case: &Case<'_>, cloud: &Cloud) -> Observation {
    let mut world = cloud.world.clone();
    let mut whole = json!({});
    if let Some(reads) = case.fixtures.file["Reads"].get(&case.type_name) {
        let mut reads = reads.to_string().replace("<It", &format!("<{}", case.name));
        for resource in resources(cloud) {
            reads = reads.replace(&format!("<{}>", resource.logical_id), &resource.physical_id);
            for (attribute, value) in entries(&resource.values.parse().unwrap_or(Value::Null)) {
                reads = reads.replace(&format!("<{}.{attribute}>", resource.logical_id), &text(value));
            }
        }
        for (operation, request) in entries(&reads.parse().unwrap()) {
            // Many services refuse to read a setting that is absent.
            whole[operation] = drydock_world::ask(&mut world, operation, request).unwrap_or_else(Value::from);
        }
    } else {
        for scope in [world.scope.clone(), Scope { region: "us-east-1".to_owned(), ..world.scope.clone() }] {
            for (name, row) in world.state.documents_from::<RecordedResource>(&scope, "", "") {
                whole[name.to_string()] = json!([row.json.parse::<Value>().unwrap(), row.tags]);
            }
        }
    }
    let ignored = [&case.fixtures.file["History"], case.section("History"), case.section("Implied")];
    let mut observation = Observation::new();
    flatten("", &whole, &ignored.into_iter().flat_map(items).map(text).collect(), &mut observation);
    observation
}

/// An empty value counts as absent. `ignored` has the names of fields, and `NAME=VALUE` for a field with one value.
fn flatten(path: &str, value: &Value, ignored: &BTreeSet<String>, observation: &mut Observation) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                if !ignored.contains(name) && !ignored.contains(&format!("{name}={}", text(field))) {
                    flatten(&format!("{path}/{name}"), field, ignored, observation);
                }
            }
        }
        Value::Array(all) => {
            all.iter().enumerate().for_each(|(at, item)| flatten(&format!("{path}/{at}"), item, ignored, observation));
        }
        scalar if matches!(text(scalar).as_str(), "" | "false") => {}
        scalar => drop(observation.insert(path.to_owned(), text(scalar))),
    }
}

pub(super) fn differences(actual: &Observation, expected: &Observation) -> Vec<String> {
    let paths: BTreeSet<&String> = actual.keys().chain(expected.keys()).collect();
    let differing = paths.into_iter().filter(|path| actual.get(*path) != expected.get(*path));
    let line = |path: &String| {
        let [found, wanted] =
            [actual, expected].map(|observation| observation.get(path).map_or("absent", String::as_str));
        format!("{path} is {found}, not {wanted}")
    };
    differing.map(line).collect()
}
