//! The machine images and the public parameters that AWS and its partners publish for every account.

mod catalog;
mod infrastructure;

use std::collections::BTreeMap;

pub(crate) use catalog::{IMAGES, Image};
use drydock_kit::{Scope, State};
use serde_json::json;

const ROOT: &str = "/aws/service/";
const FLUENT_BIT: &str = "aws-for-fluent-bit/";
const FLUENT_BIT_TAGS: [&str; 3] = ["stable", "latest", "init-latest"];

/// The value of a public parameter.
pub(crate) fn parameter(scope: &Scope, name: &str) -> Option<String> {
    let relative = name.strip_prefix(ROOT)?;
    if let Some(tag) = relative.strip_prefix(FLUENT_BIT).filter(|tag| is_version(tag.trim_start_matches("init-"))) {
        return Some(fluent_bit_image(tag));
    }
    let current = [ROOT, &unpinned(relative)].concat();
    parameters(scope, &current).remove(&current)
}

/// The public parameters whose names start with `prefix`, and perhaps some of their neighbours.
pub(crate) fn parameters(scope: &Scope, prefix: &str) -> BTreeMap<String, String> {
    let Some(prefix) = prefix.strip_prefix(ROOT) else { return BTreeMap::new() };
    let mut found = infrastructure::parameters(scope, prefix);
    found.extend(FLUENT_BIT_TAGS.map(|tag| ([FLUENT_BIT, tag].concat(), fluent_bit_image(tag))));
    for image in IMAGES.iter() {
        for path in image.paths.iter().filter(|path| overlaps(path, prefix)) {
            found.extend(parameters_of(scope, image, path));
        }
    }
    found.into_iter().map(|(name, value)| ([ROOT, &name].concat(), value)).collect()
}

/// Whether an image, by its id or as `resolve:ssm:PARAMETER`, has ECS's agent.
pub(crate) fn is_optimized_for_ecs(state: &State, scope: &Scope, reference: &str) -> bool {
    let id = match reference.strip_prefix("resolve:ssm:") {
        Some(name) if name.starts_with("/aws/service/ecs/optimized-ami/") => return true,
        Some(name) => parameter(scope, name),
        None => Some(reference.to_owned()),
    };
    let mut known = IMAGES.iter().filter(|image| image.has_agent() && image.first_schema() <= state.schema());
    id.is_some_and(|id| known.any(|image| image.id(scope) == id))
}

/// Whether some names start with both prefixes.
fn overlaps(one: &str, other: &str) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

fn is_version(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_digit())
        && text.bytes().all(|byte| byte.is_ascii_hexdigit() || b".-".contains(&byte))
}

fn fluent_bit_image(tag: &str) -> String {
    format!("public.ecr.aws/aws-observability/aws-for-fluent-bit:{tag}")
}

/// Each family has one image here, so the name of any particular release stands for the current release.
fn unpinned(name: &str) -> String {
    let parts: Vec<&str> = name.split('/').collect();
    let current = parts.iter().enumerate().map(|(position, part)| match (parts[0], position) {
        ("bottlerocket", 3) | ("debian", 3) if is_version(part) => "latest",
        ("canonical", 5) if is_version(part) => "current",
        ("ecs", 3..) if part.contains("-ami-") => "recommended",
        _ => *part,
    });
    current.collect::<Vec<_>>().join("/")
}

/// The parameters of an image at and below one of its paths.
fn parameters_of(scope: &Scope, image: &Image, path: &str) -> Vec<(String, String)> {
    let id = image.id(scope);
    if !image.has_agent() {
        return vec![(path.to_owned(), id)];
    }
    if path.starts_with("bottlerocket/") {
        return vec![
            (format!("{path}/image_id"), id),
            (format!("{path}/image_version"), catalog::BOTTLEROCKET.to_owned()),
        ];
    }
    let agent_version = drydock_model::capabilities::ECS_AGENT_VERSION.map(|number| number.to_string()).join(".");
    let metadata = json!({
        "image_id": id, "image_name": image.name, "image_version": catalog::RELEASE, "os": image.system, "schema_version": 1,
        "ecs_agent_version": agent_version, "ecs_runtime_version": "Docker version 25.0.8",
    });
    let fields = drydock_kit::resources::entries(&metadata);
    let fields = fields.map(|(field, value)| (format!("{path}/{field}"), drydock_kit::resources::text(value)));
    fields.chain([(path.to_owned(), metadata.to_string())]).collect()
}
