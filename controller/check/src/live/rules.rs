//! The kinds of findings about a running cluster.

use crate::{Consequence, Rule};

pub(crate) const RULES: &[&Rule] = &[
    &IMAGE_PULL_FAILED,
    &MISSING_SECRET_KEY,
    &SECRET_UNAVAILABLE,
    &LOGGING_FAILED,
    &NO_FREE_ADDRESS,
    &TASK_START_FAILED,
    &CONTAINER_EXITED,
    &OUT_OF_MEMORY,
    &CONTAINER_UNHEALTHY,
    &HEALTH_CHECK_STATUS,
    &TARGET_UNHEALTHY,
    &TARGET_UNUSED,
    &TASK_NOT_PLACED,
    &DEPLOYMENT_STUCK,
    &DAEMON_FAILED,
    &INFRASTRUCTURE_FAILED,
    &AGENT_DISCONNECTED,
    &SERVICES_NOT_EXAMINED,
    &SERVER_ERRORS,
    &DATABASE_UNAVAILABLE,
    &SNAPSHOT_FAILED,
    &DEAD_LETTERS,
    &FUNCTION_FAILED,
    &EXECUTION_FAILED,
    &INVOCATION_FAILED,
    &STACK_FAILED,
    &ONLY_RECORDED,
    &SPLIT_FILE_SYSTEM,
    &EVENT_LOOP,
    &LIMIT_REACHED,
    &RECORDS_LOST,
    &INTERNAL_FAULT,
];

pub(super) const IMAGE_PULL_FAILED: Rule = Rule {
    name: "image-pull-failed",
    meaning: "Tasks don't start, because their image can't be pulled.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["CannotPullContainerError", "CannotPullECRContainerError"],
};
pub(crate) const MISSING_SECRET_KEY: Rule = Rule {
    name: "missing-secret-key",
    meaning: "A secret lacks the JSON key that a container asks for.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["did not contain json key"],
};
pub(crate) const SECRET_UNAVAILABLE: Rule = Rule {
    name: "secret-unavailable",
    meaning: "Tasks don't start, because a secret or a parameter can't be read.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["unable to pull secrets or registry auth"],
};
pub(super) const LOGGING_FAILED: Rule = Rule {
    name: "logging-failed",
    meaning: "Tasks don't start, because their log stream can't be created.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["failed to validate logger args", "failed to initialize logging driver"],
};
pub(super) const NO_FREE_ADDRESS: Rule = Rule {
    name: "no-free-address",
    meaning: "Tasks don't start, because their subnet has no free address.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["InsufficientFreeAddressesInSubnet"],
};
pub(crate) const TASK_START_FAILED: Rule = Rule {
    name: "task-start-failed",
    meaning: "Tasks fail before their containers run.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["CannotStartContainerError", "CannotCreateContainerError"],
};
pub(super) const CONTAINER_EXITED: Rule = Rule {
    name: "container-exited",
    meaning: "An essential container of a service exits.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Essential container in task exited"],
};
pub(super) const OUT_OF_MEMORY: Rule = Rule {
    name: "out-of-memory",
    meaning: "A container is killed because it exceeds its memory.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["OutOfMemoryError"],
};
pub(super) const CONTAINER_UNHEALTHY: Rule = Rule {
    name: "container-unhealthy",
    meaning: "A container's health check command fails.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Task failed container health checks"],
};
pub(super) const HEALTH_CHECK_STATUS: Rule = Rule {
    name: "health-check-status",
    meaning: "A target group's health check gets a status that it doesn't accept.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Health checks failed with these codes"],
};
pub(super) const TARGET_UNHEALTHY: Rule = Rule {
    name: "target-unhealthy",
    meaning: "A target group's health check gets no response.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Task failed ELB health checks"],
};
pub(super) const TARGET_UNUSED: Rule = Rule {
    name: "target-unused",
    meaning: "No load balancer sends requests to a service's tasks.",
    consequence: Consequence::Downtime,
    aws_errors: &["Target.NotInUse"],
};
pub(super) const TASK_NOT_PLACED: Rule = Rule {
    name: "task-not-placed",
    meaning: "No instance can take a task.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["unable to place a task"],
};
pub(super) const DEPLOYMENT_STUCK: Rule = Rule {
    name: "deployment-stuck",
    meaning: "A deployment has failed, or can neither start nor stop a task.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["deployment circuit breaker", "unable to stop or start tasks"],
};
pub(super) const DAEMON_FAILED: Rule = Rule {
    name: "daemon-failed",
    meaning: "A daemon's tasks stop, or its deployment has failed.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[],
};
pub(super) const INFRASTRUCTURE_FAILED: Rule = Rule {
    name: "infrastructure-failed",
    meaning: "ECS can't change or remove an EBS volume, or a resource of a gateway or an Express service.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[],
};
pub(super) const AGENT_DISCONNECTED: Rule = Rule {
    name: "agent-disconnected",
    meaning: "The agent of a container instance isn't connected.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(super) const SERVICES_NOT_EXAMINED: Rule = Rule {
    name: "services-not-examined",
    meaning: "Too many services are changing at once to examine all of them.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(super) const SERVER_ERRORS: Rule = Rule {
    name: "server-errors",
    meaning: "At least half of a load balancer's responses are 5xx.",
    consequence: Consequence::Downtime,
    aws_errors: &[],
};
pub(super) const DATABASE_UNAVAILABLE: Rule = Rule {
    name: "database-unavailable",
    meaning: "A database or a cache has failed, or is stopped although services use it.",
    consequence: Consequence::Downtime,
    aws_errors: &[],
};
pub(super) const SNAPSHOT_FAILED: Rule = Rule {
    name: "snapshot-failed",
    meaning: "A snapshot of a database couldn't be taken or replicated.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};
pub(super) const DEAD_LETTERS: Rule = Rule {
    name: "dead-letters",
    meaning: "A dead-letter queue holds messages.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};
pub(super) const FUNCTION_FAILED: Rule = Rule {
    name: "function-failed",
    meaning: "A function is in the state Failed.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};
pub(super) const EXECUTION_FAILED: Rule = Rule {
    name: "execution-failed",
    meaning: "The latest execution of a state machine has failed.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};
pub(super) const INVOCATION_FAILED: Rule = Rule {
    name: "invocation-failed",
    meaning: "A rule or a schedule can't invoke its target, or never fires.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["FailedInvocations", "TargetErrorCount"],
};
pub(super) const STACK_FAILED: Rule = Rule {
    name: "stack-failed",
    meaning: "The latest operation of a stack has failed.",
    consequence: Consequence::Refused,
    aws_errors: &["ROLLBACK_COMPLETE"],
};
pub(super) const ONLY_RECORDED: Rule = Rule {
    name: drydock_explain::findings::ONLY_RECORDED,
    meaning: "Drydock stores a resource, but doesn't run it.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(super) const SPLIT_FILE_SYSTEM: Rule = Rule {
    name: "split-file-system",
    meaning: "An EFS file system has different data on different machines.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(super) const EVENT_LOOP: Rule = Rule {
    name: "event-loop",
    meaning: "A rule keeps triggering itself.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &[],
};
pub(super) const LIMIT_REACHED: Rule = Rule {
    name: "limit-reached",
    meaning: "A resource, such as a queue, a table or a stream, is at or near one of Drydock's limits.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(super) const RECORDS_LOST: Rule = Rule {
    name: drydock_kit::shards::LOSS_FINDING,
    meaning: "A stream's records expired before a function or Firehose got them, or a damaged disk has lost them.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(super) const INTERNAL_FAULT: Rule = Rule {
    name: "internal-fault",
    meaning: "Drydock couldn't process a request or a stored resource.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
