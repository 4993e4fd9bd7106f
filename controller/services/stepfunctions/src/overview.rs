//! State machines as components of an application, and their executions as graphs.

use std::collections::BTreeMap;

use drydock_kit::Query;
use drydock_kit::resources::{items, text};
use drydock_kit::table::{Record, Records, rows};
use drydock_model::arn::partition;
use drydock_state::query::component::{Component, Condition, Flow, FlowState};
use serde_json::Value;

use crate::definition::Definition;
use crate::executions::{event, newest};
use crate::journal::resolve;
use crate::last_part;
use crate::proto::state::WorkflowExecution;
use crate::table::{MACHINE, TABLE};

/// The executions of a state machine that are drawn, and the latest events of each that the drawing reflects.
const FLOWS_MAX: usize = 3;
const EVENTS_MAX: u64 = 1_000;

fn status(own: &WorkflowExecution) -> (Condition, String) {
    match &*own.status {
        "" => (Condition::Changing, "running".to_owned()),
        "SUCCEEDED" => (Condition::Healthy, "succeeded".to_owned()),
        "ABORTED" => (Condition::Idle, "aborted".to_owned()),
        other => (Condition::Failing, other.to_lowercase().replace('_', " ")),
    }
}

/// A sentence about a failure. For a task, it names the containers that have failed. Any other cause may have data that readers mustn't see.
fn problem(query: &Query<'_>, own: &WorkflowExecution) -> String {
    let Some(result) = own.result.as_ref().filter(|result| result.has_failed) else { return String::new() };
    let cause = resolve(query.state, query.scope, &own.id, &result.text);
    let task: Value = cause.parse().unwrap_or_default();
    let failed = items(&task["Containers"]).iter().filter(|container| container["ExitCode"] != 0);
    let sentences = failed.map(|container| match container["ExitCode"].as_i64() {
        Some(code) => format!("The container {} exited with code {code}.", text(&container["Name"])),
        None => {
            format!("The container {} has no exit code: {}", text(&container["Name"]), text(&task["StoppedReason"]))
        }
    });
    let cause = sentences.reduce(|all, sentence| format!("{all} {sentence}")).unwrap_or_default();
    format!("{} {cause:.1000}", result.error).trim().to_owned()
}

/// A state may name a function without its ARN.
fn function_arn(query: &Query<'_>, name: String) -> String {
    if name.is_empty() || name.starts_with("arn:") {
        return name;
    }
    let scope = query.scope;
    format!("arn:{}:lambda:{}:{}:function:{name}", partition(&scope.region), scope.region, scope.account)
}

pub(crate) fn components(query: &Query<'_>) -> Vec<Component> {
    let component = |Record { members, .. }: Record| {
        let arn = rows::text(&members, "stateMachineArn");
        let latest = newest(query.state, query.scope, arn, "").next().map(|(_, own)| own);
        let (condition, status) = latest.as_ref().map_or_else(|| (Condition::Idle, "never started".to_owned()), status);
        let root: Value = rows::text(&members, "definition").parse().unwrap_or_default();
        let states = Definition::of(&root).states;
        let named = states.iter().flat_map(|state| {
            let parameters = &state.body["Parameters"];
            [
                text(&state.body["Resource"]),
                function_arn(query, text(&parameters["FunctionName"])),
                text(&parameters["TopicArn"]),
            ]
        });
        Component {
            kind: "State machine",
            name: last_part(arn).to_owned(),
            arn: arn.to_owned(),
            // One failed execution doesn't make the application unhealthy.
            condition: if condition == Condition::Failing { Condition::Warning } else { condition },
            status,
            summary: match states.len() {
                1 => "1 state".to_owned(),
                count => format!("{count} states"),
            },
            problem: latest.map(|own| problem(query, &own)).unwrap_or_default(),
            sends_to: named.filter(|arn| arn.starts_with("arn:") && !arn.contains(":::")).collect(),
            ..Component::default()
        }
    };
    Records::new(&TABLE, query.state, query.scope).all(TABLE.kind(MACHINE)).into_iter().map(component).collect()
}

/// The result of the latest visit of each state. A state that is still open has the condition of the execution.
fn visits(query: &Query<'_>, own: &WorkflowExecution) -> BTreeMap<String, Condition> {
    let (mut visits, mut failures) = (BTreeMap::new(), Vec::new());
    let open = if own.status == "SUCCEEDED" { Condition::Idle } else { status(own).0 };
    for number in own.events.saturating_sub(EVENTS_MAX) + 1..=own.events {
        let event = event(query.state, query.scope, own, number);
        let condition = match &*event.r#type {
            kind if kind.ends_with("StateEntered") => open,
            kind if kind.ends_with("StateExited") && failures.contains(&event.previous) => Condition::Warning,
            kind if kind.ends_with("StateExited") => Condition::Healthy,
            kind => {
                failures.extend((kind.ends_with("Failed") || kind.ends_with("TimedOut")).then_some(number));
                continue;
            }
        };
        visits.extend(
            event.details.get("name").map(|name| (resolve(query.state, query.scope, &own.id, name), condition)),
        );
    }
    visits
}

pub(crate) fn flows(query: &Query<'_>, arn: &str) -> Vec<Flow> {
    let flow = |(_, own): (&str, WorkflowExecution)| {
        let root: Value = resolve(query.state, query.scope, &own.id, &own.definition).parse().unwrap_or_default();
        let (definition, visits, (condition, status)) = (Definition::of(&root), visits(query, &own), status(&own));
        // The start changes places with the first state.
        let start = definition.position(&root["StartAt"]);
        let swapped = |at: usize| {
            if at == start {
                0
            } else if at == 0 {
                start
            } else {
                at
            }
        };
        let state = |at: usize| {
            let state = &definition.states[swapped(at)];
            let next = state.branches().iter().map(|branch| &branch["StartAt"]).chain(state.successors());
            let next = next.map(|name| swapped(definition.position(name))).collect();
            FlowState {
                name: state.name.to_owned(),
                kind: state.kind.to_owned(),
                condition: visits.get(state.name).copied(),
                next,
            }
        };
        Flow {
            name: own.name().to_owned(),
            condition,
            status,
            started_at: own.started_at,
            stopped_at: (!own.status.is_empty()).then_some(own.stopped_at),
            problem: problem(query, &own),
            states: (0..definition.states.len()).map(state).collect(),
        }
    };
    newest(query.state, query.scope, arn, "").take(FLOWS_MAX).map(flow).collect()
}
