//! Reads whether ECS has given up a service's latest deployment.

use std::time::SystemTime;

use drydock_client::client::Kind;
use drydock_client::failure::Failure;
use drydock_proto::ecs::{DescribeServiceRevisionsRequest, ListServiceDeploymentsRequest, ServiceDeploymentStatus};

use super::services::Service;

/// A deployment that was rolled back, or stopped without a rollback.
#[derive(Debug)]
pub(super) struct Rollback {
    pub(super) deployment_arn: String,
    /// When the deployment began.
    pub(super) start: SystemTime,
    /// The service has gone back to another task definition, so only the stack's tool can try again.
    pub(super) has_lost_definition: bool,
    /// What happened and why, for people.
    pub(super) text: String,
}

impl Rollback {
    pub(super) async fn of(service: &Service) -> Result<Option<Self>, Failure> {
        use ServiceDeploymentStatus::{RollbackFailed, RollbackInProgress, RollbackSuccessful, Stopped};
        let client = &service.context.client;
        let request = ListServiceDeploymentsRequest {
            cluster: service.context.in_cluster(),
            service: Some(service.name().to_owned()),
            max_results: Some(1),
            ..Default::default()
        };
        let Some(latest) = client.ask(Kind::Read, request).await?.service_deployments.pop() else { return Ok(None) };
        let verb = match latest.status() {
            RollbackInProgress | RollbackSuccessful | RollbackFailed => "rolled back",
            Stopped => "stopped",
            _ => return Ok(None),
        };
        let start = latest.created_at.and_then(|at| SystemTime::try_from(at).ok());
        let request = DescribeServiceRevisionsRequest {
            service_revision_arns: vec![latest.target_service_revision_arn().to_owned()],
        };
        let target = client.ask(Kind::Read, request).await?.service_revisions.pop();
        // The rollback may have begun after the caller read the service.
        let Some(service) = Service::read(service.context.clone(), service.name()).await? else { return Ok(None) };
        Ok(Some(Self {
            deployment_arn: latest.service_deployment_arn().to_owned(),
            start: start
                .ok_or_else(|| Failure::Other("the cluster's response lacks a deployment's time".to_owned()))?,
            has_lost_definition: target
                .is_some_and(|target| target.task_definition != service.definition.task_definition_arn),
            text: format!(
                "the deployment of {} was {verb} ({})",
                service.name(),
                latest.status_reason().trim_end_matches('.')
            ),
        }))
    }
}
