//! Describes and lists daemons, their revisions and their deployments. As on AWS, a missing cluster merely has no daemons.

use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, Query, millis, timestamp};
use drydock_model::pagination::Page;
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_model::wire;
use drydock_proto::ecs::{self, DaemonDeploymentRollbackMonitorsStatus as Monitor, DaemonDeploymentStatus as Status};

use crate::census::Census;
use crate::documents::not_found;
use crate::limits::{DEPLOYMENTS_PAGE, DESCRIBED_MAX, PAGE_MAX};
use crate::{Daemon, Deployment, Revision, arns};

pub(crate) fn describe_daemon(
    query: &Query<'_>,
    request: &ecs::DescribeDaemonRequest,
) -> Result<ecs::DescribeDaemonResponse, AwsError> {
    let arn = request.daemon_arn();
    let daemon = Daemon::load(query, arn)?.ok_or_else(|| not_found(arn, format!("Daemon not found: {arn:.1000}")))?;
    let census = Census::take(query, &daemon);
    let detail = ecs::DaemonDetail {
        daemon_arn: Some(daemon.arn(query.scope)),
        cluster_arn: Some(daemon.cluster_arn(query.scope)),
        status: Some(daemon.status().into()),
        current_revisions: census.revisions(&daemon).iter().map(|arn| task_counts(census.count(arn))).collect(),
        deployment_arn: daemon.deployment_arn(),
        created_at: Some(timestamp(daemon.created_at)),
        updated_at: Some(timestamp(daemon.updated_at)),
    };
    Ok(ecs::DescribeDaemonResponse { daemon: Some(detail) })
}

fn task_counts(instances: ecs::DaemonDeploymentRevisionDetail) -> ecs::DaemonRevisionDetail {
    let providers = instances.capacity_providers.into_iter().map(|provider| ecs::DaemonCapacityProvider {
        arn: provider.arn,
        running_count: provider.running_instance_count,
        without_daemon_count: provider.without_daemon_instance_count,
    });
    ecs::DaemonRevisionDetail {
        arn: instances.arn,
        capacity_providers: providers.collect(),
        total_running_count: instances.total_running_instance_count,
        total_without_daemon_count: instances.total_without_daemon_instance_count,
    }
}

pub(crate) fn list_daemons(
    query: &Query<'_>,
    request: &ecs::ListDaemonsRequest,
) -> Result<ecs::ListDaemonsResponse, AwsError> {
    let cluster = match request.cluster_arn() {
        "" => DEFAULT_CLUSTER,
        reference => arns::name(query.scope, arns::CLUSTER, reference)?,
    };
    let list = format!("ListDaemons {cluster}");
    let page = Page::new(list, request.next_token.as_deref(), request.max_results, PAGE_MAX, PAGE_MAX)?;
    let providers = request.capacity_provider_arns.iter().map(|arn| arns::name(query.scope, arns::PROVIDER, arn));
    let providers = providers.collect::<Result<Vec<_>, _>>()?;
    let matches = Daemon::of_cluster(query.state, query.scope, cluster)
        .into_iter()
        .filter(|daemon| page.after.as_ref().is_none_or(|after| daemon.name > *after))
        .filter(|daemon| providers.is_empty() || providers.iter().any(|provider| daemon.covers(Some(*provider))));
    let (daemons, next_token) = page.cut(matches, |daemon| daemon.name.clone());
    let summaries = daemons.iter().map(|daemon| ecs::DaemonSummary {
        daemon_arn: Some(daemon.arn(query.scope)),
        status: Some(daemon.status().into()),
        created_at: Some(timestamp(daemon.created_at)),
        updated_at: Some(timestamp(daemon.updated_at)),
    });
    Ok(ecs::ListDaemonsResponse { daemon_summaries_list: summaries.collect(), next_token })
}

/// Describes revisions or deployments. `describe` gets each ARN with the daemon that it belongs to.
fn describe_each<T>(
    query: &Query<'_>,
    kind: &str,
    requested: &[String],
    describe: impl Fn(&Daemon, &str) -> Option<T>,
) -> Result<(Vec<T>, Vec<ecs::Failure>), AwsError> {
    if requested.len() > DESCRIBED_MAX {
        return Err(AwsError::invalid_parameter(Aws, format!("Specify up to {DESCRIBED_MAX} {kind} ARNs.")));
    }
    let mut descriptions = Vec::new();
    let mut failures = Vec::new();
    for arn in requested {
        let parts = arns::path(query.scope, kind, arn)?.rsplit_once('/');
        let daemon = parts.and_then(|(path, _)| query.state.document::<Daemon>(query.scope, path));
        match daemon.and_then(|daemon| describe(&daemon, arn)) {
            Some(description) => descriptions.push(description),
            None => {
                failures.push(ecs::Failure { arn: Some(arn.clone()), reason: Some("MISSING".to_owned()), detail: None })
            }
        }
    }
    Ok((descriptions, failures))
}

pub(crate) fn describe_daemon_revisions(
    query: &Query<'_>,
    request: &ecs::DescribeDaemonRevisionsRequest,
) -> Result<ecs::DescribeDaemonRevisionsResponse, AwsError> {
    let (daemon_revisions, failures) =
        describe_each(query, arns::REVISION, &request.daemon_revision_arns, |daemon, arn| {
            Some(render_revision(query, daemon, query.state.document(query.scope, arn)?))
        })?;
    Ok(ecs::DescribeDaemonRevisionsResponse { daemon_revisions, failures })
}

fn render_revision(query: &Query<'_>, daemon: &Daemon, mut revision: Revision) -> ecs::DaemonRevision {
    // Only agents resolve an image's tag.
    let started_by = revision.started_by();
    let cluster = daemon.cluster_id(query.state, query.scope);
    let task =
        cluster.and_then(|cluster| query.state.tasks_started_by(cluster, &started_by).find(|task| task.is_running()));
    for (image, container) in revision.images.iter_mut().zip(task.into_iter().flat_map(|task| task.containers.iter())) {
        if let Some(digest) = &container.image_digest {
            image.image_digest = Some(digest.to_string());
        }
    }
    let propagation =
        if revision.propagates_tags { ecs::DaemonPropagateTags::Daemon } else { ecs::DaemonPropagateTags::None };
    ecs::DaemonRevision {
        daemon_revision_arn: Some(revision.arn),
        cluster_arn: Some(daemon.cluster_arn(query.scope)),
        daemon_arn: Some(daemon.arn(query.scope)),
        daemon_task_definition_arn: Some(revision.definition_arn),
        created_at: Some(timestamp(revision.created_at)),
        container_images: revision.images,
        propagate_tags: Some(propagation.into()),
        enable_ecs_managed_tags: Some(revision.enable_ecs_managed_tags),
        enable_execute_command: Some(revision.enable_execute_command),
        critical: Some(revision.is_critical),
    }
}

pub(crate) fn describe_daemon_deployments(
    query: &Query<'_>,
    request: &ecs::DescribeDaemonDeploymentsRequest,
) -> Result<ecs::DescribeDaemonDeploymentsResponse, AwsError> {
    let requested = &request.daemon_deployment_arns;
    let (daemon_deployments, failures) = describe_each(query, arns::DEPLOYMENT, requested, |daemon, arn| {
        let latest = daemon.deployment.clone().filter(|deployment| deployment.arn == arn);
        Some(render_deployment(query, daemon, latest.or_else(|| query.state.document(query.scope, arn))?))
    })?;
    Ok(ecs::DescribeDaemonDeploymentsResponse { daemon_deployments, failures })
}

fn monitor_status(deployment: &Deployment, is_enabled: bool, is_triggered: bool) -> Monitor {
    match deployment.ended_at {
        _ if !is_enabled => Monitor::Disabled,
        _ if is_triggered => Monitor::Triggered,
        Some(_) => Monitor::MonitoringComplete,
        None => Monitor::Monitoring,
    }
}

fn render_deployment(query: &Query<'_>, daemon: &Daemon, deployment: Deployment) -> ecs::DaemonDeployment {
    let has_tripped = deployment.failure_count >= deployment.threshold();
    let breaker = ecs::DaemonCircuitBreaker {
        failure_count: i32::try_from(deployment.failure_count).ok(),
        status: Some(monitor_status(&deployment, deployment.target.is_some(), has_tripped).into()),
        threshold: i32::try_from(deployment.threshold()).ok(),
    };
    let has_fired = !deployment.triggered_alarms.is_empty();
    let alarms = ecs::DaemonDeploymentAlarms {
        status: Some(monitor_status(&deployment, !deployment.alarms().is_empty(), has_fired).into()),
        alarm_names: deployment.alarms().to_vec(),
        triggered_alarm_names: deployment.triggered_alarms.clone(),
    };
    let is_stopped = deployment.status() == Status::Stopped;
    ecs::DaemonDeployment {
        daemon_deployment_arn: Some(deployment.arn),
        cluster_arn: Some(daemon.cluster_arn(query.scope)),
        status: Some(deployment.status),
        status_reason: Some(deployment.reason),
        // The target of a deletion is the daemon's last revision, which is the first source.
        target_daemon_revision: deployment.target.or_else(|| deployment.sources.first().cloned()),
        source_daemon_revisions: deployment.sources,
        circuit_breaker: Some(breaker),
        alarms: Some(alarms),
        rollback: deployment.rollback,
        deployment_configuration: deployment.configuration,
        created_at: Some(timestamp(deployment.created_at)),
        started_at: deployment.started_at.map(timestamp),
        stopped_at: deployment.ended_at.filter(|_| is_stopped).map(timestamp),
        finished_at: deployment.ended_at.map(timestamp),
    }
}

pub(crate) fn list_daemon_deployments(
    query: &Query<'_>,
    request: &ecs::ListDaemonDeploymentsRequest,
) -> Result<ecs::ListDaemonDeploymentsResponse, AwsError> {
    wire::json_len(request)?;
    let path = arns::path(query.scope, arns::DAEMON, request.daemon_arn())?;
    let list = format!("ListDaemonDeployments {path}");
    let page = Page::new(list, request.next_token.as_deref(), request.max_results, DEPLOYMENTS_PAGE, PAGE_MAX)?;
    // This operation has no DaemonNotFoundException in AWS's model.
    let Some(daemon) = query.state.document::<Daemon>(query.scope, path) else {
        return Ok(ecs::ListDaemonDeploymentsResponse::default());
    };
    let before = request.created_at.as_ref().and_then(|range| range.before.as_ref()).map(millis);
    let after = request.created_at.as_ref().and_then(|range| range.after.as_ref()).map(millis);
    let key = |deployment: &Deployment| format!("{:020}", deployment.number);
    let matches = daemon
        .deployment
        .iter()
        .cloned()
        .chain(daemon.history(query.state, query.scope))
        .filter(|deployment| page.after.as_ref().is_none_or(|last| key(deployment) < *last))
        .filter(|deployment| request.status.is_empty() || request.status.contains(&deployment.status))
        .filter(|deployment| before.is_none_or(|at| deployment.created_at < at))
        .filter(|deployment| after.is_none_or(|at| deployment.created_at > at));
    let (deployments, next_token) = page.cut(matches, key);
    let summaries = deployments.into_iter().map(|deployment| {
        let description = render_deployment(query, &daemon, deployment);
        ecs::DaemonDeploymentSummary {
            daemon_deployment_arn: description.daemon_deployment_arn,
            daemon_arn: Some(daemon.arn(query.scope)),
            cluster_arn: description.cluster_arn,
            status: description.status,
            status_reason: description.status_reason,
            target_daemon_revision_arn: description.target_daemon_revision.and_then(|revision| revision.arn),
            created_at: description.created_at,
            started_at: description.started_at,
            stopped_at: description.stopped_at,
            finished_at: description.finished_at,
        }
    });
    Ok(ecs::ListDaemonDeploymentsResponse { daemon_deployments: summaries.collect(), next_token })
}
