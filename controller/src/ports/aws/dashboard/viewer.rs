//! Renders one page of the dashboard, again and again: from this controller's replica, and from what only others know, which is
//! logs, the other controllers, what machines use and where listeners answer. None of them can hold a page up for long.

use std::sync::Arc;
use std::time::{Duration, Instant};

use drydock_automation::metrics::Name;
use drydock_dashboard::logs::{LogRequest, Reading};
use drydock_dashboard::{
    Address, Beside, Explains, Page, PageContext, Periods, Refusal, Screen, View, empty_screens, gather,
};
use drydock_kit::{Millis, Query};
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::agent::{Usages, UsagesWanted};
use drydock_proto::control::{
    ExplainServiceRequest, ExplainServiceResponse, ExplainTaskRequest, ExplainTaskResponse, Finding, LocalActivities,
};
use drydock_service_io::host::caller::Rights;
use futures_util::{StreamExt as _, stream};
use tonic::Status;

use super::inventory::VisibleInventory;
use crate::control::activity;
use crate::control::explain::Explainer;
use crate::control::findings::{Examination, Reader};
use crate::core::Core;
use crate::limits::{DASHBOARD_LOG_COST, DASHBOARD_LOG_MAX, DASHBOARD_LOG_READS_MAX};
use crate::ports::grpc::{edges, logs};

/// An open page looks for new tabs this often. It takes a look at all resources.
const TABS_PAUSE: Duration = Duration::from_secs(5);

/// Somebody who looks at a page.
pub(super) struct Viewer {
    core: Arc<Core>,
    address: Address,
    rights: Rights,
    beside: Beside,
    /// Only the first rendering is for somebody who has just asked.
    reader: Reader,
    /// When the empty screens were last looked for.
    tabs_read_at: Option<Instant>,
}

/// One rendering.
pub(super) struct Look {
    pub(super) page: Page,
    /// About the processor time that it took.
    pub(super) cost: Duration,
}

impl Explains for Explainer<'_> {
    fn of_service(&self, scope: &Scope, cluster: &str, service: &str) -> Result<ExplainServiceResponse, AwsError> {
        self.within(scope).service(&ExplainServiceRequest {
            cluster: cluster.to_owned(),
            service: service.to_owned(),
            skip_check: false,
        })
    }

    fn of_task(&self, scope: &Scope, cluster: &str, task: &str) -> Result<ExplainTaskResponse, AwsError> {
        self.within(scope).task(&ExplainTaskRequest { cluster: cluster.to_owned(), task: task.to_owned() })
    }

    fn findings(&self) -> &[Finding] {
        self.examination.map_or(&[], |examination| &examination.findings)
    }

    fn metric(
        &self,
        scope: &Scope,
        [namespace, metric, statistic]: [&str; 3],
        dimensions: &[(&str, String)],
        periods: Periods,
    ) -> Vec<Option<f64>> {
        let dimensions = dimensions.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let (query, name) =
            (Query::at(self.state, scope, self.now), Name { namespace, metric, dimensions, ..Name::default() });
        self.cloudwatch
            .map(|metrics| metrics.read().periods(&query, &name, statistic, periods.count, periods.minutes))
            .unwrap_or_default()
    }

    fn scaling(&self, scope: &Scope, resource_id: &str) -> Vec<(Millis, String)> {
        drydock_automation::scaling_times(&Query::new(self.state, scope), resource_id)
    }
}

/// The region and account of a page.
pub(super) fn scope_of(core: &Core, address: &Address) -> Scope {
    let region = if address.region.is_empty() { &core.scope.region } else { &address.region };
    Scope { region: region.clone(), account: core.scope.account.clone() }
}

/// Looks at the newest version of the state.
pub(super) fn seen<T>(
    core: &Core,
    scope: &Scope,
    rights: &Rights,
    examination: Option<&Examination>,
    look: impl FnOnce(&PageContext<'_>) -> Result<T, Refusal>,
) -> Result<T, Refusal> {
    core.takes_part().map_err(|error| super::refusal(&error))?;
    let version = core.view.now();
    let now = core.clock.now_ms().max(version.state.now());
    look(&PageContext {
        state: &version.state,
        scope,
        now,
        inventory: &VisibleInventory { host: core, state: &version.state, rights },
        explains: &Explainer::new(&version, scope, now, &core.services.cloudwatch).with(examination),
    })
}

impl Viewer {
    pub(super) fn new(core: Arc<Core>, address: Address, rights: Rights) -> Self {
        Self { core, address, rights, beside: Beside::default(), reader: Reader::Person, tabs_read_at: None }
    }

    /// The page as it is now.
    pub(super) async fn look(&mut self) -> Look {
        let (core, address) = (Arc::clone(&self.core), self.address.clone());
        let rights = self.rights.clone();
        let reader = std::mem::replace(&mut self.reader, Reader::Poller);
        let examination = match address.screen {
            Screen::Logs
            | Screen::Search
            | Screen::Events
            | Screen::Fleet
            | Screen::Builds
            | Screen::Traces
            | Screen::Mail => None,
            _ => match core.findings(reader).await {
                Ok(examination) => Some(examination),
                Err(error) => {
                    return Look {
                        page: Page::refused(&address, &super::refusal(&error), false),
                        cost: Duration::ZERO,
                    };
                }
            },
        };
        let reads_tabs = self.tabs_read_at.is_none_or(|time| time.elapsed() >= TABS_PAUSE);
        // With a million tasks it takes longer than other requests may wait for a worker.
        let gathered = tokio::task::spawn_blocking(move || {
            let begun = Instant::now();
            (
                seen(&core, &scope_of(&core, &address), &rights, examination.as_deref(), |sight| {
                    Ok((gather(sight, &address)?, reads_tabs.then(|| empty_screens(sight))))
                }),
                begun.elapsed(),
            )
        });
        let failed =
            |error: tokio::task::JoinError| (Err(Refusal { status: 500, why: error.to_string() }), Duration::ZERO);
        match gathered.await.unwrap_or_else(failed) {
            (Ok((view, empty_screens)), cost) => {
                if let Some(screens) = empty_screens {
                    self.beside.empty_screens = screens;
                    self.tabs_read_at = Some(Instant::now());
                }
                let cost = cost + self.fetch(&view).await;
                let begun = Instant::now();
                let page = Page::of(&self.address, &view, &self.beside);
                Look { page, cost: cost + begun.elapsed() }
            }
            (Err(refusal), cost) => Look { page: Page::refused(&self.address, &refusal, false), cost },
        }
    }

    /// Asks for all that isn't in the state at once; gives what that counts as.
    async fn fetch(&mut self, view: &View) -> Duration {
        let core = &self.core;
        let is_leaderless = core.leaderships.now().leader.is_none();
        let readings = self.beside.logs.readings(view.wishes(&self.address));
        let cost = DASHBOARD_LOG_COST.saturating_mul(u32::try_from(readings.len()).unwrap_or(u32::MAX));
        let wanted = UsagesWanted { ids: view.machines() };
        let deadline = tokio::time::Instant::now() + DASHBOARD_LOG_MAX;
        let reads = stream::iter(readings).map(|reading| read(core, reading, is_leaderless, deadline));
        let (readings, status, (edges, machines_without_edge), usages, local) = tokio::join!(
            reads.buffer_unordered(DASHBOARD_LOG_READS_MAX).collect::<Vec<_>>(),
            async { if view.shows_controllers() { core.status().await } else { Default::default() } },
            async { if view.shows_edges() { edges::with_gaps(core).await } else { Default::default() } },
            async { if wanted.ids.is_empty() || is_leaderless { None } else { usages(core, &wanted).await } },
            async { if is_leaderless { None } else { local_activities(core).await } },
        );
        readings.into_iter().for_each(|reading| self.beside.logs.take(reading));
        self.beside.regions = [&core.scope.region].into_iter().chain(&status.other_regions).cloned().collect();
        self.beside.status = status;
        self.beside.local = local.unwrap_or_default();
        self.beside.held_mail = drydock_service_io::mail::count(&core.view.now().state);
        self.beside.usages = usages.unwrap_or_default();
        self.beside.places = edges.into_iter().flat_map(|edge| edge.listeners).collect();
        self.beside.machines_without_edge = machines_without_edge;
        self.beside.is_leaderless = is_leaderless;
        cost
    }
}

async fn usages(core: &Arc<Core>, wanted: &UsagesWanted) -> Option<Usages> {
    tokio::time::timeout(DASHBOARD_LOG_MAX, Box::pin(core.membership("Usages", wanted))).await.ok()?.ok()
}

async fn local_activities(core: &Arc<Core>) -> Option<LocalActivities> {
    if !core.view.now().state.has_local_projects() {
        return None;
    }
    tokio::time::timeout(DASHBOARD_LOG_MAX, Box::pin(core.membership(activity::LIST, &()))).await.ok()?.ok()
}

/// Every role may read all logs, so the visitor needs no further permission.
async fn read(core: &Arc<Core>, mut reading: Reading, is_leaderless: bool, deadline: tokio::time::Instant) -> Reading {
    let all = async {
        if is_leaderless {
            return Err(Status::unavailable("the controllers have no leader"));
        }
        let scope = Scope { region: reading.region().to_owned(), account: core.scope.account.clone() };
        let now = core.clock.wall_ms();
        match reading.request(now) {
            LogRequest::Task(request) => {
                let mut lines = logs::get_logs(core, scope, request).await?;
                while let Some(line) = lines.next().await {
                    reading.push(line?);
                }
            }
            LogRequest::Group(request) => {
                let page = drydock_service_io::logs::search(core.host(), &scope, request).await?;
                reading.push_events(&page.events, now);
                if !page.searched_log_streams.is_empty() {
                    reading.note_gap("an agent that has some of the lines isn't responding".to_owned());
                }
            }
        }
        Ok(())
    };
    match tokio::time::timeout_at(deadline, Box::pin(all)).await {
        Ok(Ok(())) => {}
        // What follows a semicolon is advice for the command line.
        Ok(Err(status)) => reading.fail(status.message().split(';').next().unwrap_or_default().to_owned()),
        Err(_) => reading.fail("the agent didn't respond in time".to_owned()),
    }
    reading
}
