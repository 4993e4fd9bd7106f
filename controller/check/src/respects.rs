//! The respects in which a service is judged, and the properties that each of them depends on. A doubt about one property must not hide
//! the findings of a model that never reads it.

use std::collections::BTreeSet;

use drydock_proto::control::Respect::{self, Configuration, Network, Permissions};

use crate::{Finding, Rule, network, permissions};

pub(crate) const ALL: &[Respect] = &[Configuration, Permissions, Network];
/// The other rules may read any property, so each of these lists has [`Configuration`].
pub(crate) const OF_NO_MODEL: &[Respect] = &[Configuration];
pub(crate) const OF_NETWORK: &[Respect] = &[Configuration, Network];
const OF_PERMISSIONS: &[Respect] = &[Configuration, Permissions];

/// Properties that neither model reads, at any depth. Variables and commands lead at most to hints about connections.
const UNMODELLED: &str = "AllocatedStorage AvailabilityZoneRebalancing BackupRetentionPeriod CacheNodeType Certificates \
    ClusterSettings Command Cpu DBInstanceClass DeletionProtection DeploymentCircuitBreaker Description DesiredCapacity \
    DesiredCount DockerLabels EnableECSManagedTags EntryPoint Environment EphemeralStorage GroupDescription HealthCheck \
    HealthCheckGracePeriodSeconds HealthCheckIntervalSeconds HealthCheckPath HealthCheckTimeoutSeconds HealthyThresholdCount \
    ImageId InstanceType LifecyclePolicy LinuxParameters Matcher MaxSessionDuration MaxSize MaximumPercent Memory \
    MemoryReservation MemorySize MinSize MinimumHealthyPercent MultiAZ PlacementStrategies Priority Privileged PropagateTags \
    ReadonlyRootFilesystem RetentionInDays ServiceName SslPolicy StartTimeout StopTimeout TargetGroupAttributes Timeout Ulimits \
    UnhealthyThresholdCount User WorkingDirectory";
/// Properties that only the model of networks reads.
const NETWORK_ONLY: &str = "LoadBalancers NetworkConfiguration PlacementConstraints PortMappings SecurityGroupIds SecurityGroups \
    ServiceRegistries SubnetIds Subnets VPCSecurityGroups VPCZoneIdentifier VpcSecurityGroupIds";
/// Properties that only the model of permissions reads.
const PERMISSIONS_ONLY: &str = "DeploymentConfiguration ExecutionRoleArn Family IamInstanceProfile LoadBalancerAttributes Role \
    RoleArn TaskRoleArn";
/// The services whose resources' tags the conditions of policies are evaluated against.
const WITH_TESTED_TAGS: [&str; 4] = ["KMS", "SQS", "SSM", "SecretsManager"];

/// A fact that is missing, and a respect in which that matters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reason {
    pub(crate) respect: Respect,
    /// Such as `the import shared-vpc-id`.
    pub(crate) source: String,
}

pub(crate) type Reasons = BTreeSet<Reason>;

pub(crate) fn reasons(respects: &[Respect], source: &str) -> Reasons {
    respects.iter().map(|&respect| Reason { respect, source: source.to_owned() }).collect()
}

pub(crate) fn of_finding(finding: &Finding) -> Respect {
    let is_among = |rules: &[&Rule]| rules.iter().any(|rule| rule.name == finding.name);
    if is_among(network::RULES) {
        Network
    } else if is_among(permissions::RULES) {
        Permissions
    } else {
        Configuration
    }
}

/// The respects that a property can change. An empty path stands for the whole resource, and a property that no list has concerns all
/// respects of its type.
#[must_use]
pub fn of_property(type_name: &str, path: &[impl AsRef<str>]) -> &'static [Respect] {
    let (service, kind) = type_name.trim_start_matches("AWS::").split_once("::").unwrap_or_default();
    // The keys inside a policy are IAM's words, and not properties.
    let names = path.iter().map(|name| -> &str { name.as_ref() }).take_while(|name| *name != "Statement");
    let has = |list: &str| names.clone().any(|name| list.split_whitespace().any(|listed| listed == name));
    match (service, kind) {
        _ if has("Tags") && WITH_TESTED_TAGS.contains(&service) => OF_PERMISSIONS,
        // A build's environment has its image and its secrets.
        ("CodeBuild", _) => ALL,
        // No verdict rests on the value of a variable.
        ("ECS", _) if has("Environment") && has("Value") => &[],
        _ if has("Tags") || has(UNMODELLED) => OF_NO_MODEL,
        _ if has(PERMISSIONS_ONLY) => OF_PERMISSIONS,
        _ if has(NETWORK_ONLY) => OF_NETWORK,
        ("EC2", "Instance" | "LaunchTemplate") => ALL,
        ("EC2" | "ElasticLoadBalancingV2", _) => OF_NETWORK,
        ("IAM" | "KMS", _) => OF_PERMISSIONS,
        _ => ALL,
    }
}
