//! ECS's texts of service events and stop reasons (rule 2.3). Without the prefix `(service NAME) `, which
//! `apply` puts before them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use drydock_state::{Millis, ServiceKey, State, TaskKey};

use crate::place::{Fault, Unplaced};

/// `stoppedReason` of a task that fails its health checks.
pub(crate) const UNHEALTHY: &str = "Task failed container health checks";

/// What `stoppedReason` of a task begins with that fails the health checks of a load balancer.
const UNHEALTHY_TARGET: &str = "Task failed ELB health checks in (target-group ";

/// `stoppedReason` of a task that fails the health checks of this target group.
pub(crate) fn unhealthy_target(group: &str) -> String {
    format!("{UNHEALTHY_TARGET}{group})")
}

/// Whether a `stoppedReason` says that health checks failed.
pub(crate) fn is_unhealthy(reason: &str) -> bool {
    reason == UNHEALTHY || reason.starts_with(UNHEALTHY_TARGET)
}

/// The service is as it should be. Ends the suppression of all other texts.
pub(crate) const STEADY: &str = "has reached a steady state.";

/// A task set has as many tasks as it wants, all of them well.
pub(crate) const TASK_SET_STEADY: &str = "updated state to STEADY_STATE.";

/// Tasks keep failing to start.
pub(crate) const IMPAIRED: &str = "is unable to consistently start tasks successfully.";

/// Rebalancing of zones is over before its end.
pub(crate) const REBALANCING_STOPPED: &str = "stopped AZ Rebalancing.";

/// Why zones can't be rebalanced with a maximumPercent that comes to no task more.
pub(crate) const NO_TASK_MORE: &str = "its maximumPercent doesn't allow one more task than desired.";

/// Tasks are late for the launches of their minute.
pub(crate) const THROTTLED: &str = "operations are being throttled. Will try again later.";

/// Neither bound leaves room.
pub(crate) const DEADLOCK: &str = "was unable to stop or start tasks during a deployment because of the service \
     deployment configuration. Update the minimumHealthyPercent or maximumPercent value and try again.";

/// A daemon task's instance doesn't meet the constraints any more.
pub(crate) fn unfit(task: TaskKey, instance: u128) -> String {
    format!("(task {task}) no longer meets the placement constraints on (container-instance {instance:032x}).")
}

/// Protected tasks keep a deployment or a smaller count waiting.
pub(crate) fn protected(deployment: u64) -> String {
    format!("(deployment ecs-svc/{deployment}) was unable to scale in due to task protection.")
}

/// Zones are going to be rebalanced.
pub(crate) fn unbalanced(spread: &BTreeMap<Arc<str>, u32>) -> String {
    format!("is not AZ balanced with {}. AZ Rebalancing in progress.", in_zones(spread, ""))
}

/// Zones have been rebalanced.
pub(crate) fn balanced(spread: &BTreeMap<Arc<str>, u32>) -> String {
    format!("is AZ balanced with {}.", in_zones(spread, " tasks"))
}

/// `N tasks in A, M in B, and K in C`, as ECS puts it: it says `tasks` each time only of what is balanced.
fn in_zones(spread: &BTreeMap<Arc<str>, u32>, again: &str) -> String {
    let mut text = String::new();
    for (at, (zone, tasks)) in spread.iter().enumerate() {
        let joint = match (at, spread.len() - at) {
            (0, _) => "",
            (1, 1) => " and ",
            (_, 1) => ", and ",
            _ => ", ",
        };
        let noun = if at == 0 { " tasks" } else { again };
        let _ = write!(text, "{joint}{tasks}{noun} in {zone}");
    }
    text
}

/// Why zones can't be rebalanced.
pub(crate) fn unable_to_rebalance(why: &str) -> String {
    format!("was unable to AZ Rebalance because {why}")
}

/// A zone takes no task.
pub(crate) fn no_room(zone: &str, why: &Unplaced) -> String {
    if why.pool.is_fargate() {
        return format!("is unable to place a task in {zone}.");
    }
    format!("is unable to place a task in {zone} because no container instance met all of its requirements.")
}

/// No instance takes a task; the reason follows.
const UNPLACED: &str = "was unable to place a task because no container instance met all of its requirements.";

/// No Fargate host takes a task: nobody is told of those.
const FARGATE_UNAVAILABLE: &str = "was unable to place a task. Reason: Capacity is unavailable at this time. Please try \
     again later or in a different availability zone.";

/// Most task ids that one event names; of more it says how many.
const TASKS_NAMED_MAX: usize = 20;

/// `stoppedReason` of a task that a deployment or a change of the count stops.
pub(crate) fn scaling(deployment: u64) -> String {
    format!("Scaling activity initiated by (deployment ecs-svc/{deployment})")
}

/// `stoppedReason` of a task of a service that leaves a DRAINING instance.
pub(crate) fn draining(service: &str) -> String {
    format!("Service {service}: container instance is in DRAINING state")
}

/// Id of the deployment that a text of [`scaling`] names.
pub(crate) fn scaling_deployment(reason: &str) -> Option<u64> {
    let (_, rest) = reason.split_once("(deployment ecs-svc/")?;
    rest.strip_suffix(')')?.parse().ok()
}

/// A deployment is at its end.
pub(crate) fn completed(deployment: u64) -> String {
    format!("(deployment ecs-svc/{deployment}) deployment completed.")
}

/// A deployment has failed.
pub(crate) fn failed(deployment: u64, why: &str) -> String {
    format!("(deployment ecs-svc/{deployment}) deployment failed: {why}.")
}

/// So many tasks of a deployment that has failed never ran.
pub(crate) fn unlaunched(tasks: u32, deployment: u64) -> String {
    format!("could not launch {tasks} tasks for deployment ecs-svc/{deployment}.")
}

/// A deployment goes back to an earlier one.
pub(crate) fn rolling_back(to: u64) -> String {
    format!("rolling back to deployment ecs-svc/{to}.")
}

/// A deployment has failed, no more tasks of it are started, and nothing takes its place.
pub(crate) fn stalled(deployment: u64) -> String {
    format!(
        "(deployment ecs-svc/{deployment}) is stalled: there is no completed deployment to roll back to. No tasks of it \
         are started until there is a new deployment."
    )
}

/// A deployment was stopped, with no rollback asked for.
pub(crate) fn stopped_for_good(deployment: u64) -> String {
    format!("(deployment ecs-svc/{deployment}) is stopped. No tasks of it are started until there is a new deployment.")
}

/// A deployment waits for somebody to act on a lifecycle hook.
pub(crate) fn paused(deployment: u64, stage: &str, hook: &str) -> String {
    format!("(deployment ecs-svc/{deployment}) is paused at the lifecycle stage {stage} by the hook {hook}.")
}

/// Tasks were told to stop.
pub(crate) fn stopped(tasks: &[TaskKey]) -> String {
    name_tasks(format!("has stopped {} running tasks:", tasks.len()), tasks)
}

/// Tasks were told to stop that had never run.
pub(crate) fn stopped_pending(tasks: u32) -> String {
    format!("stopped {tasks} pending tasks.")
}

/// Tasks of a zone were told to stop since others have taken their place.
pub(crate) fn stopped_in(zone: &str, tasks: &[TaskKey]) -> String {
    name_tasks(format!("has stopped {} running tasks in {zone} due to AZ rebalancing:", tasks.len()), tasks)
}

fn name_tasks(mut text: String, tasks: &[TaskKey]) -> String {
    for task in tasks.iter().take(TASKS_NAMED_MAX) {
        let _ = write!(text, " (task {task})");
    }
    if let Some(more) = tasks.len().checked_sub(TASKS_NAMED_MAX).filter(|more| *more > 0) {
        let _ = write!(text, " and {more} more");
    }
    text.push('.');
    text
}

/// No instance takes a task.
pub(crate) fn unplaced(why: &Unplaced) -> String {
    match why.fault.as_deref() {
        Some(Fault::Configuration(error)) => return format!("failed to launch a task with (error {error})."),
        Some(fault @ (Fault::Quota | Fault::Data(_))) => {
            return format!("was unable to place a task. Reason: {}.", fault.text());
        }
        None => {}
    }
    if why.pool.is_fargate() {
        return FARGATE_UNAVAILABLE.to_owned();
    }
    match why.closest {
        None => format!("{UNPLACED} Reason: No Container Instances were found in your cluster."),
        Some((instance, refusal)) => {
            format!("{UNPLACED} The closest matching (container-instance {instance:032x}) {}", refusal.explanation())
        }
    }
}

/// Whether the service has said so already and its cause hasn't cleared since: within the suppression time, and with
/// neither a steady state nor another deployment in between. Where no instance takes a task, the cause is what the closest one lacks, whichever that
/// is.
///
/// `spoken`: the service says something else before it, so that the newest event isn't the newest any more.
pub(crate) fn said(view: &State, service: ServiceKey, text: &str, now: Millis, spoken: bool) -> bool {
    let since = now.saturating_sub(view.settings().event_suppression_ms);
    let cause = if text.starts_with(UNPLACED) { text.rsplit(") ").next().unwrap_or(text) } else { text };
    let same = |message: &str| message.ends_with(cause) && message.contains(UNPLACED) == text.contains(UNPLACED);
    let deployment = view.service(service).and_then(|row| view.deployment(row.current_key()));
    let begun = deployment.map_or(0, |row| row.created_at);
    view.service_events(service)
        .rev()
        .enumerate()
        // `apply` drops what only repeats the newest one, whatever it was said of.
        .take_while(|(at, event)| *at == 0 && !spoken || event.created_at >= begun)
        .take_while(|(_, event)| event.created_at > since && !event.message.ends_with(STEADY))
        .any(|(_, event)| same(&event.message))
}
