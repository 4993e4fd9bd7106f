//! How the last task of a service failed that did, and whose fault it was. Reads rows.

use std::sync::Arc;

use drydock_model::status::{HealthStatus, TaskStatus};
use drydock_model::task_definition::WARNING;
use drydock_proto::ecs::ContainerDefinition;
use drydock_state::row::{ContainerRow, TaskRow};
use drydock_state::{Millis, ServiceKey, State, TaskKey};

use crate::service::{ended_by_itself, failed_checks, failed_to_start};

/// Exit codes of what was told to stop, by SIGKILL and SIGTERM: such a container ended since another one had.
const TOLD_TO_STOP: [i32; 2] = [137, 143];

/// A task that couldn't be started, ended by itself, or failed its health checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskFailure {
    /// Which.
    pub task: TaskKey,
    /// The container whose fault it was, by its place in the definition; none where it was none's.
    pub container: Option<usize>,
    /// When it stopped, was told to, or turned UNHEALTHY.
    pub at: Millis,
}

/// The last one of a service, of those that are remembered: of the deployment that was started last, and of what is there
/// now. How one of before failed, nobody asks who has deployed since.
pub(crate) fn last_failure(view: &State, service: ServiceKey) -> Option<TaskFailure> {
    let row = view.service(service)?;
    let now = [row.current_deployment, row.primary_deployment];
    let matters =
        |task: &&Arc<TaskRow>| row.has_task_sets() || task.service.is_some_and(|owner| now.contains(&owner.deployment));
    let stopped = view.stopped_tasks_of(service).filter(|task| {
        (task.last_status == TaskStatus::Stopped && failed_to_start(task))
            || ended_by_itself(task)
            || failed_checks(task)
    });
    // One that ignores SIGTERM takes a while to end.
    let stopping =
        view.live_tasks_of(service).filter(|task| (task.is_told_to_stop() && failed_checks(task)) || is_ill(task));
    let at = |task: &TaskRow| {
        let ill_since = task.health_since.filter(|_| is_ill(task));
        task.times.stopping_at.or(task.times.stopped_at).or(ill_since).unwrap_or(task.times.status_since)
    };
    let last = stopped.chain(stopping).filter(matters).max_by_key(|task| (at(task), task.key))?;
    Some(TaskFailure { task: last.key, container: at_fault(view, last), at: at(last) })
}

/// It fails its health checks, and runs on until its replacement is healthy.
fn is_ill(task: &TaskRow) -> bool {
    task.last_status == TaskStatus::Running && task.health == HealthStatus::Unhealthy && !task.is_told_to_stop()
}

fn at_fault(view: &State, task: &TaskRow) -> Option<usize> {
    let definition = view.definition(&task.definition)?;
    let containers: Vec<(&ContainerRow, &ContainerDefinition)> =
        task.containers.iter().zip(&definition.document.container_definitions).collect();
    let first = |is: &dyn Fn(&ContainerRow) -> bool| {
        containers.iter().position(|(row, definition)| definition.essential.unwrap_or(true) && is(row))
    };
    if failed_checks(task) || is_ill(task) {
        let target = task.targets.iter().find(|target| target.is_unhealthy());
        let of_target = || {
            let name = &*target?.container;
            containers.iter().position(|(_, definition)| definition.name() == name)
        };
        return first(&|row| row.health == HealthStatus::Unhealthy).or_else(of_target);
    }
    let said = |row: &ContainerRow| {
        row.reason.as_deref().is_some_and(|reason| !reason.is_empty() && !reason.starts_with(WARNING))
    };
    if failed_to_start(task) && task.times.started_at.is_none() {
        let crashed = |row: &ContainerRow| row.exit_code.is_some_and(|code| code != 0 && !TOLD_TO_STOP.contains(&code));
        return first(&crashed).or_else(|| containers.iter().position(|(row, _)| said(row)));
    }
    first(&|row| row.exit_code.is_some_and(|code| code != 0 && !TOLD_TO_STOP.contains(&code)))
        .or_else(|| first(&|row| row.exit_code.is_some() && said(row)))
        .or_else(|| first(&|row| row.exit_code == Some(0)))
        .or_else(|| first(&|row| row.exit_code.is_some()))
}
