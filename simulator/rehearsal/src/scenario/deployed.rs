//! The settings that a service has after its deployments, worked out without playing them.

use std::collections::BTreeMap;

use drydock_proto::ecs::{CreateServiceRequest, DeploymentConfiguration, UpdateServiceRequest};

use super::{Deploy, Scenario, TargetGroup};
use crate::{Materials, request_of};

/// A service after deployments.
#[derive(Debug, Clone)]
pub struct Deployed {
    /// Its CreateService request, with the latest count, grace period, deployment configuration, network and load balancers.
    pub request: CreateServiceRequest,
    /// The key of its task definition in [`Materials::definitions`].
    pub task_definition: String,
    /// Its target groups by ARN, including the alternate groups of blue/green deployments.
    pub target_groups: BTreeMap<String, TargetGroup>,
}

impl Deployed {
    /// The service after all deployments of the scenario, or `None` if there is no such service.
    #[must_use]
    pub fn of(scenario: &Scenario, materials: &Materials, service: &str) -> Option<Self> {
        let mut deployed = Self::initially(scenario, materials, service)?;
        for (_, deploy) in scenario.deployments_of(service) {
            deployed.apply(scenario, deploy);
        }
        Some(deployed)
    }

    /// The service before any event, or `None` if there is no such service.
    #[must_use]
    pub fn initially(scenario: &Scenario, materials: &Materials, service: &str) -> Option<Self> {
        let mut deployed = scenario.services.iter().find_map(|entry| {
            let request = request_of(entry, materials);
            (request.service_name() == service).then(|| Self {
                request,
                task_definition: entry.task_definition.clone(),
                target_groups: BTreeMap::new(),
            })
        })?;
        deployed.find_target_groups(scenario);
        Some(deployed)
    }

    /// Applies one more deployment.
    pub fn apply(&mut self, scenario: &Scenario, deploy: &Deploy) {
        if let Some(key) = &deploy.task_definition {
            self.task_definition.clone_from(key);
        }
        if let Some(update) = &deploy.request {
            update_service(&mut self.request, update);
            self.find_target_groups(scenario);
        }
        for (arn, change) in &deploy.target_groups {
            if let Some(group) = self.target_groups.get_mut(arn) {
                *group = group.after(change);
            }
        }
    }

    fn find_target_groups(&mut self, scenario: &Scenario) {
        let previous = std::mem::take(&mut self.target_groups);
        for arn in target_group_arns(&self.request) {
            let group = previous.get(arn).or_else(|| scenario.target_groups.get(arn));
            self.target_groups.insert(arn.to_owned(), group.copied().unwrap_or_default());
        }
    }
}

impl Scenario {
    /// The deployments of a service in the order in which they happen, each with the index of its event.
    #[must_use]
    pub fn deployments_of(&self, service: &str) -> Vec<(usize, &Deploy)> {
        let mut events: Vec<_> = self.events.iter().enumerate().collect();
        events.sort_by_key(|(_, event)| event.at);
        let deployments = events.into_iter().filter_map(|(index, event)| Some((index, event.deploy.as_ref()?)));
        deployments.filter(|(_, deploy)| deploy.service == service).collect()
    }
}

/// The ARNs of a service's target groups, including the alternate groups.
pub(crate) fn target_group_arns(request: &CreateServiceRequest) -> impl Iterator<Item = &str> {
    let arns = request.load_balancers.iter().flat_map(|balancer| {
        let advanced = balancer.advanced_configuration.as_ref();
        [balancer.target_group_arn(), advanced.map_or("", |advanced| advanced.alternate_target_group_arn())]
    });
    arns.filter(|arn| !arn.is_empty())
}

fn update_service(service: &mut CreateServiceRequest, update: &UpdateServiceRequest) {
    replace(&mut service.desired_count, &update.desired_count);
    replace(&mut service.health_check_grace_period_seconds, &update.health_check_grace_period_seconds);
    replace(&mut service.network_configuration, &update.network_configuration);
    if let Some(balancers) = &update.load_balancers {
        service.load_balancers.clone_from(&balancers.items);
    }
    if let Some(configuration) = &update.deployment_configuration {
        update_configuration(service.deployment_configuration.get_or_insert_default(), configuration);
    }
}

fn update_configuration(configuration: &mut DeploymentConfiguration, update: &DeploymentConfiguration) {
    replace(&mut configuration.deployment_circuit_breaker, &update.deployment_circuit_breaker);
    replace(&mut configuration.maximum_percent, &update.maximum_percent);
    replace(&mut configuration.minimum_healthy_percent, &update.minimum_healthy_percent);
    replace(&mut configuration.alarms, &update.alarms);
    replace(&mut configuration.strategy, &update.strategy);
    replace(&mut configuration.bake_time_in_minutes, &update.bake_time_in_minutes);
    replace(&mut configuration.lifecycle_hooks, &update.lifecycle_hooks);
    replace(&mut configuration.linear_configuration, &update.linear_configuration);
    replace(&mut configuration.canary_configuration, &update.canary_configuration);
    replace(&mut configuration.early_success_criteria, &update.early_success_criteria);
}

fn replace<T: Clone>(setting: &mut Option<T>, update: &Option<T>) {
    if update.is_some() {
        setting.clone_from(update);
    }
}
