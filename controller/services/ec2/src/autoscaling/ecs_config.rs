//! Translates the other ways of configuring ECS's agent into lines of `/etc/ecs/ecs.config`: `AWS::CloudFormation::Init`, Bottlerocket's
//! TOML, PowerShell and shell variables. Replicas run [`implied_by`], so its results change only with a schema.

use std::collections::BTreeMap;

use drydock_kit::table::{Extra, Operation};
use serde_json::{Value, json};

/// The field in which a stack gives an instance, a group, a launch template or a launch configuration the lines from its metadata.
pub(crate) const FIELD: &str = "EcsConfig";
const CLUSTER: &str = "ECS_CLUSTER=";
const ATTRIBUTES: &str = "ECS_INSTANCE_ATTRIBUTES=";
const QUOTES: [char; 4] = [' ', '"', '\'', '\\'];
/// A longer header of a TOML table is cut off, because each key of the table repeats it.
const TABLE_CHARS_MAX: usize = 64;

/// Lets an operation take [`FIELD`].
pub(crate) const fn with_ecs_config(operation: Operation) -> Operation {
    const EXTRAS: &[Extra] = &[(FIELD, Value::is_string)];
    operation.extended(EXTRAS)
}

/// The agent's settings in the commands and files of `AWS::CloudFormation::Init`.
pub(crate) fn of_metadata(metadata: &Value) -> Option<String> {
    let mut lines = Vec::new();
    let mut pending = vec![metadata];
    while let Some(value) = pending.pop() {
        match value {
            Value::Object(fields) => pending.extend(fields.values().rev()),
            Value::Array(items) => pending.extend(items.iter().rev()),
            Value::String(text) => {
                lines.extend(text.lines().filter(|line| line.contains(CLUSTER) || line.contains(ATTRIBUTES)))
            }
            _ => {}
        }
    }
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// The lines that user data implies without spelling them out.
pub(super) fn implied_by(user_data: &str) -> String {
    let mut table = String::new();
    let mut variables: BTreeMap<&str, &str> = BTreeMap::new();
    let mut attributes = BTreeMap::new();
    let mut cluster = None;
    for line in user_data.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        if let Some((_, value)) = line.split_once(CLUSTER) {
            let variable = value.trim_start_matches(QUOTES).strip_prefix('$');
            let name = variable.and_then(|rest| {
                rest.trim_start_matches('{')
                    .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
                    .next()
            });
            cluster = name.map_or(Some(value), |name| variables.get(name).copied());
            variables.extend(cluster.map(|value| ("ECS_CLUSTER", value)));
        } else if line.contains("Initialize-ECSAgent") {
            cluster = line.split_once("-Cluster ").map(|(_, value)| value).or(cluster);
        } else if let Some((header, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            table = format!("{header:.TABLE_CHARS_MAX$}.");
        } else if let Some((key, value)) = line.split_once('=') {
            variables.insert(key.trim_start_matches("export "), value);
            let path = format!("{table}{key}").replace(QUOTES, "");
            if path == "settings.ecs.cluster" {
                cluster = Some(value);
            } else if let Some(name) = path.strip_prefix("settings.ecs.instance-attributes.") {
                attributes.extend(value.split(['"', '\'']).nth(1).map(|text| (name.to_owned(), text)));
            }
        }
    }
    let cluster_line = cluster.map(|name| format!("{CLUSTER}{name}\n"));
    let attribute_line = (!attributes.is_empty()).then(|| format!("{ATTRIBUTES}{}\n", json!(attributes)));
    cluster_line.into_iter().chain(attribute_line).collect()
}
