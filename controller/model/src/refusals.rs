//! What Drydock doesn't do, and refuses because storing it and doing nothing would mislead.
//!
//! One table a request: a member, when it counts as given, and why it is refused. Whoever builds what a row names deletes
//! the row. docs/reference/compatibility.md is checked against [`all`].

use drydock_proto::ecs::{
    ContainerDefinition, CreateCapacityProviderRequest, CreateServiceRequest, CreateTaskSetRequest, IsolationMode,
    LaunchType, ListTasksRequest, LoadBalancer, RegisterTaskDefinitionRequest, ResourceRequirement, ResourceType,
    RunTaskRequest, StartTaskRequest, SubmitTaskStateChangeRequest, TaskDefinition, TaskOverride,
    UpdateCapacityProviderRequest, UpdateServiceRequest,
};

use crate::error::AwsError;

/// A member that is refused.
pub struct Refusal<R: 'static> {
    /// The member, as ECS spells it, with the values that are refused where others are obeyed.
    pub field: &'static str,
    /// What is missing: ends the sentence "FIELD isn't supported: …".
    pub reason: &'static str,
    given: fn(&R) -> bool,
}

/// A row of the tables, for documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row {
    /// The operation, as ECS spells it.
    pub operation: &'static str,
    /// [`Refusal::field`].
    pub field: &'static str,
    /// [`Refusal::reason`].
    pub reason: &'static str,
}

/// Refuses a request that has a member of the table.
///
/// # Errors
/// `UnsupportedFeatureException`, whose text names the member.
pub fn check<R>(table: &[Refusal<R>], request: &R) -> Result<(), AwsError> {
    match table.iter().find(|refusal| (refusal.given)(request)) {
        Some(refusal) => Err(AwsError::unsupported(format!("{} isn't supported: {}.", refusal.field, refusal.reason))),
        None => Ok(()),
    }
}

/// Every row of every table.
#[must_use]
pub fn all() -> Vec<Row> {
    fn rows<R>(operation: &'static str, table: &[Refusal<R>]) -> Vec<Row> {
        table.iter().map(|row| Row { operation, field: row.field, reason: row.reason }).collect()
    }
    [
        rows("CreateCapacityProvider", CREATE_CAPACITY_PROVIDER),
        rows("UpdateCapacityProvider", UPDATE_CAPACITY_PROVIDER),
        rows("RegisterTaskDefinition", REGISTER_TASK_DEFINITION),
        rows("RunTask, StartTask, CreateService, UpdateService, CreateTaskSet", USE_TASK_DEFINITION),
        rows("CreateService", CREATE_SERVICE),
        rows("UpdateService", UPDATE_SERVICE),
        rows("CreateTaskSet", CREATE_TASK_SET),
        rows("RunTask", RUN_TASK),
        rows("StartTask", START_TASK),
        rows("RunTask, StartTask (overrides)", OVERRIDES),
        rows("ListTasks", LIST_TASKS),
        rows("SubmitTaskStateChange", SUBMIT_TASK_STATE_CHANGE),
    ]
    .concat()
}

const NO_MANAGED_INSTANCES: &str = "Drydock has no ECS Managed Instances";
const NO_EBS: &str = "there are no EBS volumes";
const NO_CLASSIC: &str = "Drydock has no Classic Load Balancers";
const NO_LATTICE: &str = "Drydock doesn't implement VPC Lattice";
const NO_SHARED_GPUS: &str = "containers can't share GPUs";
const NO_GATEWAYS: &str = "Drydock has no ECS gateways";

/// SubmitTaskStateChange.
pub const SUBMIT_TASK_STATE_CHANGE: &[Refusal<SubmitTaskStateChangeRequest>] = &[Refusal {
    field: "managedAgents",
    reason: "commands in containers go through Drydock's own agent",
    given: |request| !request.managed_agents.is_empty(),
}];

/// CreateCapacityProvider.
pub const CREATE_CAPACITY_PROVIDER: &[Refusal<CreateCapacityProviderRequest>] = &[
    Refusal {
        field: "managedInstancesProvider",
        reason: NO_MANAGED_INSTANCES,
        given: |request| request.managed_instances_provider.is_some(),
    },
    Refusal { field: "cluster", reason: NO_MANAGED_INSTANCES, given: |request| request.cluster.is_some() },
];

/// UpdateCapacityProvider.
pub const UPDATE_CAPACITY_PROVIDER: &[Refusal<UpdateCapacityProviderRequest>] = &[
    Refusal {
        field: "managedInstancesProvider",
        reason: NO_MANAGED_INSTANCES,
        given: |request| request.managed_instances_provider.is_some(),
    },
    Refusal { field: "cluster", reason: NO_MANAGED_INSTANCES, given: |request| request.cluster.is_some() },
];

/// RegisterTaskDefinition.
pub const REGISTER_TASK_DEFINITION: &[Refusal<RegisterTaskDefinitionRequest>] = &[
    Refusal {
        field: "inferenceAccelerators",
        reason: "AWS has discontinued Elastic Inference",
        given: |request| {
            let mut needs = request.container_definitions.iter().flat_map(|c| &c.resource_requirements);
            !request.inference_accelerators.is_empty()
                || needs.any(|need| need.r#type() == ResourceType::InferenceAccelerator)
        },
    },
    Refusal {
        field: "trustedExecutionConfiguration",
        reason: NO_MANAGED_INSTANCES,
        given: |request| {
            let given = request.trusted_execution_configuration.as_ref();
            given.is_some_and(|given| {
                !matches!(given.isolation_mode(), IsolationMode::Unspecified | IsolationMode::Shared)
                    || given.attestation_policy.as_deref().is_some_and(|policy| !policy.is_empty())
            })
        },
    },
    Refusal {
        field: "containerDefinitions: resourceRequirements of type NeuronDevice",
        reason: NO_MANAGED_INSTANCES,
        given: |request| asks(&request.container_definitions, |need| need.r#type() == ResourceType::NeuronDevice),
    },
    Refusal {
        field: "containerDefinitions: resourceRequirements with a sharingStrategy",
        reason: NO_SHARED_GPUS,
        given: |request| asks(&request.container_definitions, |need| need.sharing_strategy.is_some()),
    },
];

/// A task definition that tasks are to be made of. It may be registered all the same.
pub const USE_TASK_DEFINITION: &[Refusal<TaskDefinition>] = &[Refusal {
    field: "volumes: configuredAtLaunch (of the task definition)",
    reason: NO_EBS,
    given: |definition| definition.volumes.iter().any(|volume| volume.configured_at_launch == Some(true)),
}];

/// CreateService.
pub const CREATE_SERVICE: &[Refusal<CreateServiceRequest>] = &[
    Refusal {
        field: "launchType: MANAGED_INSTANCES",
        reason: NO_MANAGED_INSTANCES,
        given: |request| request.launch_type() == LaunchType::ManagedInstances,
    },
    Refusal {
        field: "loadBalancers: loadBalancerName",
        reason: NO_CLASSIC,
        given: |request| is_classic(&request.load_balancers),
    },
    Refusal {
        field: "volumeConfigurations",
        reason: NO_EBS,
        given: |request| !request.volume_configurations.is_empty(),
    },
    Refusal {
        field: "vpcLatticeConfigurations",
        reason: NO_LATTICE,
        given: |request| !request.vpc_lattice_configurations.is_empty(),
    },
    Refusal {
        field: "gatewayConnectors",
        reason: NO_GATEWAYS,
        given: |request| !request.gateway_connectors.is_empty(),
    },
];

/// UpdateService.
pub const UPDATE_SERVICE: &[Refusal<UpdateServiceRequest>] = &[
    Refusal {
        field: "loadBalancers: loadBalancerName",
        reason: NO_CLASSIC,
        given: |request| request.load_balancers.as_ref().is_some_and(|list| is_classic(&list.items)),
    },
    Refusal {
        field: "volumeConfigurations",
        reason: NO_EBS,
        given: |request| request.volume_configurations.as_ref().is_some_and(|list| !list.items.is_empty()),
    },
    Refusal {
        field: "vpcLatticeConfigurations",
        reason: NO_LATTICE,
        given: |request| request.vpc_lattice_configurations.as_ref().is_some_and(|list| !list.items.is_empty()),
    },
    Refusal {
        field: "gatewayConnectors",
        reason: NO_GATEWAYS,
        given: |request| !request.gateway_connectors.is_empty(),
    },
];

/// CreateTaskSet.
pub const CREATE_TASK_SET: &[Refusal<CreateTaskSetRequest>] = &[
    Refusal {
        field: "loadBalancers: loadBalancerName",
        reason: NO_CLASSIC,
        given: |request| is_classic(&request.load_balancers),
    },
    Refusal {
        field: "launchType: MANAGED_INSTANCES",
        reason: NO_MANAGED_INSTANCES,
        given: |request| request.launch_type() == LaunchType::ManagedInstances,
    },
];

/// RunTask.
pub const RUN_TASK: &[Refusal<RunTaskRequest>] = &[
    Refusal {
        field: "launchType: MANAGED_INSTANCES",
        reason: NO_MANAGED_INSTANCES,
        given: |request| request.launch_type() == LaunchType::ManagedInstances,
    },
    Refusal {
        field: "volumeConfigurations",
        reason: NO_EBS,
        given: |request| !request.volume_configurations.is_empty(),
    },
];

/// StartTask.
pub const START_TASK: &[Refusal<StartTaskRequest>] = &[Refusal {
    field: "volumeConfigurations",
    reason: NO_EBS,
    given: |request| !request.volume_configurations.is_empty(),
}];

/// The overrides of RunTask and StartTask.
pub const OVERRIDES: &[Refusal<TaskOverride>] = &[
    Refusal {
        field: "inferenceAcceleratorOverrides",
        reason: "AWS has discontinued Elastic Inference",
        given: |overrides| !overrides.inference_accelerator_overrides.is_empty(),
    },
    Refusal {
        field: "containerOverrides: resourceRequirements of type NeuronDevice",
        reason: NO_MANAGED_INSTANCES,
        given: |overrides| overrides_ask(overrides, |need| need.r#type() == ResourceType::NeuronDevice),
    },
    Refusal {
        field: "containerOverrides: resourceRequirements with a sharingStrategy",
        reason: NO_SHARED_GPUS,
        given: |overrides| overrides_ask(overrides, |need| need.sharing_strategy.is_some()),
    },
];

/// ListTasks.
pub const LIST_TASKS: &[Refusal<ListTasksRequest>] = &[Refusal {
    field: "daemonName",
    reason: "Drydock has no Managed Instances daemons",
    given: |request| request.daemon_name.is_some(),
}];

fn asks(containers: &[ContainerDefinition], is_it: fn(&ResourceRequirement) -> bool) -> bool {
    containers.iter().flat_map(|container| &container.resource_requirements).any(is_it)
}

fn overrides_ask(overrides: &TaskOverride, is_it: fn(&ResourceRequirement) -> bool) -> bool {
    overrides.container_overrides.iter().flat_map(|container| &container.resource_requirements).any(is_it)
}

fn is_classic(balancers: &[LoadBalancer]) -> bool {
    balancers.iter().any(|balancer| balancer.load_balancer_name.is_some())
}
