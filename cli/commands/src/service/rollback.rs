//! `drydock service rollback`: back to the last good service revision, or to a task definition that is named. Beside it: what the
//! revisions of a service run, which tables of deployments name.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_client::pages;
use drydock_explain::rollback::{before, express_path, restore};
use drydock_proto::ecs::{
    ExpressGatewayServiceNetworkConfiguration, ListServiceDeploymentsRequest, Service, ServiceDeployment,
    ServiceDeploymentStatus, ServiceRevision, StopServiceDeploymentRequest, StopServiceDeploymentStopType,
    UpdateExpressGatewayServiceRequest, UpdateServiceRequest, UpdateServiceResponse,
};

use super::calls::update;
use super::express;
use crate::shared::deployments::{self, revisions, targets};
use crate::shared::lookups;
use crate::shared::wait::{self, Wait, waited};

/// A deployment can end after it was read, and a follower can take a moment to show that.
const ATTEMPTS_MAX: u32 = 5;

/// Runs the verb.
///
/// # Errors
/// There is no such service, nothing to go back to, those of the calls, or a wait that ends badly.
pub async fn run(context: &Context, service: String, to: Option<String>, wait: Wait) -> Result<(), Failure> {
    for _ in 1..ATTEMPTS_MAX {
        match attempt(context, service.clone(), to.clone(), wait).await {
            Err(failure) if is_conflict(&failure) => {
                context.screen.note(&format!("The deployment of {service} ended before it could be stopped."));
                tokio::time::sleep(wait::POLL).await;
            }
            result => return result,
        }
    }
    attempt(context, service, to, wait).await
}

/// Whether StopServiceDeployment came too late.
fn is_conflict(failure: &Failure) -> bool {
    matches!(failure, Failure::Ecs { exception, .. } if exception == "ConflictException")
}

/// Reads the service, and chooses between stopping its deployment and starting another deployment.
async fn attempt(context: &Context, service: String, to: Option<String>, wait: Wait) -> Result<(), Failure> {
    let (found, failures) = pages::services(&context.client, &context.cluster, std::slice::from_ref(&service)).await?;
    context.none_failed(&failures)?;
    let found = found.into_iter().next().unwrap_or_default();
    let Some(to) = to else { return to_last_good(context, found, wait).await };
    let present = found.task_definition().to_owned();
    // A family alone is its latest revision.
    let to = lookups::found(context, named(&to, &present)).await?.task_definition_arn.unwrap_or_default();
    if to == present {
        return runs_already(context, found, wait).await;
    }
    context.screen.note(&format!("{service} is rolling back from {} to {}", name_of(&present), name_of(&to)));
    if let Some(arn) = begun_from(context, &found, &to).await? {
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

/// Does what the circuit breaker would do to a deployment in progress. Otherwise, deploys the revision that succeeded before the present
/// one.
async fn to_last_good(context: &Context, service: Service, wait: Wait) -> Result<(), Failure> {
    use ServiceDeploymentStatus::{InProgress, Pending, RollbackInProgress, RollbackRequested, RollbackSuccessful};
    let name = service.service_name().to_owned();
    let none = || {
        let present = name_of(service.task_definition());
        Failure::Partly(format!(
            "no other revision of {name} has worked before {present}: name a task definition with --to"
        ))
    };
    let arn = service.current_service_deployment.clone().ok_or_else(none)?;
    let current = deployments::describe(context, arn.clone()).await?.service_deployments.pop().ok_or_else(none)?;
    let succeeded = succeeded(context, &name).await?;
    let last_good = succeeded.first().ok_or_else(none)?;
    let present = match current.status() {
        Pending | InProgress | RollbackRequested => {
            let to = name_of(last_good.task_definition());
            context
                .screen
                .note(&format!("{name} stops its deployment, and returns to its last good revision, with {to}"));
            return stop(context, service, arn, wait).await;
        }
        RollbackInProgress => {
            context.screen.note(&format!("{name} is already rolling back to {}", name_of(last_good.task_definition())));
            let service = if wait.wait { waited(context, &service, wait).await? } else { service };
            return rolling_back(context, service, wait);
        }
        RollbackSuccessful => last_good.clone(),
        _ => {
            // After a rollback that failed, the service is at the revision that the rollback went to.
            let target = current.rollback.and_then(|rollback| rollback.service_revision_arn);
            let target = target.or(current.target_service_revision.and_then(|target| target.arn));
            revisions(context, target.into_iter().collect()).await?.into_values().next().ok_or_else(none)?
        }
    };
    let to = before(&succeeded, &present).ok_or_else(none)?;
    let request = restore(&present, to);
    context.screen.note(&match (name_of(present.task_definition()), name_of(to.task_definition())) {
        (from, to) if from == to => format!("{name} keeps {to}, and returns to its previous settings"),
        (from, to) => format!("{name} is rolling back from {from} to {to}"),
    });
    if let Some(path) = express_path(&present, to) {
        let network = request.network_configuration.and_then(|network| network.awsvpc_configuration);
        let network_configuration = network.map(|network| ExpressGatewayServiceNetworkConfiguration {
            subnets: network.subnets,
            security_groups: network.security_groups,
        });
        let request = UpdateExpressGatewayServiceRequest {
            network_configuration,
            service_arn: service.service_arn,
            task_definition_arn: request.task_definition,
            health_check_path: Some(path),
            ..Default::default()
        };
        return Box::pin(express::update(context, &name, request, wait, "rolled back")).await;
    }
    let request = UpdateServiceRequest { cluster: context.in_cluster(), service: Some(name), ..request };
    update(context, request, wait, "rolled back").await
}

/// The service's deployment, where it goes on and left that task definition: its tasks that are still there can stay.
async fn begun_from(context: &Context, service: &Service, to: &str) -> Result<Option<String>, Failure> {
    let Some(arn) = service.current_service_deployment.clone() else { return Ok(None) };
    let found = deployments::describe(context, arn.clone()).await?.service_deployments;
    let goes_on = [ServiceDeploymentStatus::Pending, ServiceDeploymentStatus::InProgress];
    let Some(found) = found.first().filter(|found| goes_on.contains(&found.status())) else { return Ok(None) };
    let sources: Vec<String> = found.source_service_revisions.iter().filter_map(|source| source.arn.clone()).collect();
    let all = revisions(context, sources).await?;
    let is_source = |source: &ServiceRevision| source.task_definition() == to;
    // A stop goes back to the last revision that succeeded, and fails if there is none.
    let is_that =
        all.values().any(is_source) && succeeded(context, service.service_name()).await?.first().is_some_and(is_source);
    Ok(is_that.then_some(arn))
}

/// Rolls a deployment back to where it began.
async fn stop(context: &Context, service: Service, arn: String, wait: Wait) -> Result<(), Failure> {
    let stop_type = Some(StopServiceDeploymentStopType::Rollback.into());
    let request = StopServiceDeploymentRequest { service_deployment_arn: Some(arn.clone()), stop_type };
    if let Err(failure) = context.client.ask(Kind::Idempotent, request).await {
        // If the circuit breaker was faster, another attempt would go back by two revisions.
        let is_back = |found: &ServiceDeployment| {
            found.rollback.is_some() && found.status() != ServiceDeploymentStatus::RollbackFailed
        };
        if !is_conflict(&failure) || !deployments::describe(context, arn).await?.service_deployments.iter().any(is_back)
        {
            return Err(failure);
        }
    }
    let service = if wait.wait {
        let back = wait::replaced(context, service, wait.timeout).await?;
        waited(context, &back, wait).await?
    } else {
        service
    };
    rolling_back(context, service, wait)
}

fn rolling_back(context: &Context, service: Service, wait: Wait) -> Result<(), Failure> {
    let name = service.service_name().to_owned();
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

/// The revisions of a service's deployments that succeeded, the newest first.
async fn succeeded(context: &Context, service: &str) -> Result<Vec<ServiceRevision>, Failure> {
    let request = ListServiceDeploymentsRequest {
        cluster: context.in_cluster(),
        service: Some(service.to_owned()),
        status: vec![ServiceDeploymentStatus::Successful.into()],
        ..Default::default()
    };
    let answer = context.client.ask(Kind::Read, request).await?;
    let revisions = revisions(context, targets(&answer.service_deployments)).await?;
    Ok(targets(&answer.service_deployments).iter().filter_map(|arn| revisions.get(arn).cloned()).collect())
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
