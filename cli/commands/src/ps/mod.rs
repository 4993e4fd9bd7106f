//! `drydock ps`: the services, standalone tasks, databases, functions and distributions of all clusters and regions.

pub mod rows;

use clap::Args;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::reminder::waiting_for;
use drydock_client::output::words::{family_of, name_of};
use drydock_client::output::{Format, print};
use drydock_client::pages;
use drydock_model::{local, published};
use drydock_proto::control::{ListLocalProjectsRequest, ListenerPlace, LocalProject, Location};
use drydock_proto::ecs::{DesiredStatus, ListServicesRequest, ListTasksRequest, Service, Task};

use self::rows::Row;
use crate::service::traffic;
use crate::shared::distributions::{self, Distribution};
use crate::shared::places::{self, unless_deleted};
use crate::shared::{databases, functions, lookups};
use crate::task;

/// The tasks of a cluster that are searched for standalone tasks. A note says if there are more.
const TASKS_MAX: usize = 2_000;

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Also lists the standalone tasks that stopped in the last hour.
    #[arg(short, long)]
    all: bool,
}

/// Runs the command.
///
/// # Errors
/// The clusters can't be listed.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let rows = waiting_for("the lists of services and tasks", Box::pin(all_rows(context, &arguments))).await?;
    if context.screen.format != Format::Table {
        return context.screen.document(&rows);
    }
    if rows.is_empty() && context.screen.is_for_people() {
        return context.screen.line("Nothing is running. `drydock dev` starts the project in this folder.");
    }
    print(&rows::table(&rows, "NAME", context.screen.room()).render(context.screen.has_colour()))
}

async fn all_rows(context: &Context, arguments: &Arguments) -> Result<Vec<Row>, Failure> {
    let clusters = places::clusters(context).await?;
    let details = Details::read(context).await;
    let mut rows = Vec::new();
    for place in &clusters {
        let listing = details.cluster_rows(&places::enter(context, place)?, place, arguments.all).await;
        match unless_deleted(listing) {
            Err(failure) if failure.is_denial() => {
                context.screen.note(&format!("note: cluster {} isn't shown: {failure}", place.cluster));
            }
            listing => rows.extend(listing?.into_iter().flatten()),
        }
    }
    // These belong to no cluster.
    if !context.cluster_is_named {
        rows.extend(optional(context, "databases", details.database_rows(context).await));
        rows.extend(optional(context, "functions", details.function_rows(context).await));
        rows.extend(optional(context, "distributions", distribution_rows(context).await));
    }
    Ok(rows)
}

/// A part of the list that the user may not be allowed to read.
fn optional<T: Default>(context: &Context, part: &str, result: Result<T, Failure>) -> T {
    result.unwrap_or_else(|failure| {
        context.screen.note(&format!("note: {part} aren't shown: {failure}"));
        T::default()
    })
}

async fn distribution_rows(context: &Context) -> Result<Vec<Row>, Failure> {
    let row = |Distribution { name, region, status, urls, .. }| Row {
        name,
        kind: "distribution",
        state: status,
        region,
        urls,
        ..Row::default()
    };
    Ok(distributions::all(context).await?.into_iter().map(row).collect())
}

/// What is read once for all rows.
pub(super) struct Details {
    listeners: Vec<ListenerPlace>,
    projects: Vec<LocalProject>,
}

impl Details {
    pub(super) async fn read(context: &Context) -> Self {
        let projects = context.client.ask(Kind::Read, ListLocalProjectsRequest {}).await;
        Self {
            listeners: optional(context, "the ports of listeners", lookups::listener_places(context).await),
            projects: optional(context, "local overrides", projects).projects,
        }
    }

    pub(super) async fn service_row(&self, context: &Context, place: &Location, service: &Service) -> Row {
        let routes = traffic::routes_to(context, service, &self.listeners).await;
        let mut urls = Vec::new();
        for route in optional(context, &format!("the URLs of {}", service.service_name()), routes) {
            if !urls.contains(&route.address) {
                urls.push(route.address);
            }
        }
        Row::of_service(&self.as_scheduled(context, service).await, place, urls)
    }

    async fn cluster_rows(&self, context: &Context, place: &Location, with_stopped: bool) -> Result<Vec<Row>, Failure> {
        let request = ListServicesRequest { cluster: context.in_cluster(), ..Default::default() };
        let arns = pages::service_arns(&context.client, request).await?;
        let (services, _) = pages::services(&context.client, &context.cluster, &arns).await?;
        let tasks = tasks(context, with_stopped).await?;
        let mut rows = Vec::new();
        for service in &services {
            let mut row = self.service_row(context, place, service).await;
            row.local_overrides = self.overrides(context, service.task_definition(), Some(&row.name)).await;
            if row.urls.is_empty() {
                let group = format!("service:{}", row.name);
                row.urls.extend(tasks.iter().filter(|task| task.group() == group).find_map(address));
            }
            rows.push(row);
        }
        for task in tasks.iter().filter(|task| !task.group().starts_with("service:")) {
            let definition = task.task_definition_arn();
            let lender = local::service_of_group(task.group());
            let (kind, name, local_overrides) = match task.group().strip_prefix(lookups::DAEMON_GROUP_PREFIX) {
                Some(name) => ("daemon", name, Vec::new()),
                None => {
                    let name = if lender.is_some() { task.group() } else { family_of(definition) };
                    let mut overrides = self.overrides(context, definition, lender).await;
                    overrides.retain(|kind| *kind != "count");
                    ("task", name, overrides)
                }
            };
            rows.push(Row {
                name: name.to_owned(),
                kind,
                state: task.last_status().to_lowercase(),
                region: place.region.clone(),
                cluster: place.cluster.clone(),
                task_id: Some(name_of(task.task_arn()).to_owned()),
                local_overrides,
                urls: Vec::from_iter(address(task)),
                ..Row::default()
            });
        }
        rows.sort_by(|first, second| (first.kind, &first.name).cmp(&(second.kind, &second.name)));
        Ok(rows)
    }

    /// A service with the count that its project has given it.
    async fn as_scheduled(&self, context: &Context, service: &Service) -> Service {
        let mut service = service.clone();
        let of_task_set = service.task_sets.first().and_then(|set| set.task_definition.clone());
        let Some(arn) = service.task_definition.clone().or(of_task_set).filter(|_| !self.projects.is_empty()) else {
            return service;
        };
        let definition = optional(context, "local counts", lookups::found(context, arn).await);
        let count = local::Count::of(
            &self.projects,
            &definition,
            service.service_arn(),
            service.desired_count().unsigned_abs(),
        );
        service.desired_count = count.steady.try_into().ok();
        for primary in service.deployments.iter_mut().filter(|deployment| deployment.status() == "PRIMARY") {
            primary.desired_count = service.desired_count;
        }
        service
    }

    async fn overrides(&self, context: &Context, definition_arn: &str, service: Option<&str>) -> Vec<&'static str> {
        let owners = local::owners(&self.projects, family_of(definition_arn));
        if owners.is_empty() || definition_arn.is_empty() {
            return Vec::new();
        }
        let definition = lookups::found(context, definition_arn.to_owned()).await;
        let definition = optional(context, &format!("the overrides of {}", name_of(definition_arn)), definition);
        let changes = local::overrides(owners.iter().flat_map(|project| &project.rules), &definition, service);
        let kinds = [
            ("image", changes.values().any(|change| !change.image.is_empty())),
            ("command", changes.values().any(|change| !change.command.is_empty())),
            ("variables", changes.values().any(|change| !change.environment.is_empty())),
            ("mounts", changes.values().any(|change| !change.mounts.is_empty())),
            ("hosts", changes.values().any(|change| !change.extra_hosts.is_empty())),
            ("count", changes.values().any(|change| change.count.is_some())),
            ("memory", changes.values().any(|change| change.memory_mib.is_some())),
        ];
        kinds.into_iter().filter_map(|(kind, is_changed)| is_changed.then_some(kind)).collect()
    }

    async fn database_rows(&self, context: &Context) -> Result<Vec<Row>, Failure> {
        let row = |database: databases::Database| {
            let (kind, urls) = if database.is_search_domain() {
                ("search", published::frontend_urls(&database.arn, &[], &self.listeners))
            } else {
                let kind = if database.kind.starts_with("DB") { "database" } else { "cache" };
                (kind, Vec::from_iter(Some(database.endpoint).filter(|endpoint| !endpoint.is_empty())))
            };
            Row { name: database.name, kind, state: database.status, region: database.region, urls, ..Row::default() }
        };
        Ok(databases::servers(context).await?.into_iter().map(row).collect())
    }

    async fn function_rows(&self, context: &Context) -> Result<Vec<Row>, Failure> {
        let mut rows = Vec::new();
        for function in functions::all(context).await? {
            let details = tokio::try_join!(function.state(), function.urls());
            let (state, urls) = optional(context, &format!("the details of {}", function.name), details);
            let urls = urls.iter().map(|url| published::translate_text(url, &self.listeners)).collect();
            rows.push(Row {
                name: function.name,
                kind: "function",
                state,
                region: function.region,
                urls,
                ..Row::default()
            });
        }
        Ok(rows)
    }
}

fn address(task: &Task) -> Option<String> {
    Some(task::address(task)).filter(|address| !address.is_empty() && task.last_status() == "RUNNING")
}

async fn tasks(context: &Context, with_stopped: bool) -> Result<Vec<Task>, Failure> {
    let mut request = ListTasksRequest { cluster: context.in_cluster(), ..Default::default() };
    let mut arns = pages::task_arns(&context.client, request.clone()).await?;
    if with_stopped {
        request.set_desired_status(DesiredStatus::Stopped);
        arns.extend(pages::task_arns(&context.client, request).await?);
    }
    if arns.len() > TASKS_MAX {
        let cluster = &context.cluster;
        context
            .screen
            .note(&format!("note: only {TASKS_MAX} tasks of cluster {cluster} were read; `drydock task list` has all"));
        arns.truncate(TASKS_MAX);
    }
    Ok(pages::tasks(&context.client, &context.cluster, &arns).await?.0)
}
