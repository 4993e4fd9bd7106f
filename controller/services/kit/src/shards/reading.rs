//! Reads of the shard log, and the names that clients see for shards and positions.

use std::collections::BTreeMap;

use super::{POSITIONS_PER_MS, Shard, ShardRecord, pages, record_name, records_prefix, shard_name};
use crate::{Millis, Scope, State};

/// The position of a consumer's next record, by the shard's number. A shard without an entry is read from its oldest record.
pub type Positions = BTreeMap<u32, u64>;

/// One shard of a stream.
#[must_use]
pub fn get(state: &State, scope: &Scope, stream: &str, number: u32) -> Option<Shard> {
    state.document(scope, &shard_name(stream, number))
}

/// A stream's shards, ordered by their numbers. It is empty if there is no such stream.
#[must_use]
pub fn list(state: &State, scope: &Scope, stream: &str) -> Vec<Shard> {
    state.documents(scope, &format!("{stream} "))
}

/// The positions of a consumer that wants only future records.
#[must_use]
pub fn ends(state: &State, scope: &Scope, stream: &str) -> Positions {
    list(state, scope, stream).iter().map(|shard| (shard.number, shard.next_position)).collect()
}

/// The shards that a consumer can read now, each with the position to read from. A shard waits until its ancestors have been read, so
/// the records of one key stay in order.
#[must_use]
pub fn unread(state: &State, scope: &Scope, stream: &str, positions: &Positions) -> Vec<(Shard, u64)> {
    let mut unfinished = Vec::new();
    let mut readable = Vec::new();
    for shard in list(state, scope, stream) {
        let kept = shard.oldest_position..=shard.next_position;
        let position = positions.get(&shard.number).copied().filter(|position| kept.contains(position));
        let position = position.unwrap_or(shard.oldest_position);
        if shard.parents.iter().any(|parent| unfinished.binary_search(parent).is_ok()) {
            unfinished.push(shard.number);
        } else if let Some(position) = shard.first_record_from(state, scope, position) {
            unfinished.push(shard.number);
            readable.push((shard, position));
        }
    }
    readable
}

impl Shard {
    /// Whether the shard takes records.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.closed_at.is_none()
    }

    /// Whether the stream is DynamoDB's instead of Kinesis's.
    #[must_use]
    pub fn is_of_table(&self) -> bool {
        self.stream.split(':').nth(2) == Some("dynamodb")
    }

    /// The shard's id, in the form of its service.
    #[must_use]
    pub fn id(&self) -> String {
        if self.is_of_table() {
            format!("shardId-{:020}-{:08x}", self.first_position / POSITIONS_PER_MS, self.number)
        } else {
            format!("shardId-{:012}", self.number)
        }
    }

    /// The sequence number of a position, with as many digits as on AWS. Writes return it, so its form can never change.
    #[must_use]
    pub fn sequence_number(&self, position: u64) -> String {
        let width = if self.is_of_table() { 4 } else { 34 };
        format!("49{position:020}{:0width$}", self.number)
    }

    /// The position of a sequence number, unless the number can't be from this shard.
    #[must_use]
    pub fn position_of(&self, sequence_number: &str) -> Option<u64> {
        let position = sequence_number.get(2..22)?.parse().ok()?;
        let is_in_range = (self.first_position..=self.next_position).contains(&position);
        (is_in_range && self.sequence_number(position) == sequence_number).then_some(position)
    }

    /// Like [`Self::records_and_gaps`], without the gaps.
    pub fn records<'a>(
        &self,
        state: &'a State,
        scope: &Scope,
        from: u64,
    ) -> impl Iterator<Item = ShardRecord> + use<'a> {
        self.records_and_gaps(state, scope, from).filter(|record| !record.is_gap())
    }

    /// The records from a position on, or from the oldest record if that is later. No page is read before it is asked for.
    pub fn records_and_gaps<'a>(
        &self,
        state: &'a State,
        scope: &Scope,
        from: u64,
    ) -> impl Iterator<Item = ShardRecord> + use<'a> {
        // A page keeps its discarded records until its last record goes.
        let from = from.max(self.oldest_position);
        let documents = state.documents_from::<ShardRecord>(scope, &records_prefix(self), &format!("{from:020}"));
        documents.flat_map(|(_, last)| pages::unpack(last)).skip_while(move |record| record.position < from)
    }

    /// The position of the first record at or after a position. A restore leaves positions without records.
    #[must_use]
    pub fn first_record_from(&self, state: &State, scope: &Scope, from: u64) -> Option<u64> {
        self.records(state, scope, from).next().map(|record| record.position)
    }

    /// The time from which a record's age counts: its arrival, plus the cluster's downtime since then.
    #[must_use]
    pub fn ages_from(&self, record: &ShardRecord) -> Millis {
        record.arrived_at.saturating_add_signed(self.downtime_ms - record.earlier_downtime_ms)
    }

    /// The position from which all records have arrived at this time or later.
    #[must_use]
    pub fn position_at(&self, state: &State, scope: &Scope, time: Millis) -> u64 {
        self.bisect(time, |position| self.records(state, scope, position).next())
    }

    /// Like [`Self::position_at`], for entries before [`crate::SCHEMA_FAIR_STORES`]. After a restore, the result can be too early.
    #[must_use]
    pub fn consecutive_position_at(&self, state: &State, scope: &Scope, time: Millis) -> u64 {
        self.bisect(time, |position| state.document(scope, &record_name(self, position)))
    }

    fn bisect(&self, time: Millis, record_at: impl Fn(u64) -> Option<ShardRecord>) -> u64 {
        let mut range = self.oldest_position..self.next_position;
        while !range.is_empty() {
            let middle = u64::midpoint(range.start, range.end);
            if record_at(middle).is_some_and(|record| record.arrived_at < time) {
                range.start = middle + 1;
            } else {
                range.end = middle;
            }
        }
        range.start
    }
}
