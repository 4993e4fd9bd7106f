//! Services: DescribeServices, ListServices. `deployments[]` is derived from the ServiceDeployments underneath.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_model::deployment::THRESHOLD_PERCENT_DEFAULT;
use drydock_model::error::{AwsError, Origin};
use drydock_model::requests;
use drydock_model::status::ServiceStatus;
use drydock_proto::ecs::{self, LaunchType, ResourceManagementType, ServiceField};

use super::{Arns, Query, list, lookup, task, task_set, time};
use crate::command::SCHEMA_KEPT_DATA;
use crate::row::{DeploymentRow, RevisionRow, RolloutState, ServiceRow};

impl<'a> Query<'a> {
    /// DescribeServices: of any status.
    ///
    /// # Errors
    /// `InvalidParameterException`, `ClusterNotFoundException`.
    pub fn describe_services(
        &self,
        request: &ecs::DescribeServicesRequest,
    ) -> Result<ecs::DescribeServicesResponse, AwsError> {
        requests::services::describe_services(request)?;
        let cluster = self.cluster_to_read(request.cluster.as_deref())?;
        let with_tags = request.include().any(|field| field == ServiceField::Tags);
        let mut response = ecs::DescribeServicesResponse::default();
        for name in &request.services {
            match lookup::service(self.state, self.scope, cluster.id, name) {
                Some(row) => {
                    let mut service = self.render_service(row);
                    if !with_tags {
                        service.tags = Vec::new();
                        service.task_sets.iter_mut().for_each(|task_set| task_set.tags = Vec::new());
                    }
                    response.services.push(service);
                }
                None if name.starts_with("arn:") => response.failures.push(list::missing(name.clone())),
                None => response.failures.push(list::missing(self.arns(cluster).service(name))),
            }
        }
        Ok(response)
    }

    /// ListServicesByNamespace: the ACTIVE services of all clusters that use Service Connect in a namespace, by ARN.
    ///
    /// # Errors
    /// `InvalidParameterException`, `NamespaceNotFoundException`.
    pub fn list_services_by_namespace(
        &self,
        request: &ecs::ListServicesByNamespaceRequest,
    ) -> Result<ecs::ListServicesByNamespaceResponse, AwsError> {
        let (page, name) = (requests::services::list_services_by_namespace(request)?, request.namespace());
        let namespace = self.state.ask(|service| service.namespace(self.state, self.scope, name));
        let namespace = namespace.ok_or_else(|| unknown_namespace(name))?;
        let members = self.scope_id().into_iter().flat_map(|scope| self.state.members_of(scope, &namespace));
        let arn = |row: &ServiceRow| Some(self.arns(self.state.cluster(row.key.cluster)?).service(&row.name));
        let arns: BTreeSet<String> =
            members.filter(|(row, _)| row.status == ServiceStatus::Active).filter_map(|(row, _)| arn(row)).collect();
        let rest = arns.into_iter().filter(|arn| page.after.as_deref().is_none_or(|after| arn.as_str() > after));
        let (service_arns, next_token) = page.cut(rest, Clone::clone);
        Ok(ecs::ListServicesByNamespaceResponse { service_arns, next_token })
    }

    /// ListServices: ACTIVE ones, by name.
    ///
    /// # Errors
    /// `InvalidParameterException`, `ClusterNotFoundException`.
    pub fn list_services(&self, request: &ecs::ListServicesRequest) -> Result<ecs::ListServicesResponse, AwsError> {
        let page = requests::services::list_services(request)?;
        let cluster = self.cluster_to_read(request.cluster.as_deref())?;
        let launch_type = request.launch_type.map(|_| request.launch_type());
        let strategy = request.scheduling_strategy.map(|_| request.scheduling_strategy());
        // Services that ECS manages are those of the express mode.
        let managed =
            request.resource_management_type.map(|_| request.resource_management_type() == ResourceManagementType::Ecs);
        let rows = self.state.services(cluster.id, page.after.as_deref()).filter(|row| {
            row.status == ServiceStatus::Active
                && managed.is_none_or(|wanted| {
                    wanted == (row.document.resource_management_type() == ResourceManagementType::Ecs)
                })
                && launch_type.is_none_or(|of| self.launch_type(row) == of)
                && strategy.is_none_or(|of| row.scheduling_strategy() == of)
        });
        let (rows, next_token) = page.cut(rows, |row| row.name.to_string());
        let arns = self.arns(cluster);
        Ok(ecs::ListServicesResponse {
            service_arns: rows.into_iter().map(|row| arns.service(&row.name)).collect(),
            next_token,
        })
    }

    fn launch_type(&self, row: &ServiceRow) -> LaunchType {
        let revision = self.state.revision(row.target_key());
        revision.map_or(LaunchType::Unspecified, |revision| revision.launch.launch_type)
    }

    /// A service as the API shows it: what its writes answer with.
    #[must_use]
    pub fn render_service(&self, row: &ServiceRow) -> ecs::Service {
        let state = self.state;
        let name: Arc<str> = state.cluster(row.key.cluster).map_or_else(|| "".into(), |row| Arc::clone(&row.name));
        let arns = Arns::new(self.scope, &name);
        let counts = state.service_counts(row.key);
        let mut service = (*row.document).clone();
        // ECS returns binpack's field in upper case, however it was given.
        let binpacking =
            service.placement_strategy.iter_mut().filter(|one| one.r#type() == ecs::PlacementStrategyType::Binpack);
        binpacking.filter_map(|one| one.field.as_mut()).for_each(|field| field.make_ascii_uppercase());
        service.service_arn = Some(arns.service(&row.name));
        service.service_name = Some(row.name.to_string());
        service.cluster_arn = Some(arns.cluster());
        service.status = Some(row.status.to_string());
        service.desired_count = Some(list::count(row.desired_count));
        service.running_count = Some(list::count(counts.running));
        service.pending_count = Some(list::count(counts.pending));
        service.created_at = Some(time::timestamp(row.created_at));
        service.created_by = Some(row.created_by.to_string()).filter(|by| !by.is_empty());
        service.set_scheduling_strategy(row.scheduling_strategy());
        fill_defaults(&mut service, row);
        // Stacks and workflows store responses, so those of earlier entries must stay as they were.
        if state.schema() >= SCHEMA_KEPT_DATA {
            service.resource_management_type.get_or_insert(ResourceManagementType::Customer.into());
        }
        if let Some(revision) = state.revision(row.target_key()) {
            if row.has_task_sets() {
                task_set::fill_primary(&mut service, revision);
            }
            self.fill_revision(&mut service, arns, revision);
        }
        if row.status != ServiceStatus::Inactive && row.has_task_sets() {
            service.task_sets = self.task_sets(arns, row);
        } else if row.status != ServiceStatus::Inactive {
            service.deployments = self.deployments(arns, row);
            service.current_service_revisions = self.current_revisions(arns, row);
        }
        let current = state.deployment(row.current_key());
        service.current_service_deployment = current.map(|deployment| arns.deployment(&row.name, deployment.id));
        service.events = state.service_events(row.key).rev().map(event).collect();
        service
    }

    /// What the service shows of the revision that it is going to.
    fn fill_revision(&self, service: &mut ecs::Service, arns: Arns<'_>, revision: &RevisionRow) {
        let launch = &revision.launch;
        let definition = self.state.definition(&revision.definition);
        service.task_definition = Some(arns.definition(&revision.definition));
        if service.platform_version.is_none() {
            service.platform_version = launch.platform_version.as_ref().map(ToString::to_string);
        }
        service.platform_family = task::platform_family(launch.launch_type, definition.map(|row| &**row));
        if !service.capacity_provider_strategy.is_empty() {
            // Kept only to go back to, once the strategy goes.
            service.launch_type = None;
        } else if service.launch_type.is_none() {
            service.set_launch_type(launch.launch_type);
        }
    }

    fn deployments(&self, arns: Arns<'_>, service: &ServiceRow) -> Vec<ecs::Deployment> {
        let rows = self.state.shown_deployments(service).into_iter();
        rows.filter_map(|row| self.render_deployment(arns, service, row)).collect()
    }

    fn render_deployment(&self, arns: Arns<'_>, service: &ServiceRow, row: &DeploymentRow) -> Option<ecs::Deployment> {
        let revision = self.state.revision(service.key.revision(row.target_revision))?;
        let counts = self.state.deployment_counts(row.key);
        let is_primary = row.key.number == service.primary_deployment;
        let desired = if is_primary { service.desired_count } else { counts.running + counts.pending };
        let document = &revision.document;
        let definition = self.state.definition(&revision.definition);
        let mut deployment = ecs::Deployment {
            id: Some(row.started_by.to_string()),
            status: Some(if is_primary { "PRIMARY" } else { "ACTIVE" }.to_owned()),
            task_definition: Some(arns.definition(&revision.definition)),
            desired_count: Some(list::count(desired)),
            pending_count: Some(list::count(counts.pending)),
            running_count: Some(list::count(counts.running)),
            failed_tasks: Some(list::count(row.failed_tasks)),
            created_at: Some(time::timestamp(row.created_at)),
            updated_at: Some(time::timestamp(row.updated_at)),
            capacity_provider_strategy: document.capacity_provider_strategy.clone(),
            platform_version: revision.launch.platform_version.as_ref().map(ToString::to_string),
            platform_family: task::platform_family(revision.launch.launch_type, definition.map(|row| &**row)),
            network_configuration: revision.launch.network_configuration.clone(),
            rollout_state_reason: Some(row.rollout_state_reason.to_string()),
            service_connect_configuration: document.service_connect_configuration.clone(),
            volume_configurations: document.volume_configurations.clone(),
            fargate_ephemeral_storage: document.fargate_ephemeral_storage.clone(),
            vpc_lattice_configurations: document.vpc_lattice_configurations.clone(),
            ..ecs::Deployment::default()
        };
        deployment.set_rollout_state(rollout_state(row.rollout_state));
        if document.capacity_provider_strategy.is_empty() {
            deployment.set_launch_type(revision.launch.launch_type);
        }
        Some(deployment)
    }
}

/// As the API spells it.
#[must_use]
pub const fn rollout_state(state: RolloutState) -> ecs::DeploymentRolloutState {
    match state {
        RolloutState::InProgress => ecs::DeploymentRolloutState::InProgress,
        RolloutState::Completed => ecs::DeploymentRolloutState::Completed,
        RolloutState::Failed => ecs::DeploymentRolloutState::Failed,
    }
}

/// What ECS echoes though nobody gave it: a reply without it looks like drift to Terraform. Values
/// that the document has stay.
fn fill_defaults(service: &mut ecs::Service, row: &ServiceRow) {
    if service.deployment_controller.is_none() {
        let controller = ecs::DeploymentControllerType::Ecs.into();
        service.deployment_controller = Some(ecs::DeploymentController { r#type: Some(controller) });
    }
    let configuration = service.deployment_configuration.get_or_insert_default();
    configuration.maximum_percent.get_or_insert(list::count(row.maximum_percent()));
    configuration.minimum_healthy_percent.get_or_insert(list::count(row.minimum_healthy_percent()));
    if !row.has_task_sets() {
        fill_ecs_defaults(configuration);
    }
    service.enable_ecs_managed_tags.get_or_insert(false);
    service.enable_execute_command.get_or_insert(false);
    service.health_check_grace_period_seconds.get_or_insert(0);
    if service.propagate_tags.is_none() {
        service.set_propagate_tags(ecs::PropagateTags::None);
    }
    if service.availability_zone_rebalancing.is_none() {
        service.set_availability_zone_rebalancing(ecs::AvailabilityZoneRebalancing::Disabled);
    }
}

/// What only deployments of ECS's own have.
fn fill_ecs_defaults(configuration: &mut ecs::DeploymentConfiguration) {
    let breaker = configuration.deployment_circuit_breaker.get_or_insert(ecs::DeploymentCircuitBreaker {
        enable: Some(false),
        rollback: Some(false),
        ..ecs::DeploymentCircuitBreaker::default()
    });
    breaker.reset_on_healthy_task.get_or_insert(true);
    breaker.threshold_configuration.get_or_insert(ecs::ThresholdConfiguration {
        r#type: Some(ecs::ThresholdType::BoundedPercent.into()),
        value: Some(list::count(THRESHOLD_PERCENT_DEFAULT)),
    });
    if configuration.strategy.is_none() {
        configuration.set_strategy(ecs::DeploymentStrategy::Rolling);
    }
    configuration.bake_time_in_minutes.get_or_insert(0);
}

/// The refusal of a namespace that wasn't found, which depends on whether the text could name one.
fn unknown_namespace(name: &str) -> AwsError {
    /// Characters of a namespace's name.
    const NAME_CHARS_MAX: usize = 1_024;
    let is_allowed = |letter: char| letter.is_ascii_graphic() && !"<>/\"".contains(letter);
    if name.starts_with("arn:") || (name.len() <= NAME_CHARS_MAX && name.chars().all(is_allowed)) {
        return crate::service_connect::no_namespace(name);
    }
    let text = format!("Namespace ({name}) must match ^[!-~&&[^<>/\"]]{{1,{NAME_CHARS_MAX}}}$.");
    AwsError::invalid_parameter(Origin::Aws, text)
}

fn event(row: &crate::row::ServiceEventRow) -> ecs::ServiceEvent {
    ecs::ServiceEvent {
        id: Some(super::event::uuid(row.id)),
        created_at: Some(time::timestamp(row.created_at)),
        message: Some(row.message.to_string()),
    }
}
