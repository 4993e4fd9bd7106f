//! Creates, changes and deletes tables. The released declarations store the settings, and these functions add the effects on items and
//! streams. A change is complete at once, although its response shows AWS's transitional status.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::table::rows::{items, set};
use drydock_kit::table::template::{at, text};
use drydock_kit::table::{self, Answered, Does, Members, Operation, Records};
use drydock_kit::{Apply, AwsError, Leader, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, refused, time_text};
use serde_json::{Value, json};

use super::definition::{Definition, Index, Layout, table_name};
use super::description::{self, INDEXES};
use super::{BACKUPS, DESCRIPTION, TABLE, TABLE_KIND, UPDATES, adoption, check_unprotected, settings, upkeep};
use crate::dynamodb_streams;
use crate::proto::state::TableStream;

pub(super) const CREATE: Operation = Operation::new("CreateTable", Does::Create, TABLE_KIND, DESCRIPTION);
pub(super) const UPDATE: Operation = Operation::new("UpdateTable", Does::Change, TABLE_KIND, DESCRIPTION);
pub(super) const DELETE: Operation =
    Operation::new("DeleteTable", Does::Delete, TABLE_KIND, DESCRIPTION).prepared(check_unprotected);
pub(super) const UPDATE_BACKUPS: Operation =
    Operation::new("UpdateContinuousBackups", Does::Change, TABLE_KIND, BACKUPS);
pub(super) const UPDATE_TTL: Operation = Operation::new(
    "UpdateTimeToLive",
    Does::Change,
    TABLE_KIND,
    r#"{ "TimeToLiveSpecification": "{TimeToLiveSpecification}" }"#,
);

/// The stored field with the label of the latest stream.
pub(super) const STREAM_LABEL: &str = "StreamLabel";

/// A released write that has a function of its own in newer entries.
pub(super) const fn extend(released: &'static Operation, write: fn(&mut Apply<'_>, &Members) -> Answered) -> Operation {
    Operation::new(released.name, Does::Apply(write), TABLE_KIND, "").since(SCHEMA_KEPT_DATA, Some(released))
}

/// Replaces the id or alias of the table's key with the key's ARN. A key that Drydock doesn't have stays as it was given.
pub(super) fn resolve_key(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let Some(encryption) = request.get_mut("SSESpecification").filter(|setting| setting["Enabled"] == true) else {
        return Ok(());
    };
    let lookup = json!({ "KeyId": encryption["KMSMasterKeyId"].as_str().unwrap_or("alias/aws/dynamodb") });
    if let Ok(key) = table::read_by_name(leader, "kms", "DescribeKey", &lookup.to_string()) {
        encryption["KMSMasterKeyId"] = json!(text(&key, "KeyMetadata.Arn"));
    }
    Ok(())
}

/// A gRPC client may omit required fields, and [`create`] would notice this one only after its first change.
pub(super) fn screen_name(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    if request.contains_key("TableName") {
        Ok(())
    } else {
        Err(refused(Aws, TABLE.invalid, "The field TableName is required."))
    }
}

/// A replica that is accepted but never created would pass for AWS's behaviour.
pub(super) fn screen_replicas(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    if !items(request, "ReplicaUpdates").is_empty() {
        return Err(refused(Gap, TABLE.invalid, "Drydock doesn't support replicas of a table in other regions."));
    }
    Ok(())
}

fn records<'a>(apply: &'a Apply<'_>) -> Records<'a> {
    Records { now: apply.now, ..Records::new(&TABLE, apply.state, apply.scope) }
}

fn stored(apply: &Apply<'_>, request: &Members) -> Answered {
    Ok(records(apply).named(TABLE.kind(TABLE_KIND), request)?.1.members)
}

fn definition(apply: &Apply<'_>, request: &Members) -> Option<Definition> {
    Definition::find(apply.state, apply.scope, text(request, "TableName"))
}

/// Adds the label for a new stream, which differs from the labels of the table's earlier streams.
fn label_stream(apply: &Apply<'_>, request: &mut Members) {
    let tables = records(apply).filling(&[]).text("arn:{partition}:dynamodb:{region}:{account}:table");
    let name = table_name(text(request, "TableName"));
    let is_free = |label: &String| {
        apply.state.document::<TableStream>(apply.scope, &format!("{tables}/{name}/stream/{label}")).is_none()
    };
    let label = (apply.now..u64::MAX).map(|time| time_text(time, "")).find(is_free);
    request.insert(STREAM_LABEL.to_owned(), json!(label));
}

pub(super) fn create(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let mut fields = request.clone();
    let name = table_name(text(request, "TableName"));
    fields.insert("TableName".to_owned(), json!(name));
    label_stream(apply, &mut fields);
    table::write(apply, &TABLE, &CREATE, fields)?;
    // Earlier releases dropped this policy, and so its denials.
    if let Some(policy) = request.get("ResourcePolicy").filter(|_| apply.schema >= SCHEMA_FAIR_STORES) {
        const PUT_POLICY: Operation = Operation::new("PutResourcePolicy", Does::Put, settings::POLICY.name, "{}");
        let tables = records(apply).filling(&[]).text("arn:{partition}:dynamodb:{region}:{account}:table");
        let fields = json!({ "TableName": name, "ResourceArn": format!("{tables}/{name}"), "Policy": policy });
        table::write(apply, &TABLE, &PUT_POLICY, set(fields))?;
    }
    if let Some(table) = definition(apply, request) {
        dynamodb_streams::open(apply, &table);
    }
    Ok(description::of_creation(&records(apply), &stored(apply, request)?))
}

pub(super) fn update(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let before = stored(apply, request)?;
    let old: Definition = table::typed(&before)?;
    let mut fields = request.clone();
    let changes_stream = request.get("StreamSpecification").is_some_and(|stream| *stream != old.stream_specification);
    if changes_stream {
        label_stream(apply, &mut fields);
    }
    merge_layout(&old.layout, &mut fields)?;
    table::write(apply, &TABLE, &UPDATE, fields)?;
    if let Some(new) = definition(apply, request).filter(|_| changes_stream) {
        dynamodb_streams::close(apply, &old);
        dynamodb_streams::open(apply, &new);
    }
    Ok(description::of_update(&records(apply), &before, &stored(apply, request)?))
}

/// An update needs to define only the attributes of its new index, and a table keeps only the definitions that its keys use.
fn merge_layout(old: &Layout, request: &mut Members) -> Result<(), AwsError> {
    let mut layout = old.clone();
    let mut updates = Vec::new();
    let mut created: Vec<Index> = Vec::new();
    for update in items(request, UPDATES) {
        for index in ["Delete", "Create"].iter().filter_map(|verb| update.get(verb)) {
            layout.global_secondary_indexes.retain(|known| index["IndexName"] != known.index_name);
        }
        if let Some(Value::Object(index)) = update.get("Create") {
            created.push(table::typed(index)?);
            updates.push(json!({ "Delete": index }));
        }
        updates.push(update.clone());
    }
    let mut definitions = old.attribute_definitions.clone();
    for definition in items(request, "AttributeDefinitions") {
        let name = &definition["AttributeName"];
        match definitions.iter_mut().find(|known| known["AttributeName"] == *name) {
            Some(known) if *known != *definition && old.key_schema.iter().any(|key| *name == key.attribute_name) => {
                return Err(refused(
                    Aws,
                    TABLE.invalid,
                    format!("The type of the key attribute {name} can't be changed."),
                ));
            }
            Some(known) => *known = definition.clone(),
            None => definitions.push(definition.clone()),
        }
    }
    layout.global_secondary_indexes.extend(created);
    definitions.retain(|definition| layout.key_attributes().any(|name| definition["AttributeName"] == name));
    request.extend(set(json!({ "AttributeDefinitions": definitions, UPDATES: updates })));
    Ok(())
}

pub(super) fn delete(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let mut description = description::render(&records(apply), &stored(apply, request)?);
    let deleted = definition(apply, request);
    table::write(apply, &TABLE, &DELETE, request.clone())?;
    if let Some(table) = deleted {
        dynamodb_streams::close(apply, &table);
        upkeep::review(apply, &table);
    }
    for field in ["AttributeDefinitions", "CreationDateTime", "KeySchema", INDEXES, "LocalSecondaryIndexes"] {
        description.remove(field);
    }
    description.insert("TableStatus".to_owned(), json!("DELETING"));
    Ok(set(json!({ "TableDescription": description })))
}

pub(super) fn update_ttl(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let response = table::write(apply, &TABLE, &UPDATE_TTL, request.clone())?;
    if let Some(table) = definition(apply, request) {
        if at(request, "TimeToLiveSpecification.Enabled") == Some(&Value::Bool(true)) {
            adoption::adopt(apply, &table);
        }
        upkeep::review(apply, &table);
    }
    Ok(response)
}

pub(super) fn update_backups(apply: &mut Apply<'_>, request: &Members) -> Answered {
    table::write(apply, &TABLE, &UPDATE_BACKUPS, request.clone())?;
    settings::describe_backups(&records(apply), request)
}
