//! A replica whose state is of no use ([`StateMachine::needs_snapshot`]) gets a new one from the leader. It still votes and may be
//! elected, because its log is intact and may be the longest.

use super::{Core, mix};
use crate::RaftId;
use crate::state_machine::StateMachine;

/// The election timeouts after which a follower asks for a snapshot although the end of its log isn't committed.
const PATIENCE: u64 = 4;

impl<S: StateMachine> Core<S> {
    /// Called at each tick.
    pub(super) fn seek_snapshot(&mut self) {
        if !self.state_machine.needs_snapshot() {
            return;
        }
        if self.leads() {
            return self.leave_office();
        }
        // An older snapshot, of its own or on its way, must not be taken for the answer.
        let is_busy = self.making_snapshot || self.made_snapshot.is_some() || self.incoming.is_some();
        // A follower that has asked takes no more entries, and the leader may need it to commit those that the snapshot must have.
        let log = &self.raw.raft.raft_log;
        let is_good_time =
            log.committed == log.last_index() || self.now.is_multiple_of(PATIENCE * self.config.election_ticks as u64);
        if !is_busy && is_good_time && self.leader().is_some() && self.requested_snapshot().is_none() {
            match self.raw.request_snapshot() {
                Ok(()) => tracing::info!("this replica asks the leader for a snapshot"),
                Err(error) => tracing::debug!(%error, "this replica can't ask for a snapshot yet"),
            }
        }
    }

    /// The successor is drawn, because two such replicas could otherwise choose each other forever.
    fn leave_office(&mut self) {
        let others: Vec<RaftId> = self.membership.voters().filter(|id| *id != self.id && self.is_live(*id)).collect();
        let drawn = others.into_iter().min_by_key(|id| mix(self.seed ^ mix(self.now ^ *id)));
        if let Some(successor) = drawn.filter(|_| self.raw.raft.lead_transferee.is_none()) {
            self.append_proposals();
            self.raw.transfer_leader(successor);
        }
    }

    /// The least index of the snapshot that this replica has asked for.
    pub(super) fn requested_snapshot(&self) -> Option<u64> {
        Some(self.raw.raft.pending_request_snapshot).filter(|index| *index != raft::INVALID_INDEX)
    }
}
