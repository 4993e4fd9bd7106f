//! The typed facts from which a rehearsal's problems are diagnosed.

use std::collections::{BTreeMap, BTreeSet};

use super::record::Failure;
use super::units::Span;

/// How long a request takes if the scenario doesn't say.
pub const DEFAULT_REQUEST_TIME: Span = Span(100);

/// The facts about one service in one run.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    /// What went wrong.
    pub symptoms: BTreeSet<Symptom>,
    /// The slowest task that was replaced before it could pass its health checks.
    pub slow_start: Option<SlowStart>,
    /// `None` if the service has neither requests nor a load balancer.
    pub losses: Option<Losses>,
    /// Whether tasks started at once because nothing is known about their start.
    pub has_unknown_start: bool,
    /// The time from the creation of the last deployment until the last task of earlier ones stops.
    pub last_old_stop: Option<Span>,
    /// The desired count at the end.
    pub desired: u32,
    /// `minimumHealthyPercent` at the end.
    pub minimum_percent: u32,
    /// `maximumPercent` at the end.
    pub maximum_percent: u32,
    /// The factor by which `--fast` shortens the deregistration delay, or 1.
    pub waits_divisor: u64,
}

/// A task that was still starting when its health checks had it replaced. The slowest is the greatest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SlowStart {
    /// The time from its start until it would have responded.
    pub ready_after: Span,
    /// The longest time that its checks then take to pass.
    pub recovery: Span,
    /// The service's grace period.
    pub grace: Span,
    /// The container whose own check failed, with its `startPeriod`. `None` if a target group's check is too impatient.
    pub container: Option<(String, Span)>,
}

/// Something that went wrong. Likelier root causes come first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "each variant describes its fields")]
pub enum Symptom {
    /// An image couldn't be pulled, with the registry's error.
    PullFailed { image: String, error: String },
    /// A task failed to start for another reason.
    StartFailed { error: String },
    /// A container was killed at its memory limit, or at its task's.
    OutOfMemory { container: String, limit_mib: Option<i32> },
    /// An essential container exited by itself.
    Exited { container: String, code: i32 },
    /// A container that had time to start failed its health check.
    ContainerUnhealthy { container: String },
    /// A target that had time to start failed its health check, with ELB's description.
    TargetUnhealthy { description: String },
    /// A target answered its health check later than the check's timeout.
    TargetTimedOut { timeout: Span },
    /// An alarm ended a deployment.
    Alarm { name: String },
    /// At the end, the percentages allowed no task to start or stop.
    Deadlock,
    /// At the end, tasks had no instance.
    Unplaced { tasks: u32, obstacle: Obstacle },
    /// At the end, a deployment was paused at a lifecycle hook of this stage.
    Paused { stage: String },
    /// A container takes longer to stop than its `stopTimeout` allows.
    Killed { container: String, stop_timeout: Span },
}

/// Why the closest instance didn't take a task.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "each variant describes its fields")]
pub enum Obstacle {
    /// It has too little of a resource, which is named as in `remainingResources`.
    Shortage { resource: &'static str, needed: u32, left: u32 },
    /// These host ports are taken.
    Ports(Vec<String>),
    /// It lacks these attributes.
    Attributes(Vec<String>),
    /// It doesn't meet this placement constraint.
    Constraint(String),
    /// No ACTIVE instance with a connected agent is in the service's zones.
    NoInstance,
    /// Any other reason, in ECS's words.
    Other(String),
}

/// The requests that a service lost. An outage doesn't count before the service first runs, or while it is scaled to zero.
#[derive(Debug, Clone, Default)]
pub struct Losses {
    /// The failed requests by cause. No count is zero.
    pub failed: BTreeMap<Failure, u64>,
    /// The total time in which no task responded.
    pub outage: Span,
    /// The duration of the slowest requests.
    pub longest_request: Span,
    /// The deregistration delay or `stopTimeout` that was too short for them.
    pub allowance: Span,
    /// Whether nothing is known about the service's traffic, so that only the causes in `failed` have a meaning.
    pub is_traffic_assumed: bool,
    /// Whether requests take [`DEFAULT_REQUEST_TIME`] because nothing else is known.
    pub is_duration_assumed: bool,
}
