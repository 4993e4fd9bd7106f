//! Records that a damaged disk has lost. A gap stands for one document, which is a record or a page, and has the position of its last
//! record. A client's read fails at a gap. Mappings and Firehose, which nobody could tell to go on, pass it.

use drydock_state::damage::DAMAGE;

use super::{LOSS, LOSS_FINDING, Shard, ShardRecord, get, losses};
use crate::{AwsError, ExceptionName, Millis, Origin, Query, Scope, ServiceProblem, State};

/// The gaps of a region that `status` names.
const NAMED_MAX: usize = 20;

/// The stream, the shard's number and the position in a document's name.
fn parse(name: &str) -> Option<(&str, u32, u64)> {
    let (shard, position) = name.rsplit_once(' ')?;
    let (stream, number) = shard.rsplit_once(' ')?;
    Some((stream, number.parse().ok()?, position.parse().ok()?))
}

pub(super) fn stand_in(name: &str, size: usize) -> Option<ShardRecord> {
    Some(ShardRecord { position: parse(name)?.2, lost_bytes: Some(size as u64), ..ShardRecord::default() })
}

pub(super) fn describe(state: &State, scope: &Scope, name: &str) -> Option<String> {
    let (stream, number, position) = parse(name)?;
    Some(get(state, scope, stream, number)?.describe_page(position))
}

impl ShardRecord {
    /// Whether this stands for lost records.
    #[must_use]
    pub const fn is_gap(&self) -> bool {
        self.lost_bytes.is_some()
    }
}

impl Shard {
    fn describe_page(&self, position: u64) -> String {
        let number = self.sequence_number(position);
        format!("the page of records that ends with the sequence number {number} in {} of {}", self.id(), self.stream)
    }

    /// The error for a client whose next record is in a gap.
    #[must_use]
    pub fn gap_error(&self, gap: &ShardRecord) -> AwsError {
        let message = format!(
            "A damaged disk has lost {}. To go on, read from AFTER_SEQUENCE_NUMBER with that number.",
            self.describe_page(gap.position)
        );
        AwsError::new(Origin::Machine, ExceptionName::Server, message)
    }

    /// Gives a gap the age of the next record, so that it outlasts the records that it stands for. Without a next record, it ages from
    /// the time at which it has become the oldest.
    pub(super) fn dated(&self, state: &State, scope: &Scope, gap: ShardRecord, now: Millis) -> ShardRecord {
        let is_oldest = || {
            let first = self.records_and_gaps(state, scope, self.oldest_position).next();
            first.is_some_and(|first| first.position == gap.position)
        };
        let (arrived_at, earlier_downtime_ms) =
            match (self.records(state, scope, gap.position).next(), self.oldest_arrived_at) {
                (Some(next), _) => (next.arrived_at, next.earlier_downtime_ms),
                (None, Some(oldest)) if is_oldest() => (oldest, self.downtime_ms - self.downtime_since_oldest_ms),
                (None, _) => (now, self.downtime_ms),
            };
        ShardRecord { arrived_at, earlier_downtime_ms, ..gap }
    }
}

pub(super) fn problems(query: &Query<'_>) -> Vec<ServiceProblem> {
    let problem = |name| {
        let resource = losses::resource(query, parse(name)?.0);
        let message = format!(
            "A damaged disk has lost {}. Clients must go on after that number, and mappings and Firehose skip the page. This is an \
             error until the page expires, unless you run `drydock check dismiss {LOSS_FINDING}:{}`.",
            describe(query.state, query.scope, name)?,
            resource.name
        );
        Some(ServiceProblem { kind: LOSS.to_owned(), message, is_fault: true, resource: Some(resource) })
    };
    let mut names = query.state.lost_names::<ShardRecord>(query.scope, "");
    let mut problems: Vec<ServiceProblem> = names.by_ref().take(NAMED_MAX).filter_map(problem).collect();
    if let more @ 1.. = names.count() {
        let message = format!("A damaged disk has lost {more} more pages of records in {}.", query.scope.region);
        problems.push(ServiceProblem { kind: DAMAGE.to_owned(), message, is_fault: false, resource: None });
    }
    problems
}
