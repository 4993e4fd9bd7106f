//! Runs the timers of documents: a call that is due takes the same path as a client's write, and enters the log with its document.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use drydock_kit::functions::{FunctionReply, Invocation};
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_leader::limits::TIMER_PAUSE_MS;
use drydock_leader::timers::{Due, Timers, Turn};
use drydock_model::error::AwsError;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::timer::{Next, Refusal};
use drydock_state::{Command, DocumentKey};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::limits::{TIMER_INVOCATIONS_MAX, TIMER_INVOCATIONS_PER_FUNCTION_MAX, TIMER_LOG_CALLS_MAX};
use crate::propose::Stamp;

/// The calls that can take long, and therefore run beside the other timers.
struct SlowCalls {
    running: JoinSet<DocumentKey>,
    documents: BTreeSet<DocumentKey>,
    /// The slots for each function, and for log events under an empty name.
    slots: BTreeMap<String, Arc<Semaphore>>,
    all_slots: Arc<Semaphore>,
}

/// The name of the slots that a slow call needs, and their number. `None` for any other call.
fn slots_of(due: &Due) -> Option<(String, usize)> {
    let Next::Call { service, operation, request } = &due.action else { return None };
    match Invocation::of(service, operation, request) {
        Some(call) if !call.is_event => Some((call.function, TIMER_INVOCATIONS_PER_FUNCTION_MAX)),
        // Log events go to an agent, which may be slow.
        _ => (operation == "PutLogEvents").then(|| (String::new(), TIMER_LOG_CALLS_MAX)),
    }
}

impl SlowCalls {
    fn forget_finished(&mut self) {
        while let Some(Ok(key)) = self.running.try_join_next() {
            self.documents.remove(&key);
            self.slots.retain(|_, slots| Arc::strong_count(slots) > 1);
        }
    }

    fn start(&mut self, core: &Arc<Core>, term: u64, due: Due, (name, count): (String, usize)) {
        if !self.documents.insert(due.key.clone()) {
            return;
        }
        let own = Arc::clone(self.slots.entry(name).or_insert_with(|| Arc::new(Semaphore::new(count))));
        let (core, all) = (Arc::clone(core), Arc::clone(&self.all_slots));
        self.running.spawn(async move {
            let _slots = (own.acquire().await, all.acquire().await);
            if due.is_current(&core.view.now().state) {
                drop(Box::pin(call(&core, term, &due)).await);
            }
            due.key
        });
    }
}

/// Runs until the leader's scope drops it.
pub(super) async fn run(core: Arc<Core>, term: u64) {
    let (mut timers, mut applied) = (Timers::default(), core.view.subscribe());
    let all_slots = Arc::new(Semaphore::new(TIMER_INVOCATIONS_MAX));
    let mut slow = SlowCalls { running: JoinSet::new(), documents: BTreeSet::new(), slots: BTreeMap::new(), all_slots };
    loop {
        slow.forget_finished();
        applied.mark_unchanged();
        let now = core.clock.now_ms();
        let turn = timers.next(&core.view.now().state, now, Some(&*core.cloudwatch.read()));
        match turn {
            Turn::Call(due) => match slots_of(&due) {
                Some(slots) => slow.start(&core, term, due, slots),
                None => {
                    if let Err(error) = call(&core, term, &due).await {
                        tracing::debug!(%error, "a timer's call will be repeated");
                    }
                }
            },
            Turn::Again => tokio::task::yield_now().await,
            Turn::Until(at) => {
                let wait = at.map_or(Duration::MAX, |at| Duration::from_millis(at.saturating_sub(now)));
                let changed = async {
                    // The view lives as long as the core.
                    drop(applied.changed().await);
                    tokio::time::sleep(Duration::from_millis(TIMER_PAUSE_MS)).await;
                };
                drop(tokio::time::timeout(wait, changed).await);
            }
        }
    }
}

async fn call(core: &Arc<Core>, term: u64, due: &Due) -> Result<(), ApiError> {
    let (caller, mut stamp) = (Caller::root((*due.scope).clone()), core.stamp(term));
    let command: Result<Command, Refusal> = match decide(core, due, &caller, &stamp).await {
        Ok(command) => Ok(command),
        Err(ApiError::Aws(error)) => Err(error.into()),
        Err(error) => return Err(error),
    };
    if let Err(refusal) = &command {
        tracing::debug!(?refusal, "a timer's call was refused");
    }
    // A function may have run for minutes.
    stamp.now_ms = core.stamp(term).now_ms;
    let propose = async |command| {
        let Some(command) = due.command(&core.view.now().state, command) else { return Ok(()) };
        core.propose_for(stamp.clone(), caller.clone(), command).await.map(drop)
    };
    match propose(command).await {
        // The request is too large for an entry.
        Err(ApiError::Aws(error)) => propose(Err(error.into())).await,
        proposed => proposed,
    }
}

/// Runs a function, and returns the command that carries its reply.
async fn invoke(core: &Core, call: Invocation, caller: &Caller) -> Result<Command, ApiError> {
    let request = InvocationRequest {
        function_name: Some(call.function),
        payload: Some(call.payload.into()),
        request_id: Some(call.request_id),
        trace_header: Some(call.trace_header),
        ..InvocationRequest::default()
    };
    let response = core.invoke(request, &caller.scope).await.map_err(|error| match error {
        ApiError::Aws(error) => error,
        other => drydock_kit::refused("ServiceException", other.to_string()),
    })?;
    let reply = FunctionReply {
        is_error: response.function_error.is_some(),
        payload: response.payload.unwrap_or_default(),
        version: response.executed_version.unwrap_or_default(),
    };
    Ok(Command::Call(reply.into_call()))
}

async fn decide(core: &Arc<Core>, due: &Due, caller: &Caller, stamp: &Stamp) -> Result<Command, ApiError> {
    let request = match &due.action {
        Next::Write(call) => return Ok(Command::Call(call.clone())),
        Next::Call { service, operation, request } => {
            let request = core.resolved(&due.key.kind, &caller.scope, service, request)?;
            let request = match Invocation::of(service, operation, &request) {
                Some(call) if call.is_event => Cow::Owned(call.as_event()),
                Some(call) => return Box::pin(invoke(core, call, caller)).await,
                None => request,
            };
            Some(Request::by_name(&ALL, service, operation, &request)?)
        }
        Next::Idle | Next::At(_) => None,
    };
    let mut request = request
        .filter(Request::is_write)
        .ok_or_else(|| AwsError::client("A timer can only call a write operation."))?;
    crate::write::check(&request, &caller.scope)?;
    if let Request::Logs(request) = &request
        && let Some(result) = core.log_events(request, caller).await
    {
        return match result {
            // The entry has nothing to do but tell the document.
            Ok(_) => Ok(Command::Reap(Vec::new())),
            Err(error @ ApiError::Aws(_)) => Err(error),
            Err(error) => Err(drydock_kit::refused("ServiceUnavailableException", error.to_string()).into()),
        };
    }
    core.store_code(&mut request, caller).await?;
    let request = core.prepared(&request, caller, stamp.term).await?;
    core.decide(&request, caller, stamp.seed).await
}
