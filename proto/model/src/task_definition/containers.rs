//! The checks of each container by itself: name, image, size, health check, timeouts, environment, secrets, restarts.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use drydock_proto::ecs::{ContainerDefinition, NetworkMode, ResourceType};

use super::{CONTAINERS_MAX, Facts, each_container, setting};
use crate::error::Origin::{Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::field::{At as _, each};
use crate::names;
use crate::rules::Rules;

/// Seconds between two health checks.
const HEALTH_INTERVAL: RangeInclusive<i32> = 5..=300;
/// Seconds that a health check may take.
const HEALTH_TIMEOUT: RangeInclusive<i32> = 2..=60;
/// Failures until a container is UNHEALTHY.
const HEALTH_RETRIES: RangeInclusive<i32> = 1..=10;
/// Seconds in which failures don't count.
const HEALTH_START_PERIOD: RangeInclusive<i32> = 0..=300;
/// Seconds that a container must have run to be restarted.
const RESTART_ATTEMPT_PERIOD: RangeInclusive<i32> = 60..=1_800;
/// Exit codes after which it isn't restarted.
const IGNORED_EXIT_CODES_MAX: usize = 50;
/// Characters of an image, without its digest.
const IMAGE_CHARS_MAX: usize = 255;
/// Environment files of a container.
const ENVIRONMENT_FILES_MAX: usize = 10;

/// Checks names, images and essential containers over the whole list.
pub(super) fn check_list(containers: &[ContainerDefinition]) -> Result<(), AwsError> {
    if containers.is_empty() {
        return Err(AwsError::client(Aws, "Container list cannot be empty.").at("containerDefinitions"));
    }
    if containers.len() > CONTAINERS_MAX {
        return Err(AwsError::client(Aws, "Too many containers.").at("containerDefinitions"));
    }
    let mut seen = BTreeSet::new();
    each_container(containers, |container| {
        let name = container.name.as_deref().unwrap_or_default();
        names::check(ExceptionName::Client, "Container.name", name).at("name")?;
        check_image(container.image.as_deref().unwrap_or_default()).at("image")?;
        if !seen.insert(name) {
            return Err(AwsError::client(Aws, "Container names must be unique within a task definition.").at("name"));
        }
        Ok(())
    })?;
    if containers.iter().all(|container| container.essential == Some(false)) {
        return Err(AwsError::client(Aws, "Task definition doesn't have any essential container.")
            .at("containerDefinitions/0/essential"));
    }
    Ok(())
}

fn check_image(image: &str) -> Result<(), AwsError> {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    if image.is_empty() {
        return Err(AwsError::client(Aws, "Container.image should not be null or empty."));
    }
    if name.is_empty() {
        return Err(AwsError::client(Aws, "Container.image repository should not be null or empty."));
    }
    if name.len() > IMAGE_CHARS_MAX {
        return Err(AwsError::client(Aws, format!("Container.image longer than {IMAGE_CHARS_MAX}.")));
    }
    let is_digest = |digest: &str| {
        digest.strip_prefix("sha256:").is_some_and(|hex| hex.len() == 64 && hex.bytes().all(|b| b.is_ascii_hexdigit()))
    };
    let is_allowed = |letter: u8| letter.is_ascii_alphanumeric() || b"-_:./#".contains(&letter);
    if !name.bytes().all(is_allowed) || !digest.is_none_or(is_digest) {
        return Err(AwsError::client(Aws, "Container.image contains invalid characters."));
    }
    Ok(())
}

/// Checks one container.
pub(super) fn check(container: &ContainerDefinition, facts: &Facts<'_>) -> Result<(), AwsError> {
    check_size(container, facts)?;
    check_network(container, facts)?;
    check_health(container, facts.rules).at("healthCheck")?;
    check_restarts(container).at("restartPolicy")?;
    check_timeouts(container)?;
    check_environment(container)?;
    check_resource_requirements(container)
}

fn check_size(container: &ContainerDefinition, facts: &Facts<'_>) -> Result<(), AwsError> {
    if container.cpu.is_some_and(|cpu| cpu < 0) {
        let name = container.name.as_deref().unwrap_or_default();
        return Err(AwsError::client(Aws, format!("Invalid 'cpu' setting for container '{name}'.")).at("cpu"));
    }
    let sizes = [("memory", container.memory), ("memoryReservation", container.memory_reservation)];
    if let Some((field, _)) = sizes.iter().find(|(_, size)| size.is_some_and(|mib| mib < 1)) {
        return Err(setting(Aws, container, "'memory' and 'memoryReservation' must be at least 1 MiB.").at(field));
    }
    if container.memory.is_none() && container.memory_reservation.is_none() && facts.memory_mib.is_none() {
        return Err(setting(Aws, container, "At least one of 'memory' or 'memoryReservation' must be specified."));
    }
    if let (Some(hard), Some(soft)) = (container.memory, container.memory_reservation)
        && soft > hard
    {
        return Err(setting(Aws, container, "'memory' must be greater than or equal to 'memoryReservation'.")
            .at("memoryReservation"));
    }
    let limit = facts.memory_mib.and_then(|mib| i32::try_from(mib).ok());
    if let Some((field, _)) = sizes.iter().find(|(_, size)| limit.is_some() && *size > limit) {
        let name = container.name.as_deref().unwrap_or_default();
        return Err(AwsError::client(
            Aws,
            format!("The 'memory' setting for container '{name}' is greater than for the task."),
        )
        .at(field));
    }
    Ok(())
}

/// Checks that the containers together stay within the task's size.
pub(super) fn check_sums(facts: &Facts<'_>) -> Result<(), AwsError> {
    let sum = |of: fn(&ContainerDefinition) -> Option<i32>| {
        facts.request.container_definitions.iter().filter_map(of).map(i64::from).sum::<i64>()
    };
    if facts.cpu.is_some_and(|cpu| sum(|container| container.cpu) > i64::from(cpu)) {
        return Err(AwsError::client(
            Aws,
            "The sum of all container 'cpu' values cannot be greater than the value of the task 'cpu'.",
        )
        .at("cpu"));
    }
    // AWS adds up only the soft limits. Each hard limit may be as large as the task.
    let reserved = if facts.rules >= Rules::Wider {
        sum(|container| container.memory_reservation)
    } else {
        sum(|container| container.memory_reservation.or(container.memory))
    };
    if facts.memory_mib.is_some_and(|mib| reserved > i64::from(mib)) {
        let soft = facts.request.container_definitions.iter().any(|container| container.memory_reservation.is_some());
        let what = if soft { "memoryReservation" } else { "memory" };
        return Err(AwsError::client(
            Gap,
            format!("The sum of all container '{what}' values cannot be greater than the value of the task 'memory'."),
        )
        .at("memory"));
    }
    Ok(())
}

fn check_network(container: &ContainerDefinition, facts: &Facts<'_>) -> Result<(), AwsError> {
    if facts.network != NetworkMode::Awsvpc {
        return Ok(());
    }
    let unsupported = [
        (facts.rules.is_given(container.hostname.as_ref()), "hostname", "hostname is not supported on container"),
        (!container.dns_servers.is_empty(), "dnsServers", "DNS servers are not supported on container"),
        (
            !container.dns_search_domains.is_empty(),
            "dnsSearchDomains",
            "DNS search domains are not supported on container",
        ),
        (!container.extra_hosts.is_empty(), "extraHosts", "Extra hosts are not supported on container"),
    ];
    match unsupported.into_iter().find(|(given, ..)| *given) {
        Some((_, field, text)) => Err(AwsError::client(Aws, format!("{text} when networkMode=awsvpc.")).at(field)),
        None => Ok(()),
    }
}

/// Checks a number that may be absent.
fn within(
    container: &ContainerDefinition,
    what: &str,
    value: Option<i32>,
    range: &RangeInclusive<i32>,
) -> Result<(), AwsError> {
    match value {
        Some(value) if !range.contains(&value) => Err(setting(
            Aws,
            container,
            format_args!("'{what}' must be between {} and {}.", range.start(), range.end()),
        )
        .at(what)),
        _ => Ok(()),
    }
}

/// Whether a container has a health check that is run: its command begins with the way to run it. ECS registers others, too, and
/// Docker passes over them.
#[must_use]
pub fn has_health_check(container: &ContainerDefinition) -> bool {
    let is_run = |kind: &String| matches!(kind.as_str(), "CMD" | "CMD-SHELL");
    container.health_check.as_ref().is_some_and(|check| check.command.first().is_none_or(is_run))
}

fn check_health(container: &ContainerDefinition, rules: Rules) -> Result<(), AwsError> {
    let Some(health) = &container.health_check else { return Ok(()) };
    match health.command.len() {
        1.. if rules != Rules::First => {}
        2.. if has_health_check(container) => {}
        0 if rules != Rules::First => {
            return Err(setting(Aws, container, "'healthCheck.command' must be specified.").at("command"));
        }
        _ => {
            return Err(setting(
                Aws,
                container,
                "'healthCheck.command' must begin with CMD or CMD-SHELL, followed by the command.",
            )
            .at("command"));
        }
    }
    let name = container.name.as_deref().unwrap_or_default();
    for (what, value, range) in [
        ("interval", health.interval, HEALTH_INTERVAL),
        ("timeout", health.timeout, HEALTH_TIMEOUT),
        ("retries", health.retries, HEALTH_RETRIES),
        ("startPeriod", health.start_period, HEALTH_START_PERIOD),
    ] {
        let (bound, limit) = match value {
            Some(value) if value > *range.end() => ("less than or equal to the maximum", range.end()),
            Some(value) if value < *range.start() => ("greater than or equal to the minimum", range.start()),
            _ => continue,
        };
        return Err(AwsError::client(
            Aws,
            format!("Health check {what} must be {bound} allowed value {limit} for container '{name}'"),
        )
        .at(what));
    }
    Ok(())
}

fn check_restarts(container: &ContainerDefinition) -> Result<(), AwsError> {
    let Some(policy) = &container.restart_policy else { return Ok(()) };
    if policy.enabled.is_none() {
        return Err(setting(Aws, container, "'restartPolicy.enabled' must be specified."));
    }
    if policy.ignored_exit_codes.len() > IGNORED_EXIT_CODES_MAX {
        return Err(setting(
            Aws,
            container,
            format_args!("'restartPolicy.ignoredExitCodes' may have at most {IGNORED_EXIT_CODES_MAX} codes."),
        )
        .at("ignoredExitCodes"));
    }
    match policy.restart_attempt_period {
        Some(period) if !RESTART_ATTEMPT_PERIOD.contains(&period) => {
            let (name, range) = (container.name.as_deref().unwrap_or_default(), RESTART_ATTEMPT_PERIOD);
            Err(AwsError::client(
                Aws,
                format!(
                    "The 'restartAttemptPeriod' setting for container '{name}' must be between {} and {}.",
                    range.start(),
                    range.end()
                ),
            )
            .at("restartAttemptPeriod"))
        }
        _ => Ok(()),
    }
}

fn check_timeouts(container: &ContainerDefinition) -> Result<(), AwsError> {
    within(container, "startTimeout", container.start_timeout, &(0..=i32::MAX))?;
    within(container, "stopTimeout", container.stop_timeout, &(0..=i32::MAX))
}

fn check_environment(container: &ContainerDefinition) -> Result<(), AwsError> {
    let mut names: BTreeSet<&str> = BTreeSet::new();
    each("environment", &container.environment, |variable| {
        match variable.name.as_deref() {
            None | Some("") => {
                return Err(AwsError::client(Aws, "Environment variable name cannot be null or blank.").at("name"));
            }
            Some(name) => names.insert(name),
        };
        Ok(())
    })?;
    each("secrets", &container.secrets, |secret| {
        let (Some(name), Some(from)) = (secret.name.as_deref(), secret.value_from.as_deref()) else {
            return Err(setting(Aws, container, "A secret must have 'name' and 'valueFrom'."));
        };
        if name.is_empty() || from.is_empty() {
            return Err(setting(Aws, container, "A secret must have 'name' and 'valueFrom'."));
        }
        if !names.insert(name) {
            return Err(AwsError::client(
                Aws,
                format!(
                    "The secret name must be unique and not shared with any new or existing environment variables set on \
                     the container, such as '{name}'."
                ),
            ).at("name"));
        }
        Ok(())
    })?;
    check_environment_files(container)?;
    let credentials = container.repository_credentials.as_ref().map(|given| given.credentials_parameter.as_deref());
    if credentials.is_some_and(|parameter| parameter.is_none_or(str::is_empty)) {
        return Err(setting(Aws, container, "'repositoryCredentials.credentialsParameter' must be specified.")
            .at("repositoryCredentials/credentialsParameter"));
    }
    Ok(())
}

/// Checks the environment files of a container, or of its override.
pub(crate) fn check_environment_files(container: &ContainerDefinition) -> Result<(), AwsError> {
    if container.environment_files.len() > ENVIRONMENT_FILES_MAX {
        return Err(AwsError::client(
            Aws,
            "The maximum number of environment files was exceeded. Specify ten or less and try again.",
        )
        .at("environmentFiles"));
    }
    let files = &container.environment_files;
    each("environmentFiles", files, |file| {
        file.value().starts_with("arn:").ok_or_else(|| AwsError::client(Aws, "Invalid arn syntax.").at("value"))
    })?;
    let text = "An environment file must be the ARN of an S3 object that ends in .env.";
    each("environmentFiles", files, |file| {
        file.value().ends_with(".env").ok_or_else(|| setting(Aws, container, text).at("value"))
    })
}

/// Checks the GPUs of a container, or of its override.
pub(crate) fn check_resource_requirements(container: &ContainerDefinition) -> Result<(), AwsError> {
    let mut gpus = 0;
    each("resourceRequirements", &container.resource_requirements, |requirement| {
        // An InferenceAccelerator is refused before: see the refusals.
        gpus += usize::from(requirement.r#type() == ResourceType::Gpu);
        if requirement.value() == "ALL" {
            return Err(
                AwsError::unsupported("The GPU requirement ALL isn't supported. Give the number of GPUs.").at("value")
            );
        }
        let count = requirement.value.as_deref().and_then(|value| value.parse::<u16>().ok());
        if count.is_none_or(|count| count == 0) || requirement.r#type() == ResourceType::Unspecified {
            return Err(setting(
                Aws,
                container,
                "The value of a resource requirement of type GPU must be a number above 0.",
            )
            .at("value"));
        }
        Ok(())
    })?;
    if gpus > 1 {
        return Err(
            setting(Aws, container, "There can be one resource requirement of type GPU.").at("resourceRequirements")
        );
    }
    Ok(())
}
