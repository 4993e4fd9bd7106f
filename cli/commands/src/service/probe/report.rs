//! Counts the outcomes of a probe's requests, and explains the failures. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use drydock_edge::probe::Fault;
use drydock_rehearsal::units::Span;
use drydock_simulate::with_margin;
use drydock_state::row::FAST_DIVISOR;
use serde::Serialize;

/// The longest deregistration delay that AWS accepts.
const DELAY_MAX_SECONDS: u64 = 3_600;
/// A request that fails sooner was probably refused, even if the deregistration delay is zero.
const CUT_OFF_AGE_MIN: Duration = Duration::from_millis(50);

/// The settings that can explain a failure.
#[derive(Debug)]
pub(super) struct Settings {
    pub(super) service: String,
    pub(super) deregistration_delay_seconds: Option<u64>,
    pub(super) minimum_healthy_percent: Option<i32>,
    /// Whether the cluster runs with `--fast`.
    pub(super) is_fast: bool,
}

/// The outcomes so far. Times count from the probe's first request.
#[derive(Debug, Default)]
pub(super) struct Tally {
    succeeded: usize,
    slowest_success: Duration,
    faults: BTreeMap<Fault, Occurrences>,
    /// Requests that weren't sent, because too many were in flight.
    pub(super) skipped: usize,
    /// Requests that were in flight when the probe was interrupted.
    pub(super) unfinished: usize,
}

#[derive(Debug)]
struct Occurrences {
    count: usize,
    first: Duration,
    last: Duration,
    /// The longest time that a request had been in flight when it failed.
    oldest: Duration,
}

impl Tally {
    pub(super) fn add(&mut self, period: Range<Duration>, outcome: Result<(), Fault>) {
        let age = period.end.saturating_sub(period.start);
        let Err(fault) = outcome else {
            self.succeeded += 1;
            self.slowest_success = self.slowest_success.max(age);
            return;
        };
        let initial = Occurrences { count: 0, first: period.end, last: period.end, oldest: age };
        let occurrences = self.faults.entry(fault).or_insert(initial);
        occurrences.count += 1;
        occurrences.last = period.end;
        occurrences.oldest = occurrences.oldest.max(age);
    }
}

/// The result of a probe.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    url: String,
    sent: usize,
    pub(super) failed: usize,
    skipped: usize,
    unfinished: usize,
    slowest_success_seconds: f64,
    /// The most frequent first.
    failures: Vec<FailureGroup>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct FailureGroup {
    count: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    reason: String,
    explanation: String,
    first_seconds: f64,
    last_seconds: f64,
}

impl Report {
    pub(super) fn new(url: &str, tally: &Tally, settings: &Settings) -> Self {
        let group = |(fault, occurrences): (&Fault, &Occurrences)| FailureGroup {
            count: occurrences.count,
            status: match fault {
                Fault::Balancer(status) | Fault::Application(status) => Some(*status),
                _ => None,
            },
            reason: reason(*fault),
            explanation: explanation(*fault, occurrences.oldest, tally.slowest_success, settings),
            first_seconds: occurrences.first.as_secs_f64(),
            last_seconds: occurrences.last.as_secs_f64(),
        };
        let mut failures: Vec<FailureGroup> = tally.faults.iter().map(group).collect();
        failures.sort_by_key(|group| Reverse(group.count));
        let failed: usize = failures.iter().map(|group| group.count).sum();
        Self {
            url: url.to_owned(),
            sent: tally.succeeded + failed + tally.unfinished,
            failed,
            skipped: tally.skipped,
            unfinished: tally.unfinished,
            slowest_success_seconds: tally.slowest_success.as_secs_f64(),
            failures,
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("{} of {} requests to {} failed.", self.failed, self.sent, self.url)];
        for FailureGroup { count, reason, explanation, first_seconds, last_seconds, .. } in &self.failures {
            let first = format!("{first_seconds:.1}");
            let last = format!("{last_seconds:.1}");
            let period = if first == last { format!("at {first}") } else { format!("from {first} to {last}") };
            lines.push(format!("  {count} {period} s: {reason}. {explanation}"));
        }
        if self.skipped > 0 {
            lines.push(format!("The probe skipped {} more, because too many were in flight.", self.skipped));
        }
        if self.unfinished > 0 {
            lines.push(format!("The probe was interrupted with {} in flight.", self.unfinished));
        }
        lines
    }
}

/// What the client saw.
pub(super) fn reason(fault: Fault) -> String {
    match fault {
        Fault::Balancer(status) => format!("the load balancer responded with {status}"),
        Fault::Application(status) => format!("the application responded with {status}"),
        Fault::Interrupted => "the connection closed before the response was complete".to_owned(),
        Fault::TimedOut => "the response timed out".to_owned(),
        Fault::Unreachable(kind) => format!("the load balancer couldn't be reached ({kind})"),
    }
}

/// What that means, and what to change.
fn explanation(fault: Fault, oldest: Duration, slowest_success: Duration, settings: &Settings) -> String {
    let service = &settings.service;
    let may_stop_all = settings.minimum_healthy_percent == Some(0);
    match fault {
        Fault::Balancer(502) | Fault::Interrupted
            if let Some(text) = short_drain(oldest, slowest_success, settings) =>
        {
            text
        }
        Fault::Balancer(502 | 503) | Fault::Interrupted if may_stop_all => {
            "minimumHealthyPercent is 0, so all old tasks may stop before a new task is ready. Raise it to 100."
                .to_owned()
        }
        Fault::Interrupted => {
            format!("A task or the edge closed it; `drydock service timeline {service}` shows whether a task exited.")
        }
        Fault::Balancer(502) => {
            format!(
                "A task refused or closed the connection; `drydock service timeline {service}` shows whether one exited."
            )
        }
        Fault::Balancer(503) => {
            format!("The target group had no target in service; `drydock service timeline {service}` shows why.")
        }
        Fault::Balancer(504) => "A task accepted no connection, or was silent for the whole idle timeout.".to_owned(),
        Fault::Balancer(_) => "The listener's rules didn't forward the request.".to_owned(),
        Fault::Application(_) => {
            format!("A task that gets traffic fails this request; `drydock logs {service}` shows its log.")
        }
        Fault::TimedOut => "If requests may take that long, raise --probe-timeout.".to_owned(),
        Fault::Unreachable(_) => "The edge or the listener was down.".to_owned(),
    }
}

/// Blames the deregistration delay if a request has lasted for all of it. A request that failed sooner has another cause.
fn short_drain(oldest: Duration, slowest_success: Duration, settings: &Settings) -> Option<String> {
    let configured_delay = settings.deregistration_delay_seconds?;
    let divisor = if settings.is_fast { FAST_DIVISOR } else { 1 };
    let delay = configured_delay.div_ceil(divisor);
    if oldest <= Duration::from_secs(delay).max(CUT_OFF_AGE_MIN) {
        return None;
    }
    let longest = oldest.max(slowest_success);
    let condition = if settings.is_fast { " with --fast" } else { "" };
    Some(format!(
        "Requests take up to {:.1} s, but the deregistration delay is {delay} s{condition}. Set \
         deregistration_delay.timeout_seconds to at least {}.",
        longest.as_secs_f64(),
        (with_margin(Span(u64::try_from(longest.as_millis()).ok()?)) * divisor).min(DELAY_MAX_SECONDS)
    ))
}

#[cfg(test)]
mod tests {
    use super::{Duration, Fault, Report, Settings, Tally, explanation};

    fn settings(delay: u64, minimum: i32) -> Settings {
        Settings {
            service: "web".to_owned(),
            deregistration_delay_seconds: Some(delay),
            minimum_healthy_percent: Some(minimum),
            is_fast: false,
        }
    }

    #[test]
    fn failures_are_grouped_with_the_most_frequent_first() {
        let mut tally = Tally { skipped: 4, unfinished: 3, ..Tally::default() };
        for (start, end, outcome) in [
            (0, 45, Ok(())),
            (45, 46, Ok(())),
            (47, 47, Err(Fault::Balancer(503))),
            (20, 50, Err(Fault::Interrupted)),
            (52, 52, Err(Fault::Interrupted)),
        ] {
            tally.add(Duration::from_secs(start)..Duration::from_secs(end), outcome);
        }
        let report = Report::new("http://web/", &tally, &settings(1, 100));
        expect_test::expect![[r"
            3 of 8 requests to http://web/ failed.
              2 from 50.0 to 52.0 s: the connection closed before the response was complete. Requests take up to 45.0 s, but the deregistration delay is 1 s. Set deregistration_delay.timeout_seconds to at least 60.
              1 at 47.0 s: the load balancer responded with 503. The target group had no target in service; `drydock service timeline web` shows why.
            The probe skipped 4 more, because too many were in flight.
            The probe was interrupted with 3 in flight."]]
        .assert_eq(&report.lines().join("\n"));
        assert_eq!(report.failures[1].status, Some(503));
    }

    #[test]
    fn a_probe_without_failures_has_one_line() {
        let mut tally = Tally::default();
        tally.add(Duration::ZERO..Duration::from_secs(9), Ok(()));
        assert_eq!(Report::new("URL", &tally, &settings(1, 0)).lines(), ["0 of 1 requests to URL failed."]);
    }

    #[test]
    fn a_setting_is_blamed_only_if_it_explains_the_failure() {
        for (fault, age, minimum, expected) in [
            (Fault::Balancer(502), 6, 100, "deregistration delay is 5 s"),
            (Fault::Balancer(502), 5, 100, "refused or closed"),
            (Fault::Balancer(502), 0, 0, "minimumHealthyPercent is 0"),
            (Fault::Balancer(503), 6, 0, "minimumHealthyPercent is 0"),
            (Fault::Balancer(504), 60, 0, "idle timeout"),
            (Fault::Application(502), 6, 0, "drydock logs web"),
        ] {
            let text = explanation(fault, Duration::from_secs(age), Duration::from_secs(45), &settings(5, minimum));
            assert!(text.contains(expected), "{fault:?}: {text}");
        }
    }

    #[test]
    fn a_refused_connection_is_not_blamed_on_a_delay_of_zero() {
        let text = explanation(Fault::Balancer(502), Duration::from_millis(2), Duration::ZERO, &settings(0, 100));
        assert!(text.contains("refused or closed"), "{text}");
    }

    #[test]
    fn the_advice_allows_for_the_shorter_delay_of_a_fast_cluster() {
        let fast = Settings { is_fast: true, ..settings(300, 100) };
        let text = explanation(Fault::Balancer(502), Duration::from_secs(16), Duration::ZERO, &fast);
        assert!(text.contains("is 15 s with --fast") && text.ends_with("at least 400."), "{text}");
    }
}
