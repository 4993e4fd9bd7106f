//! The steps by which a dry run updates a stack that it has deployed.

use std::collections::BTreeSet;

use drydock_kit::Query;
use drydock_kit::resources::{Purpose, ResourceType};
use serde_json::Value;

use super::{Creation, Services, create_from, run_handler, values};
use crate::engine::twins;
use crate::proto::state::StackResource;
use crate::{changes, json, types};

/// The supported types whose schemas have the `replacementStrategy` `delete_then_create`.
const DELETED_FIRST: [&str; 9] = [
    "AWS::EC2::EIPAssociation",
    "AWS::EC2::NetworkInterfaceAttachment",
    "AWS::EC2::SubnetNetworkAclAssociation",
    "AWS::EC2::SubnetRouteTableAssociation",
    "AWS::EC2::VPCDHCPOptionsAssociation",
    "AWS::EC2::VPCGatewayAttachment",
    "AWS::Logs::AccountPolicy",
    "AWS::Logs::MetricFilter",
    "AWS::Logs::SubscriptionFilter",
];

/// The schemas' `conditionalCreateOnlyProperties` whose effect Drydock can't decide, and an instance's profile, which only Drydock's
/// handler can't change. Those that always replace a resource are left out, and so are the routine settings of a DB instance.
const MAY_REPLACE: [(&str, &str); 7] = [
    ("AWS::EC2::Instance", "BlockDeviceMappings IamInstanceProfile InstanceType SecurityGroupIds UserData"),
    ("AWS::EC2::Subnet", "Ipv6CidrBlock"),
    ("AWS::ECS::Service", "LaunchType"),
    ("AWS::ElastiCache::CacheCluster", "IpDiscovery PreferredAvailabilityZones"),
    ("AWS::ElastiCache::ReplicationGroup", "AuthToken NodeGroupConfiguration"),
    ("AWS::RDS::DBCluster", "Engine GlobalClusterIdentifier MasterUsername"),
    (
        "AWS::RDS::DBInstance",
        "AvailabilityZone DBClusterSnapshotIdentifier Engine PerformanceInsightsKMSKeyId RestoreTime SourceDBClusterIdentifier
        SourceDBInstanceAutomatedBackupsArn SourceDBInstanceIdentifier SourceDbiResourceId UseLatestRestorableTime",
    ),
];

/// Whether AWS replaces a resource for some changes of this property, and updates it in place for others.
#[must_use]
pub fn may_replace(type_name: &str, property: &str) -> bool {
    MAY_REPLACE.iter().any(|(name, all)| *name == type_name && all.split_whitespace().any(|one| one == property))
}

/// The changed properties that need a new resource.
#[must_use]
pub fn replacing(kind: &ResourceType, before: &Value, after: &Value) -> Vec<String> {
    changes::replacing(kind, before, after).cloned().collect()
}

/// Whether AWS deletes a resource of this type before it creates the replacement.
#[must_use]
pub fn is_deleted_first(type_name: &str) -> bool {
    DELETED_FIRST.contains(&type_name)
}

/// The name that a template gives to both a resource and its replacement, which can't exist side by side.
#[must_use]
pub fn clashing_name<'a>(kind: &ResourceType, before: &Value, after: &'a Value) -> Option<&'a str> {
    let name = after[kind.name_property].as_str().filter(|name| !name.is_empty())?;
    let clashes = before[kind.name_property] == name && !types::has_moved(before, after);
    (clashes && !is_deleted_first(kind.name)).then_some(name)
}

/// Whether AWS refuses a second resource that stands for the same thing as an existing one.
#[must_use]
pub fn is_exclusive(type_name: &str) -> bool {
    twins::EXCLUSIVE.contains(&type_name)
}

/// The digests of the calls that would delete a resource. Two resources that share one stand for the same thing.
#[must_use]
pub fn deletion_calls(query: Query<'_>, stack_id: &str, resource: &StackResource) -> BTreeSet<String> {
    twins::deletion(&values(query, stack_id), resource)
}

/// Updates a resource in place. The properties must [`fit`](super::fit).
pub fn update(
    services: &mut dyn Services,
    stack_id: &str,
    old: &StackResource,
    kind: &ResourceType,
    properties: &Value,
) -> Creation {
    run_handler(services, stack_id, old.clone(), kind, Purpose::Update, properties)
}

/// Creates the resource that takes the place of an old one, under another generated name.
pub fn replace(
    services: &mut dyn Services,
    stack_id: &str,
    old: &StackResource,
    kind: &ResourceType,
    properties: &Value,
) -> Creation {
    let new = StackResource { logical_id: old.logical_id.clone(), serial: old.serial + 1, ..StackResource::default() };
    create_from(services, stack_id, new, kind, properties)
}

/// Deletes a resource, without waiting until it is gone.
pub fn delete(services: &mut dyn Services, stack_id: &str, old: &StackResource, kind: &ResourceType) -> Creation {
    run_handler(services, stack_id, old.clone(), kind, Purpose::Delete, &json(&old.properties))
}
