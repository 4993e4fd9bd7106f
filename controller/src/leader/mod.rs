//! What only the leader does, as one object: it is made when this controller leads and everything before its election is
//! applied, owns all tasks of the leader, and ends and awaits them all when it goes.

mod drains;
pub(crate) mod evidence;
mod functions;
pub(crate) mod log_queries;
pub(crate) mod logs;
mod parts;
mod projects;
pub(crate) mod reports;
mod samplers;
pub(crate) mod sessions;
mod timers;
mod usages;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use drydock_consensus::Role;
use drydock_leader::checkpoints::Checkpoints;
use drydock_leader::opening::{self, Given, Opening, Quotas};
use drydock_leader::reconciler::Reconciler;
use drydock_leader::{Fate, Moment, Proposal, Sight};
use drydock_model::managed::Engines;
use drydock_service_io::host::answers::Proposed;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::leadership::Leadership;
use evidence::Observers;
use functions::Functions;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use log_queries::LogQueries;
use logs::LogBroker;
use parts::{Liveness, Merging, PartContext, Reconciling};
use reports::SharedReports;
use samplers::Samplers;
use sessions::registry::Sessions;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use usages::Meters;

use crate::core::Core;
use crate::limits::PANIC_PAUSE;
use crate::replica::machine::Dirty;
use crate::requests::propose::Stamp;

/// What the leader's parts share, for as long as it leads one term.
#[derive(Debug)]
pub(crate) struct Leader {
    /// The term.
    pub(crate) term: u64,
    /// Cancelled when the scope ends.
    pub(crate) cancel: CancellationToken,
    /// All tasks of the scope: they end with it.
    pub(crate) tasks: TaskTracker,
    pub(crate) sessions: Sessions,
    pub(crate) reports: SharedReports,
    pub(crate) logs: LogBroker,
    pub(crate) log_queries: LogQueries,
    pub(crate) usages: Meters,
    pub(crate) samplers: Samplers,
    observers: Observers,
    functions: Functions,
    /// Cancelled when a task of the scope has panicked.
    broken: CancellationToken,
    /// Moments are counted from here.
    since: Instant,
}

impl Leader {
    /// Now, for waits.
    pub(crate) fn now(&self) -> Moment {
        u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Ends at a moment; with `None`, never.
    pub(crate) async fn wait_until(&self, at: Option<Moment>) {
        match at {
            Some(at) => tokio::time::sleep_until(self.since + Duration::from_millis(at)).await,
            None => std::future::pending().await,
        }
    }

    /// Shows a part the newest version of the state.
    fn look<T>(&self, core: &Core, look: impl FnOnce(&Sight<'_>) -> T) -> T {
        let stamp = core.stamp(self.term);
        let version = core.view.now();
        let (state, index, now) = (&version.state, version.index, self.now());
        look(&Sight { state, index, now, now_ms: stamp.now_ms, seed: stamp.seed })
    }

    /// Proposes what a part wants and waits for what comes of it.
    async fn propose(&self, core: &Core, proposal: Proposal) -> Fate {
        let stamp = Stamp { term: self.term, now_ms: proposal.now_ms, seed: proposal.seed };
        fate_of(core.propose(stamp, proposal.caller, proposal.command).await)
    }

    /// Runs a task that is dropped at its next await when the scope ends. If it panics, the leader steps down.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let cancel = self.cancel.clone();
        let broken = self.broken.clone();
        self.tasks.spawn(async move {
            tokio::select! {
                () = cancel.cancelled() => {}
                result = AssertUnwindSafe(task).catch_unwind() => if result.is_err() { broken.cancel() },
            }
        });
    }

    /// Runs a task that sees to its own end: it watches [`Leader::cancel`].
    pub(crate) fn spawn_watching(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }
}

/// The scope: owned by [`follow`] alone.
struct Scope {
    leader: Arc<Leader>,
}

impl Scope {
    fn begin(core: &Arc<Core>, term: u64) -> Self {
        // Keys of the time before are of no use: the reconciler begins with all of them.
        drop(core.dirty.take());
        core.forget_what_is_new();
        let version = core.view.now();
        let leader = Arc::new(Leader {
            term,
            cancel: CancellationToken::new(),
            tasks: TaskTracker::new(),
            sessions: Sessions::new(&version.state, 0),
            reports: SharedReports::default(),
            logs: LogBroker::default(),
            log_queries: LogQueries::default(),
            usages: Meters::default(),
            samplers: Samplers::default(),
            observers: Observers::default(),
            functions: Functions::default(),
            broken: CancellationToken::new(),
            since: Instant::now(),
        });
        tracing::info!(term, "this controller leads");
        core.clock.lead(version.state.now());
        let settings = &core.settings;
        let given = Given {
            healthy_after_ms: settings.healthy_after_ms,
            fast: settings.fast,
            end_drains_early: settings.end_drains_early,
            aws_endpoint_in_tasks: Some(settings.gives_aws_endpoint(&version.state)),
            enforce_egress_rules: settings.enforce_egress_rules.or((version.state.epoch() == 0).then_some(true)),
            managed_engines: settings.managed_engines.or((version.state.epoch() == 0).then_some(Engines::Auto)),
            like_aws: settings.like_aws,
            skip_unsupported: settings.skip_unsupported,
            skips_delays: settings.skip_delays,
            instance_lost_after_ms: settings.instance_lost_after_ms,
            quotas: Quotas {
                clusters: settings.clusters,
                instances_a_cluster: settings.instances_a_cluster,
                fargate_vcpus: settings.fargate_vcpus,
            },
        };
        begin(core, &leader, Opening::new(&version.state, given));
        let reconciler = Reconciler::new(&version.state);
        begin(core, &leader, Reconciling { reconciler, changed: Dirty::default() });
        begin(core, &leader, Liveness);
        begin(core, &leader, Merging);
        begin(core, &leader, Checkpoints::new(leader.now()));
        leader.spawn(drains::watch(Arc::clone(core), term));
        leader.spawn(projects::watch(Arc::clone(core)));
        let lacks_defaults = version.state.epoch() > 0 && opening::predates_defaults(version.state.settings());
        leader.spawn(follow_new_settings(Arc::clone(core), Arc::clone(&leader), given, lacks_defaults));
        leader.spawn(timers::run(Arc::clone(core), term));
        leader.spawn(lead_services(Arc::clone(core)));
        leader.spawn(crate::blobs::audit::promote_learners(Arc::clone(core)));
        functions::ask_open(core, &leader, &version.state);
        core.leader.store(Some(Arc::clone(&leader)));
        Self { leader }
    }

    async fn end(self, core: &Core) {
        core.leader.store(None);
        self.leader.cancel.cancel();
        self.leader.logs.close();
        self.leader.tasks.close();
        self.leader.tasks.wait().await;
        core.metrics.incidents.set_parked(&Default::default());
        tracing::info!(term = self.leader.term, "this controller no longer leads");
    }
}

/// A service's loop starts again by itself after a panic, because the next leader would meet the same panic and ECS would have none.
async fn lead_services(core: Arc<Core>) {
    let host = core.host();
    join_all(
        core.services
            .all()
            .map(|hooks| core.metrics.incidents.keep_running(hooks.packages(), move || hooks.lead(host))),
    )
    .await;
}

/// The end of an upgrade brings the settings that the previous release wouldn't keep, and today's defaults to a cluster that predates them.
async fn follow_new_settings(core: Arc<Core>, leader: Arc<Leader>, mut given: Given, lacks_defaults: bool) {
    if !core.can_go_back() && !lacks_defaults {
        return;
    }
    // The sender lives as long as the core.
    drop(core.view.subscribe().wait_for(|_| !core.can_go_back()).await);
    if lacks_defaults {
        given.aws_endpoint_in_tasks = core.settings.aws_endpoint_in_tasks.or(Some(true));
        given.enforce_egress_rules = given.enforce_egress_rules.or(Some(true));
        given.managed_engines = given.managed_engines.or(Some(Engines::Auto));
    }
    begin(&core, &leader, Opening::new(&core.view.now().state, given));
}

/// Runs a part as a task of the scope.
fn begin<P>(core: &Arc<Core>, leader: &Arc<Leader>, part: P)
where
    PartContext<P>: parts::Part + Send + 'static,
{
    let ours = PartContext { core: Arc::clone(core), leader: Arc::clone(leader), part };
    leader.spawn(parts::run(Arc::clone(core), Arc::clone(leader), ours));
}

/// What came of a proposal, as the leader's parts see it.
fn fate_of(proposed: Result<Proposed, ApiError>) -> Fate {
    match proposed {
        Ok(Proposed { index, outcome }) => Fate::Applied { index, outcome },
        Err(ApiError::Unavailable(why)) => Fate::Unavailable(why),
        Err(ApiError::Overloaded(why)) => Fate::Overloaded(why),
        Err(ApiError::Unknown(why)) => Fate::Unknown(why),
        Err(error @ (ApiError::Aws(_) | ApiError::Refused { .. } | ApiError::Relayed { .. })) => {
            Fate::Rejected(error.to_string())
        }
    }
}

/// Makes and ends the leader's scope as consensus says, until `stop`. Ends the last one before it returns.
pub(crate) async fn follow(core: Arc<Core>, stop: CancellationToken) {
    let mut leaderships = core.leaderships.subscribe();
    let mut scope: Option<Scope> = None;
    loop {
        let now = *leaderships.borrow_and_update();
        let leads = term_led(now);
        if scope.as_ref().map(|scope| scope.leader.term) != leads {
            if let Some(ended) = scope.take() {
                ended.end(&core).await;
            }
            if let Some(term) = leads {
                let is_migrated = tokio::select! {
                    () = stop.cancelled() => break,
                    is_migrated = core.migrate(term) => is_migrated,
                };
                if !is_migrated {
                    continue;
                }
                scope = Some(Scope::begin(&core, term));
            }
        }
        let broken = scope.as_ref().map_or_else(CancellationToken::new, |scope| scope.leader.broken.clone());
        tokio::select! {
            () = stop.cancelled() => break,
            () = broken.cancelled() => step_down(&core, scope.take()).await,
            changed = leaderships.changed() => if changed.is_err() { break },
        }
    }
    if let Some(scope) = scope {
        scope.end(&core).await;
    }
}

/// Gives up a scope that has lost one of its tasks. A controller without a successor begins a new scope after the pause.
async fn step_down(core: &Core, scope: Option<Scope>) {
    core.metrics.incidents.note_panic("the leader's work");
    if let Some(scope) = scope {
        scope.end(core).await;
    }
    core.handle.transfer(None, drop);
    tokio::time::sleep(PANIC_PAUSE).await;
}

fn term_led(now: Leadership) -> Option<u64> {
    (now.role == Role::Leader).then_some(now.term)
}
