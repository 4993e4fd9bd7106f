//! Turns a service's connector into routes before a revision is made. The revision names them as ordinary load balancers, so placement,
//! health checks, traffic shifts and rollbacks need to know nothing about gateways.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{Apply, AwsError, SCHEMA_FAIR_STORES, State};
use drydock_proto::ecs::{self, ApplicationProtocol, ResourceManagementType, TransportProtocol};
use drydock_state::Fail;
use drydock_state::services::ServiceDraft;

use crate::balancers::Pool;
use crate::proto::state::{IngressRoute, ServiceIngress};
use crate::routes::{self, Backend};
use crate::{express, gateways, network, require, security_groups};

/// Routes of a service, including those that wait for the end of a deployment. A deployment that needs more is refused.
const ROUTES_MAX: usize = 20;

pub(crate) fn connect(apply: &mut Apply<'_>, draft: &mut ServiceDraft) -> Result<(), Fail> {
    let known = ServiceIngress::load(apply.state, apply.scope, draft.key);
    if let Some(ingress) = &known {
        disconnect(draft, ingress);
    }
    let Some(connector) = draft.connector.clone() else { return Ok(()) };
    let subnets = network_of(draft)?.subnets.clone();
    let backend = backend(draft, &connector)?;
    let pools = if is_express(draft) {
        require(
            draft.service.load_balancers.is_empty(),
            Aws,
            "The load balancers of an Express service cannot be changed.",
        )?;
        vec![express::pool(apply.state, apply.scope, &subnets, &draft.service.tags)?]
    } else {
        gateways::associations::pools(apply.state, apply.scope, &draft.cluster, &connector)?
    };
    let Some(first_pool) = pools.first() else {
        // The service gets no route. Earlier entries allowed this only for a connector that the service already had.
        let is_refused = draft.has_new_connector && apply.schema < SCHEMA_FAIR_STORES;
        return if is_refused { Err(gateways::associations::no_match(&draft.cluster).into()) } else { Ok(()) };
    };

    let vpc = network::vpc_of(apply.state, &subnets)?;
    let mut ingress = match known {
        Some(ingress) => ingress,
        None => new_ingress(apply, draft, &vpc, first_pool)?,
    };
    require(
        ingress.vpc_id == vpc,
        Gap,
        format!("The service's subnets must stay in {}, the VPC of its load balancer.", ingress.vpc_id),
    )?;
    for pool in &pools {
        let mut route = take_route(apply, &mut ingress, pool, &backend)?;
        routes::add_test_rule(apply, pool, &mut route)?;
        draft.service.load_balancers.push(entry(&route, &backend));
        ingress.routes.push(route);
    }
    add_security_group(apply.state, draft, &ingress)?;
    ingress.save(apply);
    Ok(())
}

fn is_express(draft: &ServiceDraft) -> bool {
    draft.service.resource_management_type() == ResourceManagementType::Ecs
}

fn network_of(draft: &mut ServiceDraft) -> Result<&mut ecs::AwsVpcConfiguration, AwsError> {
    let network =
        draft.service.network_configuration.as_mut().and_then(|network| network.awsvpc_configuration.as_mut());
    network.ok_or_else(|| {
        AwsError::invalid_parameter(Gap, "A service with a gateway connector must use the awsvpc network mode.")
    })
}

/// Takes out what an earlier revision was given. Clients may have sent it back or left it out.
fn disconnect(draft: &mut ServiceDraft, ingress: &ServiceIngress) {
    draft.service.load_balancers.retain(|entry| !ingress.routes.iter().any(|route| route.is_named_by(entry)));
    if let Ok(network) = network_of(draft) {
        network.security_groups.retain(|group| *group != ingress.security_group);
    }
}

fn backend(draft: &ServiceDraft, connector: &ecs::GatewayConnector) -> Result<Backend, AwsError> {
    if is_express(draft) {
        let (container, port) = express::definition::main_container(&draft.definition)?;
        return Ok(Backend { container: container.name().to_owned(), port, protocol_version: "HTTP1" });
    }
    let name = connector.port_name();
    require(!name.is_empty(), Aws, "A gateway connector must have a portName.")?;
    for container in &draft.definition.container_definitions {
        let mut mappings =
            container.port_mappings.iter().filter(|mapping| mapping.protocol() != TransportProtocol::Udp);
        if let Some(mapping) = mappings.find(|mapping| mapping.name() == name)
            && let Some(port) = mapping.container_port
        {
            let protocol_version = match mapping.app_protocol() {
                ApplicationProtocol::Grpc => routes::GRPC,
                ApplicationProtocol::Http2 => "HTTP2",
                _ => "HTTP1",
            };
            return Ok(Backend { container: container.name().to_owned(), port, protocol_version });
        }
    }
    Err(AwsError::invalid_parameter(Aws, format!("The task definition has no TCP port mapping named {name:.255}.")))
}

fn new_ingress(apply: &mut Apply<'_>, draft: &ServiceDraft, vpc: &str, pool: &Pool) -> Result<ServiceIngress, Fail> {
    let name = format!("ecs-{:.100}-{:.100}-{:.8}", draft.cluster, draft.name, apply.ids.hex32());
    let security_group = security_groups::create(apply, &name, vpc, &pool.tags)?;
    if !is_express(draft) {
        // A gateway must not widen what the service's own groups let its tasks reach.
        security_groups::revoke_egress(apply, &security_group)?;
    }
    Ok(ServiceIngress {
        cluster_id: draft.key.cluster.0,
        service_number: draft.key.number,
        cluster: draft.cluster.to_string(),
        service: draft.name.clone(),
        vpc_id: vpc.to_owned(),
        security_group,
        ..Default::default()
    })
}

/// Takes the service's route in a pool out of its list, or creates it. A target group can't change its protocol version.
fn take_route(
    apply: &mut Apply<'_>,
    ingress: &mut ServiceIngress,
    pool: &Pool,
    backend: &Backend,
) -> Result<IngressRoute, Fail> {
    let fits =
        |route: &IngressRoute| route.gateway == pool.gateway && route.protocol_version == backend.protocol_version;
    if let Some(position) = ingress.routes.iter().position(fits) {
        return Ok(ingress.routes.remove(position));
    }
    require(
        ingress.routes.len() < ROUTES_MAX,
        Gap,
        "The service has too many gateway routes. Let a deployment complete first.",
    )?;
    let vpc = network::vpc_of(apply.state, &pool.subnets)?;
    require(
        vpc == ingress.vpc_id,
        Aws,
        format!("The service's subnets must be in {vpc}, the VPC of the gateway {}.", pool.gateway),
    )?;
    let route = routes::create(apply, pool, ingress, backend)?;
    if pool.gateway.is_empty() {
        // The alarm needs the target groups, and the first deployment needs the alarm.
        express::automation::create_alarm(apply, ingress, &route, &pool.tags)?;
    }
    Ok(route)
}

fn entry(route: &IngressRoute, backend: &Backend) -> ecs::LoadBalancer {
    let advanced = ecs::AdvancedConfiguration {
        alternate_target_group_arn: Some(route.alternate_group_arn.clone()),
        production_listener_rule: Some(route.rule_arn.clone()),
        test_listener_rule: route.test_rule_arn.clone(),
        role_arn: None,
    };
    ecs::LoadBalancer {
        target_group_arn: Some(route.target_group_arn.clone()),
        load_balancer_name: None,
        container_name: Some(backend.container.clone()),
        container_port: Some(backend.port),
        advanced_configuration: Some(advanced),
    }
}

fn add_security_group(state: &State, draft: &mut ServiceDraft, ingress: &ServiceIngress) -> Result<(), AwsError> {
    let keeps_default = !is_express(draft);
    let groups = &mut network_of(draft)?.security_groups;
    if groups.is_empty() && keeps_default {
        // Tasks that name no group are in their VPC's default group, and would leave it now.
        groups.push(state.default_group_of(&ingress.vpc_id));
        let is_known = network::check_names(state, Vec::new(), groups.clone()).is_ok();
        require(is_known, Gap, "With strict names, a service with a gateway connector must name a security group.")?;
    }
    groups.push(ingress.security_group.clone());
    Ok(())
}
