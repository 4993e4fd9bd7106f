//! The decisions of a stream's reader: which records form the next batch, and what follows from the function's reply.

use drydock_kit::functions::FunctionReply;
use drydock_kit::pattern::Pattern;
use drydock_kit::shards::{self, Shard};
use drydock_kit::{Millis, Query, Scope, State, millis, time_text};
use drydock_model::lambda::EVENT_BYTES_MAX;
use serde_json::{Value, json};

use super::records::{self, Batch, Item};
use crate::mappings::{self, ENABLED};
use crate::proto::lambda::EventSourceMappingConfiguration as Configuration;
use crate::proto::state::{LambdaProgress, StreamCheckpoint};
use crate::{Target, destinations};

/// Bytes of a batch's records as JSON. The rest of an event is its envelope.
const BATCH_BYTES_MAX: usize = EVENT_BYTES_MAX - 64;
/// A batch is closed after this many records or bytes were examined, however few of them the filters have matched.
const EXAMINED_RECORDS_MAX: usize = 10_000;
const EXAMINED_BYTES_MAX: usize = 16 * 1_024 * 1_024;
/// The wait before a retry starts with the first of these times, and doubles up to the second.
const RETRY_WAIT_MIN_MS: Millis = 250;
const RETRY_WAIT_MAX_MS: Millis = 60_000;

/// An enabled mapping whose function can be invoked.
#[derive(Debug)]
pub struct Trigger {
    /// The mapping's settings.
    pub mapping: Configuration,
    stream: String,
    role: String,
    progress: LambdaProgress,
}

/// The leader's memory of one shard's failures. A new leader starts counting again.
#[derive(Debug, Default)]
pub struct Retries {
    /// The ends of the batches that must be repeated, with the next batch last. A bisection adds one.
    ends: Vec<u64>,
    failures: u32,
    due_at: Millis,
}

/// The next step for a shard.
#[derive(Debug)]
pub enum Plan {
    /// A batching window or a retry's wait lasts this much longer.
    Wait(Millis),
    /// The function gets the batch.
    Invoke(Batch),
    /// The function doesn't get the batch, which is empty, too old or too large.
    Pass(Batch),
}

/// What has become of a batch.
#[derive(Debug)]
pub struct Attempt {
    /// The id of the invocation.
    pub request_id: String,
    /// `None` after [`Plan::Pass`].
    pub reply: Option<FunctionReply>,
}

impl Trigger {
    /// The mapping with this UUID, unless it can't work now.
    #[must_use]
    pub fn find(state: &State, scope: &Scope, uuid: &str) -> Option<Self> {
        let mapping =
            mappings::find(state, scope, uuid).ok()?.configuration.filter(|mapping| mapping.state() == ENABLED)?;
        let target = Target::find(state, scope, mapping.function_arn(), None, 0.0).ok()?;
        target.check_state().ok()?;
        let stream = super::stream_of(mapping.event_source_arn())?.to_owned();
        Some(Self { mapping, stream, role: target.configuration.role?, progress: state.document(scope, uuid)? })
    }

    /// The shards that can be read now, each with its position.
    #[must_use]
    pub fn unread(&self, state: &State, scope: &Scope) -> Vec<(Shard, u64)> {
        shards::unread(state, scope, &self.stream, &self.progress.positions)
    }

    /// A checkpoint that passes no record, and makes a problem the mapping's `LastProcessingResult`. `None` if no record waits, or if
    /// the mapping already shows this problem.
    #[must_use]
    pub fn report_problem(&self, state: &State, scope: &Scope, problem: &str) -> Option<StreamCheckpoint> {
        let result = format!("PROBLEM: {problem}");
        if self.progress.result == result {
            return None;
        }
        let (shard, position) = self.unread(state, scope).pop()?;
        Some(StreamCheckpoint {
            uuid: self.mapping.uuid().to_owned(),
            shard: shard.number,
            previous: self.progress.positions.get(&shard.number).copied(),
            position,
            result: Some(result),
            failure: None,
        })
    }

    fn is_too_old(&self, ages_from: Millis, now: Millis) -> bool {
        self.mapping.age_max_ms().is_some_and(|age| ages_from + age < now)
    }

    /// Decides about one of the [`Self::unread`] shards.
    pub fn plan(&self, query: &Query<'_>, shard: Shard, from: u64, retries: &mut Retries) -> Plan {
        if retries.ends.last().is_some_and(|end| *end <= from) {
            retries.ends.retain(|end| *end > from);
            retries.failures = 0;
        }
        // A longer wait can only come from a clock that was set back.
        if let wait @ 1..=RETRY_WAIT_MAX_MS = retries.due_at.saturating_sub(query.now) {
            return Plan::Wait(wait);
        }
        let batch = self.gather(query, shard, from..retries.ends.last().copied().unwrap_or(u64::MAX));
        let Some(first) = batch.items.first() else { return Plan::Pass(batch) };
        if self.is_too_old(first.ages_from, query.now) || first.json.len() > BATCH_BYTES_MAX {
            return Plan::Pass(batch);
        }
        let has_room = batch.items.len() < self.size() && batch.end == batch.shard.next_position;
        let window_ms = Millis::from(self.mapping.maximum_batching_window_in_seconds().unsigned_abs()) * 1_000;
        match window_ms.saturating_sub(query.now.saturating_sub(first.arrived_at)) {
            wait @ 1.. if has_room && batch.shard.is_open() && retries.ends.is_empty() => Plan::Wait(wait),
            _ => Plan::Invoke(batch),
        }
    }

    fn size(&self) -> usize {
        self.mapping.batch_size().unsigned_abs() as usize
    }

    /// Records that are too old or too large never share a batch with other records.
    fn gather(&self, query: &Query<'_>, shard: Shard, range: std::ops::Range<u64>) -> Batch {
        let filters = self.mapping.filter_criteria.iter().flat_map(|criteria| &criteria.filters);
        let filters: Vec<Pattern> = filters.filter_map(|filter| Pattern::parse(filter.pattern()).ok()).collect();
        let starts_at = self.mapping.starting_position_timestamp.as_ref().map_or(0, millis);
        let mut batch = Batch { end: shard.next_position, shard, items: Vec::new(), lineage: Vec::new() };
        let mut bytes = 0;
        let mut examined_bytes = 0;
        for (examined, record) in batch.shard.records(query.state, query.scope, range.start).enumerate() {
            let item = records::render(&batch.shard, &record, self.mapping.event_source_arn(), &self.role);
            let item =
                item.filter(|item| record.arrived_at >= starts_at && records::matches(&filters, item, &record.data));
            let json = item.as_ref().map(Value::to_string);
            bytes += json.as_ref().map_or(0, |json| json.len() + 1);
            let ages_from = batch.shard.ages_from(&record);
            let is_too_old = self.is_too_old(ages_from, query.now);
            let fits =
                |first: &Item| bytes <= BATCH_BYTES_MAX && self.is_too_old(first.ages_from, query.now) == is_too_old;
            let is_full = batch.items.len() == self.size()
                || examined == EXAMINED_RECORDS_MAX
                || examined_bytes > EXAMINED_BYTES_MAX;
            if is_full || record.position >= range.end || !batch.items.first().is_none_or(fits) {
                batch.end = record.position;
                break;
            }
            examined_bytes += record.data.len();
            let Some(json) = json else { continue };
            batch.items.push(Item { position: record.position, arrived_at: record.arrived_at, ages_from, json });
            if record.lineage.len() > batch.lineage.len() {
                batch.lineage = record.lineage;
            }
        }
        batch
    }

    /// The checkpoint after an attempt. The batch keeps only the records that weren't processed.
    pub fn conclude(
        &self,
        query: &Query<'_>,
        batch: &mut Batch,
        attempt: &Attempt,
        retries: &mut Retries,
    ) -> StreamCheckpoint {
        let processed = match attempt.reply.as_ref().filter(|reply| !reply.is_error) {
            None => 0,
            Some(_) if self.mapping.function_response_types.is_empty() => batch.items.len(),
            Some(reply) => batch.count_processed(&reply.payload).unwrap_or(0),
        };
        batch.items.drain(..processed);
        let result = if batch.items.is_empty() { "OK" } else { "PROBLEM: Function call failed" };
        let mut checkpoint = StreamCheckpoint {
            uuid: self.mapping.uuid().to_owned(),
            shard: batch.shard.number,
            previous: self.progress.positions.get(&batch.shard.number).copied(),
            position: batch.end,
            result: attempt.reply.as_ref().map(|_| result.to_owned()),
            failure: None,
        };
        let Some(first) = batch.items.first() else { return checkpoint };
        if retries.ends.last() != Some(&batch.end) {
            retries.ends.push(batch.end);
        }
        let was_invoked = attempt.reply.is_some();
        let has_retry =
            u32::try_from(self.mapping.maximum_retry_attempts()).ok().is_none_or(|max| retries.failures < max);
        if was_invoked && self.mapping.bisect_batch_on_function_error() && (processed > 0 || batch.items.len() > 1) {
            // A report of failures has already split the batch. No split counts as a retry.
            if processed == 0 {
                retries.ends.push(batch.items[batch.items.len() / 2].position);
            }
            checkpoint.position = first.position;
        } else if was_invoked && has_retry {
            let wait = (RETRY_WAIT_MIN_MS << retries.failures.min(16)).min(RETRY_WAIT_MAX_MS);
            retries.due_at = query.now + query.state.settings().shortened(wait);
            retries.failures = retries.failures.saturating_add(1);
            checkpoint.position = first.position;
        } else {
            checkpoint.failure = self.failure(batch, attempt, retries.failures + 1, query.now);
        }
        checkpoint
    }

    fn failure(&self, batch: &Batch, attempt: &Attempt, invocations: u32, now: Millis) -> Option<String> {
        let condition = match attempt.reply {
            Some(_) => "RetryAttemptsExhausted",
            None if self.is_too_old(batch.items.first()?.ages_from, now) => "RecordAgeExceeded",
            None => "MaximumPayloadSizeExceeded",
        };
        let (field, location) = batch.location()?;
        let mut message = json!({
            "version": "1.0", "timestamp": time_text(now, "Z"), field: location,
            "requestContext": {
                "requestId": attempt.request_id, "functionArn": self.mapping.function_arn(), "condition": condition,
                "approximateInvokeCount": invocations,
            },
        });
        if let Some(reply) = &attempt.reply {
            let error = reply.is_error.then_some("Unhandled");
            message["responseContext"] =
                json!({ "statusCode": 200, "executedVersion": reply.version, "functionError": error });
        }
        Some(message.to_string())
    }

    /// The bucket, the key and the content for a checkpoint's failure, if the destination is a bucket. It also gets the records.
    #[must_use]
    pub fn failure_object(&self, batch: &Batch, checkpoint: &StreamCheckpoint) -> Option<[String; 3]> {
        let bucket = self.mapping.on_failure().filter(|arn| destinations::is_bucket(arn))?.rsplit(':').next()?;
        let mut message: Value = checkpoint.failure.as_ref()?.parse().ok()?;
        message["payload"] = batch.event().into();
        let (time, _) = message["timestamp"].as_str()?.split_once('.')?;
        let (day, _) = time.split_once('T')?;
        let folder = format!("aws/lambda/{}/{}/{}", self.mapping.uuid(), batch.shard.id(), day.replace('-', "/"));
        let key = format!("{folder}/{}-{}", time.replace(':', "."), message["requestContext"]["requestId"].as_str()?);
        Some([bucket.to_owned(), key, message.to_string()])
    }
}
