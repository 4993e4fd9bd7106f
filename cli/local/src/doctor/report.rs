//! The results of `drydock doctor`, as they are printed.

use drydock_client::failure::{EXIT_WAIT, Failure};
use drydock_client::output::{Format, Screen};
use serde::Serialize;

/// What is examined, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Step {
    Engine,
    Tools,
    Network,
    Cluster,
    Task,
    LoadBalancer,
    PrivateName,
}

impl Step {
    const ALL: [Self; 7] =
        [Self::Engine, Self::Tools, Self::Network, Self::Cluster, Self::Task, Self::LoadBalancer, Self::PrivateName];

    const fn title(self) -> &'static str {
        match self {
            Self::Engine => "Engine",
            Self::Tools => "Tools",
            Self::Network => "Network",
            Self::Cluster => "Cluster",
            Self::Task => "Task",
            Self::LoadBalancer => "Load balancer",
            Self::PrivateName => "Private name",
        }
    }
}

/// What the machine lacks, and how to correct that.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) cause: String,
    pub(super) fix: String,
}

impl Problem {
    pub(super) fn new(cause: impl std::fmt::Display, fix: impl Into<String>) -> Self {
        Self { cause: drydock_explain::short::sentence(cause.to_string().trim()), fix: fix.into() }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Outcome {
    Ok,
    /// Only some projects are affected.
    Warning,
    Failed,
    NotTried,
}

#[derive(Debug, Serialize)]
struct Entry {
    step: Step,
    outcome: Outcome,
    detail: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    fix: String,
}

impl Entry {
    fn text(&self) -> String {
        let label = match self.outcome {
            Outcome::Ok => "ok",
            Outcome::Warning => "warning",
            Outcome::Failed => "FAILED",
            Outcome::NotTried => "not tried",
        };
        let fix = if self.fix.is_empty() { String::new() } else { format!("\nFix: {}", self.fix) };
        let text = format!("{}{fix}", self.detail).replace('\n', &format!("\n{:26}", ""));
        format!("{}\n", format!("{label:10} {:14} {text}", self.step.title()).trim_end())
    }
}

/// The steps so far. People see each step as soon as it has ended.
#[derive(Serialize)]
pub(super) struct Report {
    #[serde(skip)]
    screen: Screen,
    passed: bool,
    steps: Vec<Entry>,
}

impl Report {
    pub(super) const fn new(screen: Screen) -> Self {
        Self { screen, passed: false, steps: Vec::new() }
    }

    fn add(&mut self, step: Step, outcome: Outcome, Problem { cause, fix }: Problem) {
        let entry = Entry { step, outcome, detail: cause, fix };
        if self.screen.format == Format::Table {
            // The trial's cluster must be removed even if nobody reads.
            drop(self.screen.text(&entry.text()));
        }
        self.steps.push(entry);
    }

    pub(super) fn warn(&mut self, step: Step, problem: Problem) {
        self.add(step, Outcome::Warning, problem);
    }

    /// Records a step, which returns a sentence about its success and a value for the next steps.
    pub(super) fn record<T>(&mut self, step: Step, result: Result<(String, T), Problem>) -> Option<T> {
        match result {
            Ok((detail, value)) => {
                self.add(step, Outcome::Ok, Problem { cause: detail, fix: String::new() });
                Some(value)
            }
            Err(problem) => {
                self.add(step, Outcome::Failed, problem);
                None
            }
        }
    }

    /// Lists the steps that weren't tried, and fails unless all others have passed.
    pub(super) fn conclude(mut self) -> Result<(), Failure> {
        for step in Step::ALL.into_iter().skip(self.steps.len()) {
            self.add(step, Outcome::NotTried, Problem { cause: String::new(), fix: String::new() });
        }
        self.passed = self.steps.iter().all(|entry| matches!(entry.outcome, Outcome::Ok | Outcome::Warning));
        let verdict = if self.passed {
            "\nThis machine can run Fargate services."
        } else {
            "\nThe trial has failed. `drydock check PATH` works all the same, because it runs no containers."
        };
        let printed = self.screen.answer_line(&self, || verdict.to_owned());
        if self.passed { printed } else { Err(Failure::Ended(EXIT_WAIT)) }
    }
}
