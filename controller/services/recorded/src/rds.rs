//! RDS: instances and the subnet groups that they are in. No database runs, and passwords aren't kept.

use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol};
use drydock_model::error::ExceptionName;
use serde_json::{Value, json};

const INSTANCE: &str = "database instance";
const GROUP: &str = "database subnet group";

/// The port of an engine, its version where none is asked for, and its licence: by what its name begins with.
const ENGINES: [(&str, u16, &str, &str); 6] = [
    ("postgres", 5432, "17.6", "postgresql-license"),
    ("mysql", 3306, "8.4.6", "general-public-license"),
    ("mariadb", 3306, "11.8.3", "general-public-license"),
    ("sqlserver", 1433, "16.00.4210.1.v1", "license-included"),
    ("oracle", 1521, "19.0.0.0.ru-2025-07.rur-2025-07.r1", "bring-your-own-license"),
    ("aurora", 3306, "8.0.mysql_aurora.3.10.0", "general-public-license"),
];

/// What requests and answers have under different names.
const RENAMED: [(&str, &str); 4] = [
    ("DBPortNumber", "Port"),
    ("EnableCloudwatchLogsExports", "EnabledCloudwatchLogsExports"),
    ("EnableIAMDatabaseAuthentication", "IAMDatabaseAuthenticationEnabled"),
    ("EnablePerformanceInsights", "PerformanceInsightsEnabled"),
];

pub(super) const TABLE: Table = Table {
    name: "rds",
    title: "RDS",
    endpoint: Endpoint::new(&[Protocol::Query], "rds", ""),
    kinds: &[
        Kind {
            name: GROUP,
            key: &["DBSubnetGroupName"],
            canonical: |_, name| name.to_lowercase(),
            made: r#"{ "DBSubnetGroupArn": "arn:{partition}:rds:{region}:{account}:subgrp:{DBSubnetGroupName}" }"#,
            defaults: r#"{ "SubnetGroupStatus": "Complete", "SupportedNetworkTypes": ["IPV4"] }"#,
            completed: with_subnets,
            arn: "DBSubnetGroupArn",
            missing: ("DBSubnetGroupNotFoundFault", "DB subnet group '{key}' does not exist."),
            exists: ("DBSubnetGroupAlreadyExistsFault", "The DB subnet group '{DBSubnetGroupName}' already exists."),
            promises: "its subnets are those of EC2's operations",
            ..Kind::PLAIN
        },
        Kind {
            name: INSTANCE,
            key: &["DBInstanceIdentifier"],
            canonical: |_, name| name.to_lowercase(),
            id: Some(("DbiResourceId", "db-{HEX16}")),
            made: r#"{
                "DBInstanceArn": "arn:{partition}:rds:{region}:{account}:db:{DBInstanceIdentifier}",
                "InstanceCreateTime": "{now}",
                "Endpoint": {
                    "Address": "{DBInstanceIdentifier}.{hex16}.{region}.rds.amazonaws.com", "HostedZoneId": "Z{HEX16}"
                }
            }"#,
            defaults: r#"{
                "DBInstanceStatus": "available", "MultiAZ": false, "AutoMinorVersionUpgrade": true,
                "PubliclyAccessible": false, "StorageType": "gp2", "StorageEncrypted": false,
                "BackupRetentionPeriod": 1, "PreferredBackupWindow": "05:00-05:30",
                "PreferredMaintenanceWindow": "mon:06:00-mon:06:30", "CopyTagsToSnapshot": false,
                "MonitoringInterval": 0, "CACertificateIdentifier": "rds-ca-rsa2048-g1", "DeletionProtection": false,
                "IAMDatabaseAuthenticationEnabled": false, "PerformanceInsightsEnabled": false, "NetworkType": "IPV4",
                "BackupTarget": "region", "CustomerOwnedIpEnabled": false, "DedicatedLogVolume": false
            }"#,
            completed: with_engine,
            arn: "DBInstanceArn",
            shown_tags: "TagList",
            missing: ("DBInstanceNotFoundFault", "DBInstance {key} not found."),
            exists: ("DBInstanceAlreadyExistsFault", "DB instance already exists"),
            of: Some(GROUP),
            holds: Some((
                "InvalidDBSubnetGroupStateFault",
                "Cannot delete the subnet group '{DBSubnetGroupName}' because at least one database instance is still using it.",
            )),
            promises: "no database answers at its endpoint",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateDBSubnetGroup", Does::Create, GROUP, ONE_GROUP),
        Operation::new("DescribeDBSubnetGroups", Does::List, GROUP, r#"{ "DBSubnetGroups": ["{*}"] }"#)
            .by(&[By::Named("DBSubnetGroupName", "DBSubnetGroupName")]),
        Operation::new("ModifyDBSubnetGroup", Does::Change, GROUP, ONE_GROUP),
        Operation::new("DeleteDBSubnetGroup", Does::Delete, GROUP, "{}"),
        Operation::new("CreateDBInstance", Does::Create, INSTANCE, ONE_INSTANCE)
            .forgets(FORGOTTEN)
            .prepared(lower_window),
        Operation::new("DescribeDBInstances", Does::List, INSTANCE, r#"{ "DBInstances": ["{*}"] }"#).by(&[
            By::Named("DBInstanceIdentifier", "DBInstanceIdentifier"),
            By::Filter("db-instance-id", "DBInstanceIdentifier"),
            By::Filter("dbi-resource-id", "DbiResourceId"),
            By::Filter("engine", "Engine"),
        ]),
        Operation::new("ModifyDBInstance", Does::Change, INSTANCE, ONE_INSTANCE)
            .forgets(FORGOTTEN)
            .prepared(lower_window),
        Operation::new("DeleteDBInstance", Does::Delete, INSTANCE, ONE_INSTANCE).prepared(check_unprotected),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "TagList": "{tags}" }"#),
        Operation::new("AddTagsToResource", Does::Tag, "", "{}"),
        Operation::new("RemoveTagsFromResource", Does::Untag, "", "{}"),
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
const ONE_INSTANCE: &str = r#"{ "DBInstance": "{*}" }"#;
const FORGOTTEN: &[&str] = &["MasterUserPassword", "TdeCredentialPassword", "ApplyImmediately", "DBSecurityGroups"];

fn texts<'a>(members: &'a Members, name: &str) -> Vec<&'a str> {
    members.get(name).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str).collect()
}

/// The subnets of a group with their zones, and its VPC.
pub(super) fn with_subnets(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let ids = texts(members, "SubnetIds");
    let known = records.state.known_subnets(records.scope);
    let zone = |id: &str| known.iter().find(|one| &*one.id == id).map(|one| one.availability_zone.to_string());
    if let Some(missing) = ids.iter().find(|id| zone(id).is_none()) {
        let text = format!("The requested subnet '{missing}' doesn't exist.");
        return Err(AwsError::new(ExceptionName::Own("InvalidSubnet"), text));
    }
    let vpc = ids.first().map(|id| records.state.vpc_of(id));
    let subnet = |id: &&str| json!({ "SubnetIdentifier": id, "SubnetAvailabilityZone": { "Name": zone(id) }, "SubnetStatus": "Active" });
    let subnets: Value = ids.iter().map(subnet).collect();
    members.insert("Subnets".to_owned(), subnets);
    members.insert("VpcId".to_owned(), json!(vpc));
    lowered(members, "DBSubnetGroupName");
    Ok(())
}

/// RDS knows names in small letters alone.
fn lowered(members: &mut Members, name: &str) {
    if let Some(Value::String(text)) = members.get_mut(name) {
        *text = text.to_lowercase();
    }
}

/// RDS accepts the days of a maintenance window in any case, and returns them in lower case.
fn lower_window(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    lowered(given, "PreferredMaintenanceWindow");
    Ok(())
}

fn check_unprotected(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (_, instance) = records.named(records.kind(INSTANCE), given)?;
    if instance.members.get("DeletionProtection") == Some(&Value::Bool(true)) {
        let text = "Cannot delete protected DB Instance, please disable deletion protection and try again.";
        return Err(AwsError::new(ExceptionName::Own("InvalidParameterCombination"), text));
    }
    Ok(())
}

/// What follows from an instance's engine, groups and subnets.
fn with_engine(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    if members.contains_key("NewDBInstanceIdentifier") {
        return Err(records.invalid("An instance can't have another name here."));
    }
    for (asked, shown) in RENAMED {
        if let Some(value) = members.remove(asked) {
            members.insert(shown.to_owned(), value);
        }
    }
    lowered(members, "DBInstanceIdentifier");
    let engine = members.get("Engine").and_then(Value::as_str).unwrap_or_default().to_owned();
    let known = ENGINES.iter().find(|(name, ..)| engine.starts_with(name));
    let (_, port, version, licence) = known.ok_or_else(|| records.invalid(format!("Invalid DB engine: {engine}")))?;
    members.entry("EngineVersion").or_insert_with(|| json!(version));
    members.entry("LicenseModel").or_insert_with(|| json!(licence));
    let port = members.entry("Port").or_insert_with(|| json!(port)).clone();
    if let Some(Value::Object(endpoint)) = members.get_mut("Endpoint") {
        endpoint.insert("Port".to_owned(), port);
    }
    let version = members.get("EngineVersion").and_then(Value::as_str).unwrap_or_default();
    let major = version.split('.').next().unwrap_or_default();
    let (parameters, options) = (format!("default.{engine}{major}"), format!("default:{engine}-{major}"));
    let given = |name: &str, other: String| members.get(name).cloned().unwrap_or_else(|| json!(other));
    let parameters = json!([{
        "DBParameterGroupName": given("DBParameterGroupName", parameters), "ParameterApplyStatus": "in-sync",
    }]);
    let options = json!([{ "OptionGroupName": given("OptionGroupName", options), "Status": "in-sync" }]);
    let groups = texts(members, "VpcSecurityGroupIds");
    let groups: Value = groups.iter().map(|id| json!({ "VpcSecurityGroupId": id, "Status": "active" })).collect();
    let subnets = records.named(records.kind(GROUP), members).ok().map(|(_, group)| group.members);
    let zone =
        subnets.as_ref().and_then(|group| group.get("Subnets")?.get(0)?.get("SubnetAvailabilityZone")?.get("Name"));
    let zone = zone.cloned().unwrap_or_else(|| json!(format!("{}a", records.scope.region)));
    members.entry("AvailabilityZone").or_insert(zone);
    for (name, value) in [
        ("DBParameterGroups", parameters),
        ("OptionGroupMemberships", options),
        ("VpcSecurityGroups", groups),
        ("DBSubnetGroup", json!(subnets)),
    ] {
        members.insert(name.to_owned(), value);
    }
    Ok(())
}
