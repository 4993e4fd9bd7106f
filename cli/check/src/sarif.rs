//! The report of a check in the part of SARIF 2.1.0 that GitHub reads. GitHub refuses a file in which a result has no physical location,
//! and it turns every result into an alert, whatever its `kind` and its `suppressions` say.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use drydock_explain::findings::{self, describe, impact, in_short, label};
use drydock_proto::control::{Finding, FindingResource, Verdict};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::summary::{Outcome, Summary};

const PROJECT_FILE: &str = "drydock.yaml";
/// The files that can stand for a folder's stack, the best first.
const MAIN_FILES: [&str; 9] = [
    PROJECT_FILE,
    "main.tf",
    "terragrunt.hcl",
    "cdk.json",
    "template.yaml",
    "template.yml",
    "compose.yaml",
    "docker-compose.yml",
    "README.md",
];

/// The file for findings that have none: `given` if it is a file, and otherwise the best file in that folder or in the working folder.
pub(super) fn fallback_file(given: Option<&Path>) -> PathBuf {
    let folder = match given {
        Some(file) if !file.is_dir() => return file.to_owned(),
        folder => folder.unwrap_or(Path::new(".")),
    };
    let entries = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let rank = |file: &Path| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let known = MAIN_FILES.iter().position(|main| *main == name).unwrap_or(MAIN_FILES.len());
        (name == "README.md", known, file.extension().is_none_or(|ending| ending != "tf"), name.starts_with('.'))
    };
    let files: BTreeSet<PathBuf> = entries.filter(|entry| entry.is_file()).collect();
    let (stack_files, others): (Vec<_>, Vec<_>) = files.into_iter().partition(|file| {
        let (_, known, is_other, _) = rank(file);
        known < MAIN_FILES.len() || !is_other
    });
    let above = || {
        let folder = folder.canonicalize().ok()?;
        folder.ancestors().map(|parent| parent.join(PROJECT_FILE)).find(|file| file.is_file())
    };
    let best = |files: Vec<PathBuf>| files.into_iter().min_by_key(|file| rank(file));
    best(stack_files).or_else(above).or_else(|| best(others)).unwrap_or_else(|| folder.join(PROJECT_FILE))
}

pub(super) fn document(summary: Summary<'_>, fallback_file: &Path) -> Value {
    // GitHub closes the alert of a finding that a report lacks, so the preexisting ones are results too.
    let is_alert = |finding: &&Finding| !finding.dismissed && finding.verdict() != Verdict::NotChecked;
    let (alerts, others): (Vec<&Finding>, Vec<&Finding>) = summary.response.findings.iter().partition(is_alert);
    let mut names: BTreeSet<&str> = alerts.iter().map(|finding| finding.name.as_str()).collect();
    let used = drydock_check::rules().filter(|rule| names.remove(rule.name));
    let rules: Value =
        used.map(|rule| json!({ "id": rule.name, "shortDescription": { "text": rule.meaning } })).collect();
    let notification = |level: &str, text: &str| json!({ "level": level, "message": { "text": escaped(text) } });
    let level = if summary.outcome() == Outcome::Incomplete { "warning" } else { "note" };
    let mut notifications = vec![notification(level, &summary.lines(true).join("\n"))];
    let unchecked = others.into_iter().filter(|finding| !finding.dismissed);
    notifications.extend(unchecked.map(|finding| notification("note", &format!("Not checked: {}", in_short(finding)))));
    let fallback_file = fallback_file.to_string_lossy();
    json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": { "driver": { "name": "drydock", "version": env!("CARGO_PKG_VERSION"), "rules": rules } },
            "invocations": [{ "executionSuccessful": true, "toolExecutionNotifications": notifications }],
            "results": alerts.into_iter().map(|finding| result(finding, &fallback_file)).collect::<Value>(),
            "properties": { "outcome": summary.label(), "coverage": summary.response.coverage },
        }],
    })
}

/// Viewers take square brackets for links.
fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]")
}

fn result(finding: &Finding, fallback_file: &str) -> Value {
    let details: String = findings::details(finding).iter().map(|(label, text)| format!("\n{label}: {text}")).collect();
    let (file, line) = in_file(finding).map_or((fallback_file, 1), |resource| (&resource.file, resource.line.max(1)));
    let logical = |resource: &FindingResource| json!({ "name": describe(resource), "fullyQualifiedName": resource.id, "kind": "resource" });
    json!({
        "ruleId": finding.name,
        "kind": "fail",
        "level": if finding.verdict() == Verdict::Hint { "note" } else { "error" },
        "message": { "text": escaped(&format!("{}{details}", finding.cause)) },
        "locations": [{
            "logicalLocations": finding.resource.iter().map(logical).collect::<Value>(),
            "physicalLocation": { "artifactLocation": { "uri": uri(file) }, "region": { "startLine": line } },
        }],
        "suppressions": [],
        "properties": {
            "verdict": label(finding.verdict()), "consequence": impact(finding.consequence()), "preexisting": finding.preexisting,
        },
    })
}

/// The first of a finding's resources that has a file.
pub(super) fn in_file(finding: &Finding) -> Option<&FindingResource> {
    findings::resources(finding).find(|resource| !resource.file.is_empty())
}

fn uri(file: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    let scheme = if Path::new(file).is_absolute() { "file://" } else { "" };
    format!("{scheme}{}", utf8_percent_encode(file.trim_start_matches("./"), ESCAPED))
}
