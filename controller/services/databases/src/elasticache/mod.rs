//! ElastiCache: its kinds and operations. A replication group has one server, and a cache cluster's row for each of its members.

pub(crate) mod endpoints;
mod lifecycle;
pub(crate) mod nodes;

use drydock_kit::Protocol;
use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Table, Tagging, with_subnets};

use crate::engines::ANY_CASE;
use crate::resource::{Resource, atomic, identifier};
use crate::{defaults, parameters};

pub(crate) const CLUSTER: Resource = Resource {
    table: || &TABLE,
    kind: "cache cluster",
    id: "CacheClusterId",
    noun: "CacheCluster",
    status: "CacheClusterStatus",
    prefix: "elasticache/cluster",
    wrong_state: "InvalidCacheClusterStateFault",
    show: endpoints::show_cluster,
};
pub(crate) const GROUP: Resource = Resource {
    table: || &TABLE,
    kind: "replication group",
    id: "ReplicationGroupId",
    noun: "ReplicationGroup",
    status: "Status",
    prefix: "elasticache/group",
    wrong_state: "InvalidReplicationGroupStateFault",
    show: endpoints::show_group,
};
const PARAMETERS: Resource = Resource::group(
    || &TABLE,
    "cache parameter group",
    "CacheParameterGroupName",
    "InvalidCacheParameterGroupStateFault",
);
const FORGOTTEN: &[&str] = &["AuthToken", "ApplyImmediately"];
const SUBNETS: &str = "cache subnet group";
const ONE: &str = r#"{ "CacheSubnetGroup": "{*}" }"#;

pub(super) const TABLE: Table = Table {
    name: "elasticache",
    title: "ElastiCache",
    endpoint: Endpoint::new(&[Protocol::Query], "elasticache", ""),
    kinds: KINDS,
    operations: &[
        Operation::new("CreateCacheSubnetGroup", Does::Create, SUBNETS, ONE),
        Operation::new("DescribeCacheSubnetGroups", Does::List, SUBNETS, r#"{ "CacheSubnetGroups": ["{*}"] }"#)
            .by(&[By::Named("CacheSubnetGroupName", "CacheSubnetGroupName")]),
        Operation::new("ModifyCacheSubnetGroup", Does::Change, SUBNETS, ONE),
        Operation::new("DeleteCacheSubnetGroup", Does::Delete, SUBNETS, "{}"),
        Operation::added("CreateCacheCluster", atomic!(lifecycle::create, CLUSTER), CLUSTER.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE),
        Operation::added("ModifyCacheCluster", atomic!(lifecycle::modify, CLUSTER), CLUSTER.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE),
        Operation::added("DeleteCacheCluster", atomic!(lifecycle::delete, CLUSTER), CLUSTER.kind, ""),
        Operation::new("DescribeCacheClusters", Does::Answer(endpoints::clusters), CLUSTER.kind, ""),
        Operation::added("CreateReplicationGroup", atomic!(lifecycle::create, GROUP), GROUP.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE),
        Operation::added("ModifyReplicationGroup", atomic!(lifecycle::modify, GROUP), GROUP.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE),
        Operation::added("DeleteReplicationGroup", atomic!(lifecycle::delete, GROUP), GROUP.kind, ""),
        Operation::new("DescribeReplicationGroups", Does::Answer(endpoints::groups), GROUP.kind, ""),
        Operation::added("RebootCacheCluster", atomic!(lifecycle::reboot), CLUSTER.kind, ""),
        Operation::added("IncreaseReplicaCount", atomic!(lifecycle::resize), GROUP.kind, ""),
        Operation::added("DecreaseReplicaCount", atomic!(lifecycle::resize), GROUP.kind, ""),
        Operation::added("ModifyReplicationGroupShardConfiguration", atomic!(lifecycle::resize), GROUP.kind, ""),
        Operation::added(
            "CreateCacheParameterGroup",
            Does::Create,
            PARAMETERS.kind,
            r#"{ "CacheParameterGroup": "{*}" }"#,
        ),
        Operation::new(
            "DescribeCacheParameterGroups",
            Does::List,
            PARAMETERS.kind,
            r#"{ "CacheParameterGroups": ["{*}"] }"#,
        )
        .by(&[By::Named(PARAMETERS.id, PARAMETERS.id)]),
        Operation::added("ModifyCacheParameterGroup", atomic!(parameters::modify, PARAMETERS), PARAMETERS.kind, ""),
        Operation::added("ResetCacheParameterGroup", atomic!(parameters::reset, PARAMETERS), PARAMETERS.kind, ""),
        Operation::new(
            "DescribeCacheParameters",
            Does::Answer(|records, given| parameters::describe(&PARAMETERS, records, given)),
            PARAMETERS.kind,
            "",
        ),
        Operation::added(
            "DeleteCacheParameterGroup",
            atomic!(parameters::delete, PARAMETERS, CLUSTER),
            PARAMETERS.kind,
            "",
        ),
        Operation::new(
            "DescribeCacheEngineVersions",
            Does::Answer(defaults::describe_cache_versions),
            CLUSTER.kind,
            "",
        ),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "TagList": "{tags}" }"#),
        Operation::new("AddTagsToResource", Does::Tag, "", "{}"),
        Operation::new("RemoveTagsFromResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceName",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("CacheSubnetGroupNotFoundFault", "There is no resource {arn}."),
    },
    pages: Pages { size: "MaxRecords", from: "Marker", next: "Marker" },
    invalid: "InvalidParameterValue",
    limit: "CacheSubnetGroupQuotaExceededFault",
};

const DEFAULTS: &str = r#"{
    "AutoMinorVersionUpgrade": true, "AuthTokenEnabled": false, "TransitEncryptionEnabled": false,
    "AtRestEncryptionEnabled": false, "SnapshotRetentionLimit": 0, "NetworkType": "ipv4", "IpDiscovery": "ipv4",
    "PreferredMaintenanceWindow": "mon:06:00-mon:07:00", "SnapshotWindow": "04:00-05:00", "CacheNodeType": "cache.t4g.micro",
    "Status": "available", "CacheClusterStatus": "available", "PendingModifiedValues": {}
}"#;

const KINDS: &[Kind] = &[
    Kind {
        name: SUBNETS,
        key: &["CacheSubnetGroupName"],
        canonical: |_, name| name.to_lowercase(),
        made: r#"{ "ARN": "arn:{partition}:elasticache:{region}:{account}:subnetgroup:{CacheSubnetGroupName}" }"#,
        completed: with_subnets,
        arn: "ARN",
        missing: ("CacheSubnetGroupNotFoundFault", "Cache subnet group {key} not found."),
        exists: ("CacheSubnetGroupAlreadyExistsFault", "Cache subnet group {CacheSubnetGroupName} already exists."),
        acts: true,
        promises: "a cache gets its address in one of the subnets",
        ..Kind::PLAIN
    },
    Kind {
        name: CLUSTER.kind,
        key: &[CLUSTER.id],
        canonical: |_, name| identifier(name),
        made: r#"{
            "ARN": "arn:{partition}:elasticache:{region}:{account}:cluster:{CacheClusterId}",
            "CacheClusterCreateTime": "{now}"
        }"#,
        arn: "ARN",
        missing: ("CacheClusterNotFoundFault", "CacheCluster {key} not found."),
        exists: ("CacheClusterAlreadyExistsFault", "CacheCluster already exists."),
        defaults: DEFAULTS,
        of: Some(SUBNETS),
        holds: Some(("CacheSubnetGroupInUse", "A cache still uses the subnet group {CacheSubnetGroupName}.")),
        acts: true,
        promises: "[runs](../services/databases.md#caches) Valkey, Redis or Memcached",
        ..Kind::PLAIN
    },
    Kind {
        name: GROUP.kind,
        key: &[GROUP.id],
        canonical: |_, name| identifier(name),
        made: r#"{
            "ARN": "arn:{partition}:elasticache:{region}:{account}:replicationgroup:{ReplicationGroupId}",
            "ReplicationGroupCreateTime": "{now}"
        }"#,
        arn: "ARN",
        missing: ("ReplicationGroupNotFoundFault", "ReplicationGroup {key} not found."),
        exists: ("ReplicationGroupAlreadyExistsFault", "ReplicationGroup already exists."),
        defaults: DEFAULTS,
        of: Some(SUBNETS),
        holds: Some(("CacheSubnetGroupInUse", "A cache still uses the subnet group {CacheSubnetGroupName}.")),
        acts: true,
        promises: "all its nodes and endpoints lead to one server",
        ..Kind::PLAIN
    },
    Kind {
        name: PARAMETERS.kind,
        key: &[PARAMETERS.id],
        canonical: |_, name| identifier(name),
        made: r#"{
            "ARN": "arn:{partition}:elasticache:{region}:{account}:parametergroup:{CacheParameterGroupName}"
        }"#,
        arn: "ARN",
        built_in: defaults::cache_parameter_groups,
        missing: ("CacheParameterGroupNotFoundFault", "CacheParameterGroup {key} not found."),
        exists: ("CacheParameterGroupAlreadyExistsFault", "CacheParameterGroup already exists."),
        acts: true,
        promises: "its parameters apply at the next start or reboot",
        ..Kind::PLAIN
    },
];
