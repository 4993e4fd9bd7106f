//! The operations that start, stop and describe executions.

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::rows::{set, some, text};
use drydock_kit::table::template::{number, seconds};
use drydock_kit::table::{Answered, Changed, Members, Records};
use drydock_kit::{Apply, AwsError, Lineage, Millis, Scope, State, refused};
use drydock_model::traces::Context;
use serde_json::{Value, json};

use crate::budget::REGION_BYTES_MAX;
use crate::journal::{self, Journal, commit, resolve};
use crate::proto::state::{WorkflowEvent, WorkflowExecution};
use crate::table::{MACHINE, TABLE, check_name};
use crate::{Failure, VALUE_BYTES_MAX, digest, last_part};

/// Running executions of a region. Further executions are refused.
const RUNNING_MAX: u64 = 10_000;
/// A page of history ends once it has this many bytes.
const PAGE_BYTES_MAX: usize = 2 << 20;

pub(crate) fn check_json(text: &str) -> Result<(), String> {
    if text.len() > VALUE_BYTES_MAX {
        Err("The JSON has more than 256 KiB.".to_owned())
    } else {
        text.parse::<Value>().map(drop).map_err(|error| error.to_string())
    }
}

fn find(state: &State, scope: &Scope, given: &Members) -> Result<(String, WorkflowExecution), AwsError> {
    let arn = text(given, "executionArn");
    let (_, name) =
        arn.split_once(":execution:").ok_or_else(|| refused("InvalidArn", format!("Invalid Arn: '{arn:.256}'")))?;
    let found = state.document::<WorkflowExecution>(scope, name).filter(|own| own.arn == arn);
    Ok((
        name.to_owned(),
        found.ok_or_else(|| refused("ExecutionDoesNotExist", format!("Execution Does Not Exist: '{arn:.256}'")))?,
    ))
}

pub(crate) fn start(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let machine = Records::new(&TABLE, apply.state, apply.scope).named(TABLE.kind(MACHINE), given)?.1.members;
    let (machine_arn, input) =
        (text(&machine, "stateMachineArn"), given.get("input").and_then(Value::as_str).unwrap_or("{}"));
    check_json(input)
        .map_err(|why| refused("InvalidExecutionInput", format!("Invalid State Machine Execution Input: '{why}'")))?;
    // Everything that others get to see is a digest of the secret.
    let secret = apply.ids.hex32();
    let id = digest(&secret);
    let uuid = drydock_model::ids::uuid(u128::from_str_radix(&id, 16).unwrap_or_default(), 0);
    let name = given.get("name").and_then(Value::as_str).unwrap_or(&uuid);
    check_name(name)?;
    let (key, arn) = (
        format!("{}:{name}", last_part(machine_arn)),
        format!("{}:{name}", machine_arn.replacen(":stateMachine:", ":execution:", 1)),
    );
    let response = |at: Millis| Ok(set(json!({ "executionArn": arn, "startDate": seconds(at) })));
    match apply.state.document::<WorkflowExecution>(apply.scope, &key) {
        Some(known)
            if known.status.is_empty() && resolve(apply.state, apply.scope, &known.id, &known.input) == input =>
        {
            return response(known.started_at);
        }
        Some(_) => return Err(refused("ExecutionAlreadyExists", format!("Execution Already Exists: '{arn}'"))),
        None => {}
    }
    let totals = journal::usage(apply.state, apply.scope);
    if totals.running >= RUNNING_MAX || totals.bytes > REGION_BYTES_MAX {
        return Err(refused(
            "ExecutionLimitExceeded",
            "A region can have 10,000 running executions in Drydock, with 256 MiB of history.",
        ));
    }
    let (machine_arn, role_arn) = (machine_arn.to_owned(), text(&machine, "roleArn").to_owned());
    let lineage =
        apply.caused_by(Lineage::in_header(text(given, "traceHeader")), |apply| apply.lineage().marks().to_vec());
    let own = WorkflowExecution {
        lineage,
        arn: arn.clone(),
        machine_arn,
        role_arn,
        id,
        secret,
        started_at: apply.now,
        trace_header: Context::of_amazon(text(given, "traceHeader"))
            .map(|caller| caller.to_string())
            .unwrap_or_default(),
        ..WorkflowExecution::default()
    };
    let mut journal = Journal::new(apply.state, apply.scope, apply.now, &key, own);
    let [definition, input, role] =
        [text(&machine, "definition"), input, text(&machine, "roleArn")].map(|text| journal.keep(text));
    journal.log("ExecutionStarted", 0, &[("input", &input), ("roleArn", &role)]);
    (journal.own.definition, journal.own.input) = (definition, input);
    let step = journal.finish();
    commit(apply, apply.scope, &step);
    response(apply.now)
}

/// Starts the execution of StartSyncExecution.
pub(crate) fn start_express(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let machine = Records::new(&TABLE, apply.state, apply.scope).named(TABLE.kind(MACHINE), given)?.1.members;
    if text(&machine, "type") != "EXPRESS" {
        return Err(refused(
            "StateMachineTypeNotSupported",
            "This operation is not supported by this type of state machine",
        ));
    }
    let mut request = given.clone();
    // AWS lets Express executions share a name, but here the name is an execution's key.
    let key = format!("{}:{}", last_part(text(&machine, "stateMachineArn")), text(given, "name"));
    if apply.state.document::<WorkflowExecution>(apply.scope, &key).is_some() {
        request.remove("name");
    }
    start(apply, &request)
}

/// Whether an execution exists and hasn't ended.
#[must_use]
pub fn is_running(state: &State, scope: &Scope, arn: &str) -> bool {
    find(state, scope, &set(json!({ "executionArn": arn }))).is_ok_and(|(_, execution)| execution.status.is_empty())
}

/// Returns the time at which the execution has ended.
fn abort(apply: &mut Apply<'_>, name: &str, own: WorkflowExecution, failure: &Failure) -> Millis {
    if !own.status.is_empty() {
        return own.stopped_at;
    }
    let mut journal = Journal::new(apply.state, apply.scope, apply.now, name, own);
    let result = journal.failed(failure);
    journal.close("Aborted", result);
    let step = journal.finish();
    commit(apply, apply.scope, &step);
    apply.now
}

pub(crate) fn stop(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (name, own) = find(apply.state, apply.scope, given)?;
    Ok(set(
        json!({ "stopDate": seconds(abort(apply, &name, own, &Failure::new(text(given, "error"), text(given, "cause")))) }),
    ))
}

/// Aborts and removes the executions of a state machine that has been deleted.
pub(crate) fn machine_deleted(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    if apply.state.document::<RecordedResource>(apply.scope, &changed.name).is_some() {
        return;
    }
    for name in
        apply.state.names_of::<WorkflowExecution>(apply.scope, &format!("{}:", last_part(&changed.name)), |_| true)
    {
        if let Some(own) = apply.state.document(apply.scope, &name) {
            abort(apply, &name, own, &Failure::new("", "The state machine was deleted."));
            journal::remove(apply, apply.scope, &name);
        }
    }
}

fn summary(own: &WorkflowExecution, time: fn(Millis) -> Option<Value>) -> Members {
    let is_running = own.status.is_empty();
    set(json!({
        "executionArn": own.arn, "stateMachineArn": own.machine_arn, "name": last_part(&own.arn), "startDate": time(own.started_at),
        "status": if is_running { "RUNNING" } else { &own.status }, "stopDate": time(own.stopped_at).filter(|_| !is_running),
    }))
}

pub(crate) fn description(
    state: &State,
    scope: &Scope,
    own: &WorkflowExecution,
    time: fn(Millis) -> Option<Value>,
) -> Members {
    let (result, text) =
        (own.result.clone().unwrap_or_default(), |handle: &str| resolve(state, scope, &own.id, handle));
    let texts = [
        ("input", text(&own.input)),
        (if result.has_failed { "cause" } else { "output" }, text(&result.text)),
        ("error", result.error),
    ];
    let given =
        texts.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), text.into()));
    summary(own, time).into_iter().chain(given).collect()
}

pub(crate) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    Ok(description(records.state, records.scope, &find(records.state, records.scope, given)?.1, seconds))
}

pub(crate) fn describe_machine(records: &Records<'_>, given: &Members) -> Answered {
    let (_, own) = find(records.state, records.scope, given)?;
    let machine = records.named(records.kind(MACHINE), &set(json!({ "stateMachineArn": own.machine_arn })))?.1.members;
    let definition = resolve(records.state, records.scope, &own.id, &own.definition);
    let as_started = set(json!({ "definition": definition, "roleArn": own.role_arn }));
    Ok(some(&machine, &["stateMachineArn", "name", "updateDate"]).into_iter().chain(as_started).collect())
}

fn page_size(given: &Members) -> usize {
    usize::try_from(number(given, "maxResults")).ok().filter(|size| *size > 0).unwrap_or(100).min(1_000)
}

/// The executions of a state machine, the newest first, each with the token at which a page would start with it. A status may
/// precede the ARN.
pub(crate) fn newest<'a>(
    state: &'a State,
    scope: &'a Scope,
    arn: &str,
    from: &str,
) -> impl Iterator<Item = (&'a str, WorkflowExecution)> + use<'a> {
    let keys = state.keys_from::<WorkflowExecution>(scope, &format!("{arn} "), from);
    keys.filter_map(move |(token, name)| Some((token, state.document(scope, name)?)))
}

pub(crate) fn list(records: &Records<'_>, given: &Members) -> Answered {
    records.named(records.kind(MACHINE), given)?;
    let selection = [text(given, "statusFilter"), text(given, "stateMachineArn")].concat();
    let mut wanted = newest(records.state, records.scope, &selection, text(given, "nextToken"));
    let page: Vec<Members> = wanted.by_ref().take(page_size(given)).map(|(_, own)| summary(&own, seconds)).collect();
    Ok(set(json!({ "executions": page, "nextToken": wanted.next().map(|(token, _)| token) })))
}

pub(crate) fn event(state: &State, scope: &Scope, own: &WorkflowExecution, number: u64) -> WorkflowEvent {
    state.document(scope, &format!("{}/{number:08}", own.id)).unwrap_or_default()
}

pub(crate) fn history(&Records { state, scope, .. }: &Records<'_>, given: &Members) -> Answered {
    let (own, is_reversed) = (find(state, scope, given)?.1, given.get("reverseOrder") == Some(&Value::Bool(true)));
    let has_data = given.get("includeExecutionData") != Some(&Value::Bool(false));
    let stored = own.dropped_events + 1..=own.events;
    let mut next = match text(given, "nextToken") {
        "" if is_reversed => own.events,
        "" => *stored.start(),
        token => token.parse().map_err(|_| refused("InvalidToken", "Invalid Token: 'Invalid token'"))?,
    };
    let (mut events, mut bytes) = (Vec::new(), 0);
    while stored.contains(&next) && events.len() < page_size(given) && bytes < PAGE_BYTES_MAX {
        let WorkflowEvent { r#type: kind, logged_at, previous, details } = event(state, scope, &own, next);
        let wanted = details.into_iter().filter(|(name, _)| has_data || !matches!(&**name, "input" | "output"));
        let field = |(name, handle): (String, String)| {
            let text = resolve(state, scope, &own.id, &handle);
            bytes += text.len();
            let value =
                if matches!(&*name, "index" | "length") { text.parse().unwrap_or_default() } else { Value::from(text) };
            (name, value)
        };
        let details: Members = wanted.map(field).collect();
        let mut name =
            ["StateEntered", "StateExited"].into_iter().find(|end| kind.ends_with(end)).unwrap_or(&kind).to_owned();
        name.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
        events.push(set(json!({
            "id": next, "previousEventId": previous, "timestamp": seconds(logged_at), "type": kind,
            name + "EventDetails": (!details.is_empty()).then_some(details),
        })));
        next = if is_reversed { next - 1 } else { next + 1 };
    }
    Ok(set(json!({ "events": events, "nextToken": stored.contains(&next).then(|| next.to_string()) })))
}
