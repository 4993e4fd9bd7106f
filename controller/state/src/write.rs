//! How rows are put and removed: always together with all that derives from them (indices, counts, deadlines).

mod task;

use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::status::{InstanceStatus, ServiceStatus};
use imbl::OrdMap;

use crate::index::{ClusterCounts, upsert};
use crate::key::{
    CapacityProviderKey, ClusterId, DefinitionKey, DeploymentKey, InstanceKey, Key, Millis, RevisionKey, ScalingKey,
    ScopeId, SecretKey, ServiceKey, TaskSetKey, TokenKey,
};
use crate::row::{
    CapacityProviderRow, ClusterRow, DefinitionRow, DeploymentRow, FamilyRow, InstanceRow, RevisionRow, ScalingRow,
    SecretRow, ServiceEventsRow, ServiceRow, TaskSetRow, TokenRow,
};
use crate::tables::State;

/// Client tokens remembered at once, of all clusters: some 50 MiB. A retry whose token is forgotten is a new request.
pub const TOKENS_MAX: usize = 200_000;

/// The times at which a row wants to be looked at; those that are the same count once.
type Deadlines = [Option<Millis>; 4];

fn cluster_deadlines(row: &ClusterRow) -> Deadlines {
    [row.reap_at, None, None, None]
}

fn definition_deadlines(row: &DefinitionRow) -> Deadlines {
    [row.reap_at, None, None, None]
}

fn instance_deadlines(row: &InstanceRow) -> Deadlines {
    [row.lost_at, row.reap_at, None, None]
}

fn service_deadlines(row: &ServiceRow) -> Deadlines {
    [row.progress.wake_at, row.progress.not_before, row.reap_at, None]
}

fn deployment_deadlines(row: &DeploymentRow) -> Deadlines {
    [row.stage_deadline, row.deadline, row.wake_at, row.reap_at]
}

fn task_set_deadlines(row: &TaskSetRow) -> Deadlines {
    [row.progress.wake_at, row.progress.not_before, row.reap_at, None]
}

fn token_deadlines(row: &TokenRow) -> Deadlines {
    [Some(row.expires_at), None, None, None]
}

fn secret_deadlines(row: &SecretRow) -> Deadlines {
    [row.ends_at, None, None, None]
}

fn scaling_deadlines(row: &ScalingRow) -> Deadlines {
    [row.figures.next_at, None, None, None]
}

impl State {
    fn move_deadlines(&mut self, key: impl Fn() -> Key, old: Option<Deadlines>, new: Option<Deadlines>) {
        if old == new {
            return;
        }
        for at in old.into_iter().flatten().flatten() {
            self.index.deadlines.remove(&(at, key()));
        }
        for at in new.into_iter().flatten().flatten() {
            self.index.deadlines.insert((at, key()));
        }
    }

    pub(crate) fn put_capacity_provider(&mut self, row: CapacityProviderRow) -> Arc<CapacityProviderRow> {
        let row = Arc::new(row);
        self.capacity_providers.put(Arc::clone(&row));
        row
    }

    pub(crate) fn remove_capacity_provider(&mut self, key: &CapacityProviderKey) {
        self.capacity_providers.remove(key);
    }

    pub(crate) fn put_scaling(&mut self, row: ScalingRow) -> Arc<ScalingRow> {
        let row = Arc::new(row);
        let old = self.scalings.put(Arc::clone(&row));
        let key = || Key::Scaling(row.key.clone());
        self.move_deadlines(key, old.as_deref().map(scaling_deadlines), Some(scaling_deadlines(&row)));
        row
    }

    pub(crate) fn remove_scaling(&mut self, key: &ScalingKey) {
        if let Some(old) = self.scalings.remove(key) {
            self.move_deadlines(|| Key::Scaling(key.clone()), Some(scaling_deadlines(&old)), None);
        }
    }

    pub(crate) fn put_secret(&mut self, row: SecretRow) -> Arc<SecretRow> {
        let row = Arc::new(row);
        let old = self.secrets.put(Arc::clone(&row));
        let key = || Key::Secret(row.key.clone());
        self.move_deadlines(key, old.as_deref().map(secret_deadlines), Some(secret_deadlines(&row)));
        row
    }

    /// With its versions.
    pub(crate) fn remove_secret(&mut self, key: &SecretKey) {
        let versions: Vec<_> = self.secret_versions(key).map(|version| version.key.clone()).collect();
        for version in versions {
            self.secret_versions.remove(&version);
        }
        if let Some(old) = self.secrets.remove(key) {
            self.move_deadlines(|| Key::Secret(key.clone()), Some(secret_deadlines(&old)), None);
        }
    }

    pub(crate) fn put_scope(&mut self, id: ScopeId, scope: Arc<Scope>) {
        self.index.scope_ids.insert(Arc::clone(&scope), id);
        self.scopes.insert(id, scope);
    }

    pub(crate) fn put_cluster(&mut self, row: ClusterRow) -> Arc<ClusterRow> {
        let row = Arc::new(row);
        let old = self.clusters.put(Arc::clone(&row));
        if old.is_none() {
            self.index.cluster_names.insert((row.scope, Arc::clone(&row.name)), row.id);
        }
        if row.has_insights() {
            self.index.insights.insert(row.id);
        } else {
            self.index.insights.remove(&row.id);
        }
        self.index.census.move_cluster(old.as_deref(), Some(&row));
        let key = || Key::Cluster(row.id);
        self.move_deadlines(key, old.as_deref().map(cluster_deadlines), Some(cluster_deadlines(&row)));
        row
    }

    pub(crate) fn remove_cluster(&mut self, id: ClusterId) {
        if let Some(old) = self.clusters.remove(&id) {
            self.index.cluster_names.remove(&(old.scope, Arc::clone(&old.name)));
            self.index.insights.remove(&id);
            self.index.census.move_cluster(Some(&old), None);
            self.move_deadlines(|| Key::Cluster(id), Some(cluster_deadlines(&old)), None);
        }
    }

    pub(crate) fn put_family(&mut self, row: FamilyRow) {
        self.families.put(Arc::new(row));
    }

    pub(crate) fn put_definition(&mut self, row: DefinitionRow) -> Arc<DefinitionRow> {
        let row = Arc::new(row);
        let old = self.definitions.put(Arc::clone(&row));
        let key = || Key::Definition(row.key.clone());
        self.move_deadlines(key, old.as_deref().map(definition_deadlines), Some(definition_deadlines(&row)));
        row
    }

    pub(crate) fn remove_definition(&mut self, key: &DefinitionKey) {
        if let Some(old) = self.definitions.remove(key) {
            self.move_deadlines(|| Key::Definition(key.clone()), Some(definition_deadlines(&old)), None);
        }
    }

    fn use_definition(&mut self, key: &DefinitionKey, by: i64) {
        count(&mut self.index.definition_uses, key, |uses| *uses = uses.saturating_add_signed(by));
    }

    fn count_cluster(&mut self, id: ClusterId, change: impl FnOnce(&mut ClusterCounts)) {
        count(&mut self.index.cluster_counts, &id, change);
    }

    pub(crate) fn put_instance(&mut self, row: InstanceRow) -> Arc<InstanceRow> {
        let row = Arc::new(row);
        let old = self.instances.put(Arc::clone(&row));
        self.index.census.move_instance(old.as_deref(), Some(&row));
        let before = old.as_deref().map_or(0, registered);
        let after = registered(&row);
        if old.is_none() || before != after {
            let new = u32::from(old.is_none());
            self.count_cluster(row.key.cluster, |counts| {
                counts.registered_instances = (counts.registered_instances + after).saturating_sub(before);
                counts.instances += new;
            });
        }
        // A token is an instance's until it is INACTIVE: then the same machine may join anew.
        let token = || (row.key.cluster, Arc::clone(&row.info.token));
        if row.status == InstanceStatus::Inactive {
            self.forget_token(&token(), row.key.id);
        } else if old.as_deref().is_none_or(|old| old.status == InstanceStatus::Inactive) {
            self.index.instance_tokens.insert(token(), row.key.id);
        }
        let key = || Key::Instance(row.key);
        self.move_deadlines(key, old.as_deref().map(instance_deadlines), Some(instance_deadlines(&row)));
        self.seat_instance(row.key, old.as_deref(), Some(&row));
        row
    }

    fn forget_token(&mut self, token: &(ClusterId, Arc<str>), id: u128) {
        if self.index.instance_tokens.get(token) == Some(&id) {
            self.index.instance_tokens.remove(token);
        }
    }

    pub(crate) fn remove_instance(&mut self, key: InstanceKey) {
        let Some(old) = self.instances.remove(&key) else { return };
        self.index.census.move_instance(Some(&old), None);
        let registered = registered(&old);
        self.count_cluster(key.cluster, |counts| {
            counts.registered_instances = counts.registered_instances.saturating_sub(registered);
            counts.instances = counts.instances.saturating_sub(1);
        });
        self.forget_token(&(key.cluster, Arc::clone(&old.info.token)), key.id);
        self.move_deadlines(|| Key::Instance(key), Some(instance_deadlines(&old)), None);
        self.seat_instance(key, Some(&old), None);
    }

    pub(crate) fn put_service(&mut self, row: ServiceRow) -> Arc<ServiceRow> {
        let row = Arc::new(row);
        let old = self.services.put(Arc::clone(&row));
        self.index.census.move_service(old.as_deref(), Some(&row));
        if old.is_none() {
            let name = (row.key.cluster, Arc::clone(&row.name));
            // Rows come in the order of their numbers, on import too: the latest incarnation has the name.
            self.index.service_names.insert(name, row.key);
        }
        let before = old.as_deref().map(|row| row.status);
        if before != Some(row.status) {
            self.count_cluster(row.key.cluster, |counts| {
                match before {
                    None => counts.services += 1,
                    Some(status) => count_status(counts, status, -1),
                }
                count_status(counts, row.status, 1);
            });
        }
        if row.status == ServiceStatus::Active && row.is_daemon() {
            self.index.daemon_services.insert(row.key);
        } else {
            self.index.daemon_services.remove(&row.key);
        }
        let key = || Key::Service(row.key);
        self.move_deadlines(key, old.as_deref().map(service_deadlines), Some(service_deadlines(&row)));
        row
    }

    pub(crate) fn remove_service(&mut self, key: ServiceKey) {
        let Some(old) = self.services.remove(&key) else { return };
        self.index.census.move_service(Some(&old), None);
        let name = (key.cluster, Arc::clone(&old.name));
        if self.index.service_names.get(&name) == Some(&key) {
            self.index.service_names.remove(&name);
        }
        self.count_cluster(key.cluster, |counts| {
            counts.services = counts.services.saturating_sub(1);
            count_status(counts, old.status, -1);
        });
        self.index.daemon_services.remove(&key);
        self.service_events.remove(&key);
        self.move_deadlines(|| Key::Service(key), Some(service_deadlines(&old)), None);
    }

    pub(crate) fn put_service_events(&mut self, row: ServiceEventsRow) {
        self.service_events.put(Arc::new(row));
    }

    pub(crate) fn put_deployment(&mut self, row: DeploymentRow) -> Arc<DeploymentRow> {
        let row = Arc::new(row);
        let old = self.deployments.put(Arc::clone(&row));
        self.index.census.move_deployment(old.as_deref(), Some(&row));
        let key = || Key::Deployment(row.key);
        self.move_deadlines(key, old.as_deref().map(deployment_deadlines), Some(deployment_deadlines(&row)));
        row
    }

    pub(crate) fn remove_deployment(&mut self, key: DeploymentKey) {
        if let Some(old) = self.deployments.remove(&key) {
            self.index.census.move_deployment(Some(&old), None);
            self.move_deadlines(|| Key::Deployment(key), Some(deployment_deadlines(&old)), None);
        }
    }

    pub(crate) fn put_task_set(&mut self, row: TaskSetRow) -> Arc<TaskSetRow> {
        let row = Arc::new(row);
        let old = self.task_sets.put(Arc::clone(&row));
        let key = || Key::TaskSet(row.key);
        self.move_deadlines(key, old.as_deref().map(task_set_deadlines), Some(task_set_deadlines(&row)));
        row
    }

    pub(crate) fn remove_task_set(&mut self, key: TaskSetKey) {
        if let Some(old) = self.task_sets.remove(&key) {
            self.move_deadlines(|| Key::TaskSet(key), Some(task_set_deadlines(&old)), None);
        }
    }

    pub(crate) fn put_revision(&mut self, row: RevisionRow) {
        let row = Arc::new(row);
        let old = self.revisions.put(Arc::clone(&row));
        self.index_registries(row.key, old.as_deref(), Some(&row));
        match old {
            Some(old) if old.definition == row.definition => {}
            Some(old) => {
                self.use_definition(&old.definition, -1);
                self.use_definition(&row.definition, 1);
            }
            None => self.use_definition(&row.definition, 1),
        }
    }

    pub(crate) fn remove_revision(&mut self, key: RevisionKey) {
        if let Some(old) = self.revisions.remove(&key) {
            self.index_registries(key, Some(&old), None);
            self.use_definition(&old.definition, -1);
        }
    }

    /// At [`TOKENS_MAX`] the token that expires first is forgotten.
    pub(crate) fn put_token(&mut self, row: TokenRow) {
        while self.tokens.len() >= TOKENS_MAX {
            let Some((_, oldest)) = self.index.token_expiry.get_min().cloned() else { break };
            self.remove_token(&oldest);
        }
        let row = Arc::new(row);
        self.index.token_expiry.insert((row.expires_at, row.key.clone()));
        let old = self.tokens.put(Arc::clone(&row));
        if let Some(old) = old.as_deref().filter(|old| old.expires_at != row.expires_at) {
            self.index.token_expiry.remove(&(old.expires_at, old.key.clone()));
        }
        let key = || Key::Token(row.key.clone());
        self.move_deadlines(key, old.as_deref().map(token_deadlines), Some(token_deadlines(&row)));
    }

    pub(crate) fn remove_token(&mut self, key: &TokenKey) {
        if let Some(old) = self.tokens.remove(key) {
            self.index.token_expiry.remove(&(old.expires_at, key.clone()));
            self.move_deadlines(|| Key::Token(key.clone()), Some(token_deadlines(&old)), None);
        }
    }
}

/// 1 where `registeredContainerInstancesCount` counts it.
fn registered(row: &InstanceRow) -> u32 {
    u32::from(row.status != InstanceStatus::Inactive && row.is_container_instance())
}

/// Changes a count; one that is all zero has no entry.
fn count<K: Ord + Clone, C: Default + Copy + PartialEq>(
    counts: &mut OrdMap<K, C>,
    key: &K,
    change: impl FnOnce(&mut C),
) {
    let is_zero = upsert(counts, key.clone(), |value| {
        change(value);
        *value == C::default()
    });
    if is_zero {
        counts.remove(key);
    }
}

fn count_status(counts: &mut ClusterCounts, status: ServiceStatus, by: i32) {
    let count = match status {
        ServiceStatus::Active => &mut counts.active_services,
        ServiceStatus::Draining => &mut counts.draining_services,
        ServiceStatus::Inactive => return,
    };
    *count = count.saturating_add_signed(by);
}
