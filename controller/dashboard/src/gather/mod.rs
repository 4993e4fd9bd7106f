//! Takes what a screen shows out of a version of the state. Only what is shown is rendered; the rest is counted.

mod events;
mod fleet;
mod functions;
mod graph;
mod history;
mod metrics;
mod now;
mod search;
mod service;
mod tabs;
mod traces;
mod traffic;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use drydock_explain::failure::failed_checks;
use drydock_explain::short::ID_CHARS;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::local;
use drydock_model::status::{ServiceStatus, StopCode};
use drydock_proto::control::{ExplainServiceResponse, ExplainTaskResponse, Finding, LocalOverride};
use drydock_proto::ecs::ContainerDefinition;
use drydock_proto::edge::Span;
use drydock_state::query::{Query, Survey};
use drydock_state::row::{ClusterRow, ServiceRow, TaskRow};
use drydock_state::{ClusterId, Millis, ServiceKey, State};

pub use self::tabs::empty_screens;
use crate::address::{Address, Screen};
use crate::limits::{EXPLAINED_MAX, MAIL_MAX};
use crate::page::{Refusal, View};
use crate::screens::mail;
use crate::screens::task::Task;

/// Tells what the deciders say, of the same state and moment.
pub trait Explains {
    /// ExplainService.
    ///
    /// # Errors
    /// There is no such service.
    fn of_service(&self, scope: &Scope, cluster: &str, service: &str) -> Result<ExplainServiceResponse, AwsError>;

    /// ExplainTask.
    ///
    /// # Errors
    /// There is no such task.
    fn of_task(&self, scope: &Scope, cluster: &str, task: &str) -> Result<ExplainTaskResponse, AwsError>;

    /// The ranked findings of all regions.
    fn findings(&self) -> &[Finding];

    /// The latest periods of a CloudWatch metric, from the oldest. `names` are the namespace, the metric and the statistic.
    fn metric(
        &self,
        scope: &Scope,
        names: [&str; 3],
        dimensions: &[(&str, String)],
        periods: Periods,
    ) -> Vec<Option<f64>>;

    /// The times and the descriptions of a service's scaling activities.
    fn scaling(&self, scope: &Scope, resource_id: &str) -> Vec<(Millis, String)>;
}

/// Consecutive periods that end with the latest complete minute.
#[derive(Debug, Clone, Copy)]
pub struct Periods {
    /// The number of periods.
    pub count: u64,
    /// The length of each period in CloudWatch's minutes, which `--fast` shortens.
    pub minutes: u64,
}

impl Periods {
    /// Periods of one minute.
    #[must_use]
    pub const fn latest_minutes(count: u64) -> Self {
        Self { count, minutes: 1 }
    }
}

/// Reads the documents whose types belong to other crates, from the same state, and the controller's traces.
pub trait Inventory {
    /// The functions of a region.
    fn functions(&self, scope: &Scope) -> Vec<Function>;

    /// A function's variables, if it has any and the visitor may read them.
    fn variables(&self, scope: &Scope, function: &Function) -> Option<BTreeMap<String, String>>;

    /// Shows the spans of each recent trace to `visit`, the newest trace first.
    fn visit_traces(&self, visit: &mut dyn FnMut(&[Span]) -> ControlFlow<()>);

    /// The spans of the trace with these 32 digits, and whether some were dropped.
    fn trace(&self, id: &str) -> Option<(Vec<Span>, bool)>;

    /// Up to `limit` of the latest held messages that satisfy a condition, the newest first. `None` if the visitor may not read mail.
    fn mailbox(&self, is_wanted: &dyn Fn(&mail::Brief) -> bool, limit: usize) -> Option<Vec<mail::Brief>>;

    /// The held message with this id, if the visitor may read it.
    fn mail(&self, id: &str) -> Option<mail::Message>;
}

/// A Lambda function.
#[derive(Debug, Clone)]
pub struct Function {
    /// Its name.
    pub name: String,
    /// Its ARN, without a qualifier.
    pub arn: String,
    /// The name of its log group, which may not exist yet.
    pub log_group: String,
    /// The queues of its enabled event source mappings.
    pub queue_arns: Vec<String>,
}

/// What there is to see.
#[derive(Clone, Copy)]
pub struct PageContext<'a> {
    /// A version of the state.
    pub state: &'a State,
    /// The account, and the page's own region: the one that its address names, or that of the controllers.
    pub scope: &'a Scope,
    /// The moment, no earlier than the state's own.
    pub now: Millis,
    /// Says why.
    pub explains: &'a dyn Explains,
    /// Knows functions and traces.
    pub inventory: &'a dyn Inventory,
}

/// What the page at an address shows.
///
/// # Errors
/// The address names something that isn't there.
pub fn gather(sight: &PageContext<'_>, address: &Address) -> Result<View, Refusal> {
    Ok(match address.screen {
        Screen::Now => View::Now(Box::new(now::now(sight, address)?)),
        Screen::Service => View::Service(Box::new(service::service(sight, address)?)),
        Screen::Task => View::Task(Box::new(task(sight, address)?)),
        Screen::Logs => View::Logs(Box::new(service::logs(sight, address)?)),
        Screen::Search => View::Search(Box::new(search::search(sight, address)?)),
        Screen::Events => View::Events(Box::new(events::events(sight, address)?)),
        Screen::Resources(category) => View::Resources(Box::new(
            graph::Graph::of(sight, &Survey::new(sight.state, sight.scope)).resources(address, category),
        )),
        Screen::Fleet => View::Fleet(Box::new(fleet::fleet(sight, address)?)),
        Screen::Builds => View::Builds,
        Screen::Traces => traces::traces(sight, address)?,
        Screen::Mail if address.mail.is_empty() => {
            let briefs = sight.inventory.mailbox(&|brief| brief.mentions(&address.text), MAIL_MAX);
            View::Mailbox(
                briefs.ok_or_else(|| Refusal { status: 403, why: "Your role may not read mail.".to_owned() })?,
            )
        }
        Screen::Mail => View::Mail(Box::new(held_mail(sight, address)?)),
    })
}

/// The message that an address names.
///
/// # Errors
/// There is no such message.
pub fn held_mail(sight: &PageContext<'_>, address: &Address) -> Result<mail::Message, Refusal> {
    let missing = || Refusal::missing("There is no such message. Only the latest mail is held.".to_owned());
    sight.inventory.mail(&address.mail).ok_or_else(missing)
}

fn task(sight: &PageContext<'_>, address: &Address) -> Result<Task, Refusal> {
    let cluster = sight.cluster(address.one_cluster())?;
    let missing = |_| {
        let (task, cluster) = (&address.task, &cluster.name);
        Refusal::missing(format!("There is no task {task} in cluster {cluster}. Stopped tasks expire after a while."))
    };
    // Ids are shown shortened, and typed as they are shown.
    let begins_so = |row: &&Arc<TaskRow>| row.key.to_string().starts_with(&address.task);
    let by_beginning = || sight.state.tasks(cluster.id).find(begins_so).filter(|_| address.task.len() >= ID_CHARS);
    let row =
        sight.query().task(cluster, &address.task).or_else(|error| by_beginning().ok_or(error)).map_err(missing)?;
    let service = row.service.and_then(|owner| sight.state.service(owner.service));
    Ok(Task {
        explained: sight.explains.of_task(sight.scope, &cluster.name, &row.key.to_string()).map_err(missing)?,
        service: service.map(|service| service.name.to_string()),
        has_failed: has_failed(row),
        stop_cause: row.stop_cause,
        tags: row.tags.to_vec(),
    })
}

/// Whether a task can have a log.
fn has_run(task: &TaskRow) -> bool {
    task.containers.iter().any(|container| container.runtime_id.is_some())
}

fn ended_at(task: &TaskRow) -> Millis {
    task.times.stopping_at.or(task.times.stopped_at).unwrap_or(task.times.status_since)
}

/// Whether a task couldn't be started, ended by itself or failed its health checks. A job that ends with 0 hasn't failed.
fn has_failed(task: &TaskRow) -> bool {
    match task.stop_code {
        Some(StopCode::TaskFailedToStart) => true,
        Some(StopCode::EssentialContainerExited) => {
            let has_succeeded = || task.containers.iter().any(|container| container.exit_code == Some(0));
            // Sidecars are told to stop when the job is done.
            let has_crashed = || task.containers.iter().any(|one| !matches!(one.exit_code, None | Some(0 | 137 | 143)));
            task.service.is_some() || has_crashed() || !has_succeeded()
        }
        Some(StopCode::ServiceSchedulerInitiated) => failed_checks(task.stopped_reason()),
        _ => false,
    }
}

type Service<'a> = (&'a Arc<ClusterRow>, &'a Arc<ServiceRow>);

/// Services that deserve a look, even if they are steady.
#[derive(Debug, Default)]
struct Concerns {
    /// A finding says that they are failing here.
    failing: BTreeSet<ServiceKey>,
    /// Another finding has changed their badge.
    warned: BTreeSet<ServiceKey>,
}

impl<'a> PageContext<'a> {
    pub(crate) const fn query(&self) -> Query<'a> {
        Query::new(self.state, self.scope)
    }

    fn cluster(&self, name: &str) -> Result<&'a Arc<ClusterRow>, Refusal> {
        self.query().cluster(Some(name)).map_err(|_| Refusal::missing(format!("There is no cluster {name}.")))
    }

    /// The same in the region of a cluster.
    fn within(&self, cluster: ClusterId) -> Self {
        let scope = self.state.cluster(cluster).and_then(|cluster| self.state.scope(cluster.scope));
        Self { scope: scope.map_or(self.scope, |scope| &**scope), ..*self }
    }

    /// The account's regions.
    fn scopes(&self) -> impl Iterator<Item = &'a Scope> {
        self.state.scopes().filter(|scope| scope.account == self.scope.account).map(|scope| -> &Scope { scope })
    }

    fn in_region(&self, region: &str) -> Self {
        let scope = self.state.scopes().find(|scope| scope.region == region && scope.account == self.scope.account);
        Self { scope: scope.map_or(self.scope, |scope| scope), ..*self }
    }

    /// The containers of the task definition that a service is meant to run.
    fn containers(&self, row: &ServiceRow) -> impl Iterator<Item = &'a ContainerDefinition> {
        let definition =
            self.state.revision(row.target_key()).and_then(|revision| self.state.definition(&revision.definition));
        definition.into_iter().flat_map(|row| &row.document.container_definitions)
    }

    /// What projects change in a service's containers, by their names.
    fn overrides(&self, row: &ServiceRow) -> BTreeMap<String, LocalOverride> {
        let revision = self.state.revision(row.target_key());
        let Some(definition) = revision.and_then(|revision| self.state.definition(&revision.definition)) else {
            return BTreeMap::new();
        };
        let mut overrides = local::overrides_in(&self.state.local_projects(), &definition.document, Some(&*row.name));
        overrides.retain(|_, change| *change != LocalOverride::default());
        overrides
    }

    /// The images that a service's essential containers run.
    fn images(&self, row: &ServiceRow) -> String {
        let overrides = self.overrides(row);
        let local_image = |name: &str| Some(overrides.get(name)?.image.as_str()).filter(|image| !image.is_empty());
        self.containers(row)
            .filter(|one| one.essential != Some(false))
            .map(|one| local_image(one.name()).unwrap_or(one.image()))
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// The region of a cluster; empty if it is the page's own.
    fn other_region(&self, cluster: &ClusterRow) -> String {
        Some(self.state.region_of(cluster.id))
            .filter(|region| *region != self.scope.region)
            .unwrap_or_default()
            .to_owned()
    }

    /// The clusters of all regions, unless the address names a region, or the cluster of one service.
    fn all_clusters(&self, address: &Address) -> Vec<&'a Arc<ClusterRow>> {
        let is_everywhere = address.region.is_empty() && (address.service.is_empty() || address.cluster.is_empty());
        let mut all = Survey::new(self.state, self.scope).clusters();
        all.retain(|cluster| is_everywhere || self.state.region_of(cluster.id) == self.scope.region);
        all
    }

    fn cluster_names(&self, address: &Address) -> Vec<String> {
        let names: BTreeSet<&str> = self.all_clusters(address).into_iter().map(|cluster| &*cluster.name).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    /// The clusters that the filters of an address leave.
    fn clusters(&self, address: &Address) -> Result<Vec<&'a Arc<ClusterRow>>, Refusal> {
        let mut all = self.all_clusters(address);
        if address.cluster.is_empty() {
            return Ok(all);
        }
        all.retain(|cluster| *cluster.name == address.cluster);
        // It may be an ARN.
        if all.is_empty() { Ok(vec![self.cluster(&address.cluster)?]) } else { Ok(all) }
    }

    /// The service that an address names.
    pub(crate) fn service(&self, address: &Address) -> Result<Service<'a>, Refusal> {
        let cluster = self.cluster(address.one_cluster())?;
        Ok((cluster, self.query().service(cluster, &address.service).map_err(|_| no_service(address))?))
    }

    /// The ACTIVE services of clusters, by cluster and name.
    fn services(&self, clusters: &[&'a Arc<ClusterRow>]) -> Vec<Service<'a>> {
        let of = |cluster: &'a Arc<ClusterRow>| self.state.services(cluster.id, None).map(move |row| (cluster, row));
        clusters.iter().copied().flat_map(of).filter(|(_, row)| row.status == ServiceStatus::Active).collect()
    }

    /// How much a service is worth asking about: 0 where it is steady and whole.
    fn urgency(&self, row: &ServiceRow, concerns: &Concerns) -> u8 {
        let counts = self.state.service_counts(row.key);
        if concerns.failing.contains(&row.key) || row.progress.start_failures > 0 {
            4
        } else if concerns.warned.contains(&row.key) {
            3
        } else if counts.running + counts.pending < self.state.scheduled_count(row) {
            2
        } else {
            u8::from(!row.progress.steady)
        }
    }

    /// The explanations of the most urgent services, by cluster and name, and how many others aren't steady.
    fn explained(&self, services: &[Service<'a>], concerns: &Concerns) -> (Vec<ExplainServiceResponse>, usize) {
        let urgent = services.iter().enumerate().map(|(at, (_, row))| (Reverse(self.urgency(row, concerns)), at));
        let mut urgent: Vec<_> = urgent.filter(|(urgency, _)| urgency.0 > 0).collect();
        urgent.sort_unstable();
        let others = urgent.len().saturating_sub(EXPLAINED_MAX);
        urgent.truncate(EXPLAINED_MAX);
        urgent.sort_unstable_by_key(|(_, at)| *at);
        let explain = |(cluster, row): Service<'a>| {
            self.explains.of_service(self.within(cluster.id).scope, &cluster.name, &row.name).ok()
        };
        (urgent.iter().filter_map(|(_, at)| explain(services[*at])).collect(), others)
    }

    /// `family:revision` of a revision of a service.
    fn definition(&self, service: ServiceKey, revision: u64) -> String {
        self.state.revision(service.revision(revision)).map(|row| row.definition.to_string()).unwrap_or_default()
    }
}

fn no_service(address: &Address) -> Refusal {
    Refusal::missing(format!("There is no service {} in cluster {}.", address.service, address.one_cluster()))
}
