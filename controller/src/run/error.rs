//! Why a controller didn't start, or can't go on: what its operator reads.

use std::net::SocketAddr;

use drydock_consensus::{Fatal, RaftId, StoreError};
use drydock_data_folder::keys::KeyError;
use drydock_service_io::host::settings::ConfigError;

use crate::config::KeysError;
use crate::membership::identity::NoRandomness;

/// Why a controller didn't start, or can't go on. The process must exit with a failure.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The configuration contradicts itself.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The controller's credentials or its join token can't be used.
    #[error("{0}")]
    Credentials(std::io::Error),
    /// A port can't be listened on.
    #[error("listening on {address} for the {port} port: {source}")]
    Listen {
        /// `API`, `peer` or `AWS`.
        port: &'static str,
        /// Where.
        address: SocketAddr,
        /// The system's reason.
        source: std::io::Error,
    },
    /// The keys that requests must be signed with can't be had.
    #[error(transparent)]
    Keys(#[from] KeysError),
    /// The key for secrets can't be had.
    #[error(transparent)]
    Vault(#[from] KeyError),
    /// The data folder can't be made or read.
    #[error("the data folder {path}: {source}")]
    DataDir {
        /// Which.
        path: std::path::PathBuf,
        /// The system's reason.
        source: std::io::Error,
    },
    /// The data folder can't be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The data folder is another controller's.
    #[error(
        "the data folder {path} belongs to controller {found}, and the configuration says that this is controller {expected}: \
         give the right folder, or an empty one to a new controller"
    )]
    Foreign {
        /// Which.
        path: std::path::PathBuf,
        /// Whose it is.
        found: RaftId,
        /// Whose it should be.
        expected: RaftId,
    },
    /// The disk is that of another controller.
    #[error(
        "the disk under {path} is that of controller {found:?}, and this is {expected:?}: give the right folder, or an empty \
         one to a new controller that joins"
    )]
    ForeignName {
        /// Which.
        path: std::path::PathBuf,
        /// Whose it is.
        found: String,
        /// Whose it should be.
        expected: String,
    },
    /// The cluster to join is of another region or account.
    #[error("the cluster behind {address} is of {theirs}, and this controller is configured for {ours}")]
    OtherScope {
        /// The controller that was asked.
        address: String,
        /// Its region and account.
        theirs: String,
        /// Ours.
        ours: String,
    },
    /// Consensus can't go on: the disk failed, the state halted, or this controller was removed.
    #[error(transparent)]
    Fatal(#[from] Fatal),
    /// The other members say that this controller is none any more.
    #[error(
        "controller {id} was removed from the cluster, or the cluster was recovered without it. Its id is never used again: start it \
         with an empty data folder, and it joins as a new one"
    )]
    Removed {
        /// Its id.
        id: RaftId,
    },
    /// The other members remember another disk of this controller: what it had acknowledged may be lost with that.
    #[error(
        "the other controllers know {name:?} by another disk than the one under {path}: it was wiped, replaced or not mounted. Mount \
         it; if the data is lost, `drydock controller remove {name}`, and start this one with an empty data folder: it joins as a \
         new one"
    )]
    OtherDisk {
        /// Its name.
        name: String,
        /// Where its data was looked for.
        path: std::path::PathBuf,
    },
    /// The disk is that of a controller of another cluster.
    #[error(
        "the disk under {path} is of cluster {ours}, and the controllers where its peers should be are of cluster {theirs} \
         ({address} says so): give the right folder, or an empty one and `join` to a new controller"
    )]
    OtherCluster {
        /// Where the data is.
        path: std::path::PathBuf,
        /// The fingerprint of the disk's cluster.
        ours: String,
        /// Who told.
        address: String,
        /// The fingerprint of its cluster.
        theirs: String,
    },
    /// Another controller goes on from the same lost cluster, or from the same backup.
    #[error(
        "{address} leads this cluster already, and the disk under {path} knows nothing of that: both were recovered or restored, each \
         on its own. Only one may continue. To join the other cluster, remove this controller's name there with `drydock controller remove`, and start this controller with an \
         empty data folder"
    )]
    Twin {
        /// Where the data is.
        path: std::path::PathBuf,
        /// The other's address for peers.
        address: String,
    },
    /// The cluster to join doesn't take this controller, and asking again would change nothing.
    #[error("the cluster behind {address} doesn't take this controller: {reason}")]
    NotTaken {
        /// The controller that was asked.
        address: String,
        /// Its reason.
        reason: String,
    },
    /// Nothing says which cluster a new controller is of.
    #[error(
        "{path} is empty, and neither `initial` nor `join` says which cluster this controller is of: give `join` with the API \
         address of a controller that runs, or `initial` with all controllers of a new cluster (this one alone: a cluster of \
         one). If it ran before, its disk was wiped or is not mounted"
    )]
    NoCluster {
        /// The data folder.
        path: std::path::PathBuf,
    },
    /// The operating system gives no randomness.
    #[error(transparent)]
    Randomness(#[from] NoRandomness),
    /// A part of the controller panicked: a defect of ours.
    #[error("a part of the controller panicked: {0}")]
    Panicked(String),
}

impl RunError {
    /// Whether data that this controller had acknowledged are gone or damaged.
    #[must_use]
    pub fn has_lost_data(&self) -> bool {
        match self {
            Self::OtherDisk { .. } => true,
            Self::Store(error) => error.is_for_good(),
            Self::Fatal(error) => error.is_for_good() && !error.is_removal(),
            _ => false,
        }
    }

    /// Whether this controller can't come back as it is: the others don't want it, or its disk lost what it had
    /// acknowledged or is somebody else's. Starting it again won't help; a new one in its place does.
    #[must_use]
    pub fn is_for_good(&self) -> bool {
        match self {
            Self::Removed { .. }
            | Self::OtherDisk { .. }
            | Self::OtherCluster { .. }
            | Self::Twin { .. }
            | Self::NotTaken { .. }
            | Self::Vault(KeyError::Lacking { .. })
            | Self::Foreign { .. }
            | Self::ForeignName { .. } => true,
            Self::Store(error) => error.is_for_good(),
            Self::Fatal(error) => error.is_for_good(),
            Self::Config(_)
            | Self::Credentials(_)
            | Self::Listen { .. }
            | Self::Keys(_)
            | Self::Vault(_)
            | Self::DataDir { .. }
            | Self::OtherScope { .. }
            | Self::NoCluster { .. }
            | Self::Randomness(_)
            | Self::Panicked(_) => false,
        }
    }
}
