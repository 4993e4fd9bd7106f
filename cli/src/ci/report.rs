//! What became of a run: its checks in their order, as they end, and the verdict. Pure but for the clock.

use std::time::{Duration, Instant};

use drydock_client::failure::Failure;

/// Where the commands begin that would help if the cluster were still there.
const TO_TYPE: &str = "\nTry:\n";

/// What one check came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It holds.
    Passed,
    /// It doesn't, and why.
    Failed(String),
    /// It couldn't be made: a request was refused, or the cluster broke.
    Broke(String),
    /// Another one ended the run before.
    Skipped,
}

/// Something that is expected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// Of which service.
    pub service: String,
    /// The same text in each run, so that runs can be compared.
    pub name: String,
    /// How long it took.
    pub took: Duration,
    /// What it came to.
    pub outcome: Outcome,
}

/// All checks of a run.
#[derive(Debug)]
pub struct Report {
    start: Instant,
    /// When the last check ended: stopping the cluster isn't part of the verdict.
    pub took: Duration,
    /// What ran the containers.
    pub runtime: &'static str,
    /// In the order in which they are made.
    pub checks: Vec<Check>,
    /// The findings as text, unless a failed check has them.
    pub findings: String,
    /// Exit code of the first that didn't pass.
    pub code: Option<u8>,
}

impl Report {
    /// None made yet.
    #[must_use]
    pub fn new(start: Instant) -> Self {
        Self { start, took: Duration::ZERO, runtime: "", checks: Vec::new(), findings: String::new(), code: None }
    }

    /// Adds a check that is still to be made; gives its place.
    pub fn add(&mut self, service: &str, name: String) -> usize {
        let service = service.to_owned();
        self.checks.push(Check { service, name, took: Duration::ZERO, outcome: Outcome::Skipped });
        self.checks.len() - 1
    }

    /// Notes how a check ended that was begun at `begun`; gives its line.
    pub fn ended(&mut self, at: usize, begun: Instant, ended: Result<(), Failure>) -> String {
        self.took = self.start.elapsed();
        if let Err(failure) = &ended {
            self.code.get_or_insert(failure.exit_code());
        }
        let check = &mut self.checks[at];
        check.took = begun.elapsed();
        check.outcome = match ended {
            Ok(()) => Outcome::Passed,
            Err(failure @ Failure::Wait(_)) => Outcome::Failed(reason(&failure)),
            Err(failure) => Outcome::Broke(reason(&failure)),
        };
        line(check)
    }

    /// Notes a failure that ended the run by itself, at the first check that wasn't made; gives its line.
    pub fn broke(&mut self, begun: Instant, failure: Failure) -> String {
        let at = self.checks.iter().position(|check| check.outcome == Outcome::Skipped);
        let at = at.unwrap_or_else(|| self.add("drydock", "the cluster runs".to_owned()));
        self.ended(at, begun, Err(failure))
    }

    /// `passed: 3 of 3 checks after 9.1 s, with simulated containers`
    #[must_use]
    pub fn verdict(&self) -> String {
        let passed = self.checks.iter().filter(|check| check.outcome == Outcome::Passed).count();
        let word = if self.code.is_none() { "passed" } else { "failed" };
        let (all, took) = (self.checks.len(), self.took.as_secs_f64());
        let on = if self.runtime.is_empty() { String::new() } else { format!(", with {} containers", self.runtime) };
        format!("{word}: {passed} of {all} checks passed after {took:.1} s{on}")
    }
}

/// Why it was, without what one could type.
fn reason(failure: &Failure) -> String {
    let text = failure.to_string();
    text.rsplit_once(TO_TYPE).map_or(text.as_str(), |(reason, _)| reason).to_owned()
}

fn line(check: &Check) -> String {
    let Check { service, name, took, outcome } = check;
    let took = took.as_secs_f64();
    match outcome {
        Outcome::Passed => format!("passed  {service}: {name} ({took:.1} s)"),
        Outcome::Skipped => format!("skipped {service}: {name}"),
        Outcome::Failed(reason) | Outcome::Broke(reason) => {
            let reason: String = reason.lines().map(|line| format!("\n    {line}")).collect();
            format!("FAILED  {service}: {name} ({took:.1} s){reason}")
        }
    }
}
