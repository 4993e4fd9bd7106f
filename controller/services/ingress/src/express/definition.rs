//! The task definitions of an Express service, and their log groups.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::ingress::{DEFAULT_CPU, DEFAULT_MEMORY, DEFAULT_PORT};
use drydock_kit::{Apply, AwsError, Outcome, Query};
use drydock_proto::ecs::{self, CpuArchitecture, ExpressCpuArchitecture, TransportProtocol};
use drydock_proto::logs;
use drydock_state::command::LogChange;
use drydock_state::query::Arns;
use drydock_state::{Command, Fail};

use crate::calls::{ManagedTags, fault};
use crate::proto::state::ExpressSettings;
use crate::require;

const MAIN: &str = "Main";
const GROUP_OPTION: &str = "awslogs-group";
const PREFIX_OPTION: &str = "awslogs-stream-prefix";
/// Task definitions that stay registered for a service. The next one deregisters the oldest.
const DEFINITIONS_MAX: usize = 100;

/// The service that a task definition is for.
pub(super) struct Owner<'a> {
    pub(super) cluster: &'a str,
    pub(super) service: &'a str,
    pub(super) tags: &'a [ecs::Tag],
}

/// The fields of a creation or an update that concern the task definition.
#[derive(Default, PartialEq)]
pub(super) struct TaskFields<'a> {
    definition_arn: Option<&'a str>,
    container: Option<&'a ecs::ExpressGatewayContainer>,
    execution_role: Option<&'a str>,
    task_role: Option<&'a str>,
    cpu: Option<&'a str>,
    memory: Option<&'a str>,
    architecture: Option<CpuArchitecture>,
}

macro_rules! task_fields_of {
    ($($request:ty),+) => {$(
        impl<'a> From<&'a $request> for TaskFields<'a> {
            fn from(request: &'a $request) -> Self {
                Self {
                    definition_arn: request.task_definition_arn.as_deref(),
                    container: request.primary_container.as_ref(),
                    execution_role: request.execution_role_arn.as_deref(),
                    task_role: request.task_role_arn.as_deref(),
                    cpu: request.cpu.as_deref(),
                    memory: request.memory.as_deref(),
                    architecture: match request.cpu_architecture() {
                        ExpressCpuArchitecture::Unspecified => None,
                        ExpressCpuArchitecture::X8664 => Some(CpuArchitecture::X8664),
                        ExpressCpuArchitecture::Arm64 => Some(CpuArchitecture::Arm64),
                    },
                }
            }
        }
    )+};
}

task_fields_of!(ecs::CreateExpressGatewayServiceRequest, ecs::UpdateExpressGatewayServiceRequest);

/// The container that gets the requests, and its port.
pub(crate) fn main_container(definition: &ecs::TaskDefinition) -> Result<(&ecs::ContainerDefinition, i32), AwsError> {
    if let Some(container) = definition.container_definitions.iter().find(|container| container.name() == MAIN)
        && let [mapping] = container.port_mappings.as_slice()
        && let Some(port) = mapping.container_port
        && mapping.protocol() != TransportProtocol::Udp
        && !mapping.name().is_empty()
    {
        return Ok((container, port));
    }
    Err(AwsError::invalid_parameter(
        Aws,
        "The task definition of an Express service needs a container named Main with exactly one port mapping, which must use TCP and \
         have a containerPort and a name.",
    ))
}

/// The main container as Express Mode shows it.
pub(super) fn primary_container(definition: &ecs::TaskDefinition) -> Option<ecs::ExpressGatewayContainer> {
    let (container, port) = main_container(definition).ok()?;
    let logs = container.log_configuration.as_ref().filter(|logs| logs.log_driver() == ecs::LogDriver::Awslogs);
    Some(ecs::ExpressGatewayContainer {
        image: container.image.clone(),
        container_port: Some(port),
        aws_logs_configuration: logs.map(|logs| ecs::ExpressGatewayServiceAwsLogsConfiguration {
            log_group: logs.options.get(GROUP_OPTION).cloned(),
            log_stream_prefix: logs.options.get(PREFIX_OPTION).cloned(),
        }),
        repository_credentials: container.repository_credentials.as_ref().map(|credentials| {
            ecs::ExpressGatewayRepositoryCredentials {
                credentials_parameter: credentials.credentials_parameter.clone(),
            }
        }),
        command: container.command.clone(),
        environment: container.environment.clone(),
        secrets: container.secrets.clone(),
    })
}

/// The ARN of the task definition that a request asks for, which is registered if need be. `None` if the request asks for none.
pub(super) fn resolve(
    apply: &mut Apply<'_>,
    owner: &Owner<'_>,
    settings: &mut ExpressSettings,
    current: Option<&ecs::TaskDefinition>,
    fields: &TaskFields<'_>,
) -> Result<Option<String>, Fail> {
    if *fields == (TaskFields { definition_arn: fields.definition_arn, ..Default::default() }) {
        return Ok(fields.definition_arn.map(str::to_owned));
    }
    require(
        fields.definition_arn.is_none(),
        Aws,
        "taskDefinitionArn cannot be combined with primaryContainer, executionRoleArn, taskRoleArn, cpu, memory or cpuArchitecture.",
    )?;
    let mut registration = match current {
        Some(definition) => copy_of(definition.clone()),
        None if fields.container.is_some() => first_registration(),
        None => return Ok(None),
    };
    registration.family = Some(format!("{:.255}", [owner.cluster, owner.service].join("-")));
    registration.tags = owner.tags.to_vec();
    for (field, value) in [
        (&mut registration.execution_role_arn, fields.execution_role),
        (&mut registration.task_role_arn, fields.task_role),
        (&mut registration.cpu, fields.cpu),
        (&mut registration.memory, fields.memory),
    ] {
        if let Some(value) = value {
            *field = (!value.is_empty()).then(|| value.to_owned());
        }
    }
    if let Some(architecture) = fields.architecture {
        registration.runtime_platform.get_or_insert_default().set_cpu_architecture(architecture);
    }
    if let Some(asked) = fields.container
        && let Some(container) =
            registration.container_definitions.iter_mut().find(|container| container.name() == MAIN)
    {
        set_container(container, asked)?;
        if asked.aws_logs_configuration.is_some() || container.log_configuration.is_none() {
            container.log_configuration =
                Some(prepare_logs(apply, owner, settings, asked.aws_logs_configuration.as_ref())?);
        }
    }

    let Outcome::Definition(row) = apply.run(&Command::RegisterTaskDefinition(Box::new(registration)))? else {
        return Err(fault("No task definition was registered.").into());
    };
    let arn = Arns::new(apply.scope, owner.cluster).definition(&row.key);
    settings.definition_arns.push(arn.clone());
    if settings.definition_arns.len() > DEFINITIONS_MAX {
        deregister(apply, &settings.definition_arns.remove(0))?;
    }
    Ok(Some(arn))
}

/// It names no architecture, so that its tasks also run on a machine with an ARM processor.
fn first_registration() -> ecs::RegisterTaskDefinitionRequest {
    let container = ecs::ContainerDefinition {
        name: Some(MAIN.to_owned()),
        essential: Some(true),
        port_mappings: vec![port_mapping(DEFAULT_PORT)],
        linux_parameters: Some(ecs::LinuxParameters { init_process_enabled: Some(true), ..Default::default() }),
        ..Default::default()
    };
    ecs::RegisterTaskDefinitionRequest {
        network_mode: Some(ecs::NetworkMode::Awsvpc.into()),
        requires_compatibilities: vec![ecs::Compatibility::Fargate.into()],
        runtime_platform: Some(ecs::RuntimePlatform {
            operating_system_family: Some(ecs::OsFamily::Linux.into()),
            cpu_architecture: None,
        }),
        cpu: Some(DEFAULT_CPU.to_owned()),
        memory: Some(DEFAULT_MEMORY.to_owned()),
        container_definitions: vec![container],
        ..Default::default()
    }
}

/// An update keeps what a user has added to the task definition, such as a sidecar.
fn copy_of(definition: ecs::TaskDefinition) -> ecs::RegisterTaskDefinitionRequest {
    ecs::RegisterTaskDefinitionRequest {
        task_role_arn: definition.task_role_arn,
        execution_role_arn: definition.execution_role_arn,
        network_mode: definition.network_mode,
        container_definitions: definition.container_definitions,
        volumes: definition.volumes,
        placement_constraints: definition.placement_constraints,
        requires_compatibilities: definition.requires_compatibilities,
        cpu: definition.cpu,
        memory: definition.memory,
        pid_mode: definition.pid_mode,
        ipc_mode: definition.ipc_mode,
        proxy_configuration: definition.proxy_configuration,
        ephemeral_storage: definition.ephemeral_storage,
        runtime_platform: definition.runtime_platform,
        enable_fault_injection: definition.enable_fault_injection,
        ..Default::default()
    }
}

fn port_mapping(port: i32) -> ecs::PortMapping {
    ecs::PortMapping {
        name: Some(format!("main-{port}-tcp")),
        container_port: Some(port),
        protocol: Some(TransportProtocol::Tcp.into()),
        ..Default::default()
    }
}

/// Terraform leaves a list out to empty it, so the lists are always replaced.
fn set_container(
    container: &mut ecs::ContainerDefinition,
    asked: &ecs::ExpressGatewayContainer,
) -> Result<(), AwsError> {
    require(!asked.image().is_empty(), Aws, "primaryContainer must have an image.")?;
    if let Some(port) = asked.container_port
        && container.port_mappings.iter().all(|mapping| mapping.container_port() != port)
    {
        require((1..=65_535).contains(&port), Aws, "containerPort must be between 1 and 65535.")?;
        container.port_mappings = vec![port_mapping(port)];
    }
    container.image.clone_from(&asked.image);
    container.command.clone_from(&asked.command);
    container.environment.clone_from(&asked.environment);
    container.secrets.clone_from(&asked.secrets);
    let secret =
        asked.repository_credentials.as_ref().and_then(|credentials| credentials.credentials_parameter.clone());
    container.repository_credentials =
        secret.map(|secret| ecs::RepositoryCredentials { credentials_parameter: Some(secret) });
    Ok(())
}

/// Creates the log group unless it exists, and returns the configuration that writes to it.
fn prepare_logs(
    apply: &mut Apply<'_>,
    owner: &Owner<'_>,
    settings: &ExpressSettings,
    asked: Option<&ecs::ExpressGatewayServiceAwsLogsConfiguration>,
) -> Result<ecs::LogConfiguration, Fail> {
    let group = asked.map_or(settings.log_group.as_str(), |logs| logs.log_group());
    let prefix = asked.map_or("ecs", |logs| logs.log_stream_prefix());
    require(
        !group.is_empty() && !prefix.is_empty(),
        Aws,
        "awsLogsConfiguration must have a logGroup and a logStreamPrefix.",
    )?;
    if apply.state.log_group(apply.scope, group).is_none() {
        let tags = ManagedTags::new(owner.tags).0;
        let request =
            logs::CreateLogGroupRequest { log_group_name: Some(group.to_owned()), tags, ..Default::default() };
        apply.run(&Command::Logs(LogChange::CreateGroup(request)))?;
    }
    let options = [
        (GROUP_OPTION, group),
        (PREFIX_OPTION, prefix),
        ("awslogs-region", apply.scope.region.as_str()),
        ("mode", "non-blocking"),
        ("max-buffer-size", "25m"),
    ];
    Ok(ecs::LogConfiguration {
        log_driver: Some(ecs::LogDriver::Awslogs.into()),
        options: options.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        secret_options: Vec::new(),
    })
}

/// A user may already have deleted the task definition.
fn deregister(apply: &mut Apply<'_>, arn: &str) -> Result<(), Fail> {
    let lookup = ecs::DescribeTaskDefinitionRequest { task_definition: Some(arn.to_owned()), ..Default::default() };
    if Query::new(apply.state, apply.scope).describe_task_definition(&lookup).is_ok() {
        let request = ecs::DeregisterTaskDefinitionRequest { task_definition: lookup.task_definition };
        apply.run(&Command::DeregisterTaskDefinition(request))?;
    }
    Ok(())
}

/// A log group that a user has named stays, because other services may write to it.
pub(crate) fn delete_all(apply: &mut Apply<'_>, settings: &ExpressSettings) -> Result<(), Fail> {
    for arn in &settings.definition_arns {
        deregister(apply, arn)?;
    }
    if apply.state.log_group(apply.scope, &settings.log_group).is_some() {
        let request = logs::DeleteLogGroupRequest { log_group_name: Some(settings.log_group.clone()) };
        apply.run(&Command::Logs(LogChange::DeleteGroup(request)))?;
    }
    Ok(())
}
