//! What a plan must not do, by the very state that it was decided on. What happens to a service between the decision and its
//! entry in the log is nobody's fault.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::status::{InstanceStatus, ServiceStatus, StopCause};
use drydock_simulator::counting::{has_maximum, has_minimum, is_healthy, serving};
use drydock_state::plan::MarkTaskLost;
use drydock_state::row::TaskRow;
use drydock_state::{Change, Millis, Plan, ServiceKey, State, TaskKey};

/// What a plan means to do to a service.
#[derive(Default)]
struct Meant {
    starts: usize,
    stops: BTreeSet<TaskKey>,
}

/// Looks at a plan.
///
/// # Errors
/// The rule that it breaks.
pub(crate) fn check(state: &State, now: Millis, plan: &Plan) -> Result<(), String> {
    let (mut meant, mut lost): (BTreeMap<ServiceKey, Meant>, BTreeSet<TaskKey>) = Default::default();
    for change in &plan.changes {
        match change {
            Change::CreateTask(create) => meant.entry(create.service).or_default().starts += 1,
            Change::StopTask(stop) => {
                if let Some(owner) = state.task(stop.task).and_then(|row| row.service) {
                    meant.entry(owner.service).or_default().stops.insert(stop.task);
                }
            }
            Change::MarkTaskLost(one) => {
                is_over(state, now, one)?;
                lost.insert(one.task);
            }
            _ => {}
        }
    }
    meant.iter().try_for_each(|(service, meant)| within_bounds(state, now, *service, meant, &lost))
}

/// Whether a task may be given up.
fn is_over(state: &State, now: Millis, lost: &MarkTaskLost) -> Result<(), String> {
    let Some(task) = state.task(lost.task) else { return Ok(()) };
    let past = |at: Option<Millis>| at.is_some_and(|at| at <= now);
    let instance = task.instance_key().and_then(|key| state.instance(key));
    let over = match lost.cause {
        Some(StopCause::InstanceLost) => instance.is_some_and(|row| !row.agent_connected && past(row.lost_at)),
        Some(StopCause::InstanceDeregistered) => instance.is_none_or(|row| row.status == InstanceStatus::Inactive),
        _ => past(task.deadline),
    };
    if over { Ok(()) } else { Err(format!("task {} is given up before its time: {}", lost.task, lost.reason)) }
}

/// `minimumHealthyPercent` and `maximumPercent` of a service with a count.
fn within_bounds(
    state: &State,
    now: Millis,
    key: ServiceKey,
    meant: &Meant,
    lost: &BTreeSet<TaskKey>,
) -> Result<(), String> {
    let Some(service) = state.service(key).filter(|row| row.status == ServiceStatus::Active) else { return Ok(()) };
    let desired = u64::from(service.desired_count);
    let tasks = || state.live_tasks_of(key).filter(|row| !lost.contains(&row.key));
    if meant.starts > 0 && has_maximum(service) {
        let upper = (desired * u64::from(service.maximum_percent()) / 100).max(desired);
        let present = tasks().count() + meant.starts;
        if u64::try_from(present).is_ok_and(|present| present > upper) {
            return Err(format!("a plan makes {present} tasks of service {}, of {upper} at most", service.name));
        }
    }
    if !meant.stops.is_empty() && has_minimum(service) {
        // By the state that it decides on, the service still has what the same plan gives up.
        // Of two revisions beside each other, the one that clients reach.
        let serves = |row: &TaskRow| {
            has_maximum(service) || row.service.map(|owner| owner.deployment) == serving(state, service)
        };
        let healthy = || state.live_tasks_of(key).filter(|row| serves(row) && is_healthy(state, now, row));
        let left = healthy().filter(|row| !meant.stops.contains(&row.key)).count();
        let lower = (desired * u64::from(service.minimum_healthy_percent())).div_ceil(100);
        let lower = usize::try_from(lower).unwrap_or(usize::MAX).min(healthy().count());
        if left < lower {
            return Err(format!("a plan leaves {left} healthy tasks of service {}, of {lower} at least", service.name));
        }
    }
    Ok(())
}
