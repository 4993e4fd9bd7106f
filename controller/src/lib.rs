//! The controller: the shell around the replicated state (ARCHITECTURE §1). It wires consensus, state and deciders together,
//! talks gRPC to clients, agents and its peers, and does on the leader what the deciders say. It holds no policy.
//!
//! - [`run()`] is all there is to call; the `drydock` command does.
//! - `ports` are gRPC, the AWS wire and the dashboard. `drydock-aws-http` has the wire's HTTP, and `drydock-storage-api` S3 and the registry.
//! - `requests` is the path of a read or a write, to the leader and through the log.
//! - `access` identifies and authorizes callers, and keeps the audit trail.
//! - The crate `drydock-service-io` has the impure part of each service beside ECS, behind one trait.
//! - `control` has Drydock's own operations.
//! - `keys` gets the cluster's key for secrets, and encrypts the disk and backups with it.
//! - `leader` is everything that only the leader does, as one object that owns its tasks.
//! - `membership` changes who the controllers are, and answers those that `drydock-peers` connects.
//! - `replica` puts the state behind consensus, and publishes immutable versions to readers.
//! - `blobs` spreads the bytes that never enter the log, and `metrics` counts what happens.
//! - The crate `drydock-data-folder` has the files of blobs, keys and the audit trail.
//!
//! It may touch sockets, the clock, randomness and its data folder; none of what it calls may (ARCHITECTURE §2.1).
#![forbid(unsafe_code)]

mod access;
mod blobs;
pub mod config;
mod control;
mod core;
mod keys;
mod leader;
pub mod limits;
mod membership;
mod metrics;
mod ports;
mod replica;
mod requests;
mod run;

pub use config::Config;
pub use control::explain;
pub use drydock_service_io::host::clock::Clocks;
pub use drydock_service_io::host::errors::{EXCEPTION_KEY, RETRY_KEY};
pub use membership::recovery;
pub use run::error::RunError;
pub use run::{Listeners, run, run_on, runtime};
