//! When to make snapshots and compact the log; snapshots offered by a leader, and those offered to followers.

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, SnapshotStatus};

use super::{Core, MakeSnapshot};
use crate::config::{COMPACT_HOLD_ENTRIES_MAX, Config, INSTALLED_BYTES_PER_TICK, OFFERING_TICKS, SNAPSHOT_PER_LOG};
use crate::snapshot::{ServeEnd, SnapshotMeta};
use crate::state_machine::StateMachine;
use crate::{Membership, RaftId};

/// A snapshot that a leader offered and whose body is being fetched. raft sees the message when the body is here.
#[derive(Debug)]
pub(super) struct Incoming {
    message: Message,
    meta: SnapshotMeta,
}

/// A snapshot offered to a follower. raft is always told how it ended, else it would wait forever.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outgoing {
    index: u64,
    size: u64,
    deadline: u64,
    served: bool,
}

/// Whether a snapshot is due after this many entries and bytes of them, where the last one has `size` bytes. A state much larger
/// than the log since then is not written out again and again: its size delays the next one, up to ten times the number of
/// entries, or [`SNAPSHOT_PER_LOG`].
fn is_due(config: &Config, entries: u64, bytes: u64, size: u64) -> bool {
    let worthwhile =
        bytes >= size.saturating_mul(config.snapshot_log_factor) || entries >= config.snapshot_every_entries * 10;
    (entries >= config.snapshot_every_entries && worthwhile)
        || bytes >= config.snapshot_every_bytes.max(size / SNAPSHOT_PER_LOG)
}

impl<S: StateMachine> Core<S> {
    /// Begins a snapshot when enough was applied since the last one, when the state machine wants one, or when a follower needs one.
    pub(super) fn snapshot_if_due(&mut self) {
        let can_offer = self.state_machine.can_snapshot(true);
        let is_offering = can_offer && self.now < self.offering_until;
        let wanted = self.state_machine.wants_snapshot() && !is_offering;
        let newest = self.raw.store().snapshot_meta();
        let due = is_due(&self.config, self.applied - self.snapshot_begun, self.bytes_since_snapshot, newest.size);
        let is_outdated = self.applied > newest.index || !newest.has_file();
        let asked = can_offer && self.snapshot_asked && (is_outdated || newest.is_local);
        let wanted = wanted && (is_outdated || !newest.is_local);
        // A snapshot that isn't recorded yet could have the same file name.
        let is_busy = self.making_snapshot || self.made_snapshot.is_some() || self.installing.is_some();
        if is_busy || !(due || asked || wanted || self.is_snapshot_damaged) || !self.state_machine.can_snapshot(false) {
            return;
        }
        if asked {
            self.prolong_offering();
        }
        self.making_snapshot = true;
        self.snapshot_asked = false;
        self.snapshot_begun = self.applied;
        self.bytes_since_snapshot = 0;
        self.effects.make_snapshot = Some(MakeSnapshot {
            index: self.applied,
            term: self.applied_term,
            membership: Membership::clone(&self.membership),
            source: if asked || is_offering {
                self.state_machine.snapshot()
            } else {
                self.state_machine.own_snapshot()
            },
        });
    }

    fn prolong_offering(&mut self) {
        self.offering_until = self.now + OFFERING_TICKS;
    }

    /// raft asked for a snapshot that there isn't: make one.
    pub(super) fn want_snapshot(&mut self) {
        if self.raw.store().take_snapshot_wanted() {
            self.snapshot_asked = true;
            self.snapshot_if_due();
        }
    }

    pub(super) fn snapshot_made(&mut self, meta: SnapshotMeta) {
        self.making_snapshot = false;
        // If it isn't what raft asked for meanwhile, raft asks again. A local one never is, and the next could begin before that.
        self.snapshot_asked &= meta.is_local;
        // A leader's snapshot may have overtaken it meanwhile.
        let newest = self.raw.store().snapshot_meta();
        let replaces_equal = !newest.has_file() || meta.is_local != newest.is_local || self.is_snapshot_damaged;
        let newer = meta.index > newest.index || (meta.index == newest.index && replaces_equal);
        if newer && self.installing.is_none() {
            self.made_snapshot = Some(meta);
        }
    }

    /// Up to where the log goes when `meta` is recorded: `trailing_entries` stay (as far as RAM holds them), and what followers need that are
    /// loading a snapshot (bounded).
    pub(super) fn compact_to(&self, meta: &SnapshotMeta) -> Option<(u64, u64)> {
        let held = self.outgoing.values().map(|outgoing| outgoing.index).min().unwrap_or(u64::MAX);
        let full_from = self.raw.store().full_from().min(meta.index);
        let wanted = meta.index.saturating_sub(self.config.trailing_entries).max(full_from);
        let index = wanted.min(held).max(meta.index.saturating_sub(COMPACT_HOLD_ENTRIES_MAX));
        let log = &self.raw.raft.raft_log;
        let term = log.term(index).ok()?;
        (index >= log.store().first()).then_some((index, term))
    }

    /// A leader offers a snapshot. Gives the message back if raft can have it at once: because it is stale, or raft
    /// needs no body since the log here matches.
    pub(super) fn snapshot_offered(&mut self, message: Message) -> Option<Message> {
        let meta = match SnapshotMeta::from_raft(message.get_snapshot()) {
            Ok(meta) => meta,
            Err(bad) => {
                tracing::warn!(from = message.from, reason = bad.0, "a snapshot message can't be read; dropped");
                return None;
            }
        };
        // raft would install an older snapshot than the one that it has asked for, and drop acknowledged entries.
        if self.requested_snapshot().is_some_and(|index| meta.index < index) {
            return None;
        }
        if !self.needs_body(&message, &meta) {
            return Some(message);
        }
        match &mut self.incoming {
            Some(incoming) if incoming.meta.same_file(&meta) => incoming.message = message,
            Some(incoming) if (incoming.meta.term, incoming.meta.index) > (meta.term, meta.index) => {}
            incoming => {
                let from = message.from;
                *incoming = Some(Incoming { message, meta: meta.clone() });
                self.effects.fetch = Some((from, meta));
            }
        }
        None
    }

    fn needs_body(&self, message: &Message, meta: &SnapshotMeta) -> bool {
        let raft = &self.raw.raft;
        let is_ahead = meta.index > raft.raft_log.committed && !raft.raft_log.match_term(meta.index, meta.term);
        message.term >= raft.term
            && (is_ahead || self.requested_snapshot().is_some())
            && meta.membership.get(self.id).is_some()
    }

    /// The body is here, durable and verified (or not): raft gets the message, the next ready installs it.
    pub(super) fn snapshot_fetched(&mut self, meta: &SnapshotMeta, ok: bool) {
        let Some(incoming) = self.incoming.take_if(|incoming| incoming.meta.same_file(meta)) else { return };
        if ok {
            self.step_raft(incoming.message);
        }
    }

    /// Notes snapshots among messages that are about to leave.
    pub(super) fn note_outgoing(&mut self, messages: &[Message]) {
        for message in messages.iter().filter(|message| message.get_msg_type() == MessageType::MsgSnapshot) {
            let deadline = self.now + self.config.snapshot_stall_ticks;
            let index = message.get_snapshot().get_metadata().index;
            let size = self.raw.store().snapshot_meta().size;
            self.outgoing.insert(message.to, Outgoing { index, size, deadline, served: false });
        }
    }

    pub(super) fn snapshot_served(&mut self, to: RaftId, end: ServeEnd) {
        let Some(outgoing) = self.outgoing.get_mut(&to) else { return };
        match end {
            ServeEnd::Progress => outgoing.deadline = self.now + self.config.snapshot_stall_ticks,
            ServeEnd::Complete => {
                // Its answer after installing tells more than we can; give it some time.
                outgoing.served = true;
                outgoing.deadline =
                    self.now + self.config.snapshot_stall_ticks + outgoing.size / INSTALLED_BYTES_PER_TICK;
            }
            ServeEnd::Aborted => self.report_outgoing(to, SnapshotStatus::Failure),
        }
    }

    fn report_outgoing(&mut self, to: RaftId, status: SnapshotStatus) {
        self.outgoing.remove(&to);
        self.raw.report_snapshot(to, status);
    }

    /// Ends what has taken too long, and forgets what raft knows to be over.
    pub(super) fn expire_outgoing(&mut self) {
        if self.outgoing.is_empty() {
            return;
        }
        self.prolong_offering();
        let prs = self.raw.raft.prs();
        self.outgoing.retain(|to, _| prs.get(*to).is_some_and(|progress| progress.state == ProgressState::Snapshot));
        let late: Vec<_> = self
            .outgoing
            .iter()
            .filter(|(_, outgoing)| outgoing.deadline <= self.now)
            .map(|(to, o)| (*to, *o))
            .collect();
        for (to, outgoing) in late {
            let status = if outgoing.served { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
            self.report_outgoing(to, status);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::is_due;
    use crate::Config;

    #[test]
    fn a_large_state_is_written_less_often() {
        const MIB: u64 = 1024 * 1024;
        // Entries, bytes of them, bytes of the last snapshot.
        let cases = [
            (9_999, MIB, 0, false),
            (10_000, MIB, 0, true),
            (10_000, 8 * MIB - 1, 2 * MIB, false),
            (10_000, 8 * MIB, 2 * MIB, true),
            (100_000, MIB, 2 * MIB, true),
            (100, 24 * MIB - 1, 0, false),
            (100, 24 * MIB, 144 * MIB, true),
            (100, 49 * MIB, 300 * MIB, false),
            (100, 50 * MIB, 300 * MIB, true),
        ];
        for (entries, bytes, size, due) in cases {
            let found = is_due(&Config::default(), entries, bytes, size);
            assert_eq!(found, due, "{entries} entries of {bytes} bytes, a state of {size}");
        }
    }
}
