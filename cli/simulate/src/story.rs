//! What happened in a rehearsal and why, in sentences, for its report and the end of its timeline. Pure.

use std::collections::BTreeMap;

use drydock_explain::fit::{event, short_ids, without_service};
use drydock_explain::short::{sentence, tasks};
use drydock_model::reasons::ServiceEvent;
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{DeploymentRecord, Failure, Kind, Line, Record, Requested, Unsteady};

use super::text::{between, clock, lasting, short_times};
use super::waits::Failures;

/// What the scenario does so long before something counts as its cause, in milliseconds.
const CAUSE_MS: u64 = 5_000;

/// What it does within this time counts as done at one moment, in milliseconds.
const MOMENT_MS: u64 = 1_000;
/// Steps of one moment that are named.
const STEPS_NAMED: usize = 3;

/// One thing that happened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Told {
    /// Whether it went wrong.
    pub(super) wrong: bool,
    /// In words.
    pub(super) text: String,
}

/// All of it; what went wrong comes first.
#[must_use]
pub(super) fn of(record: &Record, failures: &Failures) -> Vec<Told> {
    let broken = record.verdicts.iter().filter(|verdict| !verdict.held);
    let broken =
        broken.map(|one| (true, sentence(&format!("The expectation that {} wasn't met: {}", one.expected, one.seen))));
    let deployments = record.deployments.iter().map(|one| deployment(record, one, failures));
    let unsteady = record.unsteady.iter().filter(|one| !is_routine_scaling(record, one)).map(|one| {
        let until = one.until.map_or_else(|| "until the end".to_owned(), |until| format!("until {}", clock(until)));
        let cause = before(record, one.from).map(|text| format!(", following: {text}")).unwrap_or_default();
        let text = format!("{} wasn't in steady state from {} {until}{cause}", one.service, clock(one.from));
        let unplaced = unplaced(record, one).map(|text| format!(" It {}", sentence(&text)));
        (one.until.is_none(), sentence(&text) + &unplaced.unwrap_or_default())
    });
    let requests = record.requests.iter().map(requests);
    let told = |(wrong, text): (bool, String)| Told { wrong, text: short_ids(&short_times(&text)) };
    let mut story: Vec<Told> = broken
        .chain(requests)
        .chain(scaling(record))
        .chain(deployments)
        .chain(daemons(&record.lines))
        .chain(unsteady)
        .map(told)
        .collect();
    if story.is_empty() {
        let text = "Nothing went wrong: every service was in steady state throughout.".to_owned();
        story.push(Told { wrong: false, text });
    }
    story.sort_by_key(|told| !told.wrong);
    story
}

fn deployment(record: &Record, one: &DeploymentRecord, failures: &Failures) -> (bool, String) {
    let (what, begun) = (format!("{} to {}", one.task_definition, one.service), clock(one.created));
    let Some(took) = one.finished.map(|at| lasting(between(one.created, at))) else {
        return (false, format!("The deployment of {what}, started at {begun}, was still in progress at the end."));
    };
    if one.rollout_state != "FAILED" {
        return (false, format!("{} was deployed to {} at {begun}, in {took}.", one.task_definition, one.service));
    }
    let why = failures.get(&(one.service.clone(), one.number)).cloned().or_else(|| why(record, one));
    let why = why.map(|why| format!(" {why}")).unwrap_or_default();
    (true, format!("The deployment of {what}, started at {begun}, failed after {took} ({}).{why}", one.status))
}

/// Whether a service left its steady state only to scale, and had room for its new tasks.
pub(super) fn is_routine_scaling(record: &Record, span: &Unsteady) -> bool {
    let is_cause = |line: &Line| {
        line.kind == Kind::Scaling
            && line.service.as_ref() == Some(&span.service)
            && line.at.0.abs_diff(span.from.0) <= CAUSE_MS
    };
    record.lines.iter().any(is_cause) && unplaced(record, span).is_none()
}

/// A sentence for each service that scaled.
fn scaling(record: &Record) -> impl Iterator<Item = (bool, String)> {
    let mut activities: BTreeMap<&String, usize> = BTreeMap::new();
    for service in record.lines.iter().filter(|line| line.kind == Kind::Scaling).flat_map(|line| &line.service) {
        *activities.entry(service).or_default() += 1;
    }
    activities.into_iter().filter_map(|(service, count)| {
        let counts =
            || record.samples.iter().filter_map(|sample| Some((sample.services.get(service)?.desired, sample.at)));
        let (least, _) = counts().min()?;
        let (peak, at) = counts().rev().max_by_key(|(desired, _)| *desired)?;
        let times = if count == 1 { "once".to_owned() } else { format!("{count} times") };
        Some((
            false,
            format!(
                "{service} scaled {times}, between {least} and {}, and reached its peak at {}.",
                tasks(peak),
                clock(at)
            ),
        ))
    })
}

/// A sentence for the last status of each daemon deployment. Its lines have the form `TITLE: STATUS[: REASON]`.
pub(super) fn daemons(lines: &[Line]) -> impl Iterator<Item = (bool, String)> {
    let mut last_statuses = BTreeMap::new();
    for line in lines.iter().filter(|line| line.kind == Kind::Daemon) {
        last_statuses.extend(line.text.split_once(": ").map(|(title, status)| (title, (line.at, status))));
    }
    last_statuses.into_iter().map(|(title, (at, status))| {
        let has_failed = status.starts_with("ROLLBACK") || status.starts_with("STOP");
        (has_failed, sentence(&format!("At {}, the {title} became {status}", clock(at))))
    })
}

/// What the users of a service saw.
fn requests(seen: &Requested) -> (bool, String) {
    let (service, sent, failed) = (&seen.service, grouped(seen.sent), seen.all_failed());
    if failed == 0 {
        return (false, format!("None of {sent} requests to {service} failed."));
    }
    let reasons: Vec<(&Failure, &u64)> = seen.failed.iter().filter(|(_, count)| **count > 0).collect();
    let why = reasons.iter().map(|(why, count)| {
        let why = match why {
            Failure::NoTask => "while no task was available",
            Failure::Gone => "because their task had stopped or its machine had lost power",
            Failure::Error => "with an application error",
            Failure::TooMany => "because the tasks were overloaded",
            Failure::NotReady => "because their task wasn't ready",
            Failure::Cut => "because they outlasted the deregistration delay",
            Failure::Killed => "because they outlasted the stopTimeout",
        };
        if reasons.len() == 1 { why.to_owned() } else { format!("{} {why}", grouped(**count)) }
    });
    let why: Vec<String> = why.collect();
    let worst = format!(" The failure rate peaked at {}, reaching {} %.", clock(seen.worst_at), seen.worst_percent);
    let worst = if seen.worst_percent > 0 { worst } else { String::new() };
    let between = if reasons.len() == 1 { " " } else { ": " };
    (true, format!("{} of {sent} requests to {service} failed{between}{}.{worst}", grouped(failed), why.join(", ")))
}

/// `2,430,000`.
pub(super) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let comma = |at: usize| at > 0 && (digits.len() - at).is_multiple_of(3);
    digits.char_indices().flat_map(|(at, digit)| comma(at).then_some(',').into_iter().chain([digit])).collect()
}

/// What the scenario did just before: of what it did at one moment the first steps, and how many more there were.
fn before(record: &Record, at: Span) -> Option<String> {
    let script = || record.lines.iter().filter(|line| line.kind == Kind::Script && line.at <= at);
    let last = script().next_back().filter(|line| at.0 - line.at.0 <= CAUSE_MS)?.at;
    let mut together = script().filter(|line| last.0 - line.at.0 <= MOMENT_MS);
    let first = together.by_ref().take(STEPS_NAMED).map(|line| line.text.as_str()).collect::<Vec<_>>().join("; ");
    Some(match together.count() {
        0 => first,
        more => format!("{first}; and {more} more at that moment"),
    })
}

/// That its tasks found no place meanwhile, as ECS says it: what took so long, then.
fn unplaced(record: &Record, during: &Unsteady) -> Option<String> {
    let is_then = |line: &&Line| line.at >= during.from && during.until.is_none_or(|until| line.at <= until);
    let events = record.lines.iter().filter(|line| line.kind == Kind::Event);
    let mut ours = events.filter(|line| line.service.as_ref() == Some(&during.service)).filter(is_then);
    let line = ours.find(|line| ServiceEvent::of(&line.text) == ServiceEvent::Unplaced)?;
    Some(event(without_service(&line.text)))
}

/// Why a task of a deployment stopped, as the timeline has it.
fn why(record: &Record, of: &DeploymentRecord) -> Option<String> {
    let during = |line: &&Line| line.at >= of.created && of.finished.is_none_or(|finished| line.at <= finished);
    let ours = |line: &&Line| {
        line.kind == Kind::Task && line.service.as_ref() == Some(&of.service) && line.text.contains(&of.task_definition)
    };
    let line = record.lines.iter().filter(during).find(ours)?;
    let (_, reason) = line.text.split_once("has stopped: ")?;
    Some(sentence(&format!("A task stopped: {reason}")))
}

#[cfg(test)]
mod tests {
    use drydock_rehearsal::Costs;

    use super::{Failure, Failures, Kind, Line, Record, Requested, Span, Unsteady, of};

    fn line(at: u64, kind: Kind, text: &str) -> Line {
        Line { at: Span(at), kind, service: Some("web".to_owned()), text: text.to_owned() }
    }

    #[test]
    fn users_see_how_many_requests_failed_and_why() {
        let seen = |failed: &[(Failure, u64)]| Requested {
            service: "web".to_owned(),
            sent: 2_430_000,
            failed: failed.iter().copied().collect(),
            worst_percent: 34,
            worst_at: Span(120_000),
        };
        let told = |failed: &[(Failure, u64)]| super::requests(&seen(failed)).1;
        assert_eq!(told(&[(Failure::Error, 0)]), "None of 2,430,000 requests to web failed.");
        assert_eq!(
            told(&[(Failure::NoTask, 18_048)]),
            "18,048 of 2,430,000 requests to web failed while no task was available. The failure rate peaked at 2:00, reaching 34 %."
        );
        let both = told(&[(Failure::NoTask, 900), (Failure::Error, 100)]);
        assert!(both.starts_with("1,000 of 2,430,000 requests to web failed: 900 while"), "{both}");
    }

    #[test]
    fn a_service_that_is_not_steady_has_a_cause_and_what_takes_so_long() {
        let unplaced = "(service web) was unable to place a task because no container instance met all of its requirements. \
                        The closest matching (container-instance 0123456789abcdef0123456789abcdef) has insufficient CPU units \
                        available.";
        let lines = vec![
            line(60_000, Kind::Script, "web:2 is deployed to web"),
            line(120_000, Kind::Script, "instance a-1 loses power"),
            line(120_020, Kind::Script, "instance a-2 loses power"),
            line(150_000, Kind::Event, unplaced),
        ];
        let unsteady = |from, until| Unsteady { service: "web".to_owned(), from: Span(from), until: Some(Span(until)) };
        let record = Record {
            title: None,
            seed: 1,
            until: Span(600_000),
            lines,
            lines_left_out: 0,
            samples: Vec::new(),
            deployments: Vec::new(),
            unsteady: vec![unsteady(60_000, 80_000), unsteady(121_000, 300_000)],
            began_unsteady: false,
            summary: Vec::new(),
            requests: Vec::new(),
            managed_instances: Vec::new(),
            costs: Costs::default(),
            refused: Vec::new(),
            verdicts: Vec::new(),
            facts: std::collections::BTreeMap::new(),
        };
        let told: Vec<String> = of(&record, &Failures::new()).into_iter().map(|told| told.text).collect();
        assert_eq!(
            told,
            [
                "web wasn't in steady state from 1:00 until 1:20, following: web:2 is deployed to web.",
                "web wasn't in steady state from 2:01 until 5:00, following: instance a-1 loses power; instance a-2 loses \
                 power. It was unable to place a task: the closest (container-instance 0123456789ab) has insufficient \
                 CPU units available.",
            ]
        );
    }
}
