//! Replaces the features of services on AWS that a simulated cluster lacks. Each replacement that can change a verdict is reported as not
//! checked. Makes no calls.

use std::collections::BTreeMap;

use drydock_model::deployment::strategy;
use drydock_proto::ecs::{
    CreateServiceRequest, DeploymentControllerType, DeploymentStrategy, LaunchType, RegisterTaskDefinitionRequest,
    Service,
};
use drydock_rehearsal::scenario::Scenario;
use drydock_rehearsal::{ARCHITECTURE, Materials};
use drydock_stand_ins::adapt::is_on_fargate;

use super::Live;
use crate::aws::{Aws, region_of};

/// A cluster with more services is copied without those that can't affect the rehearsal, because each takes two runs of the CLI.
const WHOLE_CLUSTER_SERVICES_MAX: usize = 20;
/// The built-in attributes that simulated instances take over.
const COPIED_ATTRIBUTES: [&str; 3] = ["ecs.availability-zone", "ecs.instance-type", ARCHITECTURE];
/// The other subjects of the cluster query language that simulated instances don't take over.
const UNCOPIED_SUBJECTS: [&str; 3] = ["ec2InstanceId", "agentVersion", "registeredAt"];

/// With CodeDeploy or an external controller, the task sets say what a service runs.
pub(super) fn take_task_set(service: &mut Service) {
    let primary = service.task_sets.iter().find(|set| set.status() == "PRIMARY");
    let Some(set) = primary.or(service.task_sets.first()).cloned() else { return };
    service.task_definition = set.task_definition.or(service.task_definition.take());
    service.network_configuration = set.network_configuration.or(service.network_configuration.take());
    if set.launch_type.is_some() || !set.capacity_provider_strategy.is_empty() {
        service.launch_type = set.launch_type;
        service.capacity_provider_strategy = set.capacity_provider_strategy;
    }
    if !set.load_balancers.is_empty() {
        service.load_balancers = set.load_balancers;
    }
}

impl Live {
    /// Fargate tasks don't compete for room, so they neither affect other services nor depend on them.
    pub(super) fn drop_unrelated_services(&mut self) {
        let count = self.services.len();
        let is_subject =
            |request: &CreateServiceRequest| self.subjects.services.iter().any(|name| name == request.service_name());
        if self.subjects.whole_cluster || count <= WHOLE_CLUSTER_SERVICES_MAX || !self.services.iter().any(is_subject) {
            return;
        }
        let shares_instances = self.services.iter().any(|request| is_subject(request) && !is_on_fargate(request));
        self.services.retain(|request| is_subject(request) || shares_instances && !is_on_fargate(request));
        if self.services.len() < count {
            self.notes.push(format!(
                "{} of {count} services are copied: the others can't affect this rehearsal",
                self.services.len()
            ));
        }
    }

    pub(super) fn replace_aws_features(&mut self, aws: &Aws) {
        let described: BTreeMap<_, _> =
            self.described.iter().map(|service| (service.service_name(), service)).collect();
        for request in &mut self.services {
            let name = request.service_name().to_owned();
            let skip = |part: &str, reason: &str| {
                if self.subjects.whole_cluster || self.subjects.services.contains(&name) {
                    aws.skip(&format!("{part} of {name}"), reason);
                }
            };
            let controller = request.deployment_controller.take().map(|controller| controller.r#type());
            if matches!(controller, Some(DeploymentControllerType::CodeDeploy | DeploymentControllerType::External)) {
                // ECS's defaults also start all new tasks before they stop an old task.
                request.deployment_configuration = None;
                skip("the CODE_DEPLOY or EXTERNAL controller", "a rolling deployment takes its place");
            }
            if request.load_balancers.extract_if(.., |balancer| balancer.target_group_arn().is_empty()).count() > 0 {
                skip("the Classic Load Balancer", "only target groups are simulated");
            }
            if let Some(deployment) = described.get(name.as_str()).and_then(|service| service.deployments.first()) {
                if deployment.service_connect_configuration.as_ref().is_some_and(|connect| connect.enabled()) {
                    skip("the Service Connect traffic", "its proxy isn't simulated");
                }
                if !deployment.vpc_lattice_configurations.is_empty() {
                    skip("the VPC Lattice targets", "they aren't simulated");
                }
            }
            if request.placement_constraints.extract_if(.., |constraint| !can_evaluate(constraint.expression())).count()
                > 0
            {
                skip("a placement constraint", "simulated instances lack its attribute");
            }
            // On AWS, Service Connect can shift the traffic instead of a load balancer.
            if let Some(configuration) = &mut request.deployment_configuration
                && request.load_balancers.is_empty()
                && matches!(strategy(configuration), DeploymentStrategy::Linear | DeploymentStrategy::Canary)
            {
                configuration.set_strategy(DeploymentStrategy::BlueGreen);
                skip("the gradual traffic shift", "without a target group, a blue/green deployment takes its place");
            }
            drop_leftovers(request);
        }
    }

    /// Spreads the subnets that couldn't be described over the zones, so that no service's subnets end up in one zone.
    pub(super) fn assume_zones(&mut self, aws: &Aws) {
        let mut zones: Vec<String> = self.instances.iter().map(|group| group.zone.clone()).collect();
        zones.sort();
        zones.dedup();
        if let Some(region) = region_of(aws.cluster().cluster_arn()).filter(|_| zones.is_empty()) {
            zones.extend(['a', 'b', 'c'].map(|letter| format!("{region}{letter}")));
        }
        let networks = self.services.iter().filter_map(|service| service.network_configuration.as_ref());
        for network in networks.filter_map(|network| network.awsvpc_configuration.as_ref()) {
            for (subnet, zone) in network.subnets.iter().zip(zones.iter().cycle()) {
                self.subnets.entry(subnet.clone()).or_insert_with(|| {
                    aws.skip("the zones of subnets", &format!("EC2 doesn't list {subnet}"));
                    zone.clone()
                });
            }
        }
    }
}

/// Removes what an existing service may have, although CreateService refuses it.
fn drop_leftovers(request: &mut CreateServiceRequest) {
    let launch_type = if is_on_fargate(request) { LaunchType::Fargate } else { LaunchType::Ec2 };
    request.launch_type = request.capacity_provider_strategy.is_empty().then_some(launch_type.into());
    request.platform_version = None;
    request.tags.clear();
    for balancer in &mut request.load_balancers {
        balancer.load_balancer_name = None;
    }
    let Some(configuration) = &mut request.deployment_configuration else { return };
    let strategy = strategy(configuration);
    configuration.linear_configuration.take_if(|_| strategy != DeploymentStrategy::Linear);
    configuration.canary_configuration.take_if(|_| strategy != DeploymentStrategy::Canary);
    configuration.lifecycle_hooks.take_if(|_| strategy == DeploymentStrategy::Rolling);
}

fn can_evaluate(expression: &str) -> bool {
    let is_copied =
        |text: &str| !text.starts_with("ecs.") || COPIED_ATTRIBUTES.iter().any(|name| text.starts_with(name));
    expression.split("attribute:").skip(1).all(is_copied)
        && !UNCOPIED_SUBJECTS.iter().any(|subject| expression.contains(subject))
}

/// Removes the requirements that no simulated instance meets, also from the task definitions that are deployed. Their tasks would
/// otherwise never be placed.
pub(crate) fn drop_hardware_needs(scenario: &mut Scenario, materials: &mut Materials) {
    for definition in materials.definitions.values_mut() {
        for need in drop_needs_of(definition) {
            let clause =
                format!("{need} of the task definition {}: simulated instances lack this feature", definition.family());
            if !scenario.unchecked.contains(&clause) {
                scenario.unchecked.push(clause);
            }
        }
    }
}

fn drop_needs_of(definition: &mut RegisterTaskDefinitionRequest) -> Vec<&'static str> {
    let mut dropped = Vec::new();
    definition.inference_accelerators.clear();
    for container in &mut definition.container_definitions {
        if !std::mem::take(&mut container.resource_requirements).is_empty() {
            dropped.push("the GPUs or accelerators");
        }
    }
    if definition.placement_constraints.extract_if(.., |constraint| !can_evaluate(constraint.expression())).count() > 0
    {
        dropped.push("a placement constraint");
    }
    if let Some(platform) = &mut definition.runtime_platform
        && drydock_model::fargate::is_windows(platform.operating_system_family())
    {
        platform.operating_system_family = None;
        dropped.push("the Windows platform");
    }
    dropped
}
