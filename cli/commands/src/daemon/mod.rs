//! `drydock daemon`: tasks that run once on each managed instance of some capacity providers.

pub mod definition;
pub mod deploy;
mod status;

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::words::name_of;
use drydock_proto::ecs::DeleteDaemonRequest;

use crate::logs;
use crate::shared::lookups::daemon_arn;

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
            Box::pin(deploy::update(context, &daemon_arn(context, &daemon).await?, &settings)).await
        }
        Verb::List => status::list(context).await,
        Verb::Describe { daemon } => status::describe(context, &daemon_arn(context, &daemon).await?).await,
        Verb::Deployments { daemon } => status::deployments(context, &daemon_arn(context, &daemon).await?).await,
        Verb::Logs(arguments) => Box::pin(logs::run(context, arguments.of_daemons())).await,
        Verb::Delete { daemon } => {
            let request = DeleteDaemonRequest { daemon_arn: Some(daemon_arn(context, &daemon).await?) };
            let response = context.client.ask(Kind::Once, request).await?;
            context.screen.answer_line(&response, || format!("deleting daemon {}", name_of(&daemon)))
        }
        Verb::Definition(verb) => definition::run(context, verb).await,
    }
}
