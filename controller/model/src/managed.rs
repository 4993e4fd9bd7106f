//! The names that are reserved for managed tasks, which Drydock runs for its own resources, and the setting that turns them on.

use serde::{Deserialize, Serialize};

/// The cluster of a region's managed tasks, and the family of their definitions. ECS's operations neither list nor change them.
pub const CLUSTER: &str = "drydock-managed";
/// The start of the names of secrets that only managed tasks use. ListSecrets omits these secrets.
pub const SECRETS: &str = "drydock-managed/";
/// The attribute of agents that have a folder for the volumes of managed tasks.
pub const CAPABILITY: &str = "drydock.capability.managed-tasks";
/// The `startedBy` of a task that can run only on its present host. Clients can't use a colon in that field.
pub const PINNED: &str = "drydock:pinned";

/// Whether new databases and caches run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Engines {
    /// They are only recorded.
    #[default]
    Record = 0,
    /// They run, but are only recorded if their image can't be pulled.
    Auto = 1,
    /// They run, or fail.
    Run = 2,
}
