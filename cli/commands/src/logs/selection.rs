//! Which tasks the names on a command line select.

use std::collections::{BTreeMap, BTreeSet};

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::{family_of, name_of};
use drydock_client::{ids, locate, pages};
use drydock_explain::nearest::nearest;
use drydock_model::local::RUN_GROUP_PREFIX;
use drydock_model::managed;
use drydock_proto::control::{LocateRequest, Location, TaskStateChange};
use drydock_proto::ecs::{Container, DesiredStatus, ListTaskDefinitionFamiliesRequest, ListTasksRequest, Task};
use prost_types::Timestamp;

use crate::shared::functions::{self, GROUP_PREFIX as FUNCTION_PREFIX};
use crate::shared::places::{self, unless_deleted};
use crate::shared::{databases, lookups};

/// A task whose log can be read.
#[derive(Debug, Clone, Default)]
pub(super) struct Source {
    pub(super) arn: String,
    pub(super) place: Location,
    pub(super) group: String,
    pub(super) definition_arn: String,
    pub(super) containers: Vec<String>,
    pub(super) created_at: Option<Timestamp>,
    pub(super) stopped_at: Option<Timestamp>,
}

fn names_of(containers: Vec<Container>) -> Vec<String> {
    containers.into_iter().filter_map(|container| container.name).collect()
}

impl Source {
    fn of_task(task: Task) -> Option<Self> {
        Some(Self {
            place: places::of_arn(task.task_arn())?,
            group: task.group().to_owned(),
            arn: task.task_arn?,
            definition_arn: task.task_definition_arn?,
            containers: names_of(task.containers),
            created_at: task.created_at,
            stopped_at: task.stopped_at,
        })
    }

    pub(super) fn of_event(change: TaskStateChange) -> Option<Self> {
        Some(Self {
            place: places::of_arn(&change.task_arn)?,
            group: change.group().to_owned(),
            arn: change.task_arn,
            definition_arn: change.task_definition_arn,
            containers: names_of(change.containers),
            created_at: change.created_at,
            stopped_at: change.stopped_at,
        })
    }

    pub(super) fn is_managed(&self) -> bool {
        self.place.cluster == managed::CLUSTER
    }

    /// The name of its service, daemon, function or database, or else its family.
    pub(super) fn name(&self) -> &str {
        match self.group.strip_prefix("service:").or(self.group.strip_prefix(lookups::DAEMON_GROUP_PREFIX)) {
            Some(owner) => owner,
            None if self.is_managed() => self.group.rsplit([':', '/']).next().unwrap_or(&self.group),
            None if self.group.starts_with(RUN_GROUP_PREFIX) => &self.group,
            None => family_of(&self.definition_arn),
        }
    }
}

/// A set of tasks, present and future.
#[derive(Debug, Clone)]
pub(super) enum Target {
    /// The tasks of the users' clusters.
    AllTasks,
    AllFunctions,
    Service(Location),
    Family(String),
    /// The tasks with this group: those of `drydock run` or of a daemon.
    Group(String),
    /// The managed tasks with this group: those of a function or a database.
    Managed(String),
    Task(Box<Source>),
}

impl Target {
    pub(super) fn selects(&self, context: &Context, source: &Source) -> bool {
        let is_users = !source.is_managed() && places::includes(context, &source.place);
        let is_managed =
            source.is_managed() && context.client.region().is_none_or(|region| region == source.place.region);
        match self {
            Self::AllTasks => is_users,
            Self::AllFunctions => is_managed && source.group.starts_with(FUNCTION_PREFIX),
            Self::Service(place) => {
                place.region == source.place.region
                    && place.cluster == source.place.cluster
                    && source.group.strip_prefix("service:") == Some(&place.service)
            }
            Self::Family(family) => is_users && family_of(&source.definition_arn) == family,
            Self::Group(group) => is_users && source.group == *group,
            Self::Managed(group) => is_managed && source.group == *group,
            Self::Task(task) => task.arn == source.arn,
        }
    }

    /// The narrowest listing that has all the tasks.
    async fn candidates(&self, context: &Context) -> Result<Vec<Source>, Failure> {
        let mut request = ListTasksRequest::default();
        let clusters = match self {
            Self::Task(source) => return Ok(vec![(**source).clone()]),
            Self::AllTasks | Self::Group(_) => places::clusters(context).await?,
            Self::AllFunctions | Self::Managed(_) => places::managed_clusters(context).await?,
            Self::Service(place) => {
                request.service_name = Some(place.service.clone());
                vec![place.clone()]
            }
            Self::Family(family) => {
                request.family = Some(family.clone());
                places::clusters(context).await?
            }
        };
        let mut sources = Vec::new();
        for place in clusters {
            let tasks = tasks_in(&places::enter(context, &place)?, request.clone()).await;
            sources.extend(unless_deleted(tasks)?.into_iter().flatten().filter_map(Source::of_task));
        }
        Ok(sources)
    }
}

async fn tasks_in(context: &Context, mut request: ListTasksRequest) -> Result<Vec<Task>, Failure> {
    request.cluster = context.in_cluster();
    let mut arns = pages::task_arns(&context.client, request.clone()).await?;
    request.set_desired_status(DesiredStatus::Stopped);
    arns.extend(pages::task_arns(&context.client, request).await?);
    Ok(pages::tasks(&context.client, &context.cluster, &arns).await?.0)
}

/// The running and recently stopped tasks of the targets, each once.
pub(super) async fn sources(context: &Context, targets: &[Target]) -> Result<Vec<Source>, Failure> {
    let mut by_arn = BTreeMap::new();
    for target in targets {
        let selected = target.candidates(context).await?.into_iter().filter(|source| target.selects(context, source));
        by_arn.extend(selected.map(|source| (source.arn.clone(), source)));
    }
    Ok(by_arn.into_values().collect())
}

/// What a name stands for. The first kind that has the name wins, unless a prefix such as `function:` chooses the kind.
pub(super) async fn resolve(context: &Context, text: &str) -> Result<Vec<Target>, Failure> {
    const KINDS: [&str; 6] = ["service", "family", "task", "function", "database", "daemon"];
    let (kinds, name) = match text.split_once(':') {
        Some(("arn", _)) if text.contains(":service/") => (vec!["service"], text),
        Some(("arn", _)) => (vec!["task"], text),
        Some((kind, name)) => (vec![kind], name),
        None => (KINDS.to_vec(), text),
    };
    for kind in kinds {
        let lookup = Box::pin(of_kind(context, kind, name)).await;
        // A user who may not list one kind can still name another.
        let lookup = if text == name && kind != "service" { lookup.or_else(Failure::unless_denied) } else { lookup };
        let targets = lookup?;
        if !targets.is_empty() {
            return Ok(targets);
        }
    }
    Err(unknown(context, text).await)
}

async fn of_kind(context: &Context, kind: &str, name: &str) -> Result<Vec<Target>, Failure> {
    let target = match kind {
        "service" => return services(context, name).await,
        "run" if !services(context, name).await?.is_empty() => Some(Target::Group(format!("{RUN_GROUP_PREFIX}{name}"))),
        "daemon" if is_daemon(context, name).await? => {
            Some(Target::Group(format!("{}{name}", lookups::DAEMON_GROUP_PREFIX)))
        }
        "family" if is_family(context, name).await? => Some(Target::Family(name.to_owned())),
        "function" if functions::all(context).await?.iter().any(|function| function.name == name) => {
            Some(Target::Managed(format!("{FUNCTION_PREFIX}{name}")))
        }
        "database" => {
            let servers = databases::servers(context).await?;
            let Some(server) = servers.iter().find(|server| server.name == name) else { return Ok(Vec::new()) };
            if server.task.is_empty() {
                return Err(Failure::Other(format!("{name} has no log: its status is {}", server.status)));
            }
            let place =
                Location { region: server.region.clone(), cluster: managed::CLUSTER.to_owned(), ..Location::default() };
            task(&places::enter(context, &place)?, &server.task).await?.map(|source| Target::Managed(source.group))
        }
        "task" => {
            task(&places::of_task(context, name).await?, name).await?.map(|source| Target::Task(Box::new(source)))
        }
        _ => None,
    };
    Ok(Vec::from_iter(target))
}

/// The service of the context's cluster, or else all services of that name.
async fn services(context: &Context, name: &str) -> Result<Vec<Target>, Failure> {
    let named_place = places::of_arn(name).filter(|place| places::includes(context, place));
    let context = &named_place.map_or_else(|| Ok(context.clone()), |place| places::enter(context, &place))?;
    let described = unless_deleted(pages::services(&context.client, &context.cluster, &[name.to_owned()]).await)?;
    let service = described.and_then(|(services, _)| services.into_iter().next());
    let name = name_of(name).to_owned();
    if let Some(place) = service.and_then(|service| places::of_arn(service.service_arn())) {
        return Ok(vec![Target::Service(Location { service: name, ..place })]);
    }
    let mut found =
        locate::ask(context, LocateRequest { service: name.clone(), ..LocateRequest::default() }).await?.services;
    found.retain(|place| place.service == name && !place.deleted && places::includes(context, place));
    Ok(found.into_iter().map(Target::Service).collect())
}

async fn is_family(context: &Context, name: &str) -> Result<bool, Failure> {
    let regions: BTreeSet<String> = places::clusters(context).await?.into_iter().map(|place| place.region).collect();
    for region in regions {
        // The list is sorted, so the family itself would be on the first page.
        let request = ListTaskDefinitionFamiliesRequest { family_prefix: Some(name.to_owned()), ..Default::default() };
        let families = context.client.in_region(Some(&region))?.ask(Kind::Read, request).await?.families;
        if families.iter().any(|family| family == name) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn is_daemon(context: &Context, name: &str) -> Result<bool, Failure> {
    for place in places::clusters(context).await? {
        if lookups::has_daemon(&places::enter(context, &place)?, name).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn task(context: &Context, name: &str) -> Result<Option<Source>, Failure> {
    let id = ids::task(context, name).await?;
    if !ids::is_whole(&id) {
        return Ok(None);
    }
    let (tasks, _) = pages::tasks(&context.client, &context.cluster, &[id]).await?;
    Ok(tasks.into_iter().find_map(Source::of_task))
}

async fn unknown(context: &Context, name: &str) -> Failure {
    // The services only improve the hint.
    let services = locate::ask(context, LocateRequest::default()).await.unwrap_or_default().services;
    let hint = match nearest(name, services.iter().map(|place| place.service.as_str())) {
        Some(similar) if similar != name => format!("did you mean {similar}?"),
        _ => "`drydock ps` lists the names".to_owned(),
    };
    let place =
        if context.cluster_is_named { format!(" in cluster {}", name_of(&context.cluster)) } else { String::new() };
    Failure::Partly(format!("there is no service, task family, function, database or task {name}{place}\nhint: {hint}"))
}
