//! Replaces the free text of task definitions and services that may hold credentials, so that a written scenario can be shared.
//! Simulated containers use none of this text. Pure.

use drydock_client::failure::Failure;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// ECS refuses some empty values, so each value is replaced with this word.
const OMITTED: &str = "omitted";
/// Labels with this prefix tell simulated containers how to behave.
const SIMULATION_LABELS: &str = "drydock.sim/";
/// Options of log drivers and of FireLens whose values ECS validates.
const KEPT_OPTIONS: [&str; 7] = [
    "awslogs-create-group",
    "awslogs-group",
    "awslogs-region",
    "config-file-type",
    "enable-ecs-log-metadata",
    "max-buffer-size",
    "mode",
];

/// A copy of a request without the values.
pub(super) fn redacted<T: Serialize + DeserializeOwned>(request: &T) -> Result<T, Failure> {
    let copy = serde_json::to_value(request).and_then(|mut document| {
        redact(&mut document);
        serde_json::from_value(document)
    });
    copy.map_err(|error| Failure::Other(format!("a task definition can't be written: {error}")))
}

/// Fields are found by name at any depth, because containers, daemons, volumes and Service Connect share them.
pub(super) fn redact(request: &mut Value) {
    match request {
        Value::Array(items) => items.iter_mut().for_each(redact),
        Value::Object(fields) => fields.iter_mut().for_each(|(name, field)| redact_field(name, field)),
        _ => {}
    }
}

fn redact_field(name: &str, field: &mut Value) {
    match (name, field) {
        ("environment" | "tags", Value::Array(pairs)) => {
            pairs.iter_mut().filter_map(|pair| pair.get_mut("value")).for_each(omit);
        }
        ("command" | "entryPoint", Value::Array(words)) => {
            // The first word of a health check says how the others are run.
            let has_form = matches!(words.first().and_then(Value::as_str), Some("CMD" | "CMD-SHELL" | "NONE"));
            let kept = usize::from(has_form);
            words.truncate(kept + 1);
            words.iter_mut().skip(kept).for_each(omit);
        }
        ("dockerLabels" | "labels" | "driverOpts" | "options" | "hookDetails", Value::Object(entries)) => {
            for (key, value) in entries {
                let is_kept = match name {
                    "dockerLabels" => key.starts_with(SIMULATION_LABELS),
                    "options" => KEPT_OPTIONS.contains(&key.as_str()),
                    _ => false,
                };
                if !is_kept {
                    omit(value);
                }
            }
        }
        (_, field) => redact(field),
    }
}

fn omit(value: &mut Value) {
    *value = OMITTED.into();
}
