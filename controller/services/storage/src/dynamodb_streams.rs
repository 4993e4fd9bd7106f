//! DynamoDB Streams. A table's stream is one shard of the kit's shard log, so all changes of a table are in one order.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::shards::{self, Shard};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, typed};
use drydock_kit::{
    Apply, AwsError, ClockShift, Document, Millis, Next, Protocol, Query, SCHEMA_KEPT_DATA, Scope, State, Timed,
    Violations, refused,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::dynamodb::definition::{Definition, table_name};
use crate::proto::state::TableStream;

pub(crate) const SHARD: u32 = 0;
pub(crate) const BOTH_IMAGES: &str = "NEW_AND_OLD_IMAGES";
const STREAM: &str = "stream";
const FORGET: &str = "ForgetStream";

/// AWS's quotas: the lifetimes of records and of iterators, and the sizes of responses.
const RETENTION_MS: Millis = 24 * 3_600_000;
const ITERATOR_MS: Millis = 15 * 60_000;
const RECORDS_MAX: u16 = 1_000;
const RECORD_BYTES_MAX: usize = 1_024 * 1_024;
const STREAMS_MAX: u16 = 100;

pub(crate) const TABLE: Table = Table {
    name: "dynamodbstreams",
    title: "DynamoDB Streams",
    endpoint: Endpoint::new(&[Protocol::Json10], "dynamodb", "DynamoDBStreams_20120810."),
    kinds: &[Kind {
        name: STREAM,
        acts: true,
        promises: "[the stream](../services/dynamodb.md#streams) has a record for each change of an item",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::new("ListStreams", Does::Answer(list), STREAM, ""),
        Operation::new("DescribeStream", Does::Answer(describe), STREAM, ""),
        Operation::new("GetShardIterator", Does::Answer(get_iterator), STREAM, ""),
        Operation::new("GetRecords", Does::Answer(get_records), STREAM, ""),
        Operation::added(FORGET, Does::Apply(forget), STREAM, "").internal().since(SCHEMA_KEPT_DATA, None),
    ],
    tagging: Tagging { arn: "", pair: None, keys: "", missing: Kind::PLAIN.missing },
    pages: Pages { size: "", from: "ExclusiveStartStreamArn", next: "LastEvaluatedStreamArn" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};

/// The fields of the four operations. The entrance has checked that each has those that it requires.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Request {
    table_name: Option<String>,
    stream_arn: String,
    exclusive_start_stream_arn: String,
    exclusive_start_shard_id: String,
    shard_filter: Option<Members>,
    shard_id: String,
    shard_iterator: String,
    shard_iterator_type: String,
    sequence_number: Option<String>,
    limit: Option<i64>,
}

impl Request {
    fn limit(&self, max: u16) -> Result<usize, AwsError> {
        let limit = self.limit.unwrap_or(max.into());
        let mut violations = Violations::default();
        violations.range("limit", limit, 1..=i64::from(max));
        violations.finish(TABLE.invalid)?;
        Ok(usize::try_from(limit).unwrap_or(max.into()))
    }
}

/// The request of [`FORGET`].
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ForgetStream {
    stream_arn: String,
}

impl Document for TableStream {
    const KIND: &'static str = "dynamodbstreams:stream";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.may_be_due(&mut self.removed_at);
    }
}

impl Timed for TableStream {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        match self.removed_at {
            None => Next::Idle,
            Some(time) if query.now < time => Next::At(time),
            Some(_) => Next::call(TABLE.name, FORGET, json!(ForgetStream { stream_arn: name.to_owned() })),
        }
    }
}

/// Earlier releases accepted a stream without a type.
pub(crate) fn view_type(table: &Definition) -> &str {
    table.stream_specification["StreamViewType"].as_str().unwrap_or(BOTH_IMAGES)
}

/// Whether a table names a stream that doesn't exist yet.
pub(crate) fn is_missing(state: &State, scope: &Scope, table: &Definition) -> bool {
    table.latest_stream_arn.as_ref().is_some_and(|arn| state.document::<TableStream>(scope, arn).is_none())
}

/// Creates the stream that a table names, unless the stream exists.
pub(crate) fn open(apply: &mut Apply<'_>, table: &Definition) {
    let Some(arn) = table.latest_stream_arn.as_ref().filter(|_| is_missing(apply.state, apply.scope, table)) else {
        return;
    };
    let key_schema = json!(table.layout.key_schema).to_string();
    let stream = TableStream { view_type: view_type(table).to_owned(), key_schema, removed_at: None };
    apply.put_document(apply.scope, arn, &stream);
    shards::open(apply, Shard { stream: arn.clone(), number: SHARD, retention_ms: RETENTION_MS, ..Shard::default() });
}

/// Ends a table's stream, which stays readable until its records have expired.
pub(crate) fn close(apply: &mut Apply<'_>, table: &Definition) {
    let Some(arn) = &table.latest_stream_arn else { return };
    let Some(stream) = apply.state.document::<TableStream>(apply.scope, arn) else { return };
    apply.put_document(apply.scope, arn, &TableStream { removed_at: Some(apply.now + RETENTION_MS), ..stream });
    shards::close(apply, arn, SHARD);
}

fn forget(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let ForgetStream { stream_arn } = typed(request)?;
    apply.remove_document::<TableStream>(apply.scope, &stream_arn);
    Ok(Members::new())
}

fn find(records: &Records<'_>, arn: &str) -> Result<(TableStream, Shard), AwsError> {
    let stream = records.state.document::<TableStream>(records.scope, arn);
    stream.zip(shards::get(records.state, records.scope, arn, SHARD)).ok_or_else(|| not_found("Stream", arn))
}

fn not_found(noun: &str, name: &str) -> AwsError {
    refused(
        Origin::missing(&name),
        "ResourceNotFoundException",
        format!("Requested resource not found: {noun}: {name:.1024} not found"),
    )
}

fn summary(arn: &str) -> Value {
    json!({ "StreamArn": arn, "TableName": arn.split('/').nth(1), "StreamLabel": arn.rsplit('/').next() })
}

fn list(records: &Records<'_>, fields: &Members) -> Answered {
    let request: Request = typed(fields)?;
    let limit = request.limit(STREAMS_MAX)?;
    let table = request.table_name.as_deref().map(table_name);
    let start = request.exclusive_start_stream_arn.as_str();
    let arns = records.state.documents_from::<TableStream>(records.scope, "", start).map(|(arn, _)| arn);
    let mut arns = arns.filter(|arn| *arn != start && (table.is_none() || arn.split('/').nth(1) == table));
    let streams: Vec<Value> = arns.by_ref().take(limit).map(summary).collect();
    let last = arns.next().and(streams.last()).map(|stream| &stream["StreamArn"]);
    Ok(set(json!({ "Streams": streams, "LastEvaluatedStreamArn": last })))
}

fn describe(records: &Records<'_>, fields: &Members) -> Answered {
    let request: Request = typed(fields)?;
    request.limit(STREAMS_MAX)?;
    let (stream, shard) = find(records, &request.stream_arn)?;
    let range = set(json!({
        "StartingSequenceNumber": starting_number(&shard),
        "EndingSequenceNumber": shard.closed_at.map(|_| shard.sequence_number(shard.next_position)),
    }));
    // The only filter asks for children, and the shard never splits.
    let is_listed = request.shard_filter.is_none() && shard.id() > request.exclusive_start_shard_id;
    let listed = is_listed.then(|| json!({ "ShardId": shard.id(), "SequenceNumberRange": range }));
    let mut description = summary(&request.stream_arn);
    description["StreamStatus"] = json!(if shard.is_open() { "ENABLED" } else { "DISABLED" });
    description["StreamViewType"] = json!(stream.view_type);
    description["CreationRequestDateTime"] = json!(seconds(shard.created_at));
    description["KeySchema"] = parse(stream.key_schema.as_bytes())?;
    description["Shards"] = listed.into_iter().collect();
    Ok(set(json!({ "StreamDescription": description })))
}

/// As on AWS, a shard's range begins before its first record.
fn starting_number(shard: &Shard) -> String {
    shard.sequence_number(shard.first_position.saturating_sub(1))
}

fn parse(json: &[u8]) -> Result<Value, AwsError> {
    serde_json::from_slice(json)
        .map_err(|_| refused(Origin::Machine, "InternalServerError", "The stream's stored data can't be read."))
}

/// As on AWS, an iterator begins with its stream's ARN and the version of its format.
fn iterator(shard: &Shard, position: u64, now: Millis) -> String {
    format!("{}|1|{position}|{now}", shard.stream)
}

fn read_iterator(iterator: &str) -> Option<(&str, u64, Millis)> {
    let (arn, rest) = iterator.split_once('|')?;
    let (position, issued_at) = rest.strip_prefix("1|")?.split_once('|')?;
    Some((arn, position.parse().ok()?, issued_at.parse().ok()?))
}

fn check_kept(shard: &Shard, position: u64) -> Result<(), AwsError> {
    if position < shard.oldest_position {
        let text = "The operation attempted to read past the oldest stream record in a shard.";
        return Err(refused(Aws, "TrimmedDataAccessException", text));
    }
    Ok(())
}

fn get_iterator(records: &Records<'_>, fields: &Members) -> Answered {
    let request: Request = typed(fields)?;
    let (_, shard) = find(records, &request.stream_arn)?;
    if request.shard_id != shard.id() {
        return Err(not_found("Shard", &request.shard_id));
    }
    let position_of = |number: &str| {
        shard.position_of(number).ok_or_else(|| records.invalid(Aws, "Invalid SequenceNumber for the shard."))
    };
    let position = match (request.shard_iterator_type.as_str(), request.sequence_number.as_deref()) {
        ("TRIM_HORIZON", None) => shard.oldest_position,
        ("LATEST", None) => shard.next_position,
        ("AT_SEQUENCE_NUMBER" | "AFTER_SEQUENCE_NUMBER", Some(number)) if number == starting_number(&shard) => {
            shard.first_position
        }
        ("AT_SEQUENCE_NUMBER", Some(number)) => position_of(number)?,
        ("AFTER_SEQUENCE_NUMBER", Some(number)) => shard.next_position.min(position_of(number)? + 1),
        _ => {
            return Err(records.invalid(Aws,
                "Must either specify (1) AT_SEQUENCE_NUMBER or AFTER_SEQUENCE_NUMBER and SequenceNumber or (2) TRIM_HORIZON or \
                 LATEST and no SequenceNumber.",
            ));
        }
    };
    check_kept(&shard, position)?;
    Ok(set(json!({ "ShardIterator": iterator(&shard, position, records.now) })))
}

fn get_records(records: &Records<'_>, fields: &Members) -> Answered {
    let request: Request = typed(fields)?;
    let limit = request.limit(RECORDS_MAX)?;
    let (arn, mut position, issued_at) =
        read_iterator(&request.shard_iterator).ok_or_else(|| records.invalid(Aws, "Invalid ShardIterator"))?;
    if records.now.saturating_sub(issued_at) > ITERATOR_MS {
        return Err(refused(Aws, "ExpiredIteratorException", "The provided iterator exceeds the maximum age allowed."));
    }
    let (_, shard) = find(records, arn)?;
    check_kept(&shard, position)?;
    let mut page = Vec::new();
    let mut bytes = 0;
    for stored in shard.records_and_gaps(records.state, records.scope, position).take(limit) {
        if stored.is_gap() && page.is_empty() {
            return Err(shard.gap_error(&stored));
        }
        bytes += stored.data.len();
        if stored.is_gap() || (bytes > RECORD_BYTES_MAX && !page.is_empty()) {
            break;
        }
        let mut record = parse(&stored.data)?;
        record["dynamodb"]["SequenceNumber"] = json!(shard.sequence_number(stored.position));
        // A record is stored as functions get it, and this API spells these two names differently.
        if let Some(identity) = record.get_mut("userIdentity") {
            *identity = json!({ "Type": identity["type"], "PrincipalId": identity["principalId"] });
        }
        page.push(record);
        position = stored.position + 1;
    }
    let goes_on = shard.is_open() || shard.records_and_gaps(records.state, records.scope, position).next().is_some();
    let next = goes_on.then(|| iterator(&shard, position, records.now));
    Ok(set(json!({ "Records": page, "NextShardIterator": next })))
}
