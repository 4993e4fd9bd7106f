//! `drydock restart`, `stop` and `start`. They change what a project's services run, but nothing that the stack's tools read.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::locate;
use drydock_client::output::reminder::Reminder;
use drydock_client::runtime::stop_signal;
use drydock_explain::nearest::nearest;
use drydock_local::up::console::Console;
use drydock_proto::control::LocateRequest;

use super::services::{LOOK_PAUSE, Service, Services};

/// The wait for the services. They go on without the command afterwards.
const WAIT_MAX: Duration = Duration::from_secs(300);

/// Arguments of the commands.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The services [default: all services of the project].
    #[arg(value_name = "SERVICE")]
    services: Vec<String>,
}

/// Which of the commands it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    /// Replaces the tasks, and starts a stopped service.
    Restart,
    /// Stops the tasks.
    Stop,
    /// Undoes a stop.
    Start,
}

async fn select(context: &Context, names: &[String]) -> Result<Vec<Service>, Failure> {
    let found = locate::ask(context, LocateRequest::default()).await?;
    let mut places = found.services;
    places.retain(|place| {
        !place.deleted
            && (!context.cluster_is_named || place.cluster == context.cluster)
            && context.client.region().is_none_or(|region| region == place.region)
    });
    if let Some(unknown) = names.iter().find(|name| places.iter().all(|place| place.service != **name)) {
        let suggestion = nearest(unknown, places.iter().map(|place| place.service.as_str()));
        let suggestion = suggestion.map(|name| format!("; did you mean {name}?")).unwrap_or_default();
        return Err(Failure::Usage(format!("there is no service {unknown}{suggestion}")));
    }
    let mut services = Vec::new();
    for place in places.iter().filter(|place| names.is_empty() || names.contains(&place.service)) {
        services.extend(Service::read(context.at(place, &found.region)?, &place.service).await?);
    }
    if let Some(outsider) = services.iter().find(|service| service.project.is_none() && !names.is_empty()) {
        let name = outsider.name();
        return Err(Failure::Usage(format!(
            "{name} belongs to no project of `drydock dev`: use `drydock service deploy {name}` or `drydock service scale`"
        )));
    }
    services.retain(|service| service.project.is_some());
    let projects: BTreeSet<_> = services.iter().map(|service| &service.project).collect();
    match projects.len() {
        0 => Err(Failure::Usage("the cluster has no service of a project: `drydock dev` deploys one".to_owned())),
        2.. if names.is_empty() => {
            Err(Failure::Usage("the cluster has several projects: name the services".to_owned()))
        }
        _ => Ok(services),
    }
}

/// Runs one of the commands, and waits for its result.
///
/// # Errors
/// A service doesn't exist or belongs to no project, or doesn't get there in time.
pub async fn run(context: &Context, verb: Verb, arguments: Arguments) -> Result<(), Failure> {
    let mut selected = select(context, &arguments.services).await?;
    if verb == Verb::Stop {
        for daemon in selected.extract_if(.., |service| service.is_daemon()) {
            context
                .screen
                .note(&format!("note: {} is a DAEMON service, which has no count and keeps running", daemon.name()));
        }
    }
    let services = Services::new(context.clone());
    let interruption = stop_signal();
    // The tasks that a restart must get rid of.
    let mut awaited = Vec::new();
    for service in selected {
        let tasks = if verb == Verb::Restart { service.tasks().await? } else { Vec::new() };
        service.scale(Some(verb == Verb::Stop), (verb != Verb::Restart).then_some(0)).await?;
        let old_tasks: BTreeSet<String> = tasks.into_iter().filter_map(|task| task.task_arn).collect();
        if verb != Verb::Stop
            && Service::read(service.context.clone(), service.name()).await?.is_some_and(|now| now.count.steady == 0)
        {
            context.screen.note(&format!("{} has a count of 0, so no task starts", service.name()));
            continue;
        }
        awaited.push((service.context.clone(), service.name().to_owned(), old_tasks.clone()));
        if !old_tasks.is_empty() {
            services.redeploy(service, &BTreeSet::new()).await?;
        }
    }
    let waiting = async {
        let deadline = Instant::now() + WAIT_MAX;
        for (context, name, old_tasks) in &awaited {
            let _reminder = Reminder::start(format!("{name}; see `drydock service explain {name}`"));
            while services.has_rollouts() || !has_arrived(context, name, old_tasks).await? {
                if Instant::now() >= deadline {
                    return Err(Failure::Wait(format!(
                        "{name} still isn't ready: see `drydock service explain {name}`"
                    )));
                }
                tokio::time::sleep(LOOK_PAUSE).await;
            }
            if old_tasks.is_empty() {
                context
                    .screen
                    .note(&format!("{name} {}", if verb == Verb::Stop { "has stopped" } else { "is running" }));
            }
        }
        Ok(())
    };
    let console = Console::new(&context.screen);
    let outcome = tokio::select! {
        outcome = Box::pin(waiting) => outcome,
        () = Box::pin(services.follow_rollouts(&console)) => Ok(()),
        () = interruption => Err(Failure::Ended(EXIT_INTERRUPTED)),
    };
    outcome.and(services.abandon_rollouts().await)
}

async fn has_arrived(context: &Context, name: &str, old_tasks: &BTreeSet<String>) -> Result<bool, Failure> {
    let Some(service) = Service::read(context.clone(), name).await? else { return Ok(true) };
    let tasks = service.tasks().await?;
    if tasks.iter().any(|task| old_tasks.contains(task.task_arn())) {
        return Err(Failure::Wait(format!(
            "{name} keeps its old tasks, because the new ones failed: see `drydock service explain {name}`"
        )));
    }
    if service.count.steady == 0 { Ok(tasks.is_empty()) } else { service.is_serving().await }
}
