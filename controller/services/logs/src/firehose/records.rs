//! The records that wait in the state: puts append them, and the leader's checkpoints discard them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::shards::{self, Shard};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Changed, Members, Records, typed};
use drydock_kit::{Apply, AwsError, Document, Keys, Leader, Millis, Scope, State, StreamConsumer, Violations, refused};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{INVALID, NAME, Plan, STREAM, STREAMS, TABLE, VALIDATION};
use crate::proto::state::{FirehoseProgress, FlowFailure};

pub(crate) const CHECKPOINT: &str = "/drydock.state.v1.LogFlows/Checkpoint";
/// AWS's bounds for a record, and for a batch. More is refused.
const RECORD_BYTES_MAX: usize = 1_024_000;
const PUT_RECORDS_MAX: usize = 500;
const PUT_BYTES_MAX: usize = 4 * 1_024 * 1_024;
/// While this many bytes of a stream wait, puts are refused.
const BUFFER_BYTES_MAX: u64 = 32 * 1_024 * 1_024;
/// A record that can't be delivered is discarded after this time, as on AWS.
const RETENTION_MS: Millis = 24 * 3_600_000;

impl Document for FirehoseProgress {
    const KIND: &'static str = "firehose:progress";
    const KEYS: Option<Keys<Self>> = Some(|progress| vec![progress.source.clone()]);
}

/// The Firehose streams that deliver the records of a source.
pub(crate) fn consumers(state: &State, scope: &Scope, source: &str) -> Vec<StreamConsumer> {
    let consumer = |(name, progress): (&str, FirehoseProgress)| {
        let stream = Records::new(&TABLE, state, scope).get(&format!("{STREAMS}{name}"))?;
        let arn = text(&stream.members, "DeliveryStreamARN").to_owned();
        Some(StreamConsumer { arn, positions: progress.positions, age_max_ms: None })
    };
    state.documents_by(scope, source).into_iter().filter_map(consumer).collect()
}

/// How far the stream with this name has delivered. `None` if there is no such stream.
#[must_use]
pub fn progress(state: &State, scope: &Scope, name: &str) -> Option<FirehoseProgress> {
    state.document(scope, name)
}

pub(super) fn created(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let Some(stream) = Records::new(&TABLE, apply.state, apply.scope).get(&changed.name) else { return };
    let kinesis = text(&stream.members, "Source.KinesisStreamSourceDescription.KinesisStreamARN");
    let is_direct = kinesis.is_empty();
    let source = if is_direct { text(&stream.members, "DeliveryStreamARN") } else { kinesis };
    if is_direct {
        shards::open(apply, Shard { stream: source.to_owned(), retention_ms: RETENTION_MS, ..Shard::default() });
    }
    let progress = FirehoseProgress {
        name: text(&stream.members, NAME).to_owned(),
        id: format!("{:032x}", apply.ids.bits()),
        source: source.to_owned(),
        is_direct,
        positions: shards::ends(apply.state, apply.scope, source),
    };
    apply.put_document(apply.scope, &progress.name, &progress);
}

pub(super) fn updated(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    apply.remove_document::<FlowFailure>(apply.scope, &changed.name);
}

pub(super) fn deleted(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let name = &changed.name[STREAMS.len()..];
    if let Some(progress) = progress(apply.state, apply.scope, name).filter(|progress| progress.is_direct) {
        shards::remove(apply, &progress.source);
    }
    apply.remove_document::<FirehoseProgress>(apply.scope, name);
    apply.remove_document::<FlowFailure>(apply.scope, &changed.name);
}

pub(crate) fn checkpoint(apply: &mut Apply<'_>, reached: &FirehoseProgress) -> Result<(), AwsError> {
    let known = progress(apply.state, apply.scope, &reached.name);
    let Some(mut progress) = known.filter(|known| known.id == reached.id) else { return Ok(()) };
    for (shard, position) in &reached.positions {
        let stored = progress.positions.entry(*shard).or_default();
        *stored = (*stored).max(*position);
        if progress.is_direct {
            shards::discard_before(apply, &progress.source, *shard, *position);
        }
    }
    progress.positions.retain(|shard, _| shards::get(apply.state, apply.scope, &progress.source, *shard).is_some());
    apply.put_document(apply.scope, &progress.name, &progress);
    Ok(())
}

/// Refuses records that would never be delivered.
pub(super) fn screen(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    match Plan::find(leader.state, leader.scope, text(request, NAME)) {
        Some(Err(unsupported)) => {
            Err(refused(Gap, INVALID, format!("{unsupported}, so this stream takes no records.")))
        }
        _ => Ok(()),
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct EncodedRecord {
    data: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PutRequest {
    record: EncodedRecord,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BatchRequest {
    records: Vec<EncodedRecord>,
}

impl EncodedRecord {
    fn decode(&self, field: &str, violations: &mut Violations) -> Result<Vec<u8>, AwsError> {
        let data = STANDARD
            .decode(&self.data)
            .map_err(|_| refused(Aws, "SerializationException", "A record's Data isn't base64."))?;
        violations.items(field, "", data.len(), 0..=RECORD_BYTES_MAX);
        Ok(data)
    }
}

pub(super) fn put_record(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let PutRequest { record } = typed(request)?;
    let mut violations = Violations::without_values();
    let data = record.decode("record.data", &mut violations)?;
    violations.finish(VALIDATION)?;
    let appended = append(apply, request, vec![data])?;
    Ok(set(json!({ "RecordId": appended.ids.first(), "Encrypted": appended.is_encrypted })))
}

pub(super) fn put_batch(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let BatchRequest { records } = typed(request)?;
    let mut violations = Violations::without_values();
    violations.items("records", "", records.len(), 1..=PUT_RECORDS_MAX);
    let mut decoded = Vec::new();
    for (index, record) in records.iter().take(PUT_RECORDS_MAX).enumerate() {
        decoded.push(record.decode(&format!("records.{}.member.data", index + 1), &mut violations)?);
    }
    violations.finish(VALIDATION)?;
    if decoded.iter().map(Vec::len).sum::<usize>() > PUT_BYTES_MAX {
        return Err(refused(Aws, INVALID, "Records size exceeds 4 MB limit"));
    }
    let appended = append(apply, request, decoded)?;
    let responses: Value = appended.ids.iter().map(|id| json!({ "RecordId": id })).collect();
    Ok(set(json!({ "FailedPutCount": 0, "Encrypted": appended.is_encrypted, "RequestResponses": responses })))
}

struct Appended {
    ids: Vec<String>,
    is_encrypted: bool,
}

fn append(apply: &mut Apply<'_>, request: &Members, records: Vec<Vec<u8>>) -> Result<Appended, AwsError> {
    let (_, stream) = Records::new(&TABLE, apply.state, apply.scope).named(TABLE.kind(STREAM), request)?;
    let shard = shards::get(apply.state, apply.scope, text(&stream.members, "DeliveryStreamARN"), 0);
    let shard = shard.ok_or_else(|| {
        refused(Aws, INVALID, "This operation is not permitted on KinesisStreamAsSource delivery stream type.")
    })?;
    if shard.bytes >= BUFFER_BYTES_MAX {
        return Err(refused(Origin::Machine, "ServiceUnavailableException", "Slow down."));
    }
    let room = shards::check_room(apply, &shard.stream, records.iter().map(|data| data.len() as u64).sum());
    room.map_err(|message| refused(Origin::Gap, "ServiceUnavailableException", message))?;
    let positions = records.into_iter().filter_map(|data| shards::append(apply, &shard.stream, 0, "", data));
    Ok(Appended {
        ids: positions.map(|position| shard.sequence_number(position)).collect(),
        is_encrypted: text(&stream.members, "DeliveryStreamEncryptionConfiguration.Status") == "ENABLED",
    })
}
