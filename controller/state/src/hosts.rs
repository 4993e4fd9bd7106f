//! On whose container instances a cluster's tasks run. Those of a cluster run its own EC2 tasks. On Fargate nobody has
//! instances: hosts that serve Fargate serve every cluster of their account. To another region, a host in
//! `us-east-1a` is in that region's zone `a`.

use std::borrow::Cow;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::fargate::{ANY_SIZE, ZONE_LETTERS};
use drydock_model::rebalancing::ZONE;
use drydock_model::resources::Needs;
use drydock_proto::ecs::LaunchType;

use crate::command::{SCHEMA_CALLS, SCHEMA_KEPT_DATA};
use crate::key::{ClusterId, InstanceKey, ScopeId, TaskId};
use crate::row::{InstanceRow, TaskLaunch, TaskRow};
use crate::tables::State;

impl State {
    /// The cluster whose instances run tasks that are started in `cluster`: itself; on Fargate, where it has no host that
    /// takes tasks, the oldest of its region and account that has one, or else of another region.
    #[must_use]
    pub fn hosting(&self, cluster: ClusterId, launch_type: LaunchType) -> ClusterId {
        if launch_type != LaunchType::Fargate || self.hosts_fargate(cluster) {
            return cluster;
        }
        let Some(scope) = self.cluster(cluster).map(|row| row.scope) else { return cluster };
        self.hosting_in(scope).or_else(|| self.hosting_for(self.scope(scope)?)).unwrap_or(cluster)
    }

    fn hosting_in(&self, scope: ScopeId) -> Option<ClusterId> {
        self.clusters(scope, None).map(|row| row.id).filter(|id| self.hosts_fargate(*id)).min()
    }

    /// The cluster of another region whose hosts serve a region that has none.
    pub(crate) fn hosting_for(&self, scope: &Scope) -> Option<ClusterId> {
        // Members of the first release wouldn't find such a host.
        if self.schema() < SCHEMA_CALLS || self.scope_id(scope).and_then(|own| self.hosting_in(own)).is_some() {
            return None;
        }
        let of_account = self.scopes.iter().filter(|(_, other)| other.account == scope.account);
        of_account.filter_map(|(id, _)| self.hosting_in(*id)).min()
    }

    /// The region of a cluster.
    #[must_use]
    pub fn region_of(&self, cluster: ClusterId) -> &str {
        let scope = self.cluster(cluster).and_then(|row| self.scope(row.scope));
        scope.map_or("", |scope| &scope.region)
    }

    /// The other regions of an account that have a cluster, by name.
    #[must_use]
    pub fn other_regions(&self, own: &Scope) -> Vec<String> {
        let has_cluster = |id| self.clusters(id, None).any(|row| row.is_listed());
        let others = self.scopes.iter().filter(|(id, scope)| scope.account == own.account && has_cluster(**id));
        let mut regions: Vec<String> = others.map(|(_, scope)| scope.region.clone()).collect();
        regions.retain(|region| *region != own.region);
        regions.sort();
        regions
    }

    /// The zone of an instance, as the tasks of a cluster have it.
    pub(crate) fn zone_for(&self, cluster: ClusterId, instance: &InstanceRow) -> Option<Arc<str>> {
        Some(moved(instance.availability_zone()?, self.region_of(instance.key.cluster), self.region_of(cluster)))
    }

    /// One instance that stands for all that are in the same class, and so in the same zone. Its attributes are likely to be in the
    /// processor's cache, and tasks that take their zone from it share one string.
    pub(crate) fn example_of_zone(&self, key: InstanceKey) -> Option<&InstanceRow> {
        let fleet = self.fleet(key.cluster).filter(|fleet| !fleet.is_personal(ZONE))?;
        let id = fleet.class(fleet.class_of(key.id)?)?.example()?;
        self.instance(InstanceKey { id, ..key }).map(AsRef::as_ref)
    }

    /// Whether tasks of a launch type reserve no CPU and memory on a host.
    #[must_use]
    pub fn takes_any_size(&self, host: &InstanceRow, launch_type: LaunchType) -> bool {
        launch_type == LaunchType::Fargate
            && self.schema() >= SCHEMA_KEPT_DATA
            && host.attribute(ANY_SIZE).is_some_and(|value| **value == *"true")
    }

    /// What a new task with these needs would hold of a host.
    #[must_use]
    pub fn reservation_on<'n>(&self, host: &InstanceRow, launch_type: LaunchType, needs: &'n Needs) -> Cow<'n, Needs> {
        if self.takes_any_size(host, launch_type) { Cow::Owned(needs.without_size()) } else { Cow::Borrowed(needs) }
    }

    /// Whether a host has offered to run the Fargate tasks of a zone, wherever the host itself is.
    #[must_use]
    pub fn stands_in_for(&self, host: &InstanceRow, zone: &str) -> bool {
        let letters = host.attribute(ZONE_LETTERS).filter(|_| self.schema() >= SCHEMA_KEPT_DATA);
        letters.is_some_and(|letters| zone.ends_with(|letter: char| letters.contains(letter)))
    }

    /// The zones of a task's subnets that a host serves, with the host's own first. Empty unless the host stands in for other zones.
    pub(crate) fn zones_served(&self, cluster: ClusterId, host: &InstanceRow, launch: &TaskLaunch) -> Vec<Arc<str>> {
        if launch.launch_type != LaunchType::Fargate || host.attribute(ZONE_LETTERS).is_none() {
            return Vec::new();
        }
        let own_zone = self.zone_for(cluster, host);
        let is_own = |zone: &Arc<str>| Some(zone) == own_zone.as_ref();
        let subnets = self.located(cluster, launch.network_configuration.as_ref()).into_iter().flatten();
        let mut zones: Vec<Arc<str>> = subnets.map(|(_, zone)| zone).collect();
        zones.retain(|zone| is_own(zone) || self.stands_in_for(host, zone));
        zones.sort_by_key(|zone| !is_own(zone));
        zones
    }

    fn hosts_fargate(&self, cluster: ClusterId) -> bool {
        let Some(fleet) = self.fleet(cluster) else { return false };
        fleet.classes().any(|(_, class)| {
            let example = class.example().and_then(|id| self.instance(InstanceKey { cluster, id }));
            !class.by_cpu().is_empty() && example.is_some_and(|row| row.info.serves.fargate())
        })
    }

    /// The instance with an id among those that may run a task of `cluster`.
    #[must_use]
    pub fn host(&self, cluster: ClusterId, launch_type: LaunchType, id: u128) -> Option<&Arc<InstanceRow>> {
        self.instance(InstanceKey { cluster: self.hosting(cluster, launch_type), id })
    }

    /// The task with an id among those of an instance, whichever cluster it was started in.
    #[must_use]
    pub fn task_on(&self, instance: InstanceKey, id: u128) -> Option<&Arc<TaskRow>> {
        let id = TaskId::from_digits(id);
        let own = self.tasks.get(&(instance.cluster, id));
        own.filter(|row| row.instance_key() == Some(instance)).or_else(|| {
            let place = |stopped| self.index.tasks_by_instance.posts(instance, stopped)?.0.get(&id);
            let cluster = place(false).or_else(|| place(true))?.cluster;
            self.tasks.get(&(cluster, id))
        })
    }
}

/// What a zone of one region is called in another. One that isn't named after its region keeps its name.
#[must_use]
pub fn moved(zone: &Arc<str>, from: &str, to: &str) -> Arc<str> {
    let letter = zone.strip_prefix(from).filter(|_| from != to);
    letter.map_or_else(|| Arc::clone(zone), |letter| format!("{to}{letter}").into())
}
