//! The work of Task states. Each attempt is a document whose timer makes its call exactly once, and which then waits for the result.

use drydock_kit::Origin::Aws;
use drydock_kit::functions::FunctionReply;
use drydock_kit::pattern::millionths;
use drydock_kit::resources::{decode_response, items, text};
use drydock_kit::table::rows::{self, set};
use drydock_kit::table::{Answered, Members, Records, creator, read_by_name};
use drydock_kit::{
    Actor, Apply, AwsError, Call, Document, Keys, Lineage, Millis, Next, Outcome, Query, Refusal, SCHEMA_KEPT_DATA,
    Scope, State, Timed, refused,
};
use drydock_proto::ecs::StopTaskRequest;
use drydock_state::Answer;
use drydock_state::event::{Event, EventKind};
use drydock_state::row::TaskRow;
use serde::Serialize;
use serde_json::{Value, json};

use crate::journal::{Journal, commit, resolve};
use crate::proto::state::{WorkflowCall, WorkflowExecution, WorkflowResult};
use crate::resource::{Action, Resource, Wait};
use crate::table::{ACTIVITY, MACHINE, TABLE};
use crate::{Failure, VALUE_BYTES_MAX, budget, executions, last_part, task_tokens};

const TASK_FAILED: &str = "States.TaskFailed";
/// The reason with which a state stops the work that it no longer waits for.
pub(crate) const CANCELLED: &str = "The Task state in AWS Step Functions was cancelled.";
/// The log's name for the write that ends the wait for a build. The request is the call's name.
pub(crate) const END_BUILD: &str = "/drydock.stepfunctions/EndBuild";
/// How often a state looks at its build.
const BUILD_POLL_MS: Millis = 500;

/// The request with which Drydock itself stops an execution.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StopExecution<'a> {
    /// The execution to stop.
    pub execution_arn: &'a str,
    /// The name of the error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<&'a str>,
    /// The reason, for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<&'a str>,
}

/// The request of CodeBuild's operation.
#[derive(Serialize)]
struct StopBuild<'a> {
    id: &'a str,
}

/// Under ID/NUMBER.
impl Document for WorkflowCall {
    const KIND: &'static str = "states:call";
    const KEYS: Option<Keys<Self>> = Some(|call| {
        let waits_for_worker = !call.is_sent && call.resource.contains(":activity:");
        let queued = waits_for_worker.then(|| format!("{} {:016x}", call.resource, call.order));
        queued
            .into_iter()
            .chain((!call.awaited.is_empty()).then(|| last_part(&call.awaited.replace('/', ":")).to_owned()))
            .collect()
    });
}

pub(crate) fn open(apply: &mut Apply<'_>, scope: &Scope, id: &str, call: &WorkflowCall) {
    apply.put_document(
        scope,
        &format!("{id}/{}", call.number),
        &WorkflowCall { order: apply.state.applied_index(), ..call.clone() },
    );
}

pub(crate) fn cancel(apply: &mut Apply<'_>, scope: &Scope, id: &str, number: u64) {
    let name = format!("{id}/{number}");
    match apply.state.document::<WorkflowCall>(scope, &name).filter(|call| !call.awaited.is_empty()) {
        Some(call) => apply.put_document(scope, &name, &WorkflowCall { is_cancelled: true, ..call }),
        None => apply.remove_document::<WorkflowCall>(scope, &name),
    }
}

/// Sorted fields with capital first letters, and times in milliseconds.
fn capitalized(value: Value) -> Value {
    let field = |(mut name, value): (String, Value)| {
        let seconds = millionths(&text(&value))
            .filter(|_| value.is_number() && ["At", "Date", "Time"].iter().any(|end| name.ends_with(end)));
        name.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
        (
            name,
            seconds
                .and_then(|exact| i64::try_from((exact + 500) / 1_000).ok())
                .map_or_else(|| capitalized(value), Value::from),
        )
    };
    match value {
        Value::Object(fields) => {
            fields.into_iter().map(field).collect::<std::collections::BTreeMap<_, _>>().into_iter().collect()
        }
        Value::Array(all) => all.into_iter().map(capitalized).collect(),
        other => other,
    }
}

fn described(state: &State, scope: &Scope, task: &TaskRow) -> Value {
    capitalized(serde_json::to_value(Query::new(state, scope).render_task(task)).unwrap_or_default())
}

impl Timed for WorkflowCall {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        match (Resource::parse(&self.resource), self.awaited.split('/').nth(1)) {
            (_, Some(id)) if self.awaited.contains(":build/") => match self.is_cancelled {
                true => Next::call("codebuild", "StopBuild", json!(StopBuild { id })),
                false if self.build(query)["BuildComplete"] == false => Next::At(query.now + BUILD_POLL_MS),
                false => Next::Write(Call { operation: END_BUILD.to_owned(), request: name.into() }),
            },
            (_, Some(cluster)) if self.is_cancelled => drydock_kit::call(&StopTaskRequest {
                cluster: Some(cluster.to_owned()),
                task: Some(self.awaited.clone()),
                reason: Some(CANCELLED.to_owned()),
            }),
            _ if self.is_cancelled => {
                let request = StopExecution { execution_arn: &self.awaited, error: None, cause: Some(CANCELLED) };
                Next::call(TABLE.name, "StopExecution", json!(request))
            }
            (Ok(resource), _) if !self.is_sent => {
                let id = name.split('/').next().unwrap_or_default();
                // Closing an execution removes the calls that it hasn't made.
                let Some(execution) = query.state.document::<WorkflowExecution>(query.scope, &self.execution) else {
                    return Next::Idle;
                };
                resource.call(
                    query.state,
                    &execution,
                    resolve(query.state, query.scope, id, &self.parameters).parse().unwrap_or_default(),
                    &self.trace_header,
                )
            }
            _ => Next::Idle,
        }
    }

    fn owner<'a>(&'a self, _: &'a str) -> &'a str {
        budget::machine_of(&self.execution)
    }

    /// A call that outlasts its execution only stops the work that the execution has started.
    fn actor(&self, query: &Query<'_>) -> Option<Actor> {
        let execution = query.state.document::<WorkflowExecution>(query.scope, &self.execution)?;
        let machine = TABLE.prefix(TABLE.kind(MACHINE)) + &execution.machine_arn;
        let creator = creator(query.state, query.scope, &machine);
        Some(Actor { source: execution.machine_arn, role: execution.role_arn, creator, ..Actor::default() })
    }

    fn lineage(&self, _: &Query<'_>) -> Option<Lineage> {
        Lineage::in_header(&self.trace_header)
    }

    fn complete(self, name: &str, apply: &mut Apply<'_>, result: Result<&Outcome, &Refusal>) {
        let (Ok(resource), false) = (Resource::parse(&self.resource), self.is_cancelled) else {
            return apply.remove_document::<Self>(apply.scope, name);
        };
        // Since this schema, the leader gives responses and exceptions their final form.
        let is_from_service = apply.schema >= SCHEMA_KEPT_DATA;
        if is_from_service && let Err(refusal) = result {
            let failure = Failure::new(&refusal.exception, &refusal.message);
            return self.deliver(name, apply, apply.scope, Err(failure), true);
        }
        let refusal = |why: &Refusal| {
            let name = why.exception.trim_end_matches("Exception");
            Failure::new(&format!("{}.{name}Exception", resource.service), &why.message)
        };
        match result.map_err(refusal).and_then(|outcome| response(apply, &resource, outcome)) {
            Ok(response) if resource.wait != Wait::Response => {
                let started = match resource.action {
                    Action::StartExecution => &response["ExecutionArn"],
                    Action::StartBuild => &response["Build"]["Arn"],
                    _ => &response["Tasks"][0]["TaskArn"],
                };
                let awaited = if resource.wait == Wait::Token { String::new() } else { text(started) };
                if is_from_service {
                    self.submit(apply, &response.to_string());
                }
                apply.put_document(apply.scope, name, &Self { is_sent: true, awaited, ..self });
            }
            Ok(response) => self.deliver(name, apply, apply.scope, Ok(response.to_string()), is_from_service),
            Err(failure) => self.settle(name, apply, apply.scope, Err(failure)),
        }
    }
}

fn response(apply: &Apply<'_>, resource: &Resource<'_>, outcome: &Outcome) -> Result<Value, Failure> {
    match (resource.action, outcome) {
        (Action::Function | Action::Invoke, _) => {
            let FunctionReply { payload, is_error, version } = FunctionReply::of(outcome);
            // Only the response to an asynchronous invocation lacks a version.
            if version.is_empty() && payload.is_empty() {
                return Ok(json!({ "StatusCode": 202 }));
            }
            let body = String::from_utf8_lossy(&payload);
            let value: Value = body.parse().unwrap_or_else(|_| body.as_ref().into());
            match resource.action {
                Action::Invoke if is_error && resource.is_sdk() => Ok(
                    json!({ "ExecutedVersion": version, "FunctionError": "Unhandled", "Payload": value, "StatusCode": 200 }),
                ),
                _ if is_error => Err(Failure::new(value["errorType"].as_str().unwrap_or("Lambda.Unknown"), body)),
                Action::Function => Ok(value),
                _ => Ok(json!({ "ExecutedVersion": version, "Payload": value, "StatusCode": 200 })),
            }
        }
        (Action::Plain, Outcome::Answered(bytes)) => Ok(decode_response(apply.state, "", bytes)),
        (_, Outcome::Tasks(tasks, failures)) => {
            let failures = capitalized(serde_json::to_value(failures).unwrap_or_default());
            if tasks.is_empty() && resource.wait != Wait::Response {
                return Err(Failure::new("AmazonECS.Unknown", failures.to_string()));
            }
            Ok(
                json!({ "Failures": failures, "Tasks": tasks.iter().map(|task| described(apply.state, apply.scope, task)).collect::<Value>() }),
            )
        }
        (_, Outcome::Answered(bytes)) => {
            let response = capitalized(decode_response(apply.state, "", bytes));
            let checks_entries = !resource.is_sdk() || apply.schema < SCHEMA_KEPT_DATA;
            if checks_entries && response["FailedEntryCount"].as_u64() > Some(0) {
                Err(Failure::new("EventBridge.FailedEntry", response.to_string()))
            } else {
                Ok(response)
            }
        }
        _ => Ok(json!({})),
    }
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of a write")]
pub(crate) fn end_build(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let name = &*String::from_utf8_lossy(request);
    if let Some(call) = apply.state.document::<WorkflowCall>(apply.scope, name) {
        let build = call.build(&Query::new(apply.state, apply.scope));
        let (has_succeeded, result) = (build["BuildStatus"] == "SUCCEEDED", json!({ "Build": build }).to_string());
        call.settle(
            name,
            apply,
            apply.scope,
            if has_succeeded { Ok(result) } else { Err(Failure::new(TASK_FAILED, result)) },
        );
    }
    Ok(Outcome::Done)
}

impl WorkflowCall {
    /// The awaited build, or `null` if its project was deleted.
    fn build(&self, query: &Query<'_>) -> Value {
        let found = read_by_name(query, "codebuild", "BatchGetBuilds", &json!({ "ids": [self.awaited] }).to_string());
        capitalized(Value::Object(found.unwrap_or_default())["builds"][0].clone())
    }

    /// The execution, and the position of the frame that waits for this call.
    fn waiter<'a>(&self, state: &'a State, scope: &'a Scope, now: u64) -> Option<(Journal<'a>, usize)> {
        let own = state.document::<WorkflowExecution>(scope, &self.execution).filter(|_| !self.is_cancelled)?;
        let at = own.frames.iter().position(|frame| frame.call == self.number)?;
        Some((Journal::new(state, scope, now, &self.execution, own), at))
    }

    /// Ends the call, and gives its frame the output or the failure.
    fn settle(&self, name: &str, apply: &mut Apply<'_>, scope: &Scope, result: Result<String, Failure>) {
        self.deliver(name, apply, scope, result, false);
    }

    /// See [`WorkflowResult::is_from_service`].
    fn deliver(
        &self,
        name: &str,
        apply: &mut Apply<'_>,
        scope: &Scope,
        result: Result<String, Failure>,
        is_from_service: bool,
    ) {
        apply.remove_document::<Self>(scope, name);
        let Some((mut journal, at)) = self.waiter(apply.state, scope, apply.now) else { return };
        let result = match result {
            Ok(output) if output.len() > VALUE_BYTES_MAX => journal.failed(&Failure::too_large()),
            Ok(output) => WorkflowResult { text: journal.keep(&output), ..WorkflowResult::default() },
            Err(failure) => journal.failed(&failure),
        };
        journal.own.frames[at].result = Some(WorkflowResult { is_from_service, ..result });
        let step = journal.finish();
        commit(apply, scope, &step);
    }

    /// Gives the frame the response after which it goes on waiting.
    fn submit(&self, apply: &mut Apply<'_>, response: &str) {
        let Some((mut journal, at)) = self.waiter(apply.state, apply.scope, apply.now) else { return };
        let handle = journal.keep(if response.len() > VALUE_BYTES_MAX { "{}" } else { response });
        journal.own.frames[at].submission = handle;
        let step = journal.finish();
        commit(apply, apply.scope, &step);
    }

    /// Restarts the wait for a heartbeat. `worker` names a worker that has just taken the task.
    fn beat(&self, apply: &mut Apply<'_>, worker: Option<&str>) {
        let Some((mut journal, at)) = self.waiter(apply.state, apply.scope, apply.now) else { return };
        if let Some(worker) = worker {
            let (worker, previous) = (journal.keep(&format!("{worker:.80}")), journal.own.frames[at].last_event);
            journal.own.frames[at].last_event = journal.log("ActivityStarted", previous, &[("workerName", &worker)]);
            journal.own.frames[at].due_at = apply.now + journal.own.frames[at].timeout_ms;
        }
        let frame = &mut journal.own.frames[at];
        frame.heartbeat_at = if frame.heartbeat_ms > 0 { apply.now + frame.heartbeat_ms } else { 0 };
        let step = journal.finish();
        commit(apply, apply.scope, &step);
    }
}

/// The calls that wait for the task or the execution whose ARN has this last part.
fn waiting(state: &State, scope: &Scope, id: &str) -> Vec<(String, WorkflowCall)> {
    state.documents_by(scope, id).into_iter().map(|(name, call)| (name.to_owned(), call)).collect()
}

/// Ends the states whose tasks have stopped.
pub(crate) fn tasks_changed(apply: &mut Apply<'_>, events: &[Event]) {
    for Event { kind, scope, .. } in events {
        let EventKind::Task { task, .. } = kind else { continue };
        if !task.is_stopped() {
            continue;
        }
        for (name, call) in waiting(apply.state, scope, &task.key.to_string())
            .into_iter()
            .filter(|(_, call)| call.awaited.contains(":task/"))
        {
            let task = described(apply.state, scope, task);
            let has_succeeded = items(&task["Containers"]).iter().all(|container| container["ExitCode"] == 0);
            call.settle(
                &name,
                apply,
                scope,
                if has_succeeded { Ok(task.to_string()) } else { Err(Failure::new(TASK_FAILED, task.to_string())) },
            );
        }
    }
}

/// Ends the states that wait for a nested execution.
pub(crate) fn execution_ended(apply: &mut Apply<'_>, scope: &Scope, own: &WorkflowExecution) {
    for (name, call) in
        waiting(apply.state, scope, last_part(&own.arn)).into_iter().filter(|(_, call)| call.awaited == own.arn)
    {
        let mut description = executions::description(apply.state, scope, own, drydock_kit::table::template::seconds);
        if apply.schema >= SCHEMA_KEPT_DATA {
            executions::add_details(own, &mut description);
        }
        let mut result = capitalized(description.into());
        if own.status == "SUCCEEDED" && call.resource.ends_with(":2") {
            ["Input", "Output"]
                .into_iter()
                .for_each(|field| result[field] = text(&result[field]).parse().unwrap_or_default());
        }
        let result = result.to_string();
        call.settle(
            &name,
            apply,
            scope,
            if own.status == "SUCCEEDED" { Ok(result) } else { Err(Failure::new(TASK_FAILED, result)) },
        );
    }
}

fn with_token(apply: &Apply<'_>, given: &Members) -> Result<(String, WorkflowCall), AwsError> {
    let (token, invalid) =
        (rows::text(given, "taskToken"), || refused(Aws, "InvalidToken", "Invalid Token: 'Invalid token'"));
    let name = task_tokens::call_name(apply.schema, token).ok_or_else(invalid)?;
    match apply.state.document::<WorkflowCall>(apply.scope, &name) {
        Some(call) if call.token == token => Ok((name, call)),
        Some(_) => Err(invalid()),
        None => Err(refused(Aws, "TaskTimedOut", "Task Timed Out: 'Provided task does not exist anymore'")),
    }
}

pub(crate) fn send_success(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let ((name, call), output) = (with_token(apply, given)?, rows::text(given, "output"));
    executions::check_json(output).map_err(|why| refused(Aws, "InvalidOutput", format!("Invalid Output: '{why}'")))?;
    call.settle(&name, apply, apply.scope, Ok(output.to_owned()));
    Ok(Members::new())
}

pub(crate) fn send_failure(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (name, call) = with_token(apply, given)?;
    call.settle(&name, apply, apply.scope, Err(Failure::new(rows::text(given, "error"), rows::text(given, "cause"))));
    Ok(Members::new())
}

pub(crate) fn send_heartbeat(apply: &mut Apply<'_>, given: &Members) -> Answered {
    with_token(apply, given)?.1.beat(apply, None);
    Ok(Members::new())
}

/// The name of the call that has waited longest for a worker of an activity.
#[must_use]
pub fn waiting_task<'a>(state: &'a State, scope: &Scope, activity_arn: &str) -> Option<&'a str> {
    state.keys_from::<WorkflowCall>(scope, &format!("{activity_arn} "), "").next().map(|(_, name)| name)
}

pub(crate) fn check_activity(state: &State, scope: &Scope, arn: &str) -> Result<(), AwsError> {
    Records::new(&TABLE, state, scope).named(TABLE.kind(ACTIVITY), &set(json!({ "activityArn": arn }))).map(drop)
}

pub(crate) fn take_task(apply: &mut Apply<'_>, given: &Members) -> Answered {
    check_activity(apply.state, apply.scope, rows::text(given, "activityArn"))?;
    let name = waiting_task(apply.state, apply.scope, rows::text(given, "activityArn")).unwrap_or_default().to_owned();
    let Some(call) = apply.state.document::<WorkflowCall>(apply.scope, &name) else { return Ok(Members::new()) };
    apply.put_document(apply.scope, &name, &WorkflowCall { is_sent: true, ..call.clone() });
    call.beat(apply, Some(rows::text(given, "workerName")));
    let input = resolve(apply.state, apply.scope, name.split('/').next().unwrap_or_default(), &call.parameters);
    Ok(set(json!({ "taskToken": call.token, "input": input })))
}
