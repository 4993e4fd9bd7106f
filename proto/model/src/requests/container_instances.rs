//! Container instances.

use drydock_proto::ecs::{
    ContainerInstanceStatus, DeregisterContainerInstanceRequest, DescribeContainerInstancesRequest,
    ListContainerInstancesRequest, UpdateContainerAgentRequest, UpdateContainerInstancesStateRequest,
};

use super::identifiers::{self, Kind};
use super::{listed, page, required, well_formed};
use crate::arn::short_name;
use crate::error::AwsError;
use crate::error::Origin::{self, Aws};
use crate::pagination::Page;
use crate::query::Expression;

/// Instances that DescribeContainerInstances takes.
pub const DESCRIBE_MAX: usize = 100;
/// Instances that UpdateContainerInstancesState takes.
pub const UPDATE_STATE_MAX: usize = 10;
/// Page of ListContainerInstances where none is asked for.
pub const LIST_DEFAULT: usize = 100;

/// The refusal of a container instance that isn't there, or no more: by its id, however it was named.
#[must_use]
pub fn not_found(text: &str) -> AwsError {
    AwsError::client(Origin::missing(&text), format!("Referenced container instance {} not found.", short_name(text)))
}

/// The same of DeregisterContainerInstance, which has another exception.
#[must_use]
pub fn none_to_deregister(text: &str) -> AwsError {
    AwsError::invalid_parameter(Origin::missing(text), not_found(text).message)
}

/// DeregisterContainerInstance.
///
/// # Errors
/// `InvalidParameterException`.
pub fn deregister_container_instance(request: &DeregisterContainerInstanceRequest) -> Result<(), AwsError> {
    let instance = required("containerInstance", &request.container_instance)?;
    identifiers::check(Kind::ContainerInstance, request.cluster.as_deref(), instance)
}

/// DescribeContainerInstances.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_container_instances(request: &DescribeContainerInstancesRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    listed("Container Instances", &request.container_instances, 1, DESCRIBE_MAX)?;
    identifiers::check_all(Kind::ContainerInstance, request.cluster.as_deref(), &request.container_instances)
}

/// ListContainerInstances: the page, and the filter where one is given.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_container_instances(
    request: &ListContainerInstancesRequest,
) -> Result<(Page, Option<Expression>), AwsError> {
    let filter = request.filter.as_deref().filter(|text| !text.is_empty());
    let filter = filter.map(Expression::parse).transpose()?;
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    Ok((page("ListContainerInstances", &filters, asked, LIST_DEFAULT)?, filter))
}

/// UpdateContainerInstancesState: to ACTIVE or to DRAINING.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_container_instances_state(request: &UpdateContainerInstancesStateRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    listed("Container Instances", &request.container_instances, 1, UPDATE_STATE_MAX)?;
    identifiers::check_all(Kind::ContainerInstance, request.cluster.as_deref(), &request.container_instances)?;
    match request.status() {
        ContainerInstanceStatus::Active | ContainerInstanceStatus::Draining => Ok(()),
        _ => Err(AwsError::invalid_parameter(Aws, "Container instances status should be one of [ACTIVE,DRAINING]")),
    }
}

/// UpdateContainerAgent.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_container_agent(request: &UpdateContainerAgentRequest) -> Result<(), AwsError> {
    let instance = required("containerInstance", &request.container_instance)?;
    let is_allowed = |letter: char| matches!(letter, 'a'..='f' | '0'..='9' | '-');
    if !instance.starts_with("arn:") && !instance.chars().all(is_allowed) {
        return Err(AwsError::invalid_parameter(Aws, "ContainerInstanceId must match ^[a-f0-9-]{1,36}$"));
    }
    identifiers::check(Kind::ContainerInstance, request.cluster.as_deref(), instance)
}
