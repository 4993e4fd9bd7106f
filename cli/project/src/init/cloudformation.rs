//! Finds templates, their required parameters, and the containers that they and their nested templates define. CloudFormation's own
//! evaluator needs a valid template and all its parameters, which are what is being looked for here.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_kit::resources::text;
use serde_json::Value;

use super::UNKNOWN;
use super::candidate::{Candidate, Container, Kind, environment_rank};
use super::files::{Files, folder_of};
use super::inputs::{self, Input};
use crate::project::resolve;

/// Nested stacks of one template, at any depth. Further stacks aren't looked at.
const NESTED_MAX: usize = 200;
/// Bytes of a name. A longer name is unknown.
const NAME_BYTES_MAX: usize = 1_024;

/// What `Ref` and `Fn::GetAtt` give, by `Name` or `Name.Attribute`.
type References = BTreeMap<String, String>;

pub(super) fn find(files: &Files) -> Vec<Candidate> {
    let paths = files.with_extension(&["yaml", "yml", "json", "template", "cfn"]);
    let templates: BTreeMap<PathBuf, Value> =
        paths.filter_map(|path| Some((path.clone(), parse(files, path)?))).collect();
    let mut nested = BTreeSet::new();
    let mut stacks: Vec<Candidate> = templates.keys().map(|path| candidate(&templates, path, &mut nested)).collect();
    stacks.iter_mut().for_each(|stack| stack.is_nested = nested.contains(&stack.path));
    stacks
}

fn parse(files: &Files, path: &Path) -> Option<Value> {
    let text = files.text(path).filter(|text| text.contains("AWS::") && text.contains("Resources"))?;
    files.or_note(path, drydock_cloudformation::to_json(&text)).filter(|template| template["Resources"].is_object())
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The logical id and the properties of each resource of a type.
fn resources<'a>(template: &'a Value, kind: &'a str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    fields(&template["Resources"])
        .filter(move |(_, resource)| resource["Type"] == kind)
        .map(|(id, resource)| (id, &resource["Properties"]))
}

fn candidate(templates: &BTreeMap<PathBuf, Value>, root: &Path, nested: &mut BTreeSet<PathBuf>) -> Candidate {
    let mut stack = Candidate::new(Kind::CloudFormation, root);
    let required = fields(&templates[root]["Parameters"]).filter(|(_, parameter)| parameter.get("Default").is_none());
    stack.inputs = required
        .map(|(name, parameter)| Input::guessed(name, make_up(name, parameter), parameter["Description"].as_str()))
        .collect();
    if templates[root].to_string().contains("\"Fn::ImportValue\"") {
        stack
            .warnings
            .push("The template imports from other stacks. Deploy those first with `drydock stack deploy`.".to_owned());
    }
    let parameters = stack.inputs.iter().filter_map(|input| Some((input.name.clone(), text(input.value.as_ref()?))));
    let mut pending = vec![(root, "", parameters.collect::<References>())];
    for _ in 0..=NESTED_MAX {
        let Some((path, stack_id, mut references)) = pending.pop() else { break };
        collect(&templates[path], stack_id, &mut references, &mut stack);
        for (id, properties) in resources(&templates[path], "AWS::CloudFormation::Stack") {
            let url = evaluate(&properties["TemplateURL"], &references);
            if url.contains("://") || url.contains(UNKNOWN) {
                stack.warnings.push(
                    "The template nests templates by their URLs in S3. Upload those to the cluster first.".to_owned(),
                );
            }
            // The key of a template in S3 usually ends with its path in the project.
            let endings = std::iter::successors(Some(url.as_str()), |url| Some(url.split_once('/')?.1));
            if let Some((child, _)) =
                endings.into_iter().find_map(|ending| templates.get_key_value(&resolve(folder_of(path), ending)))
            {
                nested.insert(child.clone());
                pending.push((child, id, evaluate_all(&properties["Parameters"], &references)));
            }
        }
    }
    stack
}

fn make_up(name: &str, parameter: &Value) -> Option<String> {
    if let Some(allowed) = parameter["AllowedValues"].as_array() {
        return allowed.iter().map(text).min_by_key(|value| environment_rank(value).unwrap_or(usize::MAX));
    }
    let value = inputs::make_up(name).filter(|_| parameter["Type"] == "String")?;
    let limit = |name: &str| text(&parameter[name]).parse::<usize>().ok();
    let has_length =
        (limit("MinLength").unwrap_or(0)..=limit("MaxLength").unwrap_or(usize::MAX)).contains(&value.len());
    let fits =
        |pattern: &str| regex::Regex::new(&format!("^(?:{pattern})$")).is_ok_and(|pattern| pattern.is_match(&value));
    (has_length && parameter["AllowedPattern"].as_str().is_none_or(fits)).then_some(value)
}

fn collect(template: &Value, stack_id: &str, references: &mut References, stack: &mut Candidate) {
    // The default of any other type may be the name of a value in Systems Manager.
    for (name, parameter) in fields(&template["Parameters"]).filter(|(_, parameter)| parameter["Type"] == "String") {
        references.entry(name.clone()).or_insert_with(|| evaluate(&parameter["Default"], &References::new()));
    }
    for (id, properties) in resources(template, "AWS::ECR::Repository") {
        let name = evaluate(&properties["RepositoryName"], references);
        references.insert(format!("{id}.RepositoryUri"), format!("{UNKNOWN}/{name}"));
        references.insert(id.clone(), name.clone());
        stack.repositories.push(name);
    }
    stack.has_services |= resources(template, "AWS::ECS::Service").next().is_some();
    for (id, properties) in resources(template, "AWS::ECS::TaskDefinition") {
        let definitions = properties["ContainerDefinitions"].as_array().into_iter().flatten();
        stack.containers.extend(definitions.filter(|definition| definition.get("Image").is_some()).map(|definition| {
            Container {
                family: evaluate(&properties["Family"], references),
                name: evaluate(&definition["Name"], references),
                image: evaluate(&definition["Image"], references),
                label: format!("{stack_id} {id}"),
            }
        }));
    }
}

fn evaluate_all(values: &Value, references: &References) -> References {
    fields(values).map(|(name, value)| (name.clone(), evaluate(value, references))).collect()
}

fn evaluate(value: &Value, references: &References) -> String {
    let result = match value {
        Value::String(_) | Value::Number(_) => Some(text(value)),
        _ => fields(value).next().and_then(|(function, argument)| call(function, argument, references)),
    };
    result.filter(|name| name.len() <= NAME_BYTES_MAX && !name.contains("{{")).unwrap_or_else(|| UNKNOWN.to_owned())
}

fn call(function: &str, argument: &Value, references: &References) -> Option<String> {
    let join = |items: &Value, separator: &str| {
        let parts: Vec<String> = items.as_array()?.iter().map(|item| evaluate(item, references)).collect();
        Some(parts.join(separator))
    };
    match (function, argument) {
        ("Ref" | "Fn::GetAtt", Value::String(name)) => references.get(name).cloned(),
        ("Fn::GetAtt", parts) => references.get(&join(parts, ".")?).cloned(),
        ("Fn::Join", _) => join(&argument[1], &evaluate(&argument[0], references)),
        ("Fn::Sub", _) => {
            let variables = evaluate_all(&argument[1], references);
            let mut parts = argument.as_str().or(argument[0].as_str())?.split("${");
            let mut result = parts.next()?.to_owned();
            for part in parts {
                let (name, rest) = part.split_once('}')?;
                result.push_str(variables.get(name).or(references.get(name)).map_or(UNKNOWN, String::as_str));
                result.push_str(rest);
            }
            Some(result)
        }
        _ => None,
    }
}
