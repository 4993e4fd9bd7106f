//! Turns Terraform's machine-readable output into progress and errors.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::Once;

use drydock_client::failure::Failure;
use drydock_terraform::{Block, Diagnosis, Fault, Repair};
use serde::Deserialize;

use super::Root;
use super::doubts::Guesses;
use super::workspace::{Prepared, Workspace};
use crate::files;
use crate::progress::Progress;
use crate::tool::Ending;

/// Further errors are left in the tool's log.
const ERRORS_MAX: usize = 20;
/// Further errors are repaired in a later run.
const ERRORS_KEPT_MAX: usize = 200;
const SLOW_TYPES: [&str; 6] = [
    "aws_lb",
    "aws_alb",
    "aws_db_instance",
    "aws_rds_cluster",
    "aws_elasticache_cluster",
    "aws_elasticache_replication_group",
];
const SLOW_NOTE: &str =
    "  Before version 6, the AWS provider waits a minute or more for a new load balancer or database.";
/// Terraform's errors have no codes, but these titles stand for one kind each.
const UNKNOWN_COUNTS: [&str; 2] = ["Invalid count argument", "Invalid for_each argument"];
/// These errors occur whichever values an expression is given.
const MISSPELLINGS: [&str; 5] = [
    "Call to unknown function",
    "Invalid reference",
    "Not enough function arguments",
    "Reference to undeclared",
    "Too many function arguments",
];
/// A part of an error, and the advice for it.
const ADVICE: [(&str, &str); 3] = [
    (
        "checksums previously recorded",
        "The stack's lock file may lack this platform. `terraform providers lock` adds it.",
    ),
    (
        "Misdirected Request",
        "A request for a server outside the cluster was blocked. A newer AWS provider may send it to the cluster.",
    ),
    ("already exists", "All projects share the cluster, so another project may have a resource of that name."),
];

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Message {
    ApplyStart {
        hook: Hook,
    },
    /// A change has taken another ten seconds.
    ApplyProgress {
        hook: Hook,
    },
    ApplyErrored {
        hook: Hook,
    },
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
    end: Position,
}

#[derive(Deserialize)]
struct Position {
    line: usize,
    byte: usize,
}

/// An error that has a place in the stack.
pub(super) struct Problem {
    /// In the copy.
    pub(super) file: PathBuf,
    pub(super) line: usize,
    /// The user's name for the place.
    place: String,
    /// The block or the local.
    pub(super) address: String,
    pub(super) message: String,
    /// Terraform would fail in the real account too.
    pub(super) is_mistake: bool,
    pub(super) repairs: Vec<Repair>,
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.place, self.message)
    }
}

/// What an `apply` or a `destroy` has said so far.
pub(super) struct Report<'a> {
    root: &'a Root<'a>,
    workspace: &'a Workspace<'a>,
    prepared: &'a Prepared,
    progress: Progress,
    errors: Vec<Diagnostic>,
    /// The plan has succeeded.
    is_applying: bool,
    has_changed: bool,
    /// Present if the tool has failed.
    failure: Option<Ending>,
}

impl<'a> Report<'a> {
    pub(super) fn new(root: &'a Root<'a>, workspace: &'a Workspace<'a>, prepared: &'a Prepared) -> Self {
        let progress = Progress::new(workspace.site.context.screen, "planning");
        Self {
            root,
            workspace,
            prepared,
            progress,
            errors: Vec::new(),
            is_applying: false,
            has_changed: false,
            failure: None,
        }
    }

    pub(super) fn observe(&mut self, line: Option<&str>) {
        match line.map(serde_json::from_str) {
            None => self.progress.report_if_due(),
            Some(Ok(Message::ApplyStart { hook })) if hook.action != "read" => {
                self.is_applying = true;
                self.progress.begin(&hook.resource.addr);
            }
            Some(Ok(Message::ApplyProgress { hook }))
                if hook.action == "create" && SLOW_TYPES.contains(&&*hook.resource.resource_type) =>
            {
                static EXPLANATION: Once = Once::new();
                EXPLANATION.call_once(|| self.workspace.site.context.screen.note(SLOW_NOTE));
            }
            Some(Ok(Message::ApplyComplete { hook })) if hook.action != "read" => {
                self.has_changed = true;
                self.progress.finish(&hook.resource.addr);
            }
            Some(Ok(Message::ApplyErrored { hook })) if hook.action != "read" => {
                self.progress.finish(&hook.resource.addr)
            }
            Some(Ok(Message::Diagnostic { diagnostic })) => self.add(diagnostic),
            Some(_) => {}
        }
    }

    fn add(&mut self, diagnostic: Diagnostic) {
        if diagnostic.summary == "Value for undeclared variable" {
            let fact = diagnostic.detail.split_once(" but ").map_or(&*diagnostic.detail, |(fact, _)| fact);
            self.workspace.site.context.screen.note(&format!("warning: {fact}."));
        }
        if diagnostic.severity == "error" && self.errors.len() < ERRORS_KEPT_MAX {
            self.errors.push(diagnostic);
        }
    }

    pub(super) fn end(&mut self, ending: Ending) {
        self.failure = Some(ending).filter(|ending| !ending.status.success());
    }

    /// The blocks that have the place of an error. A module that is called twice has each block twice.
    fn blocks_of(&self, error: &Diagnostic) -> Vec<&'a Block> {
        let Some(range) = &error.range else { return Vec::new() };
        let file = self.file_of(range);
        let blocks = self.prepared.configuration.blocks().iter();
        blocks.filter(|block| block.file == file && block.lines.contains(&range.start.line)).collect()
    }

    /// Terraform gives up on a provider whose plan changes once the unknown values are known. Such an error has no place, and is gone in the
    /// next run, because the resources behind those values exist by then.
    pub(super) fn deserves_another_run(&self) -> bool {
        self.has_changed && self.errors.iter().any(|error| error.range.is_none())
    }

    fn file_of(&self, range: &Range) -> PathBuf {
        files::normalized(&self.workspace.root.join(&range.filename))
    }

    /// The resources that must exist before Terraform can evaluate the counts that have failed.
    pub(super) fn prerequisites(&self) -> BTreeSet<String> {
        let counts = self.errors.iter().filter(|error| UNKNOWN_COUNTS.contains(&&*error.summary));
        let ranges = counts.filter_map(|error| error.range.as_ref());
        let places: Vec<_> = ranges.map(|range| (self.file_of(range), range.start.line)).collect();
        self.prepared.configuration.prerequisites(&places)
    }

    fn diagnose(&self, error: &Diagnostic, fault: &Fault, guesses: &Guesses<'_>) -> Diagnosis {
        let is_misspelt = MISSPELLINGS.iter().any(|title| error.summary.starts_with(title));
        let of_expression = || self.prepared.configuration.diagnose(fault, &|source| guesses.has(source));
        let diagnosis = (!is_misspelt).then(of_expression).flatten().unwrap_or_else(|| {
            let blocks = self.blocks_of(error);
            let is_certain = !blocks.is_empty() && blocks.iter().all(|block| guesses.behind(block).is_empty());
            Diagnosis { is_mistake: is_misspelt || (is_certain && !self.is_applying), repairs: Vec::new() }
        });
        // The stack's own version may accept it. Such an error is shown as it is, without a repair or a verdict.
        if diagnosis.is_mistake && self.prepared.has_other_version { Diagnosis::default() } else { diagnosis }
    }

    /// The errors that have a place, each place once.
    pub(super) fn problems(&self, guesses: &Guesses<'_>) -> Result<Vec<Problem>, Failure> {
        let configuration = &self.prepared.configuration;
        let mut places = BTreeSet::new();
        let mut problems = Vec::new();
        for (error, range) in self.errors.iter().filter_map(|error| Some((error, error.range.as_ref()?))) {
            let (file, line, bytes) = (self.file_of(range), range.start.line, range.start.byte..range.end.byte);
            let Some(address) = configuration.address_at(&file, line) else { continue };
            if !places.insert((file.clone(), bytes.start, bytes.end)) {
                continue;
            }
            let edited = crate::templates::source::read(&file)?;
            let fault = Fault { file: file.clone(), edited, bytes, is_late: self.is_applying };
            let Diagnosis { is_mistake, repairs } = self.diagnose(error, &fault, guesses);
            let detail = error.detail.split_whitespace().collect::<Vec<_>>().join(" ");
            let detail = detail.split_inclusive(". ").next().unwrap_or_default().trim_end_matches(['.', ' ']);
            let summary = error.summary.trim_end_matches('.');
            problems.push(Problem {
                place: format!("{}:{line}", self.root.shown(self.workspace, &range.filename)),
                message: if detail.is_empty() { format!("{summary}.") } else { format!("{summary}: {detail}.") },
                is_mistake,
                repairs,
                file,
                line,
                address,
            });
        }
        Ok(problems)
    }

    fn describe(&self, error: &Diagnostic, guesses: &Guesses<'_>) -> String {
        let place = error.range.as_ref().map_or_else(String::new, |range| {
            format!("{}:{}: ", self.root.shown(self.workspace, &range.filename), range.start.line)
        });
        // The user can't pass Terraform's options.
        let detail = error.detail.split_once(" Use a -var").map_or(&*error.detail, |(fact, _)| fact);
        let mut lines = vec![format!("  {place}{}", error.summary)];
        lines.extend(detail.lines().filter(|line| !line.is_empty()).map(|line| format!("    {line}")));
        let sources: BTreeSet<&str> =
            self.blocks_of(error).into_iter().flat_map(|block| guesses.behind(block)).collect();
        if !sources.is_empty() {
            lines.push(format!("    This may be due to the guess for {}.", Vec::from_iter(sources).join(", ")));
        }
        lines.join("\n")
    }

    pub(super) fn conclude(self, verb: &str, guesses: &Guesses<'_>) -> Result<(), Failure> {
        let Some(ending) = &self.failure else {
            self.progress.conclude();
            return Ok(());
        };
        let mut errors: Vec<String> = self.errors.iter().map(|error| self.describe(error, guesses)).collect();
        errors.dedup();
        errors.truncate(ERRORS_MAX);
        if errors.is_empty() {
            errors.push(ending.status.to_string());
            errors.extend(ending.last_lines.lines().filter(|line| !line.starts_with('{')).map(str::to_owned));
        }
        Err(failure(self.workspace, verb, errors.join("\n").trim_end()))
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
