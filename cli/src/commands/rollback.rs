//! `drydock service rollback`: back to the task definition that worked before, or to one that is named. Beside it: what the
//! revisions of a service run, which tables of deployments name.

use std::collections::BTreeMap;

use drydock_proto::ecs::{
    DescribeServiceRevisionsRequest, ListServiceDeploymentsRequest, Service, ServiceDeploymentBrief,
    ServiceDeploymentStatus, ServiceRevision, StopServiceDeploymentRequest, StopServiceDeploymentStopType,
    UpdateServiceRequest, UpdateServiceResponse,
};
use drydock_words::rollback::before;

use super::service::{Wait, update, waited};
use super::{Context, pages, service_deployment, task_definition, wait};
use crate::client::Kind;
use crate::failure::Failure;
use crate::output::words::name_of;

/// Revisions of one DescribeServiceRevisions.
const REVISIONS_A_CALL: usize = 20;

/// Runs the verb.
///
/// # Errors
/// There is no such service, nothing to go back to, those of the calls, or a wait that ends badly.
pub async fn run(context: &Context, service: String, to: Option<String>, wait: Wait) -> Result<(), Failure> {
    let (found, failures) = pages::services(&context.client, &context.cluster, std::slice::from_ref(&service)).await?;
    context.none_failed(&failures)?;
    let present = found.first().and_then(|found| found.task_definition.clone()).unwrap_or_default();
    let to = match to {
        // A family alone is its latest revision.
        Some(to) => {
            task_definition::found(context, named(&to, &present)).await?.task_definition_arn.unwrap_or_default()
        }
        None => worked_before(context, &service, &present).await?,
    };
    if to == present {
        return runs_already(context, found.into_iter().next().unwrap_or_default(), wait).await;
    }
    context.screen.note(&format!("{service} goes from {} to {}", name_of(&present), name_of(&to)));
    if let Some(found) = found.into_iter().next()
        && let Some(arn) = begun_from(context, &found, &to).await?
    {
        return stop(context, found, arn, wait).await;
    }
    let request = UpdateServiceRequest {
        cluster: context.in_cluster(),
        service: Some(service),
        task_definition: Some(to),
        ..Default::default()
    };
    update(context, request, wait, "rolled back").await
}

/// The service's deployment, where it goes on and left that task definition: its tasks that are still there can stay.
async fn begun_from(context: &Context, service: &Service, to: &str) -> Result<Option<String>, Failure> {
    let Some(arn) = service.current_service_deployment.clone() else { return Ok(None) };
    let found = service_deployment::describe(context, arn.clone()).await?.service_deployments;
    let goes_on = [ServiceDeploymentStatus::Pending, ServiceDeploymentStatus::InProgress];
    let Some(found) = found.first().filter(|found| goes_on.contains(&found.status())) else { return Ok(None) };
    let sources: Vec<String> = found.source_service_revisions.iter().filter_map(|source| source.arn.clone()).collect();
    let all = revisions(context, sources).await?;
    let is_source = |source: &ServiceRevision| source.task_definition() == to;
    // Of several, a stop goes back to the last that succeeded: tasks of one before it may still be stopping.
    let is_that = all.values().any(is_source)
        && (all.values().all(is_source)
            || succeeded(context, service.service_name()).await?.first().is_some_and(|last| last == to));
    Ok(is_that.then_some(arn))
}

/// Rolls a deployment back to where it began.
async fn stop(context: &Context, service: Service, arn: String, wait: Wait) -> Result<(), Failure> {
    let stop_type = Some(StopServiceDeploymentStopType::Rollback.into());
    let request = StopServiceDeploymentRequest { service_deployment_arn: Some(arn), stop_type };
    context.client.ask(Kind::Idempotent, request).await?;
    let name = service.service_name().to_owned();
    let service = if wait.wait {
        let back = wait::replaced(context, service, wait.timeout).await?;
        waited(context, &back, wait).await?
    } else {
        service
    };
    let done = if wait.wait { "rolled back" } else { "rolling back" };
    let answer = UpdateServiceResponse { service: Some(service) };
    context.screen.answer_line(&answer, || format!("{done} service {name}"))
}

/// There is nothing to change: what is under way is waited for, where that is wanted.
async fn runs_already(context: &Context, service: Service, wait: Wait) -> Result<(), Failure> {
    let service = if wait.wait { waited(context, &service, wait).await? } else { service };
    let (name, definition) = (service.service_name().to_owned(), name_of(service.task_definition()).to_owned());
    let answer = UpdateServiceResponse { service: Some(service) };
    context.screen.answer_line(&answer, || format!("{name} runs {definition} already: nothing was changed"))
}

/// `3` is the third revision of the family that the service runs.
fn named(to: &str, present: &str) -> String {
    let family = name_of(present).split(':').next().unwrap_or_default();
    if to.bytes().all(|byte| byte.is_ascii_digit()) { format!("{family}:{to}") } else { to.to_owned() }
}

/// The task definitions of a service's deployments that succeeded, the newest first.
async fn succeeded(context: &Context, service: &str) -> Result<Vec<String>, Failure> {
    let request = ListServiceDeploymentsRequest {
        cluster: context.in_cluster(),
        service: Some(service.to_owned()),
        status: vec![ServiceDeploymentStatus::Successful.into()],
        ..Default::default()
    };
    let answer = context.client.ask(Kind::Read, request).await?;
    let revisions = revisions(context, targets(&answer.service_deployments)).await?;
    let definition = |brief: &ServiceDeploymentBrief| {
        revisions.get(brief.target_service_revision_arn.as_deref()?)?.task_definition.clone()
    };
    Ok(answer.service_deployments.iter().filter_map(definition).collect())
}

/// The task definition that worked before the present one.
async fn worked_before(context: &Context, service: &str, present: &str) -> Result<String, Failure> {
    before(&succeeded(context, service).await?, present).map(str::to_owned).ok_or_else(|| {
        Failure::Partly(format!(
            "no other task definition has worked for {service} before {}: name one by --to",
            name_of(present)
        ))
    })
}

/// The ARNs of the revisions that deployments go to.
#[must_use]
pub fn targets(deployments: &[ServiceDeploymentBrief]) -> Vec<String> {
    deployments.iter().filter_map(|brief| brief.target_service_revision_arn.clone()).collect()
}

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

#[cfg(test)]
mod tests {
    use super::named;

    #[test]
    fn a_number_is_a_revision_of_the_same_family() {
        let present = "arn:aws:ecs:us-east-1:000000000000:task-definition/web:4";
        for (to, expected) in [("3", "web:3"), ("web:2", "web:2"), ("other", "other"), (present, present)] {
            assert_eq!(named(to, present), expected);
        }
    }
}
