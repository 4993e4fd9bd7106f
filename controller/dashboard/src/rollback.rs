//! The button that rolls a service back: which task definition it offers, and the update that it stands for.

use drydock_model::status::ServiceDeploymentStatus;
use drydock_proto::ecs::{ServiceRevision, UpdateServiceRequest};
use drydock_state::query::Arns;
use drydock_state::row::{ClusterRow, ServiceRow};
use drydock_words::rollback::{before, restore};

use crate::gather::PageContext;

/// The service's present revision, and the revisions that succeeded, the newest first.
fn history(
    sight: &PageContext<'_>,
    cluster: &ClusterRow,
    service: &ServiceRow,
) -> Option<(ServiceRevision, Vec<ServiceRevision>)> {
    let render = |number: u64| {
        let row = sight.state.revision(service.key.revision(number))?;
        Some(sight.query().render_revision(Arns::new(sight.scope, &cluster.name), service, row))
    };
    let succeeded =
        sight.state.deployments(service.key).rev().filter(|row| row.status == ServiceDeploymentStatus::Successful);
    Some((render(service.target_revision)?, succeeded.filter_map(|row| render(row.target_revision)).collect()))
}

/// `family:revision`.
fn definition(revision: &ServiceRevision) -> &str {
    revision.task_definition().rsplit('/').next().unwrap_or_default()
}

/// The task definition of the last good revision. The form names only a task definition, so there is no button once a deployment that
/// changed nothing but settings has ended.
pub(crate) fn offered(sight: &PageContext<'_>, cluster: &ClusterRow, service: &ServiceRow) -> Option<String> {
    use ServiceDeploymentStatus::{InProgress, Pending, RollbackInProgress, RollbackRequested};
    let (present, succeeded) = history(sight, cluster, service)?;
    let to = match sight.state.deployment(service.current_key())?.status {
        Pending | InProgress => succeeded.first(),
        RollbackRequested | RollbackInProgress => None,
        _ => before(&succeeded, &present).filter(|to| to.task_definition != present.task_definition),
    };
    to.map(|to| definition(to).to_owned())
}

/// The update that returns to a task definition, with the settings that it last succeeded with.
pub(crate) fn update(
    sight: &PageContext<'_>,
    cluster: &ClusterRow,
    service: &ServiceRow,
    to: &str,
) -> UpdateServiceRequest {
    let restored = history(sight, cluster, service).and_then(|(present, succeeded)| {
        succeeded.iter().find(|revision| definition(revision) == to).map(|revision| restore(&present, revision))
    });
    UpdateServiceRequest { task_definition: Some(to.to_owned()), ..restored.unwrap_or_default() }
}
