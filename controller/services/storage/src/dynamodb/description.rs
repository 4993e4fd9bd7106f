//! A stored table as responses describe it.

use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::{at, text};
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};

use super::{TABLE_KIND, store};

pub(super) const INDEXES: &str = "GlobalSecondaryIndexes";
/// The fields that are shown as they are stored.
const SHOWN: [&str; 17] = [
    "AttributeDefinitions",
    "CreationDateTime",
    "DeletionProtectionEnabled",
    INDEXES,
    "KeySchema",
    "LatestStreamArn",
    "LatestStreamLabel",
    "LocalSecondaryIndexes",
    "OnDemandThroughput",
    "ProvisionedThroughput",
    "SSEDescription",
    "TableArn",
    "TableClassSummary",
    "TableId",
    "TableName",
    "TableStatus",
    "WarmThroughput",
];
/// Each field of the warm throughput, the provisioned units that it follows, and AWS's default for an on-demand table.
const WARM_UNITS: [(&str, &str, u64); 2] = [
    ("ReadUnitsPerSecond", "ProvisionedThroughput.ReadCapacityUnits", 12_000),
    ("WriteUnitsPerSecond", "ProvisionedThroughput.WriteCapacityUnits", 4_000),
];

fn with_global_indexes(table: &mut Members, change: &dyn Fn(&mut Members)) {
    change(table);
    if let Some(Value::Array(indexes)) = table.get_mut(INDEXES) {
        indexes.iter_mut().filter_map(Value::as_object_mut).for_each(change);
    }
}

pub(super) fn render(records: &Records<'_>, stored: &Members) -> Members {
    let mut table = some(stored, &SHOWN);
    let contents = store::contents(records.state, records.scope, text(stored, "TableId"));
    table.extend(set(json!({
        "ItemCount": contents.items, "TableSizeBytes": contents.size,
        "StreamSpecification": stored.get("LatestStreamArn").and(stored.get("StreamSpecification")),
    })));
    if text(stored, "BillingMode") == "PAY_PER_REQUEST" {
        table.insert("BillingModeSummary".to_owned(), json!({ "BillingMode": "PAY_PER_REQUEST" }));
        let none = json!({ "ReadCapacityUnits": 0, "WriteCapacityUnits": 0, "NumberOfDecreasesToday": 0 });
        with_global_indexes(&mut table, &|part| drop(part.insert("ProvisionedThroughput".to_owned(), none.clone())));
    }
    table
}

pub(super) fn describe_table(records: &Records<'_>, request: &Members) -> Answered {
    let stored = records.named(records.kind(TABLE_KIND), request)?.1.members;
    let mut table = render(records, &stored);
    if let Some(billing) = table.get_mut("BillingModeSummary") {
        billing["LastUpdateToPayPerRequestDateTime"] = json!(stored.get("CreationDateTime"));
    }
    with_global_indexes(&mut table, &add_warm_throughput);
    Ok(set(json!({ "Table": table })))
}

/// Version 6 of Terraform's provider waits for this status after it has created any table.
fn add_warm_throughput(table_or_index: &mut Members) {
    for (field, source, default) in WARM_UNITS {
        let provisioned = at(table_or_index, source).and_then(Value::as_u64).filter(|units| *units > 0);
        if let Value::Object(throughput) = table_or_index.entry("WarmThroughput").or_insert(json!({})) {
            throughput.entry(field).or_insert(json!(provisioned.unwrap_or(default)));
            throughput.insert("Status".to_owned(), json!("ACTIVE"));
        }
    }
}

pub(super) fn of_creation(records: &Records<'_>, stored: &Members) -> Members {
    let mut table = render(records, stored);
    with_global_indexes(&mut table, &|part| {
        let status = if part.contains_key("IndexName") { "IndexStatus" } else { "TableStatus" };
        part.insert(status.to_owned(), json!("CREATING"));
        if let Some(Value::Object(throughput)) = part.get_mut("WarmThroughput") {
            throughput.insert("Status".to_owned(), json!("UPDATING"));
        }
    });
    set(json!({ "TableDescription": table }))
}

pub(super) fn of_update(records: &Records<'_>, before: &Members, after: &Members) -> Members {
    let mut table = render(records, after);
    let old = before.get("SSEDescription");
    let new = after.get("SSEDescription");
    if let Some(mut encryption) = old.or(new).filter(|_| old != new).cloned() {
        encryption["Status"] = json!("UPDATING");
        table.insert("SSEDescription".to_owned(), encryption);
    }
    set(json!({ "TableDescription": table }))
}
