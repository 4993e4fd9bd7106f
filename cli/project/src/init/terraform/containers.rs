//! Collects the services, containers and repositories of a module and of the modules that it calls.

use std::collections::BTreeSet;
use std::path::PathBuf;

use drydock_terraform::Node;
use drydock_terraform::guess::{Names as _, decode_json, text};
use serde_json::{Map, Value};

use super::scope::Scope;
use super::{literal, state};
use crate::init::candidate::{Candidate, Container, count};
use crate::init::{UNKNOWN, has_word};

/// Levels of modules. Deeper modules aren't looked at.
const DEPTH_MAX: usize = 8;
/// What a visit to a module counts against the stack's budget.
const MODULE_WORK: usize = 1_000;

/// The resources that a module is assumed to have if its code isn't here.
const REMOTE_SIZE: u32 = 8;
/// Arguments that only the module of a service has.
const SERVICE_ARGUMENTS: [&str; 8] = [
    "services",
    "desired_count",
    "service_count",
    "container_port",
    "container_definitions",
    "container_definition_json",
    "task_definition",
    "task_cpu",
];

/// Returns the folders of the modules that were visited.
pub(super) fn collect(scope: &Scope<'_>, stack: &mut Candidate) -> BTreeSet<PathBuf> {
    let mut visited = BTreeSet::from([scope.folder.clone()]);
    if calls(scope).count() > DEPTH_MAX || !scope.budget().spend(MODULE_WORK) {
        return visited;
    }
    let resources = |kind: &'static str| scope.blocks("resource").filter(move |block| block.label(0) == kind);
    stack.services = stack
        .services
        .saturating_add(count(resources("aws_ecs_service").chain(resources("aws_ecs_express_gateway_service"))));
    stack.size = stack.size.saturating_add(count(scope.blocks("resource")));
    for block in resources("aws_ecr_repository") {
        for (_, instance) in scope.instances(block) {
            stack.repositories.extend(instance.argument(block, "name").as_ref().map(text));
        }
    }
    for block in resources("aws_ecs_task_definition") {
        for (_, instance) in scope.instances(block) {
            let attribute = |name| instance.argument(block, name).as_ref().map(text);
            let task = unknown_container(block, scope, attribute("family"));
            let definitions = attribute("container_definitions").and_then(|json| decode_json(&json));
            let containers = definitions.map_or_else(Vec::new, |definitions| containers_in(&definitions, &task));
            stack.containers.extend(if containers.is_empty() { vec![task] } else { containers });
        }
    }
    let states = scope.blocks("data").filter_map(|block| state::remote_state(block, scope));
    stack.links.remote_states.extend(states);
    for call in scope.blocks("module") {
        let Some(source) = literal(call, "source") else { continue };
        for (_, instance) in scope.instances(call) {
            match instance.inside(call) {
                Some(inside) if !inside.folder.read_dir().is_ok_and(|mut entries| entries.next().is_some()) => {
                    let folder = scope.root.files.relative(&inside.folder);
                    stack.blockers.insert(format!(
                        "The module {folder} is missing; it may be a git submodule, or be fetched by the deployment."
                    ));
                }
                Some(inside) => visited.extend(collect(&inside, stack)),
                None => {
                    let is_of_interest = has_word(source, &["ecs", "fargate"])
                        || SERVICE_ARGUMENTS[1..].iter().any(|name| call.argument(name).is_some());
                    let arguments = if is_of_interest { instance.arguments(call) } else { Map::new() };
                    collect_remote(source, &unknown_container(call, scope, None).label, &arguments, stack);
                }
            }
        }
    }
    visited
}

/// The code of a remote module isn't here, but such modules name their arguments much as ECS does.
pub(super) fn collect_remote(source: &str, label: &str, arguments: &Map<String, Value>, stack: &mut Candidate) {
    stack.size = stack.size.saturating_add(REMOTE_SIZE);
    if source.starts_with("s3::") || source.starts_with("gcs::") {
        stack
            .blockers
            .insert(format!("The module {source} is in a bucket, and Drydock gives Terraform no credentials for it."));
    }
    let address = source.split('?').next().unwrap_or(source);
    let is_ecs = has_word(address, &["ecs", "fargate"]);
    let takes = |names: &[&str]| names.iter().any(|name| arguments.contains_key(*name));
    if !is_ecs && !takes(&SERVICE_ARGUMENTS[1..]) {
        return;
    }
    let unknown = || UNKNOWN.to_owned();
    let task = Container { family: unknown(), name: unknown(), image: unknown(), label: label.to_owned() };
    let containers = containers_in(&arguments.clone().into(), &task);
    let is_part = has_word(address, &["definition", "scheduled", "cron"]) || has_word(label, &["scheduled", "cron"]);
    let is_service = has_word(address, &["service", "app"]) || takes(&SERVICE_ARGUMENTS) || !containers.is_empty();
    stack.services = stack.services.saturating_add(u32::from(is_service && !is_part));
    stack.containers.extend(containers);
}

/// The `module` blocks that lead to a scope.
fn calls<'a>(scope: &Scope<'a>) -> impl Iterator<Item = &'a Node> + use<'a> {
    std::iter::successors(scope.caller, |(_, outer)| outer.caller).map(|(call, _)| call)
}

fn unknown_container(block: &Node, scope: &Scope<'_>, family: Option<String>) -> Container {
    let labels: Vec<&str> =
        calls(scope).chain([block]).filter_map(|block| Some(block.labels.last()?.as_str())).collect();
    let family = family.unwrap_or_else(|| UNKNOWN.to_owned());
    Container { family, name: UNKNOWN.to_owned(), image: UNKNOWN.to_owned(), label: labels.join(" ") }
}

/// Every object that has an image. `task` has what is known from outside.
fn containers_in(value: &Value, task: &Container) -> Vec<Container> {
    let field = |names: &[&str]| names.iter().find_map(|name| value.get(name)).map(text);
    if let Some(image) =
        field(&["image", "container_image", "task_container_image", "docker_image", "image_url", "image_uri"])
    {
        let name = field(&["container_name", "name"]).unwrap_or_else(|| task.name.clone());
        return vec![Container { name, image, ..task.clone() }];
    }
    match value {
        Value::Array(items) => items.iter().flat_map(|item| containers_in(item, task)).collect(),
        // In a map of containers, the key is the name.
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, field)| containers_in(field, &Container { name: name.clone(), ..task.clone() }))
            .collect(),
        _ => Vec::new(),
    }
}
