//! `drydock dev`: builds, deploys and follows a project, and updates it when a file is saved.
//!
//! The stack is deployed as it is written. Local images and overrides reach its containers through the cluster's record of the project,
//! which only agents obey. Start reading at `session.rs`.

mod changes;
mod cluster;
mod deployment;
mod images;
pub mod init;
mod patterns;
pub mod plan;
mod ports;
pub mod project;
mod record;
mod services;
mod session;
pub mod stack;
mod sync;
pub(crate) mod unfinished;
mod updates;
mod watcher;

use std::path::PathBuf;

use clap::Args;
use tokio::task::LocalSet;

use crate::arguments::Options;
use crate::failure::{EXIT_INTERRUPTED, Failure};
use crate::output::{Format, Screen};
use crate::processes::stop_signal;
use crate::up::Runtime;
use record::Record;
use session::Session;

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The project's file [default: drydock.yaml in this folder or above, or else this folder's Compose file].
    #[arg(short, long)]
    file: Option<PathBuf>,
    /// Exits when the services are steady, and leaves them running.
    #[arg(long, group = "mode")]
    once: bool,
    /// Shows what a deployment would change in the stack, and exits.
    #[arg(long, group = "mode")]
    plan: bool,
    /// Deletes the project's stack from the cluster, with its databases and local images.
    #[arg(long, group = "mode")]
    destroy: bool,
    /// The container runtime, if a cluster has to be started.
    #[arg(long, value_enum, default_value_t)]
    runtime: Runtime,
}

/// Runs the command.
///
/// # Errors
/// The project's files are wrong, its tools can't be isolated, or the first build or deployment fails.
pub async fn run(arguments: Arguments, options: &Options, screen: Screen) -> Result<(), Failure> {
    if screen.format != Format::Table {
        return Err(Failure::Usage(
            "`drydock dev` prints only text: use `drydock ps` or `drydock check` for JSON".to_owned(),
        ));
    }
    let plan = project::read(arguments.file.as_deref())?.without_aws_folders();
    let context = cluster::connect(options, arguments.runtime, screen).await?;
    let record = Record::open(&context.client, &plan).await?;
    let _claim = (!arguments.plan).then(|| record.claim()).transpose()?;
    let docker = cluster::engine(&context).await?;
    let session = Session::new(context, docker, record, plan, arguments.file.clone());

    let interruption = stop_signal();
    let work = async {
        if arguments.plan {
            deployment::preview(&session).await
        } else if arguments.destroy {
            deployment::destroy(&session).await
        } else if arguments.once {
            session.run_once().await
        } else {
            session.run().await
        }
    };
    let local_tasks = LocalSet::new();
    let outcome = tokio::select! {
        outcome = local_tasks.run_until(Box::pin(work)) => outcome,
        () = interruption => {
            session.say("The application keeps running. `drydock down` stops the cluster, and keeps its data.");
            let is_unfinished = arguments.plan || arguments.destroy || arguments.once;
            if is_unfinished { Err(Failure::Ended(EXIT_INTERRUPTED)) } else { Ok(()) }
        }
    };
    if arguments.plan || arguments.destroy {
        return outcome;
    }
    outcome.and(session.record.end_deployment().await)
}
