//! Task sets, and what the deployment controllers EXTERNAL and CODE_DEPLOY change about a service (rule 2.3, Controllers):
//! what belongs to its task sets, the service's own requests may not name.

use drydock_proto::ecs::{
    AvailabilityZoneRebalancing, CreateServiceRequest, CreateTaskSetRequest, DeleteTaskSetRequest,
    DeploymentConfiguration, DeploymentController, DeploymentControllerType, DeploymentStrategy,
    DescribeTaskSetsRequest, Scale, UpdateServicePrimaryTaskSetRequest, UpdateServiceRequest, UpdateTaskSetRequest,
};

use super::{check_client_token, check_launch_type, check_network, required, well_formed};
use crate::arn::{EcsArn, Resource};
use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::field::At as _;
use crate::rules::Rules;
use crate::scale::Percent;
use crate::{fargate, refusals, tags};

/// Characters of CreateTaskSet's clientToken.
pub const CLIENT_TOKEN_CHARS_MAX: usize = 36;

/// Whether a service's tasks come from task sets, that a caller or CodeDeploy makes.
#[must_use]
pub fn has_task_sets(controller: Option<&DeploymentController>) -> bool {
    is_external(controller) || is_code_deploy(controller)
}

/// Whether a service's callers make its task sets.
#[must_use]
pub fn is_external(controller: Option<&DeploymentController>) -> bool {
    controller.is_some_and(|controller| controller.r#type() == DeploymentControllerType::External)
}

/// Whether CodeDeploy makes a service's task sets.
#[must_use]
pub fn is_code_deploy(controller: Option<&DeploymentController>) -> bool {
    controller.is_some_and(|controller| controller.r#type() == DeploymentControllerType::CodeDeploy)
}

/// CreateTaskSet.
///
/// # Errors
/// `InvalidParameterException`, `PlatformUnknownException`, `UnsupportedFeatureException`.
pub fn create_task_set(request: &CreateTaskSetRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("service", &request.service)?;
    check_launch_type(request.launch_type.is_some(), !request.capacity_provider_strategy.is_empty())?;
    super::check_is_selectable(request.launch_type())?;
    refusals::check(refusals::CREATE_TASK_SET, request)?;
    required("taskDefinition", &request.task_definition)?;
    check_network(request.network_configuration.as_ref())?;
    check_scale(request.scale.as_ref())?;
    check_client_token(request.client_token.as_deref(), CLIENT_TOKEN_CHARS_MAX)?;
    tags::check(&request.tags)?;
    fargate::check_platform_version(request.launch_type(), request.platform_version.as_deref()).at("platformVersion")
}

/// UpdateTaskSet.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_task_set(request: &UpdateTaskSetRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("service", &request.service)?;
    task_set_id(required("taskSet", &request.task_set)?)?;
    match request.scale.as_ref() {
        Some(scale) if scale.value.is_some() => check_scale(Some(scale)),
        _ => Err(AwsError::invalid_parameter(Aws, "Scale must be specified.")),
    }
}

/// DeleteTaskSet.
///
/// # Errors
/// `InvalidParameterException`.
pub fn delete_task_set(request: &DeleteTaskSetRequest) -> Result<(), AwsError> {
    required("service", &request.service)?;
    task_set_id(required("taskSet", &request.task_set)?).map(drop)
}

/// DescribeTaskSets: all of the service where none is named.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_task_sets(request: &DescribeTaskSetsRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("service", &request.service)?;
    request.task_sets.iter().try_for_each(|text| task_set_id(text).map(drop))
}

/// UpdateServicePrimaryTaskSet.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_service_primary_task_set(request: &UpdateServicePrimaryTaskSetRequest) -> Result<(), AwsError> {
    required("service", &request.service)?;
    task_set_id(required("primaryTaskSet", &request.primary_task_set)?).map(drop)
}

/// How a request names a task set: its number, and the ARN where it was one.
///
/// # Errors
/// `InvalidParameterException`: neither `ecs-svc/NUMBER` nor the ARN of a task set.
pub fn task_set_id(text: &str) -> Result<(u64, Option<EcsArn>), AwsError> {
    let invalid = || AwsError::invalid_parameter(Aws, "Task Set Identifier is invalid");
    if let Some(digits) = text.strip_prefix("ecs-svc/") {
        return digits.parse().map(|id| (id, None)).map_err(|_| invalid());
    }
    let arn: EcsArn = text.parse().map_err(|_| invalid())?;
    let Resource::TaskSet(_, _, digits) = &arn.resource else { return Err(invalid()) };
    let id = digits.parse().map_err(|_| invalid())?;
    Ok((id, Some(arn)))
}

fn check_scale(scale: Option<&Scale>) -> Result<(), AwsError> {
    Percent::of_request(scale).map(drop).at("scale")
}

/// CreateService with an EXTERNAL controller: what its task sets say must be blank here, and what only ECS's own
/// deployments have isn't taken.
///
/// # Errors
/// `InvalidParameterException`.
pub fn create_external_service(request: &CreateServiceRequest) -> Result<(), AwsError> {
    let of_task_sets = [
        ("TaskDefinition", request.task_definition.is_some()),
        ("LaunchType", request.launch_type.is_some()),
        ("CapacityProviderStrategy", !request.capacity_provider_strategy.is_empty()),
        ("PlatformVersion", request.platform_version.is_some()),
        ("NetworkConfiguration", request.network_configuration.is_some()),
        ("LoadBalancers", !request.load_balancers.is_empty()),
        ("ServiceRegistries", !request.service_registries.is_empty()),
    ];
    if let Some((member, _)) = of_task_sets.iter().find(|(_, given)| *given) {
        let is_list = matches!(*member, "LoadBalancers" | "ServiceRegistries" | "CapacityProviderStrategy");
        let must = if is_list { "empty or null" } else { "blank" };
        let field = member[..1].to_ascii_lowercase() + &member[1..];
        return Err(AwsError::invalid_parameter(Aws, format!("{member} must be {must}.")).at(field));
    }
    check_own_deployments(request, "EXTERNAL")
}

/// CreateService with a CODE_DEPLOY controller: traffic is shifted between two target groups, of which the service names the
/// first. What only ECS's own deployments have isn't taken.
///
/// # Errors
/// `InvalidParameterException`.
pub fn create_code_deploy_service(request: &CreateServiceRequest) -> Result<(), AwsError> {
    let text = match request.load_balancers.as_slice() {
        [one] if one.advanced_configuration.is_none() => return check_own_deployments(request, "CODE_DEPLOY"),
        [_] => {
            let text = "advancedConfiguration can't be used with the CODE_DEPLOY deployment controller.";
            return Err(AwsError::invalid_parameter(Gap, text).at("loadBalancers/0/advancedConfiguration"));
        }
        _ => "Services with a CODE_DEPLOY deployment controller must have exactly one load balancer.",
    };
    Err(AwsError::invalid_parameter(Aws, text).at("loadBalancers"))
}

/// Refuses what only ECS's own deployments have.
fn check_own_deployments(request: &CreateServiceRequest, controller: &str) -> Result<(), AwsError> {
    let has_service_connect = request.service_connect_configuration.as_ref().is_some_and(|connect| connect.enabled());
    let refusal = |origin, what: &str| {
        AwsError::invalid_parameter(
            origin,
            format!("{what} can't be used with the {controller} deployment controller."),
        )
        .at("deploymentController")
    };
    let of_deployments = request.deployment_configuration.as_ref().and_then(of_ecs_deployments);
    if let Some(what) = has_service_connect.then_some("Service Connect").or(of_deployments) {
        return Err(refusal(Aws, what));
    }
    // Task sets don't get these settings here, but nothing says that AWS refuses them.
    if !request.volume_configurations.is_empty() {
        return Err(refusal(Gap, "volumeConfigurations"));
    }
    if request.monitoring.as_ref().is_some_and(|given| !given.metric_configurations.is_empty()) {
        return Err(refusal(Gap, "monitoring"));
    }
    Ok(())
}

/// The member of a deployment configuration that has a meaning for ECS's own deployments alone.
fn of_ecs_deployments(given: &DeploymentConfiguration) -> Option<&'static str> {
    let breaker = given.deployment_circuit_breaker.as_ref().is_some_and(|breaker| breaker.enable == Some(true));
    let alarms = given.alarms.as_ref().is_some_and(|alarms| alarms.enable == Some(true));
    [
        ("deploymentCircuitBreaker", breaker),
        ("alarms", alarms),
        ("strategy", !matches!(given.strategy(), DeploymentStrategy::Unspecified | DeploymentStrategy::Rolling)),
        ("bakeTimeInMinutes", given.bake_time_in_minutes.is_some_and(|minutes| minutes > 0)),
        ("linearConfiguration", given.linear_configuration.is_some()),
        ("canaryConfiguration", given.canary_configuration.is_some()),
        ("lifecycleHooks", given.lifecycle_hooks.as_ref().is_some_and(|list| !list.items.is_empty())),
    ]
    .into_iter()
    .find_map(|(what, given)| given.then_some(what))
}

/// UpdateService of a service whose tasks come from task sets: only the desired count, the grace period, placement and the
/// tag options are the service's own (AWS's documentation of UpdateService); so is ECS Exec for the next task set, and
/// with CODE_DEPLOY the percentages of its deployment configuration.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_service_of_task_sets(
    request: &UpdateServiceRequest,
    controller: Option<&DeploymentController>,
    rules: Rules,
) -> Result<(), AwsError> {
    let by_code_deploy = is_code_deploy(controller);
    let (which, advice) = if by_code_deploy {
        ("a CODE_DEPLOY", "Use AWS CodeDeploy to trigger a new deployment.")
    } else {
        ("an EXTERNAL", "Use CreateTaskSet to create a new task set.")
    };
    let refused = |text: String| Err(AwsError::invalid_parameter(Aws, text));
    let of_task_sets = [
        ("task definition", request.task_definition.is_some()),
        ("network parameters", request.network_configuration.is_some()),
        ("platform version", request.platform_version.is_some()),
        ("capacity provider strategy", request.capacity_provider_strategy.is_some()),
        ("load balancers", request.load_balancers.is_some()),
        ("service registries", request.service_registries.is_some()),
    ];
    if let Some((what, _)) = of_task_sets.iter().find(|(_, given)| *given) {
        return refused(format!("Unable to update {what} on services with {which} deployment controller. {advice}"));
    }
    if request.force_new_deployment == Some(true) {
        return refused(format!(
            "Cannot force a new deployment on services with {which} deployment controller. {advice}"
        ));
    }
    // Deployment tools repeat settings that are off or empty, which earlier releases refused.
    let is_earlier = rules < Rules::Recorded;
    let rebalances = request.availability_zone_rebalancing() == AvailabilityZoneRebalancing::Enabled;
    let connect = request.service_connect_configuration.as_ref();
    let (volumes, lattice) = (request.volume_configurations.as_ref(), request.vpc_lattice_configurations.as_ref());
    let configuration = request.deployment_configuration.as_ref();
    let of_deployments = [
        ("deployment configuration", !by_code_deploy && configuration.is_some()),
        ("Availability Zone rebalancing", is_earlier && rebalances),
        ("the execute command option", is_earlier && !by_code_deploy && request.enable_execute_command.is_some()),
        ("Service Connect", connect.is_some_and(|connect| is_earlier || connect.enabled())),
        ("volume configurations", volumes.is_some_and(|list| is_earlier || !list.items.is_empty())),
        ("VPC Lattice configurations", lattice.is_some_and(|list| is_earlier || !list.items.is_empty())),
    ];
    let of_deployments = of_deployments.iter().find(|(_, given)| *given).map(|(what, _)| *what);
    match of_deployments.or(configuration.and_then(of_ecs_deployments)) {
        Some(what) => refused(format!("Unable to update {what} on services with {which} deployment controller.")),
        None => Ok(()),
    }
}
