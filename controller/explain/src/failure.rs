//! What went wrong last: the task, its container's exit code or failed health check, and the last lines of its log.

use drydock_model::reasons::{FAILED_CHECKS, Lack, StopReason};
use drydock_model::task_definition::{HEALTH_CHECK_SAID, WARNING};
use drydock_proto::control::{LogLine, TaskFailure};
use drydock_proto::ecs::{Container, HealthStatus, Task};
use prost_types::Timestamp;

use crate::short::{name_of, quoted, sentence, short_id, since};
use crate::warnings;

/// Exit codes of what was told to stop, by SIGKILL and SIGTERM: such a container ended since another one had.
const TOLD_TO_STOP: [i32; 2] = [137, 143];
/// How Docker's own errors begin.
const DAEMON: &str = "Error response from daemon: ";
/// Lines of a container's log that are told; empty ones aren't.
pub const LOG_LINES: u32 = 10;
/// Containers beside the blamed container whose logs are shown.
const OTHER_LOGS_MAX: usize = 3;
/// Characters of a line of a log.
const LOG_LINE_CHARS_MAX: usize = 300;
/// Characters of a container's name that leave room for its exit code in a line of events, at 80 columns.
const LEADING_NAME_CHARS_MAX: usize = 8;

/// The failure in sentences. `log`: the last lines of its container, where somebody has fetched them.
#[must_use]
pub fn failure_lines(failure: &TaskFailure, log: &[LogLine], now: Option<&Timestamp>) -> Vec<String> {
    let Some(task) = &failure.task else { return Vec::new() };
    let ago = failure.at.as_ref().zip(now).map(|(at, now)| format!(", {} ago", since(at, now)));
    let id = short_id(task.task_arn.as_deref().unwrap_or_default());
    let mut lines = vec![format!("The last task that failed was {id}{}.", ago.unwrap_or_default())];
    lines.extend(why_lines(failure, log));
    lines
}

/// The same of a task that somebody has run by itself, with what one can type.
#[must_use]
pub fn task_failure_lines(failure: &TaskFailure, log: &[LogLine]) -> Vec<String> {
    let mut lines = why_lines(failure, log);
    lines.push("Try:".to_owned());
    lines.extend(to_type(failure).iter().map(|command| format!("  {command}")));
    lines
}

/// How a task that has stopped failed, as its own words tell it.
#[must_use]
pub fn of_task(task: &Task) -> TaskFailure {
    let any = |is: fn(&Container) -> bool| task.containers.iter().find(|container| is(container));
    let blamed = blamed(task.stopped_reason(), &task.containers)
        .or_else(|| any(|container| said(container).is_some()))
        .or_else(|| any(|container| container.exit_code.is_some_and(|code| code != 0)));
    let container = blamed.map(|container| container.name().to_owned()).unwrap_or_default();
    TaskFailure { container, task: Some(task.clone()), at: task.stopped_at, ..TaskFailure::default() }
}

/// Why it was, each on a line of its own: names may be long, and reasons are.
fn why_lines(failure: &TaskFailure, log: &[LogLine]) -> Vec<String> {
    let Some(task) = &failure.task else { return Vec::new() };
    let mut lines = vec![format!("  Task definition: {}", name_of(task.task_definition_arn()))];
    lines.extend(task.stopped_reason.as_deref().map(|reason| format!("  {}", sentence(reason))));
    if !failure.target_health.is_empty() {
        lines.push(format!("  The target group's health check: {}", sentence(&failure.target_health)));
    }
    lines.extend(failure.missing_rules.iter().map(|rule| format!("  It {}.", warnings::blocked(rule))));
    lines.extend(to_blame(failure).map(|container| format!("  {}", container_line(task, container))));
    let others = other_suspects(failure);
    let (other_lines, blamed_lines): (Vec<_>, Vec<_>) =
        log.iter().cloned().partition(|line| others.contains(&&*line.container));
    let mut excerpts = log_lines("its log", &blamed_lines);
    for container_lines in other_lines.chunk_by(|line, next| line.container == next.container) {
        excerpts.extend(log_lines(&format!("the log of {}", container_lines[0].container), container_lines));
    }
    lines.extend(excerpts.iter().map(|line| format!("  {line}")));
    lines
}

/// The other containers whose logs may explain a failed health check. A proxy fails its check when the application behind it does.
#[must_use]
pub fn other_suspects(failure: &TaskFailure) -> Vec<&str> {
    let task = failure.task.as_ref().filter(|task| failed_checks(task.stopped_reason()) || runs_ill(failure));
    let blamed = to_blame(failure).map(Container::name);
    let started =
        task.into_iter().flat_map(|task| &task.containers).filter(|container| !container.runtime_id().is_empty());
    started.map(Container::name).filter(|name| Some(*name) != blamed).take(OTHER_LOGS_MAX).collect()
}

/// The last lines of a container's log, below a heading; nothing where there are none.
pub(crate) fn log_lines(whose: &str, log: &[LogLine]) -> Vec<String> {
    let log: Vec<&LogLine> = log.iter().filter(|line| !line.message.trim().is_empty()).collect();
    let skipped = log.len().saturating_sub(usize::try_from(LOG_LINES).unwrap_or(usize::MAX));
    let heading = (!log.is_empty()).then(|| format!("The last lines of {whose}:"));
    let line = |line: &&LogLine| format!("  {}", line.message.chars().take(LOG_LINE_CHARS_MAX).collect::<String>());
    heading.into_iter().chain(log.iter().skip(skipped).map(line)).collect()
}

/// The container that ended the task: not the one that was never started for want of another, but that other one.
#[must_use]
pub fn to_blame(failure: &TaskFailure) -> Option<&Container> {
    let task = failure.task.as_ref()?;
    let named = || task.containers.iter().find(|container| container.name.as_ref() == Some(&failure.container));
    waited_for(task.stopped_reason(), &task.containers).map(|(container, _)| container).or_else(named)
}

/// The container for want of which another one was never started, and what is said of it:
/// `…: dependency app of container sidecar wasn't HEALTHY within its start timeout of 15s`.
fn waited_for<'r, 'a>(reason: &'r str, containers: &'a [Container]) -> Option<(&'a Container, &'r str)> {
    let Lack::Dependency { container: name, how } = Lack::of(reason)? else { return None };
    Some((containers.iter().find(|container| container.name() == name)?, how))
}

/// Whether a container ran on, and was waited for in vain: how it ended then tells nothing.
fn ran_on(how: &str) -> bool {
    how.starts_with("wasn't ")
}

/// The same within a text, for whoever knows which task definition it was and has no log.
#[must_use]
pub fn failure_text(failure: &TaskFailure) -> String {
    let Some(task) = &failure.task else { return String::new() };
    let id = short_id(task.task_arn.as_deref().unwrap_or_default());
    let told = sentence(&format!("The last task that failed was {id}: {}", task.stopped_reason()));
    let container = to_blame(failure).map(|container| format!(" {}", container_line(task, container)));
    told + &container.unwrap_or_default()
}

/// How the container that is to blame ended, or why it wasn't started.
fn container_line(task: &Task, container: &Container) -> String {
    // The task's reason is that of its container, as a rule.
    let reason = said(container).filter(|reason| !task.stopped_reason().contains(reason));
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    let is_ill = container.health_status() == HealthStatus::Unhealthy;
    if let Some((_, how)) =
        waited_for(task.stopped_reason(), &task.containers).filter(|(_, how)| ran_on(how) && !is_ill)
    {
        let name = container.name();
        return sentence(&match how.starts_with("wasn't HEALTHY") {
            true => format!("The health check of container {name} hadn't decided by then{reason}"),
            false => format!("Container {name} still ran{reason}"),
        });
    }
    match ended(container) {
        Some(how) => sentence(&format!("Container {} {how}{reason}", container.name())),
        None if container.last_status() == "RUNNING" => {
            sentence(&format!("Container {} is being stopped{reason}", container.name()))
        }
        None => {
            let image = container.image.as_deref().map(|image| format!("; its image is {image}"));
            let reason = quoted(&reason);
            sentence(&format!("Container {} never ran{reason}{}", container.name(), image.unwrap_or_default()))
        }
    }
}

/// How a container ended, where it has: `exited with code 127 (command not found)`.
fn ended(container: &Container) -> Option<String> {
    if container.health_status() == HealthStatus::Unhealthy {
        return Some("was UNHEALTHY".to_owned());
    }
    container.exit_code.map(|code| format!("exited with code {code}{}", meaning(code)))
}

/// What happened to a container, for a line whose end may be cut: a long name comes last.
fn of_container(container: &Container, how: &str) -> String {
    match container.name() {
        name if name.chars().count() <= LEADING_NAME_CHARS_MAX => format!("{name} {how}"),
        name => format!("{how} in container {name}"),
    }
}

/// `app was UNHEALTHY: health check exited with 1`
fn was_ill(container: &Container) -> String {
    let said = said(container).map(|reason| format!(": {reason}")).unwrap_or_default();
    of_container(container, "was UNHEALTHY") + &said
}

fn said(container: &Container) -> Option<&str> {
    container.reason.as_deref().filter(|reason| !reason.is_empty() && !reason.starts_with(WARNING))
}

/// The container whose fault it was, where ECS's reason names none.
fn blamed<'a>(reason: &str, containers: &'a [Container]) -> Option<&'a Container> {
    let code = |container: &&Container| container.exit_code.filter(|code| !TOLD_TO_STOP.contains(code));
    match StopReason::of(reason) {
        StopReason::UnhealthyContainer => {
            let is_ill = |one: &&Container| one.health_status() == HealthStatus::Unhealthy;
            // Events don't have its health.
            let was_checked = |one: &&Container| said(one).is_some_and(|reason| reason.starts_with(HEALTH_CHECK_SAID));
            containers.iter().find(is_ill).or_else(|| containers.iter().find(was_checked))
        }
        StopReason::EssentialExit => {
            let failed = containers.iter().find(|container| code(container).is_some_and(|code| code != 0));
            let ended = || containers.iter().find(|container| code(container).is_some());
            failed.or_else(ended).or_else(|| containers.iter().find(|container| container.exit_code.is_some()))
        }
        _ => waited_for(reason, containers).map(|(container, _)| container),
    }
}

/// Whether ECS's reason says that a task failed its health checks: those of a container, or of a target group.
#[must_use]
pub fn failed_checks(reason: &str) -> bool {
    StopReason::of(reason).is_unhealthy()
}

/// Why a task stopped in a few words, given ECS's reason: that of the container that is to blame, where ECS names none.
#[must_use]
pub fn in_short(reason: &str, containers: &[Container]) -> String {
    if let Some((other, how)) = waited_for(reason, containers) {
        let said = said(other).map(|reason| format!(": {reason}")).unwrap_or_default();
        let is_ill = other.health_status() == HealthStatus::Unhealthy;
        return if is_ill { was_ill(other) } else { of_container(other, how) + &said };
    }
    // ECS says it at the end of a long sentence.
    match Lack::of(reason) {
        Some(Lack::Parameter(name)) => return format!("there is no parameter {name}"),
        Some(Lack::Secret(name)) => return format!("there is no secret {name}"),
        Some(Lack::SecretKey { secret, key }) => return format!("secret {secret} has no JSON key {key}"),
        _ => {}
    }
    // Its image comes first: what Docker says of it is long, and often doesn't name it.
    let unpulled = containers
        .iter()
        .find(|one| matches!(StopReason::of(one.reason()), StopReason::CannotPull(_)) && !one.image().is_empty());
    if let (StopReason::CannotPull(why), Some(container)) = (StopReason::of(reason), unpulled) {
        return format!("can't pull {}: {}", container.image(), why.replace(DAEMON, ""));
    }
    let blamed = blamed(reason, containers);
    if let Some(ill) = blamed.filter(|_| StopReason::of(reason) == StopReason::UnhealthyContainer) {
        return was_ill(ill);
    }
    match blamed.and_then(|container| Some((said(container), of_container(container, &ended(container)?)))) {
        Some((Some(reason), how)) => format!("{how}: {reason}"),
        Some((None, how)) => how,
        None if StopReason::of(reason) == StopReason::UnhealthyTarget => {
            let group = reason.rsplit('/').nth(1).unwrap_or_default();
            format!("failed the health check of target group {group}")
        }
        // Which deployment it was says little, and nothing that Docker's daemon said it.
        None => reason.split(" initiated by (deployment ").next().unwrap_or(reason).replace(DAEMON, ""),
    }
}

/// The same of the last task that failed, for whoever still waits.
#[must_use]
pub fn failure_line(failure: &TaskFailure, now: Option<&Timestamp>) -> Option<String> {
    let ago = failure.at.as_ref().zip(now).map(|(at, now)| format!(" {} ago", since(at, now)));
    Some(format!("- The last task failed{}: {}", ago.unwrap_or_default(), cause(failure)?))
}

/// Why it failed in a few words, with what the health check of a target group found.
#[must_use]
pub fn cause(failure: &TaskFailure) -> Option<String> {
    let task = failure.task.as_ref()?;
    let why = in_short(if runs_ill(failure) { FAILED_CHECKS } else { task.stopped_reason() }, &task.containers);
    Some(match failure.missing_rules.first() {
        // All that the health check has found then is a timeout.
        Some(rule) => format!("{why}: {}", warnings::missing(rule)),
        None if failure.target_health.is_empty() => why,
        None => format!("{why}: {}", failure.target_health),
    })
}

/// Whether the task fails its health checks, and hasn't been told to stop yet.
pub(crate) fn runs_ill(failure: &TaskFailure) -> bool {
    failure
        .task
        .as_ref()
        .is_some_and(|task| task.desired_status() == "RUNNING" && task.health_status() == HealthStatus::Unhealthy)
}

/// What an exit code says by itself.
const fn meaning(code: i32) -> &'static str {
    match code {
        126 => " (its command can't be run)",
        127 => " (command not found)",
        137 => " (killed)",
        139 => " (a segmentation fault)",
        143 => " (told to stop)",
        _ => "",
    }
}

/// What mends it, where that is known, and what tells more of it.
pub(crate) fn to_type(failure: &TaskFailure) -> Vec<String> {
    let Some(task) = &failure.task else { return Vec::new() };
    let mut commands = Vec::new();
    match Lack::of(task.stopped_reason()) {
        Some(Lack::Parameter(name)) => commands.push(format!("drydock parameter put {name}")),
        Some(Lack::Secret(name)) if !has_random_end(name) => commands.push(format!("drydock secret put {name}")),
        Some(Lack::Bucket) => commands.push("aws s3 mb s3://BUCKET, or drydock up --s3-folder FOLDER".to_owned()),
        _ => {}
    }
    let Some(id) = task.task_arn.as_deref().map(short_id) else { return commands };
    let log = to_blame(failure).filter(|_| has_log(failure));
    commands.extend(log.map(|container| format!("drydock logs {id} --container {}", container.name())));
    commands.push(format!("drydock task explain {id}"));
    commands
}

/// Whether it is the end of an ARN that was given to a secret: no new one gets the same.
fn has_random_end(name: &str) -> bool {
    let end = name.rsplit_once('-').map(|(_, end)| end).unwrap_or_default();
    end.len() == 6 && end.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Whether the container that is to blame has run, so that there may be a log.
#[must_use]
pub fn has_log(failure: &TaskFailure) -> bool {
    to_blame(failure).is_some_and(|container| container.runtime_id.as_ref().is_some_and(|id| !id.is_empty()))
}
