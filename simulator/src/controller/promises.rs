//! What a controller's disk must hold: whatever the controller has told others that it holds, from the moment of telling on and
//! after every crash.

use drydock_consensus::RaftId;
use drydock_consensus::core::{PeerMessage, PeerMessageType};
use drydock_consensus::log_store::memory::MemoryDisk;

/// What a controller has promised.
#[derive(Debug, Default)]
pub(crate) struct Promises {
    /// The newest vote, with its term.
    vote: (u64, RaftId),
    /// Up to here entries were acknowledged to the leader of this term.
    entries: (u64, u64),
}

impl Promises {
    /// A message leaves.
    ///
    /// # Errors
    /// What it says isn't on the disk.
    pub(crate) fn said(&mut self, message: &PeerMessage, disk: &MemoryDisk) -> Result<(), String> {
        if message.reject {
            return Ok(());
        }
        match message.get_msg_type() {
            PeerMessageType::MsgRequestVoteResponse => self.vote = (message.term, message.to),
            // It has voted for itself.
            PeerMessageType::MsgRequestVote => self.vote = (message.term, message.from),
            PeerMessageType::MsgAppendResponse if self.entries.0 == message.term => {
                self.entries.1 = self.entries.1.max(message.index);
            }
            PeerMessageType::MsgAppendResponse => self.entries = (message.term, message.index),
            _ => return Ok(()),
        }
        self.kept(disk).map_err(|why| format!("it told others what its disk doesn't hold yet: {why}"))
    }

    /// Whether all of that is on the disk.
    ///
    /// # Errors
    /// What isn't.
    pub(crate) fn kept(&self, disk: &MemoryDisk) -> Result<(), String> {
        let (found, (last, last_term)) = (disk.hard_state(), disk.last());
        let (term, vote) = self.vote;
        if found.term < term || (found.term == term && found.vote != vote) {
            return Err(format!("its vote for {vote} in term {term} is forgotten"));
        }
        let (term, index) = self.entries;
        // A later leader may have taken back what was never committed: then what stands there is of another term.
        if found.term < term || (last < index && (found.term == term || last_term == term)) {
            return Err(format!("entry {index}, acknowledged in term {term}, is forgotten"));
        }
        Ok(())
    }
}
