//! Changes a service's deployment controller. A task names its deployment or its task set by the same number, so one becomes the other
//! and no task is replaced.

use std::sync::Arc;

use drydock_model::error::AwsError;
use drydock_model::error::Origin::{Aws, Gap};
use drydock_model::requests::services::check_percents;
use drydock_model::requests::task_sets as requests;
use drydock_model::scale::Percent;
use drydock_model::status::ServiceDeploymentStatus;
use drydock_proto::ecs;

use super::connectors::{Requester, check_connectors};
use crate::apply::external_service::External;
use crate::apply::service_config::{default_deployment, merge_deployment, restored};
use crate::apply::{Answer, Apply, Fail};
use crate::command::SCHEMA_KEPT_DATA;
use crate::key::Key;
use crate::row::{DeploymentRow, LifecycleStage, RevisionRow, RolloutState, ServiceProgress, ServiceRow, TaskSetRow};

/// Whether an update names another controller than the service has.
pub(super) fn changes_controller(service: &ServiceRow, request: &ecs::UpdateServiceRequest) -> bool {
    let controller = request.deployment_controller.as_ref();
    controller.is_some()
        && (requests::is_external(controller) != service.is_external()
            || requests::is_code_deploy(controller) != service.is_code_deploy())
}

impl Apply<'_> {
    /// Hands the service to the request's controller, whose rules then apply to the rest of the request.
    pub(super) fn hand_over(&mut self, service: &ServiceRow, request: &ecs::UpdateServiceRequest) -> Answer {
        self.check_handover(service)?;
        self.atomically(|apply| {
            let mut remainder = ecs::UpdateServiceRequest { deployment_controller: None, ..request.clone() };
            if requests::has_task_sets(request.deployment_controller.as_ref()) {
                apply.hand_to_task_sets(service, request)?;
                remainder.deployment_configuration = None;
            } else {
                apply.hand_to_ecs(service)?;
            }
            apply.update_service_for(Requester::Client, &remainder)
        })
    }

    fn check_handover(&self, service: &ServiceRow) -> Result<(), AwsError> {
        if service.is_external() && service.primary_deployment == 0 {
            return Err(AwsError::invalid_parameter(
                Aws,
                "Updating the deployment controller requires a primary taskset in the service. Please ensure your service has \
                 a primary taskset and try again.",
            ));
        }
        // Earlier releases may apply the entry, and stacks store this text.
        if self.schema < SCHEMA_KEPT_DATA {
            return Err(AwsError::unsupported(
                "deploymentController isn't supported: a service keeps the controller that it was created with.",
            ));
        }
        if service.is_daemon() {
            return Err(AwsError::invalid_parameter(Aws, "A DAEMON service needs the ECS deployment controller."));
        }
        if service.document.resource_management_type() == ecs::ResourceManagementType::Ecs {
            return Err(AwsError::invalid_parameter(Aws, "An Express service needs the ECS deployment controller."));
        }
        if self.is_between_revisions(service) {
            return Err(AwsError::invalid_parameter(
                Gap,
                "The deployment controller cannot be updated until the service's deployment has completed or was rolled back.",
            ));
        }
        Ok(())
    }

    fn is_between_revisions(&self, service: &ServiceRow) -> bool {
        if service.is_code_deploy() {
            return self.state.task_sets(service.key).filter(|task_set| !task_set.draining).count() > 1;
        }
        let current = self.state.deployment(service.current_key());
        let primary = self.state.deployment(service.primary_key());
        current.is_some_and(|deployment| !deployment.is_final())
            || primary.is_some_and(|deployment| deployment.rollout_state != RolloutState::Completed)
    }

    fn hand_to_ecs(&mut self, service: &ServiceRow) -> Result<(), Fail> {
        let revision = self.target_of(service)?;
        let definition = self.state.definition(&revision.definition);
        let definition = definition.ok_or_else(|| self.contradiction("a task set without a task definition"))?;
        let configuration = configuration_of(service);
        let has_strategy = !revision.document.capacity_provider_strategy.is_empty();
        let controller = ecs::DeploymentController { r#type: Some(ecs::DeploymentControllerType::Ecs.into()) };
        let document = ecs::Service {
            launch_type: (!has_strategy).then_some(revision.launch.launch_type.into()),
            deployment_controller: Some(controller),
            deployment_configuration: Some(configuration),
            enable_execute_command: service.document.enable_execute_command,
            ..restored(&service.document, &revision, &definition.document, self.schema)
        };
        let task_sets: Vec<_> = self.state.task_sets(service.key).cloned().collect();
        for task_set in task_sets {
            self.turn_into_deployment(&task_set, &document);
        }
        self.touch_service(service, |service| {
            service.document = Arc::new(document);
            service.current_deployment = service.primary_deployment;
            service.completed_deployment = Some(service.primary_deployment);
        });
        Ok(())
    }

    /// The deployment counts as completed, so that the next deployment can be rolled back to it.
    fn turn_into_deployment(&mut self, task_set: &TaskSetRow, service: &ecs::Service) {
        let key = task_set.key.service.deployment(task_set.key.number);
        let mut deployment = DeploymentRow {
            id: task_set.id,
            version: task_set.version + 1,
            status: ServiceDeploymentStatus::Successful,
            rollout_state: RolloutState::Completed,
            rollout_state_reason: format!("ECS deployment {} completed.", task_set.started_by).into(),
            stage: LifecycleStage::CleanUp,
            ever_ran: true,
            created_at: task_set.created_at,
            started_at: Some(task_set.created_at),
            started_by: Arc::clone(&task_set.started_by),
            ..self.new_deployment(key, task_set.revision, Arc::default(), service)
        };
        self.finish_deployment(&mut deployment);
        self.state.remove_task_set(task_set.key);
        self.state.put_deployment(deployment);
        self.mark(Key::Deployment(key));
    }

    fn hand_to_task_sets(&mut self, service: &ServiceRow, request: &ecs::UpdateServiceRequest) -> Result<(), Fail> {
        let revision = without_alternate_groups(&*self.target_of(service)?);
        let creation = as_creation(service, &revision.document, request)?;
        check_connectors(&revision.document.gateway_connectors, request.deployment_controller.as_ref())?;
        if requests::is_code_deploy(request.deployment_controller.as_ref()) {
            let load_balancers = revision.document.load_balancers.clone();
            requests::create_code_deploy_service(&ecs::CreateServiceRequest { load_balancers, ..creation.clone() })?;
        } else {
            requests::create_external_service(&creation)?;
        }
        self.state.put_revision(revision);
        let deployments: Vec<_> = self.state.deployments(service.key).cloned().collect();
        for deployment in deployments {
            self.turn_into_task_set(&deployment, deployment.key == service.primary_key());
        }
        self.touch_service(service, |service| {
            service.document = Arc::new(External::of_create(&creation).document);
            service.current_deployment = 0;
            service.completed_deployment = None;
            service.progress = ServiceProgress::default();
        });
        Ok(())
    }

    /// Earlier deployments become deleted task sets, which are kept as long as tasks name them.
    fn turn_into_task_set(&mut self, deployment: &DeploymentRow, is_primary: bool) {
        let is_over = !is_primary && self.state.deployment_counts(deployment.key).live() == 0;
        self.state.remove_deployment(deployment.key);
        self.state.put_task_set(TaskSetRow {
            key: deployment.key.service.task_set(deployment.key.number),
            id: deployment.id,
            version: deployment.version + 1,
            revision: deployment.target_revision,
            scale: if is_primary { Percent::WHOLE } else { Percent::default() },
            external_id: None,
            draining: !is_primary,
            progress: ServiceProgress { counted_until: self.now, ..ServiceProgress::default() },
            stability_at: self.now,
            created_at: deployment.created_at,
            updated_at: self.now,
            reap_at: is_over.then_some(self.now),
            tags: Arc::default(),
            started_by: Arc::clone(&deployment.started_by),
        });
    }
}

/// The service's deployment configuration, with the defaults of the ECS controller.
fn configuration_of(service: &ServiceRow) -> ecs::DeploymentConfiguration {
    let mut configuration = default_deployment(ecs::SchedulingStrategy::Replica);
    if let Some(stored) = &service.document.deployment_configuration {
        merge_deployment(&mut configuration, stored);
    }
    configuration
}

/// The request that would create the service under its new controller, so that the same rules apply to both.
fn as_creation(
    service: &ServiceRow,
    revision: &ecs::ServiceRevision,
    update: &ecs::UpdateServiceRequest,
) -> Result<ecs::CreateServiceRequest, AwsError> {
    let mut configuration = configuration_of(service);
    if let Some(given) = &update.deployment_configuration {
        merge_deployment(&mut configuration, given);
    }
    check_percents(configuration.minimum_healthy_percent(), configuration.maximum_percent())?;
    let document = (*service.document).clone();
    Ok(ecs::CreateServiceRequest {
        deployment_controller: update.deployment_controller,
        deployment_configuration: Some(configuration),
        service_connect_configuration: revision.service_connect_configuration.clone(),
        volume_configurations: revision.volume_configurations.clone(),
        role: document.role_arn,
        placement_constraints: document.placement_constraints,
        placement_strategy: document.placement_strategy,
        health_check_grace_period_seconds: document.health_check_grace_period_seconds,
        tags: document.tags,
        enable_ecs_managed_tags: document.enable_ecs_managed_tags,
        propagate_tags: document.propagate_tags,
        enable_execute_command: document.enable_execute_command,
        ..ecs::CreateServiceRequest::default()
    })
}

/// Only the ECS controller alternates between two target groups. A task set names the group that its tasks are in.
fn without_alternate_groups(revision: &RevisionRow) -> RevisionRow {
    let mut document = (*revision.document).clone();
    let resolved = document.resolved_configuration.take();
    let mut used_groups = resolved.into_iter().flat_map(|configuration| configuration.load_balancers);
    for balancer in &mut document.load_balancers {
        balancer.advanced_configuration = None;
        if let Some(group) = used_groups.next() {
            balancer.target_group_arn = group.target_group_arn;
        }
    }
    RevisionRow { document: Arc::new(document), ..revision.clone() }
}
