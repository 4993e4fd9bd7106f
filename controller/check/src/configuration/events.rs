//! Rules of EventBridge whose patterns match none of AWS's events. Only AWS can send events whose source starts with `aws.`.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Account, Consequence, Report, Rule, Unreadable, is_placeholder};

const ECS: &str = "aws.ecs";
const TASK_CHANGE: &str = "ECS Task State Change";
const SERVICE_ACTION: &str = "ECS Service Action";
const DEPLOYMENT_CHANGE: &str = "ECS Deployment State Change";
/// Sources, with detail types that none of the others sends. AWS adds types, so a type that isn't here is never a mistake.
const DETAIL_TYPES: &[(&str, &[&str])] = &[
    (ECS, &["ECS Container Instance State Change", DEPLOYMENT_CHANGE, SERVICE_ACTION, TASK_CHANGE]),
    (
        "aws.autoscaling",
        &[
            "EC2 Instance Launch Successful",
            "EC2 Instance Launch Unsuccessful",
            "EC2 Instance Terminate Successful",
            "EC2 Instance Terminate Unsuccessful",
            "EC2 Instance-launch Lifecycle Action",
            "EC2 Instance-terminate Lifecycle Action",
        ],
    ),
    ("aws.ec2", &[]),
    ("aws.ecr", &["ECR Image Action", "ECR Image Scan"]),
    ("aws.rds", &["RDS DB Instance Event", "RDS DB Snapshot Event"]),
    ("aws.states", &["Step Functions Execution Status Change"]),
];
/// The values of `eventName` that belong to [`DEPLOYMENT_CHANGE`].
const DEPLOYMENT_EVENTS: [&str; 3] =
    ["SERVICE_DEPLOYMENT_COMPLETED", "SERVICE_DEPLOYMENT_FAILED", "SERVICE_DEPLOYMENT_IN_PROGRESS"];

pub(super) const NEVER_MATCHES: Rule = Rule {
    name: "rule-never-matches",
    meaning: "A rule waits for one of AWS's events with a pattern that no such event matches.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    name: String,
    #[serde(default)]
    arn: String,
    state: Option<String>,
    event_pattern: Option<String>,
}

struct Flaw {
    cause: String,
    fix: String,
}

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    for bus in account.list::<Listed>("events:ListEventBuses", json!({}), "EventBuses")? {
        let rules: Vec<Listed> = account.list("events:ListRules", json!({ "EventBusName": bus.name }), "Rules")?;
        for rule in rules.iter().filter(|rule| rule.state.as_deref() != Some("DISABLED")) {
            let pattern = rule.event_pattern.as_deref().and_then(|pattern| pattern.parse::<Value>().ok());
            let Some(Flaw { cause, fix }) = pattern.as_ref().and_then(flaw) else { continue };
            let draft = NEVER_MATCHES.would_fail(account.resource("AWS::Events::Rule", &rule.arn, &rule.name), cause);
            report.add(draft.symptom("The rule never invokes its targets, and nothing reports that.").fix(fix));
        }
    }
    Ok(())
}

/// The texts that a field must equal. `None` if the pattern doesn't have the field, or has an operator or an unknown text there.
fn literals(field: &Value) -> Option<Vec<&str>> {
    let texts = field.as_array()?.iter().map(|value| value.as_str().filter(|text| !is_placeholder(text)));
    texts.collect::<Option<Vec<_>>>().filter(|texts| !texts.is_empty())
}

/// The first flaw, if all alternatives have one.
fn of_all<T>(alternatives: &[T], flaw_of: impl Fn(&T) -> Option<Flaw>) -> Option<Flaw> {
    alternatives.iter().map(flaw_of).collect::<Option<Vec<_>>>()?.into_iter().next()
}

fn flaw(pattern: &Value) -> Option<Flaw> {
    let sources =
        literals(&pattern["source"]).filter(|sources| sources.iter().all(|source| source.starts_with("aws.")))?;
    let types = literals(&pattern["detail-type"]);
    of_all(&sources, |source| {
        let Some(types) = &types else { return misspelled_source(source) };
        of_all(types, |detail_type| {
            misspelled_source(source)
                .or_else(|| wrong_type(source, detail_type))
                .or_else(|| wrong_detail(detail_type, &pattern["detail"]).filter(|_| *source == ECS))
        })
    })
}

fn misspelled_source(source: &str) -> Option<Flaw> {
    let (meant, _) = DETAIL_TYPES.iter().find(|(known, _)| known.eq_ignore_ascii_case(source) && *known != source)?;
    Some(Flaw { cause: format!("No event has the source {source}."), fix: format!("Write {meant}.") })
}

fn wrong_type(source: &str, detail_type: &str) -> Option<Flaw> {
    let letters = |text: &str| text.to_ascii_lowercase().replace([' ', '-', '_'], "");
    let mut known = DETAIL_TYPES.iter().flat_map(|(sender, types)| types.iter().map(move |known| (*sender, *known)));
    let (sender, meant) = known.find(|(_, known)| letters(known) == letters(detail_type))?;
    if meant != detail_type {
        return Some(Flaw {
            cause: format!("No event has the detail type \"{detail_type}\"."),
            fix: format!("Write \"{meant}\"."),
        });
    }
    (sender != source && DETAIL_TYPES.iter().any(|(known, _)| *known == source)).then(|| Flaw {
        cause: format!("The source {source} never sends \"{detail_type}\"."),
        fix: format!("Set the source to {sender}."),
    })
}

/// A field of one of ECS's events that has none of the pattern's values.
fn wrong_detail(detail_type: &str, detail: &Value) -> Option<Flaw> {
    let only = |field: &str, is_impossible: fn(&str) -> bool| {
        literals(&detail[field]).is_some_and(|values| values.into_iter().all(is_impossible))
    };
    let flaw = |cause: String, fix: &str| Some(Flaw { cause, fix: fix.to_owned() });
    if only("clusterArn", |value| !value.starts_with("arn:")) {
        return flaw(
            "The pattern's clusterArn isn't an ARN.".to_owned(),
            "Use the cluster's ARN. In a template, that is `!GetAtt NAME.Arn`.",
        );
    }
    if detail_type == SERVICE_ACTION && only("eventName", |name| DEPLOYMENT_EVENTS.contains(&name)) {
        let cause = format!("The pattern's eventName never occurs in \"{SERVICE_ACTION}\".");
        return flaw(cause, &format!("Set the detail type to \"{DEPLOYMENT_CHANGE}\"."));
    }
    let has_lower_case = |status: &str| status.bytes().any(|byte| byte.is_ascii_lowercase());
    let field = ["lastStatus", "desiredStatus"]
        .into_iter()
        .find(|field| detail_type == TASK_CHANGE && only(field, has_lower_case))?;
    flaw(format!("The pattern's {field} isn't in capitals."), "Write the status as ECS does, such as STOPPED.")
}
