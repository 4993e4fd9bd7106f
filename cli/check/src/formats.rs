//! The report of a check as text, JSON, JUnit XML, SARIF and Markdown.

use std::path::{Path, PathBuf};
use std::time::Duration;

use drydock_client::failure::Failure;
use drydock_client::findings::painted;
use drydock_client::output::junit::{self, Case};
use drydock_client::output::{Format, Room, Screen, document, print};
use drydock_explain::findings::{self, Detail, describe, is_failure};
use drydock_proto::control::{CheckResponse, Verdict};

use super::sarif::{self, in_file};
use super::summary::{Summary, is_incomplete, missing_facts};
use super::{change, markdown};

/// The findings that describe how a resource behaves on a Drydock cluster, and say nothing about AWS.
const ABOUT_CLUSTERS: [&str; 2] = ["stored-only", "metric-not-published"];
/// The text of a report names this many changed resources, unless it is wide. The others are counted.
const CHANGES_MAX: usize = 20;

/// The format of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum ReportFormat {
    Text,
    Json,
    Junit,
    Sarif,
    Markdown,
}

/// The settings of a report beside its content.
#[derive(Clone, Copy)]
pub(super) struct Style<'a> {
    pub(super) format: Option<ReportFormat>,
    /// Whether the check has examined files instead of a running cluster.
    pub(super) is_of_files: bool,
    pub(super) fallback_file: Option<&'a Path>,
}

/// A further copy of the report, so that one run can serve a log, a summary and a code scanner.
#[derive(Debug, Clone)]
pub(super) struct ReportFile {
    format: ReportFormat,
    path: PathBuf,
}

impl ReportFile {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').filter(|(_, path)| !matches!(*path, "" | "-"));
        let (format, path) =
            parts.ok_or("write FORMAT=FILE, such as sarif=drydock.sarif; --format chooses what is printed")?;
        let format = clap::ValueEnum::from_str(format, false);
        Ok(Self {
            format: format.map_err(|_| "the formats are text, json, junit, sarif and markdown")?,
            path: path.into(),
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Whether writing it would destroy this file.
    pub(super) fn replaces(&self, file: &Path) -> bool {
        self.path.canonicalize().is_ok_and(|path| file.canonicalize().is_ok_and(|file| file == path))
    }

    pub(super) fn write(&self, summary: Summary<'_>, style: Style<'_>, screen: &Screen) -> Result<(), Failure> {
        let report = render(summary, self.format, style, screen.room() == Room::Wide, |lines| lines.join("\n") + "\n")?;
        std::fs::write(&self.path, report).map_err(Failure::system(format!("can't write {}", self.path.display())))
    }
}

pub(super) fn show(summary: Summary<'_>, style: Style<'_>, screen: &Screen) -> Result<(), Failure> {
    if style.format.is_none() && screen.format != Format::Table {
        return screen.document(summary.response);
    }
    let format = style.format.unwrap_or(ReportFormat::Text);
    print(&render(summary, format, style, screen.room() == Room::Wide, |lines| painted(lines, screen))?)
}

fn render(
    summary: Summary<'_>,
    format: ReportFormat,
    style: Style<'_>,
    is_wide: bool,
    lay_out: impl FnOnce(&[String]) -> String,
) -> Result<String, Failure> {
    let response = summary.response;
    let shown = (style.is_of_files && !is_wide).then(|| about_aws(response));
    let for_people = Summary { response: shown.as_ref().unwrap_or(response), ..summary };
    match format {
        ReportFormat::Text => Ok(lay_out(&text(for_people, is_wide))),
        ReportFormat::Markdown => Ok(markdown::comment(for_people)),
        ReportFormat::Json => document(response, Format::Json),
        ReportFormat::Junit => Ok(junit(summary)),
        ReportFormat::Sarif => {
            document(&sarif::document(summary, &sarif::fallback_file(style.fallback_file)), Format::Json)
        }
    }
}

/// The response without the findings about a cluster, which a check of files doesn't have.
pub(super) fn about_aws(response: &CheckResponse) -> CheckResponse {
    let mut shown = response.clone();
    shown.findings.retain(|finding| !ABOUT_CLUSTERS.contains(&finding.name.as_str()));
    shown
}

pub(super) fn text(summary: Summary<'_>, is_wide: bool) -> Vec<String> {
    let response = summary.response;
    let mut lines = findings::lines(&response.findings, if is_wide { Detail::Full } else { Detail::Usual });
    if !lines.is_empty() {
        lines.push(String::new());
    }
    let changes: Vec<String> = response.comparison.iter().flat_map(change::lines).collect();
    if !changes.is_empty() {
        let shown = if is_wide { changes.len() } else { changes.len().min(CHANGES_MAX) };
        lines.push("Changes:".to_owned());
        lines.extend(changes[..shown].iter().map(|line| format!("- {line}")));
        lines.extend(
            (shown < changes.len()).then(|| format!("… and {} more, which --wide lists.", changes.len() - shown)),
        );
        lines.push(String::new());
    }
    for dismissal in response.dismissals.iter().filter(|_| is_wide) {
        lines.push(findings::printable(&format!(
            "The cluster has the dismissal {}:{}.",
            dismissal.name, dismissal.resource
        )));
    }
    lines.extend(summary.lines(is_wide));
    lines
}

pub(super) fn junit(summary: Summary<'_>) -> String {
    let response = summary.response;
    // A failure's first line is its message.
    let mut lines = summary.lines(true);
    lines.rotate_right(1);
    // Some readers take a report without tests for an error.
    let mut cases = vec![Case {
        class: "drydock".to_owned(),
        name: "the resources were examined".to_owned(),
        element: if summary.falls_short() { "failure" } else { "system-out" },
        text: lines.join("\n"),
        ..Case::default()
    }];
    for entry in summary.services() {
        let service = entry.service.clone().unwrap_or_default();
        cases.push(Case {
            class: "coverage".to_owned(),
            name: format!("{} was judged", describe(&service)),
            place: (!service.file.is_empty()).then(|| (service.file.clone(), service.line.max(1))),
            element: if is_incomplete(entry) { "skipped" } else { "" },
            text: missing_facts(std::slice::from_ref(entry)).join("\n"),
            took: Duration::ZERO,
        });
    }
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
