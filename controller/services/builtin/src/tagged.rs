//! Declares the resources of the built-in APIs to the Resource Groups Tagging API.

use drydock_kit::taggable::{Notation, Retagging, Taggable};
use serde_json::Value;

pub(crate) const TAGGABLE: &[Taggable] = &[
    // The state lists the resources of all four APIs together.
    Taggable::new("ecs", Notation::ECS).listed_by(|query| query.tagged()),
    Taggable::new("logs", Notation::LOGS).under("log-group:"),
    Taggable::new("secretsmanager", Notation::usual("SecretId")),
    Taggable { request: parameter_request, ..Taggable::new("ssm", Notation::usual("ResourceId")) }
        .under("parameter/")
        .written_by("AddTagsToResource", "RemoveTagsFromResource"),
];

/// The names `a` and `/a` have the same ARN.
fn parameter_request(retagging: &Retagging<'_>) -> Value {
    let Retagging { query, path, .. } = *retagging;
    let name = if query.state.parameter(query.scope, path).is_some() { path.to_owned() } else { format!("/{path}") };
    retagging.request_with_type("Parameter", &name)
}
