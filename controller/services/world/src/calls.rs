//! Operations as clients and timers call them.

use drydock_kit::functions::Invocation;
use drydock_kit::{AwsError, Next, Registry};
use drydock_leader::timers::{Due, Timers, Turn};
use drydock_proto::Operation;
use drydock_requests::{Request, answer, entrance, references};
use drydock_state::{Command, Outcome};
use prost::Message as _;
use serde_json::Value;

use super::{World, scope};

/// Calls an operation, as `iam:CreateRole` or `ecs:UpdateService`. A refusal is `EXCEPTION: TEXT`.
pub fn ask(world: &mut World, operation: &str, request: &Value) -> Result<Value, String> {
    let (package, operation) = operation.split_once(':').expect("PACKAGE:OPERATION");
    let request = Request::by_name(Registry::of(&world.state), package, operation, request);
    let response = request.and_then(|request| world.respond(&request)).map_err(|refused| refused.to_string())?;
    Ok(serde_json::from_slice(&response.to_json().unwrap()).unwrap())
}

/// The response to a call that must succeed.
#[track_caller]
pub fn done(world: &mut World, operation: &str, request: Value) -> Value {
    ask(world, operation, &request).unwrap_or_else(|refused| panic!("{operation} {request}: {refused}"))
}

/// Asserts that a call is refused. `expected` is the exception, optionally followed by `: ` and the start of its text.
#[track_caller]
pub fn refused(world: &mut World, operation: &str, request: Value, expected: &str) {
    let refusal = ask(world, operation, &request).expect_err(operation);
    let start = if expected.contains(": ") { expected.to_owned() } else { format!("{expected}: ") };
    assert!(refusal.starts_with(&start), "{operation} {request}: {refusal}");
}

/// A string in a response, by its JSON pointer.
#[track_caller]
pub fn text(response: &Value, path: &str) -> String {
    response.pointer(path).and_then(Value::as_str).unwrap_or_else(|| panic!("no {path} in {response}")).to_owned()
}

/// Defines `ask` and `done` for the operations of one package, which then need no prefix.
#[macro_export]
macro_rules! calls_of {
    ($package:literal, $visibility:vis) => {
        $visibility fn ask(world: &mut $crate::World, name: &str, request: &Value) -> Result<Value, String> {
            $crate::ask(world, &format!("{}:{name}", $package), request)
        }

        #[track_caller]
        $visibility fn done(world: &mut $crate::World, name: &str, request: Value) -> Value {
            $crate::done(world, &format!("{}:{name}", $package), request)
        }
    };
}

impl World {
    /// Like [`ask`], with generated types.
    pub fn call<Q: Operation>(&mut self, request: &Q) -> Result<Q::Answer, String> {
        let request = Request::decode(Registry::of(&self.state), Q::PATH, &request.encode_to_vec()).expect(Q::PATH);
        let response = self.respond(&request.unwrap()).map_err(|refused| refused.to_string())?;
        Ok(Q::Answer::decode(&*response.encode()).unwrap())
    }

    fn respond(&mut self, request: &Request) -> Result<drydock_requests::Response, AwsError> {
        if !request.is_write() {
            return answer::read(&self.state, &scope(), self.now, request, None);
        }
        let outcome = self.apply(self.command(request.clone())?);
        answer::written(&self.state, &scope(), request, outcome)
    }

    fn command(&self, request: Request) -> Result<Command, AwsError> {
        references::check(&request, &scope())?;
        answer::check(&request)?;
        answer::command(&self.state, &scope(), request, self.log.len() as u128)
    }

    /// The command that a leader proposes for a call that is due.
    pub fn command_for(&self, due: &Due) -> Command {
        let command = match &due.action {
            Next::Write(call) => Ok(Command::Call(call.clone())),
            Next::Call { service, operation, request } => match Invocation::of(service, operation, request) {
                Some(call) if !call.is_event => (self.function)(&call).map(|reply| Command::Call(reply.into_call())),
                _ => entrance::read_call(Registry::of(&self.state), due.actor.as_ref(), service, operation, request)
                    .and_then(|request| self.command(request)),
            },
            other => panic!("{other:?} is no call"),
        };
        due.command(&self.state, command.map_err(Into::into)).expect("the schema carries refusals")
    }

    /// Makes all calls that timers have due at `self.now`, as the leader does. Returns their number.
    pub fn run_timers(&mut self) -> usize {
        // Like a new leader, the test asks every document, so it needn't wait for a document that polls.
        self.run_timers_of(&mut Timers::default())
    }

    /// Like [`Self::run_timers`], as a leader that remembers when to ask each document.
    pub fn run_timers_of(&mut self, timers: &mut Timers) -> usize {
        self.run_timers_with(timers, None)
    }

    /// Like [`Self::run_timers_of`], as a leader that has CloudWatch's metrics.
    pub fn run_timers_with(&mut self, timers: &mut Timers, metrics: Option<&dyn std::any::Any>) -> usize {
        for calls in 0..10_000 {
            let due = loop {
                match timers.next(&self.state, self.now, metrics) {
                    Turn::Call(due) => break due,
                    Turn::Again => {}
                    Turn::Until(_) => return calls,
                }
            };
            if let Next::Call { service, operation, request } = &due.action {
                self.invoked.extend(Invocation::of(service, operation, request).filter(|call| !call.is_event));
            }
            assert_ne!(self.apply(self.command_for(&due)), Outcome::Stale);
        }
        panic!("the timers never come to rest")
    }
}
