//! The calls that AWS makes on a user's behalf. Each template in this folder is correct, and allows nothing that it doesn't need.
//!
//! A template ends with a table of changes: `#> OLD -> NEW && OLD -> NEW => FINDINGS => PHRASE`. A change replaces the first
//! occurrence of its text. The phrase is optional, and must occur in the findings.

mod enforcement;
mod identities;
mod live;

use drydock_check::{Finding, Verdict};

use crate::support::deploy;

const NAMES: [&str; 8] = [
    "malformed-policy",
    "missing-permission",
    "missing-role",
    "role-not-trusted",
    "resource-policy",
    "key-policy",
    "unknown-role",
    "unreadable-resources",
];

/// A template and the rows of its table.
fn fixture(name: &str) -> (String, Vec<String>) {
    let text = std::fs::read_to_string(format!("tests/permissions/{name}.txt")).unwrap();
    let mut parts = text.split("\n#> ").map(|part| part.trim().to_owned());
    (parts.next().unwrap(), parts.collect())
}

/// Writes out the abbreviations in a template.
pub(crate) fn expand(template: &str) -> String {
    template
        .replace("ALLOW", "Effect: Allow, Action:")
        .replace("DENY", "Effect: Deny, Action:")
        .replace("TRUST<", "AssumeRolePolicyDocument: { Statement: [{ Effect: Allow, Action: sts:AssumeRole, Principal: { Service: ")
        .replace(">TRUST", " } }] }")
        .replace("GRANTS:", "Policies:\n      - PolicyName: own\n        PolicyDocument:\n         Version: '2012-10-17'\n         Statement:")
        .replace("HERE", "us-east-1:123456789012")
}

fn relevant(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| NAMES.contains(&finding.name.as_str()));
    findings
}

pub(crate) fn summary(findings: &[Finding]) -> String {
    let lines = findings.iter().map(|finding| {
        let verdict = match finding.verdict() {
            Verdict::FailingHere => "failing",
            Verdict::WouldFailOnAws => "fails",
            Verdict::Hint => "hint",
            _ => "unchecked",
        };
        let resource = finding.resource.as_ref().unwrap();
        let name = if resource.logical_id.is_empty() { &resource.name } else { &resource.logical_id };
        format!("{verdict} {} {name}", finding.name)
    });
    if findings.is_empty() { "clean".to_owned() } else { lines.collect::<Vec<_>>().join(", ") }
}

pub(crate) fn changed(template: &str, changes: &str) -> String {
    let mut template = template.to_owned();
    for change in changes.split(" && ") {
        let (old, new) = change.split_once(" ->").unwrap();
        assert!(template.contains(old), "{old}");
        template = template.replacen(old, new.trim(), 1);
    }
    expand(&template)
}

fn assert_table(name: &str) {
    let (template, rows) = fixture(name);
    let findings = deploy(&expand(&template)).findings();
    assert_eq!(summary(&relevant(findings.clone())), "clean", "{findings:#?}");
    let mut mistakes = Vec::new();
    for row in rows {
        let columns: Vec<&str> = row.split(" => ").collect();
        let findings = relevant(deploy(&changed(&template, columns[0])).findings());
        let texts: Vec<String> = findings
            .iter()
            .map(|finding| format!("{} {} {}", finding.cause, finding.evidence.join(" "), finding.fix))
            .collect();
        if summary(&findings) != columns[1] || columns.get(2).is_some_and(|phrase| !texts.concat().contains(phrase)) {
            mistakes.push(format!("{row}\n    {}: {}", summary(&findings), texts.join("\n    ")));
        }
    }
    mistakes.extend(unnoticed_misspellings(&template));
    assert!(mistakes.is_empty(), "{}\n{findings:#?}", mistakes.join("\n"));
}

/// Misspells each action and each service principal in turn. That must give one finding, which names the original.
fn unnoticed_misspellings(template: &str) -> Vec<String> {
    let is_separator = |letter: char| letter.is_whitespace() || "[],<>".contains(letter);
    let mut mistakes = Vec::new();
    let mut end = 0;
    for piece in template.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let position = end + word.len();
        end += piece.len();
        let is_action =
            word.split_once(':').is_some_and(|(_, name)| name.starts_with(char::is_uppercase) && !name.ends_with(':'));
        if !word.starts_with(char::is_lowercase) || !(is_action || word.ends_with(".amazonaws.com")) {
            continue;
        }
        let findings =
            relevant(deploy(&expand(&[&template[..position], "x", &template[position..]].concat())).findings());
        if !matches!(&findings[..], [finding] if finding.verdict() != Verdict::NotChecked && finding.cause.contains(word))
        {
            mistakes.push(format!("{word} in line {}: {}", template[..position].lines().count(), summary(&findings)));
        }
    }
    mistakes
}

#[test]
fn the_calls_for_starting_a_task_are_checked() {
    assert_table("execution_role");
}

#[test]
fn the_calls_for_exec_file_systems_and_log_routers_are_checked() {
    assert_table("task_role");
}

#[test]
fn the_calls_for_container_instances_are_checked() {
    assert_table("instances");
}

#[test]
fn the_calls_for_rules_and_schedules_are_checked() {
    assert_table("automation");
}

#[test]
fn the_calls_for_workflows_are_checked() {
    assert_table("workflows");
}

#[test]
fn the_calls_for_topics_alarms_buckets_and_log_groups_are_checked() {
    assert_table("deliveries");
}

#[test]
fn the_calls_for_functions_and_apis_are_checked() {
    assert_table("functions");
}

#[test]
fn the_calls_for_deployments_and_load_balancers_are_checked() {
    assert_table("deployments");
}

#[test]
fn the_calls_for_pipelines_are_checked() {
    assert_table("pipelines");
}

#[test]
fn the_calls_for_builds_are_checked() {
    assert_table("builds");
}

#[test]
fn grants_and_the_policies_of_secrets_count() {
    let template = fixture("execution_role").0.replace("kms:Decrypt", "kms:Other");
    let mut deployed = deploy(&expand(&template));
    assert_eq!(summary(&relevant(deployed.findings())), "fails missing-permission Role");

    let role = format!("arn:aws:iam::123456789012:role/{}", deployed.id("Role"));
    let grant = serde_json::json!({ "KeyId": deployed.id("Key"), "GranteePrincipal": role, "Operations": ["Decrypt"] });
    deployed.call("kms:CreateGrant", grant);
    assert_eq!(relevant(deployed.findings()), []);

    let policy = r#"{ "Statement": { "Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*" } }"#;
    deployed
        .call("secretsmanager:PutResourcePolicy", serde_json::json!({ "SecretId": "token", "ResourcePolicy": policy }));
    assert_eq!(summary(&relevant(deployed.findings())), "fails resource-policy Secret");
}
