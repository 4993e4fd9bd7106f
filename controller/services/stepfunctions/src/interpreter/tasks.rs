//! The attempts of Task states.

use drydock_kit::Lineage;
use serde_json::{Value, json};

use super::{Frame, Move, Moved, Phase, Run, SECONDS_MAX, numbers};
use crate::paths::Environment;
use crate::proto::state::{WorkflowCall, WorkflowResult};
use crate::resource::{Action, Resource, Wait};
use crate::results::Exchange;
use crate::{Failure, Origin, TIMEOUT, calls, task_tokens, traces};

impl<'a> Run<'a> {
    fn resource(&self, frame: &Frame) -> Result<Resource<'a>, Failure> {
        Resource::parse(self.state(frame).body["Resource"].as_str().unwrap_or_default()).map_err(Failure::runtime)
    }

    /// Starts an attempt.
    pub(super) fn call(&mut self, frame: &mut Frame, environment: &mut Environment, input: &Value) -> Move {
        let body = self.state(frame).body;
        let resource = self.resource(frame)?;
        let number = self.number();
        let execution = &self.journal.own;
        let token = task_tokens::new(execution, number);
        // A token can also end the wait of a `.sync` state early.
        if resource.wait != Wait::Response {
            environment.provide("Task", json!({ "Token": token }));
        }
        let timeout = numbers::seconds(environment, body, "TimeoutSeconds", input)?;
        let heartbeat = numbers::seconds(environment, body, "HeartbeatSeconds", input)?;
        let parameters = match body.get("Parameters") {
            Some(template) => self.journal.keep_value(&environment.fill(template, input)?)?,
            None => self.journal.keep_value(input)?,
        };
        let scope = self.journal.scope;
        let is_activity = resource.action == Action::Activity;
        if is_activity && calls::check_activity(self.journal.state, scope, resource.arn).is_err() {
            return Err(Failure::runtime(format!("The activity {} does not exist.", resource.arn)));
        }
        frame.timeout_ms = timeout.unwrap_or(SECONDS_MAX) * 1_000;
        frame.heartbeat_ms = heartbeat.unwrap_or(0) * 1_000;
        // An activity's timeouts begin when a worker takes its task.
        let now = self.journal.now;
        frame.due_at = now + if is_activity { SECONDS_MAX * 1_000 } else { frame.timeout_ms };
        frame.heartbeat_at = if frame.heartbeat_ms > 0 && !is_activity { now + frame.heartbeat_ms } else { 0 };

        let [timeout, heartbeat] =
            [timeout, heartbeat].map(|seconds| seconds.as_ref().map_or_else(String::new, u64::to_string));
        let prefix = resource.event_prefix();
        let mut details = integration(&resource);
        details.extend(match prefix {
            "Task" => [("parameters", &*parameters), ("region", &*scope.region)],
            _ => [("input", &*parameters), ("resource", resource.arn)],
        });
        details.extend([("timeoutInSeconds", &*timeout), ("heartbeatInSeconds", &*heartbeat)]);
        self.log(frame, &format!("{prefix}Scheduled"), &details);
        if !is_activity {
            self.log(frame, &format!("{prefix}Started"), &integration(&resource));
        }
        let position = traces::position(&self.journal.own, frame.entry_event);
        let call = WorkflowCall {
            execution: self.journal.step.name.clone(),
            number,
            resource: resource.arn.to_owned(),
            parameters,
            token,
            trace_header: Lineage::of(&self.journal.own.lineage).added_to(&position.to_string()),
            ..WorkflowCall::default()
        };
        self.journal.step.calls.push(call);
        frame.call = number;
        frame.set_phase(Phase::Calling);
        Ok(Moved::Stays)
    }

    fn exchange(&self, frame: &Frame) -> Result<Exchange<'a>, Failure> {
        let execution = &self.journal.own;
        Ok(Exchange {
            state: self.journal.state,
            resource: self.resource(frame)?,
            request_id: drydock_model::ids::uuid(execution.seed() ^ u128::from(frame.call), 0),
            trace_header: traces::position(execution, frame.entry_event).to_string(),
            now: self.journal.now,
        })
    }

    /// Adds the response after which the state goes on waiting to the history.
    pub(super) fn log_submission(&mut self, frame: &mut Frame) -> Move {
        let handle = std::mem::take(&mut frame.submission);
        let exchange = self.exchange(frame)?;
        // The response isn't the state's result, so the state doesn't fail if the response is too large to complete.
        let output =
            self.journal.value(&handle).and_then(|response| self.journal.keep_value(&exchange.output(response)));
        let output = output.unwrap_or(handle);
        let mut details = integration(&exchange.resource);
        details.push(("output", &output));
        self.log(frame, "TaskSubmitted", &details);
        Ok(Moved::Stays)
    }

    /// The handle of a call's output.
    fn output_of(&mut self, exchange: &Exchange<'_>, result: WorkflowResult) -> Result<String, Failure> {
        match (result.is_from_service, result.has_failed) {
            (false, false) => Ok(result.text),
            (false, true) => Err(Failure::new(&result.error, self.journal.text(&result.text))),
            (true, true) => Err(exchange.failure(&result.error, &self.journal.text(&result.text))),
            (true, false) => {
                let output = exchange.output(self.parse(&result.text)?.0);
                self.journal.keep_value(&output).map_err(|_| exchange.too_large())
            }
        }
    }

    /// Ends an attempt that has a result or has timed out. `None` if the frame must move again.
    pub(super) fn take_result(&mut self, frame: &mut Frame) -> Result<Option<Value>, Failure> {
        let exchange = self.exchange(frame)?;
        let (ending, outcome) = match frame.result.take() {
            Some(result) => {
                let is_from_service = result.is_from_service;
                match self.output_of(&exchange, result) {
                    // The completed response and the state's output may not fit into one entry together.
                    Ok(text) if is_from_service => {
                        frame.result = Some(WorkflowResult { text, ..WorkflowResult::default() });
                        return Ok(None);
                    }
                    Ok(text) => ("Succeeded", Ok(text)),
                    Err(failure) => ("Failed", Err(failure)),
                }
            }
            None => {
                self.journal.step.cancelled_calls.push(frame.call);
                let origin = if self.journal.now < frame.due_at { Origin::Heartbeat } else { Origin::Reported };
                ("TimedOut", Err(Failure { origin, ..Failure::new(TIMEOUT, "") }))
            }
        };
        frame.call = 0;
        let result = match &outcome {
            Ok(text) => WorkflowResult { text: text.clone(), ..WorkflowResult::default() },
            Err(failure) => self.journal.failed(failure),
        };
        let kind = format!("{}{ending}", exchange.resource.event_prefix());
        frame.last_event = self.journal.log_result(&kind, frame.last_event, &result, &integration(&exchange.resource));
        self.journal.value(&outcome?).map(Some)
    }
}

/// The details that the events of a service integration have.
fn integration<'r>(resource: &Resource<'r>) -> Vec<(&'static str, &'r str)> {
    resource.names().map_or_else(Vec::new, |(service, action)| vec![("resourceType", service), ("resource", action)])
}
