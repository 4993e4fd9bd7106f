//! Describes the changes of an update.

use drydock_check::change::ChangeAction;
use drydock_explain::findings::{describe, printable};
use drydock_explain::short::times;
use drydock_proto::control::{Comparison, ResourceChange};

use super::summary::listed;

/// The actions, the most drastic first, each with its verb and its participle.
const ACTIONS: [(ChangeAction, &str, &str); 4] = [
    (ChangeAction::Delete, "delete", "deleted"),
    (ChangeAction::Replace, "replace", "replaced"),
    (ChangeAction::Update, "update", "updated"),
    (ChangeAction::Create, "create", "created"),
];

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
