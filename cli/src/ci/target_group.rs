//! Each answer that is expected is the health check of a target group: the agents ask every task for it, also simulated ones, and a
//! deployment waits for it as it would behind a load balancer.

use drydock_client::balancers;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_proto::ecs::{LoadBalancer, RegisterTaskDefinitionRequest};
use drydock_proto::elasticloadbalancingv2::{
    CreateListenerInput, CreateLoadBalancerInput, CreateTargetGroupInput, DescribeTargetHealthInput, Matcher,
    ModifyTargetGroupAttributesInput, ProtocolEnum, TargetGroupAttribute, TargetHealthStateEnum, TargetTypeEnum,
};
use drydock_stand_ins::adapt::refresh_empty_lists;

use super::expected::Expected;

/// Port of the listener, which nobody asks: a group is checked only where something leads to it.
const LISTENER_PORT: i32 = 80;
/// Seconds between two checks of a task, the least that AWS has.
const INTERVAL_S: i32 = 5;
/// Seconds that an answer may take.
const TIMEOUT_S: i32 = 4;
/// Wrong answers in a row after which a task is unhealthy.
const FAILURES: i32 = 2;
/// Seconds that a task may serve on before it is stopped: nobody has requests under way.
const DEREGISTRATION_DELAY_S: &str = "0";
/// All that AWS says of a target whose connection is refused or broken.
const NO_ANSWER: &str = "Health checks failed";
/// The status with which a simulated container responds to requests, unless a label sets another.
const SIMULATED_STATUS: u16 = 200;

/// Without a label, a simulated container passes any health check. A `--get` must see the status that a request would get.
pub fn pin_simulated_status(definition: &mut RegisterTaskDefinitionRequest, container: &str, expected: &Expected) {
    if expected.status == SIMULATED_STATUS {
        return;
    }
    let mut containers = definition.container_definitions.iter_mut();
    if let Some(server) = containers.find(|server| server.name() == container) {
        let label = server.docker_labels.entry("drydock.sim/http-status".to_owned());
        label.or_insert_with(|| SIMULATED_STATUS.to_string());
        refresh_empty_lists(definition);
    }
}

/// Makes the group with what leads to it, under a name that nothing else has. Gives what the service needs of it.
///
/// # Errors
/// Those of the calls.
pub async fn make(
    context: &Context,
    name: &str,
    (expected, container): &(Expected, String),
    by_address: bool,
) -> Result<LoadBalancer, Failure> {
    let request = CreateLoadBalancerInput {
        name: Some(name.to_owned()),
        subnets: ["subnet-1", "subnet-2", "subnet-3"].map(str::to_owned).into(),
        ..Default::default()
    };
    let made = context.client.ask(Kind::Idempotent, request).await?.load_balancers.pop().unwrap_or_default();
    let kind = if by_address { TargetTypeEnum::Ip } else { TargetTypeEnum::Instance };
    let request = CreateTargetGroupInput {
        name: Some(name.to_owned()),
        protocol: Some(ProtocolEnum::Http.into()),
        port: Some(expected.port.into()),
        target_type: Some(kind.into()),
        vpc_id: made.vpc_id,
        health_check_path: Some(expected.path.clone()),
        matcher: Some(Matcher { http_code: Some(expected.status.to_string()), grpc_code: None }),
        health_check_interval_seconds: Some(INTERVAL_S),
        health_check_timeout_seconds: Some(TIMEOUT_S),
        unhealthy_threshold_count: Some(FAILURES),
        ..Default::default()
    };
    let group = context.client.ask(Kind::Idempotent, request).await?.target_groups.pop().unwrap_or_default();
    let delay = TargetGroupAttribute {
        key: Some("deregistration_delay.timeout_seconds".to_owned()),
        value: Some(DEREGISTRATION_DELAY_S.to_owned()),
    };
    let request =
        ModifyTargetGroupAttributesInput { target_group_arn: group.target_group_arn.clone(), attributes: vec![delay] };
    context.client.ask(Kind::Idempotent, request).await?;
    let request = CreateListenerInput {
        load_balancer_arn: made.load_balancer_arn,
        protocol: Some(ProtocolEnum::Http.into()),
        port: Some(LISTENER_PORT),
        default_actions: vec![balancers::forward(context, &[name.to_owned()]).await?],
        ..Default::default()
    };
    context.client.ask(Kind::Idempotent, request).await?;
    Ok(LoadBalancer {
        target_group_arn: group.target_group_arn,
        container_name: Some(container.clone()),
        container_port: Some(expected.port.into()),
        ..Default::default()
    })
}

/// What the first task says that doesn't answer as it should; `None` where all do, or none is left to ask.
///
/// # Errors
/// Those of the call.
pub async fn wrong_answer(context: &Context, group: &LoadBalancer) -> Result<Option<String>, Failure> {
    let request = DescribeTargetHealthInput { target_group_arn: group.target_group_arn.clone(), ..Default::default() };
    let found = context.client.ask(Kind::Read, request).await?.target_health_descriptions;
    let health = found.into_iter().filter_map(|one| one.target_health);
    let mut wrong = health.filter(|health| health.state() == TargetHealthStateEnum::Unhealthy);
    Ok(wrong.next().map(|health| health.description().to_owned()))
}

/// What a health check found, with what to look at where AWS's words don't tell.
#[must_use]
pub fn explained(description: String, group: &LoadBalancer) -> String {
    if description != NO_ANSWER {
        return description;
    }
    let (container, port) = (group.container_name(), group.container_port());
    format!("container {container} sent no HTTP response on port {port}: does it listen there in time, and on 0.0.0.0?")
}
