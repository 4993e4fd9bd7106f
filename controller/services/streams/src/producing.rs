//! PutRecord and PutRecords. Other services call them inside their own entries, so all checks are part of the write.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws};
use drydock_kit::shards::{self, Shard};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, typed};
use drydock_kit::{Apply, AwsError, Violations, refused};
use md5::{Digest as _, Md5};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::fields::{hash_key, stop_dry_run};
use crate::proto::state::KinesisStream;
use crate::resharding::{self, Span};
use crate::{VALIDATION, invalid, streams};

/// AWS's limits for one request. More is refused.
const RECORDS_MAX: usize = 500;
const REQUEST_BYTES_MAX: usize = 10 * 1_024 * 1_024;
const KEY_CHARS_MAX: usize = 256;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    data: String,
    partition_key: Option<String>,
    explicit_hash_key: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Batch {
    records: Vec<Entry>,
}

/// An entry that has passed the checks.
struct Record {
    key: String,
    hash: u128,
    data: Vec<u8>,
}

impl Entry {
    /// `path` precedes the names of fields in errors.
    fn checked(self, stream: &KinesisStream, path: &str) -> Result<Record, AwsError> {
        let data = STANDARD
            .decode(&self.data)
            .map_err(|_| refused(Aws, "SerializationException", "Data isn't valid Base64."))?;
        let mut violations = Violations::without_values();
        match &self.partition_key {
            Some(key) => violations.length(&format!("{path}partitionKey"), key, 1..=KEY_CHARS_MAX),
            None if stream.ignores_keys => {}
            None => violations.missing(&format!("{path}partitionKey")),
        }
        let bytes_max = usize::try_from(stream.record_kib_max * 1_024).unwrap_or(REQUEST_BYTES_MAX);
        violations.items(&format!("{path}data"), "", data.len(), 0..=bytes_max);
        violations.finish(VALIDATION)?;
        let key = self.partition_key.unwrap_or_default();
        let hash = match &self.explicit_hash_key {
            Some(text) => hash_key(&format!("{path}explicitHashKey"), text)?,
            None => digest(key.as_bytes()),
        };
        Ok(Record { key, hash, data })
    }
}

fn digest(bytes: &[u8]) -> u128 {
    u128::from_be_bytes(Md5::digest(bytes).into())
}

/// SDKs retry this exception after a pause, which is what a full store needs.
fn check_room(apply: &Apply<'_>, stream: &KinesisStream, bytes: usize) -> Result<(), AwsError> {
    let room = shards::check_room_for_producer(apply, &stream.arn, bytes as u64);
    room.map_err(|message| refused(Origin::Gap, "ProvisionedThroughputExceededException", message))
}

/// Returns the fields of the response that say where the record is.
fn append(apply: &mut Apply<'_>, stream: &KinesisStream, spans: &[Span], record: Record) -> Result<Value, AwsError> {
    let hash = if stream.ignores_keys { apply.ids.bits() } else { record.hash };
    let no_shard =
        || refused(Origin::Machine, "InternalFailureException", "The stream has no open shard for this key.");
    let span = spans.get(spans.partition_point(|span| *span.keys.end() < hash)).ok_or_else(no_shard)?;
    let position = shards::append(apply, &stream.arn, span.number, &record.key, record.data).ok_or_else(no_shard)?;
    let shard = Shard { stream: stream.arn.clone(), number: span.number, ..Shard::default() };
    Ok(json!({ "SequenceNumber": shard.sequence_number(position), "ShardId": shard.id() }))
}

/// Sequence numbers always increase within a shard, so SequenceNumberForOrdering holds without further work.
pub(crate) fn put_record(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let stream = streams::find(apply.state, apply.scope, request)?;
    let record = typed::<Entry>(request)?.checked(&stream, "")?;
    stop_dry_run(request)?;
    check_room(apply, &stream, record.key.len() + record.data.len())?;
    let spans = resharding::spans(apply.state, apply.scope, &stream)?;
    let mut response = append(apply, &stream, &spans, record)?;
    response["EncryptionType"] = stream.encryption().into();
    Ok(set(response))
}

pub(crate) fn put_records(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let batch: Batch = typed(request)?;
    let mut violations = Violations::without_values();
    violations.items("records", "", batch.records.len(), 1..=RECORDS_MAX);
    violations.finish(VALIDATION)?;
    let stream = streams::find(apply.state, apply.scope, request)?;
    let mut records = Vec::new();
    for (index, entry) in batch.records.into_iter().enumerate() {
        records.push(entry.checked(&stream, &format!("records.{}.member.", index + 1))?);
    }
    let bytes = records.iter().map(|record| record.key.len() + record.data.len()).sum();
    if bytes > REQUEST_BYTES_MAX {
        return Err(invalid(Aws, "Records size exceeds 10 MB limit"));
    }
    stop_dry_run(request)?;
    check_room(apply, &stream, bytes)?;
    let spans = resharding::spans(apply.state, apply.scope, &stream)?;
    let results: Vec<Value> =
        records.into_iter().map(|record| append(apply, &stream, &spans, record)).collect::<Result<_, _>>()?;
    Ok(set(json!({ "FailedRecordCount": 0, "Records": results, "EncryptionType": stream.encryption() })))
}
