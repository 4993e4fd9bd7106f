//! The record of an item's change, for the table's stream and for its Kinesis stream. Both get it in the entry that changes the item.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::{Apply, AwsError, Origin, refused, shards, table};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::commit::TableCommit;
use super::definition::{Definition, size_of};
use super::destinations::PRECISION;
use super::store::TableItem;
use crate::dynamodb_streams::{BOTH_IMAGES, SHARD, view_type};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Request,
    Expiry,
}

/// The old and the new item.
type Images<'a> = [Option<&'a TableItem>; 2];

/// Refuses writes whose records the table's streams have no room for. SDKs retry the exception after a pause.
pub(super) fn check_room(apply: &Apply<'_>, table: &Definition, commit: &TableCommit) -> Result<(), AwsError> {
    let sizes = commit.writes.iter().map(|(key, item)| key.len() + item.as_ref().map_or(0, |item| item.json.len()));
    let Some(bytes) = sizes.reduce(std::ops::Add::add) else { return Ok(()) };
    let destination = table.destination();
    let own = table.latest_stream_arn.as_deref().filter(|arn| is_open(apply, arn));
    let mut streams = own.into_iter().chain(destination.iter().filter_map(|one| one["StreamArn"].as_str()));
    let room = streams.try_for_each(|stream| shards::check_room(apply, stream, bytes as u64));
    room.map_err(|message| refused(Origin::Gap, "ProvisionedThroughputExceededException", message))
}

/// A table keeps the ARN of a stream that was disabled.
fn is_open(apply: &Apply<'_>, stream: &str) -> bool {
    shards::get(apply.state, apply.scope, stream, SHARD).is_some_and(|shard| shard.is_open())
}

pub(super) fn publish(apply: &mut Apply<'_>, table: &Definition, key: &str, images: Images<'_>, cause: Cause) {
    let destination = table.destination();
    if destination.is_none() && table.latest_stream_arn.is_none() {
        return;
    }
    let Some(common) = common_fields(apply, table, key, images) else { return };
    let identity =
        (cause == Cause::Expiry).then(|| json!({ "type": "Service", "principalId": "dynamodb.amazonaws.com" }));
    if let Some(stream) = &table.latest_stream_arn {
        let mut record = common.clone();
        record["eventID"] = json!(apply.ids.hex32());
        record["eventVersion"] = json!("1.1");
        record["dynamodb"]["StreamViewType"] = json!(view_type(table));
        record["dynamodb"]["ApproximateCreationDateTime"] = json!(apply.now / 1_000);
        if let Some(identity) = &identity {
            record["userIdentity"] = identity.clone();
        }
        shards::append(apply, stream, SHARD, key, with_images(record, images, view_type(table)).into_bytes());
    }
    if let Some(destination) = destination {
        let mut record = common;
        let units_per_ms = if destination[PRECISION] == "MICROSECOND" { 1_000 } else { 1 };
        record["eventID"] = json!(apply.ids.uuid());
        record["userIdentity"] = json!(identity);
        record["recordFormat"] = json!("application/json");
        record["tableName"] = json!(table.table_name);
        record["dynamodb"]["ApproximateCreationDateTime"] = json!(apply.now * units_per_ms);
        if let Some(precision) = destination.get(PRECISION) {
            record["dynamodb"][PRECISION] = precision.clone();
        }
        let partition_key = hex::encode_upper(&Sha256::digest(key)[..16]);
        let data = STANDARD.encode(with_images(record, images, BOTH_IMAGES));
        let request = json!({ "StreamARN": destination["StreamArn"], "PartitionKey": partition_key, "Data": data });
        // As on AWS, a stream that is gone or refuses the record doesn't fail the item's write.
        drop(table::write_by_name(apply, "kinesis", "PutRecord", &request.to_string()));
    }
}

/// The fields that both kinds of records have.
fn common_fields(apply: &Apply<'_>, table: &Definition, key: &str, [old, new]: Images<'_>) -> Option<Value> {
    let event_name = match (old, new) {
        (None, _) => "INSERT",
        (_, None) => "REMOVE",
        _ => "MODIFY",
    };
    let item = new.or(old)?;
    let item = if item.is_lost() { table.layout.attributes_of(key) } else { serde_json::from_str(&item.json).ok()? };
    let names = table.layout.key_schema.iter().map(|element| &element.attribute_name);
    let keys: Value = names.map(|name| (name.clone(), item[name].clone())).collect();
    Some(json!({
        "awsRegion": apply.scope.region, "eventName": event_name, "eventSource": "aws:dynamodb", "dynamodb": { "Keys": keys },
    }))
}

/// A record's JSON. The images are inserted as they are stored, because encoding megabytes again would hold up the log.
fn with_images(mut record: Value, [old, new]: Images<'_>, view_type: &str) -> String {
    const OPENING: &str = r#""dynamodb":{"#;
    let mut size = size_of(&record["dynamodb"]["Keys"]) as u64;
    let mut fields = OPENING.to_owned();
    for (field, word, image) in [(r#""NewImage":"#, "NEW", new), (r#""OldImage":"#, "OLD", old)] {
        if let Some(image) = image.filter(|image| view_type.contains(word) && !image.is_lost()) {
            size = size.saturating_add(image.size);
            fields.extend([field, image.json.as_str(), ","]);
        }
    }
    record["dynamodb"]["SizeBytes"] = json!(size);
    // In this order, no text of a user precedes the opening.
    record.sort_all_objects();
    record.to_string().replacen(OPENING, &fields, 1)
}
