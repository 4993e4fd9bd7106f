//! Reads a service's deployments and revisions.

use std::collections::BTreeMap;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::{clock, instant, now, number, spelling, text, until};
use drydock_client::pages;
use drydock_proto::ecs::{
    DeploymentLifecycleHookAction, DeploymentLifecycleHookStatus, DescribeServiceDeploymentsRequest,
    DescribeServiceDeploymentsResponse, DescribeServiceRevisionsRequest, ListServiceDeploymentsRequest,
    ListServiceDeploymentsResponse, ServiceDeployment, ServiceDeploymentBrief, ServiceDeploymentLifecycleStage,
    ServiceDeploymentRollbackMonitorsStatus, ServiceDeploymentStatus, ServiceRevision,
};

/// Revisions of one DescribeServiceRevisions.
const REVISIONS_A_CALL: usize = 20;

/// Revisions of services by their ARNs.
///
/// # Errors
/// Those of the calls.
pub async fn revisions(context: &Context, mut arns: Vec<String>) -> Result<BTreeMap<String, ServiceRevision>, Failure> {
    arns.sort_unstable();
    arns.dedup();
    let mut found = BTreeMap::new();
    for arns in arns.chunks(REVISIONS_A_CALL) {
        let request = DescribeServiceRevisionsRequest { service_revision_arns: arns.to_vec() };
        let answer = context.client.ask(Kind::Read, request).await?;
        let revisions = answer.service_revisions.into_iter();
        found.extend(revisions.filter_map(|revision| Some((revision.service_revision_arn.clone()?, revision))));
    }
    Ok(found)
}

/// The ARNs of the revisions that deployments go to.
#[must_use]
pub fn targets(deployments: &[ServiceDeploymentBrief]) -> Vec<String> {
    deployments.iter().filter_map(|brief| brief.target_service_revision_arn.clone()).collect()
}

/// All deployments of a service that are remembered, the newest first.
///
/// # Errors
/// Those of the calls.
pub async fn all(context: &Context, service: &str) -> Result<Vec<ServiceDeploymentBrief>, Failure> {
    let page = async |next_token| {
        let answer = list(context, service.to_owned(), next_token).await?;
        Ok((answer.service_deployments, answer.next_token))
    };
    pages::all(page).await
}

/// DescribeServiceDeployments of one.
///
/// # Errors
/// Those of the call.
pub async fn describe(context: &Context, arn: String) -> Result<DescribeServiceDeploymentsResponse, Failure> {
    let request = DescribeServiceDeploymentsRequest { service_deployment_arns: vec![arn] };
    context.client.ask(Kind::Read, request).await
}

/// What a deployment is at, on a few lines: also what `service deploy --wait` shows.
#[must_use]
pub fn lines(deployment: &ServiceDeployment) -> Vec<String> {
    let mut lines = vec![
        text(deployment.service_deployment_arn.as_deref()),
        format!(
            "{} at {}",
            spelling::<ServiceDeploymentStatus>(deployment.status),
            spelling::<ServiceDeploymentLifecycleStage>(deployment.lifecycle_stage)
        ),
    ];
    if let Some(reason) = &deployment.status_reason {
        lines.push(reason.clone());
    }
    if let Some(target) = &deployment.target_service_revision {
        let traffic = target.requested_production_traffic_weight;
        let traffic = traffic.map(|weight| format!(", {weight} % of production traffic")).unwrap_or_default();
        lines.push(format!(
            "target: {} requested, {} running, {} pending{traffic}",
            number(target.requested_task_count),
            number(target.running_task_count),
            number(target.pending_task_count)
        ));
    }
    let breaker = deployment.deployment_circuit_breaker.as_ref();
    let disabled = |status| status == ServiceDeploymentRollbackMonitorsStatus::Disabled;
    if let Some(breaker) = breaker.filter(|breaker| !disabled(breaker.status())) {
        lines.push(format!(
            "circuit breaker: {} of {} failures, {}",
            number(breaker.failure_count),
            number(breaker.threshold),
            spelling::<ServiceDeploymentRollbackMonitorsStatus>(breaker.status)
        ));
    }
    if let Some(rollback) = &deployment.rollback {
        let since = clock(rollback.started_at.as_ref());
        lines.push(format!("rollback since {since}: {}", text(rollback.reason.as_deref())));
    }
    for hook in &deployment.lifecycle_hook_details {
        let waits = hook.status() == DeploymentLifecycleHookStatus::AwaitingAction;
        let expires = hook.expires_at.as_ref().filter(|_| waits).map(|at| {
            let action = spelling::<DeploymentLifecycleHookAction>(hook.timeout_action);
            format!(", {action} in {}", until(Some(&instant(now())), at))
        });
        lines.push(format!(
            "hook {}: {}{}",
            text(hook.hook_id.as_deref()),
            spelling::<DeploymentLifecycleHookStatus>(hook.status),
            expires.unwrap_or_default()
        ));
    }
    lines
}

pub(crate) async fn list(
    context: &Context,
    service: String,
    next_token: Option<String>,
) -> Result<ListServiceDeploymentsResponse, Failure> {
    let (cluster, service) = (context.in_cluster(), Some(service));
    let request = ListServiceDeploymentsRequest { cluster, service, next_token, ..Default::default() };
    context.client.ask(Kind::Read, request).await
}
