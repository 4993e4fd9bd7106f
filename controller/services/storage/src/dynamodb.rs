//! DynamoDB's tables and their items. The controller's engine evaluates the requests about items, and [`commit`] stores their effects.

pub mod access;
pub mod adoption;
pub mod commit;
pub mod condition_keys;
pub mod definition;
mod description;
mod destinations;
mod events;
mod expression;
mod items;
pub mod lost;
mod reserved;
mod resource_types;
pub(crate) mod restrictions;
pub(crate) mod room;
mod settings;
pub mod statement;
pub mod store;
mod tables;
mod upkeep;
mod validation;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::table::template::join;
use drydock_kit::table::{Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE};
use drydock_kit::{AwsError, Protocol, SCHEMA_KEPT_DATA};
pub(crate) use resource_types::TYPES;
use serde_json::{Value, json};

const TABLE_KIND: &str = "table";
const ITEM: &str = "item";
const UPDATES: &str = "GlobalSecondaryIndexUpdates";

pub(super) const TABLE: Table = Table {
    name: "dynamodb",
    title: "DynamoDB",
    endpoint: Endpoint::new(&[Protocol::Json10], "dynamodb", "DynamoDB_20120810."),
    kinds: &[
        Kind {
            name: TABLE_KIND,
            key: &["TableName"],
            canonical: |_, name| definition::table_name(name).to_owned(),
            made: r#"{
            "TableArn": "arn:{partition}:dynamodb:{region}:{account}:table/{TableName}",
            "TableId": "{uuid}",
            "CreationDateTime": "{now}"
        }"#,
            defaults: r#"{
            "TableStatus": "ACTIVE", "ItemCount": 0, "TableSizeBytes": 0, "DeletionProtectionEnabled": false,
            "BillingMode": "PROVISIONED",
            "ProvisionedThroughput": { "ReadCapacityUnits": 0, "WriteCapacityUnits": 0, "NumberOfDecreasesToday": 0 },
            "TimeToLiveSpecification": { "Enabled": false },
            "PointInTimeRecoverySpecification": { "PointInTimeRecoveryEnabled": false }
        }"#,
            maps: &["ProvisionedThroughput"],
            completed: described,
            arn: "TableArn",
            needs: &["KeySchema", "AttributeDefinitions"],
            missing: ("ResourceNotFoundException", "Requested resource not found: Table: {key} not found"),
            exists: ("ResourceInUseException", "Table already exists: {TableName}"),
            acts: true,
            promises: "[the table](../services/dynamodb.md) has items, indexes, TTL and a stream; capacity and backups have no effect",
            ..Kind::PLAIN
        },
        Kind {
            name: ITEM,
            key: &["TableName", "Key"],
            of: Some(TABLE_KIND),
            acts: true,
            promises: "items can be written, read, queried and scanned, also in batches and transactions",
            ..Kind::PLAIN
        },
        settings::POLICY,
        settings::INSIGHTS,
    ],
    operations: &[
        tables::extend(&tables::CREATE, tables::create).on_leader(|leader, given| {
            tables::screen_name(leader, given)?;
            tables::resolve_key(leader, given)
        }),
        Operation::new("DescribeTable", Does::Answer(description::describe_table), TABLE_KIND, ""),
        tables::extend(&tables::UPDATE, tables::update).on_leader(|leader, given| {
            tables::screen_replicas(leader, given)?;
            tables::resolve_key(leader, given)
        }),
        tables::extend(&tables::DELETE, tables::delete),
        Operation::new("ListTables", Does::List, TABLE_KIND, r#"{ "TableNames": ["{TableName}"] }"#),
        Operation::new("DescribeContinuousBackups", Does::Answer(settings::describe_backups), TABLE_KIND, ""),
        tables::extend(&tables::UPDATE_BACKUPS, tables::update_backups),
        Operation::new(
            "DescribeTimeToLive",
            Does::Get,
            TABLE_KIND,
            r#"{ "TimeToLiveDescription": "{TimeToLiveDescription}" }"#,
        ),
        tables::extend(&tables::UPDATE_TTL, tables::update_ttl),
        Operation::new("PutItem", Does::Decide(items::put), ITEM, "{}").prepared(adoption::check_released),
        Operation::new("GetItem", Does::Answer(items::get), ITEM, "{}").prepared(adoption::check_released),
        Operation::new("DeleteItem", Does::Decide(items::delete), ITEM, "{}").prepared(adoption::check_released),
        Operation::new("Query", ENGINE_READS, ITEM, ""),
        Operation::new("Scan", ENGINE_READS, ITEM, ""),
        Operation::new("BatchGetItem", ENGINE_READS, ITEM, ""),
        Operation::new("TransactGetItems", ENGINE_READS, ITEM, ""),
        after_upgrade("UpdateItem", ENGINE_WRITES, ITEM),
        after_upgrade("BatchWriteItem", ENGINE_WRITES, ITEM),
        after_upgrade("TransactWriteItems", ENGINE_WRITES, ITEM),
        after_upgrade("ExecuteStatement", ENGINE_WRITES, ITEM),
        after_upgrade("BatchExecuteStatement", ENGINE_WRITES, ITEM),
        after_upgrade("ExecuteTransaction", ENGINE_WRITES, ITEM),
        after_upgrade(commit::OPERATION, Does::Apply(commit::commit_items), TABLE_KIND).internal(),
        after_upgrade(adoption::OPERATION, Does::Apply(adoption::adopt_table), TABLE_KIND).internal(),
        after_upgrade(upkeep::OPERATION, Does::Apply(upkeep::step), TABLE_KIND).internal(),
        after_upgrade("EnableKinesisStreamingDestination", Does::Decide(destinations::enable), TABLE_KIND),
        after_upgrade("UpdateKinesisStreamingDestination", Does::Decide(destinations::update), TABLE_KIND),
        after_upgrade("DisableKinesisStreamingDestination", Does::Decide(destinations::disable), TABLE_KIND),
        Operation::new("DescribeKinesisStreamingDestination", Does::Answer(destinations::describe), TABLE_KIND, ""),
        Operation::added("PutResourcePolicy", Does::Put, settings::POLICY.name, WHOLE)
            .on_leader(|_, request| crate::screen_policy(request, "Policy", "ValidationException"))
            .prepared(settings::find_policy)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetResourcePolicy", Does::Get, settings::POLICY.name, WHOLE).prepared(settings::find_policy),
        Operation::added("DeleteResourcePolicy", Does::Forget, settings::POLICY.name, WHOLE)
            .prepared(settings::find_policy)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("UpdateContributorInsights", Does::Put, settings::INSIGHTS.name, WHOLE)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DescribeContributorInsights",
            Does::Answer(settings::describe_insights),
            settings::INSIGHTS.name,
            "",
        ),
        Operation::new("ListTagsOfResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceArn",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "Requested resource not found: ResourcArn: {arn} not found"),
    },
    pages: Pages { size: "Limit", from: "ExclusiveStartTableName", next: "LastEvaluatedTableName" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};

/// The controller takes these requests before they reach the state.
const ENGINE_READS: Does = Does::Answer(|records, _| Err(records.invalid(Gap, NO_ENGINE)));
const ENGINE_WRITES: Does = Does::Decide(|records, _| Err(records.invalid(Gap, NO_ENGINE)));
const NO_ENGINE: &str = "Drydock supports this operation only in a running cluster.";

const fn after_upgrade(name: &'static str, does: Does, kind: &'static str) -> Operation {
    Operation::added(name, does, kind, "").since(SCHEMA_KEPT_DATA, None)
}

const DESCRIPTION: &str = r#"{ "TableDescription": "{*}" }"#;
const BACKUPS: &str = r#"{
    "ContinuousBackupsDescription": {
        "ContinuousBackupsStatus": "ENABLED", "PointInTimeRecoveryDescription": "{PointInTimeRecoveryDescription}"
    }
}"#;

fn check_unprotected(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (_, table) = records.named(records.kind(TABLE_KIND), given)?;
    if table.members.get("DeletionProtectionEnabled") == Some(&Value::Bool(true)) {
        return Err(records.invalid(Aws,
            "Resource cannot be deleted as it is currently protected against deletion. Disable deletion protection first.",
        ));
    }
    Ok(())
}

/// What DynamoDB calls otherwise in its answers.
fn described(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let get =
        |path: &str| members.get(path.split('.').next()?)?.pointer(&format!("/{}", path.split('.').nth(1)?)).cloned();
    let is_on = |path: &str| get(path) == Some(Value::Bool(true));
    let word = |is_on: bool| if is_on { "ENABLED" } else { "DISABLED" };
    let lives = json!({
        "TimeToLiveStatus": word(is_on("TimeToLiveSpecification.Enabled")),
        "AttributeName": get("TimeToLiveSpecification.AttributeName"),
    });
    let recovery = word(is_on("PointInTimeRecoverySpecification.PointInTimeRecoveryEnabled"));
    let (encrypted, streams) = (is_on("SSESpecification.Enabled"), is_on("StreamSpecification.StreamEnabled"));
    let key = get("SSESpecification.KMSMasterKeyId");
    let sealed = json!({ "Status": "ENABLED", "SSEType": "KMS", "KMSMasterKeyArn": key });
    let class = members.get("TableClass").map(|class| json!({ "TableClass": class }));
    let billing = json!({ "BillingMode": members.get("BillingMode") });
    let label = match members.get(tables::STREAM_LABEL) {
        Some(Value::String(label)) => label.clone(),
        // Earlier releases label the stream with the table's time of creation.
        _ => members.get("CreationDateTime").map(ToString::to_string).unwrap_or_default(),
    };
    let stream = records.filling(&[members]).text("{TableArn}/stream/") + &label;
    for (name, value) in [
        ("TimeToLiveDescription", lives),
        ("PointInTimeRecoveryDescription", json!({ "PointInTimeRecoveryStatus": recovery })),
        ("SSEDescription", if encrypted { sealed } else { Value::Null }),
        ("LatestStreamLabel", if streams { json!(label) } else { Value::Null }),
        ("LatestStreamArn", if streams { json!(stream) } else { Value::Null }),
        ("TableClassSummary", json!(class)),
        ("BillingModeSummary", billing),
    ] {
        members.insert(name.to_owned(), without_nulls(value));
    }
    with_indices(records, members);
    Ok(())
}

/// An unset member is left out.
fn without_nulls(mut value: Value) -> Value {
    if let Value::Object(members) = &mut value {
        members.retain(|_, value| !value.is_null());
    }
    value
}

/// The indices of a table, with the changes that an update asks for.
fn with_indices(records: &Records<'_>, members: &mut Members) {
    let updates = members.remove(UPDATES).unwrap_or_default();
    for name in ["GlobalSecondaryIndexes", "LocalSecondaryIndexes"] {
        let is_global = name.starts_with("Global");
        let Some(Value::Array(mut indices)) = members.remove(name).or_else(|| is_global.then(|| json!([]))) else {
            continue;
        };
        for update in updates.as_array().into_iter().flatten().filter(|_| is_global) {
            let changed = |verb: &str| update.get(verb).cloned();
            let named = |one: &Value, other: &Value| one.get("IndexName") == other.get("IndexName");
            if let Some(gone) = changed("Delete") {
                indices.retain(|index| !named(index, &gone));
            }
            if let Some(Value::Object(more)) = changed("Update") {
                let other = Value::Object(more.clone());
                if let Some(Value::Object(index)) = indices.iter_mut().find(|index| named(index, &other)) {
                    join(index, more);
                }
            }
            indices.extend(changed("Create"));
        }
        for index in indices.iter_mut().filter_map(Value::as_object_mut) {
            let mut whole = records.filling(&[index, members]).members(
                r#"{
                    "IndexArn": "{TableArn}/index/{IndexName}", "IndexStatus": "ACTIVE", "ItemCount": 0, "IndexSizeBytes": 0,
                    "ProvisionedThroughput": { "ReadCapacityUnits": 0, "WriteCapacityUnits": 0, "NumberOfDecreasesToday": 0 }
                }"#,
            );
            join(&mut whole, std::mem::take(index));
            *index = whole;
        }
        if !indices.is_empty() {
            members.insert(name.to_owned(), Value::Array(indices));
        }
    }
}
