//! The target of Systems Manager's StartSession. Authorization and the session itself read it with the same function.

/// `ecs:CLUSTER_TASK_RUNTIMEID`.
#[derive(Debug, PartialEq, Eq)]
pub struct SessionTarget<'a> {
    /// The name of the cluster.
    pub cluster: &'a str,
    /// The id of the task.
    pub task: &'a str,
    /// The `runtimeId` of the container.
    pub runtime_id: &'a str,
}

impl<'a> SessionTarget<'a> {
    /// `None` if the target isn't a container.
    #[must_use]
    pub fn parse(target: &'a str) -> Option<Self> {
        // An ARN in one of the parts could name another cluster than the one that is authorized.
        let parts = target.strip_prefix("ecs:").filter(|parts| !parts.contains([':', '/']))?;
        // Only the name of the cluster can contain an underscore.
        let (rest, runtime_id) = parts.rsplit_once('_')?;
        let (cluster, task) = rest.rsplit_once('_')?;
        (![cluster, task, runtime_id].contains(&"")).then_some(Self { cluster, task, runtime_id })
    }
}
