//! ElastiCache: its subnet groups, which modules for VPCs make.

use drydock_kit::Protocol;
use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Table, Tagging};

use crate::rds::with_subnets;

const GROUP: &str = "cache subnet group";
const ONE: &str = r#"{ "CacheSubnetGroup": "{*}" }"#;

pub(super) const TABLE: Table = Table {
    name: "elasticache",
    title: "ElastiCache",
    endpoint: Endpoint::new(&[Protocol::Query], "elasticache", ""),
    kinds: &[Kind {
        name: GROUP,
        key: &["CacheSubnetGroupName"],
        canonical: |_, name| name.to_lowercase(),
        made: r#"{ "ARN": "arn:{partition}:elasticache:{region}:{account}:subnetgroup:{CacheSubnetGroupName}" }"#,
        completed: with_subnets,
        arn: "ARN",
        missing: ("CacheSubnetGroupNotFoundFault", "Cache subnet group {key} not found."),
        exists: ("CacheSubnetGroupAlreadyExistsFault", "Cache subnet group {CacheSubnetGroupName} already exists."),
        promises: "no cache can be created in it",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::new("CreateCacheSubnetGroup", Does::Create, GROUP, ONE),
        Operation::new("DescribeCacheSubnetGroups", Does::List, GROUP, r#"{ "CacheSubnetGroups": ["{*}"] }"#)
            .by(&[By::Named("CacheSubnetGroupName", "CacheSubnetGroupName")]),
        Operation::new("ModifyCacheSubnetGroup", Does::Change, GROUP, ONE),
        Operation::new("DeleteCacheSubnetGroup", Does::Delete, GROUP, "{}"),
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
