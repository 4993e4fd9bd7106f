//! `--trial`: starts one real task of a revision as a standalone task, which no load balancer or namespace knows, and removes it again.

mod conclusion;
mod targets;
mod watch;

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::runtime::stop_signal;
use drydock_client::standalone;
use drydock_model::local::{TRIAL_FAMILY_SUFFIX, TRIAL_GROUP_PREFIX};
use drydock_proto::control::{Finding, MissingPermission};
use drydock_proto::ecs::{
    DeleteTaskDefinitionsRequest, DeregisterTaskDefinitionRequest, RegisterTaskDefinitionRequest, Service,
    StopTaskRequest,
};
use drydock_rehearsal::Materials;
use drydock_rehearsal::scenario::{Deploy, Scenario};

use self::watch::Watch;
use super::live::Live;

/// The deployments of one rehearsal that get a trial. More are refused.
const TRIALS_MAX: usize = 5;

/// What became of a trial's task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It passed all its checks. The time is that from its start to its load balancers' first successful check.
    Ready(Option<Duration>),
    /// Each of these has the cause as a clause.
    NotStarted(String),
    Exited(String),
    Unhealthy(String),
    FailsTarget(String),
    /// Nothing was learnt, for this reason.
    Untried(String),
}

impl Default for Outcome {
    fn default() -> Self {
        Self::Untried("no task was started".to_owned())
    }
}

/// One deployment's trial.
#[derive(Debug, Default)]
pub(crate) struct Trial {
    pub(crate) service: String,
    /// The position among the service's deployments, from 1.
    pub(crate) deploy: usize,
    /// The revision, with its own family.
    pub(crate) definition: RegisterTaskDefinitionRequest,
    /// The copy that the task ran.
    pub(crate) registered_arn: String,
    pub(crate) outcome: Outcome,
    /// The findings about the task itself.
    pub(crate) findings: Vec<Finding>,
    pub(crate) missing_permissions: Vec<MissingPermission>,
    /// The container that the service's first load balancer leads to.
    pub(crate) target_container: Option<String>,
    /// The service has the names of Service Connect, which a standalone task doesn't get.
    pub(crate) lacks_aliases: bool,
    /// Clients find the service's tasks by a name.
    pub(crate) is_discovered: bool,
}

/// Tries the scenario's deployments, one after the other.
///
/// # Errors
/// Nothing or too much is deployed, the user may not start tasks, or the command is interrupted.
pub(crate) async fn run_all(
    context: &Context,
    live: &Live,
    scenario: &Scenario,
    materials: &Materials,
) -> Result<Vec<Trial>, Failure> {
    let deploys: Vec<&Deploy> = scenario.events.iter().filter_map(|event| event.deploy.as_ref()).collect();
    if !(1..=TRIALS_MAX).contains(&deploys.len()) {
        return Err(Failure::Usage(format!("--trial needs 1 to {TRIALS_MAX} deployments, such as --deploy SERVICE")));
    }
    let mut interruption = pin!(stop_signal());
    let mut positions = BTreeMap::<&str, usize>::new();
    let mut trials = Vec::new();
    for deploy in deploys {
        let name = deploy.service.as_str();
        let position = positions.entry(name).or_default();
        *position += 1;
        let definition = scenario.definition_after(name, *position).and_then(|key| materials.definitions.get(key));
        let service = live.described.iter().find(|service| service.service_name() == name);
        let Some((definition, service)) = definition.zip(service) else { continue };
        context.screen.note(&format!(
            "Starting one task of {name} without traffic. It runs the application's code against the cluster's data."
        ));
        let service = updated(service, deploy);
        let mut meshes =
            service.deployments.iter().filter_map(|deployment| deployment.service_connect_configuration.as_ref());
        let mut trial = Trial {
            service: name.to_owned(),
            deploy: *position,
            definition: definition.clone(),
            target_container: service.load_balancers.first().and_then(|balancer| balancer.container_name.clone()),
            lacks_aliases: meshes.any(|mesh| mesh.enabled()),
            is_discovered: !service.service_registries.is_empty(),
            ..Trial::default()
        };
        let mut task_arn = None;
        let outcome = tokio::select! {
            outcome = Box::pin(attempt(context, &service, deploy, &mut trial, &mut task_arn)) => outcome,
            () = &mut interruption => Err(Failure::Ended(EXIT_INTERRUPTED)),
        };
        let removal = Box::pin(remove(context, &trial.registered_arn, task_arn)).await;
        match outcome {
            // The rehearsal reports a refused revision by itself.
            Err(failure @ Failure::Ecs { .. }) if !failure.is_denial() => {
                trial.outcome = Outcome::Untried(failure.to_string())
            }
            outcome => outcome?,
        }
        removal?;
        trials.push(trial);
    }
    Ok(trials)
}

/// The service with those of the deployment's settings that concern one task.
fn updated(service: &Service, deploy: &Deploy) -> Service {
    let mut service = service.clone();
    let request = deploy.request.clone().unwrap_or_default();
    service.network_configuration = request.network_configuration.or(service.network_configuration);
    service.health_check_grace_period_seconds =
        request.health_check_grace_period_seconds.or(service.health_check_grace_period_seconds);
    if let Some(balancers) = request.load_balancers {
        service.load_balancers = balancers.items;
    }
    service
}

/// Notes what it creates at once, because it may be dropped at any point.
async fn attempt(
    context: &Context,
    service: &Service,
    deploy: &Deploy,
    trial: &mut Trial,
    task_arn: &mut Option<String>,
) -> Result<(), Failure> {
    let targets = Box::pin(targets::of(context, service, deploy)).await?;
    let family = format!("{}{TRIAL_FAMILY_SUFFIX}", trial.definition.family());
    let copy = RegisterTaskDefinitionRequest { family: Some(family), ..trial.definition.clone() };
    let registered = context.client.ask(Kind::Once, copy).await?.task_definition;
    let registered = registered.ok_or_else(|| Failure::incomplete("task definition"))?;
    trial.registered_arn = registered.task_definition_arn().to_owned();
    // The rehearsal recognizes a revision's tasks by its containers, with ECS's defaults.
    trial.definition.container_definitions = registered.container_definitions;

    let mut request = standalone::request_like(service)?;
    request.cluster = context.in_cluster();
    request.task_definition = Some(trial.registered_arn.clone());
    request.group = Some(format!("{TRIAL_GROUP_PREFIX}{}", trial.service));
    request.started_by = Some("drydock-trial".to_owned());
    let response = context.client.ask(Kind::Idempotent, request).await?;
    *task_arn = response.tasks.into_iter().find_map(|task| task.task_arn);
    let Some(arn) = task_arn.as_deref() else {
        let reason = response.failures.first().map_or("no reason was given", |failure| failure.reason());
        trial.outcome = Outcome::Untried(format!("its task couldn't be placed: {reason}"));
        return Ok(());
    };
    let grace = Duration::from_secs(service.health_check_grace_period_seconds().unsigned_abs().into());
    let watch = Watch { context, arn, grace };
    trial.outcome = Box::pin(watch.outcome(&trial.definition, &targets)).await?;
    // A stopped task's sockets and connections can't be observed any more.
    (trial.findings, trial.missing_permissions) = watch.findings().await?;
    stop(context, arn).await?;
    watch.await_stop().await
}

async fn stop(context: &Context, arn: &str) -> Result<(), Failure> {
    let reason = Some("The rehearsal's trial has ended".to_owned());
    let request = StopTaskRequest { cluster: context.in_cluster(), task: Some(arn.to_owned()), reason };
    context.client.ask(Kind::Idempotent, request).await.map(drop)
}

async fn remove(context: &Context, definition_arn: &str, task_arn: Option<String>) -> Result<(), Failure> {
    if let Some(arn) = task_arn {
        stop(context, &arn).await?;
    }
    if !definition_arn.is_empty() {
        let request = DeregisterTaskDefinitionRequest { task_definition: Some(definition_arn.to_owned()) };
        context.client.ask(Kind::Idempotent, request).await?;
        let request = DeleteTaskDefinitionsRequest { task_definitions: vec![definition_arn.to_owned()] };
        context.client.ask(Kind::Idempotent, request).await?;
    }
    Ok(())
}
