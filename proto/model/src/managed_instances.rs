//! The rules of ECS Managed Instances: the settings of their capacity providers, and the names that mark their instances and daemons.

use drydock_proto::ecs::{
    AwsVpcConfiguration, CapacityOptionType, CreateManagedInstancesProviderConfiguration, InstanceLaunchTemplate,
    InstanceRequirementsRequest, ManagedInstancesProvider, ManagedInstancesStorageConfiguration, NetworkConfiguration,
    NetworkMode, UpdateManagedInstancesProviderConfiguration,
};

use crate::error::Origin::{self, Aws};
use crate::error::{AwsError, ExceptionName};
use crate::{names, outside};

/// The attribute of managed instances. Clients can't change it, because its prefix is that of built-in attributes.
pub const ATTRIBUTE: &str = "ecs.managed-instance";
/// The attribute's value until the instance's daemons run.
pub const REGISTERING: &str = "REGISTERING";
/// The attribute's value once the instance takes the tasks of applications.
pub const ADMITTED: &str = "ADMITTED";
/// The start of a daemon task's group, and of the family under which its definition is stored. Clients' families have no colon.
pub const DAEMON_PREFIX: &str = "daemon:";

const SCALE_IN_AFTER_MAX_S: i32 = 3_600;
const STORAGE_MIN_GIB: i32 = 10;
const TYPE_PATTERNS_MAX: usize = 400;
const TYPE_PATTERN_CHARS_MAX: usize = 30;
const ARN_CHARS_MAX: usize = 2_048;

/// Whether managed instances can run a task definition.
#[must_use]
pub fn supports(network_mode: NetworkMode, is_windows: bool) -> bool {
    matches!(network_mode, NetworkMode::Awsvpc | NetworkMode::Host) && !is_windows
}

/// The settings of a new provider.
///
/// # Errors
/// `InvalidParameterException`.
pub fn created(request: &CreateManagedInstancesProviderConfiguration) -> Result<ManagedInstancesProvider, AwsError> {
    let mut template = request.instance_launch_template.clone().ok_or_else(|| missing("instanceLaunchTemplate"))?;
    template.capacity_option_type.get_or_insert(CapacityOptionType::OnDemand.into());
    checked(ManagedInstancesProvider {
        infrastructure_role_arn: request.infrastructure_role_arn.clone(),
        instance_launch_template: Some(template),
        propagate_tags: request.propagate_tags,
        infrastructure_optimization: request.infrastructure_optimization,
        auto_repair_configuration: request.auto_repair_configuration,
    })
}

/// A provider's settings after an update, which keeps the settings that it doesn't name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn updated(
    provider: &ManagedInstancesProvider,
    request: &UpdateManagedInstancesProviderConfiguration,
) -> Result<ManagedInstancesProvider, AwsError> {
    let new = request.instance_launch_template.clone().ok_or_else(|| missing("instanceLaunchTemplate"))?;
    let old = provider.instance_launch_template.clone().ok_or_else(|| missing("instanceLaunchTemplate"))?;
    let template = InstanceLaunchTemplate {
        ec2_instance_profile_arn: new.ec2_instance_profile_arn.or(old.ec2_instance_profile_arn),
        network_configuration: new.network_configuration.or(old.network_configuration),
        storage_configuration: new.storage_configuration.or(old.storage_configuration),
        local_storage_configuration: new.local_storage_configuration.or(old.local_storage_configuration),
        monitoring: new.monitoring.or(old.monitoring),
        instance_metadata_tags_propagation: new
            .instance_metadata_tags_propagation
            .or(old.instance_metadata_tags_propagation),
        instance_requirements: new.instance_requirements.or(old.instance_requirements),
        capacity_reservations: new.capacity_reservations.or(old.capacity_reservations),
        ..old
    };
    checked(ManagedInstancesProvider {
        infrastructure_role_arn: request.infrastructure_role_arn.clone(),
        instance_launch_template: Some(template),
        propagate_tags: request.propagate_tags.or(provider.propagate_tags),
        infrastructure_optimization: request.infrastructure_optimization.or(provider.infrastructure_optimization),
        auto_repair_configuration: request.auto_repair_configuration.or(provider.auto_repair_configuration),
    })
}

/// The subnets and security groups of a provider's instances, in the form that tasks have.
#[must_use]
pub fn network(provider: &ManagedInstancesProvider) -> Option<NetworkConfiguration> {
    let network = provider.instance_launch_template.as_ref()?.network_configuration.clone()?;
    let vpc = AwsVpcConfiguration {
        subnets: network.subnets,
        security_groups: network.security_groups,
        assign_public_ip: None,
    };
    Some(NetworkConfiguration { awsvpc_configuration: Some(vpc) })
}

fn checked(provider: ManagedInstancesProvider) -> Result<ManagedInstancesProvider, AwsError> {
    let role =
        names::required(ExceptionName::InvalidParameter, "infrastructureRoleArn", &provider.infrastructure_role_arn)?;
    require(outside::check_role(Some(role)).is_ok(), Aws, "infrastructureRoleArn must be the ARN of an IAM role.")?;
    let delay_s = provider.infrastructure_optimization.and_then(|optimization| optimization.scale_in_after);
    require(
        delay_s.is_none_or(|seconds| (-1..=SCALE_IN_AFTER_MAX_S).contains(&seconds)),
        Aws,
        &format!("scaleInAfter must be -1, or between 0 and {SCALE_IN_AFTER_MAX_S}."),
    )?;
    provider.instance_launch_template.iter().try_for_each(check_template)?;
    let network = network(&provider).ok_or_else(|| missing("networkConfiguration"))?;
    crate::requests::check_network(Some(&network))?;
    Ok(provider)
}

fn check_template(template: &InstanceLaunchTemplate) -> Result<(), AwsError> {
    let profile =
        names::required(ExceptionName::InvalidParameter, "ec2InstanceProfileArn", &template.ec2_instance_profile_arn)?;
    names::at_most("ec2InstanceProfileArn", ARN_CHARS_MAX, Some(profile))?;
    let is_profile = profile.starts_with("arn:") && profile.contains(":instance-profile/");
    require(is_profile, Aws, "ec2InstanceProfileArn must be the ARN of an instance profile.")?;
    let uses_local_storage = template.local_storage_configuration.is_some_and(|storage| storage.use_local_storage());
    require(
        !(uses_local_storage && template.nitro_enclaves_enabled()),
        Aws,
        "nitroEnclavesEnabled can't be combined with useLocalStorage.",
    )?;
    template.storage_configuration.iter().try_for_each(check_storage)?;
    template.instance_requirements.iter().try_for_each(check_requirements)
}

fn check_storage(storage: &ManagedInstancesStorageConfiguration) -> Result<(), AwsError> {
    let minimums = [
        ("storageSizeGiB", storage.storage_size_gi_b, STORAGE_MIN_GIB),
        ("iops", storage.iops, 1),
        ("throughputMiBps", storage.throughput_mi_bps, 1),
    ];
    for (field, value, minimum) in minimums {
        require(value.is_none_or(|value| value >= minimum), Aws, &format!("{field} must be at least {minimum}."))?;
    }
    Ok(())
}

fn check_requirements(requirements: &InstanceRequirementsRequest) -> Result<(), AwsError> {
    requirements.v_cpu_count.and_then(|range| range.min).ok_or_else(|| missing("vCpuCount.min"))?;
    requirements.memory_mi_b.and_then(|range| range.min).ok_or_else(|| missing("memoryMiB.min"))?;
    check_range("vCpuCount", requirements.v_cpu_count.map(|range| [range.min, range.max]))?;
    check_range("memoryMiB", requirements.memory_mi_b.map(|range| [range.min, range.max]))?;
    check_range("memoryGiBPerVCpu", requirements.memory_gi_b_per_v_cpu.map(|range| [range.min, range.max]))?;
    check_range("networkInterfaceCount", requirements.network_interface_count.map(|range| [range.min, range.max]))?;
    check_range("totalLocalStorageGB", requirements.total_local_storage_gb.map(|range| [range.min, range.max]))?;
    check_range(
        "baselineEbsBandwidthMbps",
        requirements.baseline_ebs_bandwidth_mbps.map(|range| [range.min, range.max]),
    )?;
    check_range("acceleratorCount", requirements.accelerator_count.map(|range| [range.min, range.max]))?;
    check_range(
        "acceleratorTotalMemoryMiB",
        requirements.accelerator_total_memory_mi_b.map(|range| [range.min, range.max]),
    )?;
    check_range("networkBandwidthGbps", requirements.network_bandwidth_gbps.map(|range| [range.min, range.max]))?;
    check_patterns("allowedInstanceTypes", &requirements.allowed_instance_types)?;
    check_patterns("excludedInstanceTypes", &requirements.excluded_instance_types)?;
    // ECS passes the requirements on to EC2, which takes only one field of each of these pairs.
    require(
        requirements.allowed_instance_types.is_empty() || requirements.excluded_instance_types.is_empty(),
        Aws,
        "allowedInstanceTypes can't be combined with excludedInstanceTypes.",
    )?;
    require(
        requirements.spot_max_price_percentage_over_lowest_price.is_none()
            || requirements.max_spot_price_as_percentage_of_optimal_on_demand_price.is_none(),
        Aws,
        "spotMaxPricePercentageOverLowestPrice can't be combined with maxSpotPriceAsPercentageOfOptimalOnDemandPrice.",
    )
}

fn check_range<T: Copy + Default + PartialOrd>(field: &str, range: Option<[Option<T>; 2]>) -> Result<(), AwsError> {
    let Some([minimum, maximum]) = range else { return Ok(()) };
    let zero = T::default();
    let minimum = minimum.unwrap_or(zero);
    let is_ordered = minimum >= zero && maximum.is_none_or(|maximum| maximum >= minimum);
    require(is_ordered, Aws, &format!("The min of {field} must be between 0 and its max."))
}

fn check_patterns(field: &str, patterns: &[String]) -> Result<(), AwsError> {
    require(patterns.len() <= TYPE_PATTERNS_MAX, Aws, &format!("{field} can have at most {TYPE_PATTERNS_MAX} items."))?;
    let is_valid = |pattern: &String| {
        (1..=TYPE_PATTERN_CHARS_MAX).contains(&pattern.len())
            && pattern.chars().all(|letter| letter.is_ascii_alphanumeric() || ".*-".contains(letter))
    };
    require(
        patterns.iter().all(is_valid),
        Aws,
        &format!(
            "Each item of {field} must have 1 to {TYPE_PATTERN_CHARS_MAX} letters, digits, dots, hyphens or asterisks."
        ),
    )
}

fn require(holds: bool, origin: Origin, message: &str) -> Result<(), AwsError> {
    if holds { Ok(()) } else { Err(AwsError::invalid_parameter(origin, message)) }
}

fn missing(field: &str) -> AwsError {
    AwsError::invalid_parameter(Aws, format!("{field} must be specified."))
}
