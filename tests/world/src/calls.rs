//! Operations as clients and timers call them.

use drydock_kit::Origin::Gap;
use drydock_kit::functions::Invocation;
use drydock_kit::{AwsError, Call, Leader, MockKeyring, Next, Query, Registry, Scope};
use drydock_leader::timers::{Due, Timers, Turn};
use drydock_proto::Operation;
use drydock_requests::entrance::{self, Audience};
use drydock_requests::path::{self, Decision};
use drydock_requests::restrictions::Sender;
use drydock_requests::{Request, Response, answer, restrictions};
use drydock_state::{Command, Envelope, Outcome, codec};
use prost::Message as _;
use serde_json::Value;

use super::World;

/// Calls an operation, such as `iam:CreateRole` or `ecs:UpdateService`, as a gRPC client. A refusal is `EXCEPTION: TEXT`.
pub fn ask(world: &mut World, operation: &str, request: &Value) -> Result<Value, String> {
    let (package, operation) = operation.split_once(':').expect("PACKAGE:OPERATION");
    let document = request.to_string();
    let request = entrance::read(Registry::of(&world.state), Audience::Grpc, package, operation, document.as_bytes());
    world.respond_in_json(&request.map_err(|rejection| AwsError::from(rejection).to_string())?)
}

/// Like [`ask`], but past the entrance: for internal operations, requests that a port has completed, and requests that only an
/// earlier release admitted.
pub fn ask_as_controller(world: &mut World, operation: &str, request: &Value) -> Result<Value, String> {
    let (package, operation) = operation.split_once(':').expect("PACKAGE:OPERATION");
    let request = Request::by_name(Registry::of(&world.state), package, operation, request);
    world.respond_in_json(&request.map_err(|refusal| refusal.to_string())?)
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
        let registry = Registry::of(&self.state);
        let request = Request::decode(registry, Q::PATH, &request.encode_to_vec()).expect(Q::PATH).unwrap();
        let response =
            entrance::admit(registry, &request).and_then(|checked| self.respond(&checked.unwrap_or(request)));
        Ok(Q::Answer::decode(&*response.map_err(|refusal| refusal.to_string())?.encode()).unwrap())
    }

    /// Also asserts that the response fits AWS's model, because the AWS port couldn't encode it otherwise.
    fn respond_in_json(&mut self, request: &Request) -> Result<Value, String> {
        let response = self.respond(request).map_err(|refusal| refusal.to_string())?;
        let mut fields = serde_json::from_slice(&response.to_json().unwrap()).unwrap();
        let (package, operation) = request.name();
        if let Some(model) = Registry::of(&self.state).model(package) {
            let misfits = model.remove_misfits(operation, &mut fields);
            assert!(misfits.is_empty(), "a response of {package} doesn't fit the model at {misfits:?}");
        }
        Ok(fields)
    }

    fn respond(&mut self, request: &Request) -> Result<Response, AwsError> {
        let (response, records) = if request.is_write() {
            let Decision { command, records } = self.decide_write(&self.scope, request.clone(), Sender::Client)?;
            let outcome = self.apply(command);
            (path::written(&self.state, &self.scope, request, outcome)?, records)
        } else {
            let records = restrictions::judge(&Query::at(&self.state, &self.scope, self.now), request, Sender::Client)?;
            (answer::read(&self.state, &self.scope, self.now, request, None)?, records)
        };
        let (package, operation) = request.name();
        self.succeeded.insert(format!("{package}:{operation}"));
        self.record(&self.scope.clone(), records);
        Ok(response)
    }

    /// The records take no seeds and hide no events, so that a new restriction changes nothing in other tests.
    fn record(&mut self, scope: &Scope, records: Vec<Call>) {
        let events = std::mem::take(&mut self.events);
        for record in records {
            let envelope = Envelope { scope: scope.clone(), ..self.envelope(Command::Call(record)) };
            self.apply_envelope(&envelope).expect("no halt");
            self.seed = self.seed.wrapping_sub(1);
        }
        self.events = events;
    }

    fn decide_write(&self, scope: &Scope, mut request: Request, sender: Sender) -> Result<Decision, AwsError> {
        (self.fetch)(&mut request)?;
        let seed = self.log.len() as u128;
        let keyring = MockKeyring(seed);
        let leader =
            Leader { images: &self.images, ..Leader::new(Query::at(&self.state, scope, self.now), &keyring, seed) };
        let Decision { command, records } = path::decide(&leader, request, sender)?;
        // The leader refuses a command that doesn't fit into an entry.
        let envelope = self.envelope(command);
        codec::encode(&envelope).map_err(|error| AwsError::client(Gap, error.to_string()))?;
        Ok(Decision { command: envelope.command, records })
    }

    /// The command that a leader proposes for a call that is due.
    pub fn command_for(&self, due: &Due) -> Command {
        self.decide(due, &mut Vec::new())
    }

    fn decide(&self, due: &Due, records: &mut Vec<Call>) -> Command {
        self.audit(due);
        let command = match &due.action {
            Next::Write(call) => Ok(Command::Call(call.clone())),
            Next::Call { service, operation, request } => match Invocation::of(service, operation, request) {
                Some(call) if !call.is_event => (self.function)(&call).map(|reply| Command::Call(reply.into_call())),
                _ => entrance::read_call(Registry::of(&self.state), due.actor.as_ref(), service, operation, request)
                    .and_then(|request| {
                        let decision = self.decide_write(&due.scope, request, Sender::of(due.actor.as_ref()))?;
                        *records = decision.records;
                        Ok(decision.command)
                    }),
            },
            other => panic!("{other:?} is no call"),
        };
        due.command(command.map_err(Into::into))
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
        (0..10_000).find(|_| !self.run_next_timer(timers, metrics)).expect("the timers never come to rest")
    }

    /// Makes the next call that is due, and returns whether there was one.
    pub fn run_next_timer(&mut self, timers: &mut Timers, metrics: Option<&dyn std::any::Any>) -> bool {
        let Some(due) = self.next_due(timers, metrics) else { return false };
        if let Next::Call { service, operation, request } = &due.action {
            self.invoked.extend(Invocation::of(service, operation, request).filter(|call| !call.is_event));
        }
        let mut records = Vec::new();
        let envelope = Envelope { scope: Scope::clone(&due.scope), ..self.envelope(self.decide(&due, &mut records)) };
        let applied = self.apply_envelope(&envelope).expect("no halt");
        assert_ne!(applied.outcome, Outcome::Stale);
        if applied.refused_call.is_none() {
            self.record(&due.scope, records);
        }
        true
    }

    /// The next call that is due. A leader would survive a timer's panic, but a test must fail.
    pub fn next_due(&self, timers: &mut Timers, metrics: Option<&dyn std::any::Any>) -> Option<Box<Due>> {
        loop {
            let turn = timers.next(&self.state, self.now, metrics);
            assert!(timers.parked().is_empty(), "timers have panicked: {:?}", timers.parked());
            match turn {
                Turn::Call(due) => return Some(due),
                Turn::Again => {}
                Turn::Until(_) => return None,
            }
        }
    }
}
