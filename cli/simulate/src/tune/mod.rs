//! `drydock simulate --tune`: runs the search, and prints its result. Changes nothing in the cluster.

mod assumptions;
mod commands;
mod comparison;

use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::{Format, Screen, Table};
use drydock_rehearsal::estimate::estimate;
use drydock_rehearsal::scenario::HazardKind;
use drydock_rehearsal::tuning::{Durations, Problem, Proposal, Subject, Tuning, is_faster, tune};
use drydock_rehearsal::units::{Prediction, Span};
use serde::Serialize;

use self::comparison::Row;
use super::Arguments;
use super::draft::Draft;
use super::text::lasting;

/// The seeds that confirm a result by default.
const SEEDS_DEFAULT: u64 = 10;
/// A large service gets fewer seeds, so that they replace about this many tasks in all.
const CONFIRMING_TASKS_MAX: u64 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Outcome {
    /// The proposed settings save time.
    Faster,
    /// Nothing needs to change.
    Optimal,
    /// The proposed settings save no time. They add a margin, or the user has fixed them.
    NoSaving,
    /// The current settings fail, and the proposed settings don't.
    Repaired,
    /// No settings work.
    Impossible,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Advice {
    service: String,
    outcome: Outcome,
    summary: String,
    /// Durations in milliseconds, which are absent if the deployment fails.
    current: Option<Durations<Prediction>>,
    proposed: Option<Durations<Prediction>>,
    saved: Option<Span>,
    seeds: usize,
    settings: Vec<Row>,
    assumptions: Vec<String>,
    commands: Vec<String>,
    /// Changes to files that the user has to make.
    edits: Vec<String>,
}

/// Tunes the service.
///
/// # Errors
/// It can't be rehearsed, or no settings work.
pub(super) fn run(
    arguments: &Arguments,
    draft: &Draft,
    service: &str,
    first_seed: u64,
    screen: &Screen,
) -> Result<(), Failure> {
    let subject = Subject::new(&draft.scenario, &draft.materials, service).map_err(|fault| draft.wrong(&[fault]))?;
    let instances = || estimate(&draft.scenario, &draft.materials).instances;
    let tasks = subject.after.request.desired_count.map_or_else(instances, |count| count.unsigned_abs().into());
    let count = arguments.seeds.map_or((CONFIRMING_TASKS_MAX / tasks.max(1)).clamp(1, SEEDS_DEFAULT), u64::from);
    let seeds: Vec<u64> = (0..count).map(|offset| first_seed.wrapping_add(offset)).collect();
    let reminder = Reminder::start("the search to finish");
    let tuning = tune(&subject, &seeds).map_err(|fault| draft.wrong(&[fault]))?;
    drop(reminder);

    let proposal = tuning.proposal.as_ref().ok();
    let settings = proposal.map_or_else(Vec::new, |proposal| comparison::rows(draft, &subject, &proposal.plan));
    let steps = match proposal {
        Some(proposal) => commands::steps(draft, &subject, &proposal.plan, arguments.from_aws)?,
        None => commands::Steps::default(),
    };
    let (outcome, mut summary) = match &tuning.proposal {
        Ok(proposal) => summarize(service, &tuning.current, proposal, &settings),
        Err(problem) => (Outcome::Impossible, impossible(draft, service, &tuning, problem)),
    };
    let current = tuning.current.as_ref().ok().copied();
    let proposed = proposal.map(|proposal| proposal.duration);
    if let Some(sentence) = proposed.and_then(|proposed| completion(current, proposed)) {
        summary = format!("{summary} {sentence}");
    }
    let advice = Advice {
        service: service.to_owned(),
        outcome,
        summary,
        current,
        proposed,
        saved: current.zip(proposed).map(|(current, proposed)| saving(current.stopped, proposed.stopped)),
        seeds: seeds.len(),
        settings,
        assumptions: assumptions::list(draft, &subject, proposal),
        commands: steps.commands,
        edits: steps.edits,
    };
    if screen.format == Format::Table {
        show(&advice, screen)?
    } else {
        screen.document(&advice)?
    }
    if outcome == Outcome::Impossible { Err(Failure::Wait(format!("{service} can't be tuned"))) } else { Ok(()) }
}

fn saving(current: Prediction, proposed: Prediction) -> Span {
    Span(current.median.0.saturating_sub(proposed.median.0))
}

/// Says when `--wait` returns, if that is well before the old tasks have stopped.
fn completion(current: Option<Durations<Prediction>>, proposed: Durations<Prediction>) -> Option<String> {
    let time = lasting(proposed.completed.median);
    let comparison = match current.map(|current| lasting(current.completed.median)) {
        Some(before) if before == time => ", as it is today".to_owned(),
        Some(before) => format!(" instead of {before}"),
        None => String::new(),
    };
    is_faster(proposed.completed.median, proposed.stopped.median)
        .then(|| format!("That includes stopping the old tasks; the deployment is COMPLETED after {time}{comparison}."))
}

fn summarize(
    service: &str,
    current: &Result<Durations<Prediction>, Problem>,
    proposal: &Proposal,
    rows: &[Row],
) -> (Outcome, String) {
    let duration = proposal.duration.stopped;
    let time = lasting(duration.median);
    let mut changes: Vec<String> = Vec::new();
    for phrase in rows.iter().filter(|row| row.is_changed()).map(Row::phrase) {
        if !changes.contains(&phrase) {
            changes.push(phrase);
        }
    }
    let settings = match changes.split_last() {
        None => "the given settings".to_owned(),
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    };
    let result = format!("With {settings}, {service} deploys in {time} and loses no request");
    match current.as_ref().map(|current| current.stopped) {
        Err(problem) => (Outcome::Repaired, format!("{result}; with the current settings, {problem}.")),
        Ok(current) if is_faster(duration.median, current.median) => {
            let saved = lasting(saving(current, duration));
            (Outcome::Faster, format!("{result}, which saves {saved} of {}.", lasting(current.median)))
        }
        Ok(current) if changes.is_empty() && !is_faster(current.median, duration.median) => (
            Outcome::Optimal,
            format!("No safe change makes {service} faster: it deploys in {time} and loses no request."),
        ),
        Ok(current) => {
            let adds_margin = rows.iter().any(|row| row.is_changed() && !row.fixed);
            let reason = if adds_margin { ", but it leaves room for slow starts" } else { "" };
            (
                Outcome::NoSaving,
                format!("{result}; that is no faster than the current {}{reason}.", lasting(current.median)),
            )
        }
    }
}

fn impossible(draft: &Draft, service: &str, tuning: &Tuning, problem: &Problem) -> String {
    let mut hazards = draft.scenario.hazards.iter().filter(|hazard| hazard.service == service && hazard.deploy == 1);
    let fatal = hazards.find(|hazard| hazard.fails && hazard.kind <= HazardKind::Unreachable);
    let cause = fatal.map_or_else(|| problem.to_string(), |hazard| hazard.cause.clone());
    let advice = match (fatal.and_then(|hazard| hazard.fix.as_ref()), tuning.unproven_minimum) {
        (Some(fix), _) => format!("; {fix}"),
        (None, Some(percent)) => {
            format!(
                "; add capacity, or pass --minimum-healthy-percent {percent} if that share of the tasks carries the load"
            )
        }
        (None, None) if tuning.current.is_ok() => {
            "; the current settings work, so check the settings that you have fixed".to_owned()
        }
        (None, None) => String::new(),
    };
    format!("No safe settings let {service} deploy without a failure, because {cause}{advice}.")
}

fn show(advice: &Advice, screen: &Screen) -> Result<(), Failure> {
    screen.text(&format!("{}\n", advice.summary))?;
    if advice.proposed.is_some() {
        let mut table = Table::new(&["SETTING", "RESOURCE", "CURRENT", "PROPOSED"]);
        for row in &advice.settings {
            table.row(row.cells());
        }
        let range = |time: Option<Prediction>| match time {
            Some(time) => format!("{} to {}", lasting(time.low), lasting(time.high)),
            None => "fails".to_owned(),
        };
        let completed = [advice.current, advice.proposed].map(|times| range(times.map(|times| times.completed)));
        let stopped = [advice.current, advice.proposed].map(|times| range(times.map(|times| times.stopped)));
        for (name, [current, proposed]) in [("time until COMPLETED", completed), ("time until old tasks stop", stopped)]
        {
            table.row([name.to_owned(), "deployment".to_owned(), current, proposed]);
        }
        screen.line("")?;
        screen.table(&table)?;
    }
    screen.text("\nAssumptions:\n")?;
    for assumption in &advice.assumptions {
        screen.text(&format!("- {assumption}\n"))?;
    }
    if !advice.commands.is_empty() {
        screen.text("\nTo apply the settings:\n")?;
    }
    for command in &advice.commands {
        // A command that is wrapped to fit the terminal can't be pasted.
        drydock_client::output::print(&format!("  {command}\n"))?;
    }
    advice.edits.iter().try_for_each(|edit| screen.text(&format!("\n{edit}\n")))
}
