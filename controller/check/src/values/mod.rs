//! Finds the values in a template that AWS's schemas forbid. It reads only the template, because the ids and addresses that Drydock
//! gives to resources say nothing about AWS's.

mod choices;
mod constraint;
mod forms;
mod judge;

use std::collections::BTreeSet;

use drydock_cloudformation::dry::Guess;
use drydock_cloudformation::proto::state::PlannedResource;
use judge::{Breach, Judge, Kind, is_function};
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

/// The findings about a resource's properties. Whatever a guessed condition has chosen counts as unknown.
pub(crate) fn of_resource(resource: &FindingResource, planned: &PlannedResource, guesses: &[Guess]) -> Vec<Draft> {
    let Ok(mut properties) = planned.properties.parse::<Value>() else { return Vec::new() };
    for guess in guesses {
        if let Some((_, path)) = guess.path.split_first().filter(|(first, _)| *first == "Properties") {
            forget(&mut properties, path);
        }
    }
    let judge = Judge { has_unknown_properties: !planned.unknown_properties().is_empty() };
    let mut breaches = judge.breaches(constraint::of(&planned.r#type), &properties);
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
    let refusals = findings.iter().filter(|finding| {
        matches!(finding.name.as_str(), "invalid-resource" | "refused-on-aws")
            && finding.verdict() == Verdict::WouldFailOnAws
    });
    let refused: BTreeSet<_> = refusals.filter_map(place).filter(|(_, logical_id)| !logical_id.is_empty()).collect();
    findings.retain(|finding| !is_own(finding) || place(finding).is_none_or(|place| !refused.contains(&place)));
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
    match kind {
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
    }
}
