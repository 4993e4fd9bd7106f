//! `drydock service-deployment`: ECS's ServiceDeployments, the machine under `deployments[]`.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Subcommand, ValueEnum};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::Subject;
use drydock_client::output::words::{age, name_of, now, spelling};
use drydock_client::output::{Format, Table};
use drydock_proto::ecs::{
    ContinueServiceDeploymentRequest, DeploymentLifecycleHookAction, DeploymentLifecycleHookStatus,
    DescribeServiceDeploymentsResponse, ListServiceDeploymentsResponse, ServiceDeploymentStatus, ServiceRevision,
    StopServiceDeploymentRequest, StopServiceDeploymentStopType,
};

use crate::shared::deployments::{self, all, describe, lines, list};
use crate::shared::explain;

/// Verbs of the noun. A deployment is named by its ARN or its end, SERVICE/ID; a service's name stands for its newest one.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the deployments of a service, newest first.
    #[command(visible_alias = "ls")]
    List {
        /// Name or ARN of the service.
        service: String,
    },
    /// Describes a deployment: its stage, hooks, circuit breaker and rollback.
    Describe {
        /// The deployment's SERVICE/ID or ARN. A service's name selects its newest deployment.
        deployment: String,
    },
    /// Stops a deployment in progress. By default, the service is rolled back to the last completed deployment.
    Stop {
        /// The deployment's SERVICE/ID or ARN. A service's name selects its newest deployment.
        deployment: String,
        /// Whether to roll back, or to leave both revisions as they are.
        #[arg(long, value_enum, default_value_t = StopType::Rollback)]
        stop_type: StopType,
    },
    /// Continues or rolls back a deployment that is paused at a lifecycle hook.
    Continue {
        /// The deployment's SERVICE/ID or ARN. A service's name selects its newest deployment.
        deployment: String,
        /// The hook's id. Optional if only one hook is waiting.
        #[arg(long)]
        hook_id: Option<String>,
        /// Whether to continue or to roll back.
        #[arg(long, value_enum, default_value_t = Action::Continue)]
        action: Action,
    },
}

impl Verb {
    /// The service that it is about.
    #[must_use]
    pub fn subject(&self) -> Subject<'_> {
        match self {
            Self::List { service } => Subject::service(service),
            Self::Describe { deployment } | Self::Stop { deployment, .. } | Self::Continue { deployment, .. } => {
                Subject::deployment(deployment)
            }
        }
    }
}

/// How a deployment is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum StopType {
    /// Rolls the deployment back.
    Rollback,
    /// Leaves both revisions as they are.
    Abort,
}

/// What becomes of a deployment at a hook.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Action {
    /// Continues the deployment.
    Continue,
    /// Rolls the deployment back.
    Rollback,
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls; or there is no such deployment, or no hook that waits.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::List { service } => {
            let answer = list(context, service, None).await?;
            let revisions = match context.screen.format {
                Format::Table => {
                    deployments::revisions(context, deployments::targets(&answer.service_deployments)).await?
                }
                _ => BTreeMap::new(),
            };
            context.screen.answer(&answer, || table(&answer, &revisions))
        }
        Verb::Describe { deployment } => {
            let answer = describe(context, arn(context, deployment).await?).await?;
            context.none_failed(&answer.failures)?;
            if context.screen.format != Format::Table {
                return context.screen.document(&answer);
            }
            for found in &answer.service_deployments {
                let target = found.target_service_revision.as_ref().and_then(|target| target.arn.clone());
                let revisions = deployments::revisions(context, target.into_iter().collect()).await?;
                let runs = revisions.values().next().map(|target| format!("runs {}", runs(target)));
                let mut lines = lines(found);
                if context.screen.is_for_people() {
                    let arn = found.service_deployment_arn.as_deref().unwrap_or_default();
                    lines.splice(..1, [short(arn).to_owned()].into_iter().chain(runs));
                }
                lines.iter().try_for_each(|line| context.screen.line(line))?;
                if found.status() != ServiceDeploymentStatus::Successful {
                    let is_its = |arn: &str| revisions.values().any(|target| target.task_definition() == arn);
                    explain::last_failure(context, found.service_arn(), is_its).await?;
                }
            }
            Ok(())
        }
        Verb::Stop { deployment, stop_type } => {
            let stop_type = match stop_type {
                StopType::Rollback => StopServiceDeploymentStopType::Rollback,
                StopType::Abort => StopServiceDeploymentStopType::Abort,
            };
            let service_deployment_arn = Some(arn(context, deployment).await?);
            let request = StopServiceDeploymentRequest { service_deployment_arn, stop_type: Some(stop_type.into()) };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context
                .screen
                .answer_line(&answer, || format!("stopping {}", named(context, answer.service_deployment_arn())))
        }
        Verb::Continue { deployment, hook_id, action } => {
            let arn = arn(context, deployment).await?;
            let hook_id = match hook_id {
                Some(hook_id) => hook_id,
                None => awaited(&describe(context, arn.clone()).await?)?,
            };
            let action = match action {
                Action::Continue => DeploymentLifecycleHookAction::Continue,
                Action::Rollback => DeploymentLifecycleHookAction::Rollback,
            };
            let request = ContinueServiceDeploymentRequest {
                service_deployment_arn: Some(arn),
                hook_id: Some(hook_id),
                action: Some(action.into()),
            };
            let answer = context.client.ask(Kind::Once, request).await?;
            let done = if action == DeploymentLifecycleHookAction::Continue { "continued" } else { "rolling back" };
            context
                .screen
                .answer_line(&answer, || format!("{done} {}", named(context, answer.service_deployment_arn())))
        }
    }
}

/// A deployment as people name it; its whole ARN where a program reads.
fn named<'a>(context: &Context, arn: &'a str) -> &'a str {
    if context.screen.is_for_people() { short(arn) } else { arn }
}

/// The ARN itself, that which ends in SERVICE/ID, or that of the newest deployment of the service with this name.
async fn arn(context: &Context, named: String) -> Result<String, Failure> {
    if named.contains(":service-deployment/") {
        return Ok(named);
    }
    if let Some((service, _)) = named.split_once('/').filter(|_| !named.contains(':')) {
        let mut arns = all(context, service).await?.into_iter().filter_map(|brief| brief.service_deployment_arn);
        let found = arns.find(|arn| short(arn) == named);
        return found.ok_or_else(|| Failure::Partly(format!("service {service} has no deployment {named}")));
    }
    let newest = list(context, named.clone(), None).await?.service_deployments.into_iter().next();
    let arn = newest.and_then(|newest| newest.service_deployment_arn);
    arn.ok_or_else(|| Failure::Partly(format!("service {named} has no deployment")))
}

/// SERVICE/ID of an ARN.
fn short(arn: &str) -> &str {
    let id = name_of(arn).len();
    let before = arn.len().saturating_sub(id + 1);
    let service = arn.get(..before).map_or(0, |before| name_of(before).len());
    arn.get(before.saturating_sub(service)..).unwrap_or(arn)
}

fn awaited(answer: &DescribeServiceDeploymentsResponse) -> Result<String, Failure> {
    let hooks = answer.service_deployments.iter().flat_map(|deployment| &deployment.lifecycle_hook_details);
    let mut waiting = hooks.filter(|hook| hook.status() == DeploymentLifecycleHookStatus::AwaitingAction);
    match (waiting.next().and_then(|hook| hook.hook_id.clone()), waiting.next()) {
        (Some(hook_id), None) => Ok(hook_id),
        (Some(_), Some(_)) => Err(Failure::Partly("several hooks are waiting: select one with --hook-id".to_owned())),
        (None, _) => Err(Failure::Partly("no lifecycle hook of the deployment is waiting".to_owned())),
    }
}

/// `web:3 (registry.internal/web:7)`
fn runs(target: &ServiceRevision) -> String {
    let definition = target.task_definition.as_deref().map(name_of).unwrap_or_default();
    format!("{definition} ({})", images(target))
}

fn images(target: &ServiceRevision) -> String {
    let images: BTreeSet<&str> = target.container_images.iter().filter_map(|one| one.image.as_deref()).collect();
    images.into_iter().collect::<Vec<_>>().join(",")
}

fn table(answer: &ListServiceDeploymentsResponse, revisions: &BTreeMap<String, ServiceRevision>) -> Table {
    let heading = ["DEPLOYMENT", "STATUS", "REVISION", "AGE", "TASK DEFINITION", "IMAGES", "REASON"];
    let mut table =
        Table::new(&heading).spare(&["REVISION", "DEPLOYMENT", "REASON"]).added(&["TASK DEFINITION", "IMAGES"]);
    let now = now();
    for brief in &answer.service_deployments {
        let target = brief.target_service_revision_arn.as_ref().and_then(|arn| revisions.get(arn));
        table.row([
            short(brief.service_deployment_arn.as_deref().unwrap_or_default()).to_owned(),
            spelling::<ServiceDeploymentStatus>(brief.status),
            name_of(brief.target_service_revision_arn.as_deref().unwrap_or_default()).to_owned(),
            age(now, brief.created_at.as_ref()),
            target.and_then(|target| target.task_definition.as_deref()).map(name_of).unwrap_or_default().to_owned(),
            target.map(images).unwrap_or_default(),
            brief.status_reason.clone().unwrap_or_default(),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::short;

    #[test]
    fn a_deployment_s_short_name_is_the_end_of_its_arn() {
        for (arn, expected) in [
            ("arn:aws:ecs:us-east-1:000000000000:service-deployment/default/web/12", "web/12"),
            ("web/12", "web/12"),
            ("12", "12"),
            ("", ""),
        ] {
            assert_eq!(short(arn), expected);
        }
    }
}
