//! Adds the result of an update to a check of the new version, and describes it.

use std::collections::BTreeMap;

use drydock_check::change::{Change, ChangeAction, mark_preexisting, not_checked};
use drydock_explain::findings::{describe, printable};
use drydock_explain::short::times;
use drydock_proto::control::{CheckResponse, Comparison, Finding, FindingResource, ResourceChange};

use super::rehearsal;
use super::summary::listed;

/// The actions, the most drastic first, each with its verb and its participle.
const ACTIONS: [(ChangeAction, &str, &str); 4] = [
    (ChangeAction::Delete, "delete", "deleted"),
    (ChangeAction::Replace, "replace", "replaced"),
    (ChangeAction::Update, "update", "updated"),
    (ChangeAction::Create, "create", "created"),
];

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
        response.findings.extend(findings(&self.change));
        let changes = self.change.resources;
        response.comparison = Some(Comparison { base: base.to_owned(), changes, resolved_failures });
    }
}

/// The findings about an update and about the deployments that follow it.
pub(crate) fn findings(change: &Change) -> Vec<Finding> {
    // Most services of a stack have the same settings.
    let mut played = BTreeMap::new();
    let mut rehearse = |pace| played.entry(pace).or_insert_with(|| rehearsal::play(pace)).clone();
    let of_rollouts = change.rollouts.iter().filter_map(|rollout| rollout.judge(&mut rehearse));
    change.findings.iter().cloned().chain(of_rollouts).collect()
}

fn with_action(comparison: &Comparison, action: ChangeAction) -> impl Iterator<Item = &ResourceChange> {
    comparison.changes.iter().filter(move |change| change.action() == action)
}

/// One line for each changed resource, the most drastic first.
pub(super) fn lines(comparison: &Comparison) -> Vec<String> {
    let line = |verb: &str, change: &ResourceChange| {
        let subject: String = change.resource.iter().map(describe).collect();
        let separator = if change.properties.is_empty() { "" } else { ": " };
        printable(&format!("{verb} {subject}{separator}{}", change.properties.join(", ")))
    };
    let of_action = |(action, verb, _)| with_action(comparison, action).map(move |change| line(verb, change));
    ACTIONS.into_iter().flat_map(of_action).collect()
}

/// Such as `Against main, 1 resource is replaced and 2 are updated.`
pub(super) fn sentence(comparison: &Comparison) -> String {
    let mut parts = Vec::new();
    for (action, _, participle) in ACTIONS {
        let count = u32::try_from(with_action(comparison, action).count()).unwrap_or(u32::MAX);
        let subject = if parts.is_empty() { times(count, "resource") } else { count.to_string() };
        parts.extend((count > 0).then(|| format!("{subject} {} {participle}", if count == 1 { "is" } else { "are" })));
    }
    let changes = if parts.is_empty() { "the check has found no changed resource".to_owned() } else { listed(&parts) };
    let resolved = match comparison.resolved_failures {
        0 => String::new(),
        count => format!(" The change resolves {}.", times(count, "failure")),
    };
    printable(&format!("Against {}, {changes}.{resolved}", comparison.base))
}
