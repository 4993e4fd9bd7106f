//! A stream's records as functions, filters and destinations see them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::pattern::Pattern;
use drydock_kit::shards::{Shard, ShardRecord};
use drydock_kit::table::template::seconds;
use drydock_kit::{Lineage, Millis, time_text, timestamp};
use serde_json::{Value, json};

/// The records of one shard for one invocation.
#[derive(Debug)]
pub struct Batch {
    pub(super) shard: Shard,
    pub(super) items: Vec<Item>,
    /// The position after the last record that was examined.
    pub(super) end: u64,
    /// The longest chain of rules that has led to one of the records.
    pub(super) lineage: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Item {
    pub(super) position: u64,
    pub(super) arrived_at: Millis,
    /// See [`Shard::ages_from`].
    pub(super) ages_from: Millis,
    pub(super) json: String,
}

/// A record as an item of an event. A table stores its records as JSON.
pub(super) fn render(shard: &Shard, record: &ShardRecord, source: &str, role: &str) -> Option<Value> {
    let number = shard.sequence_number(record.position);
    if shard.is_of_table() {
        let mut item: Value = serde_json::from_slice(&record.data).ok()?;
        item.get_mut("dynamodb")?["SequenceNumber"] = number.into();
        item["eventSourceARN"] = source.into();
        return Some(item);
    }
    Some(json!({
        "kinesis": {
            "kinesisSchemaVersion": "1.0", "partitionKey": record.key, "sequenceNumber": number,
            "data": STANDARD.encode(&record.data), "approximateArrivalTimestamp": seconds(record.arrived_at),
        },
        "eventSource": "aws:kinesis", "eventVersion": "1.0", "eventID": format!("{}:{number}", shard.id()),
        "eventName": "aws:kinesis:record", "invokeIdentityArn": role, "awsRegion": source.split(':').nth(3),
        "eventSourceARN": source,
    }))
}

/// Filters see the fields of a Kinesis record at the top level, and look into data that is a JSON object.
pub(super) fn matches(filters: &[Pattern], item: &Value, data: &[u8]) -> bool {
    if filters.is_empty() {
        return true;
    }
    let mut view = item.clone();
    if let Some(fields) = item["kinesis"].as_object() {
        for (name, value) in fields {
            view[name] = value.clone();
        }
        if let Ok(object @ Value::Object(_)) = serde_json::from_slice(data) {
            view["data"] = object;
        }
    }
    filters.iter().any(|filter| filter.matches(&view))
}

impl Batch {
    /// The function's event.
    #[must_use]
    pub fn event(&self) -> String {
        let items: Vec<&str> = self.items.iter().map(|item| item.json.as_str()).collect();
        format!(r#"{{"Records":[{}]}}"#, items.join(","))
    }

    /// The header that lets the loop guard of rules follow a chain through the stream.
    #[must_use]
    pub fn trace_header(&self) -> Option<String> {
        (!self.lineage.is_empty()).then(|| Lineage::of(&self.lineage).added_to(""))
    }

    /// The number of records before the first that a response reports as failed. `None` if the report is malformed.
    pub(super) fn count_processed(&self, response: &[u8]) -> Option<usize> {
        let response = if response.is_empty() { Value::Null } else { serde_json::from_slice(response).ok()? };
        let mut count = self.items.len();
        if !response["batchItemFailures"].is_null() {
            for failure in response["batchItemFailures"].as_array()? {
                let position = self.shard.position_of(failure["itemIdentifier"].as_str()?)?;
                count = count.min(self.items.binary_search_by_key(&position, |item| item.position).ok()?);
            }
        }
        Some(count)
    }

    /// The name and the value of the field that tells a destination where the records are.
    pub(super) fn location(&self) -> Option<(&'static str, Value)> {
        let first = self.items.first()?;
        let last = self.items.last()?;
        let is_of_table = self.shard.is_of_table();
        let time = |at: Millis| if is_of_table { timestamp(at - at % 1_000).to_string() } else { time_text(at, "Z") };
        let location = json!({
            "shardId": self.shard.id(), "streamArn": self.shard.stream, "batchSize": self.items.len(),
            "startSequenceNumber": self.shard.sequence_number(first.position),
            "endSequenceNumber": self.shard.sequence_number(last.position),
            "approximateArrivalOfFirstRecord": time(first.arrived_at), "approximateArrivalOfLastRecord": time(last.arrived_at),
        });
        Some((if is_of_table { "DDBStreamBatchInfo" } else { "KinesisBatchInfo" }, location))
    }
}
