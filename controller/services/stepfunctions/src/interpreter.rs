//! Advances an execution. Only the leader runs this code, and the log carries the result, so replicas never evaluate a path.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;

use drydock_kit::resources::{entries, items, text};
use drydock_kit::{Call, Lineage, Millis, Next, Query, Timed, time_text};
use drydock_state::memo::Memo;
use prost::Message as _;
use serde_json::{Value, json};

use crate::definition::{Definition, State};
use crate::journal::Journal;
use crate::paths::{Environment, merge};
use crate::proto::state::{
    WorkflowCall, WorkflowExecution, WorkflowFrame as Frame, WorkflowPhase as Phase, WorkflowResult,
};
use crate::resource::{Action, Resource, Wait};
use crate::{Failure, TIMEOUT, VALUE_BYTES_MAX, budget, calls, choices, digest, last_part, time_of, traces};

/// The log's name for the write that stores a step.
pub(crate) const STEP: &str = "/drydock.stepfunctions/Step";
/// A step ends after this many moves, or once it has this many bytes. The last move can add a value, the variables and a cause.
const MOVES_MAX: usize = 200;
const STEP_BYTES_MAX: usize = 48 * 1_024;
/// An execution fails with more bytes of variables.
const VARIABLES_BYTES_MAX: usize = 32 * 1_024;
/// Iterations of a Map state at a time.
const CONCURRENCY_MAX: u64 = 40;
/// The concurrency of a Parallel state, whose branches may wait for each other.
const ALL_BRANCHES: u64 = u64::MAX;
/// In an execution with this many frames, each Map state has only one iteration at a time.
const CROWD: usize = 150;
/// A step also ends once it has parsed inputs of this size, because the other timers wait for it.
const PARSED_BYTES_MAX: usize = 2 << 20;
const SECONDS_MAX: u64 = 99_999_999;
const HEARTBEAT_TIMEOUT: &str = "States.HeartbeatTimeout";

impl Timed for WorkflowExecution {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        if !self.status.is_empty() {
            return Next::Idle;
        }
        let journal = Journal::new(query.state, query.scope, query.now, name, self.clone());
        let root = journal.value(&self.definition).unwrap_or_default();
        let deadline = self.started_at + root["TimeoutSeconds"].as_u64().unwrap_or(31_536_000).min(SECONDS_MAX) * 1_000;
        let due_at = self
            .frames
            .iter()
            .filter_map(|frame| due_at(frame, self.frames.len()))
            .chain([deadline])
            .min()
            .unwrap_or(deadline);
        if query.now < due_at && !self.frames.is_empty() {
            return Next::At(due_at);
        }
        let own_memo = Memo::default();
        let memo = query.memo.unwrap_or(&own_memo);
        let mut run = Run { definition: &Definition::of(&root), journal, memo, parsed_bytes: Cell::new(0) };
        if query.now >= deadline {
            run.journal
                .close("TimedOut", WorkflowResult { has_failed: true, error: TIMEOUT.to_owned(), text: String::new() });
        } else if let Some(cause) = budget::regional_excess(query.state, query.scope, self) {
            run.fail(cause);
        } else if self.frames.is_empty() {
            run.spawn(&root, self.input.clone(), &Frame { variables: "{}".to_owned(), ..Frame::default() });
        }
        run.advance();
        Next::Write(Call { operation: STEP.to_owned(), request: run.journal.finish().encode_to_vec() })
    }

    fn owner<'a>(&'a self, name: &'a str) -> &'a str {
        budget::machine_of(name)
    }
}

/// When a frame can make its next move. `None` if it waits for others.
fn due_at(frame: &Frame, frames: usize) -> Option<Millis> {
    match frame.phase() {
        _ if frame.result.is_some() => Some(0),
        Phase::Forked => {
            let limit = if frames >= CROWD && frame.concurrency != ALL_BRANCHES { 1 } else { frame.concurrency };
            let can_start = frame.started < frame.children && frame.started - frame.ended < limit;
            (can_start || frame.ended == frame.children).then_some(0)
        }
        Phase::Calling if frame.heartbeat_at > 0 => Some(frame.due_at.min(frame.heartbeat_at)),
        _ => Some(frame.due_at),
    }
}

fn handles(handler: &Value, error: &str) -> bool {
    let is_timeout = matches!(error, TIMEOUT | HEARTBEAT_TIMEOUT);
    items(&handler["ErrorEquals"]).iter().filter_map(Value::as_str).any(|name| match (name, error) {
        (_, "States.Runtime") => false,
        (_, "States.DataLimitExceeded") => name == error,
        ("States.ALL", _) => true,
        ("States.TaskFailed", _) => !is_timeout,
        (TIMEOUT, _) => is_timeout,
        _ => name == error,
    })
}

/// The wait before a retry.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the wait is positive and bounded")]
fn backoff_ms(retrier: &Value, retries: u32, random: u128) -> Millis {
    let number = |name: &str, default: f64| retrier[name].as_f64().unwrap_or(default);
    let seconds = number("IntervalSeconds", 1.0) * number("BackoffRate", 2.0).powf(retries.into());
    let ms = (seconds.min(number("MaxDelaySeconds", f64::MAX)).min(SECONDS_MAX as f64) * 1_000.0) as Millis;
    if retrier["JitterStrategy"] == "FULL" { random as Millis % (ms + 1) } else { ms }
}

/// A number of seconds in a field or at a path, in milliseconds.
fn duration_ms(
    environment: &Environment,
    state: &State<'_>,
    name: &str,
    input: &Value,
) -> Result<Option<Millis>, Failure> {
    let given = environment.field_or_path(state.body, name, input)?;
    let seconds = text(&given).parse::<u64>().ok().map(|seconds| seconds.min(SECONDS_MAX) * 1_000);
    if seconds.is_none() && !given.is_null() {
        Err(Failure::runtime(format!("{name} must be a whole number.")))
    } else {
        Ok(seconds)
    }
}

/// The frame's fate after a move.
enum Moved {
    Stays,
    /// The handle of the frame's output.
    Ended(String),
}

type Move = Result<Moved, Failure>;

struct Run<'a> {
    definition: &'a Definition<'a>,
    journal: Journal<'a>,
    memo: &'a Memo,
    parsed_bytes: Cell<usize>,
}

/// What a Map state or a Parallel state gives to its children.
struct Fork {
    input: Value,
    /// Empty for a Parallel state.
    items: Vec<Value>,
}

impl<'a> Run<'a> {
    fn advance(&mut self) {
        for _ in 0..MOVES_MAX {
            let Journal { own, now, step, .. } = &mut self.journal;
            let Some(at) =
                own.frames.iter().position(|frame| due_at(frame, own.frames.len()).is_some_and(|at| at <= *now))
            else {
                return;
            };
            if let Some(cause) = budget::own_excess(own) {
                return self.fail(cause);
            }
            if step.encoded_len() > STEP_BYTES_MAX || self.parsed_bytes.get() > PARSED_BYTES_MAX {
                return;
            }
            // The frame goes to the back, so that a busy loop doesn't starve the other branches.
            let mut frame = own.frames.remove(at);
            match self.make_move(&mut frame).or_else(|failure| self.recover(&mut frame, &failure)) {
                Ok(Moved::Stays) => self.journal.own.frames.push(frame),
                Ok(Moved::Ended(text)) => self.end(&frame, WorkflowResult { text, ..WorkflowResult::default() }),
                Err(failure) => {
                    let result = self.journal.failed(&failure);
                    self.end(&frame, result);
                }
            }
        }
    }

    fn fail(&mut self, cause: &str) {
        let result = self.journal.failed(&Failure::runtime(cause));
        self.journal.close("Failed", result);
    }

    /// The value of a handle, and the size of its text.
    fn parse(&self, handle: &str) -> Result<(Value, usize), Failure> {
        let bytes = self.journal.text(handle).len();
        self.parsed_bytes.set(self.parsed_bytes.get() + bytes);
        Ok((self.journal.value(handle)?, bytes))
    }

    /// A value that many moves read. A handle is the text itself or its digest, so it can be the key.
    fn shared(&self, handle: &str) -> Result<Arc<Value>, Failure> {
        self.memo.get(handle, || self.parse(handle))
    }

    /// Selecting the items again for each iteration would make a Map state's cost quadratic.
    fn fork(&self, frame: &Frame, environment: &Environment) -> Result<Arc<Fork>, Failure> {
        let state = self.state(frame);
        let key = format!(
            "fork {} {} {} {} {}",
            self.journal.own.id, frame.state, frame.entered_at, frame.input, frame.variables
        );
        self.memo.get(&key, || {
            let (raw_input, bytes) = self.parse(&frame.input)?;
            let input = environment.select(state.body.get("InputPath"), raw_input)?;
            let items = if state.kind == "Map" { map_items(environment, state.body, &input)? } else { Vec::new() };
            Ok((Fork { input, items }, bytes + environment.copied_bytes.get()))
        })
    }

    fn state(&self, frame: &Frame) -> &'a State<'a> {
        &self.definition.states[usize::try_from(frame.state).unwrap_or_default()]
    }

    fn number(&mut self) -> u64 {
        self.journal.own.counter += 1;
        self.journal.own.counter
    }

    fn log(&mut self, frame: &mut Frame, kind: &str, details: &[(&str, &str)]) {
        frame.last_event = self.journal.log(kind, frame.last_event, details);
    }

    fn spawn(&mut self, level: &Value, input: String, parent: &Frame) {
        let (id, state, variables) =
            (self.number(), self.definition.position(&level["StartAt"]) as u64, parent.variables.clone());
        let frame = Frame {
            id,
            parent: parent.id,
            index: parent.started,
            state,
            input,
            variables,
            last_event: parent.last_event,
            ..Frame::default()
        };
        self.journal.own.frames.push(frame);
    }

    fn environment(&self, frame: &Frame) -> Result<Environment, Failure> {
        let own = &self.journal.own;
        let context = json!({
            "Execution": {
                "Id": own.arn, "Name": last_part(&own.arn), "Input": null, "RoleArn": own.role_arn,
                "StartTime": time_text(own.started_at, "Z"), "RedriveCount": 0,
            },
            "State": { "Name": self.state(frame).name, "EnteredTime": time_text(frame.entered_at, "Z"), "RetryCount": frame.retries.iter().sum::<u32>() },
            "StateMachine": { "Id": own.machine_arn, "Name": last_part(&own.machine_arn) },
        });
        let seed =
            u128::from_str_radix(&digest(&format!("{} {} {}", own.id, frame.id, own.events)), 16).unwrap_or_default();
        Ok(Environment {
            context,
            execution_input: self.shared(&own.input)?,
            whole_context: OnceCell::new(),
            variables: self.shared(&frame.variables)?,
            seed: Cell::new(seed),
            copied_bytes: Cell::new(0),
        })
    }

    fn make_move(&mut self, frame: &mut Frame) -> Move {
        let state = self.state(frame);
        if frame.phase() == Phase::Unspecified {
            let (name, input) = (self.journal.keep(state.name), frame.input.clone());
            self.log(frame, &format!("{}StateEntered", state.kind), &[("name", &name), ("input", &input)]);
            (frame.entered_at, frame.entry_event) = (self.journal.now, frame.last_event);
            frame.set_phase(Phase::Ready);
        }
        let mut environment = self.environment(frame)?;
        let input = || environment.select(state.body.get("InputPath"), self.parse(&frame.input)?.0);
        let moved = match frame.phase() {
            Phase::Unspecified | Phase::Ready => input().and_then(|input| self.begin(frame, &mut environment, input)),
            Phase::Sleeping => input().and_then(|input| self.leave(frame, &environment, state.body, input)),
            Phase::Calling => {
                let result = self.take_result(frame)?;
                self.leave(frame, &environment, state.body, result)
            }
            Phase::Forked => self.tend(frame, &mut environment),
        };
        self.parsed_bytes.set(self.parsed_bytes.get() + environment.copied_bytes.get());
        moved
    }

    /// Starts an attempt.
    fn begin(&mut self, frame: &mut Frame, environment: &mut Environment, input: Value) -> Move {
        let state = self.state(frame);
        let (body, given) = (state.body, |name: &str| environment.field_or_path(state.body, name, &input));
        match state.kind {
            "Task" => self.call(frame, environment, &input),
            "Pass" => {
                let filled = body.get("Parameters").map(|template| environment.fill(template, &input)).transpose()?;
                self.leave(frame, environment, body, body.get("Result").cloned().or(filled).unwrap_or(input))
            }
            "Choice" => {
                for rule in items(&body["Choices"]) {
                    if choices::holds(environment, rule, &input)? {
                        return self.leave(frame, environment, rule, input);
                    }
                }
                body.get("Default").ok_or_else(|| {
                    Failure::new("States.NoChoiceMatched", "No choice matched, and the state has no Default.")
                })?;
                self.leave(frame, environment, body, input)
            }
            "Wait" => {
                let after = duration_ms(environment, state, "Seconds", &input)?.map(|ms| self.journal.now + ms);
                let at = time_of(&given("Timestamp")?).map(|ms| Millis::try_from(ms).unwrap_or(0));
                frame.due_at = after
                    .or(at)
                    .ok_or_else(|| Failure::runtime("The Wait state has neither seconds nor a timestamp."))?;
                frame.set_phase(Phase::Sleeping);
                Ok(Moved::Stays)
            }
            "Fail" => Err(Failure::new(&text(&given("Error")?), text(&given("Cause")?))),
            "Succeed" => self.leave(frame, environment, body, input),
            _ => {
                let (count, concurrency) = match state.kind {
                    "Map" => {
                        let limit = given("MaxConcurrency")?.as_u64().filter(|limit| *limit > 0);
                        (
                            map_items(environment, body, &input)?.len(),
                            limit.unwrap_or(CONCURRENCY_MAX).min(CONCURRENCY_MAX),
                        )
                    }
                    _ => (state.branches().len(), ALL_BRANCHES),
                };
                (frame.children, frame.concurrency, frame.started, frame.ended) = (count as u64, concurrency, 0, 0);
                let length = if state.kind == "Map" { count.to_string() } else { String::new() };
                self.log(frame, &format!("{}StateStarted", state.kind), &[("length", &length)]);
                frame.set_phase(Phase::Forked);
                Ok(Moved::Stays)
            }
        }
    }

    fn resource(&self, frame: &Frame) -> Result<Resource<'a>, Failure> {
        Resource::parse(self.state(frame).body["Resource"].as_str().unwrap_or_default()).map_err(Failure::runtime)
    }

    fn call(&mut self, frame: &mut Frame, environment: &mut Environment, input: &Value) -> Move {
        let (state, resource, number, now) =
            (self.state(frame), self.resource(frame)?, self.number(), self.journal.now);
        let own = &self.journal.own;
        let token = format!("{}.{number}.{}", own.id, digest(&format!("{} {number}", own.secret)));
        if resource.wait == Wait::Token {
            environment.provide("Task", json!({ "Token": token }));
        }
        let parameters = state
            .body
            .get("Parameters")
            .map_or_else(|| Ok(input.clone()), |template| environment.fill(template, input))?;
        frame.timeout_ms = duration_ms(environment, state, "TimeoutSeconds", input)?.unwrap_or(SECONDS_MAX * 1_000);
        frame.heartbeat_ms = duration_ms(environment, state, "HeartbeatSeconds", input)?.unwrap_or(0);
        // An activity's timeouts begin when a worker takes its task.
        let is_activity = resource.action == Action::Activity;
        if is_activity && calls::check_activity(self.journal.state, self.journal.scope, resource.arn).is_err() {
            return Err(Failure::runtime(format!("The activity {} does not exist.", resource.arn)));
        }
        frame.due_at = now + if is_activity { SECONDS_MAX * 1_000 } else { frame.timeout_ms };
        frame.heartbeat_at = if frame.heartbeat_ms > 0 && !is_activity { now + frame.heartbeat_ms } else { 0 };
        let (parameters, prefix, scope) =
            (self.journal.keep_value(&parameters)?, resource.event_prefix(), self.journal.scope);
        let details = match prefix {
            "Task" => vec![("parameters", &*parameters), ("region", &*scope.region)],
            _ => vec![("input", &*parameters), ("resource", resource.arn)],
        };
        self.log(frame, &format!("{prefix}Scheduled"), &[details, integration(&resource)].concat());
        if !is_activity {
            self.log(frame, &format!("{prefix}Started"), &integration(&resource));
        }
        let (execution, resource) = (self.journal.step.name.clone(), resource.arn.to_owned());
        let position = traces::position(&self.journal.own, frame.entry_event);
        self.journal.step.calls.push(WorkflowCall {
            execution,
            number,
            resource,
            parameters,
            token,
            trace_header: Lineage::of(&self.journal.own.lineage).added_to(&position.to_string()),
            ..WorkflowCall::default()
        });
        frame.call = number;
        frame.set_phase(Phase::Calling);
        Ok(Moved::Stays)
    }

    /// Ends an attempt of a Task state, which has a result or has timed out.
    fn take_result(&mut self, frame: &mut Frame) -> Result<Value, Failure> {
        let (resource, call) = (self.resource(frame)?, std::mem::take(&mut frame.call));
        let (ending, result) = match frame.result.take() {
            Some(result) => (if result.has_failed { "Failed" } else { "Succeeded" }, result),
            None => {
                self.journal.step.cancelled_calls.push(call);
                let error = if self.journal.now < frame.due_at { HEARTBEAT_TIMEOUT } else { TIMEOUT };
                ("TimedOut", self.journal.failed(&Failure::new(error, "")))
            }
        };
        let kind = format!("{}{ending}", resource.event_prefix());
        frame.last_event = self.journal.log_result(&kind, frame.last_event, &result, &integration(&resource));
        if result.has_failed {
            Err(Failure::new(&result.error, self.journal.text(&result.text)))
        } else {
            self.journal.value(&result.text)
        }
    }

    /// Starts the next child of a Parallel state or a Map state, or ends the attempt.
    fn tend(&mut self, frame: &mut Frame, environment: &mut Environment) -> Move {
        let state = self.state(frame);
        if let Some(result) = frame.result.take() {
            return Err(Failure::new(&result.error, self.journal.text(&result.text)));
        }
        if frame.ended == frame.children {
            let (mut results, mut bytes) = (Vec::new(), 0);
            for index in 0..frame.children {
                let handle = self.journal.text(&format!("#{}.{index}", frame.id));
                bytes += self.journal.text(&handle).len();
                results.push(if bytes > VALUE_BYTES_MAX {
                    Err(Failure::too_large())
                } else {
                    self.journal.value(&handle)
                }?);
            }
            self.log(frame, &format!("{}StateSucceeded", state.kind), &[]);
            return self.leave(frame, environment, state.body, results.into());
        }
        let index = usize::try_from(frame.started).unwrap_or_default();
        let fork = self.fork(frame, environment)?;
        let item = fork.items.get(index);
        if let Some(item) = item {
            environment.provide("Map", json!({ "Item": { "Index": index, "Value": item } }));
            let name = self.journal.keep(state.name);
            self.log(frame, "MapIterationStarted", &[("name", &name), ("index", &index.to_string())]);
        }
        let handle = match state.body.get("ItemSelector").or_else(|| state.body.get("Parameters")) {
            Some(template) => self.journal.keep_value(&environment.fill(template, &fork.input)?)?,
            None => self.journal.keep_value(item.unwrap_or(&fork.input))?,
        };
        self.spawn(&state.branches()[index % state.branches().len()], handle, frame);
        frame.started += 1;
        Ok(Moved::Stays)
    }

    /// Leaves a state with its result. `exit` is the state, or the rule that was chosen.
    fn leave(&mut self, frame: &mut Frame, environment: &Environment, exit: &Value, mut result: Value) -> Move {
        let body = self.state(frame).body;
        let variables = assigned(environment, exit, &result)?;
        if let Some(template) = body.get("ResultSelector") {
            result = environment.fill(template, &result)?;
        }
        let merged = merge(body.get("ResultPath"), self.journal.value(&frame.input)?, result)?;
        self.go_on(frame, exit, &environment.select(body.get("OutputPath"), merged)?, variables)
    }

    fn go_on(&mut self, frame: &mut Frame, exit: &Value, output: &Value, variables: Option<String>) -> Move {
        let (state, output) = (self.state(frame), self.journal.keep_value(output)?);
        let name = self.journal.keep(state.name);
        self.log(frame, &format!("{}StateExited", state.kind), &[("name", &name), ("output", &output)]);
        let Some(next) = exit.get("Next").or_else(|| exit.get("Default")) else { return Ok(Moved::Ended(output)) };
        let variables = variables.map_or_else(|| frame.variables.clone(), |text| self.journal.keep(&text));
        let (Frame { id, parent, index, last_event, .. }, state) = (&*frame, self.definition.position(next) as u64);
        *frame = Frame {
            id: *id,
            parent: *parent,
            index: *index,
            last_event: *last_event,
            state,
            input: output,
            variables,
            ..Frame::default()
        };
        Ok(Moved::Stays)
    }

    /// Retries a state that has failed, or follows its catcher.
    fn recover(&mut self, frame: &mut Frame, failure: &Failure) -> Move {
        let (state, environment) = (self.state(frame), self.environment(frame)?);
        if frame.phase() == Phase::Forked {
            self.cancel_children(frame.id);
            self.log(frame, &format!("{}StateFailed", state.kind), &[]);
        }
        let retriers = items(&state.body["Retry"]);
        frame.retries.resize(retriers.len(), 0);
        let found = retriers.iter().zip(&mut frame.retries).find(|(retrier, _)| handles(retrier, &failure.error));
        if let Some((retrier, retries)) =
            found.filter(|(retrier, retries)| u64::from(**retries) < retrier["MaxAttempts"].as_u64().unwrap_or(3))
        {
            frame.due_at = self.journal.now + backoff_ms(retrier, *retries, environment.random());
            *retries += 1;
            frame.set_phase(Phase::Ready);
            return Ok(Moved::Stays);
        }
        let catcher = items(&state.body["Catch"])
            .iter()
            .find(|catcher| handles(catcher, &failure.error))
            .ok_or_else(|| failure.clone())?;
        let result = json!({ "Error": failure.error, "Cause": failure.cause });
        let variables = assigned(&environment, catcher, &result)?;
        let output = merge(catcher.get("ResultPath"), self.journal.value(&frame.input)?, result)?;
        self.go_on(frame, catcher, &output, variables)
    }

    fn cancel_children(&mut self, parent: u64) {
        let children: Vec<Frame> = self.journal.own.frames.extract_if(.., |frame| frame.parent == parent).collect();
        for mut child in children {
            self.cancel_children(child.id);
            self.journal.step.cancelled_calls.extend(Some(child.call).filter(|call| *call > 0));
            if let (kind @ ("Task" | "Wait" | "Map" | "Parallel"), false) =
                (self.state(&child).kind, child.phase() == Phase::Unspecified)
            {
                self.log(&mut child, &format!("{kind}StateAborted"), &[]);
            }
        }
    }

    /// Gives the result of a frame that has ended to its parent, or to the execution.
    fn end(&mut self, frame: &Frame, result: WorkflowResult) {
        let ending = if result.has_failed { "Failed" } else { "Succeeded" };
        let Some(at) = self.journal.own.frames.iter().position(|parent| parent.id == frame.parent) else {
            return self.journal.close(ending, result);
        };
        let mut parent = self.journal.own.frames.remove(at);
        parent.last_event = frame.last_event;
        if self.state(&parent).kind == "Map" {
            let name = self.journal.keep(self.state(&parent).name);
            self.log(
                &mut parent,
                &format!("MapIteration{ending}"),
                &[("name", &name), ("index", &frame.index.to_string())],
            );
        }
        if result.has_failed {
            parent.result = Some(result);
        } else {
            self.journal.put(format!("{}.{}", parent.id, frame.index), result.text);
            parent.ended += 1;
        }
        // The parent moves next, so that no sibling of a failed frame starts anything.
        self.journal.own.frames.insert(0, parent);
    }
}

/// The details that the events of a service integration have.
fn integration<'r>(resource: &Resource<'r>) -> Vec<(&'static str, &'r str)> {
    let names = resource.arn.split_once(":::").and_then(|(_, rest)| rest.split_once(':'));
    names.map_or_else(Vec::new, |(service, action)| vec![("resourceType", service), ("resource", action)])
}

fn map_items(environment: &Environment, body: &Value, input: &Value) -> Result<Vec<Value>, Failure> {
    match environment.select(body.get("ItemsPath"), input.clone())? {
        Value::Array(all) => Ok(all),
        _ => Err(Failure::runtime("The Map state's items are not an array.")),
    }
}

/// All variables as JSON, if `exit` assigns any.
fn assigned(environment: &Environment, exit: &Value, result: &Value) -> Result<Option<String>, Failure> {
    let Some(template) = exit.get("Assign") else { return Ok(None) };
    let (new, mut all) = (environment.fill(template, result)?, Value::clone(&environment.variables));
    entries(&new).for_each(|(name, value)| all[name] = value.clone());
    Some(all.to_string()).filter(|text| text.len() <= VARIABLES_BYTES_MAX).map(Some).ok_or_else(Failure::too_large)
}
