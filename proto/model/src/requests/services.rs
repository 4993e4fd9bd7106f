//! Services, their deployments and revisions.

use std::collections::BTreeSet;

use drydock_proto::ecs::{
    CreateServiceRequest, DeleteServiceRequest, DeploymentConfiguration, DescribeServiceDeploymentsRequest,
    DescribeServiceRevisionsRequest, DescribeServicesRequest, LaunchType, ListServiceDeploymentsRequest,
    ListServicesByNamespaceRequest, ListServicesRequest, SchedulingStrategy, UpdateServiceRequest,
};

use super::daemon::{self, check_daemon};
use super::deployment_configuration::{Deployed, check_given, check_whole};
use super::identifiers::{self, Kind};
use super::{check_client_token, check_launch_type, check_network, listed, page, required, task_sets, well_formed};
use crate::arn::{EcsArn, Resource, short_name};
use crate::error::Origin::{self, Aws, Gap};
use crate::error::{AwsError, ExceptionName};
use crate::field::At as _;
use crate::pagination::{Page, invalid_token};
use crate::{capacity, fargate, names, placement, refusals, tags};

/// Services that DescribeServices takes.
pub const DESCRIBE_MAX: usize = 10;
/// ARNs that DescribeServiceDeployments and DescribeServiceRevisions take.
pub const DESCRIBE_DEPLOYMENTS_MAX: usize = 20;
/// Page of ListServices where none is asked for.
pub const LIST_DEFAULT: usize = 10;
/// Page of ListServiceDeployments where none is asked for.
pub const LIST_DEPLOYMENTS_DEFAULT: usize = 20;
/// Characters of CreateService's clientToken.
pub const CLIENT_TOKEN_CHARS_MAX: usize = 36;
/// Tasks of a service (rule 2.7).
pub const DESIRED_COUNT_MAX: i32 = 5_000;
/// minimumHealthyPercent of a REPLICA service where none is given.
pub const MINIMUM_HEALTHY_PERCENT: i32 = 100;
/// maximumPercent of a REPLICA service where none is given.
pub const MAXIMUM_PERCENT: i32 = 200;

/// Unsets what is empty.
fn unset<T: Default + PartialEq>(given: &mut Option<T>) {
    if given.as_ref().is_some_and(|given| *given == T::default()) {
        *given = None;
    }
}

/// Takes out of a CreateService what is empty: to ECS that is as good as absent, and some clients send it for each member.
pub fn drop_empty(request: &mut CreateServiceRequest) {
    unset(&mut request.cluster);
    unset(&mut request.client_token);
    unset(&mut request.role);
    unset(&mut request.platform_version);
    unset(&mut request.network_configuration);
    unset(&mut request.deployment_controller);
    unset(&mut request.service_connect_configuration);
    unset(&mut request.monitoring);
    drop_empty_configuration(&mut request.deployment_configuration);
}

/// The same of an UpdateService. An empty list stays: it takes away what the service has.
pub fn drop_empty_update(request: &mut UpdateServiceRequest) {
    // The other lists show by themselves whether they were given.
    request.given_empty.retain(|list| list == "gatewayConnectors[]");
    unset(&mut request.cluster);
    unset(&mut request.platform_version);
    unset(&mut request.network_configuration);
    unset(&mut request.deployment_controller);
    unset(&mut request.service_connect_configuration);
    unset(&mut request.monitoring);
    drop_empty_configuration(&mut request.deployment_configuration);
}

fn drop_empty_configuration(given: &mut Option<DeploymentConfiguration>) {
    if let Some(given) = given.as_mut() {
        unset(&mut given.deployment_circuit_breaker);
        unset(&mut given.alarms);
        unset(&mut given.linear_configuration);
        unset(&mut given.canary_configuration);
        unset(&mut given.early_success_criteria);
    }
    unset(given);
}

/// The refusal of a REPLICA service without a count.
#[must_use]
pub fn no_desired_count() -> AwsError {
    AwsError::invalid_parameter(Aws, "DesiredCount is missing")
}

/// CreateService.
///
/// # Errors
/// `InvalidParameterException`, `PlatformUnknownException`, `UnsupportedFeatureException`.
pub fn create_service(request: &CreateServiceRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    check_name(request.service_name.as_deref().unwrap_or_default()).at("serviceName")?;
    let external = task_sets::is_external(request.deployment_controller.as_ref());
    check_launch_type(request.launch_type.is_some(), !request.capacity_provider_strategy.is_empty())?;
    let is_daemon = request.scheduling_strategy() == SchedulingStrategy::Daemon;
    if is_daemon {
        check_daemon(request)?;
    }
    if external {
        task_sets::create_external_service(request)?;
    }
    if task_sets::is_code_deploy(request.deployment_controller.as_ref()) {
        task_sets::create_code_deploy_service(request)?;
    }
    capacity::check_strategy(&request.capacity_provider_strategy).at("capacityProviderStrategy")?;
    if request.role.is_some() && request.load_balancers.is_empty() {
        let text = "IAM roles are only valid for services configured to use load balancers.";
        return Err(AwsError::invalid_parameter(Aws, text).at("role"));
    }
    super::check_is_selectable(request.launch_type())?;
    refusals::check(refusals::CREATE_SERVICE, request)?;
    check_monitoring(request.monitoring.as_ref()).at("monitoring")?;
    if !external {
        required("taskDefinition", &request.task_definition)?;
    }
    if request.desired_count.is_none() && !is_daemon && !external {
        return Err(no_desired_count());
    }
    check_counts(request.desired_count, request.health_check_grace_period_seconds)?;
    check_client_token(request.client_token.as_deref(), CLIENT_TOKEN_CHARS_MAX)?;
    check_network(request.network_configuration.as_ref())?;
    placement::check_constraints(&request.placement_constraints, 0)?;
    placement::check_strategies(&request.placement_strategy)?;
    tags::check(&request.tags)?;
    check_deployment(request.deployment_configuration.as_ref(), is_daemon)?;
    // Without a launch type it is the strategy's, or the cluster's: the state checks it then.
    fargate::check_platform_version(request.launch_type(), request.platform_version.as_deref()).at("platformVersion")
}

fn check_monitoring(given: Option<&drydock_proto::ecs::MonitoringConfiguration>) -> Result<(), AwsError> {
    let is_known = |name: &String| matches!(&**name, "CPUUtilization" | "MemoryUtilization");
    let mut all = given.into_iter().flat_map(|given| &given.metric_configurations);
    if all.all(|one| matches!(one.resolution_seconds(), 20 | 60) && one.metric_names.iter().all(is_known)) {
        return Ok(());
    }
    let text =
        "monitoring takes the metrics CPUUtilization and MemoryUtilization, at a resolution of 20 or 60 seconds.";
    Err(AwsError::invalid_parameter(Gap, text))
}

/// A service's name: ECS has a text of its own for one that is too long, or has other characters.
fn check_name(name: &str) -> Result<(), AwsError> {
    match names::check(ExceptionName::InvalidParameter, "serviceName", name) {
        Err(_) if !name.is_empty() => {
            let text = format!(r"ServiceName must match ^[a-zA-Z0-9\-_]{{1,255}}$, but was {name}");
            Err(AwsError::invalid_parameter(Aws, text))
        }
        checked => checked,
    }
}

/// UpdateService.
///
/// # Errors
/// `InvalidParameterException`, `PlatformUnknownException`, `UnsupportedFeatureException`.
pub fn update_service(request: &UpdateServiceRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    identifiers::check(Kind::Service, request.cluster.as_deref(), required("service", &request.service)?)?;
    capacity::check_strategy(request.capacity_provider_strategy.as_ref().map_or(&[][..], |list| &list.items))
        .at("capacityProviderStrategy")?;
    refusals::check(refusals::UPDATE_SERVICE, request)?;
    check_monitoring(request.monitoring.as_ref()).at("monitoring")?;
    check_counts(request.desired_count, request.health_check_grace_period_seconds)?;
    check_network(request.network_configuration.as_ref())?;
    placement::check_constraints(request.placement_constraints.as_ref().map_or(&[][..], |list| &list.items), 0)?;
    placement::check_strategies(request.placement_strategy.as_ref().map_or(&[][..], |list| &list.items))?;
    if request.task_definition.as_deref() == Some("") {
        required("taskDefinition", &request.task_definition)?;
    }
    // The other percentage may be the service's own: the state checks the pair by check_percents.
    check_bounds(request.deployment_configuration.as_ref())?;
    // The launch type is the service's own.
    fargate::check_platform_version(LaunchType::Unspecified, request.platform_version.as_deref()).at("platformVersion")
}

/// DeleteService.
///
/// # Errors
/// `InvalidParameterException`.
pub fn delete_service(request: &DeleteServiceRequest) -> Result<(), AwsError> {
    identifiers::check(Kind::Service, request.cluster.as_deref(), required("service", &request.service)?)
}

/// DescribeServices.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_services(request: &DescribeServicesRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    listed("Services", &request.services, 1, DESCRIBE_MAX)?;
    identifiers::check_all(Kind::Service, request.cluster.as_deref(), &request.services)?;
    let names: BTreeSet<&str> = request.services.iter().map(|text| short_name(text)).collect();
    if names.len() < request.services.len() {
        return Err(AwsError::invalid_parameter(Aws, "Malformed request with duplicate service names."));
    }
    Ok(())
}

/// ListServices.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_services(request: &ListServicesRequest) -> Result<Page, AwsError> {
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListServices", &filters, asked, LIST_DEFAULT)
}

/// ListServicesByNamespace.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_services_by_namespace(request: &ListServicesByNamespaceRequest) -> Result<Page, AwsError> {
    required("namespace", &request.namespace)?;
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListServicesByNamespace", &filters, asked, LIST_DEFAULT)
}

/// ListServiceDeployments.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_service_deployments(request: &ListServiceDeploymentsRequest) -> Result<Page, AwsError> {
    if request.service.as_deref().unwrap_or_default().is_empty() {
        return Err(AwsError::invalid_parameter(Aws, "The Service ARN provided is invalid."));
    }
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListServiceDeployments", &filters, asked, LIST_DEPLOYMENTS_DEFAULT).map_err(|error| {
        let of_token = invalid_token(request.next_token.as_deref().unwrap_or_default());
        if error == of_token { AwsError::invalid_parameter(Aws, "Invalid parameter: NextToken") } else { error }
    })
}

/// DescribeServiceDeployments.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_service_deployments(request: &DescribeServiceDeploymentsRequest) -> Result<(), AwsError> {
    let arns = &request.service_deployment_arns;
    listed("serviceDeploymentArns", arns, 1, DESCRIBE_DEPLOYMENTS_MAX)?;
    let is_one =
        |text: &String| text.parse().is_ok_and(|arn: EcsArn| matches!(arn.resource, Resource::ServiceDeployment(..)));
    if arns.iter().all(is_one) { Ok(()) } else { Err(super::service_deployments::invalid_arn()) }
}

/// DescribeServiceRevisions.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_service_revisions(request: &DescribeServiceRevisionsRequest) -> Result<(), AwsError> {
    let arns = &request.service_revision_arns;
    listed("serviceRevisionArns", arns, 1, DESCRIBE_DEPLOYMENTS_MAX)?;
    let is_one =
        |text: &String| text.parse().is_ok_and(|arn: EcsArn| matches!(arn.resource, Resource::ServiceRevision(..)));
    if arns.iter().all(is_one) {
        Ok(())
    } else {
        Err(AwsError::invalid_parameter(Aws, "The ServiceRevision ARN is invalid."))
    }
}

/// Checks the two percentages of a REPLICA service, as they take effect.
///
/// # Errors
/// `InvalidParameterException`: out of bounds, or both 100, with which nothing could ever be replaced.
pub fn check_percents(minimum_healthy: i32, maximum: i32) -> Result<(), AwsError> {
    let (field, text) = match (minimum_healthy, maximum) {
        (..0, _) => ("minimumHealthyPercent", "minimumHealthyPercent must be at least 0"),
        (101.., _) => ("minimumHealthyPercent", "minimumHealthyPercent must be at most 100"),
        (_, ..100) => ("maximumPercent", "maximumPercent must be at least 100"),
        (100, 100) => (
            "maximumPercent",
            "Both maximumPercent and minimumHealthyPercent cannot be 100 as this will block deployments.",
        ),
        _ => return Ok(()),
    };
    Err(AwsError::invalid_parameter(Aws, text).at(field).at("deploymentConfiguration"))
}

fn check_deployment(configuration: Option<&DeploymentConfiguration>, daemon: bool) -> Result<(), AwsError> {
    if let Some(given) = configuration {
        check_given(given).at("deploymentConfiguration")?;
        let minimum = if daemon { daemon::MINIMUM_HEALTHY_PERCENT } else { MINIMUM_HEALTHY_PERCENT };
        let minimum_healthy_percent = given.minimum_healthy_percent.or(Some(minimum));
        let whole = DeploymentConfiguration { minimum_healthy_percent, ..given.clone() };
        check_whole(&whole, Deployed { daemon, by_ecs: true }).at("deploymentConfiguration")?;
    }
    if daemon {
        // Their bounds are in check_daemon.
        return Ok(());
    }
    let minimum = configuration.and_then(|given| given.minimum_healthy_percent).unwrap_or(MINIMUM_HEALTHY_PERCENT);
    let maximum = configuration.and_then(|given| given.maximum_percent).unwrap_or(MAXIMUM_PERCENT);
    check_percents(minimum, maximum)
}

/// Each percentage by itself.
fn check_bounds(configuration: Option<&DeploymentConfiguration>) -> Result<(), AwsError> {
    let Some(given) = configuration else { return Ok(()) };
    check_given(given).at("deploymentConfiguration")?;
    check_percents(given.minimum_healthy_percent.unwrap_or(0), MAXIMUM_PERCENT)?;
    check_percents(0, given.maximum_percent.unwrap_or(MAXIMUM_PERCENT))?;
    match (given.minimum_healthy_percent, given.maximum_percent) {
        (Some(minimum), Some(maximum)) => check_percents(minimum, maximum),
        _ => Ok(()),
    }
}

fn check_counts(desired: Option<i32>, grace_seconds: Option<i32>) -> Result<(), AwsError> {
    // Each text tells the bound that was broken alone.
    if desired.is_some_and(|desired| desired < 0) {
        return Err(AwsError::invalid_parameter(Aws, "Task count can not be lesser than 0").at("desiredCount"));
    }
    if desired.is_some_and(|desired| desired > DESIRED_COUNT_MAX) {
        return Err(AwsError::invalid_parameter(
            Origin::Quota,
            format!("Task count can not be greater than {DESIRED_COUNT_MAX}"),
        )
        .at("desiredCount"));
    }
    if grace_seconds.is_some_and(|seconds| seconds < 0) {
        return Err(AwsError::invalid_parameter(Aws, "healthCheckGracePeriodSeconds must not be negative.")
            .at("healthCheckGracePeriodSeconds"));
    }
    Ok(())
}
