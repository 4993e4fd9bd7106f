//! Tells from ECS's messages which kind of failure a task has, and which findings can be its cause.

use drydock_explain::failure::{failed_checks, to_blame};
use drydock_explain::short::sentence;
use drydock_model::reasons::{Barrier, Lack, LocalCause, StartStep, StopReason, TargetTrouble, lacks_program};
use drydock_proto::control::{Finding, TaskFailure, Verdict};
use drydock_proto::ecs::{ContainerDefinition, HealthStatus, Task, TaskDefinition};

use super::rules::{
    CONTAINER_EXITED, CONTAINER_UNHEALTHY, HEALTH_CHECK_STATUS, IMAGE_PULL_FAILED, LOGGING_FAILED, MISSING_SECRET_KEY,
    NO_FREE_ADDRESS, OUT_OF_MEMORY, SECRET_UNAVAILABLE, TARGET_UNHEALTHY, TARGET_UNUSED, TASK_START_FAILED,
};
use crate::machine::{FAULT_FIX, FAULT_SYMPTOM, MACHINE_FAULT};
use crate::{Rule, is_failure, network, permissions};

const EXITED: &str = "Essential container in task exited";

/// The findings that can explain a failure.
#[derive(Debug, Clone, Copy)]
pub(super) enum Causes {
    /// Findings with these names.
    Named(&'static [&'static str]),
    /// Any failure of the model of permissions.
    Denial,
    /// A connection that the task needs in order to start.
    NoConnection,
    /// A server that doesn't respond to the load balancer.
    NoResponse,
    /// Anything that the application was seen to fail at.
    Application,
}

impl Causes {
    pub(super) const NONE: Self = Self::Named(&[]);

    /// A message that reports a denial or a failed connection says more than the step at which it occurred.
    pub(super) fn refined_by(self, message: &str) -> Self {
        match Barrier::of(message) {
            Some(Barrier::Denial) => Self::Denial,
            Some(Barrier::NoConnection) => Self::NoConnection,
            None => self,
        }
    }

    /// `victim` is the id of the resource that fails.
    pub(super) fn include(self, finding: &Finding, victim: &str) -> bool {
        let name = finding.name.as_str();
        let is_among = |rules: &[&Rule]| is_failure(finding) && rules.iter().any(|rule| rule.name == name);
        match self {
            Self::Named(names) => names.contains(&name),
            Self::Denial => is_among(permissions::RULES),
            Self::NoConnection => {
                is_among(network::RULES) && Barrier::of(&finding.symptom) == Some(Barrier::NoConnection)
            }
            Self::NoResponse => {
                let is_blocked =
                    finding.links.iter().any(|link| link.target == victim && link.source.contains(":loadbalancer/"));
                let names = [
                    "listens-on-loopback",
                    "listens-on-other-port",
                    "grace-period-too-short",
                    "health-check-port",
                    "local-balancer-address",
                    MACHINE_FAULT.name,
                ];
                names.contains(&name)
                    || (is_blocked && is_among(network::RULES))
                    || Self::Application.include(finding, victim)
            }
            Self::Application => {
                let names = [
                    "wrong-architecture",
                    "memory-at-limit",
                    "privileged-port",
                    "hostname-replaced",
                    "failed-lookup",
                    "call-to-aws",
                    "alias-unknown-to-client",
                ];
                let is_failed_call =
                    finding.links.iter().any(|link| link.source == victim) || is_among(permissions::RULES);
                finding.verdict() == Verdict::FailingHere && (names.contains(&name) || is_failed_call)
            }
        }
    }
}

/// Whether a finding can explain the denial or the failed connection in the `stoppedReason` of the resource `victim`.
pub(crate) fn explains_failed_start(finding: &Finding, victim: &str, reason: &str) -> bool {
    Causes::NONE.refined_by(reason).include(finding, victim)
}

/// A kind of failure, with the advice for it.
pub(super) struct Diagnosis {
    pub(super) rule: &'static Rule,
    pub(super) causes: Causes,
    pub(super) symptom: String,
    pub(super) fix: String,
}

impl Diagnosis {
    pub(super) fn new(rule: &'static Rule, causes: Causes, symptom: &str, fix: impl Into<String>) -> Self {
        Self { rule, causes, symptom: symptom.to_owned(), fix: fix.into() }
    }

    /// `description` is what DescribeTargetHealth says of the target.
    pub(super) fn of_target(description: &str) -> Self {
        let symptom = "ECS keeps replacing the tasks: \"Task failed ELB health checks\".";
        match TargetTrouble::of(description) {
            TargetTrouble::OtherZone => {
                let fix = "Give the load balancer a subnet in every zone in which the service can run.";
                Self::new(&TARGET_UNUSED, Causes::Named(&["zone-not-enabled"]), symptom, fix)
            }
            TargetTrouble::Unused => {
                let fix = "Add a listener or a rule that forwards to the target group.";
                Self::new(&TARGET_UNUSED, Causes::NONE, "The targets are unused, and get no requests.", fix)
            }
            trouble @ (TargetTrouble::ServerError | TargetTrouble::WrongStatus) => {
                let fix =
                    "Set the target group's HealthCheckPath to a path that succeeds, or add the status to its Matcher.";
                // A wrong path is the same mistake whatever else fails, but a server error can follow from a failed call.
                let causes = if trouble == TargetTrouble::ServerError { Causes::Application } else { Causes::NONE };
                Self::new(&HEALTH_CHECK_STATUS, causes, symptom, fix)
            }
            TargetTrouble::NoResponse => {
                let fix = "Make the server respond on the health check's port. If it starts slowly, raise healthCheckGracePeriodSeconds.";
                Self::new(&TARGET_UNHEALTHY, Causes::NoResponse, symptom, fix)
            }
        }
    }

    /// `output` is what the health check has printed.
    pub(super) fn of_health_check(container: &str, output: &str) -> Self {
        let symptom = "The container is UNHEALTHY, and ECS replaces its task: \"Task failed container health checks\".";
        if lacks_program(output) {
            let fix = format!(
                "Add the health check's program to the image of container {container}, or use a program that the image has."
            );
            return Self::new(&CONTAINER_UNHEALTHY, Causes::NONE, symptom, fix);
        }
        let fix = format!(
            "Correct the healthCheck command of container {container}. If it starts slowly, raise startPeriod."
        );
        Self::new(&CONTAINER_UNHEALTHY, Causes::Application, symptom, fix)
    }

    pub(super) fn of_failure(failure: &TaskFailure, task: &Task, definition: Option<&TaskDefinition>) -> Self {
        let container = to_blame(failure).cloned().unwrap_or_default();
        let name = container.name();
        let reason = task.stopped_reason();
        if StopReason::of(container.reason()) == StopReason::OutOfMemory {
            let symptom = "The task stops: \"OutOfMemoryError: Container killed due to memory usage\".";
            let fix = format!("Raise the memory of container {name} or of its task, or make the application use less.");
            return Self::new(&OUT_OF_MEMORY, Causes::Named(&["memory-at-limit"]), symptom, fix);
        }
        if container.health_status() == HealthStatus::Unhealthy
            || StopReason::of(reason) == StopReason::UnhealthyContainer
        {
            return Self::of_health_check(name, container.reason());
        }
        if failed_checks(reason) {
            return Self::of_target(&failure.target_health);
        }
        if StopReason::of(reason) == StopReason::EssentialExit {
            let fix = match container.exit_code {
                Some(0) => {
                    format!("Keep the process of container {name} in the foreground, or set essential to false.")
                }
                Some(126 | 127) => format!("Correct the command or the entryPoint of container {name}."),
                _ => format!("Correct the error at the end of the log of container {name}."),
            };
            let symptom = format!("ECS keeps replacing the tasks: \"{EXITED}\".");
            return Self::new(&CONTAINER_EXITED, Causes::Application, &symptom, fix);
        }
        let mut containers = definition.into_iter().flat_map(|definition| &definition.container_definitions);
        let declared = containers.find(|declared| name.is_empty() || declared.name() == name);
        Self::of_start(reason, declared)
    }

    fn of_start(reason: &str, container: Option<&ContainerDefinition>) -> Self {
        match LocalCause::of(reason) {
            Some(LocalCause::Machine) => return Self::new(&MACHINE_FAULT, Causes::NONE, FAULT_SYMPTOM, FAULT_FIX),
            Some(LocalCause::Registry) => {
                let symptom = "Unknown, because the registry hasn't told this machine whether it has the image.";
                let fix = "Check the registry's host name, and this machine's network, proxy and `docker login`. \
                           An image that is built or pulled here needs no registry.";
                return Self::new(&IMAGE_PULL_FAILED, Causes::Named(&["missing-image"]), symptom, fix);
            }
            None => {}
        }
        let (rule, causes, fix): (&Rule, &[&str], String) = match (StartStep::of(reason), Lack::of(reason)) {
            (_, Some(Lack::SecretKey { .. })) => {
                (&MISSING_SECRET_KEY, &[], "Add the key to the secret, or correct the key in valueFrom.".to_owned())
            }
            (Some(StartStep::Address), _) => {
                (&NO_FREE_ADDRESS, &["subnet-too-small"], "Give the service more or larger subnets.".to_owned())
            }
            (Some(StartStep::Image), _) => {
                let fix = "Push the image, or correct its name, tag or credentials in the task definition.";
                (&IMAGE_PULL_FAILED, &["missing-image", "wrong-architecture"], fix.to_owned())
            }
            (Some(StartStep::Logging), lack) => {
                let group =
                    container.and_then(|container| container.log_configuration.as_ref()?.options.get("awslogs-group"));
                let fix = match group {
                    Some(group) if lack == Some(Lack::LogGroup) => format!("Create the log group {group}."),
                    _ => "Correct the container's logConfiguration.".to_owned(),
                };
                (&LOGGING_FAILED, &["missing-log-group"], fix)
            }
            (Some(StartStep::Secrets), _) => (
                &SECRET_UNAVAILABLE,
                &["missing-secret"],
                "Create the secret or the parameter, or correct valueFrom.".to_owned(),
            ),
            (None, _) => (
                &TASK_START_FAILED,
                &["wrong-architecture"],
                "Correct the setting that the message names, and deploy again.".to_owned(),
            ),
        };
        let symptom = sentence(&format!("Tasks stop before they run: {reason}"));
        Self::new(rule, Causes::Named(causes).refined_by(reason), &symptom, fix)
    }
}
