//! RDS: its operations, and the names by which instances and clusters differ.

mod adoption;
mod backups;
pub(crate) mod creation;
pub(crate) mod credentials;
mod describe;
mod kinds;
mod lifecycle;
mod offers;
pub(crate) mod restrictions;
mod roles;
mod server;
mod snapshots;
mod subscriptions;
pub(crate) mod upkeep;

use drydock_kit::table::{By, Does, Endpoint, Operation, Pages, Table, Tagging};
use drydock_kit::{Protocol, SCHEMA_KEPT_DATA};
pub(crate) use kinds::lowered;
pub(crate) use server::is_empty_cluster;

use crate::engines::ANY_CASE;
use crate::resource::{Resource, atomic};
use crate::{overview, parameters};

/// The operations of `drydock database`, which AWS doesn't have.
const OVERVIEW: &str = "ListDatabases";
const LOCAL_DATA: &str = "ListLocalData";
const ADOPT: &str = "AdoptVolume";
const RUN_INSTANCE: &str = "RunDBInstance";
const RUN_CLUSTER: &str = "RunDBCluster";

const SUBNETS: &str = "database subnet group";
pub(crate) const INSTANCE: Resource = Resource {
    table: || &TABLE,
    kind: "database instance",
    id: "DBInstanceIdentifier",
    noun: "DBInstance",
    status: "DBInstanceStatus",
    prefix: "rds/db",
    wrong_state: "InvalidDBInstanceStateFault",
    show: describe::show_instance,
};
pub(crate) const CLUSTER: Resource = Resource {
    table: || &TABLE,
    kind: "database cluster",
    id: "DBClusterIdentifier",
    noun: "DBCluster",
    status: "Status",
    prefix: "rds/cluster",
    wrong_state: "InvalidDBClusterStateFault",
    show: describe::show_cluster,
};
pub(crate) const SNAPSHOT: Resource = Resource {
    table: || &TABLE,
    kind: "database snapshot",
    id: "DBSnapshotIdentifier",
    noun: "DBSnapshot",
    status: "Status",
    prefix: "rds/snapshot",
    wrong_state: "InvalidDBSnapshotStateFault",
    show: describe::show_snapshot,
};
pub(crate) const CLUSTER_SNAPSHOT: Resource = Resource {
    table: || &TABLE,
    kind: "database cluster snapshot",
    id: "DBClusterSnapshotIdentifier",
    noun: "DBClusterSnapshot",
    status: "Status",
    prefix: "rds/cluster-snapshot",
    wrong_state: "InvalidDBClusterSnapshotStateFault",
    show: describe::show_snapshot,
};
const PARAMETERS: Resource =
    Resource::group(|| &TABLE, "database parameter group", "DBParameterGroupName", "InvalidDBParameterGroupStateFault");
const CLUSTER_PARAMETERS: Resource = Resource::group(
    || &TABLE,
    "database cluster parameter group",
    "DBClusterParameterGroupName",
    "InvalidDBParameterGroupStateFault",
);
const OPTIONS: Resource = Resource::group(|| &TABLE, "option group", "OptionGroupName", "InvalidOptionGroupStateFault");

/// A kind of resources that own a server and its data: instances outside clusters, and clusters.
struct Owner {
    resource: Resource,
    snapshot: Resource,
    parameters: Resource,
    /// The field with the name of the first database.
    database: &'static str,
    /// The field in which a restore names its snapshot.
    source: &'static str,
    /// The field that tells a database from an earlier one of the same name.
    resource_id: &'static str,
    /// The field with the time of the creation.
    created_at: &'static str,
    is_cluster: bool,
}

const OF_INSTANCE: Owner = Owner {
    resource: INSTANCE,
    snapshot: SNAPSHOT,
    parameters: PARAMETERS,
    database: "DBName",
    source: SNAPSHOT.id,
    resource_id: "DbiResourceId",
    created_at: "InstanceCreateTime",
    is_cluster: false,
};
const OF_CLUSTER: Owner = Owner {
    resource: CLUSTER,
    snapshot: CLUSTER_SNAPSHOT,
    parameters: CLUSTER_PARAMETERS,
    database: "DatabaseName",
    source: "SnapshotIdentifier",
    resource_id: "DbClusterResourceId",
    created_at: "ClusterCreateTime",
    is_cluster: true,
};

pub(crate) const TABLE: Table = Table {
    name: "rds",
    title: "RDS",
    endpoint: Endpoint::new(&[Protocol::Query], "rds", ""),
    kinds: kinds::KINDS,
    operations: &[
        Operation::new("CreateDBSubnetGroup", Does::Create, SUBNETS, ONE_GROUP),
        Operation::new("DescribeDBSubnetGroups", Does::List, SUBNETS, r#"{ "DBSubnetGroups": ["{*}"] }"#)
            .by(&[By::Named("DBSubnetGroupName", "DBSubnetGroupName")]),
        Operation::new("ModifyDBSubnetGroup", Does::Change, SUBNETS, ONE_GROUP),
        Operation::new("DeleteDBSubnetGroup", Does::Delete, SUBNETS, "{}"),
        Operation::new("CreateDBInstance", atomic!(Owner::create, OF_INSTANCE), INSTANCE.kind, ONE_INSTANCE)
            .formerly(Some(Does::Create))
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE)
            .on_leader(backups::check_settings)
            .prepared(kinds::lower_window),
        Operation::new("ModifyDBInstance", atomic!(Owner::modify, OF_INSTANCE), INSTANCE.kind, ONE_INSTANCE)
            .formerly(Some(Does::Change))
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE)
            .on_leader(backups::check_settings)
            .prepared(kinds::lower_window),
        Operation::new("DeleteDBInstance", atomic!(Owner::delete, OF_INSTANCE), INSTANCE.kind, ONE_INSTANCE)
            .formerly(Some(Does::Delete)),
        Operation::new("DescribeDBInstances", Does::Answer(describe::instances), INSTANCE.kind, ""),
        Operation::added("RebootDBInstance", atomic!(Owner::reboot, OF_INSTANCE), INSTANCE.kind, ""),
        Operation::added("StopDBInstance", atomic!(Owner::stop, OF_INSTANCE), INSTANCE.kind, ""),
        Operation::added("StartDBInstance", atomic!(Owner::start, OF_INSTANCE), INSTANCE.kind, ""),
        Operation::added("CreateDBCluster", atomic!(Owner::create, OF_CLUSTER), CLUSTER.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE)
            .on_leader(backups::check_settings)
            .prepared(kinds::lower_window),
        Operation::added("ModifyDBCluster", atomic!(Owner::modify, OF_CLUSTER), CLUSTER.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE)
            .on_leader(backups::check_settings)
            .prepared(kinds::lower_window),
        Operation::added("DeleteDBCluster", atomic!(Owner::delete, OF_CLUSTER), CLUSTER.kind, ""),
        Operation::added("RebootDBCluster", atomic!(Owner::reboot, OF_CLUSTER), CLUSTER.kind, ""),
        Operation::added("StopDBCluster", atomic!(Owner::stop, OF_CLUSTER), CLUSTER.kind, ""),
        Operation::added("StartDBCluster", atomic!(Owner::start, OF_CLUSTER), CLUSTER.kind, ""),
        Operation::new("DescribeDBClusters", Does::Answer(describe::clusters), CLUSTER.kind, ""),
        Operation::new("DescribeGlobalClusters", Does::Answer(describe::global_clusters), CLUSTER.kind, ""),
        Operation::added("CreateDBSnapshot", atomic!(Owner::create_snapshot, OF_INSTANCE), SNAPSHOT.kind, ""),
        Operation::added("DeleteDBSnapshot", atomic!(Owner::delete_snapshot, OF_INSTANCE), SNAPSHOT.kind, ""),
        Operation::new("DescribeDBSnapshots", Does::Answer(describe::snapshots), SNAPSHOT.kind, ""),
        Operation::new("DescribeDBSnapshotAttributes", Does::Get, SNAPSHOT.kind, SNAPSHOT_ATTRIBUTES),
        Operation::added("RestoreDBInstanceFromDBSnapshot", atomic!(Owner::restore, OF_INSTANCE), SNAPSHOT.kind, "")
            .forgets(FORGOTTEN)
            .lowers(ANY_CASE),
        Operation::added(
            "CreateDBClusterSnapshot",
            atomic!(Owner::create_snapshot, OF_CLUSTER),
            CLUSTER_SNAPSHOT.kind,
            "",
        ),
        Operation::added(
            "DeleteDBClusterSnapshot",
            atomic!(Owner::delete_snapshot, OF_CLUSTER),
            CLUSTER_SNAPSHOT.kind,
            "",
        ),
        Operation::new(
            "DescribeDBClusterSnapshots",
            Does::Answer(describe::cluster_snapshots),
            CLUSTER_SNAPSHOT.kind,
            "",
        ),
        Operation::new(
            "DescribeDBClusterSnapshotAttributes",
            Does::Get,
            CLUSTER_SNAPSHOT.kind,
            CLUSTER_SNAPSHOT_ATTRIBUTES,
        ),
        Operation::added(
            "RestoreDBClusterFromSnapshot",
            atomic!(Owner::restore, OF_CLUSTER),
            CLUSTER_SNAPSHOT.kind,
            "",
        )
        .forgets(FORGOTTEN)
        .lowers(ANY_CASE),
        Operation::added("CreateDBParameterGroup", Does::Create, PARAMETERS.kind, r#"{ "DBParameterGroup": "{*}" }"#),
        Operation::new("DescribeDBParameterGroups", Does::List, PARAMETERS.kind, r#"{ "DBParameterGroups": ["{*}"] }"#)
            .by(&[By::Named(PARAMETERS.id, PARAMETERS.id)]),
        Operation::added("ModifyDBParameterGroup", atomic!(parameters::modify, PARAMETERS), PARAMETERS.kind, ""),
        Operation::added("ResetDBParameterGroup", atomic!(parameters::reset, PARAMETERS), PARAMETERS.kind, ""),
        Operation::new(
            "DescribeDBParameters",
            Does::Answer(|records, given| parameters::describe(&PARAMETERS, records, given)),
            PARAMETERS.kind,
            "",
        ),
        Operation::added(
            "DeleteDBParameterGroup",
            atomic!(parameters::delete, PARAMETERS, INSTANCE),
            PARAMETERS.kind,
            "",
        ),
        Operation::added(
            "CreateDBClusterParameterGroup",
            Does::Create,
            CLUSTER_PARAMETERS.kind,
            r#"{ "DBClusterParameterGroup": "{*}" }"#,
        ),
        Operation::new(
            "DescribeDBClusterParameterGroups",
            Does::List,
            CLUSTER_PARAMETERS.kind,
            r#"{ "DBClusterParameterGroups": ["{*}"] }"#,
        )
        .by(&[By::Named(CLUSTER_PARAMETERS.id, CLUSTER_PARAMETERS.id)]),
        Operation::added(
            "ModifyDBClusterParameterGroup",
            atomic!(parameters::modify, CLUSTER_PARAMETERS),
            CLUSTER_PARAMETERS.kind,
            "",
        ),
        Operation::added(
            "ResetDBClusterParameterGroup",
            atomic!(parameters::reset, CLUSTER_PARAMETERS),
            CLUSTER_PARAMETERS.kind,
            "",
        ),
        Operation::new(
            "DescribeDBClusterParameters",
            Does::Answer(|records, given| parameters::describe(&CLUSTER_PARAMETERS, records, given)),
            CLUSTER_PARAMETERS.kind,
            "",
        ),
        Operation::added(
            "DeleteDBClusterParameterGroup",
            atomic!(parameters::delete, CLUSTER_PARAMETERS, CLUSTER),
            CLUSTER_PARAMETERS.kind,
            "",
        ),
        Operation::added("CreateOptionGroup", Does::Create, OPTIONS.kind, r#"{ "OptionGroup": "{*}" }"#),
        Operation::new("DescribeOptionGroups", Does::List, OPTIONS.kind, r#"{ "OptionGroupsList": ["{*}"] }"#).by(&[
            By::Named(OPTIONS.id, OPTIONS.id),
            By::Is("EngineName", "EngineName"),
            By::Is("MajorEngineVersion", "MajorEngineVersion"),
        ]),
        Operation::added("DeleteOptionGroup", atomic!(parameters::delete, OPTIONS, INSTANCE), OPTIONS.kind, ""),
        Operation::added("ModifyOptionGroup", atomic!(offers::modify_options), OPTIONS.kind, ""),
        Operation::new("DescribeDBEngineVersions", Does::Answer(offers::versions), INSTANCE.kind, ""),
        Operation::new("DescribeOrderableDBInstanceOptions", Does::Answer(offers::orderable), INSTANCE.kind, ""),
        Operation::added("CreateEventSubscription", Does::Create, subscriptions::KIND.name, ONE_SUBSCRIPTION)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DescribeEventSubscriptions",
            Does::List,
            subscriptions::KIND.name,
            r#"{ "EventSubscriptionsList": ["{*}"] }"#,
        )
        .by(&[By::Named("SubscriptionName", "SubscriptionName")]),
        Operation::added("ModifyEventSubscription", Does::Change, subscriptions::KIND.name, ONE_SUBSCRIPTION)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("AddSourceIdentifierToSubscription", Does::Change, subscriptions::KIND.name, ONE_SUBSCRIPTION)
            .prepared(subscriptions::add_source)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added(
            "RemoveSourceIdentifierFromSubscription",
            Does::Change,
            subscriptions::KIND.name,
            ONE_SUBSCRIPTION,
        )
        .prepared(subscriptions::remove_source)
        .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteEventSubscription", Does::Delete, subscriptions::KIND.name, ONE_SUBSCRIPTION)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("AddRoleToDBInstance", atomic!(Owner::add_role, OF_INSTANCE), INSTANCE.kind, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("RemoveRoleFromDBInstance", atomic!(Owner::remove_role, OF_INSTANCE), INSTANCE.kind, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("AddRoleToDBCluster", atomic!(Owner::add_role, OF_CLUSTER), CLUSTER.kind, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("RemoveRoleFromDBCluster", atomic!(Owner::remove_role, OF_CLUSTER), CLUSTER.kind, "")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "TagList": "{tags}" }"#),
        Operation::new("AddTagsToResource", Does::Tag, "", "{}"),
        Operation::new("RemoveTagsFromResource", Does::Untag, "", "{}"),
        Operation::new(OVERVIEW, Does::Answer(overview::answer), INSTANCE.kind, "").for_grpc(&[]),
        Operation::new(LOCAL_DATA, Does::Answer(adoption::list_local_data), INSTANCE.kind, "")
            .for_grpc(&[text_field("instance")]),
        Operation::new(ADOPT, atomic!(adoption::adopt), INSTANCE.kind, "").since(SCHEMA_KEPT_DATA, None).for_grpc(&[
            text_field("kind"),
            text_field("name"),
            text_field("host"),
            text_field("folder"),
        ]),
        Operation::added(RUN_INSTANCE, atomic!(Owner::run, OF_INSTANCE), INSTANCE.kind, "")
            .forgets(FORGOTTEN)
            .for_grpc(&[text_field("DBInstanceIdentifier"), text_field("MasterUserPassword")]),
        Operation::added(RUN_CLUSTER, atomic!(Owner::run, OF_CLUSTER), CLUSTER.kind, "")
            .forgets(FORGOTTEN)
            .for_grpc(&[text_field("DBClusterIdentifier"), text_field("MasterUserPassword")]),
    ],
    tagging: Tagging {
        arn: "ResourceName",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("DBInstanceNotFoundFault", "There is no resource {arn}."),
    },
    pages: Pages { size: "MaxRecords", from: "Marker", next: "Marker" },
    invalid: "InvalidParameterValue",
    limit: "InstanceQuotaExceededFault",
};

const ONE_GROUP: &str = r#"{ "DBSubnetGroup": "{*}" }"#;
const ONE_SUBSCRIPTION: &str = r#"{ "EventSubscription": "{*}" }"#;
const ONE_INSTANCE: &str = r#"{ "DBInstance": "{*}" }"#;
const FORGOTTEN: &[&str] = &["MasterUserPassword", "TdeCredentialPassword", "ApplyImmediately", "DBSecurityGroups"];
/// The fields that join an instance to an Active Directory domain.
pub(crate) const DOMAIN_FIELDS: [&str; 6] =
    ["Domain", "DomainAuthSecretArn", "DomainDnsIps", "DomainFqdn", "DomainIAMRoleName", "DomainOu"];
const SNAPSHOT_ATTRIBUTES: &str = r#"{ "DBSnapshotAttributesResult": {
    "DBSnapshotIdentifier": "{DBSnapshotIdentifier}", "DBSnapshotAttributes": [{ "AttributeName": "restore", "AttributeValues": [] }]
} }"#;
const CLUSTER_SNAPSHOT_ATTRIBUTES: &str = r#"{ "DBClusterSnapshotAttributesResult": {
    "DBClusterSnapshotIdentifier": "{DBClusterSnapshotIdentifier}",
    "DBClusterSnapshotAttributes": [{ "AttributeName": "restore", "AttributeValues": [] }]
} }"#;

const fn text_field(name: &'static str) -> drydock_kit::table::Extra {
    (name, serde_json::Value::is_string)
}
