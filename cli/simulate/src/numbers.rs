//! The numbers of a rehearsal in words: those of one seed, and the futures of many. Pure.

use drydock_rehearsal::futures::{Future, Odds, Prospect};
use drydock_rehearsal::units::{Prediction, Span};
use drydock_rehearsal::{Summary, Verdict};

use super::text::lasting;

/// Times below so many milliseconds are told with tenths.
const TENTHS_BELOW_MS: u64 = 9_950;
/// The verdict gives times below this many milliseconds with tenths, because rounding would distort a short range.
const VERDICT_TENTHS_BELOW_MS: u64 = 20_000;

/// A time in the unit of ECS's settings: `0.1 s`, `5 s`, `330 s`.
pub(super) fn seconds(time: Span) -> String {
    format!("{} s", figure(time))
}

/// `9.6 to 13.2 s (median 11.4 s)`, or `less than 1 s`.
pub(super) fn predicted(prediction: Prediction) -> String {
    if prediction.high < Span(1_000) {
        return "less than 1 s".to_owned();
    }
    format!("{} to {} (median {})", figure(prediction.low), seconds(prediction.high), seconds(prediction.median))
}

fn figure(time: Span) -> String {
    let tenths = (time.0 + 50) / 100;
    if tenths == 0 && time.0 > 0 {
        format!("0.{:03}", time.0)
    } else if time.0 < VERDICT_TENTHS_BELOW_MS && !tenths.is_multiple_of(10) {
        format!("{}.{}", tenths / 10, tenths % 10)
    } else {
        ((time.0 + 500) / 1_000).to_string()
    }
}

/// `web: steady after 11 s; 6 to 12 running, 6 to 7 healthy`.
pub(super) fn of_one(seen: &Summary) -> String {
    let often = match seen.times_unsteady {
        2.. if seen.ends_steady => format!(" (the longest of {} times)", seen.times_unsteady),
        _ => String::new(),
    };
    let steady = steady(seen.ends_steady, seen.steady_after.map(|time| (time, time)));
    let counts = counts(seen.breaker_after.map(|time| (time, time)), seen.running, seen.healthy);
    format!("{}: {steady}{often}; {counts}", seen.service)
}

/// `web: steady after 11 s (17 of 30) or 21 s (13: zones are rebalanced); …`, and how to see each.
pub(super) fn of_seeds(seen: &Prospect, seeds: usize) -> Vec<String> {
    let mut told = String::new();
    let mut before: Option<&Future> = None;
    for future in &seen.futures {
        let words = match (before.and_then(|before| before.steady_after), future.steady_after) {
            (Some(_), Some(time)) => took(time),
            _ => steady(future.ends_steady, future.steady_after),
        };
        let (or, of) = if before.is_none() { ("", format!(" of {seeds}")) } else { (" or ", String::new()) };
        let marks = if future.marks.is_empty() { String::new() } else { format!(": {}", future.marks.join(", ")) };
        told.push_str(&format!("{or}{words} ({}{of}{marks})", future.seeds.len()));
        before = Some(future);
    }
    let mut lines =
        vec![format!("{}: {told}; {}", seen.service, counts(seen.breaker_after, seen.running, seen.healthy))];
    if seen.futures.len() > 1 {
        let firsts = seen.futures.iter().filter_map(|future| future.seeds.first()).map(|seed| format!("--seed {seed}"));
        lines.push(format!("  to reproduce each outcome: {}", firsts.collect::<Vec<_>>().join(", ")));
    }
    lines
}

pub(super) fn verdict(verdict: &Verdict, seen: &str) -> String {
    let word = if verdict.held { "passed" } else { "FAILED" };
    format!("{word}  {}: {} ({seen})", verdict.place, verdict.expected)
}

pub(super) fn odds(odds: &Odds, seeds: usize) -> String {
    let seen = match odds.broken_by.first() {
        None => format!("in all {seeds}"),
        Some(seed) => {
            format!("passed in {} of {seeds}; with --seed {seed}, {}", seeds - odds.broken_by.len(), odds.verdict.seen)
        }
    };
    verdict(&odds.verdict, &seen)
}

fn steady(ends_steady: bool, after: Option<(Span, Span)>) -> String {
    match after {
        _ if !ends_steady => "not steady at the end".to_owned(),
        Some(time) => format!("steady after {}", took(time)),
        None => "steady throughout".to_owned(),
    }
}

fn counts(breaker: Option<(Span, Span)>, running: (u32, u32), healthy: (u32, u32)) -> String {
    let breaker = breaker.map(|time| format!("the circuit breaker trips after {}; ", took(time))).unwrap_or_default();
    let count = |(low, high): (u32, u32)| if low == high { low.to_string() } else { format!("{low} to {high}") };
    format!("{breaker}{} running, {} healthy", count(running), count(healthy))
}

/// `0.3 s`, `11 to 13 s`, `110 s to 2 min 5 s`.
fn took((low, high): (Span, Span)) -> String {
    let one = |time: Span| match (time.0 + 50) / 100 {
        tenths if time.0 < TENTHS_BELOW_MS => format!("{}.{} s", tenths / 10, tenths % 10),
        _ => lasting(time),
    };
    match (one(low), one(high)) {
        (low, high) if low == high => low,
        (low, high) if high.contains(['m', 'h']) => format!("{low} to {high}"),
        (low, high) => format!("{} to {high}", low.trim_end_matches(" s")),
    }
}
