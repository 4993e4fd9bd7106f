//! A state that is encoded for a snapshot by a thread of its own. Touches nothing else.

use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;

use super::give_way;
use crate::state_machine::{Halt, SnapshotSource};

/// Chunks that are made ahead of a slow disk.
const CHUNKS_AHEAD: usize = 1;

/// A [`SnapshotSource`] for a state whose chunks come of one walk over it: a walk borrows what it walks, so that a thread has to
/// own both. The thread gives way to all others, and ends with the last chunk or when this is dropped.
#[derive(Debug)]
pub struct Walk {
    /// `None` follows the last chunk: a thread that ends without it has not written everything.
    chunks: Receiver<Option<Vec<u8>>>,
    index: u64,
    is_local: bool,
}

impl Walk {
    /// Begins a walk over the state as of the entry at `index`. `walk` hands over one chunk after the other until it is told
    /// `false`, and says whether it got to the end: `move |take| state.export().all(take)`.
    ///
    /// Where the system refuses the thread, the first chunk is a [`Halt`].
    pub fn begin(index: u64, walk: impl FnOnce(&mut dyn FnMut(Vec<u8>) -> bool) -> bool + Send + 'static) -> Self {
        let (sender, chunks) = sync_channel(CHUNKS_AHEAD);
        let walk = move || {
            give_way();
            if walk(&mut |chunk| sender.send(Some(chunk)).is_ok()) {
                // Whoever wanted it may be gone by now.
                let _ = sender.send(None);
            }
        };
        if let Err(error) = thread::Builder::new().name("export".to_owned()).spawn(walk) {
            tracing::error!(%error, "the system refuses a thread to encode the state");
        }
        Self { chunks, index, is_local: false }
    }

    /// Marks the chunks as [local](SnapshotSource::is_local).
    #[must_use]
    pub fn local(self) -> Self {
        Self { is_local: true, ..self }
    }
}

impl SnapshotSource for Walk {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, Halt> {
        let ended = |_| Halt { index: self.index, reason: "the thread that encodes the state has ended".to_owned() };
        self.chunks.recv().map_err(ended)
    }

    fn is_local(&self) -> bool {
        self.is_local
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn chunks_come_in_order_and_then_the_end() {
        let mut walk = Walk::begin(7, |take| (0..5).map(|number| vec![number]).all(take));
        for number in 0..5 {
            assert_eq!(walk.next_chunk(), Ok(Some(vec![number])));
        }
        assert_eq!(walk.next_chunk(), Ok(None));
    }

    #[test]
    fn a_walk_that_breaks_off_is_no_whole_state() {
        let mut walk = Walk::begin(7, |take| {
            take(vec![1]);
            false
        });
        assert_eq!(walk.next_chunk(), Ok(Some(vec![1])));
        assert_eq!(walk.next_chunk().map_err(|halt| halt.index), Err(7));
    }

    #[test]
    fn the_walk_ends_when_nobody_wants_it_any_more() {
        let (tell, told) = sync_channel(1);
        let walk = Walk::begin(7, move |take| {
            let whole = std::iter::repeat(vec![1]).all(take);
            let _ = tell.send(whole);
            whole
        });
        drop(walk);
        assert_eq!(told.recv_timeout(Duration::from_secs(60)), Ok(false));
    }
}
