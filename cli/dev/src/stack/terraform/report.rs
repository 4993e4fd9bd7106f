//! Turns Terraform's machine-readable output into progress and errors.

use std::path::PathBuf;

use drydock_client::failure::Failure;
use serde::Deserialize;

use super::rules::STOP_MARK;
use super::workspace::{Workspace, refusal};
use crate::stack::files;
use crate::stack::progress::Progress;
use crate::stack::tool::Ending;

/// Further errors are left in the tool's log.
const ERRORS_MAX: usize = 20;
const SLOW_TYPES: [&str; 6] = [
    "aws_lb",
    "aws_alb",
    "aws_db_instance",
    "aws_rds_cluster",
    "aws_elasticache_cluster",
    "aws_elasticache_replication_group",
];
/// A part of an error, and the advice for it.
const ADVICE: [(&str, &str); 5] = [
    (
        "checksums previously recorded",
        "The stack's lock file may lack this platform. `terraform providers lock` adds it.",
    ),
    (
        "No value for required variable",
        "Set the variables in drydock.yaml, or as TF_VAR_NAME. Made-up keys and secrets will do.",
    ),
    (
        "Misdirected Request",
        "A request for a server outside the cluster was blocked. A newer AWS provider may send it to the cluster.",
    ),
    ("no matching", "Data sources read the cluster, so create the resources that the stack expects there first."),
    ("already exists", "All projects share the cluster, so another project may have a resource of that name."),
];

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Message {
    ApplyStart {
        hook: Hook,
    },
    #[serde(alias = "apply_errored")]
    ApplyComplete {
        hook: Hook,
    },
    Diagnostic {
        diagnostic: Diagnostic,
    },
}

#[derive(Deserialize)]
struct Hook {
    resource: Resource,
    action: String,
}

#[derive(Deserialize)]
struct Resource {
    addr: String,
    resource_type: String,
}

#[derive(Deserialize)]
struct Diagnostic {
    severity: String,
    summary: String,
    detail: String,
    range: Option<Range>,
}

#[derive(Deserialize)]
struct Range {
    filename: PathBuf,
    start: Position,
}

#[derive(Deserialize)]
struct Position {
    line: usize,
}

/// What an `apply` or a `destroy` has said so far.
pub(super) struct Report<'a> {
    workspace: &'a Workspace<'a>,
    progress: Progress,
    has_explained_wait: bool,
    errors: Vec<String>,
    refusals: Vec<String>,
}

impl<'a> Report<'a> {
    pub(super) fn new(workspace: &'a Workspace<'a>) -> Self {
        let progress = Progress::new(workspace.site.context.screen, "planning");
        Self { workspace, progress, has_explained_wait: false, errors: Vec::new(), refusals: Vec::new() }
    }

    pub(super) fn observe(&mut self, line: Option<&str>) {
        match line.map(serde_json::from_str) {
            None => self.progress.report_if_due(),
            Some(Ok(Message::ApplyStart { hook })) if hook.action != "read" => self.begin(&hook),
            Some(Ok(Message::ApplyComplete { hook })) if hook.action != "read" => {
                self.progress.finish(&hook.resource.addr)
            }
            Some(Ok(Message::Diagnostic { diagnostic })) => self.add(diagnostic),
            Some(_) => {}
        }
    }

    fn begin(&mut self, hook: &Hook) {
        self.progress.begin(&hook.resource.addr);
        if hook.action == "create" && SLOW_TYPES.contains(&&*hook.resource.resource_type) && !self.has_explained_wait {
            self.has_explained_wait = true;
            let note = "  The AWS provider waits a minute or more for a new load balancer or database. Later runs are quicker.";
            self.workspace.site.context.screen.note(note);
        }
    }

    fn add(&mut self, diagnostic: Diagnostic) {
        let Diagnostic { severity, summary, detail, range } = diagnostic;
        let place = range.map_or_else(String::new, |range| {
            format!("{}:{}: ", self.workspace.shown(&range.filename), range.start.line)
        });
        if summary == "Value for undeclared variable" {
            let fact = detail.split_once(" but ").map_or(&*detail, |(fact, _)| fact);
            self.workspace.site.context.screen.note(&format!("warning: {fact}."));
        }
        if severity != "error" || self.errors.len() + self.refusals.len() >= ERRORS_MAX {
            return;
        }
        if let Some((reason, _)) = detail.split_once(STOP_MARK).and_then(|(_, rest)| rest.split_once('"')) {
            self.refusals.push(format!("{place}{reason}"));
            return;
        }
        // The user can't pass Terraform's options.
        let detail = detail.split_once(" Use a -var").map_or(&*detail, |(fact, _)| fact);
        let lines = detail.lines().filter(|line| !line.is_empty());
        self.errors.push(lines.fold(format!("  {place}{summary}"), |text, line| format!("{text}\n    {line}")));
    }

    pub(super) fn conclude(self, verb: &str, ending: &Ending) -> Result<(), Failure> {
        if ending.status.success() {
            self.progress.conclude();
            return Ok(());
        }
        if !self.refusals.is_empty() {
            return Err(refusal(&self.refusals));
        }
        let errors = if self.errors.is_empty() {
            let plain_lines: Vec<&str> = ending.last_lines.lines().filter(|line| !line.starts_with('{')).collect();
            format!("{}\n{}", ending.status, plain_lines.join("\n"))
        } else {
            self.errors.join("\n")
        };
        Err(failure(self.workspace, verb, errors.trim_end()))
    }
}

pub(super) fn failure(workspace: &Workspace<'_>, verb: &str, errors: &str) -> Failure {
    let mut text = format!("`{} {verb}` failed:\n{errors}", files::name(&workspace.program));
    for (_, advice) in ADVICE.iter().filter(|(symptom, _)| errors.contains(symptom)) {
        text.push_str(&format!("\nhint: {advice}"));
    }
    Failure::Other(text)
}

/// Terraform's plain output from its first error on.
pub(super) fn errors_in(output: &str) -> &str {
    output.find("Error: ").map_or(output, |start| &output[start..])
}
