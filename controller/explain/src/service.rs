//! How a service stands: its deployment, what it waits for, what went wrong last, what one can type.

use drydock_proto::control::{
    Dependency, ExplainServiceResponse, Finding, LogLine, UnwellTargets, Verdict, Wait, WaitKind,
};
use drydock_proto::ecs::{
    ContainerCondition, DeploymentRolloutState, HealthStatus, Service, ServiceDeploymentCircuitBreaker,
    ServiceDeploymentLifecycleStage, ServiceDeploymentRollbackMonitorsStatus, ServiceDeploymentStatus,
};
use prost_types::Timestamp;

use crate::failure::{self, failure_lines, log_lines};
use crate::placement::{managed_line, placement_lines};
use crate::short::{name_of, number, sentence, short_id, spelling, tasks, text, until};
use crate::waits::{dependency_lines, wait_line};
use crate::{ended, findings};

/// The timeout of a deployment or a stage is shown once it is this many seconds away.
const TIMEOUT_NEAR_S: i64 = 3_600;

/// How a service stands: what it waits for, what went wrong last, and what one can type. `log`: the last lines of the container
/// that failed, where somebody has fetched them.
#[must_use]
pub fn service_text(answer: &ExplainServiceResponse, log: &[LogLine]) -> String {
    let mut lines = Vec::new();
    if let Some(service) = &answer.service {
        lines.push(service_line(service));
    }
    lines.extend(deployment_lines(answer));
    let about = [(answer.starts, "starts"), (answer.stops, "stops")];
    let about: Vec<String> =
        about.iter().filter(|(n, _)| *n > 0).map(|(n, verb)| format!("{verb} {}", tasks(*n))).collect();
    if !about.is_empty() {
        lines.push(format!("The leader {} now.", about.join(" and ")));
    }
    let warnings = findings::lines(&answer.findings, findings::Detail::Brief);
    if let Some(targets) = answer.unwell_targets.iter().find(|targets| targets.is_outage) {
        lines.push(format!("The service has no healthy target in target group {}.", group_name(targets)));
    } else if answer.steady {
        let worst = answer.findings.iter().filter(|finding| !finding.dismissed).map(Finding::verdict).min();
        let rest = match worst {
            Some(Verdict::FailingHere) => ", but something is failing",
            Some(Verdict::WouldFailOnAws) => " here, but something would fail on AWS",
            _ if warnings.is_empty() && answer.unwell_targets.is_empty() => ": there is nothing to do",
            _ => "",
        };
        lines.push(format!("The service is in steady state{rest}."));
    }
    let waits = wait_lines(answer);
    if !waits.is_empty() {
        lines.push(if answer.steady { "Worth knowing:" } else { "Waiting for:" }.to_owned());
    }
    lines.extend(waits);
    lines.extend(crate::scaling::lines(answer));
    lines.extend(warnings);
    lines.extend(given_up(answer));
    lines.extend(what_failed(answer, log));
    ended(&lines)
}

/// All that it waits for, an item each; why no instance takes a task stands below its item.
#[must_use]
pub fn wait_lines(answer: &ExplainServiceResponse) -> Vec<String> {
    let now = answer.now.as_ref();
    let starting = answer.waits.iter().find(|wait| wait.kind() == WaitKind::Starting);
    let given_up = starting.and_then(|wait| wait.until.as_ref());
    let mut lines: Vec<String> = Vec::new();
    for dependency in &answer.dependencies {
        let mut told = dependency_lines(dependency, given_up, now).into_iter();
        lines.extend(told.next().map(|line| format!("- {}: {line}", tasks(dependency.tasks))));
        lines.extend(told.map(|line| format!("  {line}")));
    }
    lines.extend(answer.unwell_targets.iter().flat_map(target_lines));
    let held_up: u32 = answer.dependencies.iter().map(|dependency| dependency.tasks).max().unwrap_or_default();
    // Its stage is what a deployment waits for where nothing else is said.
    let is_stage = |wait: &Wait| wait.kind() == WaitKind::Stage;
    let only_stages = answer.dependencies.is_empty() && answer.waits.iter().all(is_stage);
    for wait in answer.waits.iter().filter(|wait| only_stages || !is_stage(wait)) {
        // Those have been told of.
        if wait.kind() == WaitKind::Starting && wait.tasks() <= held_up {
            continue;
        }
        lines.push(format!("- {}", wait_line(wait, now)));
        lines.extend(wait.managed.iter().map(|capacity| format!("  {}", managed_line(capacity))));
        lines.extend(wait.placement.iter().flat_map(placement_lines).map(|line| format!("  {line}")));
    }
    lines
}

pub(crate) fn group_name(targets: &UnwellTargets) -> &str {
    // targetgroup/NAME/ID
    targets.target_group_arn.split('/').nth(1).unwrap_or_default()
}

fn target_lines(targets: &UnwellTargets) -> [String; 2] {
    let what = format!("- {}: {} in the target group {}.", tasks(targets.tasks), targets.state, group_name(targets));
    [what, format!("  {}", sentence(&targets.description))]
}

/// Whether it waits for something that is ill. No task need have stopped then, and the wait may last for hours.
#[must_use]
pub fn is_held_up(answer: &ExplainServiceResponse) -> bool {
    ill(answer).is_some()
        || !answer.unwell_targets.is_empty()
        || answer.waits.iter().flat_map(|wait| &wait.managed).any(|capacity| !capacity.problem.is_empty())
        || answer.last_failure.as_ref().is_some_and(failure::runs_ill)
}

/// A container that others wait for, and that is UNHEALTHY.
fn ill(answer: &ExplainServiceResponse) -> Option<&Dependency> {
    answer.dependencies.iter().find(|other| other.health_status() == HealthStatus::Unhealthy)
}

/// The container whose health others wait for: one that is UNHEALTHY first.
#[must_use]
pub fn waited_for(answer: &ExplainServiceResponse) -> Option<&Dependency> {
    let is_checked = |other: &&Dependency| other.condition() == ContainerCondition::Healthy;
    ill(answer).or_else(|| answer.dependencies.iter().find(is_checked))
}

/// What went wrong last, and what one can type then. `log`: of the container that failed; where none has, of the one that is
/// [`waited_for`].
#[must_use]
pub fn what_failed(answer: &ExplainServiceResponse, log: &[LogLine]) -> Vec<String> {
    let mut lines = match &answer.last_failure {
        Some(failure) => failure_lines(failure, log, answer.now.as_ref()),
        // What is wrong with it is told where it is waited for.
        None => waited_for(answer)
            .map(|other| log_lines(&format!("the log of {}", other.depends_on), log))
            .unwrap_or_default(),
    };
    let typed = to_type(answer);
    if !typed.is_empty() {
        lines.push("Try:".to_owned());
        lines.extend(typed.iter().map(|command| format!("  {command}")));
    }
    lines
}

/// That the newest deployment didn't stay, where the service runs what was there before.
#[must_use]
pub fn given_up(answer: &ExplainServiceResponse) -> Option<String> {
    let present = answer.deployment.as_ref()?;
    let failed = answer.last_failure.as_ref()?.task.as_ref()?;
    let is_other = failed.started_by.as_ref().is_some_and(|id| *id != present.id);
    let stays = present.rollout_state() == DeploymentRolloutState::Completed;
    let of = name_of(failed.task_definition_arn());
    (is_other && stays)
        .then(|| format!("The deployment of {of} was abandoned; the service is back at {}.", present.task_definition))
}

/// What becomes of a change that nobody waits for any longer, and what shows or ends it.
#[must_use]
pub fn goes_on(service: &Service) -> String {
    let name = service.service_name();
    let shows = format!("`drydock service explain {name}` shows its status");
    let primary = service.deployments.iter().find(|one| one.status() == "PRIMARY");
    if primary.is_none_or(|primary| primary.rollout_state() != DeploymentRolloutState::InProgress) {
        let change = format!("`drydock service scale {name} COUNT` changes it");
        return format!(
            "{name} continues scaling to {}: {shows}, {change}.",
            tasks(service.desired_count().unsigned_abs())
        );
    }
    let end = match service.deployments.len() {
        // There is nothing that it could go back to.
        1 => format!("`drydock service delete {name} --force` ends it"),
        _ => format!("`drydock service-deployment stop {name}` rolls it back"),
    };
    format!("The deployment continues: {shows}, {end}.")
}

fn to_type(answer: &ExplainServiceResponse) -> Vec<String> {
    let mut commands = answer.last_failure.as_ref().map(failure::to_type).unwrap_or_default();
    let service = answer.service.as_ref().and_then(|service| service.service_name.as_deref()).unwrap_or_default();
    let ill = ill(answer);
    // Of the task that is ill: those of the service begin with an older one's.
    let whose = |of: &Dependency| if of.task_arn.is_empty() { service.to_owned() } else { short_id(&of.task_arn) };
    commands.extend(
        waited_for(answer).map(|other| format!("drydock logs {} --container {}", whose(other), other.depends_on)),
    );
    // Only where something has gone wrong with what is deployed now, or is under way.
    let given_up = answer.waits.iter().any(|wait| wait.kind() == WaitKind::Failed);
    let present = answer.deployment.as_ref().map(|deployment| deployment.task_definition.as_str());
    let failed = answer.last_failure.as_ref().and_then(|failure| failure.task.as_ref());
    let failed = failed.and_then(|task| task.task_definition_arn.as_deref()).map(name_of);
    let under = answer.deployment.as_ref().and_then(|deployment| deployment.service_deployment.as_ref());
    // A first deployment has taken nobody's place.
    let has_earlier = under.is_none_or(|under| !under.source_service_revisions.is_empty());
    if has_earlier && (given_up || ill.is_some() || (!answer.steady && failed.is_some() && failed == present)) {
        let in_progress = answer
            .deployment
            .as_ref()
            .is_some_and(|deployment| deployment.rollout_state() == DeploymentRolloutState::InProgress);
        // Stopping it keeps the tasks that it hasn't replaced yet.
        let verb = if in_progress { "service-deployment stop" } else { "service rollback" };
        commands.push(format!("drydock {verb} {service}"));
    } else if given_up {
        // The same again does only where it lacked something: what has run and failed is to be changed.
        let has_run = ill.is_some() || answer.last_failure.as_ref().is_some_and(failure::has_log);
        let with = if has_run { " --file FILE" } else { "" };
        commands.push(format!("drydock service deploy {service}{with} --wait"));
    }
    commands
}

fn service_line(service: &Service) -> String {
    format!(
        "service {}: {}, {} desired, {} running, {} pending",
        text(service.service_name.as_deref()),
        text(service.status.as_deref()),
        number(service.desired_count),
        number(service.running_count),
        number(service.pending_count),
    )
}

/// How its deployment stands: a line of what it is, and below that its reason, its circuit breaker and its deadlines.
#[must_use]
pub fn deployment_lines(answer: &ExplainServiceResponse) -> Vec<String> {
    let Some(deployment) = &answer.deployment else { return Vec::new() };
    let now = answer.now.as_ref();
    let mut line = format!(
        "deployment {} of {}: {}",
        deployment.id,
        deployment.task_definition,
        spelling::<DeploymentRolloutState>(Some(deployment.rollout_state)),
    );
    let under = deployment.service_deployment.as_ref();
    let in_progress = deployment.rollout_state() == DeploymentRolloutState::InProgress;
    if let Some(under) = under.filter(|_| in_progress) {
        let status = spelling::<ServiceDeploymentStatus>(under.status);
        let stage = spelling::<ServiceDeploymentLifecycleStage>(under.lifecycle_stage);
        let status = (under.status() != ServiceDeploymentStatus::InProgress).then_some(status);
        let more: Vec<String> =
            status.into_iter().chain((!stage.is_empty()).then(|| format!("stage {stage}"))).collect();
        if !more.is_empty() {
            line.push_str(&format!(" ({})", more.join(", ")));
        }
    }
    let mut lines = vec![line];
    if !in_progress && deployment.rollout_state() != DeploymentRolloutState::Completed {
        lines.push(format!("  {}", deployment.rollout_state_reason));
    }
    lines.extend(under.and_then(|under| under.status_reason.as_ref()).map(|reason| format!("  {reason}")));
    let breaker = under.and_then(|under| under.deployment_circuit_breaker.as_ref()).filter(|_| in_progress);
    let looks = |breaker: &&ServiceDeploymentCircuitBreaker| {
        breaker.status() == ServiceDeploymentRollbackMonitorsStatus::Monitoring
    };
    lines.extend(breaker.filter(looks).map(|breaker| {
        format!(
            "  Its circuit breaker has counted {} of {} failures; a task counts once it is STOPPED.",
            breaker.failure_count(),
            breaker.threshold()
        )
    }));
    for (what, deadline) in [("This stage", &deployment.stage_deadline), ("The deployment", &deployment.deadline)] {
        let is_near = |at: &&Timestamp| now.is_none_or(|now| at.seconds.saturating_sub(now.seconds) <= TIMEOUT_NEAR_S);
        let near = deadline.as_ref().filter(|_| in_progress).filter(is_near);
        lines.extend(near.map(|at| format!("  {what} times out in {}.", until(now, at))));
    }
    lines
}
