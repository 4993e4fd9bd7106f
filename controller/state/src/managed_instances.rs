//! How to recognise the providers, instances and daemon tasks of ECS Managed Instances. Reads only.

use std::sync::Arc;

use drydock_model::capacity::items;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::Aws;
use drydock_model::managed_instances::DAEMON_PREFIX;
use drydock_proto::ecs;

use crate::capacity::Capacity;
use crate::key::{CapacityProviderKey, ClusterId};
use crate::row::{CapacityProviderRow, TaskRow};
use crate::tables::State;

impl State {
    /// A cluster's provider of Managed Instances, by its name.
    #[must_use]
    pub fn managed_provider(&self, cluster: ClusterId, name: &str) -> Option<&Arc<CapacityProviderRow>> {
        let cluster = self.cluster(cluster)?;
        let provider = self.capacity_provider(&CapacityProviderKey { scope: cluster.scope, name: name.into() })?;
        (provider.document.cluster() == &*cluster.name).then_some(provider)
    }

    /// The tasks of all daemons of a cluster, by family.
    pub(crate) fn daemon_tasks(&self, cluster: ClusterId) -> impl Iterator<Item = &Arc<TaskRow>> {
        let groups = self.index.tasks_by_family.groups_from((cluster, DAEMON_PREFIX.into()));
        let families = groups.take_while(move |(owner, family)| *owner == cluster && family.starts_with(DAEMON_PREFIX));
        families.flat_map(move |(_, family)| self.tasks_of_family(cluster, family))
    }

    /// Whether a task that finds no instance of a provider waits for one.
    #[must_use]
    pub fn launches_instances(&self, cluster: ClusterId, provider: &str) -> bool {
        self.is_scaled(cluster, provider) || self.managed_provider(cluster, provider).is_some()
    }

    /// Whether a strategy's providers are those of Managed Instances.
    pub(crate) fn is_managed_strategy(
        &self,
        cluster: ClusterId,
        strategy: &[ecs::CapacityProviderStrategyItem],
    ) -> Result<bool, AwsError> {
        let managed_count =
            items(strategy).iter().filter(|item| self.managed_provider(cluster, item.provider).is_some()).count();
        if (1..strategy.len()).contains(&managed_count) {
            return Err(AwsError::invalid_parameter(
                Aws,
                "A capacity provider strategy cannot mix Managed Instances with other types of capacity providers.",
            ));
        }
        Ok(managed_count > 0)
    }

    /// The capacity of a strategy that isn't empty.
    pub(crate) fn capacity_of_strategy(
        &self,
        cluster: ClusterId,
        strategy: &[ecs::CapacityProviderStrategyItem],
    ) -> Result<Capacity, AwsError> {
        let mut capacity = Capacity::of_strategy(strategy);
        if self.is_managed_strategy(cluster, strategy)? {
            capacity.launch_type = ecs::LaunchType::ManagedInstances;
        }
        Ok(capacity)
    }
}
