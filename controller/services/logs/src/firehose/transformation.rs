//! The events for a stream's transforming function, and the effect of its responses.

use std::collections::BTreeMap;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::resources::{entries, text};
use drydock_kit::table::rows::set;
use serde::Deserialize;
use serde_json::{Value, json};

use super::batch::{Item, Status};
use super::prefixes::FROM_FUNCTION;
use super::{Batch, Failure, Plan, Transformer};

pub(super) const PROCESSING_FAILED: &str = "processing-failed";

#[derive(Deserialize)]
struct Response {
    records: Vec<Transformed>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Transformed {
    record_id: String,
    result: String,
    data: Option<String>,
    #[serde(default)]
    metadata: Value,
}

fn failed(code: &'static str, message: &str) -> Status {
    Status::Failed(Failure::new(PROCESSING_FAILED, code, message))
}

impl Batch {
    /// The records of each invocation.
    #[must_use]
    pub fn invocations(&self, transformer: &Transformer) -> Vec<Range<usize>> {
        self.ranges(transformer.event_bytes)
    }

    /// The event for one of [`Self::invocations`].
    #[must_use]
    pub fn event(&self, plan: &Plan, range: Range<usize>, invocation_id: &str) -> String {
        let source = (!self.reached.is_direct).then_some(&self.reached.source);
        let records = self.items[range].iter().filter_map(|item| {
            let metadata = source.map(|_| {
                json!({
                    "sequenceNumber": item.id, "subsequenceNumber": 0, "partitionKey": item.record.key, "shardId": item.shard_id,
                    "approximateArrivalTimestamp": item.record.arrived_at,
                })
            });
            Some(set(json!({
                "recordId": item.id, "approximateArrivalTimestamp": item.record.arrived_at, "data": STANDARD.encode(item.pending()?),
                "kinesisRecordMetadata": metadata,
            })))
        });
        let event = set(json!({
            "invocationId": invocation_id, "deliveryStreamArn": plan.arn, "sourceKinesisStreamArn": source, "region": plan.region,
            "records": records.collect::<Value>(),
        }));
        Value::Object(event).to_string()
    }

    /// Fails the records of an invocation whose every attempt has failed.
    pub fn fail_invocation(&mut self, range: Range<usize>, code: &'static str, message: &str, attempts: u32) {
        let failure = Failure { attempts, ..Failure::new(PROCESSING_FAILED, code, message) };
        self.pending_mut(range).for_each(|item| item.status = Status::Failed(failure.clone()));
    }

    /// Takes the function's response.
    pub fn transform(&mut self, range: Range<usize>, response: &[u8]) {
        let Ok(response) = serde_json::from_slice::<Response>(response) else {
            let message = "The function must return `records`, each with `recordId`, `result` and `data`.";
            return self.fail_invocation(range, "Lambda.JsonProcessingException", message, 1);
        };
        let mut by_id = BTreeMap::<&str, Vec<&Transformed>>::new();
        for record in &response.records {
            by_id.entry(&record.record_id).or_default().push(record);
        }
        for item in self.pending_mut(range) {
            match by_id.get(item.id.as_str()).map(Vec::as_slice) {
                Some([record]) => record.apply_to(item),
                Some(_) => {
                    item.status =
                        failed("Lambda.DuplicatedRecordId", "The function returned the record's id more than once.")
                }
                None => item.status = failed("Lambda.MissingRecordId", "The function didn't return the record's id."),
            }
        }
    }
}

impl Transformed {
    fn apply_to(&self, item: &mut Item) {
        let data = self.data.as_ref().and_then(|data| STANDARD.decode(data.replace(['\r', '\n'], "")).ok());
        item.status = match (self.result.as_str(), data) {
            ("Ok", Some(data)) => Status::Pending(data),
            ("Dropped", _) => Status::Done,
            ("ProcessingFailed", _) => {
                failed("Lambda.ProcessingFailedStatus", "ProcessingFailed status set for record")
            }
            _ => failed("Lambda.JsonMappingException", "The record's result is unknown, or its data isn't base64."),
        };
        for (key, value) in entries(&self.metadata["partitionKeys"]) {
            item.keys.insert(format!("{FROM_FUNCTION}{key}"), text(value));
        }
    }
}
