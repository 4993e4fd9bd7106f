//! An execution's events, as GetExecutionHistory and log groups show them.

use drydock_kit::Millis;
use drydock_kit::resources::entries;
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};

use crate::executions::{event, find};
use crate::journal::resolve;
use crate::proto::state::{WorkflowEvent, WorkflowExecution};
use crate::requests::{invalid_token, page_size};

/// A page ends once it has this many bytes.
const PAGE_BYTES_MAX: usize = 2 << 20;

pub(crate) fn get(records: &Records<'_>, request: &Members) -> Answered {
    let (_, execution) = find(records.state, records.scope, request)?;
    let is_reversed = request.get("reverseOrder") == Some(&Value::Bool(true));
    let has_data = request.get("includeExecutionData") != Some(&Value::Bool(false));
    let stored = execution.dropped_events + 1..=execution.events;
    let mut next = match text(request, "nextToken") {
        "" if is_reversed => execution.events,
        "" => *stored.start(),
        token => token.parse().map_err(|_| invalid_token())?,
    };
    let mut reader = Reader { records, execution: &execution, has_data, bytes: 0 };
    let mut events = Vec::new();
    while stored.contains(&next) && events.len() < page_size(request) && reader.bytes < PAGE_BYTES_MAX {
        events.push(reader.event(next));
        next = if is_reversed { next - 1 } else { next + 1 };
    }
    Ok(set(json!({ "events": events, "nextToken": stored.contains(&next).then(|| next.to_string()) })))
}

/// An event as a log group gets it, with the details under one name and with numbers as strings.
pub(crate) fn for_log(
    records: &Records<'_>,
    execution: &WorkflowExecution,
    id: u64,
    has_data: bool,
) -> (Millis, Value) {
    let event = event(records.state, records.scope, execution, id);
    let details = Reader { records, execution, has_data, bytes: 0 }.details(&event);
    let message = json!({
        "id": id.to_string(), "type": event.r#type, "details": details, "previous_event_id": previous(&event).to_string(),
        "event_timestamp": event.logged_at.to_string(), "execution_arn": execution.arn, "redrive_count": "0",
    });
    (event.logged_at, message)
}

fn previous(event: &WorkflowEvent) -> u64 {
    // These ends come from outside, so no event leads to them.
    if matches!(event.r#type.as_str(), "ExecutionAborted" | "ExecutionTimedOut") { 0 } else { event.previous }
}

struct Reader<'a> {
    records: &'a Records<'a>,
    execution: &'a WorkflowExecution,
    has_data: bool,
    /// The size of the details so far.
    bytes: usize,
}

impl Reader<'_> {
    fn event(&mut self, id: u64) -> Members {
        let event = event(self.records.state, self.records.scope, self.execution, id);
        let kind = event.r#type.as_str();
        let mut shown = set(
            json!({ "id": id, "previousEventId": previous(&event), "timestamp": seconds(event.logged_at), "type": kind }),
        );
        if let Some(name) = name_of_details(kind) {
            shown.insert(name, self.details(&event).into());
        }
        shown
    }

    fn details(&mut self, event: &WorkflowEvent) -> Members {
        let execution = self.execution;
        let mut details = Members::new();
        if event.r#type == "ExecutionStarted" {
            details = set(
                json!({ "stateMachineVersionArn": execution.version_arn, "stateMachineAliasArn": execution.alias_arn }),
            );
        }
        for (name, handle) in &event.details {
            if matches!(name.as_str(), "input" | "output" | "assignedVariables") {
                if !self.has_data {
                    continue;
                }
                details.insert(format!("{name}Details"), json!({ "truncated": false }));
            }
            let text = resolve(self.records.state, self.records.scope, &execution.id, handle);
            self.bytes += text.len();
            let value: Value = match name.as_str() {
                "index" | "length" | "timeoutInSeconds" | "heartbeatInSeconds" => text.parse().unwrap_or_default(),
                "assignedVariables" => {
                    let variables: Value = text.parse().unwrap_or_default();
                    entries(&variables).map(|(name, value)| (name.clone(), value.to_string())).collect()
                }
                _ => text.into(),
            };
            details.insert(name.clone(), value);
        }
        details
    }
}

/// The field for the details of a type of events. A type that has this field has it even if it is empty.
fn name_of_details(kind: &str) -> Option<String> {
    let stem = match ["StateEntered", "StateExited"].into_iter().find(|end| kind.ends_with(end)) {
        Some(end) => end,
        None if kind == "MapStateStarted" => kind,
        None if kind.contains("State") || kind == "LambdaFunctionStarted" => return None,
        None => kind,
    };
    let (first, rest) = stem.split_at_checked(1)?;
    Some(format!("{}{rest}EventDetails", first.to_ascii_lowercase()))
}
