//! Runs the timers of documents: a call that is due takes the same path as a client's write, and enters the log with its document.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use drydock_leader::limits::TIMER_PAUSE_MS;
use drydock_leader::timers::{Due, Timers, Turn};
use drydock_model::error::AwsError;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::Command;
use drydock_state::timer::{Next, Refusal};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::limits::TIMER_LOG_CALLS_MAX;
use crate::propose::Stamp;

/// Runs until the leader's scope drops it.
pub(super) async fn run(core: Arc<Core>, term: u64) {
    let (mut timers, mut applied) = (Timers::default(), core.view.subscribe());
    let (mut log_calls, mut calling, slots) =
        (JoinSet::new(), BTreeSet::new(), Arc::new(Semaphore::new(TIMER_LOG_CALLS_MAX)));
    loop {
        while let Some(Ok(key)) = log_calls.try_join_next() {
            calling.remove(&key);
        }
        applied.mark_unchanged();
        let now = core.clock.now_ms();
        let turn = timers.next(&core.view.now().state, now, Some(&*core.cloudwatch.read()));
        match turn {
            // Log events go to an agent, and a slow agent must not hold up the other timers.
            Turn::Call(due) if matches!(&due.action, Next::Call { operation, .. } if operation == "PutLogEvents") => {
                if calling.insert(due.key.clone()) {
                    let (core, slot) = (Arc::clone(&core), Arc::clone(&slots).acquire_owned());
                    log_calls.spawn(async move {
                        let _slot = slot.await;
                        drop(call(&core, term, &due).await);
                        due.key
                    });
                }
            }
            Turn::Call(due) => {
                if let Err(error) = call(&core, term, &due).await {
                    tracing::debug!(%error, "a timer's call will be repeated");
                }
            }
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
    let (caller, stamp) = (Caller::root((*due.scope).clone()), core.stamp(term));
    let command: Result<Command, Refusal> = match decide(core, due, &caller, &stamp).await {
        Ok(command) => Ok(command),
        Err(ApiError::Aws(error)) => Err(error.into()),
        Err(error) => return Err(error),
    };
    if let Err(refusal) = &command {
        tracing::debug!(?refusal, "a timer's call was refused");
    }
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

async fn decide(core: &Arc<Core>, due: &Due, caller: &Caller, stamp: &Stamp) -> Result<Command, ApiError> {
    let request = match &due.action {
        Next::Write(call) => return Ok(Command::Call(call.clone())),
        Next::Call { service, operation, request } => {
            let request = core.resolved(&due.key.kind, &caller.scope, service, request)?;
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
