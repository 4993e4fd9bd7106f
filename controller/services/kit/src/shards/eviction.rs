//! The bound on the size of all streams. At the bound, large streams refuse records, and smaller streams go on in the reserve. Entries
//! before [`SCHEMA_SEALED`] evicted the oldest records of the largest stream instead.

use std::collections::BTreeMap;

use super::trimming::discard_while;
use super::{Shard, list, losses, usage};
use crate::proto::state::ShardUsage;
use crate::shares::{self, Budget};
use crate::{Apply, Millis, Query, SCHEMA_FAIR_STORES, SCHEMA_SEALED, Scope, ServiceProblem, State};

/// Bytes that one eviction frees, so that only few appends search for the largest stream.
const EVICTED_BYTES: u64 = 1_024 * 1_024;
/// A younger record is evicted only when the reserve is full.
const PROTECTED_MS: Millis = 3_600_000;

/// Bytes of the records of all streams in a cluster. Earlier releases kept them in memory.
#[must_use]
pub const fn bytes_max(schema: u32) -> u64 {
    if schema >= SCHEMA_FAIR_STORES { 3 << 30 } else { 256 << 20 }
}

const fn budget(schema: u32) -> Budget {
    Budget { limit: bytes_max(schema) }
}

fn is_protected(shard: &Shard, ages_from: Millis, now: Millis) -> bool {
    !shard.is_of_table() && now < ages_from + PROTECTED_MS
}

/// Checks that a stream can take this many bytes.
///
/// # Errors
/// The message for a writer that must wait.
pub fn check_room(apply: &Apply<'_>, stream: &str, bytes: u64) -> Result<(), String> {
    let total = total_bytes(apply.state) + bytes;
    if apply.schema < SCHEMA_SEALED || total <= bytes_max(apply.schema) {
        return Ok(());
    }
    let own: u64 = list(apply.state, apply.scope, stream).iter().map(|shard| shard.bytes).sum();
    budget(apply.schema).fits_reserve(own + bytes, total).ok_or_else(|| {
        format!(
            "Drydock keeps at most {} MiB of records in the streams of a cluster. Wait until records expire, shorten a retention, or \
             delete a stream.",
            bytes_max(apply.schema) >> 20
        )
    })
}

/// Like [`check_room`], for the producers of Kinesis, which earlier entries refused if only protected records could have made room.
///
/// # Errors
/// The message for a producer that must wait.
pub fn check_room_for_producer(apply: &Apply<'_>, stream: &str, bytes: u64) -> Result<(), String> {
    if apply.schema >= SCHEMA_SEALED {
        return check_room(apply, stream, bytes);
    }
    let total = total_bytes(apply.state) + bytes;
    if apply.schema < SCHEMA_FAIR_STORES || total <= bytes_max(apply.schema) {
        return Ok(());
    }
    let own: u64 = list(apply.state, apply.scope, stream).iter().map(|shard| shard.bytes).sum();
    let can_lose_records = |(largest, _): &(Stream, u64)| {
        let shards = list(apply.state, &largest.scope, &largest.arn);
        shards.iter().any(|shard| shard.oldest_ages_from().is_some_and(|from| !is_protected(shard, from, apply.now)))
    };
    if budget(apply.schema).fits_reserve(own + bytes, total)
        || largest_streams(apply.state).first().is_some_and(can_lose_records)
    {
        return Ok(());
    }
    Err(format!(
        "Drydock keeps at most {} MiB of records in the streams of a cluster, and discards none that is less than an hour old. \
         Write more slowly, or delete a stream.",
        bytes_max(apply.schema) >> 20
    ))
}

/// Counts the bytes of a new record. Earlier entries also evict old records until the bound holds again.
pub(super) fn make_room(apply: &mut Apply<'_>, bytes: u64) {
    let mut own_usage = usage(apply.state, apply.scope);
    own_usage.bytes += bytes;
    apply.put_document(apply.scope, "", &own_usage);
    while apply.schema < SCHEMA_SEALED && total_bytes(apply.state) > bytes_max(apply.schema) {
        if apply.schema >= SCHEMA_FAIR_STORES {
            let Some((stream, _)) = largest_streams(apply.state).into_iter().next() else { break };
            if evict(apply, &stream) == 0 {
                break;
            }
        } else {
            let Some((scope, mut shard)) = largest_shard(apply.state) else { break };
            discard_while(apply, &scope, &mut shard, &|_, freed| freed < EVICTED_BYTES);
            let usage =
                ShardUsage { evicted_stream: shard.stream, evicted_at: Some(apply.now), ..usage(apply.state, &scope) };
            apply.put_document(&scope, "", &usage);
        }
    }
}

struct Stream {
    scope: Scope,
    arn: String,
}

/// Discards the records that have arrived first, whichever shards they are in. Consumers are most likely to have read those. Returns
/// the bytes that were freed.
fn evict(apply: &mut Apply<'_>, Stream { scope, arn }: &Stream) -> u64 {
    let now = apply.now;
    let has_reserve = budget(apply.schema).fits_reserve(0, total_bytes(apply.state));
    let by_age = |shard: Shard| (shard.bytes > 0).then_some(((shard.oldest_arrived_at, shard.number), shard));
    let mut shards: BTreeMap<_, Shard> = list(apply.state, scope, arn).into_iter().filter_map(by_age).collect();
    let mut bytes = 0;
    let mut records = 0;
    while bytes < EVICTED_BYTES
        && let Some((_, mut shard)) = shards.pop_first()
    {
        let until = shards.values().find_map(|next| next.oldest_arrived_at).unwrap_or(Millis::MAX);
        let before = shard.clone();
        let evicted = discard_while(apply, scope, &mut shard, &|record, freed| {
            let is_kept = has_reserve && is_protected(&before, before.ages_from(record), now);
            !is_kept && record.arrived_at <= until && bytes + freed < EVICTED_BYTES
        });
        if evicted.bytes == 0 {
            break;
        }
        bytes += evicted.bytes;
        records += evicted.positions.len();
        shards.extend(by_age(shard));
    }
    losses::note(apply, scope, arn, None, records);
    bytes
}

fn total_bytes(state: &State) -> u64 {
    state.scopes().map(|scope| usage(state, scope).bytes).sum()
}

fn largest_streams(state: &State) -> Vec<(Stream, u64)> {
    let mut streams = Vec::new();
    for scope in state.scopes() {
        let mut sizes: BTreeMap<String, u64> = BTreeMap::new();
        for shard in state.documents::<Shard>(scope, "") {
            *sizes.entry(shard.stream).or_default() += shard.bytes;
        }
        streams.extend(sizes.into_iter().map(|(arn, bytes)| (Stream { scope: Scope::clone(scope), arn }, bytes)));
    }
    shares::largest(streams)
}

/// The shard that pays in entries before [`SCHEMA_FAIR_STORES`].
fn largest_shard(state: &State) -> Option<(Scope, Shard)> {
    let shards = state
        .scopes()
        .flat_map(|scope| state.documents::<Shard>(scope, "").into_iter().map(move |shard| (scope, shard)));
    let (scope, shard) = shards.max_by_key(|(_, shard)| shard.bytes)?;
    (shard.bytes > 0).then(|| (Scope::clone(scope), shard))
}

/// The region's streams that fill the store.
pub(super) fn problems(query: &Query<'_>) -> Vec<ServiceProblem> {
    let total = total_bytes(query.state);
    if usage(query.state, query.scope).bytes == 0 || !budget(query.state.schema()).is_crowded(total) {
        return Vec::new();
    }
    let consequence = if query.state.schema() >= SCHEMA_SEALED {
        "large streams refuse new records"
    } else {
        "the largest stream loses records until you run `drydock controller finish-upgrade`"
    };
    let problem = |(stream, bytes): (Stream, u64)| {
        let message = format!(
            "The stream {} holds {} MiB, and all streams together hold {} of at most {} MiB. At that limit, {consequence}. \
             Write less, or shorten the retention.",
            stream.arn,
            bytes >> 20,
            total >> 20,
            bytes_max(query.state.schema()) >> 20
        );
        ServiceProblem { resource: Some(losses::resource(query, &stream.arn)), ..shares::warning(message) }
    };
    largest_streams(query.state).into_iter().filter(|(stream, _)| stream.scope == *query.scope).map(problem).collect()
}
