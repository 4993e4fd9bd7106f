//! What Drydock doesn't do yet, and therefore refuses instead of storing it and doing nothing (ARCHITECTURE §2).
//!
//! One table a request: a member, when it counts as given, and why it is refused. Whoever builds what a row names deletes
//! the row. docs/compatibility.md is checked against [`all`].

use drydock_proto::ecs::ClusterConfiguration;
use drydock_proto::ecs::{
    Compatibility, ContainerDefinition, CreateCapacityProviderRequest, CreateClusterRequest, CreateServiceRequest,
    CreateTaskSetRequest, ExecuteCommandConfiguration, IsolationMode, LaunchType, ListTasksRequest, LoadBalancer,
    RegisterTaskDefinitionRequest, ResourceRequirement, ResourceType, RunTaskRequest, Setting, SettingName,
    StartTaskRequest, SubmitTaskStateChangeRequest, TaskDefinition, TaskOverride, UpdateCapacityProviderRequest,
    UpdateClusterRequest, UpdateServiceRequest,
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
        rows("CreateCluster", CREATE_CLUSTER),
        rows("UpdateCluster", UPDATE_CLUSTER),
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
        rows("PutAccountSetting, PutAccountSettingDefault", ACCOUNT_SETTING),
    ]
    .concat()
}

const NO_MANAGED_INSTANCES: &str = "Drydock has no ECS Managed Instances";
const NO_EBS: &str = "there are no EBS volumes";
const NO_CLASSIC: &str = "Drydock has no Classic Load Balancers";
const NO_PROXY_CONTAINER: &str = "the Service Connect proxy doesn't run in a container";
const NO_LATTICE: &str = "Drydock doesn't implement VPC Lattice";
const NO_KMS_FOR_SESSIONS: &str = "sessions and their logs can't be encrypted with KMS keys";
const NO_S3_FOR_SESSIONS: &str = "session logs aren't written to S3";
const NO_SHARED_GPUS: &str = "containers can't share GPUs";
const NO_GATEWAYS: &str = "Drydock has no ECS gateways";

/// SubmitTaskStateChange.
pub const SUBMIT_TASK_STATE_CHANGE: &[Refusal<SubmitTaskStateChangeRequest>] = &[Refusal {
    field: "managedAgents",
    reason: "commands in containers go through Drydock's own agent",
    given: |request| !request.managed_agents.is_empty(),
}];

/// CreateCluster.
pub const CREATE_CLUSTER: &[Refusal<CreateClusterRequest>] = &[
    Refusal {
        field: "configuration.executeCommandConfiguration.kmsKeyId",
        reason: NO_KMS_FOR_SESSIONS,
        given: |request| encrypts_sessions(request.configuration.as_ref()),
    },
    Refusal {
        field: "configuration.executeCommandConfiguration.logConfiguration: S3",
        reason: NO_S3_FOR_SESSIONS,
        given: |request| logs_sessions_to_s3(request.configuration.as_ref()),
    },
    Refusal {
        field: "configuration.managedStorageConfiguration",
        reason: "Drydock has no managed storage",
        given: |request| has_managed_storage(request.configuration.as_ref()),
    },
];

/// UpdateCluster, and UpdateClusterSettings by its settings.
pub const UPDATE_CLUSTER: &[Refusal<UpdateClusterRequest>] = &[
    Refusal {
        field: "configuration.executeCommandConfiguration.kmsKeyId",
        reason: NO_KMS_FOR_SESSIONS,
        given: |request| encrypts_sessions(request.configuration.as_ref()),
    },
    Refusal {
        field: "configuration.executeCommandConfiguration.logConfiguration: S3",
        reason: NO_S3_FOR_SESSIONS,
        given: |request| logs_sessions_to_s3(request.configuration.as_ref()),
    },
    Refusal {
        field: "configuration.managedStorageConfiguration",
        reason: "Drydock has no managed storage",
        given: |request| has_managed_storage(request.configuration.as_ref()),
    },
];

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
        field: "requiresCompatibilities: MANAGED_INSTANCES",
        reason: NO_MANAGED_INSTANCES,
        given: |request| request.requires_compatibilities().any(|given| given == Compatibility::ManagedInstances),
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
    Refusal {
        field: "enableFaultInjection: true",
        reason: "Drydock has no fault injection endpoint",
        given: |request| request.enable_fault_injection == Some(true),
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
        field: "serviceConnectConfiguration.containerConfigurations",
        reason: NO_PROXY_CONTAINER,
        given: |request| {
            let connect = request.service_connect_configuration.as_ref();
            connect.is_some_and(|connect| !connect.container_configurations.is_empty())
        },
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
        field: "serviceConnectConfiguration.containerConfigurations",
        reason: NO_PROXY_CONTAINER,
        given: |request| {
            let connect = request.service_connect_configuration.as_ref();
            connect.is_some_and(|connect| !connect.container_configurations.is_empty())
        },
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
    Refusal {
        field: "referenceId",
        reason: "the field is for ECS's internal use",
        given: |request| request.reference_id.is_some(),
    },
];

/// StartTask.
pub const START_TASK: &[Refusal<StartTaskRequest>] = &[
    Refusal {
        field: "volumeConfigurations",
        reason: NO_EBS,
        given: |request| !request.volume_configurations.is_empty(),
    },
    Refusal {
        field: "referenceId",
        reason: "the field is for ECS's internal use",
        given: |request| request.reference_id.is_some(),
    },
];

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

/// PutAccountSetting and PutAccountSettingDefault: names and values that nothing here could obey.
pub const ACCOUNT_SETTING: &[Refusal<Setting>] = &[
    Refusal {
        field: "value: enabled, of awsvpcTrunking",
        reason: "there is no network interface limit to raise",
        given: |setting| setting.name() == SettingName::AwsvpcTrunking && setting.value() != "disabled",
    },
    Refusal {
        field: "value: enabled, of fargateFIPSMode",
        reason: "Drydock isn't validated for FIPS 140",
        given: |setting| setting.name() == SettingName::FargateFipsMode && setting.value() != "disabled",
    },
    Refusal {
        field: "value: enabled, of fargateEventWindows",
        reason: "no task is retired for maintenance",
        given: |setting| setting.name() == SettingName::FargateEventWindows && setting.value() != "disabled",
    },
    Refusal {
        field: "value: on, of tagResourceAuthorization",
        reason: "IAM's policies aren't enforced",
        given: |setting| setting.name() == SettingName::TagResourceAuthorization && setting.value() != "off",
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

fn has_managed_storage(configuration: Option<&ClusterConfiguration>) -> bool {
    configuration.is_some_and(|configuration| configuration.managed_storage_configuration.is_some())
}

fn overrides_ask(overrides: &TaskOverride, is_it: fn(&ResourceRequirement) -> bool) -> bool {
    overrides.container_overrides.iter().flat_map(|container| &container.resource_requirements).any(is_it)
}

fn sessions(configuration: Option<&ClusterConfiguration>) -> Option<&ExecuteCommandConfiguration> {
    configuration?.execute_command_configuration.as_ref()
}

/// Whoever asks for it would take the session, or its log, for encrypted.
fn encrypts_sessions(configuration: Option<&ClusterConfiguration>) -> bool {
    sessions(configuration).is_some_and(|exec| {
        let log = exec.log_configuration.as_ref();
        exec.kms_key_id.as_deref().is_some_and(|key| !key.is_empty())
            || log.is_some_and(|log| {
                log.cloud_watch_encryption_enabled == Some(true) || log.s3_encryption_enabled == Some(true)
            })
    })
}

fn logs_sessions_to_s3(configuration: Option<&ClusterConfiguration>) -> bool {
    let log = sessions(configuration).and_then(|exec| exec.log_configuration.as_ref());
    log.is_some_and(|log| log.s3_bucket_name.as_deref().is_some_and(|name| !name.is_empty()))
}

fn is_classic(balancers: &[LoadBalancer]) -> bool {
    balancers.iter().any(|balancer| balancer.load_balancer_name.is_some())
}
