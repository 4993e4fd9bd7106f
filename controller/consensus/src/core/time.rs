//! The passing of time: ticks, the ticks that an idle replica may sleep through, and elections before their timeout. Pure.

use raft::StateRole;

use super::Core;
use super::raft_side::{EARLY_TICKS, asks_early};
use crate::RaftId;
use crate::state_machine::StateMachine;

/// The ticks between heartbeats while a follower is silent or behind, because raft repeats lost messages only after a heartbeat.
const HURRIED_HEARTBEAT_TICKS: usize = 2;

impl<S: StateMachine> Core<S> {
    /// Feeds time. More than [`crate::Config::ticks_per_turn_max`] count as that many: a stall of our own is not the
    /// leader's silence.
    pub fn tick(&mut self, ticks: u64) {
        for _ in 0..ticks.min(self.config.ticks_per_turn_max()) {
            self.now += 1;
            if !self.replaying() {
                self.raw.tick();
                self.observe();
                self.campaign_early();
                self.hurry_followers();
                self.seek_snapshot();
            }
        }
        self.expire_proposals();
        self.expire_reads();
        self.expire_transfer();
        self.expire_outgoing();
        self.state_machine.tick();
        if self.state_machine.wants_snapshot() || self.is_snapshot_damaged {
            self.snapshot_if_due();
        }
        if self.announced {
            self.promote_learners();
        }
    }

    /// The number of coming ticks that send no heartbeat, start no election and end no wait. The caller may feed them late, but must
    /// feed them before any input that arrives after them.
    #[must_use]
    pub fn quiet_ticks(&self) -> u64 {
        let raft = &self.raw.raft;
        let is_waiting = self.proposals_waiting() + self.reads.len() > 0 || self.transfer.is_some();
        let has_job = self.making_snapshot || self.incoming.is_some() || !self.outgoing.is_empty();
        let until_action = match raft.state {
            _ if is_waiting || has_job || self.replaying() || self.leader().is_none() => 0,
            StateRole::Leader if !self.are_followers_settled() => 0,
            StateRole::Leader => self.config.heartbeat_ticks.saturating_sub(raft.heartbeat_elapsed()),
            _ => raft.randomized_election_timeout().saturating_sub(raft.election_elapsed),
        };
        (until_action as u64).min(self.config.ticks_per_turn_max()).saturating_sub(1)
    }

    /// Whether every follower has the whole log and has responded to the last heartbeat, or still has time to respond.
    fn are_followers_settled(&self) -> bool {
        let (raft, patience) = (&self.raw.raft, (self.config.heartbeat_ticks + HURRIED_HEARTBEAT_TICKS) as u64);
        raft.prs().iter().filter(|(id, _)| **id != self.id).all(|(id, progress)| {
            progress.matched == raft.raft_log.last_index()
                && self.heard.get(id).is_some_and(|heard| heard + patience >= self.now)
        })
    }

    fn hurry_followers(&mut self) {
        let elapsed = self.raw.raft.heartbeat_elapsed();
        if self.leads()
            && elapsed > 0
            && elapsed.is_multiple_of(HURRIED_HEARTBEAT_TICKS)
            && !self.are_followers_settled()
        {
            self.raw.ping();
        }
    }

    fn campaign_early(&mut self) {
        let raft = &self.raw.raft;
        let (quiet, asked) = (raft.election_elapsed as u64 >= EARLY_TICKS, raft.state == StateRole::Candidate);
        if self.met_leader || asked || !quiet {
            return;
        }
        if asks_early(&self.config, &self.membership, self.id, raft.term, self.now) {
            if let Err(error) = self.raw.campaign() {
                tracing::debug!(%error, "no early election");
            }
            self.observe();
        }
    }

    /// Stops waiting for a peer whose process has ended. If the peer was the leader, this voter skips the base election timeout and waits
    /// only for its turn. A false report is harmless, because voters that still hear the leader refuse the pre-vote.
    pub(super) fn peer_is_down(&mut self, peer: RaftId) {
        self.raw.report_unreachable(peer);
        self.heard.remove(&peer);
        self.abandon_transfer_to(peer);
        if self.leader() == Some(peer) && peer != self.id {
            let raft = &mut self.raw.raft;
            raft.election_elapsed = raft.election_elapsed.max(self.config.election_ticks);
        }
    }
}
