//! The records of one delivery: when they are due, and how they are read and decompressed.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::ops::Range;

use drydock_kit::shards::{self, Positions, ShardRecord};
use drydock_kit::{Call, Millis, Scope, State};
use flate2::read::MultiGzDecoder;
use prost::Message as _;
use serde::Deserialize;

use super::plan::Processing;
use super::{CHECKPOINT, Plan};
use crate::proto::state::FirehoseProgress;

/// A batch ends at this many bytes, whatever the buffering hints say.
const BATCH_BYTES_MAX: u64 = 8 * 1_024 * 1_024;
/// What a record counts beside its data, so that a batch of tiny records is bounded too.
const RECORD_OVERHEAD_BYTES: usize = 256;
/// Bytes of a decompressed record. A larger record fails.
const DECOMPRESSED_BYTES_MAX: u64 = 6 * 1_024 * 1_024;
/// Characters of a failure's message. The rest is cut off.
const MESSAGE_CHARS_MAX: usize = 500;

/// Why a record goes to the bucket's error prefix.
#[derive(Debug, Clone)]
pub struct Failure {
    /// The value of `!{firehose:error-output-type}`.
    pub(super) output_type: &'static str,
    /// Such as `Lambda.FunctionError`.
    pub code: &'static str,
    /// The cause, which may quote the record.
    pub(super) message: String,
    pub(super) attempts: u32,
}

impl Failure {
    pub(super) fn new(output_type: &'static str, code: &'static str, message: &str) -> Self {
        Self { output_type, code, message: format!("{message:.MESSAGE_CHARS_MAX$}"), attempts: 1 }
    }
}

pub(super) enum Status {
    /// With the data as the steps so far have left it.
    Pending(Vec<u8>),
    /// The record was delivered, or dropped on purpose.
    Done,
    Failed(Failure),
}

pub(super) struct Item {
    /// The record's sequence number.
    pub(super) id: String,
    pub(super) shard_id: String,
    pub(super) record: ShardRecord,
    pub(super) status: Status,
    /// The values of the prefix's partition keys, by expression.
    pub(super) keys: BTreeMap<String, String>,
}

impl Item {
    pub(super) fn pending(&self) -> Option<&[u8]> {
        if let Status::Pending(data) = &self.status { Some(data) } else { None }
    }
}

/// The time at which a stream's buffer must be delivered. `None` if no record waits, or if the stream can't deliver.
#[must_use]
pub fn due_at(state: &State, scope: &Scope, progress: &FirehoseProgress) -> Option<Millis> {
    let unread = shards::unread(state, scope, &progress.source, &progress.positions);
    let oldest = unread.iter().filter_map(|(shard, from)| shard.records(state, scope, *from).next());
    let arrived_at = oldest.map(|record| record.arrived_at).min()?;
    let plan = Plan::find(state, scope, &progress.name)?.ok()?;
    // The mean size of a shard's records saves reading them all.
    let sizes = unread.iter().map(|(shard, from)| {
        u128::from(shard.bytes) * u128::from(shard.next_position - from)
            / u128::from(shard.next_position - shard.oldest_position)
    });
    let is_full = sizes.sum::<u128>() >= u128::from(plan.buffer_bytes.min(BATCH_BYTES_MAX));
    Some(if is_full { arrived_at } else { arrived_at + plan.interval_ms })
}

/// Records that are delivered together.
pub struct Batch {
    pub(super) items: Vec<Item>,
    /// The stream's progress, with only the positions after this batch.
    pub reached: FirehoseProgress,
}

impl Batch {
    /// Reads the next records. A retry passes the positions that the first attempt reached, so that it writes the same objects.
    #[must_use]
    pub fn take(
        state: &State,
        scope: &Scope,
        plan: &Plan,
        progress: &FirehoseProgress,
        ends: Option<&Positions>,
    ) -> Self {
        let reached = FirehoseProgress { positions: Positions::new(), ..progress.clone() };
        let mut batch = Self { items: Vec::new(), reached };
        let mut unread = shards::unread(state, scope, &progress.source, &progress.positions);
        // The shard that has waited longest comes first, so that a busy shard starves no other.
        unread.sort_by_cached_key(|(shard, from)| {
            shard.records(state, scope, *from).next().map(|record| record.arrived_at)
        });
        let mut bytes = 0;
        for (shard, from) in unread {
            let end = ends.map_or(u64::MAX, |ends| ends.get(&shard.number).copied().unwrap_or(from));
            for record in shard.records(state, scope, from).take_while(|record| record.position < end) {
                if bytes >= BATCH_BYTES_MAX {
                    return batch;
                }
                batch.reached.positions.insert(shard.number, record.position + 1);
                let status = unpack(&plan.processing, &record.data);
                let item = Item {
                    id: shard.sequence_number(record.position),
                    shard_id: shard.id(),
                    record,
                    status,
                    keys: BTreeMap::new(),
                };
                bytes +=
                    (item.pending().map_or(0, <[u8]>::len).max(item.record.data.len()) + RECORD_OVERHEAD_BYTES) as u64;
                batch.items.push(item);
            }
        }
        batch
    }

    /// Splits the pending records into ranges of at most `bytes_max`. A larger record is alone in its range.
    pub(super) fn ranges(&self, bytes_max: u64) -> Vec<Range<usize>> {
        let mut ranges: Vec<Range<usize>> = Vec::new();
        let mut bytes = 0;
        for (index, item) in self.items.iter().enumerate() {
            let Some(data) = item.pending() else { continue };
            let size = (data.len() + item.record.key.len() + RECORD_OVERHEAD_BYTES) as u64;
            bytes += size;
            if let Some(last) = ranges.last_mut().filter(|_| bytes <= bytes_max) {
                last.end = index + 1;
            } else {
                ranges.push(index..index + 1);
                bytes = size;
            }
        }
        ranges
    }

    pub(super) fn pending_mut(&mut self, range: Range<usize>) -> impl Iterator<Item = &mut Item> {
        self.items[range].iter_mut().filter(|item| item.pending().is_some())
    }

    /// The failure of each record that has failed.
    pub fn failures(&self) -> impl Iterator<Item = &Failure> {
        self.items
            .iter()
            .filter_map(|item| if let Status::Failed(failure) = &item.status { Some(failure) } else { None })
    }

    /// The write that marks the batch as delivered.
    #[must_use]
    pub fn checkpoint(&self) -> Call {
        Call { operation: CHECKPOINT.to_owned(), request: self.reached.encode_to_vec() }
    }
}

/// The payload of a subscription filter.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct LogPayload {
    message_type: String,
    log_events: Vec<LogLine>,
}

#[derive(Deserialize)]
struct LogLine {
    message: String,
}

fn unpack(processing: &Processing, data: &[u8]) -> Status {
    if !processing.decompresses {
        return Status::Pending(data.to_vec());
    }
    let failed = |message: &str| Status::Failed(Failure::new("decompression-failed", "Decompression.Failed", message));
    let mut plain = Vec::new();
    match MultiGzDecoder::new(data).take(DECOMPRESSED_BYTES_MAX + 1).read_to_end(&mut plain) {
        Err(_) => return failed("The record isn't compressed with gzip."),
        Ok(size) if size as u64 > DECOMPRESSED_BYTES_MAX => return failed("The decompressed record exceeds 6 MiB."),
        Ok(_) if !processing.extracts_messages => return Status::Pending(plain),
        Ok(_) => {}
    }
    match serde_json::from_slice::<LogPayload>(&plain) {
        Err(_) => failed("The record doesn't come from CloudWatch Logs."),
        Ok(payload) if payload.message_type == "CONTROL_MESSAGE" => Status::Done,
        Ok(payload) => {
            let lines: String = payload.log_events.iter().flat_map(|event| [event.message.as_str(), "\n"]).collect();
            Status::Pending(lines.into_bytes())
        }
    }
}
