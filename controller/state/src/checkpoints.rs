//! The digests that a replica remembers, so that it can compare them with the leader's.
//!
//! Releases up to 0.3.0 left an instance's `agentHash` out of their snapshots, although the digest covers it. The value can't be
//! recovered, so a state from such a snapshot disagrees with the digests in the log, and with replicas that still know the value. It
//! therefore takes no digests until the instances in question are gone.

use crate::apply::CHECKPOINTS_MAX;
use crate::tables::State;

impl State {
    /// Whether the state comes from a snapshot that has lost an `agentHash`, and so can't be compared with other replicas.
    #[must_use]
    pub const fn lacks_agent_hashes(&self) -> bool {
        self.lacks_agent_hashes
    }

    /// Only RegisterContainerInstance takes a hash. Drydock's own agents send none.
    pub(crate) fn may_have_lost_agent_hashes(&self) -> bool {
        self.all_instances().any(|instance| instance.is_registered_by_api() && instance.info.agent_hash.is_none())
    }

    /// Remembers the present digest as that of the entry at `index`.
    pub(crate) fn take_checkpoint(&mut self, index: u64) {
        if self.lacks_agent_hashes && self.may_have_lost_agent_hashes() {
            return;
        }
        self.lacks_agent_hashes = false;
        self.checkpoints.insert(index, self.digest());
        while self.checkpoints.len() > CHECKPOINTS_MAX {
            let Some((oldest, _)) = self.checkpoints.get_min().copied() else { break };
            self.checkpoints.remove(&oldest);
        }
    }
}
