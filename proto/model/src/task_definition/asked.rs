//! What ECS refuses today, and what the log may have from days when it was taken: asked of requests, before they are written.

use drydock_proto::ecs::{
    Compatibility, ContainerDefinition, CpuArchitecture, EfsTransitEncryption, NetworkMode, PortMapping,
    RegisterTaskDefinitionRequest, Secret, TransportProtocol,
};

use super::{compatibility, each_container, has_execution_role, needs_role, ports};
use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::field::{At as _, each};
use crate::{fargate, registry, task_size};

/// Characters of a parameter's name, as a secret names it.
const PARAMETER_CHARS_MAX: usize = 2_048;
/// Parts of an ARN, at least.
const ARN_PARTS: usize = 6;
/// The ports that a proxy must be told, each with what ECS calls it.
const PROXY_PORTS: [(&str, &str); 3] =
    [("ProxyIngressPort", "Ingress port"), ("ProxyEgressPort", "Egress port"), ("AppPorts", "App ports")];

/// Checks all of it.
///
/// # Errors
/// `ClientException`.
pub(super) fn check(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let containers = &request.container_definitions;
    match request.network_mode() {
        NetworkMode::Unspecified | NetworkMode::Bridge => ports::check_host_ports(containers)?,
        NetworkMode::Awsvpc => {
            each_container(containers, check_networking)?;
            check_shared_ports(containers)?;
        }
        _ => {}
    }
    check_registry_logins(request)?;
    each_container(containers, |container| {
        let of_log = container.log_configuration.as_ref().map_or(&[][..], |log| &log.secret_options);
        let check = |secret| check_value_from(secret).at("valueFrom");
        each("secrets", &container.secrets, check)?;
        each("logConfiguration/secretOptions", of_log, check)
    })?;
    check_proxy(request)?;
    check_volumes(request)?;
    check_architecture(request)
}

/// Checks a container of a task that has a network interface.
pub(super) fn check_networking(container: &ContainerDefinition) -> Result<(), AwsError> {
    if container.disable_networking == Some(true) {
        let text = "Disable Networking is not supported on container when networkMode=awsvpc.";
        return Err(AwsError::client(Aws, text).at("disableNetworking"));
    }
    Ok(())
}

/// The refusal of a port that two mappings of a task with one network interface have.
pub(super) fn taken_twice(mapping: &PortMapping, port: u16) -> AwsError {
    let protocol = if mapping.protocol() == TransportProtocol::Udp { "UDP" } else { "TCP" };
    AwsError::client(
        Aws,
        format!("{protocol} container port '{port}' is used multiple times in task when networkMode=awsvpc."),
    )
    .at("containerPort")
}

/// The containers of a task with one network interface have its ports together.
fn check_shared_ports(containers: &[ContainerDefinition]) -> Result<(), AwsError> {
    let mut taken: Vec<(bool, u16, u16)> = Vec::new();
    ports::each_mapping(containers, |mapping| {
        let udp = mapping.protocol() == TransportProtocol::Udp;
        let single = || mapping.container_port.and_then(|port| u16::try_from(port).ok()).map(|port| (port, port));
        let range = mapping.container_port_range.as_deref().and_then(ports::range_of);
        let Some((from, to)) = range.or_else(single) else { return Ok(()) };
        let twice = taken.iter().find(|(other, first, last)| *other == udp && from <= *last && *first <= to);
        if let Some((_, first, _)) = twice {
            return Err(taken_twice(mapping, from.max(*first)));
        }
        taken.push((udp, from, to));
        Ok(())
    })
}

/// Whether the logins of images can be had.
fn check_registry_logins(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let text =
        "Private repository authentication requires that the task definition specify a value for executionRoleArn.";
    each_container(&request.container_definitions, |container| {
        if container.repository_credentials.is_none() {
            return Ok(());
        }
        has_execution_role(request).ok_or_else(|| needs_role("repositoryCredentials", text))?;
        let text = "Private repository credentials are not a supported authentication method for ECR repositories.";
        (!registry::is_ecr(container.image())).ok_or_else(|| AwsError::client(Aws, text).at("repositoryCredentials"))
    })
}

/// Checks where a secret's value comes from: an ARN, or a parameter's name with its version, if any. Whose ARN it is doesn't matter:
/// definitions for a real account are run here, too.
fn check_value_from(secret: &Secret) -> Result<(), AwsError> {
    let from = secret.value_from.as_deref().unwrap_or_default();
    if from.starts_with("arn:") {
        let is_arn = from.split(':').count() >= ARN_PARTS;
        return if is_arn { Ok(()) } else { Err(AwsError::client(Aws, "Invalid arn syntax.")) };
    }
    let is_version = |text: &str| !text.is_empty() && text.bytes().all(|letter| letter.is_ascii_digit());
    let name = from.split_once(':').filter(|(_, version)| is_version(version)).map_or(from, |(name, _)| name);
    let is_allowed = |letter: u8| letter.is_ascii_alphanumeric() || b"_.-/".contains(&letter);
    if name.len() <= PARAMETER_CHARS_MAX && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(AwsError::client(
        Aws,
        format!(
            "The Systems Manager parameter name specified for secret {} is invalid. The parameter name can be up to \
             {PARAMETER_CHARS_MAX} characters and include the following letters and symbols: a-zA-Z0-9_.-",
            secret.name.as_deref().unwrap_or_default()
        ),
    ))
}

/// A task for Fargate must have a size: ECS says so before it looks at what its containers reserve of it.
///
/// # Errors
/// `ClientException`.
pub(super) fn check_fargate_size(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let in_awsvpc = request.network_mode() == NetworkMode::Awsvpc;
    if !in_awsvpc || !request.requires_compatibilities().any(|asked| asked == Compatibility::Fargate) {
        return Ok(());
    }
    match [("cpu", &request.cpu), ("memory", &request.memory)].into_iter().find(|(_, given)| given.is_none()) {
        Some((what, _)) => Err(compatibility::no_size(what)),
        None => Ok(()),
    }
}

fn check_proxy(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let Some(proxy) = &request.proxy_configuration else { return Ok(()) };
    let is_given = |name: &str| proxy.properties.iter().any(|property| property.name.as_deref() == Some(name));
    match PROXY_PORTS.iter().find(|(name, _)| !is_given(name)) {
        Some((_, what)) => Err(AwsError::client(Aws, format!("{what} not found")).at("proxyConfiguration/properties")),
        None => Ok(()),
    }
}

fn check_volumes(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let mounts = || request.container_definitions.iter().flat_map(|container| &container.mount_points);
    each("volumes", &request.volumes, |volume| {
        let efs = volume.efs_volume_configuration.as_ref();
        let has_port = efs.is_some_and(|efs| efs.transit_encryption_port.is_some_and(|port| port > 0));
        if has_port && efs.is_some_and(|efs| efs.transit_encryption() != EfsTransitEncryption::Enabled) {
            return Err(AwsError::client(Aws, "TransitEncryptionPort requires that TransitEncryption is enabled.")
                .at("efsVolumeConfiguration/transitEncryptionPort"));
        }
        let is_mounted = || mounts().any(|mount| mount.source_volume == volume.name);
        if volume.configured_at_launch == Some(true) && !is_mounted() {
            let name = volume.name.as_deref().unwrap_or_default();
            return Err(AwsError::client(Aws, format!("Volumes [{name}] are not referenced by any of the containers"))
                .at("configuredAtLaunch"));
        }
        Ok(())
    })
}

/// Fargate has Windows on no other processors than x86.
fn check_architecture(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let Some(platform) = request.runtime_platform else { return Ok(()) };
    let fargate = request.requires_compatibilities().any(|given| given == Compatibility::Fargate);
    let is_arm = platform.cpu_architecture() == CpuArchitecture::Arm64;
    if !fargate || !is_arm || !fargate::is_windows(platform.operating_system_family()) {
        return Ok(());
    }
    let size = |text: &Option<String>, parse: fn(&str) -> Option<u32>| text.as_deref().and_then(parse).unwrap_or(0);
    let cpu = size(&request.cpu, task_size::parse_cpu);
    Err(fargate::no_size(cpu, size(&request.memory, task_size::parse_memory)))
}
