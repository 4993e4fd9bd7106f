//! `drydock service`.

pub mod calls;
pub mod create;
pub mod deploy;
pub mod description;
mod express;
mod images;
pub mod open;
mod probe;
pub mod revisions;
pub mod rollback;
pub mod traffic;

use std::path::PathBuf;

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::{self, Subject};
use drydock_client::output::Format;
use drydock_client::output::words::name_of;
use drydock_client::pages;
use drydock_client::service_flags::UpdateFlags;
use drydock_model::requests::services as rules;
use drydock_proto::control::LocateRequest;
use drydock_proto::ecs::{
    DeleteServiceRequest, DescribeServicesResponse, ListServicesRequest, ListServicesResponse, ServiceEvent,
    ServiceVolumeConfigurationList, UpdateServiceRequest,
};

use self::calls::{from_file, update};
use self::description::table;
use crate::shared::explain;
use crate::shared::inputs::placed;
use crate::shared::lines::service_line;
use crate::shared::wait::{Wait, event_for_people, event_line};
use crate::timeline;
use crate::volume_flags::VolumeFlags;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a service, from flags, a file, or both.
    ///
    /// With --image, creates an Express service with a load balancer, scaling and logs, waits until it is healthy, and prints its URL.
    Create(Box<create::Arguments>),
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
    Deploy(Box<deploy::Arguments>),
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

/// Runs the verb.
///
/// # Errors
/// A wrong file, those of the calls, an answer with failures, or a wait that ends badly.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create(arguments) => Box::pin(create::run(context, *arguments)).await,
        Verb::Update { service, file, flags, volume, wait } => {
            let (mut request, source) = from_file::<UpdateServiceRequest>(context, file.as_deref())?;
            flags.merge(service, &mut request);
            if let Some(volume) = volume.of_service(context).await? {
                request.volume_configurations = Some(ServiceVolumeConfigurationList { items: vec![volume] });
            }
            request.cluster = context.cluster_over(request.cluster);
            let rules = |request: &_| rules::update_service(request).err();
            update(context, request, wait, "updated").await.map_err(|failure| placed(failure, source.as_ref(), rules))
        }
        Verb::Deploy(arguments) => Box::pin(deploy::run(context, *arguments)).await,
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
            description::show(context, &answer).await?;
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
        Verb::Revisions { service } => revisions::run(context, &service).await,
        Verb::Traffic { service } => traffic::run(context, &service).await,
        Verb::Timeline(arguments) => timeline::run(context, arguments).await,
    }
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
    explain::last_failure(context, &service, |_| true).await
}
