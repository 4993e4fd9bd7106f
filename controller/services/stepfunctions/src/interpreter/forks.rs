//! Map states and Parallel states.
//!
//! As on AWS, most events about a child name the child's last event as their previous event, and no later event names them.

use std::sync::Arc;

use serde_json::{Value, json};

use super::{ALL_BRANCHES, Frame, Move, Moved, Phase, Run, numbers};
use crate::paths::Environment;
use crate::proto::state::WorkflowResult;
use crate::{Failure, VALUE_BYTES_MAX};

/// Iterations of a Map state at a time.
const CONCURRENCY_MAX: u64 = 40;

/// What a Map state or a Parallel state gives to its children.
struct Fork {
    input: Value,
    /// Empty for a Parallel state.
    items: Vec<Value>,
}

impl Run<'_> {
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

    /// Starts an attempt.
    pub(super) fn begin_fork(&mut self, frame: &mut Frame, environment: &Environment, input: &Value) -> Move {
        let state = self.state(frame);
        if state.kind == "Map" {
            let limit = numbers::concurrency(environment, state.body, input)?;
            let count = map_items(environment, state.body, input)?.len();
            frame.children = count as u64;
            frame.concurrency = limit.unwrap_or(CONCURRENCY_MAX).min(CONCURRENCY_MAX);
            self.log(frame, "MapStateStarted", &[("length", &count.to_string())]);
        } else {
            frame.children = state.branches().len() as u64;
            frame.concurrency = ALL_BRANCHES;
            self.log(frame, "ParallelStateStarted", &[]);
        }
        frame.started = 0;
        frame.ended = 0;
        frame.set_phase(Phase::Forked);
        Ok(Moved::Stays)
    }

    /// Starts the next child, or ends the attempt.
    pub(super) fn tend(&mut self, frame: &mut Frame, environment: &mut Environment) -> Move {
        let state = self.state(frame);
        if let Some(result) = frame.result.take() {
            return Err(Failure::new(&result.error, self.journal.text(&result.text)));
        }
        if frame.ended == frame.children {
            let results = self.results(frame)?;
            self.journal.log(&format!("{}StateSucceeded", state.kind), frame.last_event, &[]);
            return self.leave(frame, environment, state.body, results);
        }
        let index = usize::try_from(frame.started).unwrap_or_default();
        let fork = self.fork(frame, environment)?;
        let item = fork.items.get(index);
        if let Some(item) = item {
            environment.provide("Map", json!({ "Item": { "Index": index, "Value": item } }));
        }
        let handle = match state.body.get("ItemSelector").or_else(|| state.body.get("Parameters")) {
            Some(template) => self.journal.keep_value(&environment.fill(template, &fork.input)?)?,
            None if item.is_none() && state.body.get("InputPath").is_none() => frame.input.clone(),
            None => self.journal.keep_value(item.unwrap_or(&fork.input))?,
        };
        let last_event = self.log_iteration(frame, "Started", frame.started, frame.last_event);
        self.spawn(&state.branches()[index % state.branches().len()], handle, frame, last_event);
        frame.started += 1;
        Ok(Moved::Stays)
    }

    /// The outputs of the children.
    fn results(&self, frame: &Frame) -> Result<Value, Failure> {
        let mut results = Vec::new();
        let mut bytes = 0;
        for index in 0..frame.children {
            let handle = self.journal.text(&format!("#{}.{index}", frame.id));
            bytes += self.journal.text(&handle).len();
            if bytes > VALUE_BYTES_MAX {
                return Err(Failure::too_large());
            }
            results.push(self.journal.value(&handle)?);
        }
        Ok(results.into())
    }

    /// Returns the event's id. The branches of a Parallel state have no such events, so there it returns `previous`.
    fn log_iteration(&mut self, parent: &Frame, ending: &str, index: u64, previous: u64) -> u64 {
        let state = self.state(parent);
        if state.kind != "Map" {
            return previous;
        }
        let name = self.journal.keep(state.name);
        self.journal.log(&format!("MapIteration{ending}"), previous, &[("name", &name), ("index", &index.to_string())])
    }

    /// `cause` is the event of the failure.
    pub(super) fn cancel_children(&mut self, parent: &Frame, cause: u64) {
        let mut children: Vec<Frame> =
            self.journal.own.frames.extract_if(.., |frame| frame.parent == parent.id).collect();
        children.sort_by_key(|child| child.index);
        for child in children {
            self.cancel_children(&child, cause);
            self.journal.step.cancelled_calls.extend(Some(child.call).filter(|call| *call > 0));
            self.log_iteration(parent, "Aborted", child.index, cause);
            let kind = self.state(&child).kind;
            if matches!(kind, "Task" | "Wait" | "Map" | "Parallel") && child.phase() != Phase::Unspecified {
                self.journal.log(&format!("{kind}StateAborted"), cause, &[]);
            }
        }
    }

    /// Gives the result of a frame that has ended to its parent, or to the execution.
    pub(super) fn end(&mut self, frame: &Frame, result: WorkflowResult) {
        let ending = if result.has_failed { "Failed" } else { "Succeeded" };
        let Some(at) = self.journal.own.frames.iter().position(|parent| parent.id == frame.parent) else {
            return self.journal.close(ending, result);
        };
        let mut parent = self.journal.own.frames.remove(at);
        let event = self.log_iteration(&parent, ending, frame.index, frame.last_event);
        if result.has_failed {
            if self.state(frame).kind == "Task" {
                self.journal.log("TaskStateAborted", frame.last_event, &[]);
            }
            parent.result = Some(result);
        } else {
            self.journal.put(format!("{}.{}", parent.id, frame.index), result.text);
            parent.ended += 1;
        }
        parent.last_event = if parent.ended == parent.children { event } else { frame.last_event };
        // The parent moves next, so that no sibling of a failed frame starts anything.
        self.journal.own.frames.insert(0, parent);
    }
}

fn map_items(environment: &Environment, body: &Value, input: &Value) -> Result<Vec<Value>, Failure> {
    match environment.select(body.get("ItemsPath"), input.clone())? {
        Value::Array(all) => Ok(all),
        _ => Err(Failure::runtime("The Map state's items are not an array.")),
    }
}
