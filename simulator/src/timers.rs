//! The timers of documents, as a part of the simulated leader. As on a real leader, a call passes the entrance, and functions run beside
//! the other timers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use drydock_automation::metrics::Metrics;
use drydock_kit::functions::{FunctionReply, Invocation};
use drydock_kit::{AwsError, Call, Origin, Query, Registry, refused};
use drydock_leader::timers::{Due, Timers, Turn};
use drydock_leader::{Fate, Moment, Next, Proposal, Sight};
use drydock_requests::entrance;
use drydock_state::containment::catch;
use drydock_state::timer::Next as Action;
use drydock_state::{Command, DocumentKey, Millis, Outcome};

use crate::bugs::Bug;
use crate::controller::KeyId;
use crate::driver::Driver;
use crate::leader::Want;
use crate::random::Random;
use crate::shell::{self, Failure, RECORDER};
use crate::world::{Event, World};

/// The time between two samples of the metrics in a night, in milliseconds.
const SAMPLE_EVERY_MS: Moment = 10_000;
/// The longest that a function runs, in milliseconds.
const FUNCTION_MAX_MS: Moment = 3_000;
/// The chance per mille that an invocation is throttled.
const THROTTLED: u64 = 200;
/// A function whose name ends like this often fails.
pub const UNRELIABLE_FUNCTION: &str = "unreliable";
/// The chance per mille that [`UNRELIABLE_FUNCTION`] fails.
const FAILS: u64 = 500;

/// Real controllers share their measurements, so simulated controllers have one store together.
pub type SharedMetrics = Rc<RefCell<Metrics>>;

impl<D: Driver> World<D> {
    /// Lets the leaders that are elected from now on run timers.
    pub fn run_timers(&mut self) -> SharedMetrics {
        let metrics = SharedMetrics::default();
        self.controllers.values_mut().for_each(|controller| controller.metrics = Some(Rc::clone(&metrics)));
        metrics
    }

    /// Gives all services and their timers to controllers that haven't started yet.
    pub fn run_all_services(&mut self) {
        self.controllers.values_mut().for_each(|controller| controller.has_all_services = true);
        self.run_timers();
    }

    /// Alarms are evaluated only while samples are taken.
    pub fn start_sampling(&mut self) {
        self.at(0, Event::Sample);
    }

    pub(crate) fn sample_metrics(&mut self) {
        self.at(SAMPLE_EVERY_MS, Event::Sample);
        if let Some(leader) = self.controllers.values().max_by_key(|controller| controller.leads_now())
            && leader.leads_now().is_some()
            && let Some(metrics) = &leader.metrics
        {
            metrics.borrow_mut().sample(leader.state().0, leader.time(self.now));
        }
    }
}

/// What the timers need from their controller.
#[derive(Clone, Copy)]
pub(crate) struct Host<'a> {
    pub(crate) metrics: &'a SharedMetrics,
    pub(crate) key: Option<KeyId>,
    pub(crate) bug: Option<Bug>,
}

/// A function for whose reply a document waits.
struct RunningFunction {
    due: Box<Due>,
    invocation: Invocation,
    ends_at: Moment,
}

/// The timers of one term.
#[derive(Default)]
pub(crate) struct TimerLoop {
    timers: Timers,
    /// The entry at which nothing was due, and the time until which that holds.
    idle: Option<(u64, Option<Millis>)>,
    functions: BTreeMap<DocumentKey, RunningFunction>,
    /// The records of the restrictions that the latest call breaks. They follow the call if it succeeds.
    records: Vec<Call>,
}

impl TimerLoop {
    pub(crate) fn next(&mut self, host: Host<'_>, sight: &Sight<'_>, wants: &mut Vec<Want>) -> Next {
        if let Some(record) = self.records.pop() {
            let command = Command::Call(record);
            return Next::Propose(Box::new(Proposal {
                caller: RECORDER,
                command,
                now_ms: sight.now_ms,
                seed: sight.seed,
            }));
        }
        let ended = self.functions.extract_if(.., |_, function| function.ends_at <= sight.now).next();
        if let Some((_, function)) = ended {
            let reply = invoke(function.invocation, host.bug, sight.seed, wants);
            return propose_for(&function.due, reply.map(|reply| Command::Call(reply.into_call())), sight);
        }
        let next = match self.turn(host, sight) {
            Turn::Call(due) => {
                let key = due.key.clone();
                catch(|| self.call(due, host, sight)).unwrap_or_else(|_| {
                    self.timers.park(&key, sight.now_ms);
                    Next::Again
                })
            }
            Turn::Again => Next::Again,
            Turn::Until(at) => {
                let timer = at.map(|at| sight.now + at.saturating_sub(sight.now_ms));
                Next::Until(self.functions.values().map(|function| function.ends_at).chain(timer).min())
            }
        };
        if let Some(key) = self.timers.parked().first() {
            wants.push(Want::Violation(format!("a timer is parked: {}", sight.state.describe_document(key))));
        }
        next
    }

    pub(crate) fn settled(&mut self, fate: &Fate) {
        if !matches!(fate, Fate::Applied { outcome: Outcome::Done, .. }) {
            self.records.clear();
        }
    }

    /// The leader is polled after every message, and most messages change nothing for the timers.
    fn turn(&mut self, host: Host<'_>, sight: &Sight<'_>) -> Turn {
        if let Some((index, until)) = self.idle
            && index == sight.index
            && until.is_none_or(|until| sight.now_ms < until)
        {
            return Turn::Until(until);
        }
        let turn = self.timers.next(sight.state, sight.now_ms, Some(&*host.metrics.borrow()));
        self.idle = if let Turn::Until(until) = turn { Some((sight.index, until)) } else { None };
        turn
    }

    fn call(&mut self, due: Box<Due>, host: Host<'_>, sight: &Sight<'_>) -> Next {
        let (package, operation, fields) = match &due.action {
            Action::Write(_) if host.bug == Some(Bug::RoutesLeft) && &*due.key.kind == "ecs:service-ingress" => {
                return Next::Again;
            }
            Action::Write(call) => return propose_for(&due, Ok(Command::Call(call.clone())), sight),
            Action::Call { service, operation, request } => (service, operation, request),
            Action::Idle | Action::At(_) => return Next::Again,
        };
        let request =
            match entrance::read_call(Registry::of(sight.state), due.actor.as_ref(), package, operation, fields) {
                Ok(request) => request,
                Err(error) => return propose_for(&due, Err(error), sight),
            };
        if let Some(invocation) = Invocation::of(package, operation, fields).filter(|invocation| !invocation.is_event) {
            let ends_at = sight.now + Random::from_wide(sight.seed).below(FUNCTION_MAX_MS);
            self.functions.entry(due.key.clone()).or_insert(RunningFunction { due, invocation, ends_at });
            return Next::Again;
        }
        match shell::decide(
            Query::at(sight.state, &due.scope, sight.now_ms),
            request,
            host.key,
            sight.seed,
            drydock_requests::restrictions::Sender::of(due.actor.as_ref()),
        ) {
            Ok(decision) => {
                let next = propose_with_bug(host.bug, operation, &due, decision.command, sight);
                if matches!(next, Next::Propose(_)) {
                    self.records = decision.records;
                }
                next
            }
            Err(Failure::Refused(error)) => propose_for(&due, Err(error), sight),
            Err(Failure::NoKey) => Next::Again,
        }
    }
}

/// Plays a function, which returns its event.
fn invoke(
    invocation: Invocation,
    bug: Option<Bug>,
    seed: u128,
    wants: &mut Vec<Want>,
) -> Result<FunctionReply, AwsError> {
    let mut random = Random::from_wide(seed);
    if random.chance(THROTTLED) {
        return match bug {
            Some(Bug::ThrottledEventDropped) => Ok(FunctionReply::default()),
            _ => Err(refused(Origin::Machine, "TooManyRequestsException", "Rate Exceeded.")),
        };
    }
    let version = "$LATEST".to_owned();
    if invocation.function.ends_with(UNRELIABLE_FUNCTION) && random.chance(FAILS) {
        return Ok(FunctionReply { payload: r#"{"errorType":"Unlucky"}"#.into(), is_error: true, version });
    }
    wants.push(Want::Handled(invocation.payload.clone()));
    Ok(FunctionReply { payload: invocation.payload.into(), is_error: false, version })
}

/// Proposes a call, unless a planted bug does something else with it.
fn propose_with_bug(bug: Option<Bug>, operation: &str, due: &Due, command: Command, sight: &Sight<'_>) -> Next {
    match (bug, operation) {
        (Some(Bug::StackCallDropped), "DeleteTopic") => Next::Again,
        (Some(Bug::StackDeletionSkipped), "DeleteQueue") => {
            propose_for(due, Ok(Command::Call(FunctionReply::default().into_call())), sight)
        }
        (Some(Bug::CallWithoutDocument), "RunTask") if sight.seed.is_multiple_of(2) => propose(command, sight),
        (Some(Bug::TaskNeverStarted), "RunTask") => {
            propose_for(due, Err(refused(Origin::Machine, "ServerException", "Planted.")), sight)
        }
        // Unlike `panic!`, this prints nothing.
        (Some(Bug::TimerPanics), _) => std::panic::resume_unwind(Box::new("planted")),
        _ => propose_for(due, Ok(command), sight),
    }
}

fn propose_for(due: &Due, command: Result<Command, AwsError>, sight: &Sight<'_>) -> Next {
    propose(due.command(command.map_err(Into::into)), sight)
}

fn propose(command: Command, sight: &Sight<'_>) -> Next {
    Next::Propose(Box::new(Proposal { caller: "timer", command, now_ms: sight.now_ms, seed: sight.seed }))
}
