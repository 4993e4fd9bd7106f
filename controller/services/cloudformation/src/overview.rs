//! Describes stacks for the dashboard.

use drydock_kit::{Apply, Integration, Query, State};
use drydock_model::lambda::EventAttempt;
use drydock_state::query::component::{Category, Component, Condition};
use drydock_state::row::Sealed;

use crate::deferred::{mask, sealed_in};
use crate::json;
use crate::proto::state::{Stack, StackPlan};
use crate::store::{DELETED, IMPORT_UNDONE, IMPORTED, REVIEW};

/// Outputs that a stack's card lists.
const OUTPUTS_MAX: usize = 10;

pub(crate) struct Stacks;

impl Integration for Stacks {
    fn event_attempted(&self, apply: &mut Apply<'_>, attempt: EventAttempt<'_>) {
        crate::types::custom::note_attempt(apply, attempt);
    }

    /// The values of NoEcho parameters.
    fn sealed(&self, state: &State) -> Vec<Sealed> {
        let plans = state.scopes().flat_map(|scope| state.documents::<StackPlan>(scope, ""));
        plans.flat_map(|plan| sealed_in(&plan.summary)).collect()
    }

    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        let all =
            if category == Category::Stack { query.state.documents::<Stack>(query.scope, "") } else { Vec::new() };
        all.iter().filter(|stack| stack.status != DELETED).map(|stack| component(query, stack)).collect()
    }
}

fn component(&Query { state, scope, .. }: &Query<'_>, stack: &Stack) -> Component {
    let condition = match &*stack.status {
        REVIEW => Condition::Idle,
        "UPDATE_ROLLBACK_COMPLETE" | IMPORT_UNDONE => Condition::Warning,
        _ if stack.is_busy() => Condition::Changing,
        "CREATE_COMPLETE" | "UPDATE_COMPLETE" | IMPORTED => Condition::Healthy,
        _ => Condition::Failing,
    };
    let has_failed = stack.status.contains("FAILED") || stack.status.contains("ROLLBACK");
    let resources = stack.resources(state, scope);
    let waits = resources
        .iter()
        .filter(|one| one.step.is_some())
        .map(|one| ("Waiting for", format!("{} ({}) {}", one.logical_id, one.r#type, one.reason)));
    let outputs = stack.outputs.iter().map(|one| ("Output", format!("{} = {}", one.key, mask(&one.value))));
    let skipped = resources.iter().filter(|one| one.is_placeholder);
    let placeholders = skipped.map(|one| format!("{} ({})", one.logical_id, one.r#type)).collect::<Vec<_>>();
    let facts = [
        ("Resources", resources.len().to_string()),
        ("Placeholders", placeholders.join(", ")),
        ("Drift", json(&stack.drift)["StackDriftStatus"].as_str().unwrap_or_default().to_owned()),
    ];
    Component {
        kind: if stack.parent_id.is_empty() { "Stack" } else { "Nested stack" },
        name: stack.name.clone(),
        arn: stack.id.clone(),
        condition,
        status: stack.status.to_lowercase().replace('_', " "),
        problem: has_failed.then(|| stack.first_failure(state, scope)).flatten().unwrap_or_default(),
        facts: facts.into_iter().chain(waits.take(OUTPUTS_MAX)).chain(outputs.take(OUTPUTS_MAX)).collect(),
        ..Component::default()
    }
}
