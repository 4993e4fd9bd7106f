//! What can be said of a request without the state: caps, bounds, forms. One file a noun, one
//! function an operation, named as it is. RegisterTaskDefinition is in [`crate::task_definition`].
//!
//! Each refuses what [`crate::refusals`] lists for its operation, and enum numbers that ECS hasn't.

pub mod account_settings;
pub mod agent;
pub mod attributes;
pub mod capacity_providers;
pub mod clusters;
pub mod container_instances;
pub mod daemon;
pub mod deployment_configuration;
mod identifiers;
pub mod logs;
pub mod overrides;
pub mod parameters;
pub mod passwords;
pub mod protection;
pub mod registration;
pub mod secret_settings;
pub mod secrets;
pub mod service_deployments;
pub mod services;
pub mod tagging;
pub mod task_definitions;
pub mod task_sets;
pub mod tasks;

use drydock_proto::ecs::{AssignPublicIp, LaunchType, NetworkConfiguration};

use crate::error::Origin::{Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::field::At as _;
use crate::names;
use crate::pagination::Page;
use crate::wire;

/// Subnets of a network configuration.
pub const SUBNETS_MAX: usize = 16;
/// Security groups of a network configuration.
pub const SECURITY_GROUPS_MAX: usize = 5;
/// The largest page of every list.
pub const PAGE_MAX: usize = 100;

fn well_formed<R: serde::Serialize>(request: &R) -> Result<(), AwsError> {
    wire::json_len(request).map(|_| ())
}

/// The text of a member that ECS requires: `taskDefinition` is its Task Definition.
fn required<'a>(member: &str, text: &'a Option<String>) -> Result<&'a str, AwsError> {
    if let Some(text) = text.as_deref().filter(|text| !text.is_empty()) {
        return Ok(text);
    }
    if member.contains('.') {
        return names::required(ExceptionName::InvalidParameter, member, text);
    }
    let mut words = String::new();
    for (at, letter) in member.chars().enumerate() {
        match letter {
            first if at == 0 => words.push(first.to_ascii_uppercase()),
            next if next.is_ascii_uppercase() => words.extend([' ', next]),
            other => words.push(other),
        }
    }
    Err(AwsError::invalid_parameter(Aws, format!("{words} can not be blank.")).at(member))
}

/// Checks how many there are of what a request lists.
fn listed(what: &str, list: &[String], min: usize, max: usize) -> Result<(), AwsError> {
    if list.len() < min {
        // No full stop behind this one: so has ECS it.
        let stop = if what == "Services" { "" } else { "." };
        return Err(AwsError::invalid_parameter(Aws, format!("{what} cannot be empty{stop}")));
    }
    if list.len() > max {
        // ECS has other names for some when they are too many, and other words for two.
        let what = match what {
            "serviceDeploymentArns" | "serviceRevisionArns" => {
                let of = if what == "serviceDeploymentArns" { "Deployment" } else { "Revision" };
                return Err(AwsError::invalid_parameter(Aws, format!("Service {of} ARN count cannot exceed {max}")));
            }
            "Tasks" => "taskIds",
            "Container Instances" => "instanceIds",
            "Services" => "service names",
            "Clusters" => "clusters",
            other => other,
        };
        return Err(AwsError::invalid_parameter(Aws, format!("{what} can have at most {max} items.")));
    }
    if list.iter().any(String::is_empty) {
        return Err(AwsError::invalid_parameter(Aws, format!("{what} can not be blank.")));
    }
    Ok(())
}

/// The page of a list whose request is `filters`, without its token and maxResults.
fn page<R: serde::Serialize>(
    operation: &str,
    filters: &R,
    (token, max_results): (Option<String>, Option<i32>),
    default: usize,
) -> Result<Page, AwsError> {
    well_formed(filters)?;
    let list = serde_json::to_string(filters).map_err(|error| AwsError::invalid_parameter(Gap, error.to_string()))?;
    Page::new(format!("{operation} {list}"), token.as_deref(), max_results, default, PAGE_MAX)
}

/// A token of 1 to `max` visible ASCII characters.
pub fn check_client_token(token: Option<&str>, max: usize) -> Result<(), AwsError> {
    match token {
        Some(token) if !(1..=max).contains(&token.len()) || !token.bytes().all(|b| (33..=126).contains(&b)) => {
            Err(AwsError::invalid_parameter(
                Aws,
                format!("clientToken must have 1 to {max} ASCII characters from 33 to 126."),
            )
            .at("clientToken"))
        }
        _ => Ok(()),
    }
}

/// Checks a network configuration's form. Whether the task definition wants one is [`check_network_mode`]'s question.
pub(crate) fn check_network(network: Option<&NetworkConfiguration>) -> Result<(), AwsError> {
    let Some(network) = network else { return Ok(()) };
    let Some(vpc) = &network.awsvpc_configuration else {
        return Err(
            AwsError::invalid_parameter(Aws, "awsvpcConfiguration must be specified.").at("networkConfiguration")
        );
    };
    if vpc.subnets.is_empty() {
        return Err(AwsError::invalid_parameter(Aws, "subnets can not be empty.")
            .at("networkConfiguration/awsvpcConfiguration/subnets"));
    }
    listed("subnets", &vpc.subnets, 1, SUBNETS_MAX).at("networkConfiguration/awsvpcConfiguration/subnets")?;
    listed("securityGroups", &vpc.security_groups, 0, SECURITY_GROUPS_MAX)
        .at("networkConfiguration/awsvpcConfiguration/securityGroups")
}

/// A network configuration with ECS's default: a task has no public address unless one is asked for (rule 2.5).
#[must_use]
pub fn settled_network(given: Option<&NetworkConfiguration>) -> Option<NetworkConfiguration> {
    let mut network = given.cloned()?;
    if let Some(vpc) = network.awsvpc_configuration.as_mut()
        && vpc.assign_public_ip() == AssignPublicIp::Unspecified
    {
        vpc.set_assign_public_ip(AssignPublicIp::Disabled);
    }
    Some(network)
}

/// Checks what needs the task definition: its network mode against the network configuration, and its compatibilities
/// against the launch type (rule 2.2). `launch_type` is the one that takes effect.
///
/// # Errors
/// `InvalidParameterException` with ECS's texts.
pub fn check_network_mode(
    definition: &drydock_proto::ecs::TaskDefinition,
    network: Option<&NetworkConfiguration>,
    launch_type: LaunchType,
) -> Result<(), AwsError> {
    use drydock_proto::ecs::{Compatibility, NetworkMode};
    if launch_type == LaunchType::Fargate && !definition.compatibilities().any(|c| c == Compatibility::Fargate) {
        return Err(
            AwsError::invalid_parameter(Aws, "Task definition does not support launch_type FARGATE.").at("launchType")
        );
    }
    if launch_type == LaunchType::External && !definition.compatibilities().any(|c| c == Compatibility::External) {
        return Err(
            AwsError::invalid_parameter(Aws, "Task definition does not support launch_type EXTERNAL.").at("launchType")
        );
    }
    if launch_type == LaunchType::ManagedInstances {
        let system = definition.runtime_platform.map(|platform| platform.operating_system_family());
        if !crate::managed_instances::supports(
            definition.network_mode(),
            system.is_some_and(crate::fargate::is_windows),
        ) {
            return Err(AwsError::invalid_parameter(
                Aws,
                "Task definition does not support launch_type MANAGED_INSTANCES.",
            ));
        }
    }
    match (definition.network_mode() == NetworkMode::Awsvpc, network.is_some()) {
        (true, false) => Err(AwsError::invalid_parameter(
            Aws,
            "Network Configuration must be provided when networkMode 'awsvpc' is specified.",
        )),
        (false, true) => Err(AwsError::invalid_parameter(
            Aws,
            "Network Configuration is not valid for the given networkMode of this task definition.",
        )
        .at("networkConfiguration")),
        _ => Ok(()),
    }
}

/// Only a capacity provider leads to Managed Instances.
fn check_is_selectable(launch_type: LaunchType) -> Result<(), AwsError> {
    if launch_type == LaunchType::ManagedInstances {
        return Err(AwsError::invalid_parameter(
            Aws,
            "To use Managed Instances, specify a capacityProviderStrategy and omit the launchType.",
        )
        .at("launchType"));
    }
    Ok(())
}

/// A launch type and a strategy exclude each other.
fn check_launch_type(given: bool, strategy: bool) -> Result<(), AwsError> {
    if given && strategy {
        return Err(AwsError::invalid_parameter(
            Aws,
            "Specifying both a launch type and capacity provider strategy is not supported. Remove one and try again.",
        )
        .at("launchType"));
    }
    Ok(())
}
