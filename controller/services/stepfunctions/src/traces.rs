//! An execution as a trace: one span for the execution, and one for each visit of a state. The spans follow from the history.

use std::collections::BTreeMap;

use drydock_kit::{Millis, Scope, State};
use drydock_model::ids::hash;
use drydock_model::traces::Context;
use drydock_proto::edge::{Span, SpanKind};
use serde_json::json;

use crate::executions::event;
use crate::journal::resolve;
use crate::last_part;
use crate::proto::state::WorkflowExecution;

fn caller(own: &WorkflowExecution) -> Context {
    Context::of_amazon(&own.trace_header).unwrap_or(Context { trace: own.seed(), span: None, is_sampled: true })
}

/// The span of the state that was entered with this event, and the position of its children. Event 0 stands for the execution.
fn begin(own: &WorkflowExecution, parent: Context, entry_event: u64) -> (Span, Context) {
    parent.child((hash(own.seed(), entry_event.try_into().unwrap_or_default()) >> 64) as u64)
}

/// The position that the calls of a state have in the trace.
pub(crate) fn position(own: &WorkflowExecution, entry_event: u64) -> Context {
    begin(own, caller(own), entry_event).1
}

/// The executions that have closed at this time or later, each with that time and its name in the state.
pub fn closed_since<'a>(
    state: &'a State,
    scope: &Scope,
    since: Millis,
) -> impl Iterator<Item = (Millis, &'a str)> + use<'a> {
    let keys = state.keys_from::<WorkflowExecution>(scope, "closed ", &format!("{since:016x}"));
    keys.map(|(at, name)| (Millis::from_str_radix(at, 16).unwrap_or_default(), name))
}

/// The spans of a closed execution. A state has failed if it was never left, or if it was left through a catcher.
#[must_use]
pub fn spans(state: &State, scope: &Scope, name: &str) -> Vec<Span> {
    let found = state.document::<WorkflowExecution>(scope, name);
    let Some(own) = found.filter(|own| caller(own).is_sampled) else { return Vec::new() };
    let machine = last_part(&own.machine_arn);
    let named = |span: Span, name: &str, kind: SpanKind, at: Millis| Span {
        service: machine.to_owned(),
        name: name.to_owned(),
        kind: kind.into(),
        start_micros: at * 1_000,
        end_micros: own.stopped_at * 1_000,
        has_failed: true,
        ..span
    };
    let mut root = named(begin(&own, caller(&own), 0).0, machine, SpanKind::Server, own.started_at);
    root.has_failed = own.status != "SUCCEEDED";
    root.attributes.insert("aws.step_functions.execution.arn".to_owned(), json!(own.arn).to_string());
    // Each span with its parent, by its entry event; and for each event, the state that is open after that event.
    let (mut spans, mut open) = (BTreeMap::from([(0, (root, 0))]), vec![0]);
    for number in own.dropped_events + 1..=own.events {
        let event = event(state, scope, &own, number);
        let name = event.details.get("name").map(|name| resolve(state, scope, &own.id, name)).unwrap_or_default();
        let mut inside = usize::try_from(event.previous).ok().and_then(|at| open.get(at).copied()).unwrap_or_default();
        if event.r#type.ends_with("StateEntered") {
            let span = named(begin(&own, position(&own, inside), number).0, &name, SpanKind::Internal, event.logged_at);
            spans.insert(number, (span, std::mem::replace(&mut inside, number)));
        } else if event.r#type.ends_with("StateExited") {
            let before = self::event(state, scope, &own, event.previous).r#type;
            let was_caught = before.ends_with("Failed") || before.ends_with("TimedOut");
            // The previous event may be that of a failed state inside a branch.
            while let Some((span, parent)) = spans.get_mut(&inside).filter(|_| inside > 0) {
                (span.end_micros, span.has_failed, inside) =
                    (event.logged_at * 1_000, was_caught || span.name != name, *parent);
                if span.name == name {
                    break;
                }
            }
        } else if ["StateFailed", "StateStarted"].iter().any(|end| event.r#type.ends_with(end)) {
            // A fork has failed or is retried, so the previous event may be that of a failed state inside it.
            let is_fork = |entry: u64| {
                matches!(&*self::event(state, scope, &own, entry).r#type, "MapStateEntered" | "ParallelStateEntered")
            };
            if let Some((span, parent)) = spans.get_mut(&inside).filter(|_| inside > 0 && !is_fork(inside)) {
                (span.end_micros, inside) = (event.logged_at * 1_000, *parent);
            }
        }
        open.push(inside);
    }
    spans.into_values().map(|(span, _)| span).collect()
}
