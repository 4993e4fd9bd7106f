//! The controller: the shell around the replicated state (ARCHITECTURE §1). It wires consensus, state and deciders together,
//! talks gRPC to clients, agents and its peers, and does on the leader what the deciders say. It holds no policy.
//!
//! - [`run()`] is all there is to call; the `drydock` command does.
//! - `machine` puts the state behind consensus and publishes immutable versions to readers (`view`, `events`).
//! - `write` and `read` are the paths of a request; `forward` hands one to the leader.
//! - `leader` is everything that only the leader does, as one object that owns its tasks.
//! - `recovery` makes a new cluster of a folder or a backup, while nothing runs.
//! - `peers` carries raft's messages, snapshots and forwarded requests; `membership` changes who the controllers are.
//! - `extensions` has the steps that a few operations of pure services need from a controller.
//! - `functions` carries out the invocations of Lambda functions, which never enter the log.
//! - `metrics` counts what happens and prints it to whoever watches.
//! - `explain` tells what the deciders say of a service or a task.
//! - `parameters` and `secrets` are the edges of their stores; `vault` seals their values, so that none is in the log.
//! - `certificates` is the cluster's own authority, whose certificates load balancers have.
//! - `access` finds out who a caller is and whether the caller may proceed; `audit` records the requests.
//! - `blobs` keeps the bytes of images and objects, which never enter the log; `images` finds what they are of.
//! - `api` is the gRPC edge, `aws` the AWS wire and the dashboard; `server` the ports, `files` how many sockets they may have.
//!
//! It may touch sockets, the clock, randomness and its data folder; none of what it calls may (ARCHITECTURE §2.1).
#![forbid(unsafe_code)]

mod access;
mod activities;
mod api;
mod appspecs;
mod audit;
mod aws;
mod blobs;
mod browsers;
mod caller;
mod caller_identity;
mod certificates;
mod client_writes;
mod clock;
mod clock_watch;
mod cloudwatch;
pub mod config;
mod core;
mod data_types;
mod databases;
mod disk;
mod edges;
mod events;
mod execs;
pub mod explain;
mod extensions;
mod files;
mod foreign;
mod forward;
mod founding;
mod functions;
mod health;
mod identity;
mod images;
mod interrupt;
mod invocations;
mod joining;
mod key_watch;
mod leader;
mod leadership;
pub mod limits;
mod log_events;
mod log_groups;
mod machine;
mod members;
mod membership;
mod messaging;
mod metrics;
mod names;
mod object_texts;
mod parameters;
mod peer_watch;
mod peers;
mod propose;
mod read;
pub mod recovery;
mod reset;
mod rounds;
mod run;
mod run_error;
mod secrets;
mod server;
mod session_log;
mod stacks;
mod standstill;
mod status;
mod tables;
mod targets;
mod traces;
mod upgrade;
mod vault;
mod view;
mod write;

pub use api::errors::{EXCEPTION_KEY, RETRY_KEY};
pub use clock::Clocks;
pub use config::Config;
pub use run::{Listeners, run, run_on, runtime};
pub use run_error::RunError;
