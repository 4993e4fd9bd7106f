//! Services whose tasks come from task sets (rule 2.3, Controllers). With an EXTERNAL deployment controller CreateService makes
//! them without any, with CODE_DEPLOY with the first. UpdateService changes what isn't their task sets'.

use std::sync::Arc;

use drydock_model::error::AwsError;
use drydock_model::error::Origin::Aws;
use drydock_model::requests::services::{MAXIMUM_PERCENT, MINIMUM_HEALTHY_PERCENT, check_percents};
use drydock_model::requests::task_sets as requests;
use drydock_model::scale::Percent;
use drydock_proto::ecs;

use super::service_config::{Config, merge_update};
use super::task_set::NewTaskSet;
use super::{Answer, Apply};
use crate::key::Key;
use crate::outcome::{Halt, Outcome};
use crate::row::ServiceRow;

/// What a new service is made from, by its controller.
pub(super) enum Blueprint {
    /// It deploys by itself.
    Ecs(Box<Config>),
    /// Its task sets say what it runs.
    External(Box<External>),
    /// The same, with the first of them.
    CodeDeploy(Box<External>, Box<Config>),
}

/// A service without tasks of its own.
pub(super) struct External {
    desired_count: u32,
    pub(super) document: ecs::Service,
}

impl Blueprint {
    pub(super) fn document(&self) -> &ecs::Service {
        match self {
            Self::Ecs(config) => &config.document,
            Self::External(external) | Self::CodeDeploy(external, _) => &external.document,
        }
    }

    pub(super) fn desired_count(&self) -> u32 {
        match self {
            Self::Ecs(config) => config.desired_count,
            Self::External(external) | Self::CodeDeploy(external, _) => external.desired_count,
        }
    }
}

impl External {
    /// Of a CreateService that model's checks have passed.
    pub(super) fn of_create(request: &ecs::CreateServiceRequest) -> Self {
        let given = request.deployment_configuration.clone().unwrap_or_default();
        let propagate = match request.propagate_tags() {
            ecs::PropagateTags::Unspecified => ecs::PropagateTags::None,
            given => given,
        };
        // The setting has no effect on task sets, but Terraform expects to read it back.
        let rebalancing = match request.availability_zone_rebalancing() {
            ecs::AvailabilityZoneRebalancing::Unspecified => ecs::AvailabilityZoneRebalancing::Disabled,
            given => given,
        };
        let document = ecs::Service {
            deployment_configuration: Some(ecs::DeploymentConfiguration {
                maximum_percent: given.maximum_percent.or(Some(MAXIMUM_PERCENT)),
                minimum_healthy_percent: given.minimum_healthy_percent.or(Some(MINIMUM_HEALTHY_PERCENT)),
                ..ecs::DeploymentConfiguration::default()
            }),
            role_arn: request.role.clone(),
            placement_constraints: request.placement_constraints.clone(),
            placement_strategy: request.placement_strategy.clone(),
            health_check_grace_period_seconds: request.health_check_grace_period_seconds,
            scheduling_strategy: Some(ecs::SchedulingStrategy::Replica.into()),
            deployment_controller: request.deployment_controller,
            tags: request.tags.clone(),
            enable_ecs_managed_tags: Some(request.enable_ecs_managed_tags()),
            propagate_tags: Some(propagate.into()),
            enable_execute_command: Some(request.enable_execute_command()),
            availability_zone_rebalancing: Some(rebalancing.into()),
            ..ecs::Service::default()
        };
        let desired_count = request.desired_count.and_then(|count| u32::try_from(count).ok()).unwrap_or_default();
        Self { desired_count, document }
    }
}

/// The percentages that a request gives, with those that stay.
fn merge_percents(document: &mut ecs::Service, request: &ecs::UpdateServiceRequest) -> Result<(), AwsError> {
    let Some(given) = &request.deployment_configuration else { return Ok(()) };
    let known = document.deployment_configuration.get_or_insert_default();
    let minimum = given.minimum_healthy_percent.or(known.minimum_healthy_percent).unwrap_or(MINIMUM_HEALTHY_PERCENT);
    let maximum = given.maximum_percent.or(known.maximum_percent).unwrap_or(MAXIMUM_PERCENT);
    check_percents(minimum, maximum)?;
    (known.minimum_healthy_percent, known.maximum_percent) = (Some(minimum), Some(maximum));
    Ok(())
}

impl Apply<'_> {
    /// Gives a new service with a CODE_DEPLOY controller the task set that it begins with.
    pub(super) fn start_first_task_set(&mut self, row: ServiceRow, config: &Config) -> Result<Arc<ServiceRow>, Halt> {
        let row = self.state.put_service(row);
        let whole = NewTaskSet { scale: Percent::WHOLE, ..NewTaskSet::default() };
        let task_set = self.make_task_set(&row, config, whole)?;
        self.make_primary(&row, &task_set);
        let row = self.state.service(row.key).cloned();
        row.ok_or_else(|| self.contradiction("a new service that isn't there"))
    }

    /// The desired count, the grace period, placement and the tag options. Starts nothing but what its task sets then
    /// want more.
    pub(super) fn update_service_of_task_sets(
        &mut self,
        row: &Arc<ServiceRow>,
        request: &ecs::UpdateServiceRequest,
    ) -> Answer {
        requests::update_service_of_task_sets(request, row.document.deployment_controller.as_ref(), self.rules())?;
        let mut document = (*row.document).clone();
        merge_update(&mut document, request);
        merge_percents(&mut document, request)?;
        let mut new = (**row).clone();
        new.desired_count =
            request.desired_count.and_then(|count| u32::try_from(count).ok()).unwrap_or(new.desired_count);
        new.document = Arc::new(document);
        new.version += 1;
        new.generation += 1;
        new.progress.steady = false;
        self.rescale_task_sets(row, new.desired_count)?;
        let new = self.state.put_service(new);
        self.mark(Key::Service(new.key));
        Ok(Outcome::Service(new))
    }

    /// In the entries of earlier releases, DeleteService ends the task sets that callers have made only by force.
    pub(super) fn check_has_no_task_sets(&self, row: &ServiceRow, force: bool) -> Result<(), AwsError> {
        if force
            || self.rules() >= drydock_model::rules::Rules::Recorded
            || !row.is_external()
            || self.shown_task_sets(row.key).is_empty()
        {
            return Ok(());
        }
        let text = "The service cannot be stopped while it has task sets. Delete them first, or use force.";
        Err(AwsError::invalid_parameter(Aws, text))
    }
}
