//! Creates a refused resource without the parts that are refused, so that one mistake doesn't hide the others.

use drydock_cloudformation::dry::Creation;
use drydock_cloudformation::placeholder;
use drydock_cloudformation::proto::state::PlannedResource;
use drydock_kit::resources::{Failure, ResourceType, text};
use serde_json::Value;

use super::fitting::invent_size;
use super::stack::StackRun;
use crate::respects::{OF_NO_MODEL, of_property};

pub(super) const TASK_DEFINITION: &str = "AWS::ECS::TaskDefinition";
/// Properties without which a resource is still worth examining. Leaving one out takes away needs, and never adds any. A property comes
/// after those that it requires.
const DISPENSABLE: &str = "CapacityProviderStrategy GatewayConnectors LoadBalancers Role HealthCheckGracePeriodSeconds ServiceRegistries ServiceConnectConfiguration \
    CapacityProviders DefaultCapacityProviderStrategy DeploymentConfiguration VolumeConfigurations \
    VpcLatticeConfigurations PlacementConstraints PlacementStrategies Configuration ClusterSettings ServiceConnectDefaults \
    EnableFaultInjection ProxyConfiguration InferenceAccelerators IpAddressType MutualAuthentication SslPolicy Transforms \
    HealthCheckPath Matcher PermissionsBoundary KmsKeyId LogGroupClass DBParameterGroupName DBClusterParameterGroupName \
    AlarmActions OKActions InsufficientDataActions Tags";
const SIZE: &str = "Cpu Memory MemoryReservation";
const HOST_PORT: &str = "HostPort";
/// The mistake is this property's absence, so a definition without this part has an unknown role.
const EXECUTION_ROLE: &str = "ExecutionRoleArn";
/// The dispensable settings of containers. The names in one entry require each other, and no entry requires another one.
const OF_CONTAINERS: [&str; 11] = [
    SIZE,
    HOST_PORT,
    "LogConfiguration FirelensConfiguration",
    "HealthCheck DependsOn StartTimeout StopTimeout",
    "Environment EnvironmentFiles",
    "Secrets RepositoryCredentials",
    "MountPoints VolumesFrom",
    "LinuxParameters Privileged DockerSecurityOptions",
    "Ulimits SystemControls",
    "Links Hostname ExtraHosts DnsServers DnsSearchDomains DisableNetworking",
    EXECUTION_ROLE,
];

/// Properties that are left out together.
#[derive(Debug, Clone, Copy)]
pub(super) enum Part {
    Property(&'static str),
    /// An entry of [`OF_CONTAINERS`], in all containers.
    Settings(&'static str),
}

impl Part {
    /// The paths of its properties.
    pub(super) fn paths(self) -> Vec<[&'static str; 2]> {
        let parent = |name| if name == HOST_PORT { "PortMappings" } else { "" };
        let (Self::Property(names) | Self::Settings(names)) = self;
        names.split(' ').map(|name| [parent(name), name]).collect()
    }

    /// Whether its validity depends on no other property that the models ignore, such as a variable or the desired count.
    pub(super) fn stands_alone(self) -> bool {
        matches!(self, Self::Settings(_) | Self::Property("LoadBalancers"))
    }

    /// Whether the property at a path can decide if this part is refused.
    pub(super) fn may_depend_on(self, type_name: &str, path: &[String]) -> bool {
        let is_own = self.paths().iter().any(|[_, own]| path.iter().any(|name| name == own));
        is_own || !self.stands_alone() || of_property(type_name, path).iter().any(|one| !OF_NO_MODEL.contains(one))
    }

    fn remove(self, properties: &mut Value) {
        let remove = |value: &mut Value, names: &str| {
            if let Some(fields) = value.as_object_mut() {
                fields.retain(|name, _| !names.split(' ').any(|listed| listed == name));
            }
        };
        match self {
            Self::Property(name) => {
                // Without its strategy, the service would move to EC2.
                if text(&properties[name][0]["CapacityProvider"]).starts_with("FARGATE") {
                    properties["LaunchType"] = "FARGATE".into();
                }
                remove(properties, name);
            }
            // In the other modes, a container would get a random port, which the security groups may not admit.
            Self::Settings(HOST_PORT) if !matches!(properties["NetworkMode"].as_str(), Some("awsvpc" | "host")) => {}
            Self::Settings(EXECUTION_ROLE) => {
                if properties[EXECUTION_ROLE].is_null() {
                    properties[EXECUTION_ROLE] = placeholder::of(EXECUTION_ROLE).into();
                }
            }
            Self::Settings(names) => {
                for container in items_mut(properties, "ContainerDefinitions") {
                    remove(container, names);
                    items_mut(container, "PortMappings").for_each(|mapping| remove(mapping, names));
                }
                if names == SIZE {
                    invent_size(properties);
                }
            }
        }
    }
}

pub(super) fn items_mut<'a>(value: &'a mut Value, name: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    value.get_mut(name).and_then(Value::as_array_mut).into_iter().flatten()
}

fn without(properties: &Value, parts: impl IntoIterator<Item = Part>) -> Value {
    let mut rest = properties.clone();
    parts.into_iter().for_each(|part| part.remove(&mut rest));
    rest
}

/// A resource that was created in part.
pub(super) struct Remainder {
    pub(super) creation: Creation,
    /// The parts that it lacks, each with its refusal.
    pub(super) refused: Vec<(Part, Failure)>,
}

impl StackRun<'_> {
    /// Creates a refused resource with as many of its dispensable parts as are accepted. `None` if it is refused without them too.
    pub(super) fn create_in_part(
        &mut self,
        planned: &PlannedResource,
        kind: &ResourceType,
        properties: &Value,
    ) -> Option<Remainder> {
        let settings = OF_CONTAINERS.into_iter().filter(|_| kind.name == TASK_DEFINITION).map(Part::Settings);
        let all = settings.chain(DISPENSABLE.split_whitespace().map(Part::Property));
        let parts: Vec<Part> = all.filter(|part| without(properties, [*part]) != *properties).collect();
        if self.trial(planned, kind, &without(properties, parts.iter().copied())).is_some() {
            return None;
        }
        let mut refused: Vec<(Part, Failure)> = Vec::new();
        for (index, part) in parts.iter().enumerate() {
            let left_out = refused.iter().map(|(part, _)| part).chain(&parts[index + 1..]).copied();
            let refusal = self.trial(planned, kind, &without(properties, left_out));
            refused.extend(refusal.map(|refusal| (*part, refusal)));
        }
        let creation = self.run_handler(planned, kind, &without(properties, refused.iter().map(|(part, _)| *part)));
        Some(Remainder { creation, refused })
    }

    /// The refusal that would keep a resource from being created.
    fn trial(&mut self, planned: &PlannedResource, kind: &ResourceType, properties: &Value) -> Option<Failure> {
        let before = self.deployment.state.clone();
        let Creation { resource, refusal, .. } = self.run_handler(planned, kind, properties);
        self.deployment.state = before;
        refusal.filter(|_| resource.physical_id.is_empty())
    }
}
