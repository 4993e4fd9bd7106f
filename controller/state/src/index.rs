//! Secondary indices and counts: derived from the tables at each put and remove, rebuilt on import, never in a snapshot.

use std::sync::Arc;

use drydock_model::arn::Scope;
use imbl::{OrdMap, OrdSet};

use crate::addresses::Addresses;
use crate::census::Census;
use crate::fleet::Fleet;
use crate::instance_tasks::TasksByInstance;
use crate::key::{
    ClusterId, DefinitionKey, DeploymentKey, DocumentKey, Key, Millis, RevisionKey, ScopeId, ServiceKey, TaskId,
    TaskKey, TokenKey,
};
use crate::network::Network;
use crate::security_groups::{Member, SecurityGroups};

/// Changes a key's value, which starts as the default. Unlike [`OrdMap::entry`], this searches only once for a key that exists.
pub(crate) fn upsert<K: Ord + Clone, V: Clone + Default, T>(
    map: &mut OrdMap<K, V>,
    key: K,
    change: impl FnOnce(&mut V) -> T,
) -> T {
    if let Some(value) = map.get_mut(&key) {
        return change(value);
    }
    let mut value = V::default();
    let result = change(&mut value);
    map.insert(key, value);
    result
}

/// Tasks by what they have in common.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Groups<K: Ord>(OrdMap<K, OrdSet<TaskId>>);

impl<K: Ord> Default for Groups<K> {
    fn default() -> Self {
        Self(OrdMap::new())
    }
}

impl<K: Ord + Clone + std::fmt::Debug> Groups<K> {
    /// Puts some in: at least one, as a group without tasks has no entry.
    pub(crate) fn extend(&mut self, group: K, ids: &[TaskId]) {
        upsert(&mut self.0, group, |members| members.extend(ids.iter().copied()));
    }

    /// Takes one out, where it is in.
    pub(crate) fn remove(&mut self, group: &K, id: TaskId) {
        let is_empty = self.0.get_mut(group).is_some_and(|ids| {
            ids.remove(&id);
            ids.is_empty()
        });
        if is_empty {
            self.0.remove(group);
        }
    }

    /// The groups from this one on.
    pub(crate) fn groups_from(&self, first: K) -> impl Iterator<Item = &K> {
        self.0.range(first..).map(|(group, _)| group)
    }

    /// Those of a group, by id.
    pub(crate) fn of(&self, group: &K) -> impl DoubleEndedIterator<Item = TaskId> + use<'_, K> {
        self.0.get(group).into_iter().flat_map(OrdSet::iter).copied()
    }
}

/// All indices. Cloning is O(1).
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Indices {
    /// Documents by their secondary keys: the scope, the kind and the secondary key, then the name.
    pub(crate) document_keys: OrdSet<(DocumentKey, Arc<str>)>,
    /// The documents of a snapshot that aren't messages of their kind.
    pub(crate) undecodable: OrdSet<DocumentKey>,
    pub(crate) unmoved: crate::bodies::Unmoved,
    pub(crate) damage: crate::damage::Damage,
    pub(crate) scope_ids: OrdMap<Arc<Scope>, ScopeId>,
    pub(crate) cluster_names: OrdMap<(ScopeId, Arc<str>), ClusterId>,
    /// Clusters whose figures somebody wants to see.
    pub(crate) insights: OrdSet<ClusterId>,
    pub(crate) service_names: OrdMap<(ClusterId, Arc<str>), ServiceKey>,
    /// DAEMON services that are ACTIVE: an instance that joins concerns each of its cluster.
    pub(crate) daemon_services: OrdSet<ServiceKey>,
    pub(crate) instance_tokens: OrdMap<(ClusterId, Arc<str>), u128>,
    pub(crate) tasks_by_instance: TasksByInstance,
    /// The `bool` is whether the tasks are STOPPED.
    ///
    /// Nested, as those that follow: there may be a million tasks, and each costs the room of its id alone. A node of ids is
    /// copied without counting references, too.
    pub(crate) tasks_by_service: Groups<(ServiceKey, bool)>,
    /// Tasks that wait for an instance of their capacity provider, the oldest first.
    pub(crate) waiting: OrdSet<(ClusterId, Millis, TaskId)>,
    pub(crate) waiting_counts: OrdMap<ClusterId, u32>,
    pub(crate) tasks_by_family: Groups<(ClusterId, Arc<str>)>,
    pub(crate) tasks_by_started_by: Groups<(ClusterId, Arc<str>)>,
    pub(crate) token_expiry: OrdSet<(Millis, TokenKey)>,
    pub(crate) deadlines: OrdSet<(Millis, Key)>,
    pub(crate) definition_uses: OrdMap<DefinitionKey, u64>,
    pub(crate) cluster_counts: OrdMap<ClusterId, ClusterCounts>,
    pub(crate) service_counts: OrdMap<ServiceKey, TaskCounts>,
    pub(crate) deployment_counts: OrdMap<DeploymentKey, TaskCounts>,
    pub(crate) fleets: OrdMap<ClusterId, Arc<Fleet>>,
    pub(crate) census: Census,
    pub(crate) addresses: Addresses,
    pub(crate) network: Arc<Network>,
    pub(crate) security_groups: SecurityGroups,
    /// Live tasks with an address and an instance, by the security groups that they name.
    pub(crate) group_members: OrdSet<Member>,
    /// Live tasks by the ARNs of the target groups that they are in.
    pub(crate) targets: OrdSet<(Arc<str>, TaskKey)>,
    /// Revisions by the id of the Cloud Map service in which their tasks are registered, and by their Service Connect namespace.
    pub(crate) registries: OrdMap<Arc<str>, OrdSet<RevisionKey>>,
    /// The entry since which agents must be told of targets anew; 0 where there was none since the start.
    pub(crate) balancing_at: Remembered,
}

/// An entry of the log that is remembered from the start of a process on. No snapshot has it, so states that differ in nothing else are
/// the same.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Remembered(pub(crate) u64);

impl PartialEq for Remembered {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// How many tasks something has, by where they are. The four are disjoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TaskCounts {
    /// On their way to RUNNING.
    pub pending: u32,
    /// RUNNING, and should be.
    pub running: u32,
    /// Told to stop or past RUNNING, but not STOPPED.
    pub stopping: u32,
    /// STOPPED, and still kept.
    pub stopped: u32,
}

/// What a cluster has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ClusterCounts {
    /// Its tasks.
    pub tasks: TaskCounts,
    /// Services that are ACTIVE.
    pub active_services: u32,
    /// Services that are DRAINING.
    pub draining_services: u32,
    /// Rows of services, INACTIVE ones too.
    pub services: u32,
    /// Instances that are ACTIVE or DRAINING (`registeredContainerInstancesCount`).
    pub registered_instances: u32,
    /// Rows of instances, INACTIVE ones too.
    pub instances: u32,
}

impl TaskCounts {
    /// Those that hold resources.
    #[must_use]
    pub const fn live(self) -> u32 {
        self.pending + self.running + self.stopping
    }

    /// All.
    #[must_use]
    pub const fn total(self) -> u32 {
        self.live() + self.stopped
    }
}
