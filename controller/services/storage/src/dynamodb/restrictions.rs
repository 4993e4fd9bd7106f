//! The settings of tables that AWS refuses, and that earlier releases accepted.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::resources::items;
use drydock_kit::{AwsError, Query, Restriction, Violations, refused};
use serde::Deserialize as _;
use serde_json::Value;

use super::UPDATES;
use super::definition::{Definition, Index, KeyElement, Layout, table_name};

/// AWS's quotas.
const GLOBAL_INDEXES_MAX: usize = 20;
const LOCAL_INDEXES_MAX: usize = 5;
const INVALID: &str = "ValidationException";

pub(crate) static DEFINITION: Restriction = Restriction::new(&["dynamodb:CreateTable"], judge_creation);

pub(crate) static UPDATE: Restriction =
    Restriction::new(&["dynamodb:UpdateTable", "dynamodb:UpdateTimeToLive"], judge_update);

fn require(holds: bool, origin: Origin, problem: &str) -> Result<(), AwsError> {
    if holds {
        Ok(())
    } else {
        Err(refused(origin, INVALID, format!("One or more parameter values were invalid: {problem}")))
    }
}

fn check_name(field: &str, name: &str) -> Result<(), AwsError> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
    let mut violations = Violations::default();
    violations.pattern(field, name, "[a-zA-Z0-9_.-]+", is_plain);
    violations.length(field, name, 3..=255);
    violations.finish(INVALID)
}

fn check_key(layout: &Layout, key: &[KeyElement]) -> Result<(), AwsError> {
    if key.first().is_none_or(|first| first.key_type != "HASH") {
        return Err(refused(Aws, INVALID, "Invalid KeySchema: The first KeySchemaElement is not a HASH key type"));
    }
    let names: BTreeSet<&str> = key.iter().map(|element| element.attribute_name.as_str()).collect();
    require(
        names.len() == key.len(),
        Aws,
        "Both the Hash Key and the Range Key element in the KeySchema have the same name",
    )?;
    let missing: Vec<&str> = names.into_iter().filter(|name| layout.type_of(name).is_none()).collect();
    let problem =
        format!("Some index key attributes are not defined in AttributeDefinitions. Keys: [{}]", missing.join(", "));
    require(missing.is_empty(), Aws, &problem)
}

fn check_index(layout: &Layout, index: &Index) -> Result<(), AwsError> {
    check_name("indexName", &index.index_name)?;
    check_key(layout, &index.key_schema)?;
    let has_attributes = index.projection.get("NonKeyAttributes").is_some_and(|names| !items(names).is_empty());
    match index.projection.get("ProjectionType").and_then(Value::as_str) {
        None => require(false, Aws, "Unknown ProjectionType: null"),
        Some("INCLUDE") => {
            require(has_attributes, Aws, "ProjectionType is INCLUDE, but NonKeyAttributes is not specified")
        }
        Some(kind) => {
            require(!has_attributes, Aws, &format!("ProjectionType is {kind}, but NonKeyAttributes is specified"))
        }
    }
}

fn check_indexes(layout: &Layout) -> Result<(), AwsError> {
    let problem = format!("GlobalSecondaryIndex count exceeds the per-table limit of {GLOBAL_INDEXES_MAX}");
    require(layout.global_secondary_indexes.len() <= GLOBAL_INDEXES_MAX, Aws, &problem)?;
    let problem = format!("Number of LocalSecondaryIndexes exceeds per-table limit of {LOCAL_INDEXES_MAX}");
    require(layout.local_secondary_indexes.len() <= LOCAL_INDEXES_MAX, Aws, &problem)?;
    let mut names = BTreeSet::new();
    for index in layout.indexes() {
        check_index(layout, index)?;
        require(names.insert(&index.index_name), Aws, &format!("Duplicate index name: {}", index.index_name))?;
    }
    for Index { index_name, key_schema, .. } in &layout.local_secondary_indexes {
        let problem =
            "Table KeySchema does not have a range key, which is required when specifying a LocalSecondaryIndex";
        require(layout.key_schema.len() == 2, Aws, problem)?;
        require(
            key_schema.len() == 2,
            Aws,
            &format!("Index KeySchema does not have a range key for index: {index_name}"),
        )?;
        let problem = format!(
            "Index KeySchema does not have the same leading hash key as table KeySchema for index: {index_name}"
        );
        require(key_schema.first() == layout.key_schema.first(), Aws, &problem)?;
    }
    Ok(())
}

fn check_billing(request: &Value) -> Result<(), AwsError> {
    for part in std::iter::once(request).chain(items(&request["GlobalSecondaryIndexes"])) {
        let units = ["ReadCapacityUnits", "WriteCapacityUnits"];
        let are_set = units.map(|field| part["ProvisionedThroughput"][field].as_i64() > Some(0));
        if request["BillingMode"] == "PAY_PER_REQUEST" {
            let problem =
                "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is PAY_PER_REQUEST";
            require(!are_set.contains(&true), Aws, problem)?;
        } else if let Some(index) = part["IndexName"].as_str() {
            require(
                !are_set.contains(&false),
                Aws,
                &format!("ProvisionedThroughput must be specified for index: {index}"),
            )?;
        } else {
            let problem =
                "ReadCapacityUnits and WriteCapacityUnits must both be specified when BillingMode is PROVISIONED";
            require(!are_set.contains(&false), Aws, problem)?;
        }
    }
    Ok(())
}

fn check_stream(request: &Value) -> Result<(), AwsError> {
    let stream = &request["StreamSpecification"];
    let is_complete = stream["StreamEnabled"] != true || stream["StreamViewType"].is_string();
    require(is_complete, Aws, "StreamViewType is required when StreamEnabled is true")
}

fn judge_creation(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let Ok(layout) = Layout::deserialize(request) else { return Ok(()) };
    let Some(name) = request["TableName"].as_str() else { return Ok(()) };
    check_name("tableName", if name.starts_with("arn:") { table_name(name) } else { name })?;
    require(layout.key_schema.len() <= 2, Aws, "KeySchema can have at most two elements")?;
    check_key(&layout, &layout.key_schema)?;
    if layout.key_schema.get(1).is_some_and(|second| second.key_type != "RANGE") {
        return Err(refused(Aws, INVALID, "Invalid KeySchema: The second KeySchemaElement is not a RANGE key type"));
    }
    check_indexes(&layout)?;
    let used: BTreeSet<&str> = layout.key_attributes().collect();
    let problem =
        "Number of attributes in KeySchema does not exactly match number of attributes defined in AttributeDefinitions";
    require(used.len() == layout.attribute_definitions.len(), Aws, problem)?;
    check_billing(request)?;
    check_stream(request)
}

fn judge_update(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let table = request["TableName"].as_str().and_then(|name| Definition::find(query.state, query.scope, name));
    let Some(table) = table else { return Ok(()) };
    let Ok(declared) = Layout::deserialize(request) else { return Ok(()) };
    let expires = table.expiry_attribute().is_some();
    if request["TimeToLiveSpecification"]["Enabled"] == expires {
        return Err(refused(
            Aws,
            INVALID,
            format!("TimeToLive is already {}", if expires { "enabled" } else { "disabled" }),
        ));
    }
    check_stream(request)?;
    let has_stream = table.latest_stream_arn.is_some();
    if request["StreamSpecification"]["StreamEnabled"] == has_stream {
        let problem = if has_stream { "Table already has an enabled stream" } else { "Table has no stream to disable" };
        return Err(refused(Aws, INVALID, format!("{problem}: TableName: {}", table.table_name)));
    }
    if request["BillingMode"] == "PAY_PER_REQUEST" {
        check_billing(request)?;
    }
    let lacks_throughput = request["BillingMode"] == "PROVISIONED" && request["ProvisionedThroughput"].is_null();
    require(!lacks_throughput, Aws, "ProvisionedThroughput must be specified when BillingMode is PROVISIONED")?;
    let updates = items(&request[UPDATES]);
    if updates.iter().filter(|update| update.get("Update").is_none()).count() > 1 {
        let text = "Subscriber limit exceeded: Only 1 online index can be created or deleted simultaneously per table";
        return Err(refused(Aws, "LimitExceededException", text));
    }
    let exists = |name: &str| table.layout.indexes().any(|index| index.index_name == name);
    for update in updates {
        if let Ok(index) = Index::deserialize(&update["Create"]) {
            require(!exists(&index.index_name), Aws, "Attempting to create an index which already exists")?;
            check_index(&declared, &index)?;
        }
        let mut changed = ["Delete", "Update"].into_iter().filter_map(|verb| update[verb]["IndexName"].as_str());
        if let Some(name) = changed.find(|name| !exists(name)) {
            let text = format!("Requested resource not found: Index: {name} not found");
            return Err(refused(Origin::missing(&name), "ResourceNotFoundException", text));
        }
    }
    Ok(())
}
