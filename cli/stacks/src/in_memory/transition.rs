//! Adds the result of an update to a check of the new version.

use std::collections::BTreeMap;

use drydock_check::change::{Change, mark_preexisting, not_checked};
use drydock_proto::control::{CheckResponse, Comparison, Finding, FindingResource};

use super::rollouts;

/// What the earlier version and the update from it have shown.
#[derive(Debug, Default)]
pub struct Transition {
    /// The findings of the earlier version.
    pub earlier: Vec<Finding>,
    /// The update.
    pub change: Change,
}

impl Transition {
    /// Notes that a stack's update couldn't be performed.
    pub fn skip(&mut self, stack: &str, reason: &str) {
        let resource = FindingResource {
            resource_type: "Stack".to_owned(),
            id: stack.to_owned(),
            name: stack.to_owned(),
            ..FindingResource::default()
        };
        let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
        let cause = format!("The stack is only checked as a new one: {}.", reason.trim_end_matches('.'));
        self.change.findings.push(not_checked(resource, cause).0);
    }

    /// Rehearses the deployments, and completes the response for the new version.
    pub fn conclude(mut self, base: &str, response: &mut CheckResponse) {
        let resolved_failures = mark_preexisting(&mut response.findings, &self.earlier);
        self.change.rollouts.retain(|rollout| !response.findings.iter().any(|found| rollout.is_explained_by(found)));
        response.findings.extend(findings_of(&self.change));
        let changes = self.change.resources;
        response.comparison = Some(Comparison { base: base.to_owned(), changes, resolved_failures });
    }
}

/// The findings about an update and about the deployments that follow it.
#[must_use]
pub fn findings_of(change: &Change) -> Vec<Finding> {
    // Most services of a stack have the same settings.
    let mut played = BTreeMap::new();
    let mut rehearse = |pace| played.entry(pace).or_insert_with(|| rollouts::play(pace)).clone();
    let of_rollouts = change.rollouts.iter().filter_map(|rollout| rollout.judge(&mut rehearse));
    change.findings.iter().cloned().chain(of_rollouts).collect()
}
