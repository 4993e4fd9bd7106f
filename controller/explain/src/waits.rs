//! What a service waits for, a line for each kind: one without doesn't compile. Of the usual ones each fits a terminal of 80 columns.

use drydock_proto::control::{Dependency, Leaver, Wait, WaitKind, Zone};
use drydock_proto::ecs::{ContainerCondition, HealthStatus};
use prost_types::Timestamp;

use crate::short::{sentence, since, tasks, times, until};

/// Seconds before the end of a start or a stop from which on it is told of.
const NEAR_S: i64 = 300;

/// What one wait is, with its deadline.
#[must_use]
pub fn wait_line(wait: &Wait, now: Option<&Timestamp>) -> String {
    let left = wait.until.as_ref().map(|at| until(now, at)).unwrap_or_default();
    let who = tasks(wait.tasks());
    match wait.kind() {
        WaitKind::Unspecified => format!("{who}: waiting for a reason that this version of drydock doesn't know."),
        WaitKind::Placement => {
            format!("{who} can't be placed. Retrying when there is room, or in {left}.")
        }
        WaitKind::BackOff => {
            format!("Tasks fail to start (consecutive failures: {}). The next retry is in {left}.", wait.failures())
        }
        WaitKind::Capacity => {
            format!("{who} PROVISIONING: waiting for an instance; the timeout is in {left}.")
        }
        WaitKind::Starting if is_far(wait, now) => format!("{who} starting."),
        WaitKind::Starting => format!("{who} starting; the start times out in {left}."),
        WaitKind::Healthy => {
            format!("{who} RUNNING, not long enough to count as healthy; the next in {left}.")
        }
        WaitKind::HealthCheck => format!("{who} RUNNING, waiting for a health check result."),
        WaitKind::Grace => {
            format!("{who} failing health checks within the grace period, which ends in {left}.")
        }
        WaitKind::Replacing => match wait.leaver() {
            Leaver::Outdated => format!("{who} of an old revision, kept until new ones are healthy."),
            Leaver::Draining => {
                format!("{who} on instances that take no tasks any more, until others are healthy.")
            }
            Leaver::Unhealthy => format!("{who} failing health checks, until others are healthy."),
            Leaver::Last => format!("{who} on draining instances: each stops once no other task is there."),
            Leaver::Unspecified => format!("{who} to be replaced."),
        },
        WaitKind::Draining => format!(
            "{who} draining: SIGTERM in {left}, after the target group's deregistration delay or the TTL in Cloud Map."
        ),
        WaitKind::Stopping if is_far(wait, now) => format!("{who} stopping."),
        WaitKind::Stopping => format!("{who} stopping; the stop times out in {left}."),
        WaitKind::Disconnected => {
            let of = format!("{who} on {} whose agent isn't connected", times(wait.instances(), "instance"));
            if wait.paused() {
                format!("{of}; so many that replacement pauses for {left}.")
            } else {
                format!("{of}; times out in {left}.")
            }
        }
        WaitKind::Bounds => bounds_line(wait, &who),
        WaitKind::Protection => {
            format!("{who} protected from scale-in; the next protection ends in {left}.")
        }
        WaitKind::Hook => hook_line(wait, &left),
        WaitKind::Bake => format!("The bake time of {}, which ends in {left}.", wait.stage()),
        WaitKind::Rebalancing => format!(
            "{who} {} the place of others in zones that have more, once healthy: {}.",
            if wait.tasks() == 1 { "takes" } else { "take" },
            zones_line(&wait.zones)
        ),
        WaitKind::Uneven => format!(
            "Zones aren't balanced, and can't be now: {}. The last event about it says why; tried again in {left}.",
            zones_line(&wait.zones)
        ),
        WaitKind::Images => {
            let verb = if wait.tasks() == 1 { "waits" } else { "wait" };
            format!("{who} {verb} for the first, which finds the images' digests; it has {left}.")
        }
        WaitKind::LaunchRate => {
            format!("{who} more than a service launches in a minute; the next start in {left}.")
        }
        WaitKind::Stage => {
            format!("The stage {} of the deployment, which times out in {left}.", wait.stage())
        }
        WaitKind::Rollback => {
            format!("The rollback to {}, which times out in {left}.", wait.deployment())
        }
        WaitKind::Failed => "The deployment has failed and starts no more tasks: update the service.".to_owned(),
    }
}

/// An end that nearly nobody comes to says nothing before it is near.
fn is_far(wait: &Wait, now: Option<&Timestamp>) -> bool {
    let left = wait.until.as_ref().zip(now).map(|(at, now)| at.seconds.saturating_sub(now.seconds));
    left.is_some_and(|left| left > NEAR_S)
}

fn hook_line(wait: &Wait, left: &str) -> String {
    let then = if wait.continues() { "goes on" } else { "is rolled back" };
    let stage = wait.stage();
    match &wait.function {
        Some(function) => format!(
            "The hook of stage {stage} asks {function} and has no final answer yet; without one the deployment {then} in {left}."
        ),
        None => format!(
            "The hook {} of stage {stage} waits for ContinueServiceDeployment; without it the deployment {then} in {left}.",
            wait.hook_id()
        ),
    }
}

/// `3 tasks in a, 1 task in b`
fn zones_line(zones: &[Zone]) -> String {
    let one = |zone: &Zone| format!("{} in {}", tasks(zone.tasks), zone.name);
    zones.iter().map(one).collect::<Vec<_>>().join(", ")
}

fn bounds_line(wait: &Wait, who: &str) -> String {
    let bounds = wait.bounds.unwrap_or_default();
    if !bounds.deadlock {
        return format!("{who} can't start yet: stopping tasks count towards the maximum of {}.", bounds.upper);
    }
    format!(
        "{who} can't start (maximumPercent: {}, minimumHealthyPercent: {}). The deployment is stuck: raise the maximum or lower the minimum.",
        tasks(bounds.upper),
        bounds.lower
    )
}

/// Why a container isn't started, and what ends that. `given_up`: when its task is.
#[must_use]
pub fn dependency_lines(of: &Dependency, given_up: Option<&Timestamp>, now: Option<&Timestamp>) -> Vec<String> {
    let (container, other) = (&of.container, &of.depends_on);
    let is_ill = of.health_status() == HealthStatus::Unhealthy;
    let wanted = match of.condition() {
        ContainerCondition::Healthy => "be HEALTHY",
        ContainerCondition::Complete => "end",
        ContainerCondition::Success => "end with 0",
        ContainerCondition::Start | ContainerCondition::Unspecified => "start",
    };
    let mut lines = vec![format!("{container} waits for {other} to {wanted}.")];
    if of.condition() == ContainerCondition::Healthy {
        lines.push(if is_ill { ill(of, now) } else { undecided(other) });
    }
    lines.extend(match of.start_timeout {
        Some(seconds) => Some(format!("The wait times out {seconds} s after {other} starts (startTimeout).")),
        // Most come to it soon.
        None if !is_ill => None,
        None => {
            let left = given_up.map(|at| format!("; the task times out in {}", until(now, at))).unwrap_or_default();
            Some(format!("A startTimeout of {other} would end that{left}."))
        }
    });
    lines
}

fn undecided(container: &str) -> String {
    format!("The health check of {container} hasn't decided yet: within its startPeriod failures don't count.")
}

/// `app has been UNHEALTHY for 60 s: health check exited with 1.`
fn ill(of: &Dependency, now: Option<&Timestamp>) -> String {
    let since = of.since.as_ref().zip(now).map(|(then, now)| format!(" for {}", since(then, now)));
    let is = if since.is_some() { "has been" } else { "is" };
    let said = if of.reason.is_empty() { String::new() } else { format!(": {}", of.reason) };
    sentence(&format!("{} {is} UNHEALTHY{}{said}", of.depends_on, since.unwrap_or_default()))
}
