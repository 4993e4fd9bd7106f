//! How long things took: each step of a task from its placement to its end, and a deployment as a whole.

use drydock_proto::ecs::{DeploymentRolloutState, Task};
use prost_types::Timestamp;

use crate::short::{duration, millis};

/// What a task does in a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity {
    /// None of its containers runs.
    Waiting,
    /// Its images are pulled.
    Pulling,
    /// Its containers are started.
    Starting,
    /// It is RUNNING.
    Running,
    /// Its containers were told to stop.
    Stopping,
}

/// A step of a task. It lasts until the next one begins, the task is STOPPED, or now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// For people.
    pub name: &'static str,
    /// What happens in it.
    pub activity: Activity,
    /// When it began.
    pub began: Timestamp,
    /// Milliseconds.
    pub took: u64,
}

/// The steps that a task has begun, in their order.
#[must_use]
pub fn of_task(task: &Task, now: Option<&Timestamp>) -> Vec<Step> {
    let first = if task.availability_zone.is_some() { "Placed" } else { "Waiting for a machine" };
    // What ended by itself wasn't told to.
    let told =
        task.stopping_at.filter(|told| task.execution_stopped_at.is_none_or(|ended| millis(told) < millis(&ended)));
    // A container's image is pulled when those that it depends on are ready.
    let pulling = if task.containers.len() > 1 { "Pulling images, awaiting dependencies" } else { "Pulling images" };
    let marks = [
        (first, Activity::Waiting, task.created_at),
        (pulling, Activity::Pulling, task.pull_started_at),
        ("Starting", Activity::Starting, task.pull_stopped_at),
        ("Running", Activity::Running, task.started_at),
        ("Stopping", Activity::Stopping, told),
        ("Cleaning up", Activity::Waiting, task.execution_stopped_at),
    ];
    let end = task.stopped_at.as_ref().or(now).map_or(0, millis);
    let mut steps: Vec<Step> = Vec::new();
    for (name, activity, began) in marks {
        let Some(mut began) = began else { continue };
        if let Some(before) = steps.last_mut() {
            // Controllers and agents have clocks of their own: nothing begins before what it follows.
            began = std::cmp::max_by_key(before.began, began, millis);
            before.took = millis(&began) - millis(&before.began);
        }
        steps.push(Step { name, activity, began, took: end.saturating_sub(millis(&began)) });
    }
    steps
}

/// `web:2 deployed in 12 s`.
#[must_use]
pub fn of_deployment(definition: &str, state: DeploymentRolloutState, is_over: bool, ms: u64) -> String {
    let how = match state {
        DeploymentRolloutState::Completed => "deployed in",
        DeploymentRolloutState::Failed => "failed after",
        _ if is_over => "stopped after",
        _ => "deploying for",
    };
    format!("{definition} {how} {}", duration(ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::short::instant;

    #[test]
    fn steps_follow_each_other_whatever_the_clocks_say() {
        let task = Task {
            created_at: Some(instant(10)),
            pull_started_at: Some(instant(8)),
            pull_stopped_at: Some(instant(13)),
            started_at: Some(instant(14)),
            ..Task::default()
        };
        let took = |now| of_task(&task, Some(&instant(now))).iter().map(|step| step.took).collect::<Vec<_>>();
        assert_eq!(took(20), [0, 3_000, 1_000, 6_000]);
        assert_eq!(took(12), [0, 3_000, 1_000, 0]);
    }
}
