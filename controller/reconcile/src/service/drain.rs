//! A deleted service: its tasks are told to stop, and it is INACTIVE once all of them have stopped (rule 2.3). `apply`
//! has ended its deployment, or drained its task sets, with DeleteService.

use drydock_model::status::{DesiredStatus, ServiceStatus, StopCause, StopCode};
use drydock_state::Change;
use drydock_state::plan::{SetService, StopTask};
use drydock_state::row::ServiceRow;

use super::writer::scaling_reason;
use super::{CHANGES_BESIDE_TASKS, waits};
use crate::desk::Desk;

/// Returns whether all that can be done now is in the plan.
pub(super) fn drain(desk: &mut Desk<'_>, service: &ServiceRow) -> bool {
    let mut whole = true;
    for task in desk.view.live_tasks_of(service.key) {
        if task.desired_status == DesiredStatus::Stopped {
            continue;
        }
        if desk.left() <= CHANGES_BESIDE_TASKS {
            whole = false;
            break;
        }
        let (code, reason) = (StopCode::ServiceSchedulerInitiated, scaling_reason(desk, service, task));
        desk.end(
            task.key,
            Change::StopTask(StopTask { task: task.key, code, reason, cause: Some(StopCause::ServiceDeleted) }),
        );
    }
    waits::explain_drain(desk, service);
    // AWS documents STOPPING as the earliest moment. But scripts delete the cluster next, which a stopping task would prevent.
    if desk.view.live_tasks_of(service.key).next().is_none() {
        desk.changes.push(Change::SetService(SetService {
            service: service.key,
            version: service.version,
            progress: None,
            status: Some(ServiceStatus::Inactive),
            desired_count: None,
        }));
    }
    whole
}
