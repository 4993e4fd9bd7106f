//! The address of an example: a load balancer before its tasks, as one would make it by hand.

use std::time::{Duration, Instant};

use drydock_client::balancers;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_commands::service::open;
use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2::{
    CreateListenerInput, CreateLoadBalancerInput, CreateTargetGroupInput, DescribeTargetHealthInput,
    ModifyTargetGroupAttributesInput, ProtocolEnum, TargetGroupAttribute, TargetHealthStateEnum, TargetTypeEnum,
};

/// Port of the load balancer and of the containers.
const PORT: i32 = 80;
/// In place of five minutes: nobody of an example has long requests.
const DEREGISTRATION_DELAY: &str = "5";
/// Wait between two looks at its targets.
const POLL: Duration = Duration::from_millis(200);

/// Makes a load balancer that leads to the containers of this name; what is there stays. Gives what the service needs of it.
///
/// # Errors
/// Those of the calls.
pub(super) async fn prepare(
    context: &Context,
    name: &str,
    target_type: TargetTypeEnum,
) -> Result<ecs::LoadBalancer, Failure> {
    let request = CreateLoadBalancerInput {
        name: Some(name.to_owned()),
        subnets: ["subnet-1", "subnet-2", "subnet-3"].map(str::to_owned).into(),
        ..Default::default()
    };
    let made = context.client.ask(Kind::Idempotent, request).await?.load_balancers.into_iter().next();
    let balancer = made.unwrap_or_default();
    let request = CreateTargetGroupInput {
        name: Some(name.to_owned()),
        protocol: Some(ProtocolEnum::Http.into()),
        port: Some(PORT),
        target_type: Some(target_type.into()),
        vpc_id: balancer.vpc_id.clone(),
        ..Default::default()
    };
    let made = context.client.ask(Kind::Idempotent, request).await?.target_groups.into_iter().next();
    let target_group_arn = made.unwrap_or_default().target_group_arn;
    let delay = TargetGroupAttribute {
        key: Some("deregistration_delay.timeout_seconds".to_owned()),
        value: Some(DEREGISTRATION_DELAY.to_owned()),
    };
    let request =
        ModifyTargetGroupAttributesInput { target_group_arn: target_group_arn.clone(), attributes: vec![delay] };
    context.client.ask(Kind::Idempotent, request).await?;
    let request = CreateListenerInput {
        load_balancer_arn: balancer.load_balancer_arn,
        protocol: Some(ProtocolEnum::Http.into()),
        port: Some(PORT),
        default_actions: vec![balancers::forward(context, &[name.to_owned()]).await?],
        ..Default::default()
    };
    context.client.ask(Kind::Idempotent, request).await?;
    Ok(ecs::LoadBalancer {
        target_group_arn,
        container_name: Some(name.to_owned()),
        container_port: Some(PORT),
        ..Default::default()
    })
}

/// Where the service answers, once it does; `None` where it has no load balancer, or none of its tasks answers in time.
///
/// # Errors
/// Those of the calls.
pub(super) async fn answers(context: &Context, name: &str, until: Instant) -> Result<Option<String>, Failure> {
    let Ok(group) = balancers::target_group(context, name).await else { return Ok(None) };
    let _reminder = Reminder::start("a healthy target");
    loop {
        let request =
            DescribeTargetHealthInput { target_group_arn: group.target_group_arn.clone(), ..Default::default() };
        let found = context.client.ask(Kind::Read, request).await?.target_health_descriptions;
        let states = found.iter().filter_map(|one| one.target_health.as_ref());
        if states.into_iter().any(|health| health.state() == TargetHealthStateEnum::Healthy) {
            return open::address(context, name).await.map(Some);
        }
        if Instant::now() > until {
            return Ok(None);
        }
        tokio::time::sleep(POLL).await;
    }
}
