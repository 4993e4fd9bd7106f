//! What Drydock doesn't do, and refuses because storing it and doing nothing would mislead.
//!
//! One table a request: a member, when it counts as given, and why it is refused. Whoever builds what a row names deletes
//! the row. docs/reference/compatibility.md is checked against [`all`].

use drydock_proto::ecs::{
    ContainerDefinition, CreateServiceRequest, CreateTaskSetRequest, IsolationMode, LoadBalancer,
    RegisterTaskDefinitionRequest, ResourceRequirement, ResourceType, TaskOverride, UpdateServiceRequest,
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
        Some(Refusal { field, reason, .. }) => {
            let outermost = field.split_once(':').map_or(*field, |(outermost, _)| outermost);
            Err(AwsError::unsupported(format!("{field} isn't supported: {reason}.")).at(outermost))
        }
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
        rows("RegisterTaskDefinition", REGISTER_TASK_DEFINITION),
        rows("CreateService", CREATE_SERVICE),
        rows("UpdateService", UPDATE_SERVICE),
        rows("CreateTaskSet", CREATE_TASK_SET),
        rows("RunTask, StartTask (overrides)", OVERRIDES),
    ]
    .concat()
}

const NO_NEURON: &str = "this needs AWS's Inferentia or Trainium hardware";
const NO_CLASSIC: &str = "Drydock has no Classic Load Balancers";
const NO_LATTICE: &str = "Drydock doesn't implement VPC Lattice";
const NO_SHARED_GPUS: &str = "this needs GPUs that can be partitioned";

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
        reason: "this needs AWS's Nitro hardware",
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
        reason: NO_NEURON,
        given: |request| asks(&request.container_definitions, |need| need.r#type() == ResourceType::NeuronDevice),
    },
    Refusal {
        field: "containerDefinitions: resourceRequirements with a sharingStrategy",
        reason: NO_SHARED_GPUS,
        given: |request| asks(&request.container_definitions, |need| need.sharing_strategy.is_some()),
    },
];

/// CreateService.
pub const CREATE_SERVICE: &[Refusal<CreateServiceRequest>] = &[
    Refusal {
        field: "loadBalancers: loadBalancerName",
        reason: NO_CLASSIC,
        given: |request| is_classic(&request.load_balancers),
    },
    Refusal {
        field: "vpcLatticeConfigurations",
        reason: NO_LATTICE,
        given: |request| !request.vpc_lattice_configurations.is_empty(),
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
        field: "vpcLatticeConfigurations",
        reason: NO_LATTICE,
        given: |request| request.vpc_lattice_configurations.as_ref().is_some_and(|list| !list.items.is_empty()),
    },
];

/// CreateTaskSet.
pub const CREATE_TASK_SET: &[Refusal<CreateTaskSetRequest>] = &[Refusal {
    field: "loadBalancers: loadBalancerName",
    reason: NO_CLASSIC,
    given: |request| is_classic(&request.load_balancers),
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
        reason: NO_NEURON,
        given: |overrides| overrides_ask(overrides, |need| need.r#type() == ResourceType::NeuronDevice),
    },
    Refusal {
        field: "containerOverrides: resourceRequirements with a sharingStrategy",
        reason: NO_SHARED_GPUS,
        given: |overrides| overrides_ask(overrides, |need| need.sharing_strategy.is_some()),
    },
];

fn asks(containers: &[ContainerDefinition], is_it: fn(&ResourceRequirement) -> bool) -> bool {
    containers.iter().flat_map(|container| &container.resource_requirements).any(is_it)
}

fn overrides_ask(overrides: &TaskOverride, is_it: fn(&ResourceRequirement) -> bool) -> bool {
    overrides.container_overrides.iter().flat_map(|container| &container.resource_requirements).any(is_it)
}

fn is_classic(balancers: &[LoadBalancer]) -> bool {
    balancers.iter().any(|balancer| balancer.load_balancer_name.is_some())
}
