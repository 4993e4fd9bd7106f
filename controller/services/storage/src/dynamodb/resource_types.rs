//! CloudFormation's `AWS::DynamoDB::*`. A global table, which is what the CDK's `TableV2` creates, exists only in its stack's region.

use std::cell::RefCell;

use drydock_kit::Origin;
use drydock_kit::Premise;
use drydock_kit::resources::{ResourceType, Run, Step, Stop, entries, items, text};
use drydock_kit::table::rows::set;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::definition::{Definition, Index};
use super::destinations::PRECISION;

const SETTINGS: &str =
    "BillingMode DeletionProtectionEnabled OnDemandThroughput ProvisionedThroughput TableClass WarmThroughput";
const INDEXES: &str = "GlobalSecondaryIndexes";
const RECOVERY: &str = "PointInTimeRecoverySpecification";
const TTL: &str = "TimeToLiveSpecification";
const DESTINATION: &str = "KinesisStreamSpecification";

const PLAIN_TABLE: ResourceType =
    as_table(ResourceType::new("AWS::DynamoDB::Table", put_table, delete_table).defaults(defaults));
pub(crate) const TYPES: &[ResourceType] =
    &[PLAIN_TABLE, as_table(ResourceType::new("AWS::DynamoDB::GlobalTable", put_global_table, delete_table))];

const fn as_table(resource_type: ResourceType) -> ResourceType {
    resource_type.named("TableName", 255).replaced_by("KeySchema LocalSecondaryIndexes")
}

fn delete_table(run: &Run<'_>) -> Step {
    run.remove("dynamodb:DeleteTable", json!({ "TableName": run.name }))
}

fn defaults(run: &Run<'_>) -> Value {
    // A table that is billed per request must not be given a throughput.
    run.defaults_of("dynamodb:CreateTable", "", json!({ "ProvisionedThroughput": null, "TableClass": "STANDARD" }))
}

fn put_table(run: &Run<'_>) -> Step {
    let table = json!({ "TableName": run.name });
    if run.is_new() {
        let fields = format!("AttributeDefinitions {INDEXES} KeySchema LocalSecondaryIndexes {SETTINGS}");
        run.call("dynamodb:CreateTable", run.request(&fields, table.clone()))?;
        run.created(run.name, "");
    } else if run.changed(SETTINGS) {
        let mut request = run.changes(SETTINGS, table.clone());
        // DynamoDB takes this mode only with a throughput, and so notices a template that has dropped the throughput.
        let drops_throughput = run.changed("ProvisionedThroughput") && !run.has("ProvisionedThroughput");
        if run.get("BillingMode") != "PAY_PER_REQUEST" && (drops_throughput || run.changed("BillingMode")) {
            request["BillingMode"] = run.or("BillingMode", "PROVISIONED");
            request = run.request("ProvisionedThroughput", request);
        }
        run.call("dynamodb:UpdateTable", request)?;
    }
    // A rollback follows an update that has made only some of its changes, and DynamoDB refuses to undo a change that wasn't made.
    let current = Definition::find(run.query.state, run.query.scope, run.name).ok_or_else(|| run.missing())?;
    update_features(run, &current)?;
    let description = run.read("dynamodb:DescribeTable", &table, "/Table")?;
    for (attribute, field) in [("Arn", "TableArn"), ("StreamArn", "LatestStreamArn"), ("TableId", "TableId")] {
        if let Some(value) = description.get(field) {
            run.set(attribute, value.clone());
        }
    }
    if run.changed(RECOVERY) {
        run.call("dynamodb:UpdateContinuousBackups", run.request(RECOVERY, table))?;
    }
    update_ttl(run, &current)?;
    update_policy_and_insights(run)?;
    update_destination(run, &current)?;
    run.retag_as_usual("dynamodb", &json!({ "ResourceArn": run.attribute("Arn") }))
}

/// Brings the stream, the encryption and the global indexes up to date.
fn update_features(run: &Run<'_>, current: &Definition) -> Step {
    let update = |field: &str, value: Value| {
        run.call(
            "dynamodb:UpdateTable",
            run.request("AttributeDefinitions", json!({ "TableName": run.name, field: value })),
        )
    };
    if run.changed("StreamSpecification") {
        let old_view = current.latest_stream_arn.as_ref().map(|_| crate::dynamodb_streams::view_type(current));
        let view = run.get("StreamSpecification")["StreamViewType"].as_str();
        if view != old_view && old_view.is_some() {
            update("StreamSpecification", json!({ "StreamEnabled": false }))?;
        }
        if view != old_view && view.is_some() {
            update("StreamSpecification", json!({ "StreamEnabled": true, "StreamViewType": view }))?;
        }
    }
    if run.changed("SSESpecification") {
        let encryption = run.get("SSESpecification");
        update(
            "SSESpecification",
            json!({ "Enabled": encryption["SSEEnabled"] == true, "KMSMasterKeyId": encryption["KMSMasterKeyId"] }),
        )?;
    }
    if run.updated(INDEXES) {
        let updates = index_updates(run, &current.layout.global_secondary_indexes);
        if !updates.is_empty() {
            update(super::UPDATES, updates.into())?;
        }
    }
    Ok(())
}

/// An index whose key or projection has changed is replaced.
fn index_updates(run: &Run<'_>, current: &[Index]) -> Vec<Value> {
    let existing = |index: &Value| Index::deserialize(index).ok().filter(|index| current.contains(index));
    let kept: Vec<Index> = items(run.get(INDEXES)).iter().filter_map(existing).collect();
    let removed = run.removed(INDEXES).into_iter().filter_map(existing).filter(|index| !kept.contains(index));
    let deletions = removed.map(|index| json!({ "Delete": { "IndexName": index.index_name } }));
    let changes = run.added(INDEXES).into_iter().map(|index| {
        let verb = if existing(index).is_some() { "Update" } else { "Create" };
        json!({ verb: index })
    });
    deletions.chain(changes).collect()
}

fn update_ttl(run: &Run<'_>, current: &Definition) -> Step {
    let old = current.expiry_attribute();
    let new = run.get(TTL)["AttributeName"].as_str().filter(|_| run.get(TTL)["Enabled"] == true);
    if run.changed(TTL) && old != new {
        let setting = json!({ "Enabled": new.is_some(), "AttributeName": new.or(old) });
        run.call("dynamodb:UpdateTimeToLive", json!({ "TableName": run.name, TTL: setting }))?;
    }
    Ok(())
}

fn update_destination(run: &Run<'_>, current: &Definition) -> Step {
    let old = current.destination().unwrap_or(&Value::Null);
    let new = run.get(DESTINATION);
    let differs = ["StreamArn", PRECISION].into_iter().any(|field| old[field] != new[field]);
    for (verb, destination) in [("Disable", old), ("Enable", new)] {
        if run.changed(DESTINATION) && differs && !destination.is_null() {
            let request = json!({
                "TableName": run.name, "StreamArn": destination["StreamArn"], "EnableKinesisStreamingConfiguration": { PRECISION: destination[PRECISION] },
            });
            run.call(&format!("dynamodb:{verb}KinesisStreamingDestination"), request)?;
        }
    }
    Ok(())
}

fn update_policy_and_insights(run: &Run<'_>) -> Step {
    if run.changed("ResourcePolicy") {
        let policy = run.get("ResourcePolicy").get("PolicyDocument").map(text);
        let verb = if policy.is_some() { "Put" } else { "Delete" };
        run.call(
            &format!("dynamodb:{verb}ResourcePolicy"),
            json!({ "ResourceArn": run.attribute("Arn"), "Policy": policy }),
        )?;
    }
    if run.changed("ContributorInsightsSpecification") {
        let insights = run.get("ContributorInsightsSpecification");
        let action = if insights["Enabled"] == true { "ENABLE" } else { "DISABLE" };
        let request = json!({ "TableName": run.name, "ContributorInsightsAction": action, "ContributorInsightsMode": insights["Mode"] });
        run.call("dynamodb:UpdateContributorInsights", request)?;
    }
    Ok(())
}

/// The properties of a global table with those of its replica in a region, which together describe a plain table.
fn in_region(properties: &Value, region: &str) -> Option<Value> {
    let replica = items(&properties["Replicas"]).iter().find(|replica| replica["Region"] == region)?;
    let mut table = set(properties.clone());
    for (name, value) in entries(replica) {
        table.entry(name).or_insert_with(|| value.clone());
    }
    let mut table = Value::Object(table);
    add_throughput(&mut table, replica);
    for index in table.get_mut(INDEXES).and_then(Value::as_array_mut).into_iter().flatten() {
        let regional = items(&replica[INDEXES]).iter().find(|other| other["IndexName"] == index["IndexName"]);
        add_throughput(index, regional.unwrap_or(replica));
    }
    Some(table)
}

/// A provisioned global table or index has the least capacity that its scaling allows.
fn add_throughput(table_or_index: &mut Value, replica: &Value) {
    let reads = &replica["ReadProvisionedThroughputSettings"];
    let reads = reads.get("ReadCapacityUnits").unwrap_or(&reads["ReadCapacityAutoScalingSettings"]["MinCapacity"]);
    let writes =
        &table_or_index["WriteProvisionedThroughputSettings"]["WriteCapacityAutoScalingSettings"]["MinCapacity"];
    if !reads.is_null() && !writes.is_null() {
        let throughput = json!({ "ReadCapacityUnits": reads, "WriteCapacityUnits": writes });
        table_or_index["ProvisionedThroughput"] = throughput;
    }
}

fn put_global_table(run: &Run<'_>) -> Step {
    let region = &run.query.scope.region;
    let properties = in_region(run.properties, region)
        .ok_or_else(|| Stop::failed(Origin::Given(Premise::Scope), "Replicas must include the stack's region."))?;
    let before = in_region(run.before, region).unwrap_or(Value::Null);
    // A property that the handler doesn't read is reported as having no effect, which is true of further replicas.
    if items(&run.properties["Replicas"]).len() == 1 {
        let _ = run.get("Replicas");
    }
    let plain = Run {
        properties: &properties,
        before: &before,
        tag_property: "Tags",
        report: RefCell::new(run.report.take()),
        ..*run
    };
    let result = PLAIN_TABLE.deploy(&plain);
    run.report.swap(&plain.report);
    result
}
