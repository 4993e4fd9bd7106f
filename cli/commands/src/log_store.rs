//! The flag that chooses the store of the raft log.

use drydock_controller::config::LogStoreKind;

/// Stores of the raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogStore {
    /// TiKV's raft-engine.
    RaftEngine,
    /// sled, which is slower.
    Sled,
}

impl From<LogStore> for LogStoreKind {
    fn from(store: LogStore) -> Self {
        match store {
            LogStore::RaftEngine => Self::RaftEngine,
            LogStore::Sled => Self::Sled,
        }
    }
}
