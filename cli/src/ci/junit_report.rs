//! The report of `drydock ci` as JUnit XML. Pure.

use drydock_client::output::junit::{Case, suite};

use super::report::{Check, Outcome, Report};

/// The whole document of `drydock ci`.
#[must_use]
pub fn document(report: &Report) -> String {
    let case = |check: &Check| {
        let (element, text) = match &check.outcome {
            Outcome::Passed => ("", String::new()),
            Outcome::Failed(reason) => ("failure", reason.clone()),
            Outcome::Broke(reason) => ("error", reason.clone()),
            Outcome::Skipped => ("skipped", String::new()),
        };
        Case { class: check.service.clone(), name: check.name.clone(), took: check.took, place: None, element, text }
    };
    suite("drydock ci", &report.checks.iter().map(case).collect::<Vec<_>>(), report.took)
}
