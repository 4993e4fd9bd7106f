//! `drydock daemon`: tasks that run once on each managed instance of some capacity providers.

pub mod definition;
pub mod deploy;
mod status;

use clap::Subcommand;
use drydock_client::balancers::is_arn;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::words::name_of;
use drydock_client::pages;
use drydock_proto::ecs::{DaemonSummary, DeleteDaemonRequest, ListDaemonsRequest};

use super::logs;

/// The beginning of the group of a daemon's tasks.
pub(super) const GROUP_PREFIX: &str = "daemon:";

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a daemon on the instances of some providers of Managed Instances.
    Create(Box<deploy::Create>),
    /// Deploys a daemon again, which replaces its instances. Settings without a flag stay as they are.
    Deploy {
        /// Name or ARN.
        daemon: String,
        /// The changes.
        #[command(flatten)]
        settings: Box<deploy::Settings>,
    },
    /// Lists the daemons of the cluster.
    #[command(visible_alias = "ls")]
    List,
    /// Describes a daemon, with its latest deployment and its tasks.
    Describe {
        /// Name or ARN.
        daemon: String,
    },
    /// Lists a daemon's deployments.
    Deployments {
        /// Name or ARN.
        daemon: String,
    },
    /// Shows the logs of daemons.
    #[command(mut_arg("names", |names| names.required(true).help("The daemons' names")))]
    #[command(mut_arg("service", |service| service.hide(true)))]
    Logs(Box<logs::Arguments>),
    /// Deletes a daemon, which replaces its instances.
    Delete {
        /// Name or ARN.
        daemon: String,
    },
    /// Manages daemon task definitions.
    #[command(subcommand)]
    Definition(definition::Verb),
}

impl Verb {
    /// The cluster that the command is about. Definitions belong to no cluster.
    #[must_use]
    pub const fn subject(&self) -> Option<Subject<'static>> {
        match self {
            Self::Definition(_) => None,
            Self::Delete { .. } => Some(Subject::CLUSTER.deleted()),
            _ => Some(Subject::CLUSTER),
        }
    }
}

/// Runs the verb.
///
/// # Errors
/// A wrong file, those of the calls, or a wait that ends badly.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Create(arguments) => Box::pin(deploy::create(context, *arguments)).await,
        Verb::Deploy { daemon, settings } => {
            Box::pin(deploy::update(context, &arn_of(context, &daemon).await?, &settings)).await
        }
        Verb::List => status::list(context).await,
        Verb::Describe { daemon } => status::describe(context, &arn_of(context, &daemon).await?).await,
        Verb::Deployments { daemon } => status::deployments(context, &arn_of(context, &daemon).await?).await,
        Verb::Logs(arguments) => Box::pin(logs::run(context, arguments.of_daemons())).await,
        Verb::Delete { daemon } => {
            let request = DeleteDaemonRequest { daemon_arn: Some(arn_of(context, &daemon).await?) };
            let response = context.client.ask(Kind::Once, request).await?;
            context.screen.answer_line(&response, || format!("deleting daemon {}", name_of(&daemon)))
        }
        Verb::Definition(verb) => definition::run(context, verb).await,
    }
}

/// The operations on daemons take only ARNs.
async fn cluster_arn(context: &Context) -> Result<String, Failure> {
    let (clusters, failures) = pages::clusters(&context.client, std::slice::from_ref(&context.cluster)).await?;
    context.none_failed(&failures)?;
    clusters.into_iter().find_map(|cluster| cluster.cluster_arn).ok_or_else(|| Failure::incomplete("cluster"))
}

async fn all(context: &Context) -> Result<Vec<DaemonSummary>, Failure> {
    let cluster_arn = cluster_arn(context).await?;
    pages::all(async |next_token| {
        let request = ListDaemonsRequest { cluster_arn: Some(cluster_arn.clone()), next_token, ..Default::default() };
        let page = context.client.ask(Kind::Read, request).await?;
        Ok((page.daemon_summaries_list, page.next_token))
    })
    .await
}

async fn arn_of(context: &Context, daemon: &str) -> Result<String, Failure> {
    if is_arn(daemon) {
        return Ok(daemon.to_owned());
    }
    let mut arns = all(context).await?.into_iter().filter_map(|summary| summary.daemon_arn);
    arns.find(|arn| name_of(arn) == daemon).ok_or_else(|| Failure::Missing {
        noun: "daemon".to_owned(),
        name: format!("{daemon} in cluster {}", name_of(&context.cluster)),
    })
}

/// Whether the context's cluster has a daemon of this name.
pub(super) async fn exists(context: &Context, name: &str) -> Result<bool, Failure> {
    match arn_of(context, name).await {
        Err(Failure::Missing { .. }) => Ok(false),
        result => result.map(|_| true),
    }
}
