//! Classifies the texts that arrive without a type: from ECS's and CloudFormation's responses, from members of any release, and from serde.
//!
//! This is the one place that knows their words. A kind is recognized by how the text or one of its clauses begins, or by a phrase of
//! several words. Names have no blanks, so a name inside the text can't change the kind.

mod health;
mod local;
mod misreading;
mod refusal;
mod stacks;
mod start;

pub use health::{TargetTrouble, lacks_program};
pub use local::LocalCause;
pub use misreading::Misreading;
pub use refusal::{EcsRefusal, is_secret_without_value, is_unknown_to_agent};
pub use stacks::{StackNotice, missing_stack};
pub use start::{Barrier, Lack, StartStep};

/// ECS's reason for [`StopReason::UnhealthyContainer`].
pub const FAILED_CHECKS: &str = "Task failed container health checks";
/// The start of ECS's reason for [`StopReason::UnhealthyTarget`].
pub const FAILED_TARGET: &str = "Task failed ELB health checks";

/// Why a task or a container has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopReason<'a> {
    /// The scheduler no longer needs the task.
    Scaling,
    /// An essential container has exited.
    EssentialExit,
    /// A container's health check has failed.
    UnhealthyContainer,
    /// A target group's health check has failed.
    UnhealthyTarget,
    /// A container was killed for its use of memory.
    OutOfMemory,
    /// An image can't be pulled, for this reason.
    CannotPull(&'a str),
    /// A container can't be started, for this reason.
    CannotStart(&'a str),
    /// Any other reason.
    Other,
}

impl<'a> StopReason<'a> {
    /// The kind of a task's `stoppedReason` or of a container's `reason`.
    #[must_use]
    pub fn of(reason: &'a str) -> Self {
        const STARTS: [(&str, StopReason<'static>); 5] = [
            ("Scaling activity", StopReason::Scaling),
            ("Essential container in task exited", StopReason::EssentialExit),
            (FAILED_CHECKS, StopReason::UnhealthyContainer),
            (FAILED_TARGET, StopReason::UnhealthyTarget),
            ("OutOfMemoryError", StopReason::OutOfMemory),
        ];
        match reason.split_once(": ").unwrap_or((reason, "")) {
            ("CannotPullContainerError" | "CannotPullImageManifestError", why) => Self::CannotPull(why),
            ("CannotStartContainerError", why) => Self::CannotStart(why),
            _ => STARTS.iter().find(|(start, _)| reason.starts_with(start)).map_or(Self::Other, |(_, kind)| *kind),
        }
    }

    /// Whether a health check of either kind has failed.
    #[must_use]
    pub const fn is_unhealthy(self) -> bool {
        matches!(self, Self::UnhealthyContainer | Self::UnhealthyTarget)
    }
}

/// What an event of a service says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceEvent {
    /// Tasks were started.
    Started,
    /// Running tasks were stopped.
    Stopped,
    /// Tasks that had never run were stopped.
    StoppedPending,
    /// The service has reached a steady state.
    Steady,
    /// A deployment has completed.
    DeploymentCompleted,
    /// A deployment has failed.
    DeploymentFailed,
    /// A target has failed its health check.
    UnhealthyTarget,
    /// The zones are being rebalanced.
    Rebalancing,
    /// A task found no place.
    Unplaced,
    /// The scheduler is unable to do something else.
    Unable,
    /// Any other event.
    Other,
}

impl ServiceEvent {
    /// The kind of an event's message, with or without the subjects in brackets at its start.
    #[must_use]
    pub fn of(message: &str) -> Self {
        const STARTS: [(&str, ServiceEvent); 11] = [
            ("has started ", ServiceEvent::Started),
            ("has stopped ", ServiceEvent::Stopped),
            ("stopped ", ServiceEvent::StoppedPending),
            ("has reached a steady state", ServiceEvent::Steady),
            ("deployment completed", ServiceEvent::DeploymentCompleted),
            ("deployment failed", ServiceEvent::DeploymentFailed),
            ("is unhealthy in ", ServiceEvent::UnhealthyTarget),
            ("is not AZ balanced", ServiceEvent::Rebalancing),
            ("was unable to place a task", ServiceEvent::Unplaced),
            ("was unable to ", ServiceEvent::Unable),
            ("is unable to ", ServiceEvent::Unable),
        ];
        let mut predicate = message;
        while let Some((_, rest)) = predicate.strip_prefix('(').and_then(|subject| subject.split_once(") ")) {
            predicate = rest;
        }
        STARTS.iter().find(|(start, _)| predicate.starts_with(start)).map_or(Self::Other, |(_, kind)| *kind)
    }

    /// Whether something keeps the scheduler from doing its work.
    #[must_use]
    pub const fn is_obstacle(self) -> bool {
        matches!(self, Self::Unplaced | Self::Unable)
    }
}

#[cfg(test)]
mod tests {
    use super::{ServiceEvent, StopReason};

    #[test]
    fn a_reason_is_known_by_its_start() {
        for (reason, kind) in [
            ("Scaling activity initiated by (deployment ecs-svc/1)", StopReason::Scaling),
            ("Essential container in task exited", StopReason::EssentialExit),
            ("Task failed container health checks", StopReason::UnhealthyContainer),
            ("Task failed ELB health checks in (target-group web)", StopReason::UnhealthyTarget),
            ("OutOfMemoryError: Container killed due to memory usage", StopReason::OutOfMemory),
            (
                "CannotPullContainerError: no image OutOfMemoryError",
                StopReason::CannotPull("no image OutOfMemoryError"),
            ),
            ("CannotStartContainerError: exec: no such file", StopReason::CannotStart("exec: no such file")),
            ("I have stopped it before its health checks", StopReason::Other),
        ] {
            assert_eq!(StopReason::of(reason), kind);
            assert_eq!(kind.is_unhealthy(), reason.starts_with("Task failed"));
        }
    }

    #[test]
    fn the_names_in_an_event_do_not_change_its_kind() {
        for (predicate, kind) in [
            ("has started 1 tasks: (task 1).", ServiceEvent::Started),
            ("has stopped 1 running tasks: (task 1).", ServiceEvent::Stopped),
            ("stopped 2 pending tasks.", ServiceEvent::StoppedPending),
            ("has reached a steady state.", ServiceEvent::Steady),
            ("(deployment ecs-svc/1) deployment completed.", ServiceEvent::DeploymentCompleted),
            ("(deployment ecs-svc/1) deployment failed: tasks failed to start.", ServiceEvent::DeploymentFailed),
            ("(task 1) (port 80) is unhealthy in (target-group web) due to (reason x).", ServiceEvent::UnhealthyTarget),
            ("is not AZ balanced with 2 tasks in a.", ServiceEvent::Rebalancing),
            ("was unable to place a task. Reason: none.", ServiceEvent::Unplaced),
            ("was unable to AZ Rebalance because of this.", ServiceEvent::Unable),
            ("is unable to consistently start tasks successfully.", ServiceEvent::Unable),
            ("has begun draining connections on 1 tasks.", ServiceEvent::Other),
        ] {
            assert_eq!(ServiceEvent::of(&format!("(service unable) {predicate}")), kind);
            assert_eq!(ServiceEvent::of(predicate), kind);
            assert_eq!(kind.is_obstacle(), predicate.contains("unable"));
        }
    }
}
