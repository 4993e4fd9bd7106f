//! ECS's side of gateways and Express Mode. Another crate creates a service's routes in the middle of CreateService or UpdateService, so
//! these writes can be refused after they have changed the state, and are then undone.

use std::sync::Arc;

use drydock_model::error::AwsError;
use drydock_model::error::Origin::{Aws, Gap};
use drydock_model::requests::task_sets::{is_code_deploy, is_external};
use drydock_model::status::ServiceStatus;
use drydock_proto::ecs;

use crate::apply::service_config::{Config, sets_connectors};
use crate::apply::{Answer, Apply, Fail};
use crate::key::ServiceKey;
use crate::outcome::Outcome;
use crate::row::{ClusterRow, ServiceRow};
use crate::services::ServiceDraft;
use crate::tables::State;

/// Who has composed a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Requester {
    Client,
    ExpressMode,
}

pub(super) fn check_connectors(
    connectors: &[ecs::GatewayConnector],
    controller: Option<&ecs::DeploymentController>,
) -> Result<(), AwsError> {
    if connectors.len() > 1 {
        return Err(AwsError::invalid_parameter(Aws, "A service can have at most one gateway connector."));
    }
    if !connectors.is_empty() && (is_external(controller) || is_code_deploy(controller)) {
        return Err(AwsError::invalid_parameter(Gap, "A gateway connector needs the ECS deployment controller."));
    }
    Ok(())
}

/// Refuses what UpdateService can't change in an Express service.
pub(super) fn check_express_update(service: &ServiceRow, request: &ecs::UpdateServiceRequest) -> Result<(), AwsError> {
    if service.document.resource_management_type() != ecs::ResourceManagementType::Ecs {
        return Ok(());
    }
    if sets_connectors(request) {
        return Err(AwsError::invalid_parameter(Aws, "gatewayConnectors cannot be specified for an Express service."));
    }
    let strategy = request.deployment_configuration.as_ref().and_then(|configuration| configuration.strategy);
    if strategy.is_some_and(|strategy| strategy != i32::from(ecs::DeploymentStrategy::Canary)) {
        return Err(AwsError::invalid_parameter(
            Aws,
            "The deployment strategy of an Express service cannot be changed.",
        ));
    }
    Ok(())
}

impl Apply<'_> {
    /// CreateService for Express Mode. The request must have a connector.
    ///
    /// # Errors
    /// Those of CreateService.
    pub fn create_express_service(&mut self, request: &ecs::CreateServiceRequest) -> Result<Arc<ServiceRow>, Fail> {
        let outcome = self.with_routes(true, |apply| apply.create_service_for(Requester::ExpressMode, request))?;
        self.written_service(outcome)
    }

    /// UpdateService for Express Mode, which may change the connector.
    ///
    /// # Errors
    /// Those of UpdateService.
    pub fn update_express_service(&mut self, request: &ecs::UpdateServiceRequest) -> Result<Arc<ServiceRow>, Fail> {
        let outcome = self.update_service_for(Requester::ExpressMode, request)?;
        self.written_service(outcome)
    }

    fn written_service(&self, outcome: Outcome) -> Result<Arc<ServiceRow>, Fail> {
        match outcome {
            Outcome::Service(service) => Ok(service),
            _ => Err(self.contradiction("a write of a service that has returned no service").into()),
        }
    }

    /// Runs a write of a service. If the write concerns the service's routes, they follow it, and a refusal undoes both.
    pub(super) fn with_routes(&mut self, concerns_routes: bool, write: impl FnOnce(&mut Self) -> Answer) -> Answer {
        if !concerns_routes {
            return write(self);
        }
        let write_and_announce = |apply: &mut Self| -> Answer {
            let outcome = write(apply)?;
            let service = apply.written_service(outcome)?;
            for integration in apply.state.integrations() {
                integration.connected_service_changed(apply, &service)?;
            }
            Ok(Outcome::Service(service))
        };
        let subject = |_: &State| "a change of a service's routes".to_owned();
        self.contained(subject, |apply| apply.atomically(write_and_announce))
    }

    /// Gives a configuration the load balancers and the security group of its connector, in place of those that it had.
    pub(super) fn add_routes(&mut self, cluster: &ClusterRow, name: &str, config: &mut Config) -> Result<(), Fail> {
        let known =
            self.state.service_by_name(cluster.id, name).filter(|service| service.status == ServiceStatus::Active);
        let revision = known.and_then(|service| self.state.revision(service.target_key()));
        let next_key = ServiceKey { cluster: cluster.id, number: self.state.counters.services + 1 };
        let connectors = &config.revision.gateway_connectors;
        let mut draft = ServiceDraft {
            key: known.map_or(next_key, |service| service.key),
            cluster: Arc::clone(&cluster.name),
            name: name.to_owned(),
            definition: Arc::clone(&config.definition.document),
            connector: connectors.first().cloned(),
            has_new_connector: revision.is_none_or(|revision| revision.document.gateway_connectors != *connectors),
            service: config.document.clone(),
        };
        for integration in self.state.integrations() {
            integration.connect_service(self, &mut draft)?;
        }
        config.revision.load_balancers.clone_from(&draft.service.load_balancers);
        config.launch.network_configuration.clone_from(&draft.service.network_configuration);
        config.document = draft.service;
        Ok(())
    }
}
