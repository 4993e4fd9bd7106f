//! ECS's refusals, as a client gets them. Nearly all of them share two exceptions, so only their messages tell them apart.

/// A refusal that a client can help with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EcsRefusal {
    /// The task definition is deregistered.
    InactiveDefinition,
    /// The task definition doesn't exist.
    NoDefinition,
    /// A service has the same name, and other settings.
    ServiceExists,
    /// The container instance still runs tasks.
    InstanceInUse,
    /// The service or the task set still wants tasks.
    NotScaledDown,
    /// A deleted service still has the name.
    ServiceDraining,
    /// The request must name a container.
    SeveralContainers,
    /// The network mode `awsvpc` needs subnets.
    NoNetworkConfiguration,
    /// A subnet doesn't exist.
    NoSubnet,
    /// The task doesn't exist.
    NoTask,
    /// A task's id isn't whole.
    ShortTaskId,
    /// A container instance's id isn't whole.
    ShortInstanceId,
    /// The task was started without ECS Exec.
    ExecDisabled,
    /// The cluster has no container instances.
    NoInstances,
}

impl EcsRefusal {
    const STARTS: &[(&str, Self)] = &[
        ("TaskDefinition is inactive", Self::InactiveDefinition),
        ("TaskDefinition not found", Self::NoDefinition),
        ("Unable to describe task definition", Self::NoDefinition),
        ("Creation of service was not idempotent", Self::ServiceExists),
        ("Found running tasks", Self::InstanceInUse),
        ("The service cannot be stopped while it is scaled", Self::NotScaledDown),
        ("The task set cannot be deleted while it is scaled", Self::NotScaledDown),
        ("Unable to Start a service that is still Draining", Self::ServiceDraining),
        ("Name a container", Self::SeveralContainers),
        ("Network Configuration must be provided", Self::NoNetworkConfiguration),
        ("Error retrieving subnet information", Self::NoSubnet),
        ("The referenced task was not found", Self::NoTask),
        ("The specified task was not found", Self::NoTask),
        ("taskId length should be", Self::ShortTaskId),
        ("instanceId length should be", Self::ShortInstanceId),
        ("The execute command failed because execute command was not enabled", Self::ExecDisabled),
        ("No Container Instances", Self::NoInstances),
    ];

    /// The kind of an exception's message.
    #[must_use]
    pub fn of(message: &str) -> Option<Self> {
        Self::STARTS.iter().find(|(start, _)| message.starts_with(start)).map(|(_, kind)| *kind)
    }
}

/// Whether Secrets Manager says that a secret exists, but has no value yet. A missing secret has the same exception.
#[must_use]
pub fn is_secret_without_value(message: &str) -> bool {
    message.ends_with("secret value for staging label: AWSCURRENT")
}

/// Whether an agent's error says that its release is too old for the controller's question.
#[must_use]
pub fn is_unknown_to_agent(error: &str) -> bool {
    error.contains("a newer controller asks what this agent doesn't know")
}
