//! Capacity providers: CreateCapacityProvider, UpdateCapacityProvider, DeleteCapacityProvider,
//! DescribeCapacityProviders, PutClusterCapacityProviders (rule 2.4).

use drydock_proto::ecs::{
    AutoScalingGroupProvider, AutoScalingGroupProviderUpdate, CapacityProviderStrategyItem,
    CreateCapacityProviderRequest, DeleteCapacityProviderRequest, DescribeCapacityProvidersRequest, ManagedDraining,
    ManagedScaling, ManagedScalingStatus, ManagedTerminationProtection, PutClusterCapacityProvidersRequest,
    UpdateCapacityProviderRequest,
};

use super::{listed, page, required, well_formed};
use crate::arn::short_name;
use crate::capacity::{self, PROVIDERS_MAX};
use crate::error::Origin::{self, Aws};
use crate::error::{AwsError, ExceptionName};
use crate::pagination::Page;
use crate::{managed_instances, names, tags};

/// Providers that DescribeCapacityProviders takes.
pub const DESCRIBE_MAX: usize = 100;
/// Page of DescribeCapacityProviders where none is asked for, and the largest.
pub const DESCRIBE_PAGE_MAX: i32 = 10;
/// `targetCapacity` where none is given, in percent.
pub const TARGET_CAPACITY: i32 = 100;
/// `minimumScalingStepSize` where none is given, in instances.
pub const STEP_MIN: i32 = 1;
/// `maximumScalingStepSize` where none is given, and the largest step, in instances.
pub const STEP_MAX: i32 = 10_000;
/// `instanceWarmupPeriod` where none is given, in seconds.
pub const WARMUP_SECONDS: i32 = 300;
/// The longest `instanceWarmupPeriod`, in seconds.
pub const WARMUP_SECONDS_MAX: i32 = 10_000;
/// Characters of an Auto Scaling group's name or ARN.
pub const GROUP_CHARS_MAX: usize = 1_600;
/// What a provider's name may not begin with, whatever the case.
const RESERVED: [&str; 3] = ["aws", "ecs", "fargate"];

/// CreateCapacityProvider. Returns the name.
///
/// # Errors
/// `InvalidParameterException`, `ClientException` for a reserved name.
pub fn create_capacity_provider(request: &CreateCapacityProviderRequest) -> Result<&str, AwsError> {
    well_formed(request)?;
    let name = required("name", &request.name)?;
    names::check(ExceptionName::InvalidParameter, "name", name)?;
    let lower = name.to_ascii_lowercase();
    if RESERVED.iter().any(|reserved| lower.starts_with(reserved)) {
        return Err(AwsError::client(
            Aws,
            "The specified capacity provider name is invalid. Up to 255 characters are allowed, including letters (upper and \
             lowercase), numbers, underscores, and hyphens. The name cannot be prefixed with \"aws\", \"ecs\", or \"fargate\". \
             Specify a valid name and try again.",
        ));
    }
    tags::check(&request.tags)?;
    if let Some(provider) = &request.managed_instances_provider {
        check_has_one_type(request.auto_scaling_group_provider.is_some())?;
        required("cluster", &request.cluster)?;
        return managed_instances::created(provider).map(|_| name);
    }
    let Some(provider) = &request.auto_scaling_group_provider else {
        return Err(AwsError::invalid_parameter(Aws, "autoScalingGroupProvider must be specified."));
    };
    let group = required("autoScalingGroupArn", &provider.auto_scaling_group_arn)?;
    names::at_most("autoScalingGroupArn", GROUP_CHARS_MAX, Some(group))?;
    check_scaling(provider.managed_scaling.as_ref())?;
    check_protection(&defaults(provider))?;
    Ok(name)
}

/// UpdateCapacityProvider. Returns the name.
///
/// # Errors
/// `InvalidParameterException`, `ClientException` for one of Fargate's.
pub fn update_capacity_provider(request: &UpdateCapacityProviderRequest) -> Result<&str, AwsError> {
    well_formed(request)?;
    let name = short_name(required("name", &request.name)?);
    if capacity::is_fargate(name) {
        return Err(reserved());
    }
    if request.managed_instances_provider.is_some() {
        return check_has_one_type(request.auto_scaling_group_provider.is_some()).map(|()| name);
    }
    let Some(provider) = &request.auto_scaling_group_provider else {
        return Err(AwsError::invalid_parameter(Aws, "autoScalingGroupProvider must be specified."));
    };
    check_scaling(provider.managed_scaling.as_ref())?;
    Ok(name)
}

fn check_has_one_type(has_group_too: bool) -> Result<(), AwsError> {
    if has_group_too {
        return Err(AwsError::invalid_parameter(
            Aws,
            "Specify either autoScalingGroupProvider or managedInstancesProvider, but not both.",
        ));
    }
    Ok(())
}

/// DeleteCapacityProvider. Returns the name.
///
/// # Errors
/// `InvalidParameterException`, `ClientException` for one of Fargate's.
pub fn delete_capacity_provider(request: &DeleteCapacityProviderRequest) -> Result<&str, AwsError> {
    well_formed(request)?;
    let name = short_name(required("capacityProvider", &request.capacity_provider)?);
    if capacity::is_fargate(name) {
        return Err(reserved());
    }
    Ok(name)
}

/// A capacity provider that isn't there, in the words of operations that use one.
#[must_use]
pub fn none_to_use(name: &str) -> AwsError {
    AwsError::invalid_parameter(
        Origin::missing(name),
        "The specified capacity provider was not found. Specify a valid capacity provider and try again.",
    )
}

/// The same in UpdateCapacityProvider's.
#[must_use]
pub fn none_to_update(name: &str) -> AwsError {
    AwsError::client(
        Origin::missing(name),
        "The specified capacity provider does not exist. Specify a valid name or ARN and try again.",
    )
}

/// The same in DeleteCapacityProvider's.
#[must_use]
pub fn none_to_delete(name: &str) -> AwsError {
    AwsError::client(Origin::missing(name), "Failed to get info for provided CapacityProvider")
}

/// Fargate's own are the same for everybody.
fn reserved() -> AwsError {
    AwsError::client(
        Aws,
        "The specified capacity provider is reserved and cannot be modified by this operation. Specify a valid name or ARN \
         and try again.",
    )
}

/// DescribeCapacityProviders.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_capacity_providers(request: &DescribeCapacityProvidersRequest) -> Result<Page, AwsError> {
    listed("capacityProviders", &request.capacity_providers, 0, DESCRIBE_MAX)?;
    if request.max_results.is_some_and(|most| most > DESCRIBE_PAGE_MAX) {
        return Err(AwsError::invalid_parameter(
            Aws,
            format!("Max results can not be greater than {DESCRIBE_PAGE_MAX}"),
        ));
    }
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take().or(Some(DESCRIBE_PAGE_MAX)));
    page("DescribeCapacityProviders", &filters, asked, 1)
}

/// PutClusterCapacityProviders.
///
/// # Errors
/// `InvalidParameterException`.
pub fn put_cluster_capacity_providers(request: &PutClusterCapacityProvidersRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("cluster", &request.cluster)?;
    check_cluster(&request.capacity_providers, &request.default_capacity_provider_strategy)
}

/// What a cluster may be given as capacity providers and default strategy. Whether they exist is the state's question.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_cluster(providers: &[String], strategy: &[CapacityProviderStrategyItem]) -> Result<(), AwsError> {
    listed("capacityProviders", providers, 0, PROVIDERS_MAX)?;
    capacity::check_default_strategy(strategy)
}

/// A provider with ECS's defaults filled in.
#[must_use]
pub fn defaults(given: &AutoScalingGroupProvider) -> AutoScalingGroupProvider {
    let mut provider = given.clone();
    let scaling = provider.managed_scaling.get_or_insert_default();
    if scaling.status.is_none() {
        scaling.set_status(ManagedScalingStatus::Disabled);
    }
    scaling.target_capacity.get_or_insert(TARGET_CAPACITY);
    scaling.minimum_scaling_step_size.get_or_insert(STEP_MIN);
    scaling.maximum_scaling_step_size.get_or_insert(STEP_MAX);
    scaling.instance_warmup_period.get_or_insert(WARMUP_SECONDS);
    if provider.managed_termination_protection.is_none() {
        provider.set_managed_termination_protection(ManagedTerminationProtection::Disabled);
    }
    if provider.managed_draining.is_none() {
        provider.set_managed_draining(ManagedDraining::Enabled);
    }
    provider
}

/// A provider with the members that an update gives; checked as a whole.
///
/// # Errors
/// `InvalidParameterException`.
pub fn updated(
    known: &AutoScalingGroupProvider,
    update: &AutoScalingGroupProviderUpdate,
) -> Result<AutoScalingGroupProvider, AwsError> {
    let mut provider = known.clone();
    if let Some(given) = &update.managed_scaling {
        let scaling = provider.managed_scaling.get_or_insert_default();
        let set = |into: &mut Option<i32>, given: Option<i32>| *into = given.or(*into);
        set(&mut scaling.status, given.status);
        set(&mut scaling.target_capacity, given.target_capacity);
        set(&mut scaling.minimum_scaling_step_size, given.minimum_scaling_step_size);
        set(&mut scaling.maximum_scaling_step_size, given.maximum_scaling_step_size);
        set(&mut scaling.instance_warmup_period, given.instance_warmup_period);
    }
    provider.managed_termination_protection =
        update.managed_termination_protection.or(provider.managed_termination_protection);
    provider.managed_draining = update.managed_draining.or(provider.managed_draining);
    check_scaling(provider.managed_scaling.as_ref())?;
    check_protection(&provider)?;
    Ok(provider)
}

/// Whether ECS scales a provider's group.
#[must_use]
pub fn is_scaled(provider: &AutoScalingGroupProvider) -> bool {
    provider.managed_scaling.as_ref().is_some_and(|scaling| scaling.status() == ManagedScalingStatus::Enabled)
}

fn check_scaling(scaling: Option<&ManagedScaling>) -> Result<(), AwsError> {
    let Some(scaling) = scaling else { return Ok(()) };
    let bounded = |what: &str, value: Option<i32>, from: i32, to: i32| match value {
        Some(value) if !(from..=to).contains(&value) => {
            Err(AwsError::client(Aws, format!("{what} must be between {from} and {to}.")))
        }
        _ => Ok(()),
    };
    if scaling.target_capacity.is_some_and(|percent| !(1..=100).contains(&percent)) {
        return Err(AwsError::client(
            Aws,
            "The managed scaling target capacity value is invalid. Specify an integer greater than 0 and less than or equal to \
             100 and try again.",
        ));
    }
    bounded("minimumScalingStepSize", scaling.minimum_scaling_step_size, 1, STEP_MAX)?;
    bounded("maximumScalingStepSize", scaling.maximum_scaling_step_size, 1, STEP_MAX)?;
    bounded("instanceWarmupPeriod", scaling.instance_warmup_period, 0, WARMUP_SECONDS_MAX)?;
    let least = scaling.minimum_scaling_step_size.unwrap_or(STEP_MIN);
    if least > scaling.maximum_scaling_step_size.unwrap_or(STEP_MAX) {
        return Err(AwsError::client(
            Aws,
            "The minimum or maximum scaling step size value is invalid. Specify a minimum scaling step size value that is less \
             than or equal to the maximum scaling step size value and try again.",
        ));
    }
    Ok(())
}

/// Protection from scale-in means nothing where nothing is scaled in.
fn check_protection(provider: &AutoScalingGroupProvider) -> Result<(), AwsError> {
    let protected = provider.managed_termination_protection() == ManagedTerminationProtection::Enabled;
    if protected && !is_scaled(provider) {
        return Err(AwsError::client(
            Aws,
            "The managed termination protection setting for the capacity provider is invalid. To enable managed \
             termination protection for a capacity provider, managed scaling must be enabled.",
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    // rule: 2.4/capacity-reserved-names
    #[test]
    fn names_of_fargate_and_of_aws_are_reserved() {
        let group = AutoScalingGroupProvider { auto_scaling_group_arn: Some("group".to_owned()), ..Default::default() };
        let create = |name: &str| {
            let (name, auto_scaling_group_provider) = (Some(name.to_owned()), Some(group.clone()));
            let request = CreateCapacityProviderRequest { name, auto_scaling_group_provider, ..Default::default() };
            create_capacity_provider(&request).map(str::to_owned).map_err(|error| error.to_string())
        };
        assert_eq!(create("mine"), Ok("mine".to_owned()));
        for name in ["FARGATE", "FARGATE_SPOT", "fargate-2", "aws-mine", "ECS"] {
            let refused = create(name).err().unwrap_or_default();
            assert!(
                refused.starts_with("ClientException: The specified capacity provider name is invalid."),
                "{refused}"
            );
        }
        for name in ["FARGATE", "FARGATE_SPOT"] {
            let capacity_provider = Some(name.to_owned());
            let delete = DeleteCapacityProviderRequest { capacity_provider, ..Default::default() };
            let auto_scaling_group_provider = Some(AutoScalingGroupProviderUpdate::default());
            let name = Some(name.to_owned());
            let update = UpdateCapacityProviderRequest { name, auto_scaling_group_provider, ..Default::default() };
            assert!(delete_capacity_provider(&delete).is_err_and(|error| error.message.contains("is reserved")));
            assert!(update_capacity_provider(&update).is_err_and(|error| error.message.contains("is reserved")));
        }
    }

    // rule: 2.7/capacity-providers
    #[test]
    fn a_cluster_has_at_most_20() {
        let put = |count: usize| {
            let capacity_providers = (0..count).map(|at| format!("p{at}")).collect();
            let cluster = Some("c".to_owned());
            put_cluster_capacity_providers(&PutClusterCapacityProvidersRequest {
                cluster,
                capacity_providers,
                ..Default::default()
            })
        };
        assert_eq!(put(20), Ok(()));
        assert!(put(21).is_err_and(|error| error.to_string().starts_with("InvalidParameterException: ")));
    }
}
