//! The requests that AWS may refuse. Neither a recording nor AWS's documentation has these rules, so they are hints.

use drydock_kit::{Advisory, AwsError, Query};
use drydock_model::arn::short_name;
use drydock_proto::ecs;
use drydock_state::query::Arns;
use serde::Deserialize as _;
use serde_json::Value;

use crate::balancers;
use crate::express::automation::check_target_value;
use crate::gateways::{self, associations, configuration};

pub(crate) const ALL: &[&Advisory] = &[&BALANCER_COUNT, &UNMATCHED_CONNECTOR, &SCALING_TARGET];

static BALANCER_COUNT: Advisory = Advisory {
    name: "ecs-gateway-balancer-count",
    operations: &["ecs:CreateGateway", "ecs:UpdateGateway"],
    resource_type: "AWS::ECS::Gateway",
    resource: |query, request| count_max(request).and(gateway_arn(query, request)),
    judge: |query, request| {
        let Some(count_max) = count_max(request) else { return Ok(()) };
        let gateway = gateway_arn(query, request).and_then(|arn| gateways::load(query.state, query.scope, &arn));
        let count = gateway.map_or(0, |gateway| balancers::of_pool(query.state, query.scope, &gateway.name).len());
        configuration::check_count(count_max, count)
    },
    stands: |query, arn| gateways::load(query.state, query.scope, arn).is_some(),
    ..Advisory::INFERRED
};

/// A service has a connector, but its cluster has no gateway that matches it.
pub static UNMATCHED_CONNECTOR: Advisory = Advisory {
    name: "ecs-gateway-unmatched-connector",
    operations: &["ecs:CreateService", "ecs:UpdateService"],
    resource_type: "AWS::ECS::Service",
    resource: |query, request| {
        request["gatewayConnectors"].get(0)?;
        let cluster = query.cluster(request["cluster"].as_str()).ok()?;
        let service = request["serviceName"].as_str().or(request["service"].as_str())?;
        Some(Arns::new(query.scope, &cluster.name).service(short_name(service)))
    },
    judge: check_connector,
    ..Advisory::INFERRED
};

static SCALING_TARGET: Advisory = Advisory {
    name: "ecs-express-scaling-target",
    operations: &["ecs:CreateExpressGatewayService", "ecs:UpdateExpressGatewayService"],
    resource_type: "AWS::ECS::ExpressGatewayService",
    resource: |_, request| {
        let service = request["serviceArn"].as_str().or(request["serviceName"].as_str());
        scaling_target(request).and(service).map(str::to_owned)
    },
    judge: |_, request| scaling_target(request).as_ref().map_or(Ok(()), check_target_value),
    ..Advisory::INFERRED
};

/// A request's target, if it has a value whose metric is known. An update without a metric keeps the service's metric.
fn scaling_target(request: &Value) -> Option<ecs::ExpressGatewayScalingTarget> {
    let target = ecs::ExpressGatewayScalingTarget::deserialize(&request["scalingTarget"]).ok()?;
    let has_metric = target.auto_scaling_metric.is_some() || request["serviceArn"].is_null();
    (has_metric && target.auto_scaling_target_value.is_some()).then_some(target)
}

fn count_max(request: &Value) -> Option<i32> {
    i32::try_from(request["configuration"]["hostSharedAlb"]["maxAlbCount"].as_i64()?).ok()
}

fn gateway_arn(query: &Query<'_>, request: &Value) -> Option<String> {
    let identifier = request["name"].as_str().or(request["gateway"].as_str())?;
    Some(gateways::gateway_arn(query.scope, short_name(identifier)))
}

fn check_connector(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    // The write itself refuses a connector that can't be read.
    let Ok(connector) = ecs::GatewayConnector::deserialize(&request["gatewayConnectors"][0]) else { return Ok(()) };
    let cluster = &query.cluster(request["cluster"].as_str())?.name;
    let pools = associations::pools(query.state, query.scope, cluster, &connector)?;
    if pools.is_empty() { Err(associations::no_match(cluster)) } else { Ok(()) }
}
