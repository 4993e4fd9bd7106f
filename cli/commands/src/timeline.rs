//! `drydock service timeline`: the events and deployments of services and their tasks that failed, in the order of time.
//! `drydock task timeline`: the steps of a task.

use std::collections::BTreeSet;

use clap::Args;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::words::{clock, duration, instant, millis, name_of, now, short_id};
use drydock_client::output::{Format, Table};
use drydock_client::{ids, pages};
use drydock_explain::failure::{failed_checks, in_short};
use drydock_explain::{fit, steps};
use drydock_proto::ecs::{
    DeploymentRolloutState, DesiredStatus, Failure as EcsFailure, ListServicesRequest, ListTasksRequest,
    ServiceDeploymentStatus, Task, TaskStopCode,
};
use prost_types::Timestamp;
use serde::Serialize;
use serde_json::json;

use crate::shared::{deployments, explain, inputs};

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Name or ARN [default: all services, including deleted services whose tasks are still listed].
    service: Option<String>,
    /// Shows the services of all clusters, not only of --cluster.
    #[arg(long)]
    all_clusters: bool,
    /// Only entries newer than a duration (10m, 2h) or a timestamp (2026-01-23T17:57:58Z).
    #[arg(long, value_name = "TIME", value_parser = inputs::since)]
    since: Option<Timestamp>,
    /// Only lines that contain this text.
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
}

impl Arguments {
    pub(super) fn subject(&self) -> Subject<'_> {
        Subject::service(self.service.as_ref().filter(|_| !self.all_clusters))
    }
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
    let context = &Context { cluster: cluster.to_owned(), ..context.clone() };
    let (client, named) = (&context.client, Some(cluster.to_owned()));
    let desired_status = Some(DesiredStatus::Stopped.into());
    let service_name = service.map(|service| name_of(service).to_owned());
    let request = ListTasksRequest { cluster: named.clone(), desired_status, service_name, ..Default::default() };
    let stopped = match pages::task_arns(client, request).await {
        // DescribeServices says below that it is missing.
        Err(Failure::Ecs { exception, .. }) if exception == "ServiceNotFoundException" => Vec::new(),
        arns => pages::tasks(client, cluster, &arns?).await?.0,
    };
    let names: BTreeSet<String> = match service {
        Some(service) => [service.clone()].into(),
        None => {
            let listed =
                pages::service_arns(client, ListServicesRequest { cluster: named, ..Default::default() }).await?;
            // No request lists those that are deleted.
            listed
                .iter()
                .map(|arn| name_of(arn))
                .chain(stopped.iter().filter_map(service_of))
                .map(str::to_owned)
                .collect()
        }
    };
    let (services, failures) = pages::services(client, cluster, &Vec::from_iter(names)).await?;
    missing.extend(failures);
    let entry = |service: &str, time: Option<Timestamp>, message: String| {
        let time = time.unwrap_or_default();
        Entry { at: seconds(&time), time, cluster: name_of(cluster).to_owned(), service: service.to_owned(), message }
    };
    let (mut entries, mut found) = (Vec::new(), BTreeSet::new());
    for service in &services {
        let (name, events) = (service.service_name(), service.events.iter().rev());
        entries.extend(events.map(|event| entry(name, event.created_at, event.message().to_owned())));
        entries.extend(deployments(context, name).await?.into_iter().map(|(at, told)| entry(name, Some(at), told)));
        found.insert(name);
    }
    // ECS has no event for a task that ends by itself.
    for task in stopped.iter().filter(|task| has_failed(task)) {
        let Some(service) = service_of(task).filter(|name| found.contains(name)) else { continue };
        let (id, why) = (short_id(task.task_arn()), in_short(task.stopped_reason(), &task.containers));
        entries.push(entry(service, task.stopping_at.or(task.stopped_at), format!("task {id} failed: {why}")));
    }
    Ok(entries)
}

fn service_of(task: &Task) -> Option<&str> {
    task.group().strip_prefix("service:")
}

/// Since 1970, as in ECS's answers.
#[allow(clippy::cast_precision_loss, reason = "exact for thousands of years")]
fn seconds(time: &Timestamp) -> f64 {
    millis(time) as f64 / 1_000.0
}

/// How each deployment went, at its end, or now where it goes on.
async fn deployments(context: &Context, service: &str) -> Result<Vec<(Timestamp, String)>, Failure> {
    let briefs = deployments::all(context, service).await?;
    let revisions = deployments::revisions(context, deployments::targets(&briefs)).await?;
    let told = briefs.iter().rev().filter_map(|brief| {
        let definition = name_of(revisions.get(brief.target_service_revision_arn())?.task_definition());
        let state = match brief.status() {
            ServiceDeploymentStatus::Successful => DeploymentRolloutState::Completed,
            ServiceDeploymentStatus::RollbackRequested
            | ServiceDeploymentStatus::RollbackInProgress
            | ServiceDeploymentStatus::RollbackSuccessful
            | ServiceDeploymentStatus::RollbackFailed => DeploymentRolloutState::Failed,
            _ => DeploymentRolloutState::InProgress,
        };
        let end = brief.finished_at.unwrap_or_else(|| instant(now() + 1));
        let took = millis(&end).saturating_sub(millis(&brief.created_at?));
        let why = brief.status_reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        Some((end, steps::of_deployment(definition, state, brief.finished_at.is_some(), took) + &why))
    });
    Ok(told.collect())
}

/// Of a service's task, which isn't meant to end.
fn has_failed(task: &Task) -> bool {
    match task.stop_code() {
        TaskStopCode::TaskFailedToStart | TaskStopCode::EssentialContainerExited => true,
        TaskStopCode::ServiceSchedulerInitiated => failed_checks(task.stopped_reason()),
        _ => false,
    }
}

/// Runs `task timeline`.
///
/// # Errors
/// Those of the calls.
pub async fn of_task(context: &Context, task: &str) -> Result<(), Failure> {
    let answer = explain::ask_task(context, ids::task(context, task).await?).await?;
    let task = answer.task.unwrap_or_default();
    let steps = steps::of_task(&task, answer.now.as_ref());
    let told = |step: &steps::Step| json!({ "step": step.name, "began": seconds(&step.began), "tookMs": step.took });
    context.screen.answer(&steps.iter().map(told).collect::<Vec<_>>(), || {
        let mut table = Table::new(&["STEP", "BEGAN", "TOOK"]);
        for step in &steps {
            table.row([step.name.to_owned(), clock(Some(&step.began)), duration(step.took)]);
        }
        if let Some(at) = &task.stopped_at {
            table.row(["Stopped".to_owned(), clock(Some(at)), String::new()]);
        }
        table
    })
}
