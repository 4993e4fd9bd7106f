//! The replicated state: tables, indices, `apply`, queries, export and import.
//!
//! # Architecture invariants (each is held by a lint, a type or a test)
//! - `apply` is a pure function of (state, entry). No clock, randomness, environment, thread, float or HashMap is used
//!   in this crate: `clippy.toml` beside it bans them. The same log gives the same bytes on every replica.
//! - `apply` is total: a business error is an [`Outcome`], leaves the state untouched, and is found before the first
//!   change is made. Only an entry that can't be decoded, or a contradiction in the state, is a [`Halt`].
//! - Ids come from the entry's seed, numbers from counters in the state, times from the entry.
//! - Only `apply` and `import` change a state. Whoever reads has a version of its own, which nothing changes. Moving
//!   [`bodies`] to the disk changes only where they are.
//! - What is derived (indices, counts, remaining resources) is changed in the same step as what it derives from.
//! - Nothing disappears by itself: rows are removed by Reap alone.
//!
//! May depend on `drydock-schema`, which has the stored types (ARCHITECTURE §1).
#![forbid(unsafe_code)]

mod addresses;
mod apply;
pub mod balancing;
pub mod billing;
pub mod bodies;
mod built_in;
mod bulk_import;
mod cache;
pub mod capacity;
mod census;
mod changes;
mod checkpoints;
pub mod containment;
pub mod damage;
pub mod deleted_providers;
mod document;
mod ebs;
pub mod file_systems;
mod filing;
pub mod fleet;
pub mod hosts;
mod id_map;
mod index;
mod instance_tasks;
pub mod local_projects;
pub mod machines;
mod managed_instances;
pub mod memo;
mod migration;
pub mod network;
mod posts;
pub mod query;
pub mod quotas;
mod references;
pub mod registries;
pub mod security_groups;
pub mod service_connect;
pub mod services;
mod snapshot;
mod state;
mod subjects;
pub mod subnets;
mod table;
mod tables;
pub mod timer;
mod vpc;
mod write;

pub use apply::{
    Answer, Apply, CHECKPOINT_EVERY, CHECKPOINTS_MAX, ClockShift, DEPLOYMENTS_KEPT_MAX, DaemonTask, Fail,
    LOG_GROUPS_MAX, LOG_STREAMS_MAX, ManagedTask, PARAMETER_VERSIONS_MAX, PARAMETERS_MAX, SECRET_VERSIONS_MAX,
    SECRETS_MAX, TASK_SETS_MAX, is_as_told,
};
pub use census::Census;
pub use command::{Command, Envelope};
pub use document::{Document, DocumentKind, Documents, Keys};
pub use drydock_model::kind_name::KindName;
pub use drydock_schema::{codec, command, event, key, outcome, plan, row};
use drydock_schema::{digest, texts};
pub use event::{Event, EventKind};
pub use index::{ClusterCounts, TaskCounts};
pub use key::{
    CapacityProviderKey, ClusterId, DefinitionKey, DeploymentKey, DocumentKey, FamilyKey, InstanceKey, Key,
    LogGroupKey, LogStreamKey, Millis, ParameterKey, RevisionKey, ScalingKey, ScopeId, SecretKey, ServiceKey,
    SubnetKey, TaskId, TaskKey, TaskSetKey, TokenKey, TokenKind,
};
pub use network::WaysOut;
pub use outcome::{Applied, Halt, Outcome};
pub use plan::{Change, Plan};
pub use posts::Posts;
pub use row::Settings;
pub use snapshot::{CHUNK_BYTES, FORMAT, ImportError};
pub use subjects::InstanceSubjects;
pub use tables::State;
pub use vpc::KnownSubnet;
pub use write::TOKENS_MAX;
