//! `drydock service`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::SERVICE;
use drydock_client::load::{Loaded, Rules, Source, load};
use drydock_client::locate::Subject;
use drydock_client::output::live::Progress;
use drydock_client::output::words::{age, clock, name_of, now, number, spelling, text};
use drydock_client::output::{Format, Room, Table};
use drydock_client::service_flags::UpdateFlags;
use drydock_client::{flags, locate, pages};
use drydock_explain::fit;
use drydock_explain::service::goes_on;
use drydock_model::requests::services as rules;
use drydock_proto::control::LocateRequest;
use drydock_proto::ecs::{
    CreateServiceRequest, DeleteServiceRequest, DeploymentRolloutState, DescribeServicesResponse, ListServicesRequest,
    ListServicesResponse, Service, ServiceEvent, ServiceVolumeConfigurationList, UpdateServiceRequest,
    UpdateServiceResponse,
};

use super::volume_flags::VolumeFlags;
use super::{
    explain, express, interrupt, open, rollback, service_create, service_deploy, service_description,
    service_revisions, service_traffic, timeline, wait,
};

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a service, from flags, a file, or both.
    ///
    /// With --image, creates an Express service with a load balancer, scaling and logs, waits until it is healthy, and prints its URL.
    Create(Box<service_create::Arguments>),
    /// Changes a service. A new task definition, network or --force-new-deployment starts a deployment.
    Update {
        /// Name or ARN.
        #[arg(required_unless_present = "file")]
        service: Option<String>,
        /// UpdateService's input as a file (JSON or YAML, `-` is stdin). Flags override the file.
        #[arg(short, long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// What else it is told.
        #[command(flatten)]
        flags: Box<UpdateFlags>,
        /// The volume of each task.
        #[command(flatten)]
        volume: VolumeFlags,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// Deploys a registered task definition, or registers and deploys a file. Without either, redeploys the current task definition.
    Deploy(Box<service_deploy::Arguments>),
    /// Rolls back to the last successful service revision, or to the given task definition.
    Rollback {
        /// Name or ARN.
        service: String,
        /// FAMILY:REVISION, a revision number or an ARN [default: the last successful service revision that differs from the current
        /// revision].
        #[arg(long, value_name = "TASK_DEFINITION")]
        to: Option<String>,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// Prints a service's URL, and opens the URL in a browser if there is a desktop.
    Open {
        /// Name or ARN.
        service: String,
    },
    /// Sets a service's desired count.
    Scale {
        /// Name or ARN.
        service: String,
        /// The number of tasks.
        #[arg(allow_negative_numbers = true)]
        count: i32,
        /// Whether to wait.
        #[command(flatten)]
        wait: Wait,
    },
    /// Lists the services of the cluster.
    #[command(visible_alias = "ls")]
    List {
        /// Only services whose name contains this text.
        #[arg(long, value_name = "TEXT")]
        filter: Option<String>,
    },
    /// Describes services.
    Describe {
        /// Names or ARNs.
        #[arg(required = true, num_args = 1..=10)]
        services: Vec<String>,
    },
    /// Explains a service's deployment status, pending steps, timeouts and placement failures.
    Explain {
        /// Name or ARN.
        service: String,
    },
    /// Deletes a service. The service must be scaled to 0, unless you give --force or it is an Express service.
    Delete {
        /// Name or ARN.
        service: String,
        /// Also stops the service's tasks.
        #[arg(long)]
        force: bool,
    },
    /// Shows a service's latest 100 events, oldest first.
    Events {
        /// Name or ARN.
        service: String,
        /// Only this many of the most recent entries.
        #[arg(long, value_name = "EVENTS")]
        tail: Option<usize>,
    },
    /// Shows a service's revisions, newest first, with the changes in each revision.
    Revisions {
        /// Name or ARN.
        service: String,
    },
    /// Shows a service's addresses, each target group's share of the requests, and the health of the targets.
    Traffic {
        /// Name or ARN.
        service: String,
    },
    /// Shows the events, deployments and failed tasks of services, oldest first.
    Timeline(timeline::Arguments),
}

impl Verb {
    /// What it is about.
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        match self {
            // A file may name a cluster, which the command must not leave.
            Self::Create(_) | Self::Update { file: Some(_), .. } | Self::List { .. } => Subject::CLUSTER,
            Self::Update { service, .. } => Subject::service(service.as_ref()),
            Self::Describe { services } => Subject::service(services.first().filter(|_| services.len() == 1)),
            Self::Delete { service, .. } => Subject::service(service).deleted(),
            Self::Deploy(arguments) => Subject::service(&arguments.service),
            Self::Rollback { service, .. }
            | Self::Open { service }
            | Self::Scale { service, .. }
            | Self::Explain { service }
            | Self::Events { service, .. }
            | Self::Revisions { service }
            | Self::Traffic { service } => Subject::service(service),
            Self::Timeline(arguments) => arguments.subject(),
        }
    }
}

/// Whether and how to wait for a deployment.
#[derive(Debug, Clone, Copy, Args)]
pub struct Wait {
    /// Waits until the deployment is COMPLETED. Exits with code 4 if the deployment fails or the wait times out.
    #[arg(long)]
    pub wait: bool,
    /// The maximum time to wait.
    #[arg(long, default_value = "10m", value_parser = flags::duration, requires = "wait")]
    pub timeout: Duration,
    /// How to show progress.
    #[arg(long, value_enum, default_value_t, requires = "wait")]
    pub progress: Progress,
}

/// Runs the verb.
///
/// # Errors
/// A wrong file, those of the calls, an answer with failures, or a wait that ends badly.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create(arguments) => Box::pin(service_create::run(context, *arguments)).await,
        Verb::Update { service, file, flags, volume, wait } => {
            let (mut request, source) = from_file::<UpdateServiceRequest>(context, file.as_deref())?;
            flags.merge(service, &mut request);
            if let Some(volume) = volume.of_service(context).await? {
                request.volume_configurations = Some(ServiceVolumeConfigurationList { items: vec![volume] });
            }
            request.cluster = context.cluster_over(request.cluster);
            let rules = |request: &_| rules::update_service(request).err().map(|error| error.message);
            update(context, request, wait, "updated").await.map_err(|failure| placed(failure, source.as_ref(), rules))
        }
        Verb::Deploy(arguments) => Box::pin(service_deploy::run(context, *arguments)).await,
        Verb::Rollback { service, to, wait } => rollback::run(context, service, to, wait).await,
        Verb::Scale { service, count, wait } => {
            let request = UpdateServiceRequest {
                cluster: context.in_cluster(),
                service: Some(service),
                desired_count: Some(count),
                ..Default::default()
            };
            update(context, request, wait, "scaled").await
        }
        Verb::Open { service } => open::run(context, service).await,
        Verb::List { filter } => list(context, filter.as_deref().unwrap_or_default()).await,
        Verb::Describe { services } => {
            let (services, failures) = pages::services(&context.client, &context.cluster, &services).await?;
            let answer = DescribeServicesResponse { services, failures };
            service_description::show(context, &answer).await?;
            context.none_failed(&answer.failures)
        }
        Verb::Explain { service } => explain::service(context, service).await,
        Verb::Delete { service, force } => {
            if let Some(arn) = express::arn_of(context, &service).await? {
                return express::delete(context, arn).await;
            }
            let request =
                DeleteServiceRequest { cluster: context.in_cluster(), service: Some(service), force: Some(force) };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context
                .screen
                .answer_line(&answer, || service_line("deleted", answer.service.as_ref(), context.screen.room()))
        }
        Verb::Events { service, tail } => events(context, service, tail).await,
        Verb::Revisions { service } => service_revisions::run(context, &service).await,
        Verb::Traffic { service } => service_traffic::run(context, &service).await,
        Verb::Timeline(arguments) => timeline::run(context, arguments).await,
    }
}

pub(super) fn from_file<T: serde::de::DeserializeOwned + Default>(
    context: &Context,
    file: Option<&std::path::Path>,
) -> Result<(T, Option<Source>), Failure> {
    let Some(file) = file else { return Ok((T::default(), None)) };
    let Loaded { request, notes, source } = load(file, SERVICE)?;
    notes.iter().for_each(|note| context.screen.note(&format!("note: {note}")));
    Ok((request, Some(source)))
}

/// With the place in the file, where it is about a value of one.
pub(super) fn placed<T: serde::de::DeserializeOwned>(
    failure: Failure,
    source: Option<&Source>,
    rules: Rules<T>,
) -> Failure {
    match source {
        Some(source) => failure.placed(source, rules),
        None => failure,
    }
}

/// What was done, and how the service stands: in fewer words where a line of the terminal has no room for all.
#[must_use]
pub fn service_line(done: &str, service: Option<&Service>, room: Room) -> String {
    let Some(service) = service else { return done.to_owned() };
    // One that somebody deploys by task sets has none of its own.
    let definition = service.task_definition.as_deref().map(name_of).filter(|name| !name.is_empty());
    let (name, running, desired) = (service.service_name(), service.running_count(), service.desired_count());
    let line = format!(
        "{done} service {name}: {}, {desired} desired, {running} running{}",
        text(service.status.as_deref()),
        definition.map(|name| format!(", {name}")).unwrap_or_default(),
    );
    match room {
        Room::Columns(columns) if line.chars().count() > columns => {
            format!("{done} {name}: {running} of {desired} tasks running")
        }
        _ => line,
    }
}

/// Creates a service; with `wait` until its deployment ends.
///
/// # Errors
/// Those of the call and of the wait.
pub async fn create(context: &Context, mut request: CreateServiceRequest, wait: Wait) -> Result<(), Failure> {
    if request.client_token.is_none() {
        request.client_token = Some(client_token()?);
    }
    let cluster = request.cluster.clone();
    let answer = context.client.ask(Kind::Idempotent, request).await?;
    let service = answer.service.clone();
    if !wait.wait {
        return context
            .screen
            .answer_line(&answer, || service_line("created", service.as_ref(), context.screen.room()));
    }
    let context = Context { cluster: cluster.unwrap_or_default(), ..context.clone() };
    let service = waited(&context, &service.unwrap_or_default(), wait).await?;
    let answer = UpdateServiceResponse { service: Some(service) };
    context.screen.answer_line(&answer, || service_line("created", answer.service.as_ref(), context.screen.room()))
}

/// Changes a service; with `wait` until its deployment ends.
///
/// # Errors
/// Those of the call and of the wait.
pub async fn update(context: &Context, request: UpdateServiceRequest, wait: Wait, done: &str) -> Result<(), Failure> {
    let forces = request.force_new_deployment == Some(true);
    let kind = if forces { Kind::Once } else { Kind::Idempotent };
    let cluster = request.cluster.clone();
    let scales = request.desired_count.is_some();
    let mut answer = context.client.ask(kind, request).await?;
    if let Some(service) = answer.service.as_ref().filter(|service| scales && express::is_express(service)) {
        express::note_scaling(context, service);
    }
    if wait.wait {
        let context = Context { cluster: cluster.unwrap_or_default(), ..context.clone() };
        let service = answer.service.take().unwrap_or_default();
        answer.service = Some(waited(&context, &service, wait).await?);
    }
    context.screen.answer_line(&answer, || service_line(done, answer.service.as_ref(), context.screen.room()))
}

/// The service once its deployment has ended.
///
/// # Errors
/// Those of the wait, or somebody interrupts it.
pub(super) async fn waited(context: &Context, service: &Service, wait: Wait) -> Result<Service, Failure> {
    let ended = Box::pin(wait::service(context, service, wait));
    interrupt::unless(context, ended, || goes_on(service)).await
}

/// The service's counts are still those of the old tasks, and would look like a success.
pub(super) fn started_deploying(context: &Context, name: &str, service: Option<&Service>) -> String {
    let definition = service.map_or("", |service| name_of(service.task_definition()));
    context.typed(&format!(
        "started deploying {definition} to service {name}; `drydock service explain {name}` shows the progress"
    ))
}

async fn list(context: &Context, text: &str) -> Result<(), Failure> {
    let request = ListServicesRequest { cluster: context.in_cluster(), ..Default::default() };
    let mut arns = pages::service_arns(&context.client, request).await?;
    if arns.is_empty() && context.screen.format == Format::Table {
        let found = locate::ask(context, LocateRequest::default()).await.or_else(Failure::unless_denied)?;
        if !found.services.is_empty() {
            context.screen.note("note: other clusters or regions have services; `drydock ps` shows them");
        }
    }
    arns.retain(|arn| name_of(arn).contains(text));
    let services = match context.screen.format {
        Format::Table => pages::services(&context.client, &context.cluster, &arns).await?.0,
        _ => Vec::new(),
    };
    let answer = ListServicesResponse { service_arns: arns, next_token: None };
    context.screen.answer(&answer, || table(&services))
}

fn rollout(service: &Service) -> String {
    let primary = service.deployments.iter().find(|d| d.status.as_deref() == Some("PRIMARY"));
    primary.map(|d| spelling::<DeploymentRolloutState>(d.rollout_state)).unwrap_or_default()
}

/// Services for people.
#[must_use]
pub fn table(services: &[Service]) -> Table {
    let heading = ["SERVICE", "STATUS", "DESIRED", "RUNNING", "PENDING", "TASK DEFINITION", "ROLLOUT", "AGE"];
    let mut table = Table::new(&heading).spare(&["AGE", "STATUS", "PENDING", "TASK DEFINITION", "ROLLOUT"]);
    let now = now();
    for service in services {
        table.row([
            text(service.service_name.as_deref()),
            text(service.status.as_deref()),
            number(service.desired_count),
            number(service.running_count),
            number(service.pending_count),
            name_of(service.task_definition.as_deref().unwrap_or_default()).to_owned(),
            rollout(service),
            age(now, service.created_at.as_ref()),
        ]);
    }
    table
}

/// An event of a service on one line.
#[must_use]
pub fn event_line(event: &ServiceEvent) -> String {
    format!("{}  {}", clock(event.created_at.as_ref()), text(event.message.as_deref()))
}

/// The same for a terminal, for whoever knows the service: with ids as short as in tables, and no more than a few of them.
#[must_use]
pub fn event_for_people(event: &ServiceEvent) -> String {
    let time = clock(event.created_at.as_ref());
    let time = time.split('.').next().unwrap_or_default();
    format!("{time}  {}", fit::event(fit::without_service(event.message())))
}

async fn events(context: &Context, service: String, tail: Option<usize>) -> Result<(), Failure> {
    let (services, failures) =
        pages::services(&context.client, &context.cluster, std::slice::from_ref(&service)).await?;
    context.none_failed(&failures)?;
    // ECS gives the newest first.
    let newest = services.into_iter().flat_map(|service| service.events).take(tail.unwrap_or(usize::MAX));
    let mut events: Vec<ServiceEvent> = newest.collect();
    events.reverse();
    if context.screen.format != Format::Table {
        return context.screen.document(&events);
    }
    let line = if context.screen.is_for_people() { event_for_people } else { event_line };
    events.iter().try_for_each(|event| context.screen.line(&line(event)))?;
    // ECS has no event for a task that ends by itself.
    super::explain::last_failure(context, &service, |_| true).await
}
