//! The changes of one execution that enter the state together: its values, events and calls. [`commit`] stores them.

use std::collections::BTreeMap;

use drydock_kit::{Apply, ClockShift, Document, Keys, Millis, SCHEMA_KEPT_DATA, Scope, State};
use prost::Message as _;
use serde_json::{Value, json};

use crate::proto::state::{
    WorkflowEvent, WorkflowExecution, WorkflowResult, WorkflowStep, WorkflowUsage, WorkflowValue,
};
use crate::{Failure, VALUE_BYTES_MAX, budget, calls, digest, executions, logging};

/// A handle has a text of up to this length itself.
const INLINE_BYTES_MAX: usize = 96;
/// The size that a value or an event has in addition to its content.
const OVERHEAD_BYTES: usize = 128;
/// The fields that an event for EventBridge has even without a value.
const NULLABLE_IN_EVENTS: &str = "cause error input output outputDetails redriveDate redriveStatusReason stateMachineAliasArn stateMachineVersionArn stopDate";

impl Document for WorkflowExecution {
    const KIND: &'static str = "states:execution";
    const KEYS: Option<Keys<Self>> = Some(|own| {
        let (machine, at) = (&own.machine_arn, own.stopped_at);
        let closed = [format!("closed {at:016x}"), format!("closed:{machine} {at:016x}")];
        let newest_first = format!("{machine} {:016x}{}", !own.started_at, own.id);
        let by_status = format!("{}{newest_first}", if own.status.is_empty() { "RUNNING" } else { &own.status });
        closed
            .into_iter()
            .filter(|_| !own.status.is_empty())
            .chain([by_status, newest_first])
            .chain(budget::keys(own))
            .collect()
    });

    fn shift_times(&mut self, shift: &ClockShift) {
        let frames = self.frames.iter_mut().flat_map(|frame| [&mut frame.due_at, &mut frame.heartbeat_at]);
        let start = self.status.is_empty().then_some(&mut self.started_at);
        frames.filter(|at| **at > 0).chain(start).for_each(|at| shift.due(at));
    }
}

impl Document for WorkflowValue {
    const KIND: &'static str = "states:value";
}

impl Document for WorkflowEvent {
    const KIND: &'static str = "states:event";

    fn shift_times(&mut self, shift: &ClockShift) {
        // An event doesn't know whether its execution has ended, so later entries leave it to `shift_histories`.
        if shift.schema < SCHEMA_KEPT_DATA {
            shift.due(&mut self.logged_at);
        }
    }
}

/// Moves the history of each running execution along with its start, from which its timeout counts. A closed execution keeps its dates.
pub(crate) fn shift_histories(apply: &mut Apply<'_>, shift: &ClockShift) {
    if shift.schema < SCHEMA_KEPT_DATA {
        return;
    }
    let before = apply.state.clone();
    for scope in before.scopes() {
        let executions = before.documents_from::<WorkflowExecution>(scope, "", "");
        for (_, execution) in executions.filter(|(_, execution)| execution.status.is_empty()) {
            for (name, mut event) in before.documents_from::<WorkflowEvent>(scope, &format!("{}/", execution.id), "") {
                shift.due(&mut event.logged_at);
                apply.put_document(scope, name, &event);
            }
        }
    }
}

impl Document for WorkflowUsage {
    const KIND: &'static str = "states:usage";
}

/// The text of a handle of the execution with this id.
pub(crate) fn resolve(state: &State, scope: &Scope, id: &str, handle: &str) -> String {
    let stored = |name: &str| state.document::<WorkflowValue>(scope, &format!("{id}/{name}")).unwrap_or_default().text;
    handle.strip_prefix('#').map_or_else(|| handle.to_owned(), stored)
}

pub(crate) struct Journal<'a> {
    pub(crate) state: &'a State,
    pub(crate) scope: &'a Scope,
    pub(crate) now: Millis,
    pub(crate) own: WorkflowExecution,
    /// The changes so far, without the execution.
    pub(crate) step: WorkflowStep,
}

impl<'a> Journal<'a> {
    pub(crate) fn new(state: &'a State, scope: &'a Scope, now: Millis, name: &str, own: WorkflowExecution) -> Self {
        Self { state, scope, now, own, step: WorkflowStep { name: name.to_owned(), ..WorkflowStep::default() } }
    }

    pub(crate) fn text(&self, handle: &str) -> String {
        let new = handle.strip_prefix('#').and_then(|name| self.step.values.get(name)).cloned();
        new.unwrap_or_else(|| resolve(self.state, self.scope, &self.own.id, handle))
    }

    pub(crate) fn value(&self, handle: &str) -> Result<Value, Failure> {
        self.text(handle).parse().map_err(|_| Failure::runtime("The state's data is nested too deeply."))
    }

    pub(crate) fn put(&mut self, name: String, text: String) {
        self.own.bytes += (text.len() + OVERHEAD_BYTES) as u64;
        self.step.values.insert(name, text);
    }

    /// Returns a handle for a text. Equal texts are stored once.
    pub(crate) fn keep(&mut self, text: &str) -> String {
        if text.len() <= INLINE_BYTES_MAX && !text.starts_with('#') {
            return text.to_owned();
        }
        let handle = format!("#{}", digest(text));
        if self.text(&handle).is_empty() {
            self.put(handle[1..].to_owned(), text.to_owned());
        }
        handle
    }

    pub(crate) fn keep_value(&mut self, value: &Value) -> Result<String, Failure> {
        Some(value.to_string())
            .filter(|text| text.len() <= VALUE_BYTES_MAX)
            .map(|text| self.keep(&text))
            .ok_or_else(Failure::too_large)
    }

    pub(crate) fn failed(&mut self, Failure { error, cause, .. }: &Failure) -> WorkflowResult {
        WorkflowResult {
            has_failed: true,
            error: format!("{error:.256}"),
            text: self.keep(&cause[..cause.floor_char_boundary(32_768)]),
            is_from_service: false,
        }
    }

    /// Adds an event whose details are handles, and returns its id.
    pub(crate) fn log(&mut self, kind: &str, previous: u64, details: &[(&str, &str)]) -> u64 {
        let given = details.iter().filter(|(_, handle)| !handle.is_empty());
        let details: BTreeMap<_, _> = given.map(|(name, handle)| ((*name).to_owned(), (*handle).to_owned())).collect();
        let event = WorkflowEvent { r#type: kind.to_owned(), logged_at: self.now, previous, details };
        self.own.bytes += (event.encoded_len() + OVERHEAD_BYTES) as u64;
        self.own.events += 1;
        self.step.events.push(event);
        self.own.events
    }

    /// Adds an event with a result, after further details.
    pub(crate) fn log_result(
        &mut self,
        kind: &str,
        previous: u64,
        result: &WorkflowResult,
        more: &[(&str, &str)],
    ) -> u64 {
        let error = self.keep(&result.error);
        let own = [("error", &*error), (if result.has_failed { "cause" } else { "output" }, &*result.text)];
        self.log(kind, previous, &[more, &own].concat())
    }

    /// Ends the execution. `ending` is the end of the event's type.
    pub(crate) fn close(&mut self, ending: &str, result: WorkflowResult) {
        self.log_result(&format!("Execution{ending}"), self.own.events, &result, &[]);
        let calls = std::mem::take(&mut self.own.frames).into_iter().map(|frame| frame.call);
        self.step.cancelled_calls.extend(calls.filter(|call| *call > 0));
        (self.own.status, self.own.stopped_at) = (ending.replace("Out", "_Out").to_uppercase(), self.now);
        self.own.result = Some(result);
    }

    pub(crate) fn finish(self) -> WorkflowStep {
        WorkflowStep { execution: Some(self.own), ..self.step }
    }
}

pub(crate) fn usage(state: &State, scope: &Scope) -> WorkflowUsage {
    state.document(scope, "").unwrap_or_default()
}

pub(crate) fn commit(apply: &mut Apply<'_>, scope: &Scope, step: &WorkflowStep) {
    let (Some(own), before) = (&step.execution, apply.state.document::<WorkflowExecution>(scope, &step.name)) else {
        return;
    };
    let mut totals = usage(apply.state, scope);
    totals.bytes = (totals.bytes + own.bytes).saturating_sub(before.as_ref().map_or(0, |before| before.bytes));
    totals.running = (totals.running + u64::from(before.is_none())).saturating_sub(u64::from(!own.status.is_empty()));
    apply.put_document(scope, "", &totals);
    apply.put_document(scope, &step.name, own);
    for (name, text) in &step.values {
        apply.put_document(scope, &format!("{}/{name}", own.id), &WorkflowValue { text: text.clone() });
    }
    for (event, number) in step.events.iter().rev().zip((0..=own.events).rev()) {
        apply.put_document(scope, &format!("{}/{number:08}", own.id), event);
    }
    logging::wake(apply, scope, own);
    step.calls.iter().for_each(|call| calls::open(apply, scope, &own.id, call));
    step.cancelled_calls.iter().for_each(|number| calls::cancel(apply, scope, &own.id, *number));
    if before.is_none() || !own.status.is_empty() {
        announce(apply, scope, own);
    }
    if !own.status.is_empty() {
        calls::execution_ended(apply, scope, own);
        budget::limit_closed(apply, scope, &own.machine_arn);
    }
    if !own.status.is_empty() || apply.schema >= SCHEMA_KEPT_DATA {
        budget::make_room(apply, scope);
    }
}

/// Tells EventBridge about a new status. As on AWS, an input or an output that would make the event too large is left out.
fn announce(apply: &mut Apply<'_>, scope: &Scope, own: &WorkflowExecution) {
    let mut detail = executions::description(apply.state, scope, own, |at| Some(at.into()));
    detail.retain(|_, value| value.as_str().is_none_or(|text| text.len() < VALUE_BYTES_MAX / 4));
    if apply.schema >= SCHEMA_KEPT_DATA {
        executions::add_details(own, &mut detail);
        for field in NULLABLE_IN_EVENTS.split(' ') {
            detail.entry(field).or_insert(Value::Null);
        }
    }
    detail.sort_keys();
    let event = json!({ "Source": "aws.states", "DetailType": "Step Functions Execution Status Change", "Resource": own.arn, "Detail": detail });
    drydock_kit::announce(apply, &event, &own.lineage);
}

/// Removes a closed execution's history, except for the last event and the values that DescribeExecution shows.
pub(crate) fn drop_history(apply: &mut Apply<'_>, scope: &Scope, name: &str, execution: WorkflowExecution) {
    let id = &execution.id;
    let last_event = executions::event(apply.state, scope, &execution, execution.events);
    let handles = last_event.details.values().chain([&execution.definition, &execution.input]);
    let kept: Vec<String> = handles.filter_map(|handle| Some(format!("{id}/{}", handle.strip_prefix('#')?))).collect();
    let mut bytes = (last_event.encoded_len() + OVERHEAD_BYTES) as u64;
    for value in apply.state.names_of::<WorkflowValue>(scope, id, |_| true) {
        if !kept.iter().any(|name| **name == *value) {
            apply.remove_document::<WorkflowValue>(scope, &value);
        } else if let Some(stored) = apply.state.document::<WorkflowValue>(scope, &value) {
            bytes += (stored.text.len() + OVERHEAD_BYTES) as u64;
        }
    }
    for number in 1..execution.events {
        apply.remove_document::<WorkflowEvent>(scope, &format!("{id}/{number:08}"));
    }
    let mut totals = usage(apply.state, scope);
    totals.bytes = (totals.bytes + bytes).saturating_sub(execution.bytes);
    apply.put_document(scope, "", &totals);
    apply.put_document(scope, name, &WorkflowExecution { bytes, dropped_events: execution.events - 1, ..execution });
}

/// Removes a closed execution with its history.
pub(crate) fn remove(apply: &mut Apply<'_>, scope: &Scope, name: &str) {
    let Some(own) = apply.state.document::<WorkflowExecution>(scope, name) else { return };
    for value in apply.state.names_of::<WorkflowValue>(scope, &own.id, |_| true) {
        apply.remove_document::<WorkflowValue>(scope, &value);
    }
    (1..=own.events)
        .for_each(|number| apply.remove_document::<WorkflowEvent>(scope, &format!("{}/{number:08}", own.id)));
    apply.remove_document::<WorkflowExecution>(scope, name);
    logging::remove(apply, scope, &own.id);
    let totals = usage(apply.state, scope);
    apply.put_document(scope, "", &WorkflowUsage { bytes: totals.bytes.saturating_sub(own.bytes), ..totals });
}
