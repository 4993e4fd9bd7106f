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

/// The attribute of agents that can copy the dumps of databases to and from the controllers.
pub const DUMPS_CAPABILITY: &str = "drydock.capability.dumps";
/// A variable that names a volume. The agent uploads the volume's dump before the managed task starts.
pub const UPLOAD_DUMP: &str = "DRYDOCK_UPLOAD_DUMP";
/// A variable that names a volume. The agent downloads a dump into the volume before the managed task starts.
pub const DOWNLOAD_DUMP: &str = "DRYDOCK_DOWNLOAD_DUMP";
/// The bytes of one part of a dump. An interrupted transfer repeats at most one part.
pub const DUMP_PART_BYTES: u64 = 64 * 1024 * 1024;
/// The bytes of a dump. A larger dump stays on its machine, and its snapshot fails.
pub const DUMP_BYTES_MAX: u64 = 2_048 * DUMP_PART_BYTES;

/// The start of the group of a managed task that stands for the removal of a kept EBS volume. The volume's id follows. The agent removes
/// the volume before the task starts.
pub const EBS_REMOVAL: &str = "ebs-removal:";
/// An image that every agent can make without a registry.
pub const PAUSE_IMAGE: &str = "drydock/pause:1";
/// The only file of that image. It sleeps until it is killed.
pub const PAUSE_PROGRAM: &str = "/pause";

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
