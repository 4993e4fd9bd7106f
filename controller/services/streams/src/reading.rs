//! Shard iterators, GetRecords, and the events of SubscribeToShard. A reader's place is in its request, so any controller can answer.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Aws;
use drydock_kit::shards::{self, Shard};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, Records, typed};
use drydock_kit::{AwsError, Millis, refused, time_text};
use serde::Deserialize;
use serde_json::{Number, Value, json};

use crate::fields::{self, number_before, seconds, stop_dry_run};
use crate::proto::state::KinesisStream;
use crate::{consumers, invalid, not_found, streams, tokens};

/// An iterator expires after this time.
const ITERATOR_LIFE_MS: Millis = 300_000;
/// Records in one response.
const RECORDS_MAX: usize = 10_000;
/// Bytes of the records in one response, unless its only record is larger.
const RESPONSE_BYTES_MAX: usize = 8 * 1_024 * 1_024;

/// A shard iterator.
struct Cursor {
    stream: String,
    shard: u32,
    position: u64,
    issued_at: Millis,
}

impl Cursor {
    fn token(&self) -> String {
        tokens::encode(&format!("{}/{}/{}/{}", self.stream, self.shard, self.position, self.issued_at))
    }

    fn parse(token: &str) -> Option<Self> {
        let text = tokens::decode(token);
        let parts: Vec<&str> = text.splitn(4, '/').collect();
        let [stream, shard, position, issued_at] = parts[..] else { return None };
        Some(Self {
            stream: stream.to_owned(),
            shard: shard.parse().ok()?,
            position: position.parse().ok()?,
            issued_at: issued_at.parse().ok()?,
        })
    }
}

/// The two operations have different names for these fields.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Start {
    #[serde(rename = "Type", alias = "ShardIteratorType")]
    kind: String,
    #[serde(alias = "StartingSequenceNumber")]
    sequence_number: Option<String>,
    timestamp: Option<Number>,
}

impl Start {
    fn position(&self, records: &Records<'_>, stream: &KinesisStream, shard: &Shard) -> Result<u64, AwsError> {
        match (self.kind.as_str(), &self.sequence_number, &self.timestamp) {
            ("TRIM_HORIZON", None, _) => Ok(shard.oldest_position),
            ("LATEST", None, _) => Ok(shard.next_position),
            ("AT_TIMESTAMP", None, Some(time)) => {
                Ok(shard.position_at(records.state, records.scope, fields::millis(time)?))
            }
            ("AT_TIMESTAMP", None, None) => {
                Err(invalid(Aws, "Must specify timestampInMillis parameter for iterator of type AT_TIMESTAMP."))
            }
            ("AT_SEQUENCE_NUMBER" | "AFTER_SEQUENCE_NUMBER", Some(number), _) => {
                let skipped = u64::from(self.kind == "AFTER_SEQUENCE_NUMBER");
                let of_record = shard.position_of(number).map(|position| (position + skipped).min(shard.next_position));
                of_record.or_else(|| fields::position_after(shard, number)).ok_or_else(|| {
                    invalid(Aws, format!(
                        "StartingSequenceNumber {number:.129} used in GetShardIterator on shard {} in stream {} under account {} \
                         is invalid because it did not come from this stream.",
                        shard.id(), stream.name, records.scope.account
                    ))
                })
            }
            _ => Err(invalid(
                Aws,
                "Must either specify (1) AT_SEQUENCE_NUMBER or AFTER_SEQUENCE_NUMBER and StartingSequenceNumber or (2) \
                 TRIM_HORIZON or LATEST and no StartingSequenceNumber.",
            )),
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ShardReference {
    shard_id: String,
}

pub(crate) fn get_iterator(records: &Records<'_>, request: &Members) -> Answered {
    let reference: ShardReference = typed(request)?;
    let stream = streams::find(records.state, records.scope, request)?;
    let shard = stream.shard(records.state, records.scope, &reference.shard_id)?;
    let position = typed::<Start>(request)?.position(records, &stream, &shard)?;
    stop_dry_run(request)?;
    let cursor = Cursor { stream: stream.name, shard: shard.number, position, issued_at: records.now };
    Ok(set(json!({ "ShardIterator": cursor.token() })))
}

/// Returns the fields that both ways of reading share, and the next position. A closed shard has no position after its last record.
fn read(
    records: &Records<'_>,
    stream: &KinesisStream,
    shard: &Shard,
    from: u64,
    limit: usize,
) -> Result<(Value, Option<u64>), AwsError> {
    let mut next = from.max(shard.oldest_position);
    let mut items = Vec::new();
    let mut bytes = 0;
    let mut behind_ms = 0;
    for record in shard.records_and_gaps(records.state, records.scope, from) {
        if record.is_gap() && items.is_empty() {
            return Err(shard.gap_error(&record));
        }
        bytes += record.key.len() + record.data.len();
        if record.is_gap() || items.len() == limit || (bytes > RESPONSE_BYTES_MAX && !items.is_empty()) {
            // Consumers take zero to mean that they have read everything.
            behind_ms = records.now.saturating_sub(record.arrived_at).max(1);
            break;
        }
        next = record.position + 1;
        items.push(Value::Object(set(json!({
            "SequenceNumber": shard.sequence_number(record.position),
            "ApproximateArrivalTimestamp": seconds(record.arrived_at),
            "Data": STANDARD.encode(&record.data),
            "PartitionKey": Some(&record.key).filter(|key| !key.is_empty()),
            "EncryptionType": stream.encryption(),
        }))));
    }
    let mut response = json!({ "MillisBehindLatest": behind_ms });
    response["Records"] = items.into();
    if shard.is_open() || shard.records_and_gaps(records.state, records.scope, next).next().is_some() {
        return Ok((response, Some(next)));
    }
    let shards = shards::list(records.state, records.scope, &stream.arn);
    let children = shards.iter().filter(|child| child.parents.contains(&shard.number));
    response["ChildShards"] = children.map(shown_child).collect();
    Ok((response, None))
}

fn shown_child(shard: &Shard) -> Value {
    json!({ "ShardId": shard.id(), "ParentShards": fields::parent_ids(shard), "HashKeyRange": fields::shown_hash_range(shard) })
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Poll {
    shard_iterator: String,
    limit: Option<i64>,
    #[serde(rename = "StreamARN")]
    stream_arn: Option<String>,
}

pub(crate) fn get_records(records: &Records<'_>, request: &Members) -> Answered {
    let poll: Poll = typed(request)?;
    let limit = fields::page_size("limit", poll.limit, RECORDS_MAX)?;
    let cursor = Cursor::parse(&poll.shard_iterator).ok_or_else(|| invalid(Aws, "Invalid ShardIterator."))?;
    if records.now.saturating_sub(cursor.issued_at) > ITERATOR_LIFE_MS {
        let message = format!(
            "Iterator expired. The iterator was created at time {} while right now it is {} which is further in the future than \
             the tolerated delay of {ITERATOR_LIFE_MS} milliseconds.",
            time_text(cursor.issued_at, "Z"),
            time_text(records.now, "Z")
        );
        return Err(refused(Aws, "ExpiredIteratorException", message));
    }
    let stream = streams::with_name(records.state, records.scope, &cursor.stream)?;
    if poll.stream_arn.is_some_and(|arn| arn != stream.arn) {
        return Err(invalid(Aws, "The ShardIterator doesn't belong to the StreamARN."));
    }
    let shard = stream.shard(records.state, records.scope, &cursor.shard.to_string())?;
    if cursor.position < shard.first_position {
        return Err(not_found(
            Aws,
            format!("The ShardIterator belongs to an earlier stream with the name {}.", stream.name),
        ));
    }
    stop_dry_run(request)?;
    let (mut response, next) = read(records, &stream, &shard, cursor.position, limit)?;
    // As on AWS, each response has a different iterator.
    let issued_at = records.now.max(cursor.issued_at.saturating_add(1));
    response["NextShardIterator"] = next.map(|position| Cursor { position, issued_at, ..cursor }.token()).into();
    Ok(set(response))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Subscription {
    shard_id: String,
    starting_position: Start,
}

/// One event of a subscription. The port asks again from the event's continuation.
pub(crate) fn next_event(records: &Records<'_>, request: &Members) -> Answered {
    let subscription: Subscription = typed(request)?;
    let (stream, _) = consumers::find(records.state, records.scope, request)?;
    let shard = stream.shard(records.state, records.scope, &subscription.shard_id)?;
    let position = subscription.starting_position.position(records, &stream, &shard)?;
    stop_dry_run(request)?;
    let (mut event, next) = read(records, &stream, &shard, position, RECORDS_MAX)?;
    event["ContinuationSequenceNumber"] = next.map(|position| number_before(&shard, position)).into();
    Ok(set(json!({ "EventStream": { "SubscribeToShardEvent": set(event) } })))
}
