//! The bound on the memory of all streams. At the bound the largest stream loses its oldest records. Refusing new records instead would
//! stop a table's writes until a day's retention had passed, because reading a stream frees nothing.

use std::collections::BTreeMap;

use super::trimming::discard_while;
use super::{Shard, list, losses, usage};
use crate::proto::state::ShardUsage;
use crate::shares::{self, Budget};
use crate::{Apply, Millis, Query, SCHEMA_FAIR_STORES, Scope, ServiceProblem, State};

/// Bytes of the records of all streams in a cluster.
pub const BYTES_MAX: u64 = 256 * 1_024 * 1_024;
/// Bytes that one eviction frees, so that only few appends search for the largest stream.
const EVICTED_BYTES: u64 = 1_024 * 1_024;

/// Counts the bytes of a new record, and evicts old records until the bound holds again.
pub(super) fn make_room(apply: &mut Apply<'_>, bytes: u64) {
    let mut own_usage = usage(apply.state, apply.scope);
    own_usage.bytes += bytes;
    apply.put_document(apply.scope, "", &own_usage);
    while total_bytes(apply.state) > BYTES_MAX {
        if apply.schema >= SCHEMA_FAIR_STORES {
            let Some((stream, _)) = largest_streams(apply.state).into_iter().next() else { break };
            evict(apply, &stream);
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

/// Discards the records that have arrived first, whichever shards they are in. Consumers are most likely to have read those.
fn evict(apply: &mut Apply<'_>, Stream { scope, arn }: &Stream) {
    let by_age = |shard: Shard| (shard.bytes > 0).then_some(((shard.oldest_arrived_at, shard.number), shard));
    let mut shards: BTreeMap<_, Shard> = list(apply.state, scope, arn).into_iter().filter_map(by_age).collect();
    let mut bytes = 0;
    let mut records = 0;
    while bytes < EVICTED_BYTES
        && let Some((_, mut shard)) = shards.pop_first()
    {
        let until = shards.values().find_map(|next| next.oldest_arrived_at).unwrap_or(Millis::MAX);
        let evicted = discard_while(apply, scope, &mut shard, &|record, freed| {
            record.arrived_at <= until && bytes + freed < EVICTED_BYTES
        });
        bytes += evicted.bytes;
        records += evicted.positions.len();
        shards.extend(by_age(shard));
    }
    losses::note(apply, scope, arn, None, records);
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
    if usage(query.state, query.scope).bytes == 0 || !(Budget { limit: BYTES_MAX }).is_crowded(total) {
        return Vec::new();
    }
    let consequence = if query.state.schema() >= SCHEMA_FAIR_STORES {
        "the largest stream loses its oldest records"
    } else {
        "any stream can lose records until you run `drydock controller finish-upgrade`"
    };
    let problem = |(stream, bytes): (Stream, u64)| {
        let message = format!(
            "The stream {} holds {} MiB, and all streams together hold {} of at most {} MiB. At that limit, {consequence}. \
             Write less, or shorten the retention.",
            stream.arn,
            bytes >> 20,
            total >> 20,
            BYTES_MAX >> 20
        );
        ServiceProblem { resource: Some(losses::resource(query, &stream.arn)), ..shares::warning(message) }
    };
    largest_streams(query.state).into_iter().filter(|(stream, _)| stream.scope == *query.scope).map(problem).collect()
}
