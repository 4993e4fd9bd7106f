//! The input that a rule's target gets: the event, a constant, a part of the event, or a filled template.

use std::borrow::Cow;

use drydock_kit::Origin::Aws;
use drydock_kit::{Apply, SCHEMA_KEPT_DATA};
use serde_json::{Value, json};

use crate::resource::{Fields as _, Flaw, ISO, first_problem, format_time, render};

/// Characters of a constant input or a template. More are refused.
const TEXT_CHARS_MAX: usize = 8_192;
/// Bytes of a filled template. The invocation of a larger one fails.
const FILLED_BYTES_MAX: usize = 1 << 20;
const RESERVED: [&str; 5] = ["rule-arn", "rule-name", "event.ingestion-time", "event", "event.json"];

/// The value at a path such as `$.detail.containers[0].name` or `$.resources[*]`.
pub(super) fn at_path<'a>(value: &'a Value, path: &str) -> Option<Cow<'a, Value>> {
    let steps: Vec<&str> = path.strip_prefix('$')?.split(['.', '[', ']']).filter(|step| !step.is_empty()).collect();
    walk(value, &steps)
}

fn walk<'a>(value: &'a Value, steps: &[&str]) -> Option<Cow<'a, Value>> {
    match (value, steps) {
        (_, []) => Some(Cow::Borrowed(value)),
        (Value::Array(items), ["*", rest @ ..]) => {
            Some(Cow::Owned(items.iter().filter_map(|item| walk(item, rest)).map(Cow::into_owned).collect()))
        }
        (Value::Array(items), [index, rest @ ..]) => walk(items.get(index.parse::<usize>().ok()?)?, rest),
        (_, [name, rest @ ..]) => walk(value.get(name)?, rest),
    }
}

/// The name in the placeholder at the start of a text.
fn placeholder(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('<')?;
    let end = inner.find(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter))?;
    (end > 0 && inner[end..].starts_with('>')).then(|| &inner[..end])
}

pub(super) fn check(target: &Value) -> Result<(), Flaw> {
    let (id, template, paths) = (
        target.text("Id"),
        target["InputTransformer"].text("InputTemplate"),
        &target["InputTransformer"]["InputPathsMap"],
    );
    let forms = ["Input", "InputPath", "InputTransformer"].into_iter().filter(|name| target.has(name)).count();
    let all_paths: Vec<&Value> =
        paths.as_object().into_iter().flat_map(|paths| paths.values()).chain(target.get("InputPath")).collect();
    let is_path = |path: &&Value| path.as_str().is_some_and(|path| path.starts_with('$') && path.len() <= 256);
    let is_known =
        |name: &&str| paths.has(name) || name.strip_prefix("aws.events.").is_some_and(|name| RESERVED.contains(&name));
    let unknown =
        template.match_indices('<').filter_map(|(at, _)| placeholder(&template[at..])).find(|name| !is_known(name));
    let is_broken = template.trim_start().starts_with('{')
        && fill(template, false, |_| None).is_ok_and(|text| text.parse::<Value>().is_err());
    first_problem(&[
        (is_broken, Aws, &format!("Invalid InputTemplate for target {id}: the template isn't JSON.")),
        (
            forms > 1,
            Aws,
            &format!("Only one of Input, InputPath, or InputTransformer must be provided for target {id}."),
        ),
        (
            [template, target.text("Input")].iter().any(|text| text.chars().count() > TEXT_CHARS_MAX),
            Aws,
            "An input can have at most 8192 characters.",
        ),
        (
            target.has("Input") && serde_json::from_str::<Value>(target.text("Input")).is_err(),
            Aws,
            &format!("JSON syntax error in input for target {id}."),
        ),
        (
            all_paths.len() > 100 || !all_paths.iter().all(is_path),
            Aws,
            &format!("An input path of target {id} is invalid."),
        ),
        (
            unknown.is_some(),
            Aws,
            &format!("InputTemplate for target {id} contains invalid placeholder {}.", unknown.unwrap_or_default()),
        ),
    ])
}

pub(super) fn for_target(target: &Value, event: &Value, rule_arn: &str, apply: &Apply<'_>) -> Result<String, String> {
    let transformer = &target["InputTransformer"];
    if let Some(constant) = target["Input"].as_str() {
        return Ok(constant.to_owned());
    }
    if transformer.is_null() {
        return Ok(at_path(event, target["InputPath"].as_str().unwrap_or("$"))
            .map_or_else(|| "{}".to_owned(), |part| part.to_string()));
    }
    let template = transformer.text("InputTemplate");
    let is_strict = drydock_kit::fidelity::has_aws_results(apply.state) && template.trim_start().starts_with('{');
    // In this one variable, AWS spells the type differently.
    let respelled = |(name, value): (String, Value)| match name.as_str() {
        "detail-type" if apply.schema >= SCHEMA_KEPT_DATA => ("detailType".to_owned(), value),
        _ => (name, value),
    };
    fill(template, is_strict, |name| match name.strip_prefix("aws.events.") {
        Some("rule-arn") => Some(json!(rule_arn)),
        Some("rule-name") => Some(json!(super::last(rule_arn))),
        Some("event.ingestion-time") => Some(json!(format_time(ISO, apply.now))),
        Some("event") => {
            Some(event.as_object()?.clone().into_iter().filter(|(name, _)| name != "detail").map(respelled).collect())
        }
        Some(_) => Some(event.clone()),
        None => at_path(event, transformer["InputPathsMap"].text(name)).map(Cow::into_owned),
    })
}

/// Replaces the placeholders. Values are always escaped, so an event can't change the structure of the input.
/// With `is_strict`, a value whose own quotes would end a string fails, as it does in a JSON template on AWS.
fn fill(template: &str, is_strict: bool, value_of: impl Fn(&str) -> Option<Value>) -> Result<String, String> {
    let (mut filled, mut rest, mut in_string, mut is_escaped) = (String::new(), template, false, false);
    while let Some(letter) = rest.chars().next() {
        let Some(name) = placeholder(rest).filter(|_| !is_escaped) else {
            in_string ^= letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            filled.push(letter);
            rest = &rest[letter.len_utf8()..];
            continue;
        };
        rest = &rest[name.len() + 2..];
        let value = value_of(name).unwrap_or(json!(""));
        if in_string && is_strict && !value.is_string() && value.to_string().contains('"') {
            return Err(format!(
                "The transformed input isn't JSON, because <{name}> is an object or an array within quotes."
            ));
        }
        if in_string {
            // As on AWS, an object within a string loses its quotes.
            let quoted = if value.is_string() { value } else { json!(render(value).replace('"', "")) }.to_string();
            filled.push_str(&quoted[1..quoted.len() - 1]);
        } else {
            filled.push_str(&render(value));
        }
        if filled.len() > FILLED_BYTES_MAX {
            return Err("The transformed input is larger than 1 MiB.".to_owned());
        }
    }
    Ok(filled)
}
