//! Advances an execution. Only the leader runs this code, and the log carries the result, so replicas never evaluate a path.

mod forks;
mod numbers;
mod tasks;

use std::cell::{Cell, OnceCell};
use std::sync::Arc;

use drydock_kit::resources::{entries, items, text};
use drydock_kit::{Call, Millis, Next, Query, Timed, time_text};
use drydock_state::memo::Memo;
use prost::Message as _;
use serde_json::{Value, json};

use crate::definition::{Definition, State};
use crate::journal::Journal;
use crate::paths::{Environment, merge};
use crate::proto::state::{WorkflowExecution, WorkflowFrame as Frame, WorkflowPhase as Phase, WorkflowResult};
use crate::{DATA_LIMIT, Failure, Origin, RUNTIME, TIMEOUT, budget, choices, digest, last_part};

/// The log's name for the write that stores a step.
pub(crate) const STEP: &str = "/drydock.stepfunctions/Step";
/// A step ends after this many moves, or once it has this many bytes. The last move can add a value, the variables and a cause.
const MOVES_MAX: usize = 200;
const STEP_BYTES_MAX: usize = 48 * 1_024;
/// An execution fails with more bytes of variables.
const VARIABLES_BYTES_MAX: usize = 32 * 1_024;
/// The concurrency of a Parallel state, whose branches may wait for each other.
const ALL_BRANCHES: u64 = u64::MAX;
/// In an execution with this many frames, each Map state has only one iteration at a time.
const CROWD: usize = 150;
/// A step also ends once it has parsed inputs of this size, because the other timers wait for it.
const PARSED_BYTES_MAX: usize = 2 << 20;
const SECONDS_MAX: u64 = 99_999_999;
/// AWS's limit for an Express execution. It applies under `--like-aws`, because releases let such executions run on.
const EXPRESS_SECONDS_MAX: u64 = 300;

impl Timed for WorkflowExecution {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        if !self.status.is_empty() {
            return Next::Idle;
        }
        let journal = Journal::new(query.state, query.scope, query.now, name, self.clone());
        let root = journal.value(&self.definition).unwrap_or_default();
        let is_short = self.is_express() && drydock_kit::fidelity::has_aws_results(query.state);
        let seconds_max = if is_short { EXPRESS_SECONDS_MAX } else { SECONDS_MAX };
        let deadline = self.started_at + root["TimeoutSeconds"].as_u64().unwrap_or(31_536_000).min(seconds_max) * 1_000;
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
            run.journal.close("TimedOut", WorkflowResult { has_failed: true, ..WorkflowResult::default() });
        } else if let Some(cause) = budget::regional_excess(query.state, query.scope, self) {
            run.fail(cause);
        } else if self.frames.is_empty() {
            run.spawn(&root, self.input.clone(), &Frame { variables: "{}".to_owned(), ..Frame::default() }, 0);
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
        _ if frame.result.is_some() || !frame.submission.is_empty() => Some(0),
        Phase::Forked => {
            let limit = if frames >= CROWD && frame.concurrency != ALL_BRANCHES { 1 } else { frame.concurrency };
            let can_start = frame.started < frame.children && frame.started - frame.ended < limit;
            (can_start || frame.ended == frame.children).then_some(0)
        }
        Phase::Calling if frame.heartbeat_at > 0 => Some(frame.due_at.min(frame.heartbeat_at)),
        _ => Some(frame.due_at),
    }
}

fn handles(handler: &Value, failure: &Failure) -> bool {
    let error = failure.error.as_str();
    items(&handler["ErrorEquals"]).iter().filter_map(Value::as_str).any(|name| match name {
        _ if error == RUNTIME => false,
        "States.ALL" => true,
        "States.TaskFailed" => !matches!(error, TIMEOUT | DATA_LIMIT),
        "States.HeartbeatTimeout" if failure.origin == Origin::Heartbeat => true,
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
            let moved = self.make_move(&mut frame).or_else(|failure| {
                let failure = failure.in_state(self.state(&frame).name, frame.entry_event);
                self.recover(&mut frame, &failure)
            });
            match moved {
                // As on AWS, a fork starts all the children that it may before any of them moves.
                Ok(Moved::Stays)
                    if frame.phase() == Phase::Forked && frame.ended == 0 && frame.started < frame.children =>
                {
                    self.journal.own.frames.insert(0, frame)
                }
                Ok(Moved::Stays) => self.journal.own.frames.push(frame),
                Ok(Moved::Ended(text)) => self.end(&frame, WorkflowResult { text, ..WorkflowResult::default() }),
                Err(failure) => {
                    let failure = failure.in_state(self.state(&frame).name, frame.entry_event);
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

    fn spawn(&mut self, level: &Value, input: String, parent: &Frame, last_event: u64) {
        let id = self.number();
        let state = self.definition.position(&level["StartAt"]) as u64;
        let variables = parent.variables.clone();
        let frame = Frame {
            id,
            parent: parent.id,
            index: parent.started,
            state,
            input,
            variables,
            last_event,
            ..Frame::default()
        };
        self.journal.own.frames.push(frame);
    }

    fn environment(&self, frame: &Frame) -> Result<Environment, Failure> {
        let own = &self.journal.own;
        let mut context = json!({
            "Execution": {
                "Id": own.arn, "Name": own.name(), "Input": null, "RoleArn": own.role_arn,
                "StartTime": time_text(own.started_at, "Z"), "RedriveCount": 0,
            },
            "State": { "Name": self.state(frame).name, "EnteredTime": time_text(frame.entered_at, "Z") },
            "StateMachine": { "Id": own.machine_arn, "Name": last_part(&own.machine_arn) },
        });
        if matches!(self.state(frame).kind, "Task" | "Map" | "Parallel") {
            context["State"]["RetryCount"] = frame.retries.iter().sum::<u32>().into();
        }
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
            let name = self.journal.keep(state.name);
            let input = frame.input.clone();
            self.log(frame, &format!("{}StateEntered", state.kind), &[("name", &name), ("input", &input)]);
            (frame.entered_at, frame.entry_event) = (self.journal.now, frame.last_event);
            frame.set_phase(Phase::Ready);
        }
        let mut environment = self.environment(frame)?;
        let input = || environment.select(state.body.get("InputPath"), self.parse(&frame.input)?.0);
        let moved = match frame.phase() {
            Phase::Unspecified | Phase::Ready => input().and_then(|input| self.begin(frame, &mut environment, input)),
            Phase::Sleeping => input().and_then(|input| self.leave(frame, &environment, state.body, input)),
            Phase::Calling if !frame.submission.is_empty() => self.log_submission(frame),
            Phase::Calling => match self.take_result(frame)? {
                Some(result) => self.leave(frame, &environment, state.body, result),
                None => Ok(Moved::Stays),
            },
            Phase::Forked => self.tend(frame, &mut environment),
        };
        self.parsed_bytes.set(self.parsed_bytes.get() + environment.copied_bytes.get());
        moved
    }

    /// Starts an attempt.
    fn begin(&mut self, frame: &mut Frame, environment: &mut Environment, input: Value) -> Move {
        let state = self.state(frame);
        let body = state.body;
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
                frame.due_at = numbers::end_of_wait(environment, body, &input, self.journal.now)?;
                frame.set_phase(Phase::Sleeping);
                Ok(Moved::Stays)
            }
            "Fail" => {
                let field = |name: &str, path_name: &str| match body[path_name].as_str() {
                    Some(path) => environment.evaluate(path_name, path, &input).map(|value| text(&value)),
                    None => Ok(text(&body[name])),
                };
                Err(Failure::new(&field("Error", "ErrorPath")?, field("Cause", "CausePath")?))
            }
            "Succeed" => self.leave(frame, environment, body, input),
            _ => self.begin_fork(frame, environment, &input),
        }
    }

    /// Leaves a state with its result. `exit` is the state, or the rule that was chosen.
    fn leave(&mut self, frame: &mut Frame, environment: &Environment, exit: &Value, mut result: Value) -> Move {
        let body = self.state(frame).body;
        let variables = assigned(environment, exit, &result)?;
        if let Some(template) = body.get("ResultSelector") {
            result = environment.fill(template, &result)?;
        }
        let raw_input = self.journal.value(&frame.input)?;
        let merged = merge(body.get("ResultPath"), raw_input.clone(), result)?;
        let output = environment.select(body.get("OutputPath"), merged)?;
        // Data that only passes through keeps its text, and with that the order of its fields and the digits of its numbers.
        let is_passed_on = output == raw_input && frame.phase() != Phase::Forked;
        let output = if is_passed_on { frame.input.clone() } else { self.journal.keep_value(&output)? };
        self.go_on(frame, exit, output, variables)
    }

    /// `output` is a handle.
    fn go_on(&mut self, frame: &mut Frame, exit: &Value, output: String, variables: Option<Assignment>) -> Move {
        let state = self.state(frame);
        let name = self.journal.keep(state.name);
        let shown = variables.as_ref().map_or_else(String::new, |assignment| self.journal.keep(&assignment.changed));
        self.log(
            frame,
            &format!("{}StateExited", state.kind),
            &[("name", &name), ("output", &output), ("assignedVariables", &shown)],
        );
        let Some(next) = exit.get("Next").or_else(|| exit.get("Default")) else { return Ok(Moved::Ended(output)) };
        let variables =
            variables.map_or_else(|| frame.variables.clone(), |assignment| self.journal.keep(&assignment.all));
        let Frame { id, parent, index, last_event, .. } = &*frame;
        let state = self.definition.position(next) as u64;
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
        let state = self.state(frame);
        let environment = self.environment(frame)?;
        if frame.phase() == Phase::Forked {
            self.cancel_children(frame, frame.last_event);
        }
        let retriers = items(&state.body["Retry"]);
        frame.retries.resize(retriers.len(), 0);
        let found = retriers.iter().zip(&mut frame.retries).find(|(retrier, _)| handles(retrier, failure));
        if let Some((retrier, retries)) =
            found.filter(|(retrier, retries)| u64::from(**retries) < retrier["MaxAttempts"].as_u64().unwrap_or(3))
        {
            frame.due_at = self.journal.now + backoff_ms(retrier, *retries, environment.random());
            *retries += 1;
            frame.set_phase(Phase::Ready);
            return Ok(Moved::Stays);
        }
        if frame.phase() == Phase::Forked {
            self.log(frame, &format!("{}StateFailed", state.kind), &[]);
        }
        let catcher = items(&state.body["Catch"])
            .iter()
            .find(|catcher| handles(catcher, failure))
            .ok_or_else(|| failure.clone())?;
        let error = Some(&failure.error).filter(|error| !error.is_empty());
        let cause = Some(&failure.cause).filter(|cause| !cause.is_empty() || failure.error == TIMEOUT);
        let result = json!({ "Error": error, "Cause": cause });
        let variables = assigned(&environment, catcher, &result)?;
        let output = merge(catcher.get("ResultPath"), self.journal.value(&frame.input)?, result)?;
        let output = self.journal.keep_value(&output)?;
        self.go_on(frame, catcher, output, variables)
    }
}

/// Variables, as JSON.
struct Assignment {
    changed: String,
    all: String,
}

/// `None` unless `exit` assigns a variable.
fn assigned(environment: &Environment, exit: &Value, result: &Value) -> Result<Option<Assignment>, Failure> {
    let Some(template) = exit.get("Assign").filter(|template| entries(template).next().is_some()) else {
        return Ok(None);
    };
    let changed = environment.fill(template, result)?;
    let mut all = Value::clone(&environment.variables);
    entries(&changed).for_each(|(name, value)| all[name] = value.clone());
    let all = all.to_string();
    if all.len() > VARIABLES_BYTES_MAX {
        return Err(Failure::too_large());
    }
    Ok(Some(Assignment { changed: changed.to_string(), all }))
}
