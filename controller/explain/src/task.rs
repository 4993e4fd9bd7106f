//! How a task stands: where it is, what it waits for, who decided that it stops, what its containers say.

use drydock_proto::control::{Decider, Ending, ExplainTaskResponse, Leaver, TaskWait, TaskWaitKind};
use drydock_proto::ecs::{HealthStatus, Task, TaskStopCode};
use prost_types::Timestamp;

use crate::ended;
use crate::findings::{self, Detail};
use crate::placement::{awaits_launch, placement_lines};
use crate::short::{name_of, short_id, spelling, text, until};
use crate::waits::dependency_lines;

/// A task's explanation for people.
#[must_use]
pub fn task_text(answer: &ExplainTaskResponse) -> String {
    let now = answer.now.as_ref();
    let Some(task) = &answer.task else { return String::new() };
    let mut lines = vec![task_line(task, now)];
    lines.extend(place_line(answer, task));
    if let Some(ending) = &answer.ending {
        lines.push(decided(ending, now));
        let code = spelling::<TaskStopCode>(task.stop_code);
        lines.push(format!("  {code}: {}", text(task.stopped_reason.as_deref())));
    }
    lines.extend(container_lines(task));
    let given_up = answer.waits.iter().find(|wait| wait.kind() == TaskWaitKind::Start);
    let given_up = given_up.and_then(|wait| wait.until.as_ref());
    for dependency in &answer.dependencies {
        let mut told = dependency_lines(dependency, given_up, now).into_iter();
        lines.extend(told.next().map(|line| format!("Its container {line}")));
        lines.extend(told.map(|line| format!("  {line}")));
    }
    for wait in &answer.waits {
        // That has been told of.
        if wait.kind() == TaskWaitKind::Start && !answer.dependencies.is_empty() {
            continue;
        }
        lines.push(task_wait_line(wait, now));
        lines.extend(wait.placement.iter().flat_map(placement_lines).map(|line| format!("  {line}")));
    }
    lines.extend(findings::lines(&answer.findings, Detail::Brief));
    ended(&lines)
}

/// What becomes of tasks that nobody waits for any longer, and what shows or ends them.
#[must_use]
pub fn go_on(arns: &[String]) -> String {
    match arns {
        [only] => {
            let id = short_id(only);
            format!(
                "Task {id} continues: `drydock task explain {id}` shows its status, `drydock task stop {id}` ends it."
            )
        }
        _ => {
            format!("{} tasks continue: `drydock task list` shows them, `drydock task stop TASK` ends one.", arns.len())
        }
    }
}

/// A task's EBS volume: `data, vol-0a1b, ATTACHED, deleted with the task`.
#[must_use]
pub fn ebs_volume(task: &Task) -> Option<String> {
    let attachment = task.attachments.iter().find(|attachment| attachment.r#type() == "AmazonElasticBlockStorage")?;
    let detail =
        |name: &str| attachment.details.iter().find(|detail| detail.name() == name).map(|detail| detail.value());
    let is_kept = detail("deleteOnTermination") == Some("false");
    let fate = if is_kept { "kept after the task" } else { "deleted with the task" };
    let parts = [detail("volumeName"), detail("volumeId"), attachment.status.as_deref(), Some(fate)];
    Some(parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

fn task_line(task: &Task, now: Option<&Timestamp>) -> String {
    let status = text(task.last_status.as_deref());
    let since = match status.as_str() {
        "RUNNING" => task.started_at.as_ref(),
        "STOPPED" => task.stopped_at.as_ref(),
        _ => task.created_at.as_ref(),
    };
    let health = spelling::<HealthStatus>(task.health_status);
    let health = if health.is_empty() || health == "UNKNOWN" { String::new() } else { format!(", {health}") };
    let since = since.zip(now).map(|(then, now)| until(Some(then), now)).unwrap_or_default();
    let age = if matches!(status.as_str(), "RUNNING" | "STOPPED") {
        format!("for {since}")
    } else {
        format!("created {since} ago")
    };
    format!("task {}: {status}{health}, {age}", name_of(task.task_arn.as_deref().unwrap_or_default()))
}

fn place_line(answer: &ExplainTaskResponse, task: &Task) -> Vec<String> {
    let mut line = format!("  {}", name_of(task.task_definition_arn.as_deref().unwrap_or_default()));
    for part in [task.group.as_deref(), task.started_by.as_deref()].into_iter().flatten() {
        line.push_str(&format!(", {part}"));
    }
    let mut lines = vec![line];
    if let Some(instance) = task.container_instance_arn.as_deref() {
        let zone = task.availability_zone.as_deref().map(|zone| format!(" in {zone}")).unwrap_or_default();
        let status = if answer.instance_status.is_empty() { "gone" } else { &answer.instance_status };
        let agent = if answer.agent_connected { "" } else { ", its agent isn't connected" };
        lines.push(format!("  on {}{zone} ({status}{agent})", short_id(instance)));
    }
    lines
}

/// Who decided that the task stops, and when.
fn decided(ending: &Ending, now: Option<&Timestamp>) -> String {
    let deployment = ending.deployment_id();
    let who = match ending.decider() {
        Decider::Unspecified => "No reason for the stop was recorded".to_owned(),
        Decider::User => "A user stopped it".to_owned(),
        Decider::ServiceDeleted => "Its service was deleted".to_owned(),
        Decider::ScaledIn => format!("Its service had one task too many (deployment {deployment})"),
        Decider::Deployment => format!("Deployment {deployment} replaced it"),
        Decider::Drained => "Its service replaced it, since its instance was drained".to_owned(),
        Decider::HealthChecks => "Its service replaced it, since it failed its health checks".to_owned(),
        Decider::Service => "Its service stopped it".to_owned(),
        Decider::EssentialContainer => "An essential container ended".to_owned(),
        Decider::StartFailure => "It couldn't be started".to_owned(),
        Decider::StartDeadline => "The controllers stopped it: it wasn't RUNNING in time".to_owned(),
        Decider::StopDeadline => {
            "The controllers marked it STOPPED: its agent didn't confirm the stop in time".to_owned()
        }
        Decider::InstanceLost => "The controllers marked it STOPPED: its agent didn't reconnect".to_owned(),
        Decider::InstanceDeregistered => "Its instance was deregistered".to_owned(),
        Decider::Infrastructure => "Its host failed".to_owned(),
        Decider::SpotInterruption => "Its Spot capacity was taken back".to_owned(),
        Decider::TerminationNotice => "Its agent ended".to_owned(),
    };
    match (&ending.at, now) {
        (Some(at), Some(now)) => format!("{who}, {} ago.", until(Some(at), now)),
        _ => format!("{who}."),
    }
}

/// Containers that have something to tell: how they ended, what they say, that they aren't well.
fn container_lines(task: &Task) -> Vec<String> {
    let mut lines = Vec::new();
    for container in &task.containers {
        let mut line = format!("  container {}", text(container.name.as_deref()));
        let plain = line.len();
        if let Some(code) = container.exit_code {
            line.push_str(&format!(" exited with code {code}"));
        }
        if container.health_status() == HealthStatus::Unhealthy {
            line.push_str(if container.exit_code.is_some() { ", and was UNHEALTHY" } else { " is UNHEALTHY" });
        }
        if let Some(reason) = container.reason.as_deref().filter(|reason| !reason.is_empty()) {
            line.push_str(&format!(": {reason}"));
        }
        if line.len() > plain {
            lines.push(line);
        }
    }
    lines
}

fn task_wait_line(wait: &TaskWait, now: Option<&Timestamp>) -> String {
    let left = wait.until.as_ref().map(|at| until(now, at));
    let by = |what: &str| left.as_ref().map(|left| format!("; {what} in {left}")).unwrap_or_default();
    match wait.kind() {
        TaskWaitKind::Unspecified => {
            "The task is waiting for a reason that this version of drydock doesn't know.".to_owned()
        }
        TaskWaitKind::Placement if wait.placement.as_ref().is_some_and(awaits_launch) => {
            format!("The task is waiting for a managed instance{}.", by("placement times out"))
        }
        TaskWaitKind::Placement => format!("No instance can run the task{}.", by("placement times out")),
        TaskWaitKind::Agent => {
            format!("Its agent hasn't reported it yet{}.", by("stopped if it isn't RUNNING"))
        }
        TaskWaitKind::Start => format!("Its agent is starting it{}.", by("stopped if it isn't RUNNING")),
        TaskWaitKind::Healthy => format!("It counts as healthy in {}.", left.unwrap_or_default()),
        TaskWaitKind::HealthCheck => "Its health checks have no result yet.".to_owned(),
        TaskWaitKind::Grace => {
            format!("It fails its health checks; the grace period ends in {}.", left.unwrap_or_default())
        }
        TaskWaitKind::Replacement => match wait.leaver() {
            Leaver::Outdated => "Its service is deploying another revision and will replace it.".to_owned(),
            Leaver::Draining => "Its instance takes no tasks any more: its service is going to replace it.".to_owned(),
            Leaver::Unhealthy => "It fails its health checks: its service is going to replace it.".to_owned(),
            Leaver::Last => "Its instance is draining, and a DAEMON task stops after all other tasks.".to_owned(),
            Leaver::Unspecified => "Its service is going to replace it.".to_owned(),
        },
        TaskWaitKind::Disconnected => match left {
            Some(left) => format!(
                "Its agent isn't connected; the task will be considered lost in {left} unless the agent reconnects."
            ),
            None => "Its agent isn't connected; left as it is until it comes back.".to_owned(),
        },
        TaskWaitKind::Stop => format!("It is stopping{}.", by("declared STOPPED")),
        TaskWaitKind::Retention => format!("The task stays listed for another {}.", left.unwrap_or_default()),
    }
}
