//! The steps of which an application's round consists. Operations are named as `PACKAGE:OPERATION`.

use std::collections::VecDeque;

use drydock_kit::{AwsError, Call};
use drydock_requests::entrance::{self, Audience};
use drydock_requests::{Request, answer};
use drydock_services::ALL;
use drydock_simulator::agent::Agent;
use drydock_simulator::launcher::Launcher;
use drydock_simulator::{Random, Time, scope};
use drydock_state::{Command, Outcome, State};
use serde_json::Value;

use crate::checks::services::Activity;

/// Computes something when its step is reached. An error is a violation.
type Deferred<T> = Box<dyn Fn(&View<'_>) -> Result<T, String>>;

/// The newest committed state, what has led to it, and the machines.
pub(super) struct View<'a> {
    pub(super) state: &'a State,
    pub(super) activity: &'a Activity,
    pub(super) agents: &'a [Agent],
    pub(super) launcher: &'a Launcher,
}

impl View<'_> {
    /// The response to a read that must succeed.
    pub(super) fn read(&self, operation: &str, fields: &Value) -> Result<Value, String> {
        let response = answer::read(self.state, &scope(), self.state.now(), &request(operation, fields)?, None);
        let response = response.map_err(|error| format!("{operation} is refused: {error}"))?;
        response.to_json().and_then(|json| serde_json::from_slice(&json)).map_err(|error| error.to_string())
    }

    /// A field that such a response must have, by its JSON pointer.
    pub(super) fn field(&self, operation: &str, fields: &Value, pointer: &str) -> Result<Value, String> {
        let response = self.read(operation, fields)?;
        response.pointer(pointer).cloned().ok_or_else(|| format!("{operation} returns no {pointer}: {response}"))
    }
}

fn request(operation: &str, fields: &Value) -> Result<Request, String> {
    let (package, name) = operation.split_once(':').ok_or_else(|| format!("{operation} lacks its package"))?;
    let request = entrance::read(&ALL, Audience::Aws, package, name, fields.to_string().as_bytes());
    request.map_err(|rejection| format!("the entrance refuses {operation}: {}", AwsError::from(rejection)))
}

/// A write with the fields that a controller adds to a client's request.
pub(super) fn completed(package: &str, operation: &str, fields: &Value) -> Result<Call, String> {
    let request = Request::by_name(&ALL, package, operation, fields).map_err(|error| error.to_string())?;
    Ok(Call { operation: request.method().to_owned(), request: request.encode() })
}

pub(super) enum Verdict {
    Done,
    /// The step is repeated later, for this reason.
    Wait(String),
}

pub(super) enum Step {
    Write(Write),
    Check(Deferred<Verdict>),
    /// Leaves these milliseconds to the timers, unless the faults end sooner.
    Pause(Time),
    /// One of the launched machines fails for good, unless the faults have ended.
    DestroyMachine,
}

/// A write. Any refusal that it doesn't name is a violation.
pub(super) struct Write {
    operation: &'static str,
    call: Deferred<Call>,
    tolerated: Vec<&'static str>,
    retried: Option<&'static str>,
    condition: Option<Deferred<bool>>,
    /// Whether the write is repeated for as long as its condition holds.
    repeats: bool,
}

impl Write {
    pub(super) fn new(operation: &'static str, fields: Value) -> Self {
        Self::computed(operation, move |_| Ok(fields.clone()))
    }

    /// A write whose fields depend on earlier steps.
    pub(super) fn computed(
        operation: &'static str,
        fields: impl Fn(&View<'_>) -> Result<Value, String> + 'static,
    ) -> Self {
        Self::encoded(operation, move |view| {
            let request = request(operation, &fields(view)?)?;
            Ok(Call { operation: request.method().to_owned(), request: request.encode() })
        })
    }

    pub(super) fn encoded(operation: &'static str, call: impl Fn(&View<'_>) -> Result<Call, String> + 'static) -> Self {
        Self { operation, call: Box::new(call), tolerated: Vec::new(), retried: None, condition: None, repeats: false }
    }

    /// A refusal with this text also ends the step, usually because an attempt whose response was lost has succeeded.
    pub(super) fn tolerating(mut self, text: &'static str) -> Self {
        self.tolerated.push(text);
        self
    }

    /// The write is repeated after a refusal with this text.
    pub(super) fn retrying(self, text: &'static str) -> Self {
        Self { retried: Some(text), ..self }
    }

    /// The step is skipped unless this condition holds.
    pub(super) fn only_if(self, condition: impl Fn(&View<'_>) -> Result<bool, String> + 'static) -> Self {
        Self { condition: Some(Box::new(condition)), ..self }
    }

    /// The write is repeated for as long as this condition holds.
    pub(super) fn repeated_while(self, condition: impl Fn(&View<'_>) -> Result<bool, String> + 'static) -> Self {
        Self { repeats: true, ..self.only_if(condition) }
    }

    pub(super) fn is_needed(&self, view: &View<'_>) -> Result<bool, String> {
        self.condition.as_ref().map_or(Ok(true), |condition| condition(view))
    }

    pub(super) fn command(&self, view: &View<'_>) -> Result<Command, String> {
        (self.call)(view).map(Command::Call)
    }

    pub(super) fn judge(&self, outcome: &Outcome) -> Result<Verdict, String> {
        let Outcome::Refused(error) = outcome else {
            return Ok(if self.repeats {
                Verdict::Wait(format!("{} has no effect", self.operation))
            } else {
                Verdict::Done
            });
        };
        let refusal = format!("{} is refused: {error}", self.operation);
        if self.tolerated.iter().any(|text| refusal.contains(text)) {
            Ok(Verdict::Done)
        } else if self.retried.is_some_and(|text| refusal.contains(text)) {
            Ok(Verdict::Wait(refusal))
        } else {
            Err(refusal)
        }
    }
}

/// Collects the steps of a round.
pub(super) struct Round {
    /// A name for resources that no other round has.
    pub(super) name: String,
    pub(super) is_first: bool,
    pub(super) random: Random,
    steps: VecDeque<Step>,
}

impl Round {
    pub(super) fn new(application: &str, number: u64, random: Random) -> Self {
        Self { name: format!("{application}-{number:04}"), is_first: number == 1, random, steps: VecDeque::new() }
    }

    pub(super) fn add(&mut self, write: Write) {
        self.steps.push_back(Step::Write(write));
    }

    /// Adds a write that succeeds however often it is repeated.
    pub(super) fn write(&mut self, operation: &'static str, fields: Value) {
        self.add(Write::new(operation, fields));
    }

    pub(super) fn check(&mut self, check: impl Fn(&View<'_>) -> Result<Verdict, String> + 'static) {
        self.steps.push_back(Step::Check(Box::new(check)));
    }

    /// Waits until the response to a read satisfies a condition.
    pub(super) fn wait_until(&mut self, operation: &'static str, fields: Value, condition: fn(&Value) -> bool) {
        self.check(move |view| {
            let response = view.read(operation, &fields)?;
            Ok(if condition(&response) {
                Verdict::Done
            } else {
                Verdict::Wait(format!("{operation} still returns {response}"))
            })
        });
    }

    pub(super) fn pause(&mut self, ms: Time) {
        self.steps.push_back(Step::Pause(ms));
    }

    pub(super) fn destroy_machine(&mut self) {
        self.steps.push_back(Step::DestroyMachine);
    }

    pub(super) fn into_steps(self) -> VecDeque<Step> {
        self.steps
    }
}
