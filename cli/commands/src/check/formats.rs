//! The report of a check as text, JSON, JUnit XML and SARIF 2.1.0.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use drydock_client::failure::Failure;
use drydock_client::output::junit::Case;
use drydock_client::output::{Format, Room, Screen, document, junit, print};
use drydock_proto::control::{CheckResponse, Finding, FindingResource, Verdict};
use drydock_words::findings::{self, Detail, counts, describe, is_failure, label};
use drydock_words::fit::all_wrapped;
use drydock_words::short::times;
use serde_json::{Value, json};

/// The words that start a line and get a colour, with their ANSI codes.
const COLOURS: [(&str, &str); 10] = [
    ("FAILING HERE", "1;31"),
    ("WOULD FAIL ON AWS", "1;31"),
    ("FAILED", "1;31"),
    ("BLOCKED", "1;31"),
    ("  BLOCKED", "1;31"),
    ("PASSED", "1;32"),
    ("OPEN", "1;32"),
    ("Hints:", "1;33"),
    ("Not checked:", "1"),
    ("  Fix:", "1"),
];
/// The column at which the texts beside labels such as `Evidence:` start.
const LABEL_COLUMNS: usize = 12;
/// On a narrower terminal, texts don't hang beside their labels.
const HANGING_COLUMNS_MIN: usize = 40;

/// The format of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum ReportFormat {
    Text,
    Json,
    Junit,
    Sarif,
}

pub(super) fn show(response: &CheckResponse, format: Option<ReportFormat>, screen: &Screen) -> Result<(), Failure> {
    match format {
        None if screen.format != Format::Table => screen.document(response),
        None | Some(ReportFormat::Text) => print(&painted(&text(response, screen.room() == Room::Wide), screen)),
        Some(ReportFormat::Json) => print(&document(response, Format::Json)?),
        Some(ReportFormat::Junit) => print(&junit(response)),
        Some(ReportFormat::Sarif) => print(&document(&sarif(response), Format::Json)?),
    }
}

/// Lines of findings for stdout, wrapped and coloured if that is a terminal.
pub fn painted(lines: &[String], screen: &Screen) -> String {
    let mut text = String::new();
    for line in lines {
        let line =
            if let Room::Columns(columns) = screen.room() { hanging(line, columns) } else { format!("{line}\n") };
        match COLOURS.iter().find(|(word, _)| screen.has_colour() && line.starts_with(word)) {
            Some((word, code)) => text += &line.replacen(word, &format!("\x1b[{code}m{word}\x1b[0m"), 1),
            None => text += &line,
        }
    }
    text
}

/// Wraps a line. A text beside a label stays in its column.
fn hanging(line: &str, columns: usize) -> String {
    let is_label = |margin: &str| margin.starts_with("  ") && (margin.ends_with("  ") || margin.ends_with(": "));
    let parts =
        line.split_at_checked(LABEL_COLUMNS).filter(|(margin, _)| is_label(margin) && columns >= HANGING_COLUMNS_MIN);
    let Some((margin, text)) = parts else { return all_wrapped(&format!("{line}\n"), columns) };
    let wrapped = all_wrapped(text, columns - LABEL_COLUMNS);
    let rows: Vec<&str> = wrapped.lines().map(str::trim_start).collect();
    format!("{margin}{}\n", rows.join(&format!("\n{:LABEL_COLUMNS$}", "")))
}

fn summary(response: &CheckResponse) -> String {
    let examined =
        format!("Examined {}: {}.", times(response.examined_resources, "resource"), counts(&response.findings));
    match response.omitted_findings {
        0 => examined,
        omitted => {
            format!("{examined} {omitted} more didn't fit: narrow the check with --stack, --cluster or --service.")
        }
    }
}

fn text(response: &CheckResponse, is_wide: bool) -> Vec<String> {
    let mut lines = findings::lines(&response.findings, if is_wide { Detail::Full } else { Detail::Usual });
    if !lines.is_empty() {
        lines.push(String::new());
    }
    for dismissal in response.dismissals.iter().filter(|_| is_wide) {
        lines.push(findings::printable(&format!(
            "The cluster has the dismissal {}:{}.",
            dismissal.name, dismissal.resource
        )));
    }
    let verdict = if response.findings.iter().any(is_failure) { "FAILED" } else { "PASSED" };
    lines.push(format!("{verdict}  {}", summary(response)));
    lines
}

fn junit(response: &CheckResponse) -> String {
    // Some readers take a report without tests for an error.
    let mut cases = vec![Case {
        class: "drydock".to_owned(),
        name: "the resources were examined".to_owned(),
        element: "system-out",
        text: summary(response),
        ..Case::default()
    }];
    for finding in &response.findings {
        let resource = finding.resource.clone().unwrap_or_default();
        let element = match finding.verdict() {
            _ if is_failure(finding) => "failure",
            Verdict::Hint if !finding.dismissed => "system-out",
            _ => "skipped",
        };
        cases.push(Case {
            class: finding.name.clone(),
            name: format!("{}: {}", describe(&resource), finding.cause),
            place: in_file(finding).map(|resource| (resource.file.clone(), resource.line.max(1))),
            element,
            text: findings::in_full(finding).join("\n"),
            took: Duration::ZERO,
        });
    }
    junit::suite("drydock check", &cases, Duration::ZERO)
}

fn sarif(response: &CheckResponse) -> Value {
    let mut names: BTreeSet<&str> = response.findings.iter().map(|finding| finding.name.as_str()).collect();
    let used = drydock_check::rules().filter(|rule| names.remove(rule.name));
    let rules: Value =
        used.map(|rule| json!({ "id": rule.name, "shortDescription": { "text": rule.meaning } })).collect();
    let notification = json!({ "level": "note", "message": { "text": summary(response) } });
    json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": { "driver": { "name": "drydock", "version": env!("CARGO_PKG_VERSION"), "rules": rules } },
            "invocations": [{ "executionSuccessful": true, "toolExecutionNotifications": [notification] }],
            "results": response.findings.iter().map(sarif_result).collect::<Value>(),
        }],
    })
}

fn sarif_result(finding: &Finding) -> Value {
    // SARIF's kind `open` means that the tool lacked the information to decide, and requires the level `none`.
    let (kind, level) = match finding.verdict() {
        Verdict::FailingHere | Verdict::WouldFailOnAws => ("fail", "error"),
        Verdict::Hint => ("fail", "note"),
        Verdict::NotChecked | Verdict::Unspecified => ("open", "none"),
    };
    let details: String = findings::details(finding).iter().map(|(label, text)| format!("\n{label}: {text}")).collect();
    // Viewers take square brackets for links.
    let message = format!("{}{details}", finding.cause).replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]");
    json!({
        "ruleId": finding.name,
        "kind": kind,
        "level": level,
        "message": { "text": message },
        "locations": finding.resource.iter().map(|resource| sarif_location(resource, in_file(finding))).collect::<Value>(),
        "suppressions": if finding.dismissed { json!([{ "kind": "external" }]) } else { json!([]) },
        "properties": { "verdict": label(finding.verdict()) },
    })
}

fn in_file(finding: &Finding) -> Option<&FindingResource> {
    findings::declared(finding).filter(|resource| !resource.file.is_empty())
}

fn sarif_location(resource: &FindingResource, declared: Option<&FindingResource>) -> Value {
    let mut location = json!({ "logicalLocations": [{ "name": describe(resource), "fullyQualifiedName": resource.id, "kind": "resource" }] });
    if let Some(resource) = declared {
        location["physicalLocation"] = json!({ "artifactLocation": { "uri": uri(&resource.file) }, "region": { "startLine": resource.line.max(1) } });
    }
    location
}

fn uri(file: &str) -> String {
    let mut uri = if Path::new(file).is_absolute() { "file://" } else { "" }.to_owned();
    for byte in file.trim_start_matches("./").bytes() {
        if byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte) {
            uri.push(byte.into());
        } else {
            uri += &format!("%{byte:02X}");
        }
    }
    uri
}
