//! The shard log, in which Kinesis and DynamoDB keep the records of their streams. A stream is its ARN and its numbered shards. Records
//! are documents, so a record is appended in the entry that causes it, and has as many copies as there are controllers.

mod eviction;
mod gaps;
mod losses;
mod pages;
mod reading;
mod trimming;

pub use eviction::{bytes_max, check_room, check_room_for_producer};
pub use losses::{LOSS, LOSS_FINDING};
pub use reading::{Positions, ends, get, list, unread};

use crate::proto::state::{RecordLoss, ShardUsage};
pub use crate::proto::state::{Shard, ShardRecord};
use crate::{
    Apply, ClockShift, Document, DocumentKind, Integration, Millis, Query, SCHEMA_KEPT_DATA, Scope, Service,
    ServiceProblem, State, Timer,
};

/// A shard's first position is its time of creation times this number. A position from an earlier stream of the same name is therefore
/// before all records of the new stream.
const POSITIONS_PER_MS: u64 = 10_000;
/// What a record counts for beside its key and its data.
const RECORD_OVERHEAD_BYTES: usize = 256;

pub(crate) static SERVICE: Service = Service {
    internal: &[(trimming::TRIM, trimming::apply_trim)],
    kinds: &[
        DocumentKind::of::<Shard>(),
        DocumentKind::of::<ShardRecord>(),
        DocumentKind::of::<ShardUsage>(),
        DocumentKind::of::<RecordLoss>(),
    ],
    timers: &[Timer::of::<Shard>()],
    integration: Some(&Shards),
    ..Service::new(&[], &[], |_| SCHEMA_KEPT_DATA)
};

struct Shards;

impl Integration for Shards {
    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        [losses::problems(query), gaps::problems(query), eviction::problems(query)].concat()
    }

    /// Open shards go on where a new shard would begin.
    fn restored(&self, apply: &mut Apply<'_>, now: Millis) {
        for mut shard in apply.state.documents::<Shard>(apply.scope, "").into_iter().filter(Shard::is_open) {
            shard.next_position = shard.next_position.max(now * POSITIONS_PER_MS);
            store(apply, apply.scope, &shard);
        }
    }
}

impl Document for Shard {
    const KIND: &'static str = "shards:shard";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.created_at);
        shift.add_downtime(&mut self.downtime_ms, shift.distance_ms());
        if let Some(at) = &mut self.oldest_arrived_at {
            shift.start_of_wait(at, &mut self.downtime_since_oldest_ms);
        }
        if let Some(at) = &mut self.closed_at {
            shift.start_of_wait(at, &mut self.downtime_since_closing_ms);
        }
    }
}

impl Document for ShardRecord {
    const KIND: &'static str = "shards:record";
    const IS_BULKY: bool = true;

    fn is_affected_by(shift: &ClockShift) -> bool {
        shift.distance_ms() < 0
    }

    fn stand_in(name: &str, size: usize) -> Option<Self> {
        gaps::stand_in(name, size)
    }

    fn describe(state: &State, scope: &Scope, name: &str) -> Option<String> {
        gaps::describe(state, scope, name)
    }

    fn shift_times(&mut self, shift: &ClockShift) {
        self.preceding.iter_mut().for_each(|record| record.shift_times(shift));
        let before = self.arrived_at;
        shift.past(&mut self.arrived_at);
        // A record whose time of arrival is corrected keeps its age.
        shift.add_downtime(&mut self.earlier_downtime_ms, -(before - self.arrived_at).cast_signed());
    }
}

impl Document for ShardUsage {
    const KIND: &'static str = "shards:usage";

    fn shift_times(&mut self, shift: &ClockShift) {
        self.evicted_at.iter_mut().for_each(|at| shift.past(at));
    }
}

fn shard_name(stream: &str, number: u32) -> String {
    format!("{stream} {number:010}")
}

fn record_name(shard: &Shard, position: u64) -> String {
    format!("{}{position:020}", records_prefix(shard))
}

fn records_prefix(shard: &Shard) -> String {
    format!("{} {} ", shard.stream, shard.number)
}

fn footprint(record: &ShardRecord) -> u64 {
    (record.key.len() + record.data.len() + RECORD_OVERHEAD_BYTES) as u64 + record.lost_bytes()
}

fn usage(state: &State, scope: &Scope) -> ShardUsage {
    state.document(scope, "").unwrap_or_default()
}

fn store(apply: &mut Apply<'_>, scope: &Scope, shard: &Shard) {
    apply.put_document(scope, &shard_name(&shard.stream, shard.number), shard);
}

/// Adds a shard with a new number. The caller sets the stream, the number, the retention, and any parents and hash keys.
pub fn open(apply: &mut Apply<'_>, mut shard: Shard) {
    let parents = shard.parents.iter().filter_map(|parent| get(apply.state, apply.scope, &shard.stream, *parent));
    let start = parents.map(|parent| parent.next_position + 1).fold(apply.now * POSITIONS_PER_MS, u64::max);
    shard.created_at = apply.now;
    shard.first_position = start;
    shard.oldest_position = start;
    shard.next_position = start;
    store(apply, apply.scope, &shard);
}

/// Appends a record, and returns its position. `None` if the stream has no such open shard.
pub fn append(apply: &mut Apply<'_>, stream: &str, number: u32, key: &str, data: Vec<u8>) -> Option<u64> {
    let mut shard = get(apply.state, apply.scope, stream, number).filter(Shard::is_open)?;
    let lineage = apply.lineage().marks().to_vec();
    let record = ShardRecord {
        position: shard.next_position,
        arrived_at: apply.now,
        key: key.to_owned(),
        data,
        lineage,
        earlier_downtime_ms: shard.downtime_ms,
        preceding: Vec::new(),
        lost_bytes: None,
    };
    let position = record.position;
    let bytes = footprint(&record);
    pages::store(apply, &mut shard, record);
    shard.next_position += 1;
    shard.bytes += bytes;
    shard.oldest_arrived_at.get_or_insert(apply.now);
    store(apply, apply.scope, &shard);
    trimming::trim_busy_shard(apply, shard);
    eviction::make_room(apply, bytes);
    Some(position)
}

/// Ends a shard. It can be read until its retention has passed, and is then removed.
pub fn close(apply: &mut Apply<'_>, stream: &str, number: u32) {
    if let Some(mut shard) = get(apply.state, apply.scope, stream, number) {
        shard.closed_at.get_or_insert(apply.now);
        store(apply, apply.scope, &shard);
    }
}

/// Sets the retention of all shards of a stream.
pub fn set_retention(apply: &mut Apply<'_>, stream: &str, retention_ms: Millis) {
    for shard in list(apply.state, apply.scope, stream) {
        store(apply, apply.scope, &Shard { retention_ms, ..shard });
    }
}

/// Discards the records before a position, for a stream that has only one consumer.
pub fn discard_before(apply: &mut Apply<'_>, stream: &str, number: u32, position: u64) {
    if let Some(mut shard) = get(apply.state, apply.scope, stream, number) {
        trimming::discard_while(apply, apply.scope, &mut shard, &|record, _| record.position < position);
    }
}

/// Removes a stream's shards at once. Their records are discarded with them.
pub fn remove(apply: &mut Apply<'_>, stream: &str) {
    for mut shard in list(apply.state, apply.scope, stream) {
        // By their names, because reading gigabytes would hold up the log. Discarding then only frees the empty shard's bytes.
        let documents = apply.state.names_and_sizes::<ShardRecord>(apply.scope, &records_prefix(&shard));
        for name in documents.map(|(name, _)| name.to_owned()).collect::<Vec<_>>() {
            apply.remove_document::<ShardRecord>(apply.scope, &name);
        }
        trimming::discard_while(apply, apply.scope, &mut shard, &|_, _| true);
        apply.remove_document::<Shard>(apply.scope, &shard_name(stream, shard.number));
    }
}
