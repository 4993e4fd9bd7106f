//! Redshift: its subnet groups, which modules for VPCs make.

use drydock_kit::Protocol;
use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Table, Tagging, with_subnets};

const GROUP: &str = "cluster subnet group";
const ONE: &str = r#"{ "ClusterSubnetGroup": "{*}" }"#;

pub(super) const TABLE: Table = Table {
    name: "redshift",
    title: "Redshift",
    endpoint: Endpoint::new(&[Protocol::Query], "redshift", ""),
    kinds: &[Kind {
        name: GROUP,
        key: &["ClusterSubnetGroupName"],
        made: r#"{
            "Arn": "arn:{partition}:redshift:{region}:{account}:subnetgroup:{ClusterSubnetGroupName}",
            "SubnetGroupStatus": "Complete"
        }"#,
        completed: with_subnets,
        arn: "Arn",
        shown_tags: "Tags",
        missing: ("ClusterSubnetGroupNotFoundFault", "Cluster subnet group '{key}' not found."),
        exists: (
            "ClusterSubnetGroupAlreadyExistsFault",
            "Cluster subnet group '{ClusterSubnetGroupName}' already exists.",
        ),
        promises: "no cluster can be created in it",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::new("CreateClusterSubnetGroup", Does::Create, GROUP, ONE),
        Operation::new("DescribeClusterSubnetGroups", Does::List, GROUP, r#"{ "ClusterSubnetGroups": ["{*}"] }"#)
            .by(&[By::Named("ClusterSubnetGroupName", "ClusterSubnetGroupName")]),
        Operation::new("ModifyClusterSubnetGroup", Does::Change, GROUP, ONE),
        Operation::new("DeleteClusterSubnetGroup", Does::Delete, GROUP, "{}"),
        Operation::new("CreateTags", Does::Tag, "", "{}"),
        Operation::new("DeleteTags", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceName",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundFault", "There is no resource {arn}."),
    },
    pages: Pages { size: "MaxRecords", from: "Marker", next: "Marker" },
    invalid: "InvalidParameterValue",
    limit: "ClusterSubnetGroupQuotaExceededFault",
};
