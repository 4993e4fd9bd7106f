//! RegisterTaskDefinition: what ECS refuses, with its exceptions and texts, and what it fills in (rules 2.1,
//! 2.2). Every member that is given is kept and given back.
//!
//! One file a noun below. Where ECS's own text isn't known, the text follows its style and names the container and the
//! member.

mod asked;
mod attributes;
mod compatibility;
mod containers;
mod defaults;
mod dependencies;
mod linux;
mod logging;
mod ports;
mod volumes;

pub use containers::has_health_check;
pub(crate) use containers::{check_environment_files, check_resource_requirements};
pub use defaults::{HEALTH_INTERVAL, HEALTH_RETRIES, HEALTH_TIMEOUT, RESTART_ATTEMPT_PERIOD};
pub use ports::effective_protocol;
use std::collections::BTreeSet;

use drydock_proto::ecs::{
    Compatibility, ContainerDefinition, NetworkMode, OsFamily, RegisterTaskDefinitionRequest, TaskDefinition,
};

use crate::error::Origin::{self, Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::field::{At as _, each};
use crate::rules::Rules;
use crate::{fargate, names, outside, placement, refusals, tags, task_size, wire};

/// Containers of a task definition.
pub const CONTAINERS_MAX: usize = 10;
/// Bytes of a task definition as JSON.
pub const BYTES_MAX: usize = 64 * 1024;
/// CPU units that a task on an EC2 instance may name.
pub const EC2_CPU: std::ops::RangeInclusive<u32> = 128..=196_608;
/// GiB of ephemeral storage that a task may name.
pub const EPHEMERAL_STORAGE_GIB: std::ops::RangeInclusive<i32> = 21..=200;

/// What agents begin with where they tell what a failed health check said.
pub const HEALTH_CHECK_SAID: &str = "health check";
/// The beginning of a container's reason that is only a warning, and no cause of a failure.
pub const WARNING: &str = "Warning: ";

/// Bytes that an empty list or map takes at least, with the name of its member.
const GIVEN_EMPTY_BYTES_MIN: usize = 6;

/// Where a remedy puts a field of the task definition itself.
const BESIDE_FAMILY: &str = "beside `family`";

/// What several checks ask of the request.
struct Facts<'a> {
    request: &'a RegisterTaskDefinitionRequest,
    rules: Rules,
    /// As it takes effect: bridge where none is given.
    network: NetworkMode,
    /// Whether the request asks to be checked for Fargate.
    fargate: bool,
    /// Whether it is for Windows.
    windows: bool,
    /// CPU units of the task.
    cpu: Option<u32>,
    /// MiB of the task.
    memory_mib: Option<u32>,
}

/// The task definition that a request registers, all but its ARN, revision, status, and who registered it when.
///
/// # Errors
/// `ClientException` where the definition breaks a rule, `InvalidParameterException` for tags, enum numbers and
/// placement constraints that ECS doesn't have.
pub fn validate_registration(request: &RegisterTaskDefinitionRequest) -> Result<TaskDefinition, AwsError> {
    check_given_empty(request)?;
    asked::check_fargate_size(request)?;
    let definition = validate_registration_by(Rules::Recorded, request).map_err(|refused| {
        // AWS has ended these, too.
        let ended = refused.name == ExceptionName::UnsupportedFeature && !request.inference_accelerators.is_empty();
        if ended {
            AwsError::client(Aws, "Unsupported field 'inferenceAccelerators'.").at("inferenceAccelerators")
        } else {
            refused
        }
    })?;
    asked::check(request)?;
    Ok(definition)
}

/// The same by the rules of the log entry that the request is in.
///
/// # Errors
/// As [`validate_registration`].
pub fn validate_registration_by(
    rules: Rules,
    request: &RegisterTaskDefinitionRequest,
) -> Result<TaskDefinition, AwsError> {
    let bytes = wire::json_len(request)?;
    if bytes > BYTES_MAX {
        return Err(AwsError::client(
            Aws,
            format!("Actual length: '{bytes}'. Max allowed length is '{BYTES_MAX}' bytes."),
        ));
    }
    names::check(ExceptionName::Client, "Family", request.family.as_deref().unwrap_or_default()).at("family")?;
    tags::check(&request.tags)?;
    placement::check_definition_constraints(&request.placement_constraints)?;
    refusals::check(refusals::REGISTER_TASK_DEFINITION, request)?;
    outside::check_role(request.task_role_arn.as_deref()).at("taskRoleArn")?;
    outside::check_role(request.execution_role_arn.as_deref()).at("executionRoleArn")?;
    containers::check_list(&request.container_definitions)?;
    let facts = Facts::of(rules, request)?;
    each_container(&request.container_definitions, |container| {
        containers::check(container, &facts)?;
        ports::check(container, facts.network, rules)?;
        linux::check(container, &facts)?;
        logging::check(container, rules)
    })?;
    ports::check_names(&request.container_definitions, facts.network)?;
    containers::check_sums(&facts)?;
    dependencies::check(&request.container_definitions, facts.network)?;
    volumes::check(request, rules)?;
    logging::check_firelens(&request.container_definitions)?;
    check_secrets_role(request)?;
    check_proxy(&facts)?;
    check_ephemeral_storage(request).at("ephemeralStorage")?;
    let compatibilities = compatibility::check(&facts)?;
    let requires_attributes = attributes::required(&facts);
    let mut definition = defaults::complete(&facts, compatibilities, requires_attributes);
    if rules >= Rules::Stricter {
        // ECS drops a variable without a value, and keeps a variable whose value is empty.
        let containers = definition.container_definitions.iter_mut();
        containers.for_each(|container| container.environment.retain(|variable| variable.value.is_some()));
    }
    Ok(definition)
}

/// Whether a container asks for more open files than Fargate gives (rule 2.2).
#[must_use]
pub fn has_too_many_files(definition: &TaskDefinition) -> bool {
    definition.container_definitions.iter().any(|container| container.ulimits.iter().any(linux::is_beyond_fargate))
}

impl<'a> Facts<'a> {
    fn of(rules: Rules, request: &'a RegisterTaskDefinitionRequest) -> Result<Self, AwsError> {
        let os = request.runtime_platform.map(|platform| platform.operating_system_family());
        let network = match request.network_mode() {
            NetworkMode::Unspecified => NetworkMode::Bridge,
            given => given,
        };
        let fargate = request.requires_compatibilities().any(|given| given == Compatibility::Fargate);
        let size = |what: &str, text: &Option<String>, parse: fn(&str) -> Option<u32>| match text {
            text if !rules.is_given(text.as_ref()) => Ok(None),
            None => Ok(None),
            Some(text) => match parse(text).filter(|size| *size > 0) {
                Some(size) => Ok(Some(size)),
                None => Err(task_size::invalid(what).at(what)),
            },
        };
        let cpu = size("cpu", &request.cpu, task_size::parse_cpu)?;
        if !fargate && cpu.is_some_and(|cpu| !EC2_CPU.contains(&cpu)) {
            return Err(task_size::invalid("cpu").at("cpu"));
        }
        let memory_mib = size("memory", &request.memory, task_size::parse_memory)?;
        let windows = fargate::is_windows(os.unwrap_or(OsFamily::Unspecified));
        Ok(Self { request, rules, network, fargate, windows, cpu, memory_mib })
    }
}

fn each_container<'a>(
    containers: &'a [ContainerDefinition],
    check: impl FnMut(&'a ContainerDefinition) -> Result<(), AwsError>,
) -> Result<(), AwsError> {
    each("containerDefinitions", containers, check)
}

/// The error of a container's setting.
fn setting(origin: Origin, container: &ContainerDefinition, what: impl std::fmt::Display) -> AwsError {
    let name = container.name.as_deref().unwrap_or_default();
    AwsError::client(origin, format!("Invalid setting for container '{name}'. {what}"))
}

/// Whoever reads a request from JSON notes what is empty as it is; a client of gRPC may say anything.
fn check_given_empty(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    if request.given_empty.is_empty() {
        return Ok(());
    }
    // Each stands for a name and an empty list: so many are in no definition that is short enough.
    if request.given_empty.len() > BYTES_MAX / GIVEN_EMPTY_BYTES_MIN {
        return Err(AwsError::client(Aws, format!("Max allowed length is '{BYTES_MAX}' bytes.")));
    }
    let again = serde_json::to_value(request).and_then(serde_json::from_value::<RegisterTaskDefinitionRequest>);
    let noted: BTreeSet<String> = again.map(|again| again.given_empty.into_iter().collect()).unwrap_or_default();
    match request.given_empty.iter().all(|note| noted.contains(note)) {
        true => Ok(()),
        false => Err(AwsError::invalid_parameter(Gap, "givenEmpty may name only empty lists and maps.")),
    }
}

/// Shows a task definition as ECS does: beside the capabilities that are added stand those that are dropped, and the reverse,
/// also where there are none.
pub fn complete_capabilities(definition: &mut TaskDefinition) {
    for (at, container) in definition.container_definitions.iter().enumerate() {
        let linux = container.linux_parameters.as_ref();
        let Some(capabilities) = linux.and_then(|linux| linux.capabilities.as_ref()) else { continue };
        let note = |name: &str| format!("containerDefinitions/{at}/linuxParameters/capabilities/{name}[]");
        let is_there = |list: &[String], note: &String| !list.is_empty() || definition.given_empty.contains(note);
        let (add, drop) = (note("add"), note("drop"));
        match (is_there(&capabilities.add, &add), is_there(&capabilities.drop, &drop)) {
            (true, false) => definition.given_empty.push(drop),
            (false, true) => definition.given_empty.push(add),
            _ => {}
        }
    }
}

/// Whether there is an execution role.
fn has_execution_role(request: &RegisterTaskDefinitionRequest) -> bool {
    request.execution_role_arn.as_deref().is_some_and(|role| !role.is_empty())
}

/// The refusal of a field that needs an execution role.
fn needs_role(field: &str, message: impl Into<String>) -> AwsError {
    AwsError::client(Aws, message).at(field).remedy("executionRoleArn: ecsTaskExecutionRole", BESIDE_FAMILY)
}

fn check_secrets_role(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let text = "When you are specifying container secrets, you must also specify a value for 'executionRoleArn'.";
    each_container(&request.container_definitions, |container| {
        (container.secrets.is_empty() || has_execution_role(request)).ok_or_else(|| needs_role("secrets", text))
    })
}

fn check_proxy(facts: &Facts<'_>) -> Result<(), AwsError> {
    let Some(proxy) = &facts.request.proxy_configuration else { return Ok(()) };
    let name = proxy.container_name.as_deref().unwrap_or_default();
    if !facts.request.container_definitions.iter().any(|container| container.name.as_deref() == Some(name)) {
        return Err(AwsError::client(Aws, format!("Proxy container [{name}] does not exist."))
            .at("proxyConfiguration/containerName"));
    }
    if facts.network != NetworkMode::Awsvpc {
        return Err(AwsError::client(Aws, "APPMESH proxy configuration is only supported in networkMode=awsvpc")
            .at("proxyConfiguration"));
    }
    Ok(())
}

fn check_ephemeral_storage(request: &RegisterTaskDefinitionRequest) -> Result<(), AwsError> {
    let Some(storage) = request.ephemeral_storage else { return Ok(()) };
    let compatibilities: Vec<Compatibility> = request.requires_compatibilities().collect();
    if !compatibilities.is_empty() && !compatibilities.contains(&Compatibility::Fargate) {
        return Err(AwsError::client(Aws, "Tasks using the EC2 launch type do not support EphemeralStorage."));
    }
    let (least, most) = (EPHEMERAL_STORAGE_GIB.start(), EPHEMERAL_STORAGE_GIB.end());
    match storage.size_in_gi_b.unwrap_or_default() {
        size if size < *least => {
            Err(AwsError::client(Aws, format!("EphemeralStorage size should be at least {least}")).at("sizeInGiB"))
        }
        size if size > *most => {
            Err(AwsError::client(Aws, format!("EphemeralStorage size should be at most {most}")).at("sizeInGiB"))
        }
        _ => Ok(()),
    }
}
