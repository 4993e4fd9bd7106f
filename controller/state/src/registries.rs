//! Tasks as instances of Cloud Map's services. A task is registered for exactly as long as it is RUNNING and isn't told to stop. No row
//! records that, so a registration can't outlive its task.

use std::sync::Arc;

use drydock_model::arn::short_name;
use drydock_proto::ecs;

use crate::command::SCHEMA_STRICTER;
use crate::key::{ClusterId, RevisionKey};
use crate::row::{RevisionRow, TaskRow};
use crate::service_connect;
use crate::tables::State;

/// The longest time for which a task keeps running after it has left its registry, in seconds.
const DRAIN_MAX_S: u32 = 60;

/// What ECS needs to know about a service of Cloud Map.
#[derive(Debug, Clone, Default)]
pub struct Registry {
    /// The service's name with that of its namespace, in lower case.
    pub host: String,
    /// The types of its DNS records, each with its TTL in seconds.
    pub records: Vec<(String, u32)>,
}

/// The id of the Cloud Map service that a registry names.
#[must_use]
pub fn id_of(registry: &ecs::ServiceRegistry) -> &str {
    short_name(registry.registry_arn())
}

/// The keys under which the index has a revision.
fn index_keys(revision: &RevisionRow) -> impl Iterator<Item = String> {
    let namespace =
        service_connect::configuration(revision).map(|connect| service_connect::index_key(connect.namespace()));
    revision.document.service_registries.iter().map(|registry| id_of(registry).to_owned()).chain(namespace)
}

impl State {
    /// The registry that a task's revision names, whether or not the task is registered now.
    #[must_use]
    pub fn registry_of(&self, task: &TaskRow) -> Option<&ecs::ServiceRegistry> {
        self.revision(task.revision_key()?)?.document.service_registries.first()
    }

    /// The tasks that are registered in a service of Cloud Map, by the service's id.
    pub fn registered_tasks(&self, id: &str) -> impl Iterator<Item = &Arc<TaskRow>> + use<'_> {
        let revisions = self.index.registries.get(id).into_iter().flatten();
        revisions.flat_map(move |revision| {
            let tasks = self.live_tasks_of(revision.service);
            tasks.filter(move |task| task.is_running() && task.revision_key() == Some(*revision))
        })
    }

    /// A service of Cloud Map in the region of a cluster.
    pub(crate) fn registry(&self, cluster: ClusterId, registry: &ecs::ServiceRegistry) -> Option<Registry> {
        let scope = self.scope(self.cluster(cluster)?.scope)?;
        self.ask(|service| service.registry(self, scope, registry.registry_arn()))
    }

    /// The seconds for which a task keeps running after it has left its registry and its endpoints, because clients may still use it.
    pub(crate) fn registry_drain_s(&self, task: &TaskRow, schema: u32) -> u32 {
        if schema < SCHEMA_STRICTER {
            return 0;
        }
        let registry = self.registry_of(task).and_then(|registry| self.registry(task.key.cluster, registry));
        let cached = registry.unwrap_or_default().records.into_iter().map(|(_, ttl)| ttl.min(DRAIN_MAX_S));
        cached.chain(self.connect_drain_s(task)).max().unwrap_or_default()
    }

    /// Updates the index of revisions by their registries.
    pub(crate) fn index_registries(&mut self, key: RevisionKey, old: Option<&RevisionRow>, new: Option<&RevisionRow>) {
        let index = &mut self.index.registries;
        for id in old.into_iter().flat_map(index_keys) {
            let is_empty = index.get_mut(id.as_str()).is_some_and(|revisions| {
                revisions.remove(&key);
                revisions.is_empty()
            });
            if is_empty {
                index.remove(id.as_str());
            }
        }
        for id in new.into_iter().flat_map(index_keys) {
            index.entry(id.into()).or_default().insert(key);
        }
    }
}
