//! Runs the timers of documents: a call that is due takes the same path as a client's write, and enters the log with its document.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use drydock_kit::Call;
use drydock_kit::authorization::Permission;
use drydock_leader::limits::TIMER_PAUSE_MS;
use drydock_leader::timers::{Due, Timers, Turn};
use drydock_requests::entrance;
use drydock_service_io::host::answers::unexpected;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::{Hooks, Lane, restrictions};
use drydock_services::ALL;
use drydock_state::command::SCHEMA;
use drydock_state::containment::internal_failure;
use drydock_state::timer::{Next, Refusal};
use drydock_state::{Command, DocumentKey, Outcome};
use futures_util::FutureExt as _;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::core::Core;
use crate::limits::TIMER_INVOCATIONS_MAX;
use crate::membership::upgrade;

/// The leader or the entry has panicked during a call.
struct Panicked;

/// The calls that can take long, and therefore run beside the other timers.
struct SlowCalls {
    running: JoinSet<(DocumentKey, Result<(), Panicked>)>,
    documents: BTreeSet<DocumentKey>,
    /// The slots of each lane.
    slots: BTreeMap<String, Arc<Semaphore>>,
    all_slots: Arc<Semaphore>,
}

/// The service whose document makes the call.
fn owner_of<'a>(core: &'a Core, due: &Due) -> &'a dyn Hooks {
    core.services.of_package(due.key.kind.split(':').next().unwrap_or_default())
}

fn lane_of(core: &Core, due: &Due) -> Option<Lane> {
    let Next::Call { service, operation, request } = &due.action else { return None };
    let relay_lane = owner_of(core, due).relay_lane(&core.view.now().state, due);
    relay_lane.or_else(|| core.services.of_package(service).lane(operation, request))
}

impl SlowCalls {
    /// Returns the documents whose calls have panicked.
    fn forget_finished(&mut self) -> Vec<DocumentKey> {
        let mut panicked = Vec::new();
        while let Some(Ok((key, result))) = self.running.try_join_next() {
            self.documents.remove(&key);
            self.slots.retain(|_, slots| Arc::strong_count(slots) > 1);
            panicked.extend(result.is_err().then_some(key));
        }
        panicked
    }

    fn start(&mut self, core: Arc<Core>, term: u64, due: Box<Due>, lane: Lane) {
        if !self.documents.insert(due.key.clone()) {
            return;
        }
        let own_slots = Arc::clone(self.slots.entry(lane.name).or_insert_with(|| Arc::new(Semaphore::new(lane.width))));
        let all_slots = Arc::clone(&self.all_slots);
        self.running.spawn(async move {
            let _slots = (own_slots.acquire().await, all_slots.acquire().await);
            let is_current = due.is_current(&core.view.now().state);
            let result = if is_current { attempt(&core, term, &due).await } else { Ok(()) };
            (due.key, result)
        });
    }
}

/// Runs until the leader's scope drops it.
pub(super) async fn run(core: Arc<Core>, term: u64) {
    let (mut timers, mut applied) = (Timers::default(), core.view.subscribe());
    let all_slots = Arc::new(Semaphore::new(TIMER_INVOCATIONS_MAX));
    let mut slow = SlowCalls { running: JoinSet::new(), documents: BTreeSet::new(), slots: BTreeMap::new(), all_slots };
    loop {
        applied.mark_unchanged();
        let now = core.clock.now_ms();
        slow.forget_finished().iter().for_each(|key| timers.park(key, now));
        let turn = timers.next(&core.view.now().state, now, Some(&*core.services.cloudwatch.read()));
        core.metrics.incidents.set_parked(timers.parked());
        match turn {
            Turn::Call(due) => match lane_of(&core, &due) {
                Some(lane) => slow.start(Arc::clone(&core), term, due, lane),
                None => attempt(&core, term, &due).await.unwrap_or_else(|Panicked| timers.park(&due.key, now)),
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

async fn attempt(core: &Core, term: u64, due: &Due) -> Result<(), Panicked> {
    match AssertUnwindSafe(Box::pin(call(core, term, due))).catch_unwind().await.map_err(|_| Panicked)? {
        Ok(Some(Outcome::Refused(error))) if error == internal_failure() => return Err(Panicked),
        Ok(_) => {}
        Err(error) => tracing::debug!(%error, "a timer's call will be repeated"),
    }
    Ok(())
}

/// Returns the outcome of the entry, if the log's schema can carry one.
async fn call(core: &Core, term: u64, due: &Due) -> Result<Option<Outcome>, ApiError> {
    let scope = (*due.scope).clone();
    let mut caller = match &due.actor {
        Some(actor) => Caller::acting_for(scope, actor.clone()),
        None => Caller::root(scope),
    };
    let mut stamp = core.stamp(term);
    let mut records = Vec::new();
    let command: Result<Command, Refusal> = match decide(core, due, &mut caller, stamp.seed, &mut records).await {
        Ok(command) => Ok(command),
        Err(ApiError::Aws(error)) => Err(error.into()),
        Err(error) => return Err(error),
    };
    if let Err(refusal) = &command {
        tracing::debug!(?refusal, "a timer's call was refused");
    }
    // A function may have run for minutes.
    stamp.now_ms = core.stamp(term).now_ms;
    // The entry's outcome doesn't say whether the call was refused, so the rare call that leaves a record is tried on a copy first.
    if !records.is_empty()
        && !command
            .as_ref()
            .is_ok_and(|command| upgrade::refusal(&core.view.now(), &stamp, &caller, command, SCHEMA).is_none())
    {
        records.clear();
    }
    let propose = async |command| {
        core.propose_for(stamp.clone(), caller.clone(), due.command(command))
            .await
            .map(|proposed| Some(proposed.outcome))
    };
    let outcome = match propose(command).await {
        // The request is too large for an entry.
        Err(ApiError::Aws(error)) => propose(Err(error.into())).await,
        proposed => proposed,
    }?;
    if matches!(outcome, Some(Outcome::Done)) {
        restrictions::record(core, &due.scope, records).await;
    }
    Ok(outcome)
}

/// `records` gets the writes that must follow the call if it succeeds.
async fn decide(
    core: &Core,
    due: &Due,
    caller: &mut Caller,
    seed: u128,
    records: &mut Vec<Call>,
) -> Result<Command, ApiError> {
    let actor = due.actor.as_ref();
    if let Some(actor) = actor
        && let Some((action, resource)) = &actor.permission
    {
        core.authorize(caller, &Permission::on(action, resource))?;
        if let Some(message) =
            core.services.like_aws.denial(&core.view.now().state, &caller.scope, &actor.source, resource)
        {
            return Err(drydock_access::denied(message).into());
        }
    }
    let (package, operation, fields) = match &due.action {
        Next::Write(call) => return Ok(Command::Call(call.clone())),
        Next::Call { service, operation, request } => (service, operation, request),
        Next::Idle | Next::At(_) => return Err(unexpected("a timer without a call")),
    };
    let owner = owner_of(core, due);
    let resolved = owner.resolve_call(core, due, caller)?;
    let fields = resolved.as_ref().unwrap_or(fields);
    let is_relayed = owner.relay_lane(&core.view.now().state, due).is_some();
    let mut request = if is_relayed {
        let document = fields.to_string();
        entrance::read(&ALL, entrance::Audience::Aws, package, operation, document.as_bytes())
            .map_err(drydock_kit::AwsError::from)?
    } else {
        entrance::read_call(&ALL, actor, package, operation, fields)?
    };
    if actor.is_some() {
        // A refusal is recorded at once, so the entry that reports it must not name the action again.
        core.authorize_request(caller, &request).inspect_err(|_| caller.origin.action.clear())?;
    }
    if is_relayed {
        return owner.relay(core, request, caller).await;
    }
    drydock_requests::path::check(&request, &caller.scope)?;
    *records = restrictions::judge(core, &caller.scope, &request, restrictions::Sender::of(actor))?;
    let hooks = core.services.of(&request);
    if let Some(command) = hooks.serve_timer(core, &mut request, caller).await? {
        return Ok(command);
    }
    let prepared = hooks.prepare(core, &request, caller).await?;
    core.decide(prepared.as_ref().unwrap_or(&request), caller, seed).await
}
