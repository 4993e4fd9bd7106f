//! Prints each new failure once, and says which resources are only recorded as they are created. AWS's responses have no place for
//! either, so whoever applies a stack reads them here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use drydock_client::client::{Client, Kind};
use drydock_explain::findings::{MACHINE_FAULT, dismissal, in_short, is_failure, label, subject};
use drydock_explain::warnings;
use drydock_proto::control::{CheckRequest, Finding, SurveyRequest, Verdict};

use super::console::Console;

/// The time between two questions, and the longest wait for an answer.
const ASK_EVERY: Duration = Duration::from_secs(2);
/// A stack that is half applied lacks routes and policies, so a prediction is printed only once it has stood for this long.
const SETTLING: Duration = Duration::from_secs(10);
/// A failure that was absent for this long is printed again when it returns. A crash loop has shorter pauses.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

/// What is remembered between two looks.
#[derive(Debug, Default)]
pub struct Warnings {
    recorded: BTreeSet<String>,
    failures: BTreeMap<String, Sighting>,
    asked: Option<Instant>,
}

#[derive(Debug)]
struct Sighting {
    since: Instant,
    last_seen: Instant,
    is_printed: bool,
}

impl Warnings {
    /// One look. If it fails, a later one tries again.
    pub async fn look(&mut self, client: &Client, console: &Console) {
        if self.asked.is_some_and(|asked| asked.elapsed() < ASK_EVERY) {
            return;
        }
        let client = client.patient(ASK_EVERY);
        let (survey, check) = tokio::join!(
            client.ask(Kind::Read, SurveyRequest { all_recorded: false }),
            client.ask(Kind::Read, CheckRequest { allow_stale: true, ..CheckRequest::default() }),
        );
        self.asked = Some(Instant::now());
        if let Ok(survey) = survey {
            let recorded: BTreeSet<String> = survey.recorded_resources.iter().map(warnings::recorded).collect();
            recorded.difference(&self.recorded).for_each(|line| console.line(&format!("warning: {line}")));
            self.recorded = recorded;
        }
        if let Ok(check) = check {
            self.news(&check.findings, Instant::now()).iter().for_each(|line| console.line(line));
        }
    }

    /// Like [`Self::look`], for a time in which the stack's own findings can't be trusted yet.
    pub async fn look_at_machine(&mut self, client: &Client, console: &Console) {
        let request = CheckRequest { allow_stale: true, ..CheckRequest::default() };
        if let Ok(mut check) = client.patient(ASK_EVERY).ask(Kind::Read, request).await {
            check.findings.retain(|finding| finding.name == MACHINE_FAULT);
            self.news(&check.findings, Instant::now()).iter().for_each(|line| console.line(line));
        }
    }

    fn news(&mut self, findings: &[Finding], now: Instant) -> Vec<String> {
        let mut lines = Vec::new();
        for finding in findings.iter().filter(|finding| is_failure(finding)) {
            let is_prediction = finding.verdict() == Verdict::WouldFailOnAws;
            // The cause of a live failure has counts and times, which keep changing.
            let key = format!(
                "{} {} {}",
                dismissal(finding),
                subject(finding),
                if is_prediction { &finding.cause } else { "" }
            );
            let sighting =
                self.failures.entry(key).or_insert(Sighting { since: now, last_seen: now, is_printed: false });
            sighting.last_seen = now;
            if !sighting.is_printed && (!is_prediction || now >= sighting.since + SETTLING) {
                sighting.is_printed = true;
                lines.push(format!("{}: {}", label(finding.verdict()), in_short(finding)));
            }
        }
        self.failures.retain(|_, sighting| {
            sighting.last_seen == now || (sighting.is_printed && now < sighting.last_seen + FORGOTTEN_AFTER)
        });
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Finding, Instant, Verdict, Warnings};

    #[test]
    fn a_failure_is_printed_once_a_prediction_once_it_has_settled_and_a_hint_never() {
        let findings = [Verdict::FailingHere, Verdict::WouldFailOnAws, Verdict::Hint].map(|verdict| Finding {
            name: format!("{verdict:?}"),
            verdict: verdict.into(),
            ..Finding::default()
        });
        let start = Instant::now();
        let mut warnings = Warnings::default();
        let mut look = |findings: &[Finding], seconds| warnings.news(findings, start + Duration::from_secs(seconds));
        assert!(matches!(&look(&findings, 0)[..], [line] if line.starts_with("failing here: ")));
        assert!(look(&[], 2).is_empty());
        assert!(look(&findings, 12).is_empty());
        assert!(matches!(&look(&findings, 22)[..], [line] if line.starts_with("would fail on AWS: ")));
        assert!(look(&findings, 60).is_empty());
        assert!(look(&[], 120).is_empty());
        assert!(matches!(&look(&findings, 122)[..], [line] if line.starts_with("failing here: ")));
    }
}
