//! Retention. It counts running time, because the consumers can't read while the cluster is down.

use drydock_state::Answer;
use prost::Message as _;

use super::{Shard, ShardRecord, footprint, get, losses, record_name, shard_name, store, usage};
use crate::proto::state::TrimShard;
use crate::{
    Apply, AwsError, Call, Millis, Next, Query, SCHEMA_FAIR_STORES, Scope, State, StreamConsumer, Timed, apply_message,
};

/// Bytes of expired records that one entry discards. The timer then asks again.
const TRIMMED_BYTES_MAX: u64 = 4 * 1_024 * 1_024;
/// Expired records stay for up to this time, so that a shard needs at most one entry for them in this time.
const TRIM_DELAY_MS: Millis = 60_000;

pub(super) const TRIM: &str = "/drydock.shards/Trim";

/// The records that have left a shard.
#[derive(Default)]
pub(super) struct Discarded {
    pub(super) positions: Vec<u64>,
    pub(super) bytes: u64,
}

/// Discards the oldest records while `condition` holds for the record and the bytes that were freed before it.
pub(super) fn discard_while(
    apply: &mut Apply<'_>,
    scope: &Scope,
    shard: &mut Shard,
    condition: &dyn Fn(&ShardRecord, u64) -> bool,
) -> Discarded {
    let mut discarded = Discarded::default();
    let mut oldest_kept = None;
    for record in shard.records_and_gaps(apply.state, scope, shard.oldest_position) {
        let record = if record.is_gap() { shard.dated(apply.state, scope, record, apply.now) } else { record };
        if !condition(&record, discarded.bytes) {
            oldest_kept = Some(record);
            break;
        }
        discarded.positions.push(record.position);
        discarded.bytes += footprint(&record);
    }
    for position in &discarded.positions {
        apply.remove_document::<ShardRecord>(scope, &record_name(shard, *position));
        shard.oldest_position = position + 1;
    }
    shard.oldest_arrived_at = oldest_kept.as_ref().map(|record| record.arrived_at);
    shard.downtime_since_oldest_ms = oldest_kept.map_or(0, |record| shard.downtime_ms - record.earlier_downtime_ms);
    // An empty shard frees all its bytes even if a record couldn't be decoded, so eviction always makes progress. The size of a
    // gap is an estimate.
    if shard.oldest_arrived_at.is_none() || discarded.bytes > shard.bytes {
        discarded.bytes = shard.bytes;
    }
    shard.bytes -= discarded.bytes;
    store(apply, scope, shard);
    let mut usage = usage(apply.state, scope);
    usage.bytes = usage.bytes.saturating_sub(discarded.bytes);
    apply.put_document(scope, "", &usage);
    discarded
}

pub(super) fn apply_trim(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    apply_message(apply, request, |apply, request: &TrimShard| {
        if let Some(shard) = get(apply.state, apply.scope, &request.stream, request.number) {
            trim(apply, shard);
        }
        Ok::<_, AwsError>(())
    })
}

/// Each append outdates the call of the shard's timer, so appends trim the shard before that call is due.
pub(super) fn trim_busy_shard(apply: &mut Apply<'_>, shard: Shard) {
    if shard.oldest_expires_at().is_some_and(|at| at < apply.now) {
        trim(apply, shard);
    }
}

fn trim(apply: &mut Apply<'_>, mut shard: Shard) {
    let horizon = apply.now.saturating_sub(shard.retention_ms);
    let before = shard.clone();
    let expired = discard_while(apply, apply.scope, &mut shard, &|record, freed| {
        before.ages_from(record) <= horizon && freed < TRIMMED_BYTES_MAX
    });
    if apply.schema >= SCHEMA_FAIR_STORES {
        for consumer in shard.consumers(apply.state, apply.scope) {
            let next = before.position_of_consumer(&consumer);
            let unread = expired.positions.iter().filter(|position| **position >= next).count();
            losses::note(apply, apply.scope, &shard.stream, Some(consumer.arn), unread);
        }
    }
    if shard.oldest_arrived_at.is_none() && shard.removed_at().is_some_and(|at| at <= apply.now) {
        apply.remove_document::<Shard>(apply.scope, &shard_name(&shard.stream, shard.number));
    }
}

impl Shard {
    /// The time from which the age of the oldest record counts.
    pub(super) fn oldest_ages_from(&self) -> Option<Millis> {
        Some(self.oldest_arrived_at?.saturating_add_signed(self.downtime_since_oldest_ms))
    }

    fn oldest_expires_at(&self) -> Option<Millis> {
        Some(self.oldest_ages_from()? + self.retention_ms)
    }

    fn removed_at(&self) -> Option<Millis> {
        Some(self.closed_at?.saturating_add_signed(self.downtime_since_closing_ms) + self.retention_ms)
    }

    fn consumers(&self, state: &State, scope: &Scope) -> Vec<StreamConsumer> {
        let services = state.integrations().into_iter();
        services.flat_map(|service| service.stream_consumers(state, scope, &self.stream)).collect()
    }

    fn position_of_consumer(&self, consumer: &StreamConsumer) -> u64 {
        consumer.positions.get(&self.number).copied().unwrap_or(self.oldest_position)
    }
}

impl Timed for Shard {
    fn next(&self, _name: &str, query: &Query<'_>) -> Next {
        let Some(expires_at) = self.oldest_expires_at().or_else(|| self.removed_at()) else { return Next::Idle };
        let due_at = expires_at + TRIM_DELAY_MS;
        if query.now < due_at {
            return Next::At(due_at);
        }
        let request = TrimShard { stream: self.stream.clone(), number: self.number };
        Next::Write(Call { operation: TRIM.to_owned(), request: request.encode_to_vec() })
    }
}
