//! Finds the values in a template that AWS's schemas forbid. It reads only the template, because the ids and addresses that Drydock
//! gives to resources say nothing about AWS's.

mod branches;
mod buckets;
mod choices;
mod combinations;
mod constraint;
mod forms;
mod functions;
mod judge;
mod relations;
mod sections;

use std::collections::BTreeSet;

use drydock_cloudformation::dry::{Gaps, Guess};
use drydock_cloudformation::proto::state::PlannedResource;
use judge::{Breach, Judge, Kind, is_function};
use relations::{Resource, Stack};
use serde_json::Value;

use crate::{Consequence, Draft, Finding, FindingResource, Rule, Verdict};

const INVALID: Rule = Rule {
    name: "invalid-value",
    meaning: "A value of a template, or a combination of properties, breaks a constraint of AWS's schemas.",
    consequence: Consequence::Refused,
    aws_errors: &["failed to satisfy constraint", "failed validation constraint", "is not a valid enum value"],
};
const RETIRED: Rule = Rule {
    name: "deprecated-engine-version",
    meaning: "A template asks for a version of a database engine that RDS has deprecated.",
    consequence: Consequence::Refused,
    aws_errors: &["Cannot find version"],
};
const UNLISTED: Rule = Rule {
    name: "unlisted-value",
    meaning: "A value of a template is wrong, or newer than Drydock's copy of AWS's schemas.",
    consequence: Consequence::Refused,
    aws_errors: &["is not a valid enum value"],
};

pub(crate) const RULES: &[&Rule] = &[&INVALID, &RETIRED, &UNLISTED];

/// The findings about a template's own fields.
pub(crate) fn of_template(stack: &FindingResource, root: &Value) -> Vec<Draft> {
    forms::of_template(root).iter().map(|breach| finding(stack.clone(), breach)).collect()
}

/// The findings that need the whole template, which no macro may rewrite. `named` takes a resource's logical id and type.
pub(crate) fn of_stack(
    itself: &FindingResource,
    root: &Value,
    resources: &[PlannedResource],
    gaps: &Gaps,
    named: &dyn Fn(&str, &str) -> FindingResource,
) -> Vec<Draft> {
    let guesses = |logical_id: &str| gaps.guessed.get(logical_id).map_or(&[][..], |one| &one.guesses);
    let is_certain = |logical_id: &str| guesses(logical_id).iter().all(|guess| !guess.path.is_empty());
    let own = sections::breaches(root).into_iter().chain(functions::in_conditions(root));
    let mut drafts = Vec::from_iter(own.map(|breach| finding(itself.clone(), &breach)));
    let mut add = |logical_id: &str, type_name: &str, breaches: Vec<Breach>| {
        drafts.extend(breaches.iter().map(|breach| finding(named(logical_id, type_name), breach)));
    };
    // A wrong function can keep its resource out of the plan.
    for (logical_id, entry) in sections::declared(&root["Resources"]) {
        let is_present =
            gaps.broken.contains_key(logical_id) || resources.iter().any(|one| one.logical_id == *logical_id);
        if let Some(type_name) = entry["Type"].as_str().filter(|_| is_present && is_certain(logical_id)) {
            let has_transform = !root["Transform"].is_null();
            add(logical_id, type_name, functions::in_properties(&entry["Properties"], has_transform));
            add(logical_id, type_name, forms::of_declaration(type_name, entry, has_transform));
        }
    }
    let certain = resources.iter().filter(|planned| is_certain(&planned.logical_id)).map(|planned| Resource {
        logical_id: &planned.logical_id,
        type_name: &planned.r#type,
        properties: certain_properties(planned, guesses(&planned.logical_id)),
        written: &root["Resources"][&planned.logical_id]["Properties"],
    });
    let stack = Stack(certain.map(|resource| (resource.logical_id, resource)).collect());
    for resource in stack.0.values() {
        let mut breaches = stack.breaches(resource);
        for guess in guesses(resource.logical_id) {
            breaches.extend(branches::breaches(resource.type_name, resource.written, guess));
        }
        add(resource.logical_id, resource.type_name, breaches);
    }
    drafts
}

/// The findings about a resource's properties. Whatever a guessed condition has chosen counts as unknown.
pub(crate) fn of_resource(resource: &FindingResource, planned: &PlannedResource, guesses: &[Guess]) -> Vec<Draft> {
    let properties = certain_properties(planned, guesses);
    let judge = Judge { has_unknown_properties: !planned.unknown_properties().is_empty() };
    let mut breaches = judge.breaches(constraint::of(&planned.r#type), &properties);
    breaches.extend(combinations::breaches(&planned.r#type, &properties));
    breaches.extend(forms::wrong_types(&planned.r#type, properties));
    // One wrong value can break several constraints. The breaches of a structure are about different properties.
    breaches.sort_by_key(|breach| breach.kind != Kind::Refused);
    let mut quoted = BTreeSet::new();
    breaches.retain(|breach| breach.given.is_none() || quoted.insert((breach.path.clone(), breach.given.clone())));
    breaches.iter().map(|breach| finding(resource.clone(), breach)).collect()
}

/// Removes the findings about the resources that a service has refused, which has AWS's own message for what may be the same mistake.
pub(crate) fn remove_repetitions(findings: &mut Vec<Finding>) {
    let is_own = |finding: &Finding| RULES.iter().any(|rule| rule.name == finding.name);
    let place = |finding: &Finding| finding.resource.as_ref().map(|one| (one.stack.clone(), one.logical_id.clone()));
    let refusals = findings
        .iter()
        .filter(|finding| finding.name == "invalid-resource" && finding.verdict() == Verdict::WouldFailOnAws);
    let refused: BTreeSet<_> = refusals.filter_map(place).filter(|(_, logical_id)| !logical_id.is_empty()).collect();
    findings.retain(|finding| !is_own(finding) || place(finding).is_none_or(|place| !refused.contains(&place)));
}

/// A resource's properties, with `null` for whatever a guessed condition has chosen.
fn certain_properties(planned: &PlannedResource, guesses: &[Guess]) -> Value {
    let mut properties = planned.properties.parse::<Value>().unwrap_or_default();
    for guess in guesses {
        if let Some((_, path)) = guess.path.split_first().filter(|(first, _)| *first == "Properties") {
            forget(&mut properties, path);
        }
    }
    properties
}

/// Replaces the values at a path with `null`, which is unknown. The path has no indices, and may lead into a function.
fn forget(value: &mut Value, path: &[String]) {
    let step = path.split_first().filter(|(name, _)| !name.starts_with("Fn::") && !is_function(value));
    match (step, value) {
        (Some(_), Value::Array(all)) => all.iter_mut().for_each(|item| forget(item, path)),
        (Some((name, rest)), Value::Object(fields)) => forget(fields.entry(name).or_insert(Value::Null), rest),
        (_, value) => *value = Value::Null,
    }
}

fn finding(resource: FindingResource, breach: &Breach) -> Draft {
    let Breach { kind, path, demand, given, intended } = breach;
    let value = given.as_ref().map_or_else(|| path.clone(), |given| format!("The value {given:?} of {path}"));
    let fix = match intended {
        Some(intended) => format!("Change it to {intended}."),
        None if resource.logical_id.is_empty() => "Correct the template.".to_owned(),
        None => format!("Compare it with AWS's reference for {}.", resource.resource_type),
    };
    let quotation = given.as_ref().map(|given| format!(", but the template has {given:?}")).unwrap_or_default();
    let draft = match kind {
        Kind::Refused => INVALID
            .would_fail(resource, format!("AWS requires that {demand}{quotation}."))
            .symptom("The stack can't be created.")
            .fix(fix),
        Kind::Doubtful => INVALID
            .hint(resource, format!("AWS's schema requires that {demand}{quotation}."))
            .symptom("AWS may refuse the resource.")
            .fix(fix),
        Kind::Retired => RETIRED
            .hint(resource, format!("{value} is a deprecated version."))
            .symptom("An existing database keeps running, but RDS refuses to create another one.")
            .fix("Choose a version that `aws rds describe-db-engine-versions` lists."),
        Kind::Unlisted => UNLISTED
            .not_checked(resource, format!("{value} is either wrong or newer than Drydock."))
            .evidence(format!("In Drydock's copy of AWS's schemas, {demand}."))
            .fix(fix),
    };
    draft.at(path.replace('.', "/"))
}
