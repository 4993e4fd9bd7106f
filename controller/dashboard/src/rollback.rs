//! The buttons that roll a service back: which deployments they offer, and the requests that they stand for.

use drydock_explain::rollback::{before, express_path, restore};
use drydock_model::status::{ServiceDeploymentStatus, ServiceStatus, TaskDefinitionStatus};
use drydock_proto::ecs::{
    ServiceRevision, StopServiceDeploymentRequest, StopServiceDeploymentStopType, UpdateServiceRequest,
};
use drydock_state::query::Arns;
use drydock_state::row::{ClusterRow, DeploymentRow, ServiceRow};

use crate::action::Write;
use crate::gather::PageContext;

/// Why a service can't return to a deployment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The deployment didn't succeed or is no longer stored, or the service was deleted.
    Unavailable,
    /// A rollback would change nothing.
    Unchanged,
    /// ECS refuses to deploy the task definition.
    Deregistered,
    /// The deployment of an Express service had another health check path, which UpdateService can't restore.
    HealthCheckPath,
}

impl Obstacle {
    pub(crate) const fn sentence(self) -> &'static str {
        match self {
            Self::Unavailable => "The service has no such successful deployment.",
            Self::Unchanged => "The service already has this task definition and these settings.",
            Self::HealthCheckPath => {
                "This deployment had another health check path, which only the command line can restore."
            }
            Self::Deregistered => {
                "You can't roll back to this deployment, because its task definition was deregistered."
            }
        }
    }
}

pub(crate) struct Rollbacks<'a> {
    pub(crate) sight: &'a PageContext<'a>,
    pub(crate) cluster: &'a ClusterRow,
    pub(crate) service: &'a ServiceRow,
}

impl Rollbacks<'_> {
    fn revision(&self, number: u64) -> Option<ServiceRevision> {
        let row = self.sight.state.revision(self.service.key.revision(number))?;
        Some(self.sight.query().render_revision(Arns::new(self.sight.scope, &self.cluster.name), self.service, row))
    }

    /// The deployment that `drydock service rollback` would return to.
    pub(crate) fn suggested(&self) -> Option<&DeploymentRow> {
        use ServiceDeploymentStatus::{InProgress, Pending, RollbackInProgress, RollbackRequested, Successful};
        let state = self.sight.state;
        let successes = state.deployments(self.service.key).rev().filter(|row| row.status == Successful);
        let (rows, revisions): (Vec<&DeploymentRow>, Vec<ServiceRevision>) =
            successes.filter_map(|row| Some((&**row, self.revision(row.target_revision)?))).unzip();
        let position = match state.deployment(self.service.current_key())?.status {
            Pending | InProgress => 0,
            RollbackRequested | RollbackInProgress => return None,
            _ => {
                let target = before(&revisions, &self.revision(self.service.target_revision)?)?;
                revisions.iter().position(|revision| revision == target)?
            }
        };
        rows.get(position).copied().filter(|row| self.request(row.key.number).is_ok())
    }

    /// The request that restores the task definition and the settings of the deployment with this number.
    pub(crate) fn request(&self, number: u64) -> Result<Write, Obstacle> {
        let state = self.sight.state;
        let target = state.deployment(self.service.key.deployment(number)).ok_or(Obstacle::Unavailable)?;
        if target.status != ServiceDeploymentStatus::Successful || self.service.status != ServiceStatus::Active {
            return Err(Obstacle::Unavailable);
        }
        if let Some(stop) = self.stop_leading_to(target) {
            return Ok(Write::StopServiceDeployment(Box::new(stop)));
        }
        let present = self.revision(self.service.target_revision).ok_or(Obstacle::Unavailable)?;
        let wanted = self.revision(target.target_revision).ok_or(Obstacle::Unavailable)?;
        if express_path(&present, &wanted).is_some() {
            return Err(Obstacle::HealthCheckPath);
        }
        let mut update = restore(&present, &wanted);
        if update == UpdateServiceRequest::default() {
            return Err(Obstacle::Unchanged);
        }
        let revision = state.revision(self.service.key.revision(target.target_revision));
        let definition = revision.and_then(|revision| state.definition(&revision.definition));
        if update.task_definition.is_some() && definition.is_none_or(|row| row.status != TaskDefinitionStatus::Active) {
            return Err(Obstacle::Deregistered);
        }
        update.cluster = Some(self.cluster.name.to_string());
        update.service = Some(self.service.name.to_string());
        Ok(Write::UpdateService(Box::new(update)))
    }

    /// Stopping the deployment in progress is better than a new deployment, because the target's remaining tasks can stay.
    fn stop_leading_to(&self, target: &DeploymentRow) -> Option<StopServiceDeploymentRequest> {
        use ServiceDeploymentStatus::{InProgress, Pending};
        let current = self.sight.state.deployment(self.service.current_key())?;
        let sources = &current.source_revisions;
        // Among several sources, a stop returns to the latest that succeeded.
        let is_preferred = sources.len() == 1 || self.service.completed_deployment == Some(target.key.number);
        if !matches!(current.status, Pending | InProgress)
            || !sources.contains(&target.target_revision)
            || !is_preferred
        {
            return None;
        }
        let arns = Arns::new(self.sight.scope, &self.cluster.name);
        Some(StopServiceDeploymentRequest {
            service_deployment_arn: Some(arns.deployment(&self.service.name, current.id)),
            stop_type: Some(StopServiceDeploymentStopType::Rollback.into()),
        })
    }
}
