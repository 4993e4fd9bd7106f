//! Collects the services, containers and repositories of a module and of the modules that it calls.

use hcl_edit::structure::Block;
use serde_json::Value;

use super::evaluate::{Evaluator, Scope};
use super::functions::{decode_json, text};
use super::literal;
use crate::init::candidate::{Candidate, Container};
use crate::init::{UNKNOWN, has_word};

/// Levels of modules. Deeper modules aren't looked at.
const DEPTH_MAX: usize = 8;
/// What a visit to a module counts against the evaluator's bound.
const MODULE_WORK: usize = 1_000;

pub(super) fn collect(evaluator: &Evaluator<'_>, scope: &Scope<'_>, stack: &mut Candidate) {
    if calls(scope).count() > DEPTH_MAX || !evaluator.spend(MODULE_WORK) {
        return;
    }
    let resources = |kind| evaluator.blocks(&scope.folder, "resource").filter(move |block| block.has_labels(&[kind]));
    stack.has_services |= resources("aws_ecs_service").next().is_some();
    for block in resources("aws_ecr_repository") {
        for (_, instance) in evaluator.instances(block, scope) {
            stack.repositories.extend(evaluator.attribute(block, "name", &instance).as_ref().map(text));
        }
    }
    for block in resources("aws_ecs_task_definition") {
        for (_, instance) in evaluator.instances(block, scope) {
            let attribute = |name| evaluator.attribute(block, name, &instance).as_ref().map(text);
            let task = unknown_container(block, scope, attribute("family"));
            let definitions = attribute("container_definitions").and_then(|json| decode_json(&json));
            let containers = definitions.map_or_else(Vec::new, |definitions| containers_in(&definitions, &task));
            stack.containers.extend(if containers.is_empty() { vec![task] } else { containers });
        }
    }
    for block in evaluator.blocks(&scope.folder, "data") {
        if let [kind, name] = &block.labels[..]
            && ["terraform_remote_state", "aws_ecr_repository", "aws_route53_zone", "aws_acm_certificate"]
                .contains(&kind.as_str())
            && !block.body.has_attribute("count")
        {
            stack.warnings.push(format!(
                "The stack reads data.{}.{}, which a new cluster lacks.",
                kind.as_str(),
                name.as_str()
            ));
        }
    }
    for call in evaluator.blocks(&scope.folder, "module") {
        for (_, instance) in evaluator.instances(call, scope) {
            if let Some(inside) = instance.inside(call) {
                collect(evaluator, &inside, stack);
            } else if literal(call, "source").is_some_and(|source| has_word(source, &["ecs", "fargate"])) {
                // The module's code isn't here, but such modules name their arguments much as ECS does.
                let arguments = evaluator.attributes(&call.body, &instance).into();
                let containers = containers_in(&arguments, &unknown_container(call, scope, None));
                stack.has_services |= !containers.is_empty();
                stack.containers.extend(containers);
            }
        }
    }
}

/// The `module` blocks that lead to a scope.
fn calls<'a>(scope: &Scope<'a>) -> impl Iterator<Item = &'a Block> + use<'a> {
    std::iter::successors(scope.caller, |(_, outer)| outer.caller).map(|(call, _)| call)
}

fn unknown_container(block: &Block, scope: &Scope<'_>, family: Option<String>) -> Container {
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
