//! The latest deployments of a service, each with its change.

use drydock_explain::difference::{Difference, between, made_from};
use drydock_model::status::ServiceDeploymentStatus;
use drydock_proto::ecs::ServiceRevision;
use drydock_state::query::component::Condition;
use drydock_state::query::timestamp;
use drydock_state::row::{DeploymentRow, ServiceRow};
use serde_json::{Value, json};

use super::PageContext;
use crate::limits::DEPLOYMENTS_MAX;
use crate::rollback::{Obstacle, Rollbacks};
use crate::screens::history::{Deployment, History};
use crate::trouble::Status;

pub(super) fn history(rollbacks: &Rollbacks<'_>) -> History {
    let Rollbacks { sight, service, .. } = *rollbacks;
    if service.has_task_sets() {
        return task_sets(sight, service);
    }
    let rows: Vec<_> = sight.state.deployments(service.key).rev().collect();
    let mut deployments = Vec::new();
    for (position, row) in rows.iter().enumerate().take(DEPLOYMENTS_MAX) {
        let base = rows.get(position + 1).map(|previous| final_revision(previous));
        let is_current = row.key.number == service.primary_deployment;
        let reason = row.rollback.as_ref().map(|rollback| &rollback.reason).or(row.status_reason.as_ref());
        deployments.push(Deployment {
            number: row.key.number,
            definition: sight.definition(service.key, row.target_revision),
            status: status(row, is_current),
            reason: reason.map(ToString::to_string),
            created_at: timestamp(row.created_at),
            duration_ms: row.finished_at.map(|end| end.saturating_sub(row.created_at)),
            is_current,
            is_first: row.source_revisions.is_empty() && base.is_none(),
            differences: base.and_then(|base| differences(sight, service, base, row.target_revision)),
            obstacle: rollbacks.request(row.key.number).err(),
        });
    }
    History { deployments, all_deployments: rows.len() }
}

/// The revision at which a deployment has left its service.
fn final_revision(row: &DeploymentRow) -> u64 {
    row.rollback.as_ref().map_or(row.target_revision, |rollback| rollback.to_revision)
}

fn status(row: &DeploymentRow, is_current: bool) -> Status {
    use ServiceDeploymentStatus as Stored;
    match row.status {
        Stored::Pending | Stored::InProgress => Status::new(Condition::Changing, "in progress"),
        Stored::Successful if is_current => Status::new(Condition::Healthy, "current"),
        Stored::Successful => Status::new(Condition::Idle, "succeeded"),
        Stored::StopRequested => Status::new(Condition::Changing, "stopping"),
        Stored::Stopped if row.halted => Status::new(Condition::Failing, "failed"),
        Stored::Stopped => Status::new(Condition::Idle, "stopped"),
        Stored::RollbackRequested | Stored::RollbackInProgress => Status::new(Condition::Changing, "rolling back"),
        Stored::RollbackSuccessful => Status::new(Condition::Warning, "rolled back"),
        Stored::RollbackFailed => Status::new(Condition::Failing, "rollback failed"),
    }
}

/// CodeDeploy and external controllers deploy task sets, and only they can roll those back.
fn task_sets(sight: &PageContext<'_>, service: &ServiceRow) -> History {
    let mut deployments = Vec::new();
    for row in sight.state.task_sets(service.key).rev().take(DEPLOYMENTS_MAX) {
        let mut revisions = sight.state.revisions(service.key).rev().map(|revision| revision.key.number);
        let base = revisions.find(|number| *number < row.revision);
        let is_current = row.key.number == service.primary_deployment;
        let status = match (row.draining, is_current) {
            (true, _) => Status::new(Condition::Changing, "draining"),
            (false, true) => Status::new(Condition::Healthy, "primary"),
            (false, false) => Status::new(Condition::Idle, "active"),
        };
        deployments.push(Deployment {
            number: row.key.number,
            definition: sight.definition(service.key, row.revision),
            status,
            created_at: timestamp(row.created_at),
            is_current,
            differences: base.and_then(|base| differences(sight, service, base, row.revision)),
            obstacle: Some(Obstacle::Unavailable),
            ..Deployment::default()
        });
    }
    History { deployments, all_deployments: sight.state.task_sets(service.key).count() }
}

fn differences(sight: &PageContext<'_>, service: &ServiceRow, base: u64, target: u64) -> Option<Vec<Difference>> {
    let mut differences = between(&document(sight, service, base)?, &document(sight, service, target)?);
    // A new image is the change that people look for first.
    differences.sort_by_key(|difference| !difference.path.ends_with("].image"));
    Some(differences)
}

/// Everything that a revision's tasks are made from, unless the revision or its task definition is gone.
fn document(sight: &PageContext<'_>, service: &ServiceRow, revision: u64) -> Option<Value> {
    let row = sight.state.revision(service.key.revision(revision))?;
    let definition = sight.state.definition(&row.definition)?;
    // Its images are those of the task definition.
    let mut settings = json!(ServiceRevision { container_images: Vec::new(), ..(*row.document).clone() });
    settings["networkConfiguration"] = json!(row.launch.network_configuration);
    settings["platformVersion"] = json!(row.launch.platform_version);
    settings["enableExecuteCommand"] = json!(row.launch.enable_execute_command);
    Some(made_from(&definition.document, settings))
}
