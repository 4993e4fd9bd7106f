//! The capacity providers of ECS Managed Instances, which belong to one cluster, and the admission of their instances. EC2's service
//! launches and ends the machines.

use std::sync::Arc;

use drydock_model::arn::short_name;
use drydock_model::capacity::PROVIDERS_MAX;
use drydock_model::error::Origin::{self, Aws};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::managed_instances::{self as rules, ADMITTED, ATTRIBUTE, REGISTERING};
use drydock_model::requests::capacity_providers::{none_to_delete, none_to_update};
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::{self, CapacityProviderUpdateStatus as UpdateStatus};

use super::{Answer, Apply};
use crate::key::{CapacityProviderKey, ClusterId, InstanceKey};
use crate::outcome::{Halt, Outcome};
use crate::row::{CapacityProviderRow, InstanceInfo, InstanceRow};

impl Apply<'_> {
    /// Creates a provider whose name is free, and associates it with its cluster.
    pub(super) fn create_managed_provider(
        &mut self,
        request: &ecs::CreateCapacityProviderRequest,
        configuration: &ecs::CreateManagedInstancesProviderConfiguration,
    ) -> Answer {
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let settings = rules::created(configuration)?;
        self.state.names().check_network(rules::network(&settings).as_ref())?;
        if cluster.document.capacity_providers.len() >= PROVIDERS_MAX {
            let message = format!("A cluster has at most {PROVIDERS_MAX} capacity providers.");
            return Err(AwsError::new(Origin::Quota, ExceptionName::LimitExceeded, message).into());
        }
        let document = ecs::CapacityProvider {
            cluster: Some(cluster.name.to_string()),
            managed_instances_provider: Some(settings),
            update_status: Some(UpdateStatus::CreateComplete.into()),
            ..ecs::CapacityProvider::default()
        };
        let row = self.state.put_capacity_provider(CapacityProviderRow {
            key: CapacityProviderKey { scope: cluster.scope, name: request.name().into() },
            version: 1,
            created_at: self.now,
            document: Arc::new(document),
            tags: request.tags.clone().into(),
        });
        self.change_cluster(&cluster, |document| document.capacity_providers.push(request.name().to_owned()));
        Ok(self.announce_provider(row))
    }

    pub(super) fn update_managed_provider(
        &mut self,
        row: &CapacityProviderRow,
        request: &ecs::UpdateCapacityProviderRequest,
    ) -> Answer {
        let Some((settings, update)) = row.managed().zip(request.managed_instances_provider.as_ref()) else {
            return Err(AwsError::invalid_parameter(Aws, "The type of a capacity provider can't be changed.").into());
        };
        if !is_in_cluster(row, request.cluster()) {
            return Err(none_to_update(row.document.name()).into());
        }
        let settings = rules::updated(settings, update)?;
        self.state.names().check_network(rules::network(&settings).as_ref())?;
        let mut row = with_status(row, UpdateStatus::UpdateComplete, None);
        Arc::make_mut(&mut row.document).managed_instances_provider = Some(settings);
        let row = self.state.put_capacity_provider(row);
        Ok(self.announce_provider(row))
    }

    /// Deletes a provider with its instances. A provider that is in use stays, and its update status gives the reason.
    pub(super) fn delete_managed_provider(&mut self, row: &CapacityProviderRow, named_cluster: &str) -> Answer {
        // Only the entries of earlier releases name a cluster.
        if !is_in_cluster(row, named_cluster) {
            return Err(none_to_delete(row.document.name()).into());
        }
        let name = &*row.key.name;
        let cluster = self.active_cluster(row.document.cluster.as_deref())?;
        let has_daemon = self.state.ask(|service| service.daemon_needs(self.state, self.scope, name)).is_some();
        if has_daemon || self.is_used(cluster.id, name) {
            let user = if has_daemon { "a daemon" } else { "a service or a task" };
            let reason = format!("The capacity provider cannot be deleted because it is in use by {user}.");
            let row = with_status(row, UpdateStatus::DeleteFailed, Some(reason));
            return Ok(Outcome::CapacityProvider(self.state.put_capacity_provider(row)));
        }
        let is_own = |instance: &&Arc<InstanceRow>| {
            instance.is_managed()
                && instance.status != InstanceStatus::Inactive
                && instance.info.capacity_provider.as_deref() == Some(name)
        };
        let instances: Vec<InstanceKey> =
            self.state.instances(cluster.id).filter(is_own).map(|instance| instance.key).collect();
        for instance in instances {
            self.deregister_instance(&ecs::DeregisterContainerInstanceRequest {
                cluster: Some(cluster.name.to_string()),
                container_instance: Some(instance.to_string()),
                force: Some(true),
            })?;
        }
        self.change_cluster(&cluster, |document| {
            document.capacity_providers.retain(|provider| provider != name);
            document.default_capacity_provider_strategy.retain(|item| item.capacity_provider() != name);
        });
        let row = with_status(row, UpdateStatus::DeleteComplete, None);
        self.retire_provider(&row);
        Ok(self.announce_provider(Arc::new(row)))
    }

    fn announce_provider(&mut self, row: Arc<CapacityProviderRow>) -> Outcome {
        for service in self.state.integrations() {
            service.managed_provider_changed(self, &row.key.name);
        }
        Outcome::CapacityProvider(row)
    }

    /// Marks a new instance as managed if its provider is one of Managed Instances.
    pub(super) fn with_managed_mark(&self, cluster: ClusterId, mut info: Arc<InstanceInfo>) -> Arc<InstanceInfo> {
        if info.capacity_provider.as_deref().is_some_and(|name| self.state.managed_provider(cluster, name).is_some()) {
            set_mark(&mut info, REGISTERING);
        }
        info
    }

    /// Opens a managed instance to the tasks of applications.
    pub fn admit_instance(&mut self, key: InstanceKey) -> Result<(), Halt> {
        let Some(row) = self.state.instance(key).filter(|row| row.is_registering()) else { return Ok(()) };
        let mut row = (**row).clone();
        set_mark(&mut row.info, ADMITTED);
        self.follow_machine(row)
    }
}

/// The mark is an attribute, because placement tells classes of instances apart by these. It survives another registration.
fn set_mark(info: &mut Arc<InstanceInfo>, value: &str) {
    let info = Arc::make_mut(info);
    info.attributes.insert(ATTRIBUTE.into(), Some(value.into()));
    info.put.insert(ATTRIBUTE.into(), Some(value.into()));
}

fn is_in_cluster(row: &CapacityProviderRow, cluster: &str) -> bool {
    cluster.is_empty() || short_name(cluster) == row.document.cluster()
}

fn with_status(row: &CapacityProviderRow, status: UpdateStatus, reason: Option<String>) -> CapacityProviderRow {
    let document = ecs::CapacityProvider {
        update_status: Some(status.into()),
        update_status_reason: reason,
        ..(*row.document).clone()
    };
    CapacityProviderRow { document: Arc::new(document), version: row.version + 1, ..row.clone() }
}
