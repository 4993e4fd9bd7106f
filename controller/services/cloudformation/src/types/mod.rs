//! The resource types of the services that the controller's core provides, and CloudFormation's own types.

pub(crate) mod cdk;
pub(crate) mod configuration;
pub(crate) mod custom;
pub(crate) mod daemons;
pub(crate) mod ecs;
pub(crate) mod express;
pub(crate) mod gateways;
pub(crate) mod logs;
pub(crate) mod own;

use drydock_kit::Registry;
use drydock_kit::resources::{Exceptions, ResourceType};
use serde_json::Value;

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "ClusterNotFoundException DaemonNotFoundException GatewayNotFoundException ParameterNotFound \
        ResourceNotFoundException ServiceNotFoundException TaskSetNotFoundException",
    in_use: "ClusterContainsCapacityProviderException ClusterContainsContainerInstancesException \
        ClusterContainsServicesException ClusterContainsTasksException ResourceInUseException",
    existing: "ResourceAlreadyExistsException",
};

pub(crate) const NESTED_STACK: &str = "AWS::CloudFormation::Stack";
/// The properties within which a resource's name is unique.
const SCOPES: [&str; 14] = [
    "ApplicationName",
    "AutoScalingGroupName",
    "Cluster",
    "ClusterArn",
    "EventBusName",
    "GroupName",
    "LogGroupName",
    "NamespaceId",
    "ResourceId",
    "RoleName",
    "ScalableDimension",
    "ScalingTargetId",
    "Scope",
    "VpcId",
];

pub(crate) fn find(registry: &Registry, name: &str) -> Option<&'static ResourceType> {
    registry
        .0
        .iter()
        .flat_map(|service| service.resource_types)
        .flat_map(|types| types.iter())
        .find(|kind| kind.name == name)
        .or_else(|| custom::TYPES.first().filter(|_| name.strip_prefix("Custom::").is_some_and(|own| !own.is_empty())))
}

/// Whether a replacement is in another place than the old resource, and can therefore have the same name.
pub(crate) fn has_moved(before: &Value, after: &Value) -> bool {
    SCOPES.iter().any(|property| before[property] != after[property])
}
