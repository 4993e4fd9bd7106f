//! Follows a trial's task from its start until it has passed or failed its checks.

use std::time::{Duration, Instant};

use drydock_client::client::{ControlApi, Kind};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::words::short_id;
use drydock_client::pages;
use drydock_explain::failure::in_short;
use drydock_model::task_definition::has_health_check;
use drydock_proto::control::{ExplainTaskRequest, Finding, GetLogsRequest, MissingPermission};
use drydock_proto::ecs::{Container, HealthStatus, RegisterTaskDefinitionRequest, Task, TaskStopCode};
use drydock_rehearsal::pace::hazards::SIMULATED_ID_CHARS;

use super::Outcome;
use super::conclusion::LOOPBACK;
use super::targets::Target;

const LOOK_PAUSE: Duration = Duration::from_millis(500);
/// The wait for the task to start, to get a verdict from its containers' checks, and to stop. Then the trial is given up.
const STAGE_MAX: Duration = Duration::from_secs(600);
/// A ready task runs on for this long, to show an early crash and its first calls.
const SETTLING: Duration = Duration::from_secs(15);
/// A closed port is tried for at least this long, so that a slow start is measured instead of being taken for a wrong port.
const SLOW_START_MAX: Duration = Duration::from_secs(120);
/// The time between two looks for a server that listens on loopback, which ends that wait.
const FINDINGS_PAUSE: Duration = Duration::from_secs(10);
/// The wait for a crashed container's last line, and the characters of it that a verdict quotes.
const LOG_MAX: Duration = Duration::from_secs(5);
const QUOTE_CHARS_MAX: usize = 200;
/// The codes of the containers that ECS stops after another has exited.
const EXIT_KILLED: i32 = 137;
const EXIT_TERMINATED: i32 = 143;

pub(super) struct Watch<'a> {
    pub(super) context: &'a Context,
    pub(super) arn: &'a str,
    /// The service's grace period.
    pub(super) grace: Duration,
}

/// The essential containers that may have ended first. A server that handles SIGTERM exits with 0, just as a finished job does.
fn suspects<'a>(definition: &RegisterTaskDefinitionRequest, task: &'a Task) -> Vec<&'a Container> {
    let is_essential = |container: &&Container| {
        definition.container_definitions.iter().any(|one| one.name == container.name && one.essential != Some(false))
    };
    let essential = || task.containers.iter().filter(is_essential);
    let has_failed = |container: &&Container| !matches!(container.exit_code(), 0 | EXIT_KILLED | EXIT_TERMINATED);
    match essential().find(has_failed) {
        Some(failed) => vec![failed],
        None => essential().filter(|container| container.exit_code == Some(0)).collect(),
    }
}

impl Watch<'_> {
    async fn describe(&self) -> Result<Task, Failure> {
        let (mut tasks, _) = pages::tasks(&self.context.client, &self.context.cluster, &[self.arn.to_owned()]).await?;
        tasks.pop().ok_or_else(|| Failure::Missing { noun: "task".to_owned(), name: short_id(self.arn) })
    }

    /// `None` if that takes too long.
    async fn await_task(&self, what: &str, is_there: fn(&Task) -> bool) -> Result<Option<Task>, Failure> {
        let _reminder =
            Reminder::start(format!("the trial's task to {what}; see `drydock task explain {}`", short_id(self.arn)));
        let start = Instant::now();
        while start.elapsed() < STAGE_MAX {
            let task = self.describe().await?;
            if is_there(&task) {
                return Ok(Some(task));
            }
            tokio::time::sleep(LOOK_PAUSE).await;
        }
        Ok(None)
    }

    pub(super) async fn await_stop(&self) -> Result<(), Failure> {
        self.await_task("stop", |task| task.last_status() == "STOPPED").await.map(drop)
    }

    async fn last_line(&self, container: &Container) -> Option<String> {
        let request = GetLogsRequest {
            cluster: self.context.cluster.clone(),
            task: self.arn.to_owned(),
            container: container.name().to_owned(),
            tail: Some(1),
            ..GetLogsRequest::default()
        };
        let call = async |mut control: ControlApi, request| control.get_logs(request).await;
        let mut lines = self.context.client.open(Kind::Read, request, call).await.ok()?;
        Some(lines.message().await.ok()??.message).filter(|line| !line.trim().is_empty())
    }

    async fn ending(&self, definition: &RegisterTaskDefinitionRequest) -> Result<Outcome, Failure> {
        self.await_stop().await?;
        let task = self.describe().await?;
        let cause = in_short(task.stopped_reason(), &task.containers);
        Ok(match task.stop_code() {
            TaskStopCode::TaskFailedToStart => Outcome::NotStarted(cause),
            TaskStopCode::EssentialContainerExited => {
                let cause = match suspects(definition, &task)[..] {
                    [container] => {
                        let cause = in_short(task.stopped_reason(), std::slice::from_ref(container));
                        // The agent keeps the whole log, so the hint is enough if the line can't be read now.
                        match tokio::time::timeout(LOG_MAX, self.last_line(container)).await {
                            Ok(Some(line)) => format!("{cause} after the line \"{line:.QUOTE_CHARS_MAX$}\""),
                            _ => cause,
                        }
                    }
                    [] => cause,
                    ref several => format!(
                        "one of the essential containers {} ended by itself, which stops the others",
                        several.iter().map(|container| container.name()).collect::<Vec<_>>().join(", ")
                    ),
                };
                Outcome::Exited(format!("{cause} (`drydock logs {}` has its output)", short_id(self.arn)))
            }
            _ => Outcome::Untried(format!("its task was stopped: {cause}")),
        })
    }

    pub(super) async fn findings(&self) -> Result<(Vec<Finding>, Vec<MissingPermission>), Failure> {
        let request = ExplainTaskRequest { cluster: self.context.cluster.clone(), task: self.arn.to_owned() };
        let mut explained = Box::pin(self.context.client.ask(Kind::Read, request)).await?;
        // The findings about the configuration come from the check of the deployment.
        explained.findings.retain(|finding| finding.affected.iter().any(|resource| resource.id == self.arn));
        Ok((explained.findings, explained.missing_permissions))
    }

    pub(super) async fn outcome(
        &self,
        definition: &RegisterTaskDefinitionRequest,
        targets: &[Target],
    ) -> Result<Outcome, Failure> {
        let has_begun = |task: &Task| task.last_status() == "RUNNING" || task.desired_status() == "STOPPED";
        let Some(task) = self.await_task("start", has_begun).await? else {
            return Ok(Outcome::Untried(format!("its task didn't start within {} s", STAGE_MAX.as_secs())));
        };
        if task.containers.iter().any(|container| container.runtime_id().len() == SIMULATED_ID_CHARS) {
            return Ok(Outcome::Untried("the cluster simulates its containers".to_owned()));
        }
        let _reminder =
            Reminder::start(format!("the trial's health checks; see `drydock logs {}`", short_id(self.arn)));
        let containers = &definition.container_definitions;
        let is_checked =
            containers.iter().any(|container| container.essential != Some(false) && has_health_check(container));
        let start = Instant::now();
        let mut findings_due = FINDINGS_PAUSE;
        let mut pending: Vec<&Target> = targets.iter().collect();
        let mut targets_ready_after = None;
        let mut ready_at = None;
        loop {
            let task = self.describe().await?;
            let elapsed = start.elapsed();
            if task.desired_status() == "STOPPED" {
                return self.ending(definition).await;
            }
            if let Some(ill) =
                task.containers.iter().find(|container| container.health_status() == HealthStatus::Unhealthy)
                && task.health_status() == HealthStatus::Unhealthy
                && elapsed >= self.grace
            {
                let output =
                    ill.reason.as_ref().map(|reason| format!(" ({reason:.QUOTE_CHARS_MAX$})")).unwrap_or_default();
                return Ok(Outcome::Unhealthy(format!("container {} is unhealthy{output}", ill.name())));
            }
            while let Some(target) = pending.last() {
                let Some(miss) = Box::pin(target.ask(self.context, &task)).await? else {
                    pending.pop();
                    targets_ready_after = Some(elapsed);
                    continue;
                };
                let patience = self.grace + target.patience();
                let mut is_final = elapsed >= if miss.is_closed { patience.max(SLOW_START_MAX) } else { patience };
                if miss.is_closed && elapsed >= findings_due {
                    findings_due = elapsed + FINDINGS_PAUSE;
                    is_final |= self.findings().await?.0.iter().any(|finding| finding.name == LOOPBACK);
                }
                if is_final {
                    return Ok(Outcome::FailsTarget(miss.cause));
                }
                break;
            }
            if pending.is_empty() && (!is_checked || task.health_status() == HealthStatus::Healthy) {
                if elapsed >= *ready_at.get_or_insert(elapsed) + SETTLING {
                    return Ok(Outcome::Ready(targets_ready_after));
                }
            } else if elapsed >= self.grace + STAGE_MAX {
                return Ok(Outcome::Untried(format!(
                    "its health checks gave no verdict within {} s",
                    elapsed.as_secs()
                )));
            }
            tokio::time::sleep(LOOK_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_clean_exit_after_sigterm_gets_no_blame_of_its_own() {
        let containers = json!([{ "name": "init", "essential": false }, { "name": "web" }, { "name": "job" }]);
        let definition = serde_json::from_value(json!({ "containerDefinitions": containers })).unwrap();
        for (web, job, expected) in [(0, 0, "web job"), (143, 0, "job"), (0, 1, "job"), (137, 143, "")] {
            let exits =
                [("init", 2), ("web", web), ("job", job)].map(|(name, code)| json!({ "name": name, "exitCode": code }));
            let task = serde_json::from_value(json!({ "containers": exits })).unwrap();
            let names: Vec<&str> = suspects(&definition, &task).into_iter().map(Container::name).collect();
            assert_eq!(names.join(" "), expected);
        }
    }
}
