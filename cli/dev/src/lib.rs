//! `drydock dev`: builds, deploys and follows a project, and updates it when a file is saved.
//!
//! The stack is deployed as it is written. Local images and overrides reach its containers through the cluster's record of the project,
//! which only agents obey. Start reading at `session.rs`.

mod activity;
mod changes;
mod cluster;
mod deployment;
mod health_lines;
pub mod images;
pub mod lifecycle;
mod machine_wide;
mod outside;
mod patterns;
mod ports;
mod record;
mod replacement;
mod rollback;
mod services;
mod session;
mod start_failures;
mod sync;
pub mod unfinished;
mod updates;
mod versions;
mod watcher;

use std::path::PathBuf;

use clap::Args;
use cluster::Connection;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::options::{CLUSTER_DEFAULT, Options};
use drydock_client::output::{Format, Screen};
use drydock_client::runtime::stop_signal;
use drydock_local::projects;
use drydock_local::projects::registry::Registry;
use drydock_local::projects::{Place, forget};
use drydock_local::up::Runtime;
use drydock_project::project;
use record::Record;
use session::Session;
use tokio::task::LocalSet;

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The project's file [default: drydock.yaml in this folder or above, or else this folder's Compose file].
    #[arg(short, long)]
    file: Option<PathBuf>,
    /// Exits when the services are steady and run the current build, and leaves them running. The exit code is 4 if something fails.
    #[arg(long, group = "mode")]
    once: bool,
    /// Shows what a deployment would change in the stack, and exits.
    #[arg(long, group = "mode")]
    plan: bool,
    /// Deletes the project's stack from the cluster, with its databases and local images.
    #[arg(long, group = "mode")]
    destroy: bool,
    /// Puts a new project into the cluster of a plain `drydock up`, instead of a cluster of its own. The folder remembers this choice.
    #[arg(long)]
    shared: bool,
    /// Whether networks and permissions fail as they would on AWS. With `false`, such mistakes are only reported. The project's own
    /// cluster is restarted if necessary [default: `like_aws` in drydock.yaml, or true].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    like_aws: Option<bool>,
    /// Runs the project's own cluster in Drydock's image, as `up --image` does. The folder remembers this choice [default: only on macOS,
    /// or if the engine has a network of its own].
    #[arg(long, value_name = "IMAGE", num_args = 0..=1, default_missing_value = drydock_local::up::container::images::LOCAL, conflicts_with = "shared")]
    image: Option<String>,
    /// The container runtime, if a cluster has to be started.
    #[arg(long, value_enum, default_value_t)]
    runtime: Runtime,
}

/// The file or folder from which the project is read. A Compose project is found from its subfolders once it has run.
fn project_path(arguments: &Arguments, options: &Options) -> Result<Option<PathBuf>, Failure> {
    if arguments.file.is_some() || projects::is_named(options) {
        return Ok(arguments.file.clone());
    }
    Ok(match Place::here(&Registry::read()?)? {
        Place::Started { root, .. } => Some(root),
        Place::Unstarted | Place::Outside => None,
    })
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
    let file = project_path(&arguments, options)?;
    let plan = project::read(file.as_deref())?.without_aws_folders();
    let request = cluster::Request { arguments: &arguments, options, plan: &plan, screen };
    let Some(Connection { client, project }) = Box::pin(request.connect()).await? else {
        return drydock_client::output::print(&format!(
            "{} has no cluster, so nothing was changed\n",
            plan.folder.display()
        ));
    };
    let client = match plan.account.region.as_deref().filter(|_| client.region().is_none()) {
        Some(region) => client.in_region(Some(region))?,
        None => client,
    };
    let context = Context { client, screen, cluster: CLUSTER_DEFAULT.to_owned(), cluster_is_named: false };
    let record = Record::open(&context.client, &plan, project.as_ref()).await?;
    let _claim = (!arguments.plan).then(|| record.claim()).transpose()?;
    let docker = cluster::engine(&context).await?;
    let session = Session::new(context, docker, record, plan, file);

    let interruption = stop_signal();
    let work = async {
        if arguments.plan {
            deployment::preview(&session).await
        } else if arguments.destroy {
            deployment::destroy(&session).await?;
            let Some(project) = &project else { return Ok(()) };
            let Some(cluster) = &project.cluster else { return forget::sharer(&project.folder) };
            let down = projects::down_command(&cluster.data_dir()?);
            session.say(&format!("Its cluster keeps running until `{down} --volumes` removes it."));
            session.say("Without a project, a cluster holds no deliveries to other machines.");
            Ok(())
        } else if arguments.once {
            session.run_once().await
        } else {
            session.run().await
        }
    };
    let local_tasks = LocalSet::new();
    let has_builds = !arguments.plan && !arguments.destroy;
    let outcome = tokio::select! {
        outcome = local_tasks.run_until(Box::pin(work)) => outcome,
        () = Box::pin(session.activity.follow(&session.context.client, &session.record.name)), if has_builds => Ok(()),
        () = interruption => {
            session.say(if arguments.destroy {
                "The stack may be partly deleted. `drydock dev --destroy` continues."
            } else {
                "The application keeps running. `drydock down` stops the cluster, and keeps its data."
            });
            let is_unfinished = arguments.plan || arguments.destroy || arguments.once;
            if is_unfinished { Err(Failure::Ended(EXIT_INTERRUPTED)) } else { Ok(()) }
        }
    };
    if !has_builds {
        return outcome;
    }
    session.activity.send(&session.context.client, &session.record.name).await;
    outcome.and(session.record.end_deployment().await)
}
