//! CreateCapacityProvider, UpdateCapacityProvider, DeleteCapacityProvider, PutClusterCapacityProviders, and what managed
//! scaling decided (rule 2.4).

use std::sync::Arc;

use drydock_model::arn::short_name;
use drydock_model::capacity::{self, is_fargate};
use drydock_model::error::Origin::{self, Aws, Gap};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::capacity_providers as requests;
use drydock_model::rules::Rules;
use drydock_model::status::{ClusterStatus, InstanceStatus, ServiceStatus};
use drydock_proto::ecs::{self, CapacityProviderUpdateStatus as UpdateStatus};
use prost::Message as _;

use super::plan::Made;
use super::{Answer, Apply};
use crate::capacity::{check_associated, normalised};
use crate::command::{SCHEMA_FAIR_STORES, SCHEMA_STRICTER};
use crate::event::EventKind;
use crate::key::{CapacityProviderKey, ClusterId, InstanceKey, Key, ScalingKey, ScopeId};
use crate::outcome::{Halt, Outcome};
use crate::plan::{DropReason, SetScaling};
use crate::query::Query;
use crate::row::{CapacityProviderRow, ClusterRow, ScalingRow, Tags};

/// Capacity providers of a region and account: our own bound, for each is looked at when clusters change.
const PROVIDERS_MAX: usize = 1_000;

impl Apply<'_> {
    pub(super) fn create_capacity_provider(&mut self, request: &ecs::CreateCapacityProviderRequest) -> Answer {
        let name = requests::create_capacity_provider(request)?;
        if let Some(known) = self.find_provider(name) {
            let has_same_group = request.auto_scaling_group_provider.as_ref().is_some_and(|asked| {
                known.managed().is_none() && known.group().auto_scaling_group_arn == asked.auto_scaling_group_arn
            });
            if has_same_group && self.schema >= SCHEMA_FAIR_STORES {
                return Ok(Outcome::CapacityProvider(known));
            }
            return Err(AwsError::client(
                Aws,
                "The specified capacity provider already exists. To change the configuration of an existing capacity \
                 provider, update the capacity provider.",
            )
            .into());
        }
        let scope = self.state.scope_id(self.scope);
        if scope.is_some_and(|scope| self.state.capacity_providers(scope, None).count() >= PROVIDERS_MAX) {
            let text = format!("An account has at most {PROVIDERS_MAX} capacity providers.");
            return Err(AwsError::new(Gap, ExceptionName::LimitExceeded, text).into());
        }
        if let Some(configuration) = &request.managed_instances_provider {
            return self.create_managed_provider(request, configuration);
        }
        if self.rules() != Rules::First && scope.is_some_and(|scope| self.is_group_taken(scope, request)) {
            return Err(AwsError::client(
                Aws,
                "The specified Auto Scaling group ARN is already being used by another capacity provider. Specify a \
                 unique Auto Scaling group ARN and try again.",
            )
            .into());
        }
        let mut document = ecs::CapacityProvider {
            auto_scaling_group_provider: request.auto_scaling_group_provider.as_ref().map(requests::defaults),
            ..ecs::CapacityProvider::default()
        };
        document.set_update_status(UpdateStatus::CreateComplete);
        let row = CapacityProviderRow {
            key: CapacityProviderKey { scope: self.scope_for_write(), name: name.into() },
            version: 1,
            created_at: self.now,
            document: Arc::new(document),
            tags: request.tags.clone().into(),
        };
        Ok(Outcome::CapacityProvider(self.state.put_capacity_provider(row)))
    }

    /// Whether another provider has the Auto Scaling group of the one that is to be made.
    fn is_group_taken(&self, scope: ScopeId, request: &ecs::CreateCapacityProviderRequest) -> bool {
        let asked =
            request.auto_scaling_group_provider.as_ref().map(ecs::AutoScalingGroupProvider::auto_scaling_group_arn);
        let mut known = self.state.capacity_providers(scope, None);
        asked.is_some_and(|asked| known.any(|row| row.group().auto_scaling_group_arn() == asked))
    }

    fn find_provider(&self, name: &str) -> Option<Arc<CapacityProviderRow>> {
        let key = CapacityProviderKey { scope: self.state.scope_id(self.scope)?, name: name.into() };
        self.state.capacity_provider(&key).cloned()
    }

    fn deleted_provider(&self, name: &str) -> Option<ecs::CapacityProvider> {
        Query::at(self.state, self.scope, self.now).deleted_provider(name)
    }

    /// What changes takes effect with the next decision; where managed scaling is turned off its decisions go.
    pub(super) fn update_capacity_provider(&mut self, request: &ecs::UpdateCapacityProviderRequest) -> Answer {
        let name = requests::update_capacity_provider(request)?;
        let row = self.find_provider(name).ok_or_else(|| match self.deleted_provider(name) {
            Some(_) => {
                let text = "The capacity provider could not be updated because it has been deleted.";
                AwsError::client(Origin::missing(name), text)
            }
            None => requests::none_to_update(name),
        })?;
        if row.managed().is_some() || request.managed_instances_provider.is_some() {
            return self.update_managed_provider(&row, request);
        }
        let update = request.auto_scaling_group_provider.unwrap_or_default();
        let group = requests::updated(&row.group(), &update)?;
        let clusters = self.clusters_of(name);
        for cluster in &clusters {
            let key = ScalingKey { cluster: *cluster, provider: Arc::clone(&row.key.name) };
            if !requests::is_scaled(&group) {
                self.state.remove_scaling(&key);
            }
            self.mark(Key::Scaling(key));
        }
        let mut document = (*row.document).clone();
        document.auto_scaling_group_provider = Some(group);
        document.set_update_status(UpdateStatus::UpdateComplete);
        document.update_status_reason = None;
        let row = CapacityProviderRow { document: Arc::new(document), version: row.version + 1, ..(*row).clone() };
        Ok(Outcome::CapacityProvider(self.state.put_capacity_provider(row)))
    }

    /// One that a cluster has stays, and says why (`DELETE_FAILED`), as in ECS; another one is INACTIVE at once.
    pub(super) fn delete_capacity_provider(&mut self, request: &ecs::DeleteCapacityProviderRequest) -> Answer {
        let name = requests::delete_capacity_provider(request)?;
        let Some(row) = self.find_provider(name) else { return self.delete_provider_again(name) };
        if row.managed().is_some() {
            return self.delete_managed_provider(&row, request.cluster());
        }
        let mut document = (*row.document).clone();
        let cluster = self.clusters_of(name).first().and_then(|id| self.state.cluster(*id)).cloned();
        match &cluster {
            Some(cluster) => {
                document.set_update_status(UpdateStatus::DeleteFailed);
                document.update_status_reason = Some(format!(
                    "The capacity provider cannot be deleted because it is associated with cluster: {}. Remove the \
                     capacity provider from the cluster and try again.",
                    cluster.name
                ));
            }
            None => document.set_update_status(UpdateStatus::DeleteComplete),
        }
        let row = CapacityProviderRow { document: Arc::new(document), version: row.version + 1, ..(*row).clone() };
        if cluster.is_some() {
            return Ok(Outcome::CapacityProvider(self.state.put_capacity_provider(row)));
        }
        self.retire_provider(&row);
        Ok(Outcome::CapacityProvider(Arc::new(row)))
    }

    /// A repeated deletion succeeds for a group's provider, but not for a provider of Managed Instances.
    fn delete_provider_again(&self, name: &str) -> Answer {
        let provider = self.deleted_provider(name).ok_or_else(|| requests::none_to_delete(name))?;
        if provider.managed_instances_provider.is_some() {
            return Err(requests::none_to_update(name).into());
        }
        Ok(Outcome::Answered(ecs::DeleteCapacityProviderResponse { capacity_provider: Some(provider) }.encode_to_vec()))
    }

    /// The ACTIVE clusters that have a provider.
    fn clusters_of(&self, provider: &str) -> Vec<ClusterId> {
        let clusters = self.state.scope_id(self.scope).into_iter().flat_map(|scope| self.state.clusters(scope, None));
        clusters.filter(|row| row.status == ClusterStatus::Active && has(row, provider)).map(|row| row.id).collect()
    }

    /// Providers that are left out go, unless a service uses them.
    pub(super) fn put_cluster_capacity_providers(
        &mut self,
        request: &ecs::PutClusterCapacityProvidersRequest,
    ) -> Answer {
        requests::put_cluster_capacity_providers(request)?;
        let names = &request.capacity_providers;
        let twice = names.iter().enumerate().find(|(at, name)| names[..*at].contains(name));
        if let Some((_, name)) = twice.filter(|_| self.schema >= SCHEMA_STRICTER) {
            let former =
                AwsError::invalid_parameter(Aws, format!("The capacity provider {name} is specified more than once."));
            // ECS looks the names up together, and finds one too few.
            return Err(self.reworded(former, AwsError { origin: Aws, ..requests::none_to_use(name) }).into());
        }
        let row = self.any_cluster(request.cluster.as_deref())?;
        if row.status != ClusterStatus::Active {
            return Err(AwsError::client(Aws, "Cluster was not ACTIVE.").into());
        }
        // A provider of Managed Instances stays with its cluster, whether the request names it or not.
        let managed =
            row.document.capacity_providers.iter().filter(|name| self.state.managed_provider(row.id, name).is_some());
        let names: Vec<String> = names.iter().chain(managed).cloned().collect();
        let (providers, strategy) =
            self.cluster_capacity(&row.name, &names, &request.default_capacity_provider_strategy)?;
        self.state.is_managed_strategy(row.id, &strategy)?;
        let gone: Vec<String> =
            row.document.capacity_providers.iter().filter(|known| !providers.contains(known)).cloned().collect();
        // A standalone task goes on running without its provider.
        let is_needed = |name: &String| {
            self.is_used_by_service(row.id, name) || (self.schema < SCHEMA_FAIR_STORES && self.is_used(row.id, name))
        };
        if gone.iter().any(is_needed) {
            let text = "The specified capacity provider is in use and cannot be removed.";
            return Err(AwsError::new(Aws, ExceptionName::ResourceInUse, text).into());
        }
        for name in &gone {
            self.state.remove_scaling(&ScalingKey { cluster: row.id, provider: name.as_str().into() });
        }
        for name in providers.iter().filter(|name| !is_fargate(name)) {
            self.mark(Key::Scaling(ScalingKey { cluster: row.id, provider: name.as_str().into() }));
        }
        Ok(Outcome::Cluster(self.change_cluster(&row, |document| {
            document.capacity_providers = providers;
            document.default_capacity_provider_strategy = strategy;
        })))
    }

    /// The providers and the default strategy that a cluster is given, by short names, once all of them are found.
    pub(super) fn cluster_capacity(
        &self,
        cluster: &str,
        providers: &[String],
        strategy: &[ecs::CapacityProviderStrategyItem],
    ) -> Result<(Vec<String>, Vec<ecs::CapacityProviderStrategyItem>), AwsError> {
        if self.rules() == Rules::First {
            capacity::check_strategy(strategy)?;
        }
        let mut names: Vec<String> = Vec::new();
        for name in providers.iter().map(|name| short_name(name)) {
            let is_available =
                |row: Arc<CapacityProviderRow>| row.managed().is_none() || row.document.cluster() == cluster;
            if !is_fargate(name) && !self.find_provider(name).is_some_and(is_available) {
                return Err(requests::none_to_use(name));
            }
            if !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
        check_associated(strategy, &names)?;
        Ok((names, normalised(strategy)))
    }

    fn is_used_by_service(&self, cluster: ClusterId, provider: &str) -> bool {
        let names = |strategy: &[ecs::CapacityProviderStrategyItem]| {
            capacity::items(strategy).iter().any(|item| item.provider == provider)
        };
        let mut services = self.state.services(cluster, None).filter(|row| row.status != ServiceStatus::Inactive);
        services.any(|row| names(&row.document.capacity_provider_strategy))
    }

    /// Whether a service or a task that isn't STOPPED uses a provider.
    pub(super) fn is_used(&self, cluster: ClusterId, provider: &str) -> bool {
        self.is_used_by_service(cluster, provider)
            || self.state.tasks(cluster).any(|task| {
                !task.is_stopped() && task.daemon().is_none() && task.capacity_provider.as_deref() == Some(provider)
            })
    }

    pub(super) fn tag_capacity_provider(&mut self, row: &CapacityProviderRow, tags: Tags) {
        self.state.put_capacity_provider(CapacityProviderRow { tags, version: row.version + 1, ..row.clone() });
    }

    pub(super) fn provider_by_name(&self, name: &str) -> Result<Arc<CapacityProviderRow>, AwsError> {
        self.find_provider(name).ok_or_else(|| requests::none_to_use(name))
    }

    /// Writes a decision down; a new size is an event, and the instances that are to leave begin to drain.
    pub(super) fn set_scaling(&mut self, set: &SetScaling) -> Made {
        let cluster = self.state.cluster(set.key.cluster).cloned().ok_or(DropReason::Missing)?;
        let is_associated = cluster.status == ClusterStatus::Active && has(&cluster, &set.key.provider);
        if !is_associated || !self.state.is_scaled(cluster.id, &set.key.provider) {
            return Err(DropReason::NotAllowed.into());
        }
        let old = self.state.scaling(&set.key).cloned();
        if old.as_deref().map_or(0, |row| row.version) != set.version {
            return Err(DropReason::Changed.into());
        }
        let row = ScalingRow {
            key: set.key.clone(),
            version: set.version + 1,
            figures: set.figures,
            leaving: set.leaving.as_slice().into(),
        };
        let known = old.as_deref().map(|row| Arc::clone(&row.leaving)).unwrap_or_default();
        let row = self.state.put_scaling(row);
        if old.as_deref().map_or(0, |row| row.figures.desired) != row.figures.desired {
            self.emit(cluster.id, EventKind::Scaling(Arc::clone(&row)))?;
        }
        let group = self
            .state
            .capacity_provider(&CapacityProviderKey { scope: cluster.scope, name: Arc::clone(&set.key.provider) });
        if group.is_some_and(|row| row.group().managed_draining() == ecs::ManagedDraining::Enabled) {
            for id in row.leaving.iter().filter(|id| !known.contains(id)) {
                self.drain_instance(InstanceKey { cluster: cluster.id, id: *id })?;
            }
        }
        Ok(())
    }

    /// Sets an ACTIVE instance to DRAINING.
    pub fn drain_instance(&mut self, key: InstanceKey) -> Result<(), Halt> {
        let Some(row) = self.state.instance(key).filter(|row| row.status == InstanceStatus::Active) else {
            return Ok(());
        };
        let mut row = (**row).clone();
        row.status = InstanceStatus::Draining;
        self.mark_services_on(key);
        self.put_changed_instance(row).map(drop)
    }
}

/// Whether a cluster has a provider.
fn has(cluster: &ClusterRow, provider: &str) -> bool {
    cluster.document.capacity_providers.iter().any(|name| name == provider)
}
