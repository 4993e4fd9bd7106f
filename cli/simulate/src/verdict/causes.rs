//! The causes of problems in words, each with its figures and its fix.

use std::fmt;

use drydock_explain::short::{quoted, tasks};
use drydock_rehearsal::facts::{Facts, Obstacle, SlowStart, Symptom};
use drydock_rehearsal::scenario::{Hazard, HazardKind};
use drydock_rehearsal::units::Span;
use serde::Serialize;

use crate::numbers::seconds;

/// A suggested timeout leaves this percentage of room for a slower start or request.
const MARGIN_PERCENT: u64 = 25;
/// A suggested timeout is a multiple of this many seconds.
const STEP_SECONDS: u64 = 5;
/// ECS's largest `startPeriod`, in seconds.
const START_PERIOD_MAX: u64 = 300;

/// The kind of a cause, for programs that read the JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Kind {
    Refused,
    CannotPull,
    CannotStart,
    OutOfMemory,
    Crash,
    GracePeriod,
    StartPeriod,
    HealthCheck,
    Alarm,
    Percentages,
    Placement,
    Hook,
    DeregistrationDelay,
    StopTimeout,
    SigtermIgnored,
    Outage,
    LostTasks,
    Errors,
    Overload,
    FailsOnAws,
    Expectation,
    Other,
}

/// Why something would go wrong, and what to change.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Cause {
    pub(super) kind: Kind,
    #[serde(rename = "cause")]
    pub(super) clause: String,
    fix: Option<String>,
    /// The flags that rehearse the fix.
    pub(super) flags: Option<String>,
}

impl Cause {
    pub(super) fn new(kind: Kind, clause: impl Into<String>) -> Self {
        Self { kind, clause: clause.into(), fix: None, flags: None }
    }

    pub(super) fn fix(self, fix: impl Into<String>) -> Self {
        Self { fix: Some(fix.into()), ..self }
    }

    pub(super) fn flags(self, flags: impl Into<String>) -> Self {
        Self { flags: Some(flags.into()), ..self }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(quoted(&self.clause))?;
        if let Some(fix) = &self.fix {
            write!(out, "; {fix}")?;
        }
        self.flags.as_ref().map_or(Ok(()), |flags| write!(out, " ({flags})"))
    }
}

/// The seconds of a timeout that safely covers this time.
pub const fn with_margin(time: Span) -> u64 {
    (time.0 * (100 + MARGIN_PERCENT)).div_ceil(100 * 1_000).next_multiple_of(STEP_SECONDS)
}

pub(super) fn of_hazard(hazard: &Hazard) -> Cause {
    let kind = match hazard.kind {
        HazardKind::Refused => Kind::Refused,
        HazardKind::CannotStart => Kind::CannotStart,
        HazardKind::OutOfMemory => Kind::OutOfMemory,
        HazardKind::Crashes => Kind::Crash,
        HazardKind::Unhealthy | HazardKind::Unreachable => Kind::HealthCheck,
        HazardKind::Suspicious => Kind::Other,
        HazardKind::SigtermIgnored => Kind::SigtermIgnored,
        HazardKind::FailsOnAws => Kind::FailsOnAws,
    };
    let prefix = if kind == Kind::FailsOnAws { "it would fail on AWS: " } else { "" };
    Cause { fix: hazard.fix.clone(), ..Cause::new(kind, format!("{prefix}{}", hazard.cause)) }
}

pub(super) fn of_slow_start(start: &SlowStart) -> Cause {
    let ready = seconds(start.ready_after);
    let grace = seconds(start.grace);
    let safe_grace = with_margin(start.ready_after) + start.recovery.0.div_ceil(1_000);
    let cause = match &start.container {
        Some((container, start_period)) if safe_grace <= START_PERIOD_MAX => {
            let clause = format!(
                "container {container} needs {ready} to respond, but its health check's startPeriod is {} and the grace period is {grace}",
                seconds(*start_period)
            );
            Cause::new(Kind::StartPeriod, clause)
                .fix(format!("set startPeriod or healthCheckGracePeriodSeconds to at least {safe_grace}"))
        }
        _ => {
            let recovery = if start.grace < start.ready_after {
                String::new()
            } else {
                format!(" and up to {} more to pass their health checks", seconds(start.recovery))
            };
            let clause = format!("tasks need {ready} to respond{recovery}, but the grace period is {grace}");
            Cause::new(Kind::GracePeriod, clause)
                .fix(format!("set healthCheckGracePeriodSeconds to at least {safe_grace}"))
        }
    };
    cause.flags(format!("--health-check-grace-period {safe_grace}"))
}

pub(super) fn of_symptom(symptom: &Symptom, facts: &Facts) -> Cause {
    match symptom {
        Symptom::PullFailed { image, error } => {
            Cause::new(Kind::CannotPull, format!("the image {image} can't be pulled ({})", quoted(error)))
                .fix("push it, or correct the container's image")
        }
        Symptom::StartFailed { error } => {
            Cause::new(Kind::CannotStart, format!("tasks can't start ({})", quoted(error)))
        }
        Symptom::OutOfMemory { container, limit_mib } => {
            let limit = limit_mib.map_or_else(String::new, |mib| format!(" at its limit of {mib} MiB"));
            Cause::new(Kind::OutOfMemory, format!("container {container} runs out of memory{limit}"))
                .fix("raise memory in the task definition")
        }
        Symptom::Exited { container, code } => {
            let fix =
                if *code == 0 { "keep it running, or set essential to false" } else { "check its command and its log" };
            Cause::new(Kind::Crash, format!("the essential container {container} exits with code {code}")).fix(fix)
        }
        Symptom::ContainerUnhealthy { container } => {
            Cause::new(Kind::HealthCheck, format!("container {container} fails its health check"))
                .fix("check the command and the startPeriod of its healthCheck")
        }
        Symptom::TargetUnhealthy { description } => {
            Cause::new(Kind::HealthCheck, format!("tasks fail the target group's health check ({description})"))
                .fix("check HealthCheckPath, Matcher and healthCheckGracePeriodSeconds")
        }
        Symptom::TargetTimedOut { timeout } => Cause::new(
            Kind::HealthCheck,
            format!("the target group's health check times out after {}", seconds(*timeout)),
        )
        .fix("raise HealthCheckTimeoutSeconds"),
        Symptom::Alarm { name } => Cause::new(Kind::Alarm, format!("the alarm {name} goes off"))
            .fix("check the new revision, or the alarm's Threshold"),
        Symptom::Deadlock => deadlock(facts),
        Symptom::Unplaced { tasks, obstacle } => unplaced(*tasks, obstacle),
        Symptom::Paused { stage } => Cause::new(Kind::Hook, format!("it is paused at a lifecycle hook in {stage}"))
            .fix("answer the hook with a continue_deployment event"),
        Symptom::Killed { container, stop_timeout } => {
            let timeout = seconds(*stop_timeout);
            let clause = format!("container {container} is still running {timeout} after SIGTERM, and is killed");
            Cause::new(Kind::SigtermIgnored, clause).fix("make it exit on SIGTERM, or raise its stopTimeout")
        }
    }
}

/// The smallest `maximumPercent` that has room for one more task than is desired.
pub(super) fn maximum_with_room(facts: &Facts) -> u32 {
    100 + 100_u32.div_ceil(facts.desired.max(1))
}

fn deadlock(facts: &Facts) -> Cause {
    let clause = format!(
        "with {}, minimumHealthyPercent {} lets none stop and maximumPercent {} lets none start",
        tasks(facts.desired),
        facts.minimum_percent,
        facts.maximum_percent
    );
    let maximum = maximum_with_room(facts);
    Cause::new(Kind::Percentages, clause)
        .fix(format!("set maximumPercent to at least {maximum}"))
        .flags(format!("--maximum-percent {maximum}"))
}

fn unplaced(count: u32, obstacle: &Obstacle) -> Cause {
    let because =
        |reason: &str| Cause::new(Kind::Placement, format!("{} can't be placed, because {reason}", tasks(count)));
    match obstacle {
        Obstacle::Shortage { resource, needed, left } => {
            let (unit, fix) = match *resource {
                "CPU" => ("CPU units", "add instances, or lower cpu"),
                "MEMORY" => ("MiB of memory", "add instances, or lower memory"),
                other => (other, "add instances"),
            };
            because(&format!("a task needs {needed} {unit} and the closest instance has {left} left")).fix(fix)
        }
        Obstacle::Ports(ports) => {
            because(&format!("host port {} is taken", ports.join(", "))).fix("add instances, or use a dynamic hostPort")
        }
        Obstacle::Attributes(names) => {
            because(&format!("the closest instance lacks {}", names.join(", "))).fix("add an instance that has it")
        }
        Obstacle::Constraint(expression) => {
            because(&format!("no instance with room meets the constraint {expression}"))
                .fix("add instances, or change placementConstraints")
        }
        Obstacle::NoInstance => {
            because("no instance is available in the service's zones").fix("add capacity in another zone")
        }
        Obstacle::Other(reason) => because(&format!("ECS reports \"{}\"", quoted(reason))),
    }
}
