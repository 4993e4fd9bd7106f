//! The verdict of a rehearsal over all its seeds: one sentence with the outcome, its cause and the setting to change, and then the further
//! problems and what wasn't checked. Pure.

mod causes;
mod requests;
mod service;

use std::collections::BTreeMap;

use drydock_explain::findings::printable;
use drydock_explain::short::sentence;
use drydock_rehearsal::futures::Ending;
use drydock_rehearsal::scenario::{Expectation, Scenario};
use drydock_rehearsal::units::{Prediction, Span};
use serde::Serialize;

pub use self::causes::with_margin;
use self::causes::{Cause, Kind};
use self::service::ServiceRuns;
use super::story;
use super::text::short_times;

/// The further problems, durations and unchecked items that the text lists, each. JSON has all of them.
const LINES_MAX: usize = 10;

/// The conclusion of a rehearsal.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Verdict {
    /// The most important result.
    pub(super) sentence: String,
    /// Whether no problem is worse than a warning.
    pub(super) passed: bool,
    /// The most serious come first.
    problems: Vec<Problem>,
    /// The longest come first.
    durations: Vec<Duration>,
    not_checked: Vec<String>,
    /// The lines that follow the sentence.
    #[serde(skip)]
    pub(super) details: Vec<String>,
}

/// Something that would go wrong.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Problem {
    service: Option<String>,
    severity: Severity,
    /// A clause, such as "The deployment of web would roll back".
    #[serde(skip)]
    effect: String,
    #[serde(flatten)]
    cause: Cause,
}

/// How serious a problem is, in falling order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
enum Severity {
    /// The service doesn't get where it should, or an expectation isn't met.
    Failure,
    LostRequests,
    Warning,
}

/// The time that a service takes in the runs in which it succeeds.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Duration {
    service: String,
    #[serde(flatten)]
    prediction: Prediction,
    /// Whether the times are too short, because they leave out the start of the tasks.
    has_unknown_start: bool,
    /// The median time until the last old task has stopped. A deployment completes while that task still drains.
    last_old_stop: Option<Span>,
    #[serde(skip)]
    clause: String,
}

impl Problem {
    /// A failure that isn't that of one service.
    const fn general(effect: String, cause: Cause) -> Self {
        Self { service: None, severity: Severity::Failure, effect, cause }
    }

    fn sentence(&self) -> String {
        sentence(&format!("{}: {}", self.effect, self.cause))
    }
}

impl Verdict {
    /// Judges the runs of a scenario.
    pub(super) fn of(scenario: &Scenario, endings: &[Ending]) -> Self {
        let mut problems: Vec<Problem> = refusal(endings).into_iter().chain(failed_daemon(endings)).collect();
        let has_refusal = problems.iter().any(|problem| problem.cause.kind == Kind::Refused);
        let mut durations = Vec::new();
        let mut not_checked = scenario.unchecked.clone();
        let (mut lost_by_seed, mut losing_services) = (BTreeMap::<u64, u64>::new(), 0);
        for runs in ServiceRuns::all(scenario, endings) {
            runs.totals().for_each(|(seed, total)| *lost_by_seed.entry(seed).or_default() += total);
            losing_services += usize::from(runs.totals().any(|(_, total)| total > 0));
            // The live cluster refuses the same action as the simulated one.
            let is_repeated = |problem: &Problem| has_refusal && problem.cause.kind == Kind::Refused;
            problems.extend(runs.problems().into_iter().filter(|problem| !is_repeated(problem)));
            durations.extend(runs.duration());
            not_checked.extend(runs.not_checked());
        }
        problems.extend(unmet_expectations(scenario, endings, &problems));
        problems.sort_by_key(|problem| (problem.severity, problem.cause.kind != Kind::SigtermIgnored));
        durations.sort_by_key(|duration| std::cmp::Reverse(duration.prediction.median));
        let passed = problems.iter().all(|problem| problem.severity == Severity::Warning);
        let mut verdict =
            Self { sentence: String::new(), passed, problems, durations, not_checked, details: Vec::new() };
        verdict.write();
        if losing_services > 1 {
            let total = lost(lost_by_seed.into_values());
            verdict.sentence += &format!(" In all, {losing_services} services would lose {total}.");
        }
        verdict
    }

    /// Whether a problem suggests a flag of `drydock simulate`.
    pub(super) fn suggests_flags(&self) -> bool {
        self.problems.iter().any(|problem| problem.cause.flags.is_some())
    }

    fn write(&mut self) {
        let first_problem = self.problems.first();
        let is_of_first_problem = |duration: &Duration| {
            first_problem.is_none_or(|problem| problem.service.as_ref() == Some(&duration.service))
        };
        let mut durations: Vec<&Duration> = self.durations.iter().collect();
        let leading = self.durations.iter().position(is_of_first_problem).filter(|_| self.passed);
        let first_sentence = match (leading.map(|index| durations.remove(index)), first_problem) {
            (Some(duration), Some(warning)) => sentence(&format!("{}, but {}", duration.clause, warning.cause)),
            (Some(duration), None) => sentence(&duration.clause),
            (None, Some(problem)) => problem.sentence(),
            (None, None) => "No service would leave its steady state.".to_owned(),
        };
        self.sentence = printable(&first_sentence);
        let problems = self.problems.iter().skip(1).map(Problem::sentence);
        let durations = durations.into_iter().map(|duration| sentence(&duration.clause));
        let not_checked = self.not_checked.iter().map(|clause| sentence(&format!("Not checked: {clause}")));
        self.details = [bounded(problems), bounded(durations), bounded(not_checked)].concat();
    }
}

fn bounded(lines: impl ExactSizeIterator<Item = String>) -> Vec<String> {
    let omitted = lines.len().saturating_sub(LINES_MAX);
    let rest = (omitted > 0).then(|| format!("… and {omitted} more, which -o json lists."));
    lines.take(LINES_MAX).map(|line| printable(&line)).chain(rest).collect()
}

/// ` in 3 of 10 runs (--seed 4)`, or nothing if these are the seeds of all runs.
fn frequency(seeds: &[u64], runs: usize) -> String {
    match seeds.first() {
        Some(seed) if seeds.len() < runs => format!(" in {} of {runs} runs (--seed {seed})", seeds.len()),
        _ => String::new(),
    }
}

/// The largest of the runs' counts, with `up to` if another run has a smaller one that isn't zero.
fn at_worst(counts: impl Iterator<Item = u64>) -> String {
    let counts: Vec<u64> = counts.filter(|count| *count > 0).collect();
    let worst = counts.iter().copied().max().unwrap_or(0);
    let bound = if counts.iter().any(|count| *count < worst) { "up to " } else { "" };
    format!("{bound}{}", story::grouped(worst))
}

/// Such as `1 request` or `up to 2,400 requests`.
fn lost(counts: impl Iterator<Item = u64>) -> String {
    let amount = at_worst(counts);
    if amount == "1" { "1 request".to_owned() } else { format!("{amount} requests") }
}

/// The first result of `find`, and the frequency of the runs that have one.
fn in_some_runs<'a, T>(endings: &'a [Ending], find: impl Fn(&'a Ending) -> Option<T>) -> Option<(T, String)> {
    let (seeds, found): (Vec<u64>, Vec<T>) =
        endings.iter().filter_map(|ending| Some((ending.seed, find(ending)?))).unzip();
    Some((found.into_iter().next()?, frequency(&seeds, endings.len())))
}

/// The rest of a run says little if an action didn't happen.
fn refusal(endings: &[Ending]) -> Option<Problem> {
    let (fault, frequency) = in_some_runs(endings, |ending| ending.refused.first())?;
    let cause = Cause::new(Kind::Refused, fault.message.as_str());
    Some(Problem::general(format!("The change would fail{frequency}"), cause))
}

fn failed_daemon(endings: &[Ending]) -> Option<Problem> {
    let ((_, status), frequency) =
        in_some_runs(endings, |ending| story::daemons(&ending.daemon_lines).find(|(has_failed, _)| *has_failed))?;
    Some(Problem::general(format!("The deployment of a daemon would fail{frequency}"), Cause::new(Kind::Other, status)))
}

/// The expectations that failed for a reason that no other problem gives.
fn unmet_expectations(scenario: &Scenario, endings: &[Ending], known: &[Problem]) -> Vec<Problem> {
    let unexplained = scenario.expect.iter().enumerate().filter(|(_, expectation)| !is_explained(expectation, known));
    let unmet = unexplained.filter_map(|(index, _)| {
        let results = endings.iter().filter_map(|ending| Some((ending.seed, ending.verdicts.get(index)?)));
        let (seeds, failures): (Vec<u64>, Vec<_>) = results.filter(|(_, result)| !result.held).unzip();
        let failure = failures.first()?;
        let frequency = frequency(&seeds, endings.len());
        let effect = format!("The expectation that {} wasn't met{frequency}", short_times(&failure.expected));
        Some(Problem::general(effect, Cause::new(Kind::Expectation, short_times(&failure.seen))))
    });
    unmet.collect()
}

fn is_explained(expectation: &Expectation, problems: &[Problem]) -> bool {
    let has = |service: &String, severity: Severity| {
        problems.iter().any(|problem| problem.service.as_ref() == Some(service) && problem.severity == severity)
    };
    expectation.deployment.as_ref().is_some_and(|expected| has(&expected.service, Severity::Failure))
        || expectation.steady.as_ref().is_some_and(|expected| has(&expected.service, Severity::Failure))
        || expectation
            .healthy_never_below_minimum
            .as_ref()
            .is_some_and(|expected| has(&expected.service, Severity::Failure))
        || expectation
            .requests_failed_at_most
            .as_ref()
            .is_some_and(|expected| has(&expected.service, Severity::LostRequests))
}
