//! Converts a daemon task definition to an ordinary task definition, so that both have the same rules and agents know only one kind.

use drydock_kit::Origin::Aws;
use drydock_kit::{Apply, AwsError};
use drydock_model::rules::Rules;
use drydock_model::task_definition::{validate_registration, validate_registration_by};
use drydock_model::wire;
use drydock_proto::ecs::{self, RegisterDaemonTaskDefinitionRequest as Request};

/// Runs the checks that only the leader makes for an ordinary definition.
pub(crate) fn screen(request: &mut Request) -> Result<(), AwsError> {
    validate_registration(&registration(request)?).map(drop)
}

/// Validates a request, and returns the definition that agents run.
pub(crate) fn runnable(apply: &Apply<'_>, request: &Request) -> Result<ecs::TaskDefinition, AwsError> {
    let registration = registration(request)?;
    let mut definition = validate_registration_by(Rules::Wider, &registration)?;
    apply.check_roles(&registration)?;
    for (container, original) in definition.container_definitions.iter_mut().zip(&request.container_definitions) {
        // Undoes the changes of `exempt`.
        container.memory = original.memory;
        if let Some((linux, original)) = container.linux_parameters.as_mut().zip(original.linux_parameters.as_ref()) {
            linux.capabilities.clone_from(&original.capabilities);
        }
    }
    Ok(definition)
}

fn registration(request: &Request) -> Result<ecs::RegisterTaskDefinitionRequest, AwsError> {
    wire::json_len(request)?;
    let mut containers: Vec<_> = request.container_definitions.iter().cloned().map(container).collect();
    containers.iter_mut().for_each(exempt);
    Ok(ecs::RegisterTaskDefinitionRequest {
        family: request.family.clone(),
        task_role_arn: request.task_role_arn.clone(),
        execution_role_arn: request.execution_role_arn.clone(),
        network_mode: Some(ecs::NetworkMode::Bridge.into()),
        container_definitions: containers,
        volumes: request.volumes.iter().map(volume).collect::<Result<_, _>>()?,
        cpu: request.cpu.clone(),
        memory: request.memory.clone(),
        tags: request.tags.clone(),
        pid_mode: (request.pid_mode() == ecs::DaemonPidMode::Shared).then_some(ecs::PidMode::Host.into()),
        ipc_mode: (request.ipc_mode() == ecs::DaemonIpcMode::Shared).then_some(ecs::IpcMode::Host.into()),
        ..Default::default()
    })
}

/// Hides from the ordinary rules what AWS's guide allows for daemons: two newer capabilities, and no memory setting at all.
fn exempt(container: &mut ecs::ContainerDefinition) {
    if container.memory_reservation.is_none() {
        container.memory.get_or_insert(1);
    }
    if let Some(capabilities) = container.linux_parameters.as_mut().and_then(|linux| linux.capabilities.as_mut()) {
        for names in [&mut capabilities.add, &mut capabilities.drop] {
            names.retain(|name| !matches!(name.as_str(), "BPF" | "PERFMON"));
        }
    }
}

/// A log driver volume stays empty, because Docker's folder of logs also has the logs and secrets of unrelated containers.
fn volume(volume: &ecs::DaemonVolume) -> Result<ecs::Volume, AwsError> {
    if let Some(configuration) = &volume.log_driver_volume_configuration {
        if volume.host.is_some() {
            return Err(AwsError::client(Aws, "A volume can't have both 'host' and 'logDriverVolumeConfiguration'."));
        }
        if configuration.driver() != ecs::LogDriver::JsonFile {
            return Err(AwsError::client(Aws, "The driver of 'logDriverVolumeConfiguration' must be 'json-file'."));
        }
    }
    Ok(ecs::Volume { name: volume.name.clone(), host: volume.host.clone(), ..Default::default() })
}

fn container(container: ecs::DaemonContainerDefinition) -> ecs::ContainerDefinition {
    ecs::ContainerDefinition {
        name: container.name,
        image: container.image,
        memory: container.memory,
        memory_reservation: container.memory_reservation,
        repository_credentials: container.repository_credentials,
        health_check: container.health_check,
        cpu: container.cpu,
        essential: container.essential,
        entry_point: container.entry_point,
        command: container.command,
        working_directory: container.working_directory,
        environment_files: container.environment_files,
        environment: container.environment,
        secrets: container.secrets,
        readonly_root_filesystem: container.readonly_root_filesystem,
        mount_points: container.mount_points,
        log_configuration: container.log_configuration,
        firelens_configuration: container.firelens_configuration,
        privileged: container.privileged,
        user: container.user,
        ulimits: container.ulimits,
        depends_on: container.depends_on,
        start_timeout: container.start_timeout,
        stop_timeout: container.stop_timeout,
        system_controls: container.system_controls,
        interactive: container.interactive,
        pseudo_terminal: container.pseudo_terminal,
        restart_policy: container.restart_policy,
        linux_parameters: container.linux_parameters.map(|linux| ecs::LinuxParameters {
            capabilities: linux.capabilities,
            devices: linux.devices,
            init_process_enabled: linux.init_process_enabled,
            tmpfs: linux.tmpfs,
            ..Default::default()
        }),
        ..Default::default()
    }
}
