//! A rehearsal has no gateways. Each gateway connector of a scenario's service becomes a target group with the connector's health check
//! and deregistration delay, because only these affect a deployment. Pure.

use drydock_proto::ecs::{GatewayConnector, LoadBalancer, RegisterTaskDefinitionRequest};
use drydock_rehearsal::scenario::{Scenario, TargetGroup};
use drydock_rehearsal::{Materials, scope};

pub(super) fn replace(scenario: &mut Scenario, materials: &mut Materials) {
    let scope = scope();
    for (place, service) in scenario.services.iter_mut().enumerate() {
        let of_file = service.file.as_ref().and_then(|file| materials.services.get_mut(file));
        let Some(request) = service.request.as_mut().or(of_file) else { continue };
        let Some(definition) = materials.definitions.get(&service.task_definition) else { continue };
        let name = service.name.as_deref().unwrap_or(request.service_name()).to_owned();
        for (number, connector) in std::mem::take(&mut request.gateway_connectors).iter().enumerate() {
            let port = connector.port_name();
            let Some(mut balancer) = balancer_for(definition, port) else {
                materials
                    .notes
                    .push(format!("service {name}: left out a gateway connector, because no port is called {port}"));
                continue;
            };
            let arn = format!(
                "arn:aws:elasticloadbalancing:{}:{}:targetgroup/connector-{place}/{number:016x}",
                scope.region, scope.account
            );
            scenario.target_groups.insert(arn.clone(), target_group(connector));
            balancer.target_group_arn = Some(arn);
            request.load_balancers.push(balancer);
            materials
                .notes
                .push(format!("service {name}: a target group takes the place of the gateway connector for {port}"));
        }
    }
}

/// Whether a target group is one that [`replace`] has made up.
pub(super) fn is_substitute(arn: &str) -> bool {
    arn.contains(":targetgroup/connector-") && arn.contains("/000000000000")
}

fn balancer_for(definition: &RegisterTaskDefinitionRequest, port: &str) -> Option<LoadBalancer> {
    definition.container_definitions.iter().find_map(|container| {
        let mapping = container.port_mappings.iter().find(|mapping| mapping.name() == port)?;
        Some(LoadBalancer {
            container_name: container.name.clone(),
            container_port: mapping.container_port,
            ..Default::default()
        })
    })
}

fn target_group(connector: &GatewayConnector) -> TargetGroup {
    let check = connector.health_check.as_ref();
    TargetGroup {
        deregistration_delay_seconds: connector.deregistration_delay.as_ref().and_then(|delay| delay.timeout_seconds),
        interval_seconds: check.and_then(|check| check.health_check_interval_seconds),
        timeout_seconds: check.and_then(|check| check.health_check_timeout_seconds),
        healthy_threshold: check.and_then(|check| check.healthy_threshold_count),
        unhealthy_threshold: check.and_then(|check| check.unhealthy_threshold_count),
        network: false,
    }
}
