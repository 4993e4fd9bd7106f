//! Gives each invocation an idle execution environment. The invocations of a version wait in a line, whose first asks the leader for
//! more environments. Controllers needn't agree on which environments are idle, because a busy environment refuses a call.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use drydock_kit::Origin;
use drydock_kit::refused;
use drydock_lambda::proto::state::FunctionDemand;
use drydock_lambda::{Target, pool};
use drydock_model::arn::Scope;
use drydock_model::lambda::START_SECONDS_MAX;
use drydock_proto::agent::{FunctionCall, FunctionOutcome, FunctionResult};
use drydock_state::row::TaskRow;
use drydock_state::{Command, State, TaskKey};
use prost::Message as _;
use tokio::time::Instant;

use super::Functions;
use super::agents::{Agent, locked};
use crate::Host;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::{
    FUNCTION_CALLS_MAX, FUNCTION_EVENT_BYTES_MAX, FUNCTION_LOOK, FUNCTION_REFUSED_PAUSE, FUNCTION_URGENT,
    FUNCTION_WAIT_MAX,
};

/// The method by which a controller asks the leader for environments.
pub(super) const GROW: &str = "GrowFunction";
/// The function's tag with the time that a simulated invocation takes.
const SIMULATED_DELAY: &str = "drydock.sim/http-delay-ms";
const NO_HOST: &str = "No container instance can run the function. The function needs an agent that takes Fargate tasks, has \
                       enough memory, and is in the zone of one of its subnets.";

/// Values that exist while an invocation holds them. The number of holders is the reference count.
#[derive(Debug, Default)]
struct Held<T>(Mutex<BTreeMap<String, Weak<T>>>);

impl<T: Default> Held<T> {
    /// The value of a key, unless it has `max` holders already.
    fn get(&self, key: &str, max: usize) -> Option<Arc<T>> {
        let mut all = locked(&self.0);
        let value = all.get(key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let new = Arc::default();
            all.retain(|_, value| value.strong_count() > 0);
            all.insert(key.to_owned(), Arc::downgrade(&new));
            new
        });
        (Arc::strong_count(&value) <= max).then_some(value)
    }
}

#[derive(Debug, Default)]
pub(super) struct Lines {
    /// Held by each invocation of a function, until it ends.
    admitted: Held<()>,
    /// Held by the invocations that wait for a revision. The first holds the lock.
    lines: Held<tokio::sync::Mutex<Starts>>,
    /// The tasks that run a call of this controller, and the tasks that have refused a call, with the time for the next attempt.
    busy: Mutex<BTreeMap<TaskKey, Option<Instant>>>,
    /// The size of the admitted invocations' events.
    bytes: AtomicUsize,
}

/// The starts that a line has seen.
#[derive(Debug, Default)]
struct Starts {
    pending: BTreeSet<TaskKey>,
    /// It fails all invocations that were waiting at that time.
    failure: Option<(Instant, String)>,
}

pub(super) enum Turn<'a> {
    Ready(Environment<'a>),
    /// The function was updated or deleted.
    Outdated,
    /// No environment can start, for this reason.
    Failed(String),
}

/// An environment that is reserved for one call.
pub(super) struct Environment<'a> {
    functions: &'a Functions,
    task: TaskKey,
    route: Route,
    has_refused: bool,
    /// The busy environments of the version, including this one.
    busy: usize,
}

enum Route {
    Agent(Arc<Agent>),
    Simulated,
}

impl Drop for Environment<'_> {
    fn drop(&mut self) {
        let (mut busy, now) = (locked(&self.functions.lines.busy), Instant::now());
        busy.remove(&self.task);
        if self.has_refused {
            busy.retain(|_, until| until.is_none_or(|until| until > now));
            busy.insert(self.task, Some(now + FUNCTION_REFUSED_PAUSE));
        }
        self.functions.changed.notify_waiters();
    }
}

fn is_busy(busy: &BTreeMap<TaskKey, Option<Instant>>, task: TaskKey) -> bool {
    busy.get(&task).is_some_and(|until| until.is_none_or(|until| until > Instant::now()))
}

fn throttled() -> ApiError {
    refused(Origin::Machine, "TooManyRequestsException", "Rate Exceeded.").into()
}

/// One invocation, from its admission to its result.
pub(super) struct Waiter<'a> {
    host: &'a dyn Host,
    scope: &'a Scope,
    arrived: Instant,
    refusals: usize,
    bytes: usize,
    _admitted: Arc<()>,
    /// The invocations of the version that were running when this one began, including itself.
    pub(super) concurrent: usize,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.host.services().functions.lines.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl<'a> Waiter<'a> {
    /// # Errors
    /// The function's reserved concurrency is used up, or too many invocations wait.
    pub(super) fn admit(host: &'a dyn Host, scope: &'a Scope, target: &Target, bytes: usize) -> Result<Self, ApiError> {
        let max = target.reserved_concurrency().unwrap_or(FUNCTION_CALLS_MAX);
        let key = format!("{} {} {}", scope.region, scope.account, target.function.name);
        let admitted = host.services().functions.lines.admitted.get(&key, max).ok_or_else(throttled)?;
        let others = host.services().functions.lines.bytes.fetch_add(bytes, Ordering::Relaxed);
        let waiter =
            Self { host, scope, arrived: Instant::now(), refusals: 0, bytes, _admitted: admitted, concurrent: 0 };
        if others + bytes > FUNCTION_EVENT_BYTES_MAX { Err(throttled()) } else { Ok(waiter) }
    }

    /// Waits for an environment.
    ///
    /// # Errors
    /// No environment became available in time.
    pub(super) async fn turn(&self, target: &Target) -> Result<Turn<'a>, ApiError> {
        let functions = &self.host.services().functions;
        let line = functions.lines.lines.get(target.configuration.revision_id(), usize::MAX).ok_or_else(throttled)?;
        let mut starts = line.lock().await;
        let watch = async {
            loop {
                let changed = functions.changed.notified();
                if let Some(turn) = self.look(target, &mut starts).await? {
                    return Ok(turn);
                }
                drop(tokio::time::timeout(FUNCTION_LOOK, changed).await);
            }
        };
        tokio::select! {
            biased;
            turn = watch => turn,
            never = self.grow(target, || Arc::strong_count(&line)) => match never {},
        }
    }

    fn route(&self, state: &State, task: &TaskRow) -> Option<Route> {
        if task
            .instance_key()
            .and_then(|key| state.instance(key))
            .is_some_and(|instance| drydock_kit::managed::is_simulated(instance))
        {
            return (task.is_running() && pool::is_connected(state, task)).then_some(Route::Simulated);
        }
        self.host.services().functions.agents.of(task, self.host.is_closed()).map(Route::Agent)
    }

    /// Takes the oldest idle environment, so that the newest are the first to stop when the load falls.
    fn take(&self, state: &State, tasks: &[Arc<TaskRow>]) -> Option<Environment<'a>> {
        let functions = &self.host.services().functions;
        let mut busy = locked(&functions.lines.busy);
        let mut idle = tasks.iter().filter(|task| !is_busy(&busy, task.key));
        let (task, route) = idle.find_map(|task| Some((task.key, self.route(state, task)?)))?;
        busy.insert(task, None);
        let busy = tasks.iter().filter(|task| is_busy(&busy, task.key)).count();
        Some(Environment { functions, task, route, has_refused: false, busy })
    }

    /// `None` if the invocation should wait on.
    async fn look(&self, target: &Target, starts: &mut Starts) -> Result<Option<Turn<'a>>, ApiError> {
        let (state, scope, waited) = (&self.host.view().now().state, self.scope, self.arrived.elapsed());
        let tasks = target.environments(state, scope);
        if let Some(environment) = self.take(state, &tasks) {
            starts.pending.remove(&environment.task);
            return Ok(Some(Turn::Ready(environment)));
        }
        if !target.is_current(state, scope) {
            return Ok(Some(Turn::Outdated));
        }
        let (ready, starting): (Vec<_>, Vec<_>) = tasks.iter().partition(|task| self.route(state, task).is_some());
        // Other controllers use the reserved concurrency. One refusal may also come from an environment that has just exited.
        if target.reserved_concurrency().is_some_and(|reserved| ready.len() >= reserved && self.refusals > reserved) {
            return Err(throttled());
        }
        starts.pending.extend(starting.iter().filter(|task| task.is_pending()).map(|task| task.key));
        let ended = starts.pending.extract_if(.., |key| !starting.iter().any(|task| task.key == *key));
        if let Some(why) = ended.filter_map(|key| pool::failure(state.task(key)?)).last().filter(|_| ready.is_empty()) {
            starts.failure = Some((Instant::now(), why));
        }
        if let Some((_, why)) = starts.failure.as_ref().filter(|(at, _)| *at >= self.arrived) {
            return Ok(Some(Turn::Failed(why.clone())));
        }
        let is_cold = ready.is_empty() && !starting.is_empty();
        if is_cold && waited >= Duration::from_secs(START_SECONDS_MAX.into()) {
            let stuck = starting.iter().filter(|task| task.is_running()).map(|task| task.key.id.to_be_bytes().into());
            self.demand(FunctionDemand { stuck: stuck.collect(), ..target.demand(0) }).await;
            return Ok(Some(Turn::Failed(format!("No environment started within {START_SECONDS_MAX} seconds."))));
        }
        if tasks.is_empty() && !target.demand(1).has_host(state, scope) {
            return Ok(Some(Turn::Failed(NO_HOST.to_owned())));
        }
        match self.host.leadership().leader {
            _ if is_cold || waited < FUNCTION_WAIT_MAX => Ok(None),
            None => Err(ApiError::Unavailable("no controller leads, so no environment can start; retry".to_owned())),
            Some(_) => Err(throttled()),
        }
    }

    /// Keeps asking for one environment for each call that runs or waits.
    async fn grow(&self, target: &Target, waiting: impl Fn() -> usize) -> Infallible {
        loop {
            let tasks = target.environments(&self.host.view().now().state, self.scope);
            let demand = {
                let all = locked(&self.host.services().functions.lines.busy);
                let running = tasks.iter().filter(|task| is_busy(&all, task.key)).count();
                let busy = all.keys().filter(|task| is_busy(&all, **task)).map(|task| task.id.to_be_bytes().into());
                let is_urgent = self.arrived.elapsed() >= FUNCTION_URGENT;
                FunctionDemand { busy: busy.collect(), is_urgent, ..target.demand(running + waiting()) }
            };
            self.demand(demand).await;
            tokio::time::sleep(FUNCTION_LOOK).await;
        }
    }

    /// Asks the leader, unless the demand would change nothing.
    async fn demand(&self, demand: FunctionDemand) {
        let host = self.host;
        if demand.call(&host.view().now().state, self.scope, host.clock().now_ms()).is_some() {
            let caller = Caller::named(self.scope.clone(), "functions".to_owned());
            if let Err(error) = host.tell_leader(&caller, GROW, demand.encode_to_vec()).await {
                tracing::debug!(%error, function = demand.name, "no environment was started");
            }
            host.catch_up().await;
            host.services().functions.changed.notify_waiters();
        }
    }

    /// Sends a call to an environment. `None` if the environment refused, so that the function hasn't seen the event.
    ///
    /// # Errors
    /// The environment was lost.
    pub(super) async fn run(
        &mut self,
        mut environment: Environment<'_>,
        target: &Target,
        call: FunctionCall,
    ) -> Result<Option<FunctionResult>, ApiError> {
        self.concurrent = environment.busy;
        let result = match &environment.route {
            Route::Agent(agent) => {
                agent.call(FunctionCall { task_id: format!("{:032x}", environment.task.id), ..call }).await
            }
            Route::Simulated => {
                let delay = target.function.tags.get(SIMULATED_DELAY).and_then(|millis| millis.parse().ok());
                let timeout = Duration::from_secs(target.configuration.timeout().unsigned_abs().into());
                let duration = Duration::from_millis(delay.unwrap_or_default()).min(timeout);
                tokio::time::sleep(duration).await;
                let duration_ms = u32::try_from(duration.as_millis()).unwrap_or(u32::MAX).max(1);
                FunctionResult {
                    duration_ms,
                    billed_ms: duration_ms,
                    outcome: FunctionOutcome::Succeeded.into(),
                    payload: call.payload,
                    ..FunctionResult::default()
                }
            }
        };
        match result.outcome() {
            FunctionOutcome::Refused => {
                (environment.has_refused, self.refusals) = (true, self.refusals + 1);
                Ok(None)
            }
            FunctionOutcome::Unspecified => Err(ApiError::Unknown(
                "The function's execution environment was lost during the invocation. The function may have run."
                    .to_owned(),
            )),
            FunctionOutcome::Succeeded | FunctionOutcome::Failed => Ok(Some(result)),
        }
    }
}

/// On the leader, takes the next step towards a demand.
pub(super) async fn grow_function(
    host: &dyn Host,
    caller: &Caller,
    mut demand: FunctionDemand,
) -> Result<(), ApiError> {
    let version = host.view().now();
    demand.choose_image(&version.state, &caller.scope, &host.settings().managed_images);
    let Some(call) = demand.call(&version.state, &caller.scope, host.clock().now_ms()) else { return Ok(()) };
    host.propose(caller.clone(), Command::Call(call)).await.map(drop)
}
