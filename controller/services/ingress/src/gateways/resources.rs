//! The reads of gateways' routes and load balancers.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::pages::{self, Token};
use drydock_kit::{AwsError, ExceptionName, Query, Scope, State};
use drydock_proto::ecs::{self, GatewayRouteStatus};
use drydock_proto::elasticloadbalancingv2::LoadBalancer;
use drydock_state::query::Arns;
use drydock_state::row::RevisionRow;

use super::{PAGE_MAX, admits, admits_resource, check_filter, find, gateway_arn};
use crate::documents::arn;
use crate::proto::state::{IngressRoute, ServiceIngress, SharedBalancer};
use crate::{balancers, check_enums, require, security_groups};

/// The default and the largest number of load balancers in a page.
const BALANCERS_PAGE_DEFAULT: i32 = 10;
const BALANCERS_PAGE_MAX: usize = 20;

fn route_arn(scope: &Scope, gateway: &str, id: &str) -> String {
    arn(scope, "ecs", &format!("gateway-route/{gateway}/{id}"))
}

/// A route is created and changed within its service's request, so only its deletion takes time.
fn status(state: &State, ingress: &ServiceIngress, route: &IngressRoute) -> GatewayRouteStatus {
    let is_used = ingress.target_revision(state).is_some_and(|revision| route.entry_in(revision).is_some());
    match (is_used, ingress.problem.is_empty()) {
        (true, _) => GatewayRouteStatus::Active,
        (false, true) => GatewayRouteStatus::DeleteInProgress,
        (false, false) => GatewayRouteStatus::DeleteFailed,
    }
}

pub(crate) fn list_gateway_routes(
    query: &Query<'_>,
    request: &ecs::ListGatewayRoutesRequest,
) -> Result<ecs::ListGatewayRoutesResponse, AwsError> {
    check_enums(request)?;
    check_filter("status", &request.status)?;
    let scope = query.scope;
    if !request.gateway().is_empty() {
        find(query.state, scope, request.gateway())?;
    }
    let mut summaries = Vec::new();
    for ingress in query.state.documents::<ServiceIngress>(scope, "").iter().filter(|ingress| ingress.express.is_none())
    {
        summaries.extend(ingress.routes.iter().map(|route| ecs::GatewayRouteSummary {
            gateway_route_arn: Some(route_arn(scope, &route.gateway, &route.id)),
            gateway_arn: Some(gateway_arn(scope, &route.gateway)),
            cluster_arn: Some(Arns::new(scope, &ingress.cluster).cluster()),
            service_arn: Some(ingress.service_arn(scope)),
            service_container_port_name: Some(route.port_name.clone()),
            status: Some(status(query.state, ingress, route).into()),
        }));
    }
    summaries.retain(|summary| {
        admits_resource(request.gateway(), summary.gateway_arn())
            && admits_resource(request.cluster(), summary.cluster_arn())
            && admits_resource(request.service(), summary.service_arn())
            && ["", summary.service_container_port_name()].contains(&request.service_container_port_name())
            && admits(&request.status, &i32::from(summary.status()))
    });
    let size = pages::size(request.max_results, PAGE_MAX)?;
    let key = |summary: &ecs::GatewayRouteSummary| summary.gateway_route_arn().to_owned();
    let (gateway_routes, next_token) =
        pages::page(summaries, Token::Sealed("gateway routes"), request.next_token.as_deref(), size, key)?;
    Ok(ecs::ListGatewayRoutesResponse { gateway_routes, next_token })
}

pub(crate) fn describe_gateway_route(
    query: &Query<'_>,
    request: &ecs::DescribeGatewayRouteRequest,
) -> Result<ecs::DescribeGatewayRouteResponse, AwsError> {
    let scope = query.scope;
    let wanted = request.gateway_route_arn();
    require(wanted.contains(":gateway-route/"), Aws, "gatewayRouteArn must be the ARN of a gateway route.")?;
    let missing = || {
        AwsError::new(
            Origin::missing(&wanted),
            ExceptionName::ResourceNotFound,
            format!("The gateway route {wanted:.400} does not exist."),
        )
    };
    let (_, id) = wanted.rsplit_once('/').ok_or_else(missing)?;
    let (_, ingress) = query.state.documents_by::<ServiceIngress>(scope, id).pop().ok_or_else(missing)?;
    let route = ingress
        .routes
        .iter()
        .find(|route| route_arn(scope, &route.gateway, &route.id) == wanted)
        .ok_or_else(missing)?;
    let resources = ecs::GatewayRouteAlbResources {
        acm_certificate_arn: Some(route.certificate_arn.clone()),
        load_balancer_arn: Some(route.balancer_arn.clone()),
        listener_arn: Some(route.listener_arn.clone()),
        listener_rule_arn: Some(route.rule_arn.clone()),
        test_listener_rule_arns: route.test_rule_arn.iter().cloned().collect(),
        load_balancer_security_groups: balancer_groups(query, route),
        service_security_group_arn: Some(security_groups::arn(scope, &ingress.security_group)),
    };
    let described = ecs::GatewayRoute {
        gateway_route_arn: Some(wanted.to_owned()),
        service_arn: Some(ingress.service_arn(scope)),
        service_container_port_name: Some(route.port_name.clone()),
        status: Some(status(query.state, &ingress, route).into()),
        service_url: Some(route.url(scope)),
        resources: Some(ecs::GatewayRouteResources { host_shared_alb: vec![resources] }),
    };
    Ok(ecs::DescribeGatewayRouteResponse { gateway_route: Some(described) })
}

/// The security groups of a route's load balancer, with the rules that the gateway has added to them.
fn balancer_groups(query: &Query<'_>, route: &IngressRoute) -> Vec<ecs::GatewayRouteLoadBalancerSecurityGroup> {
    let scope = query.scope;
    let Some(balancer) = query.state.document::<LoadBalancer>(scope, &route.balancer_arn) else { return Vec::new() };
    let shared = query.state.document::<SharedBalancer>(scope, &route.balancer_arn);
    let describe = |group: &String| {
        let rule_ids =
            shared.iter().filter(|shared| shared.security_group == *group).flat_map(|shared| &shared.client_rule_ids);
        ecs::GatewayRouteLoadBalancerSecurityGroup {
            arn: Some(security_groups::arn(scope, group)),
            rule_arns: rule_ids.map(|id| arn(scope, "ec2", &format!("security-group-rule/{id}"))).collect(),
        }
    };
    balancer.security_groups.iter().map(describe).collect()
}

pub(crate) fn describe_gateway_resources(
    query: &Query<'_>,
    request: &ecs::DescribeGatewayResourcesRequest,
) -> Result<ecs::DescribeGatewayResourcesResponse, AwsError> {
    let gateway = find(query.state, query.scope, request.gateway())?;
    let entries = balancers::of_pool(query.state, query.scope, &gateway.name).into_iter().map(|balancer| {
        ecs::ElbGatewayResources {
            gateway_route_arns: balancer.route_ids.iter().map(|id| route_arn(query.scope, &gateway.name, id)).collect(),
            load_balancer_arn: Some(balancer.arn),
            listener_arn: Some(balancer.listener_arn),
            security_group: Some(balancer.security_group),
        }
    });
    let size = pages::size(request.max_results.or(Some(BALANCERS_PAGE_DEFAULT)), BALANCERS_PAGE_MAX)?;
    let key = |entry: &ecs::ElbGatewayResources| entry.load_balancer_arn().to_owned();
    let (host_shared_alb, next_token) =
        pages::page(entries, Token::Sealed("gateway resources"), request.next_token.as_deref(), size, key)?;
    let resources = ecs::GatewayResources {
        gateway_arn: Some(gateway_arn(query.scope, &gateway.name)),
        resources: Some(ecs::GatewayInfrastructureResources { host_shared_alb }),
    };
    Ok(ecs::DescribeGatewayResourcesResponse { gateway_resources: Some(resources), next_token })
}

/// The `ecsManagedResources` of a revision with a connector.
pub(crate) fn of_revision(
    query: &Query<'_>,
    ingress: &ServiceIngress,
    revision: &RevisionRow,
) -> ecs::EcsManagedResources {
    let connection = |route: &IngressRoute| {
        let resources = ecs::GatewayConnectionAlbResources {
            acm_certificate_arn: Some(route.certificate_arn.clone()),
            load_balancer_arn: Some(route.balancer_arn.clone()),
            load_balancer_security_group_arns: balancer_groups(query, route)
                .into_iter()
                .filter_map(|group| group.arn)
                .collect(),
            listener_arn: Some(route.listener_arn.clone()),
            listener_rule_arn: Some(route.rule_arn.clone()),
            test_listener_rule_arn: route.test_rule_arn.clone(),
            target_group_arn: Some(route.target_group_arn.clone()),
            alternate_target_group_arn: Some(route.alternate_group_arn.clone()),
        };
        ecs::GatewayConnection {
            gateway_arn: Some(gateway_arn(query.scope, &route.gateway)),
            gateway_route_arn: Some(route_arn(query.scope, &route.gateway, &route.id)),
            port_name: revision.document.gateway_connectors.first().and_then(|connector| connector.port_name.clone()),
            service_url: Some(route.url(query.scope)),
            access_type: Some(route.access_type().into()),
            status: Some(status(query.state, ingress, route).into()),
            resources: Some(ecs::GatewayConnectionResources { host_shared_alb: vec![resources] }),
        }
    };
    let routes = ingress.routes.iter().filter(|route| route.entry_in(revision).is_some());
    ecs::EcsManagedResources { gateway_connections: routes.map(connection).collect(), ..Default::default() }
}
