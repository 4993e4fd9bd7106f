//! Applies a root module, and tries again where Terraform has failed only because this account isn't the real one.

use std::collections::BTreeSet;

use drydock_client::failure::Failure;
use drydock_terraform::Repair;

use super::doubts::Guesses;
use super::report::{Problem, Report};
use super::workspace::{Prepared, Workspace};
use super::{Root, change};
use crate::files;

/// Has the repairs of the last `apply`, for `plan` and `destroy`.
const REPAIRS_FILE: &str = "repairs.json";
/// Terraform is run at most this many times for one root, and then its errors are shown.
const RUNS_MAX: usize = 12;

/// What an `apply` has left.
pub(super) struct Outcome {
    /// The copy of the last run.
    pub(super) prepared: Prepared,
    /// The errors that were avoided by repairs. In a check, also the mistakes that have ended the last run.
    pub(super) problems: Vec<Problem>,
    /// Whether all resources were reached, or else the errors.
    pub(super) is_complete: Result<bool, Failure>,
}

pub(super) fn earlier_repairs(workspace: &Workspace<'_>) -> Result<Vec<Repair>, Failure> {
    files::read_json(&workspace.site.state_folder.join(REPAIRS_FILE))
}

/// What to do after a run.
enum Step {
    /// Apply these addresses first.
    Stage(BTreeSet<String>),
    Repair(Vec<Problem>),
    Repeat,
    End(Vec<Problem>, Result<bool, Failure>),
}

async fn next_step(
    report: Report<'_>,
    workspace: &Workspace<'_>,
    root: &Root<'_>,
    tried: &[BTreeSet<String>],
    is_last: bool,
) -> Result<Step, Failure> {
    // A stack that has grown over time may count by the attributes of resources, which Terraform can't plan from nothing. Its authors
    // have created those resources first.
    let prerequisites = report.prerequisites();
    if !prerequisites.is_empty() && !tried.contains(&prerequisites) && !is_last {
        return Ok(Step::Stage(prerequisites));
    }
    let inventions = root.inventions(workspace.site).await?;
    let guesses = Guesses(&inventions);
    let problems = report.problems(&guesses)?;
    // A check repairs mistakes too, so that it can examine the rest of the stack.
    let is_check = workspace.site.is_check;
    let is_repairable = |problem: &Problem| !problem.repairs.is_empty() && (is_check || !problem.is_mistake);
    let has_final_mistake = problems.iter().any(|problem| problem.is_mistake && !is_repairable(problem));
    if problems.iter().any(is_repairable) && !has_final_mistake && !is_last {
        return Ok(Step::Repair(problems.into_iter().filter(is_repairable).collect()));
    }
    if report.deserves_another_run() && !has_final_mistake && !is_last {
        return Ok(Step::Repeat);
    }
    if is_check && has_final_mistake {
        return Ok(Step::End(problems.into_iter().filter(|problem| problem.is_mistake).collect(), Ok(false)));
    }
    Ok(Step::End(Vec::new(), report.conclude("apply", &guesses).map(|()| true)))
}

/// `is_retry` says that the last `apply` has failed.
pub(super) async fn apply(root: &Root<'_>, workspace: &Workspace<'_>, is_retry: bool) -> Result<Outcome, Failure> {
    let file = workspace.site.state_folder.join(REPAIRS_FILE);
    files::remove(&file)?;
    let mut repairs: Vec<Repair> = Vec::new();
    let mut problems = Vec::new();
    let mut targets = BTreeSet::new();
    let (mut tried, mut applied) = (Vec::new(), Vec::new());
    let mut prepared = Box::pin(workspace.prepare("apply", &repairs)).await?;
    prepared.retries_placeholders = is_retry;
    let mut runs = 0;
    loop {
        runs += 1;
        let is_last = runs >= RUNS_MAX;
        let report = change(root, workspace, &prepared, "apply", &targets).await?;
        match Box::pin(next_step(report, workspace, root, &tried, is_last)).await? {
            Step::Stage(prerequisites) => {
                tried.push(prerequisites.clone());
                targets = prerequisites;
            }
            Step::Repair(found) => {
                repairs.extend(found.iter().flat_map(|problem| problem.repairs.iter().cloned()));
                files::write_json(&file, &repairs)?;
                for problem in found.iter().filter(|problem| !problem.is_mistake) {
                    workspace
                        .site
                        .context
                        .screen
                        .note(&format!("  {problem} The next attempt has an invented value there."));
                }
                problems.extend(found);
                let retries_placeholders = prepared.retries_placeholders;
                prepared = Prepared { retries_placeholders, ..Box::pin(workspace.prepare("apply", &repairs)).await? };
            }
            Step::Repeat => {}
            Step::End(_, Ok(true)) if !targets.is_empty() => {
                // A stage that needed this one gets its turn again.
                applied.push(std::mem::take(&mut targets));
                tried.clone_from(&applied);
            }
            Step::End(mistakes, is_complete) => {
                problems.extend(mistakes);
                return Ok(Outcome { prepared, problems, is_complete });
            }
        }
    }
}
