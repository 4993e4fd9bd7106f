//! The IAM actions and resources of RDS, ElastiCache and OpenSearch.

use drydock_kit::authorization::Source::{Arns, Custom, Names};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Row, on};

use crate::resource::identifier;

pub(crate) const APIS: &[Authorization] = &[
    Authorization::new("rds", RDS),
    Authorization::new("elasticache", ELASTICACHE),
    Authorization { prefix: "es", ..Authorization::new("opensearch", OPENSEARCH) },
];

/// The start of an ARN's last field, and the request's fields that name such a resource.
type Kind = (&'static str, &'static str);

const INSTANCE: Kind = ("db:", "DBInstanceIdentifier");
const CLUSTER: Kind = ("cluster:", "DBClusterIdentifier");
const SNAPSHOT: Kind = ("snapshot:", "DBSnapshotIdentifier");
const CLUSTER_SNAPSHOT: Kind = ("cluster-snapshot:", "DBClusterSnapshotIdentifier");
const PARAMETERS: Kind = ("pg:", "DBParameterGroupName");
const CLUSTER_PARAMETERS: Kind = ("cluster-pg:", "DBClusterParameterGroupName");
const OPTIONS: Kind = ("og:", "OptionGroupName");
const SUBNETS: Kind = ("subgrp:", "DBSubnetGroupName");
const DATABASES: &[Kind] = &[INSTANCE, CLUSTER, SNAPSHOT, CLUSTER_SNAPSHOT];

const RDS: &[Row] = &[
    on("DescribeDBEngineVersions DescribeOrderableDBInstanceOptions", &[]),
    on("*Resource", &[Arns("ResourceName")]),
    on("*DBClusterParameter*", &[Custom(|request| named_or_all(request, &[CLUSTER_PARAMETERS]))]),
    on("*DBParameter*", &[Custom(|request| named_or_all(request, &[PARAMETERS]))]),
    on("*OptionGroup *OptionGroups", &[Custom(|request| named_or_all(request, &[OPTIONS]))]),
    on("*DBSubnetGroup*", &[Custom(|request| named_or_all(request, &[SUBNETS]))]),
    on("*Subscription*", &[Custom(|request| named_or_all(request, &[("es:", "SubscriptionName")]))]),
    on("DescribeGlobalClusters", &[Custom(global_clusters)]),
    on("DescribeDBInstances", &[Custom(|request| named_or_all(request, &[INSTANCE]))]),
    on("DescribeDBClusters", &[Custom(|request| named_or_all(request, &[CLUSTER]))]),
    on("DescribeDBSnapshots", &[Custom(|request| named_or_all(request, &[SNAPSHOT, INSTANCE]))]),
    on("DescribeDBClusterSnapshots", &[Custom(|request| named_or_all(request, &[CLUSTER_SNAPSHOT, CLUSTER]))]),
    on(
        "CreateDBCluster CreateDBInstance ModifyDBCluster ModifyDBInstance RestoreDB*Snapshot",
        &[
            Custom(|request| named(request, DATABASES)),
            Custom(|request| named(request, &[PARAMETERS, CLUSTER_PARAMETERS, OPTIONS, SUBNETS])),
        ],
    ),
    on("*", &[Custom(|request| named(request, DATABASES))]),
];

const CACHE: Kind = ("cluster:", "CacheClusterId");
const REPLICATION_GROUP: Kind = ("replicationgroup:", "ReplicationGroupId");
const CACHE_PARAMETERS: Kind = ("parametergroup:", "CacheParameterGroupName");
const CACHE_SUBNETS: Kind = ("subnetgroup:", "CacheSubnetGroupName");

const ELASTICACHE: &[Row] = &[
    on("DescribeCacheEngineVersions", &[]),
    on("*Resource", &[Arns("ResourceName")]),
    on("*CacheParameter*", &[Custom(|request| named_or_all(request, &[CACHE_PARAMETERS]))]),
    on("*CacheSubnetGroup*", &[Custom(|request| named_or_all(request, &[CACHE_SUBNETS]))]),
    on(
        "*CacheCluster*",
        &[Custom(|request| named_or_all(request, &[CACHE, REPLICATION_GROUP, CACHE_PARAMETERS, CACHE_SUBNETS]))],
    ),
    on("*Replica*", &[Custom(|request| named_or_all(request, &[REPLICATION_GROUP, CACHE_PARAMETERS, CACHE_SUBNETS]))]),
];

const OPENSEARCH: &[Row] = &[
    on("ListDomainNames ListVersions", &[]),
    on("*Tags", &[Arns("ARN")]),
    on("*", &[Names("domain/", "DomainName DomainNames")]),
];

fn named(request: &ApiRequest<'_>, kinds: &[Kind]) -> Vec<String> {
    let arns = |&(kind, fields): &Kind| request.texts(fields).map(move |name| request.arn(kind, &identifier(name)));
    kinds.iter().flat_map(arns).collect()
}

/// A request without names lists all resources of the first kind.
fn named_or_all(request: &ApiRequest<'_>, kinds: &[Kind]) -> Vec<String> {
    let mut arns = named(request, kinds);
    if arns.is_empty() {
        arns.extend(kinds.first().map(|(kind, _)| request.arn(kind, "*")));
    }
    arns
}

fn global_clusters(request: &ApiRequest<'_>) -> Vec<String> {
    let name = identifier(request.text("GlobalClusterIdentifier").unwrap_or("*"));
    vec![request.arn_in("rds", ArnForm::WithoutRegion, "global-cluster:", &name)]
}
