//! Which launch types can run a task definition, and what Fargate refuses (rule 2.2).

use std::ops::RangeInclusive;

use drydock_proto::ecs::{Compatibility, ContainerDefinition, LogDriver, NetworkMode, PidMode, Volume};
use drydock_proto::json::WireEnum as _;

use super::{BESIDE_FAMILY, Facts, each_container, has_execution_role};
use crate::doubts::Doubtful as _;
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::field::{At as _, each};
use crate::rules::Rules;
use crate::{fargate, managed_instances, registry};

/// Seconds that startTimeout and stopTimeout may name on Fargate.
const FARGATE_TIMEOUT: RangeInclusive<i32> = 2..=120;

/// What `compatibilities` shows.
///
/// # Errors
/// `ClientException` where the request asks for a launch type that can't run it.
pub(super) fn check(facts: &Facts<'_>) -> Result<Vec<Compatibility>, AwsError> {
    let fargate = check_fargate(facts);
    let external = check_external(facts);
    let mut out = Vec::new();
    if external.is_ok() {
        out.push(Compatibility::External);
    }
    out.push(Compatibility::Ec2);
    if fargate.is_ok() {
        out.push(Compatibility::Fargate);
    }
    for asked in facts.request.requires_compatibilities() {
        match asked {
            Compatibility::Fargate => fargate.clone()?,
            Compatibility::External => external.clone()?,
            Compatibility::ManagedInstances if !managed_instances::supports(facts.network, facts.windows) => {
                return Err(AwsError::client(
                    Aws,
                    "Managed Instances only support Linux, with network mode ‘awsvpc’ or ‘host’.",
                )
                .at("requiresCompatibilities"));
            }
            Compatibility::ManagedInstances if !out.contains(&asked) => out.push(asked),
            _ => {}
        }
    }
    Ok(out)
}

fn check_external(facts: &Facts<'_>) -> Result<(), AwsError> {
    let request = facts.request;
    let mut ports = request.container_definitions.iter().flat_map(|container| &container.port_mappings);
    // A definition that requires EXTERNAL gets it despite its named ports, with a hint.
    let has_named_ports = request.doubt().is_none() && ports.any(|port| facts.rules.is_given(port.name.as_ref()));
    let refused = |what: &str| AwsError::client(Aws, format!("The EXTERNAL launch type does not support {what}."));
    (facts.network != NetworkMode::Awsvpc).ok_or_else(|| refused("networkMode awsvpc").at("networkMode"))?;
    none_of(&[(request.proxy_configuration.is_some(), "proxyConfiguration")], refused)?;
    each("volumes", &request.volumes, |volume| {
        none_of(&[(volume.efs_volume_configuration.is_some(), "efsVolumeConfiguration")], refused)
    })?;
    (!has_named_ports).ok_or_else(|| refused("Service Connect").at("requiresCompatibilities"))
}

/// The refusal of a task for Fargate without a size.
pub(super) fn no_size(what: &str) -> AwsError {
    let setting = if what == "cpu" { "cpu: \"256\"" } else { "memory: \"512\"" };
    let text = format!("Fargate requires that '{what}' be defined at the task level.");
    AwsError::client(Aws, text).at("requiresCompatibilities").remedy(setting, BESIDE_FAMILY)
}

/// Refuses the first path that is given, by its last name.
fn none_of(found: &[(bool, &str)], refused: impl Fn(&str) -> AwsError) -> Result<(), AwsError> {
    match found.iter().find(|(given, _)| *given) {
        Some((_, path)) => Err(refused(path.rsplit('/').next().unwrap_or(path)).at(path)),
        None => Ok(()),
    }
}

fn check_fargate(facts: &Facts<'_>) -> Result<(), AwsError> {
    let request = facts.request;
    if request.network_mode() != NetworkMode::Awsvpc {
        let refusal = AwsError::client(Aws, "Fargate only supports network mode ‘awsvpc’.");
        return Err(match request.network_mode {
            Some(_) => refusal.at("networkMode"),
            None => refusal.at("requiresCompatibilities").remedy("networkMode: awsvpc", BESIDE_FAMILY),
        });
    }
    let size = |given: Option<u32>, what: &str| given.ok_or_else(|| no_size(what));
    let (cpu, memory_mib) = (size(facts.cpu, "cpu")?, size(facts.memory_mib, "memory")?);
    fargate::check_size(cpu, memory_mib, facts.windows)?;
    if request.pid_mode() == PidMode::Host {
        return Err(AwsError::client(
            Aws,
            "Tasks using the Fargate launch type do not support pidMode 'host'. The supported value for pidMode is \
             'task'.",
        )
        .at("pidMode"));
    }
    none_of(&[(request.ipc_mode.is_some(), "ipcMode")], not_supported)?;
    request.placement_constraints.is_empty().ok_or_else(|| not_supported("constraints").at("placementConstraints"))?;
    let refuse = |path, has: fn(&Volume) -> bool| {
        each("volumes", &request.volumes, |volume| none_of(&[(has(volume), path)], not_supported))
    };
    refuse("host/sourcePath", |volume| volume.host.as_ref().is_some_and(|host| host.source_path.is_some()))?;
    refuse("dockerVolumeConfiguration", |volume| volume.docker_volume_configuration.is_some())?;
    refuse("fsxWindowsFileServerVolumeConfiguration", |one| {
        one.fsx_windows_file_server_volume_configuration.is_some()
    })?;
    each_container(&request.container_definitions, |container| check_container(container, facts))
}

fn not_supported(what: &str) -> AwsError {
    AwsError::client(Aws, format!("Fargate compatible task definitions do not support {what}"))
}

fn check_container(container: &ContainerDefinition, facts: &Facts<'_>) -> Result<(), AwsError> {
    let linux = container.linux_parameters.as_ref();
    let adds = linux.and_then(|linux| linux.capabilities.as_ref()).map_or(&[][..], |capabilities| &capabilities.add);
    let is_ptrace = |name: &&String| name.strip_prefix("CAP_").unwrap_or(name) == "SYS_PTRACE";
    if !container.resource_requirements.is_empty() {
        return Err(AwsError::client(Aws, fargate::NO_GPUS).at("resourceRequirements"));
    }
    if container.privileged == Some(true) {
        return Err(AwsError::client(
            Aws,
            "Fargate requires that the ‘privileged’ setting be ‘false’ at the container level.",
        )
        .at("privileged"));
    }
    super::asked::check_networking(container)?;
    if let Some(added) = adds.iter().find(|name| !is_ptrace(name)) {
        return Err(
            AwsError::client(Gap, format!("{added} is not allowed on Fargate.")).at("linuxParameters/capabilities/add")
        );
    }
    let no_tmpfs = facts.windows || facts.rules == Rules::First;
    let unsupported = [
        (!container.dns_servers.is_empty(), "dnsServers"),
        (!container.dns_search_domains.is_empty(), "dnsSearchDomains"),
        (!container.docker_security_options.is_empty(), "dockerSecurityOptions"),
        (!container.extra_hosts.is_empty(), "extraHosts"),
        (!container.links.is_empty(), "links"),
        (linux.is_some_and(|linux| !linux.devices.is_empty()), "linuxParameters/devices"),
        (linux.is_some_and(|linux| linux.shared_memory_size.is_some()), "linuxParameters/sharedMemorySize"),
        (no_tmpfs && linux.is_some_and(|linux| !linux.tmpfs.is_empty()), "linuxParameters/tmpfs"),
        (linux.is_some_and(|linux| linux.max_swap.is_some()), "linuxParameters/maxSwap"),
        (linux.is_some_and(|linux| linux.swappiness.is_some()), "linuxParameters/swappiness"),
    ];
    none_of(&unsupported, not_supported)?;
    if container.stop_timeout.is_some_and(|timeout| timeout > *FARGATE_TIMEOUT.end()) {
        return Err(AwsError::client(
            Aws,
            "Tasks using the Fargate launch type must have a container stop timeout of less than 120 seconds.",
        )
        .at("stopTimeout"));
    }
    for (what, timeout) in [("startTimeout", container.start_timeout), ("stopTimeout", container.stop_timeout)] {
        if timeout.is_some_and(|timeout| !FARGATE_TIMEOUT.contains(&timeout)) {
            return Err(
                super::setting(Aws, container, format_args!("'{what}' must be between 2 and 120 on Fargate.")).at(what)
            );
        }
    }
    let firelens = container.firelens_configuration.as_ref();
    if firelens.is_some_and(|firelens| firelens.options.get("config-file-type").is_some_and(|of| of != "file")) {
        return Err(not_supported("the FireLens option config-file-type s3")
            .at("firelensConfiguration/options/config-file-type"));
    }
    check_log_driver(container, facts).at("logConfiguration")?;
    if is_ecr(facts.rules, container.image.as_deref().unwrap_or_default()) && !has_execution_role(facts.request) {
        return Err(needs_role("image", "ECR images"));
    }
    Ok(())
}

fn needs_role(field: &str, what: &str) -> AwsError {
    super::needs_role(field, format!("Fargate requires task definition to have execution role ARN to support {what}."))
}

fn check_log_driver(container: &ContainerDefinition, facts: &Facts<'_>) -> Result<(), AwsError> {
    let Some(log) = &container.log_configuration else { return Ok(()) };
    match log.log_driver() {
        LogDriver::Awslogs if !has_execution_role(facts.request) => Err(needs_role("logDriver", "log driver awslogs")),
        LogDriver::Awslogs if !log.options.contains_key("awslogs-stream-prefix") => Err(AwsError::client(
            Aws,
            "Fargate requires log configuration options to include awslogs-stream-prefix to support log driver awslogs.",
        ).at("options")),
        LogDriver::Awslogs | LogDriver::Splunk | LogDriver::Awsfirelens => Ok(()),
        other => {
            let name = LogDriver::spelling(other as i32).unwrap_or_default();
            Err(AwsError::client(
                Gap,
                format!("{name} is not a valid log driver. Must be one of [awslogs,splunk,awsfirelens]"),
            ).at("logDriver"))
        }
    }
}

/// Whether an image lives in ECR's private registry.
pub(super) fn is_ecr(rules: Rules, image: &str) -> bool {
    let registry = image.split('/').next().unwrap_or_default();
    match rules {
        Rules::First => registry.contains(".dkr.ecr.") && registry.contains(".amazonaws.com"),
        Rules::Accounts | Rules::Stricter | Rules::Wider | Rules::Recorded => registry::is_ecr(image),
    }
}
