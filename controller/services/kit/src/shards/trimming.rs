//! Retention, and the bound on the memory of all streams. At the bound the largest shard loses its oldest records. Refusing new records
//! instead would stop a table's writes until a day's retention had passed, because reading a stream frees nothing.

use drydock_state::Answer;
use prost::Message as _;

use super::{Shard, ShardRecord, footprint, get, record_name, shard_name, store};
use crate::proto::state::{ShardUsage, TrimShard};
use crate::{
    Apply, AwsError, Call, Integration, Millis, Next, PROBLEM_SHOWN_MS, Query, Scope, ServiceProblem, State, Timed,
    apply_message,
};

/// Bytes of the records of all streams in a cluster.
pub const BYTES_MAX: u64 = 256 * 1_024 * 1_024;
/// Bytes that one eviction frees, so that only few appends search for the largest shard.
const EVICTED_BYTES: u64 = 1_024 * 1_024;
/// Bytes of expired records that one entry discards. The timer then asks again.
const TRIMMED_BYTES_MAX: u64 = 4 * 1_024 * 1_024;
/// Expired records stay for up to this time, so that a shard needs at most one entry for them in this time.
const TRIM_DELAY_MS: Millis = 60_000;

pub(super) const TRIM: &str = "/drydock.shards/Trim";

fn usage(state: &State, scope: &Scope) -> ShardUsage {
    state.document(scope, "").unwrap_or_default()
}

/// Discards the oldest records while `condition` holds for the record and the bytes that were freed before it.
pub(super) fn discard_while(
    apply: &mut Apply<'_>,
    scope: &Scope,
    shard: &mut Shard,
    condition: &dyn Fn(&ShardRecord, u64) -> bool,
) {
    let mut freed = 0;
    loop {
        let oldest = shard.records(apply.state, scope, shard.oldest_position).next();
        shard.oldest_arrived_at = oldest.as_ref().map(|record| record.arrived_at);
        let Some(record) = oldest.filter(|record| condition(record, freed)) else { break };
        apply.remove_document::<ShardRecord>(scope, &record_name(shard, record.position));
        shard.oldest_position = record.position + 1;
        freed += footprint(&record);
    }
    // An empty shard frees all its bytes even if a record couldn't be decoded, so eviction always makes progress.
    let freed = if shard.oldest_arrived_at.is_none() { shard.bytes } else { freed };
    shard.bytes -= freed;
    store(apply, scope, shard);
    let mut usage = usage(apply.state, scope);
    usage.bytes = usage.bytes.saturating_sub(freed);
    apply.put_document(scope, "", &usage);
}

/// Counts the bytes of a new record, and evicts old records until the bound holds again.
pub(super) fn make_room(apply: &mut Apply<'_>, bytes: u64) {
    let mut own_usage = usage(apply.state, apply.scope);
    own_usage.bytes += bytes;
    apply.put_document(apply.scope, "", &own_usage);
    while total_bytes(apply.state) > BYTES_MAX {
        let Some((scope, mut shard)) = largest_shard(apply.state) else { break };
        discard_while(apply, &scope, &mut shard, &|_, freed| freed < EVICTED_BYTES);
        let usage =
            ShardUsage { evicted_stream: shard.stream, evicted_at: Some(apply.now), ..usage(apply.state, &scope) };
        apply.put_document(&scope, "", &usage);
    }
}

fn total_bytes(state: &State) -> u64 {
    state.scopes().map(|scope| usage(state, scope).bytes).sum()
}

fn largest_shard(state: &State) -> Option<(Scope, Shard)> {
    let shards = state
        .scopes()
        .flat_map(|scope| state.documents::<Shard>(scope, "").into_iter().map(move |shard| (scope, shard)));
    let (scope, shard) = shards.max_by_key(|(_, shard)| shard.bytes)?;
    (shard.bytes > 0).then(|| (Scope::clone(scope), shard))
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
    if shard.oldest_arrived_at.is_some_and(|at| at + shard.retention_ms < apply.now) {
        trim(apply, shard);
    }
}

fn trim(apply: &mut Apply<'_>, mut shard: Shard) {
    let horizon = apply.now.saturating_sub(shard.retention_ms);
    discard_while(apply, apply.scope, &mut shard, &|record, freed| {
        record.arrived_at <= horizon && freed < TRIMMED_BYTES_MAX
    });
    if shard.oldest_arrived_at.is_none() && shard.closed_at.is_some_and(|closed_at| closed_at <= horizon) {
        apply.remove_document::<Shard>(apply.scope, &shard_name(&shard.stream, shard.number));
    }
}

impl Timed for Shard {
    fn next(&self, _name: &str, query: &Query<'_>) -> Next {
        let Some(since) = self.oldest_arrived_at.or(self.closed_at) else { return Next::Idle };
        let due_at = since + self.retention_ms + TRIM_DELAY_MS;
        if query.now < due_at {
            return Next::At(due_at);
        }
        let request = TrimShard { stream: self.stream.clone(), number: self.number };
        Next::Write(Call { operation: TRIM.to_owned(), request: request.encode_to_vec() })
    }
}

/// Names recent evictions in `status`.
pub(super) struct Evictions;

impl Integration for Evictions {
    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        let usage = usage(query.state, query.scope);
        if usage.evicted_at.is_none_or(|at| at + PROBLEM_SHOWN_MS < query.now) {
            return Vec::new();
        }
        let message = format!(
            "The stream {} has lost its oldest records before the end of their retention, because all streams together hold \
             at most {} MiB. A consumer that was behind has missed these records.",
            usage.evicted_stream,
            BYTES_MAX >> 20
        );
        vec![ServiceProblem { kind: "limit".to_owned(), message, is_fault: false, resource: None }]
    }
}
