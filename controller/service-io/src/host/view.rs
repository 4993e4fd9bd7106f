//! The replicated state as readers see it: an immutable version behind an `Arc`, replaced after each batch of entries.
//! Readers never lock and never hold a writer up (ARCHITECTURE §2.6).

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use drydock_state::State;
use tokio::sync::watch;

use crate::host::opaque::Opaque;

/// One version of the state.
#[derive(Debug)]
pub struct Version {
    /// As of `index`.
    pub state: Opaque<State>,
    /// Everything up to this entry of the log is in it.
    pub index: u64,
}

impl Version {
    pub fn new(state: State, index: u64) -> Self {
        Self { state: Opaque::new(state), index }
    }
}

/// The newest version; clones share it.
#[derive(Debug, Clone)]
pub struct View {
    version: Arc<ArcSwap<Version>>,
    index: watch::Sender<u64>,
}

impl View {
    pub fn new(state: State, index: u64) -> Self {
        let version = Arc::new(ArcSwap::from_pointee(Version::new(state, index)));
        Self { version, index: watch::Sender::new(index) }
    }

    /// The newest version.
    pub fn now(&self) -> Arc<Version> {
        self.version.load_full()
    }

    /// Index of the newest version.
    pub fn index(&self) -> u64 {
        self.version.load().index
    }

    /// Replaces the version; called by the consensus thread alone.
    pub fn publish(&self, state: State, index: u64) {
        self.version.store(Arc::new(Version::new(state, index)));
        self.index.send_replace(index);
    }

    /// The newest version once it has seen entry `index`; `None` where that takes longer than `patience`.
    pub async fn at_least(&self, index: u64, patience: Duration) -> Option<Arc<Version>> {
        let version = self.now();
        if version.index >= index {
            return Some(version);
        }
        let mut seen = self.index.subscribe();
        let wait = seen.wait_for(|now| *now >= index);
        tokio::time::timeout(patience, wait).await.ok()?.ok()?;
        Some(self.now())
    }

    /// Told of every new index.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.index.subscribe()
    }
}
