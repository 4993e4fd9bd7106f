//! `drydock service timeline`: the events of services and their tasks that failed, in the order of time.

use std::collections::BTreeMap;

use clap::Args;
use drydock_proto::ecs::{
    DesiredStatus, Failure as EcsFailure, ListServicesRequest, ListTasksRequest, Task, TaskStopCode,
};
use drydock_words::failure::{failed_checks, in_short};
use drydock_words::fit;
use prost_types::Timestamp;
use serde::Serialize;

use super::{Context, logs, pages};
use crate::failure::Failure;
use crate::output::Format;
use crate::output::words::{clock, name_of, short_id};

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Name or ARN; all that aren't deleted where none is given.
    service: Option<String>,
    /// Services of all clusters, not only of --cluster.
    #[arg(long)]
    all_clusters: bool,
    /// Only what happened in this last time (10m, 2h), or since a moment (2026-01-23T17:57:58Z).
    #[arg(long, value_name = "TIME", value_parser = logs::since)]
    since: Option<Timestamp>,
    /// Only lines with this text.
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
}

/// Something that happened to a service.
#[derive(Debug, Serialize)]
struct Entry {
    /// Seconds since 1970, as in ECS's answers.
    at: f64,
    #[serde(skip)]
    time: Timestamp,
    cluster: String,
    service: String,
    message: String,
}

/// Runs the command.
///
/// # Errors
/// Those of the calls; or the cluster has no such service.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let clusters = if arguments.all_clusters {
        pages::cluster_arns(&context.client).await?
    } else {
        vec![context.cluster.clone()]
    };
    let (mut entries, mut missing) = (Vec::new(), Vec::new());
    for cluster in &clusters {
        entries.extend(of_cluster(context, cluster, arguments.service.as_ref(), &mut missing).await?);
    }
    if arguments.service.is_some() && missing.len() == clusters.len() {
        context.none_failed(&missing)?;
    }
    entries.retain(|entry| {
        arguments.since.is_none_or(|since| entry.time.seconds >= since.seconds)
            && arguments.filter.as_ref().is_none_or(|text| entry.message.contains(text))
    });
    entries.sort_by_key(|entry| (entry.time.seconds, entry.time.nanos));
    if context.screen.format != Format::Table {
        return context.screen.document(&entries);
    }
    entries.iter().try_for_each(|entry| {
        let cluster = if clusters.len() > 1 { format!("{}/", entry.cluster) } else { String::new() };
        let message = fit::event(fit::without_service(&entry.message));
        context.screen.line(&format!("{}  {cluster}{}  {message}", clock(Some(&entry.time)), entry.service))
    })
}

async fn of_cluster(
    context: &Context,
    cluster: &str,
    service: Option<&String>,
    missing: &mut Vec<EcsFailure>,
) -> Result<Vec<Entry>, Failure> {
    let (client, named) = (&context.client, Some(cluster.to_owned()));
    let names = match service {
        Some(service) => vec![service.clone()],
        None => {
            pages::service_arns(client, ListServicesRequest { cluster: named.clone(), ..Default::default() }).await?
        }
    };
    let (services, failures) = pages::services(client, cluster, &names).await?;
    missing.extend(failures);
    let entry = |service: &str, time: Option<Timestamp>, message: String| {
        let time = time.unwrap_or_default();
        #[allow(clippy::cast_precision_loss, reason = "exact for millions of years")]
        let at = time.seconds as f64 + f64::from(time.nanos / 1_000_000) / 1_000.0;
        Entry { at, time, cluster: name_of(cluster).to_owned(), service: service.to_owned(), message }
    };
    let (mut entries, mut groups) = (Vec::new(), BTreeMap::new());
    for service in &services {
        let (name, events) = (service.service_name(), service.events.iter().rev());
        entries.extend(events.map(|event| entry(name, event.created_at, event.message().to_owned())));
        groups.insert(format!("service:{name}"), name);
    }
    // ECS has no event for a task that ends by itself.
    let desired_status = Some(DesiredStatus::Stopped.into());
    let service_name = service.and(services.first()).and_then(|service| service.service_name.clone());
    let stopped = pages::task_arns(
        client,
        ListTasksRequest { cluster: named, desired_status, service_name, ..Default::default() },
    );
    for task in pages::tasks(client, cluster, &stopped.await?).await?.0.iter().filter(|task| has_failed(task)) {
        let Some(service) = groups.get(task.group()) else { continue };
        let (id, why) = (short_id(task.task_arn()), in_short(task.stopped_reason(), &task.containers));
        entries.push(entry(service, task.stopping_at.or(task.stopped_at), format!("task {id} failed: {why}")));
    }
    Ok(entries)
}

/// Of a service's task, which isn't meant to end.
fn has_failed(task: &Task) -> bool {
    match task.stop_code() {
        TaskStopCode::TaskFailedToStart | TaskStopCode::EssentialContainerExited => true,
        TaskStopCode::ServiceSchedulerInitiated => failed_checks(task.stopped_reason()),
        _ => false,
    }
}
