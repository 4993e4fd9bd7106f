//! What the operator sets up for the traffic, since the seventh edition of the nights: a load balancer with `jobs` behind it, and `shop`,
//! whose deployments take turns between two target groups.

use std::collections::BTreeMap;

use drydock_proto::{ecs, elasticloadbalancingv2 as elb};
use drydock_simulator::{Random, scope};
use drydock_state::command::Call;
use drydock_state::{Command, State};
use prost::Message;

use crate::faults::ZONES;
use crate::workload::subnet;

/// The port of containers that take requests.
pub(crate) const PORT: i32 = 80;
/// Requests for `shop` begin so; `jobs` gets all others.
pub(crate) const SHOP_PATH: &str = "/shop";

/// The service's rpcs.
const ELB: &str = "/drydock.elasticloadbalancingv2.v1.ElasticLoadBalancingV2/";
/// The load balancer's name.
const BALANCER: &str = "all";
/// The target group of `jobs`, and both of `shop`.
const GROUPS: [&str; 3] = ["jobs", "blue", "green"];
/// The services behind the load balancer.
const SERVICES: [&str; 2] = ["jobs", "shop"];

/// The next thing that is missing. `None`: all is there.
pub(crate) fn missing(state: &State) -> Option<Command> {
    let is_alone = |name: &&str| {
        let mut all = state.all_services();
        all.any(|row| *row.name == **name && row.document.load_balancers.is_empty())
    };
    let service = SERVICES.into_iter().find(is_alone)?;
    let known: elb::DescribeTargetGroupsOutput =
        ask(state, "DescribeTargetGroups", &elb::DescribeTargetGroupsInput::default());
    let group = |name: &str| {
        let found = known.target_groups.iter().find(|group| group.target_group_name() == name);
        found.map(|group| group.target_group_arn().to_owned())
    };
    if let Some(name) = GROUPS.into_iter().find(|name| group(name).is_none()) {
        return Some(call("CreateTargetGroup", &target_group(name)));
    }
    let [jobs, blue, green] = GROUPS.map(|name| group(name).unwrap_or_default());

    let known: elb::DescribeLoadBalancersOutput =
        ask(state, "DescribeLoadBalancers", &elb::DescribeLoadBalancersInput::default());
    let balancer = known.load_balancers.iter().find(|balancer| balancer.load_balancer_name() == BALANCER);
    let Some(owner) = balancer.and_then(|one| one.load_balancer_arn.clone()) else {
        let subnets = (0..ZONES).map(subnet).collect();
        let request = elb::CreateLoadBalancerInput { name: Some(BALANCER.to_owned()), subnets, ..Default::default() };
        return Some(call("CreateLoadBalancer", &request));
    };
    let request = elb::DescribeListenersInput { load_balancer_arn: Some(owner.clone()), ..Default::default() };
    let known: elb::DescribeListenersOutput = ask(state, "DescribeListeners", &request);
    let Some(listener) = known.listeners.first().and_then(|one| one.listener_arn.clone()) else {
        let request = elb::CreateListenerInput {
            load_balancer_arn: Some(owner),
            protocol: Some(elb::ProtocolEnum::Http.into()),
            port: Some(PORT),
            default_actions: vec![forward(&[(&jobs, 1)])],
            ..Default::default()
        };
        return Some(call("CreateListener", &request));
    };
    let request = elb::DescribeRulesInput { listener_arn: Some(listener.clone()), ..Default::default() };
    let known: elb::DescribeRulesOutput = ask(state, "DescribeRules", &request);
    let Some(rule) = known.rules.iter().find(|rule| !rule.is_default()).and_then(|rule| rule.rule_arn.clone()) else {
        let request = elb::CreateRuleInput {
            listener_arn: Some(listener),
            priority: Some(1),
            conditions: vec![elb::RuleCondition {
                field: Some("path-pattern".to_owned()),
                values: vec![format!("{SHOP_PATH}*")],
                ..Default::default()
            }],
            actions: vec![forward(&[(&blue, 100), (&green, 0)])],
            ..Default::default()
        };
        return Some(call("CreateRule", &request));
    };
    let turns = ecs::AdvancedConfiguration {
        alternate_target_group_arn: Some(green),
        production_listener_rule: Some(rule),
        ..Default::default()
    };
    Some(if service == "shop" { put_behind(service, blue, Some(turns)) } else { put_behind(service, jobs, None) })
}

/// How the next deployment of `shop` shifts its traffic, since the ninth edition: at once, in three steps, or a canary's first.
pub(crate) fn strategy(random: &mut Random) -> ecs::DeploymentConfiguration {
    let mut given = ecs::DeploymentConfiguration::default();
    match random.below(3) {
        0 => given.set_strategy(ecs::DeploymentStrategy::BlueGreen),
        1 => {
            given.set_strategy(ecs::DeploymentStrategy::Linear);
            let steps = ecs::LinearConfiguration { step_percent: Some(35.0), step_bake_time_in_minutes: Some(1) };
            given.linear_configuration = Some(steps);
        }
        _ => {
            given.set_strategy(ecs::DeploymentStrategy::Canary);
            let step = ecs::CanaryConfiguration { canary_percent: Some(12.5), canary_bake_time_in_minutes: Some(1) };
            given.canary_configuration = Some(step);
        }
    }
    given
}

/// The shares of the target groups that a rule leads to, by their ARNs.
pub(crate) fn weights(state: &State, rule: &str) -> BTreeMap<String, i32> {
    let request = elb::DescribeRulesInput { rule_arns: vec![rule.to_owned()], ..Default::default() };
    let found: elb::DescribeRulesOutput = ask(state, "DescribeRules", &request);
    let actions = found.rules.into_iter().flat_map(|rule| rule.actions);
    let groups = actions.filter_map(|action| action.forward_config).flat_map(|forward| forward.target_groups);
    groups.map(|group| (group.target_group_arn.unwrap_or_default(), group.weight.unwrap_or(1))).collect()
}

/// What a read finds; nothing where it is refused.
fn ask<A: Message + Default>(state: &State, operation: &str, request: &impl Message) -> A {
    let path = format!("{ELB}{operation}");
    let answer = state.read(&scope(), state.now(), &path, &request.encode_to_vec());
    answer.and_then(Result::ok).and_then(|answer| A::decode(answer.as_slice()).ok()).unwrap_or_default()
}

fn call(operation: &str, request: &impl Message) -> Command {
    Command::Call(Call { operation: format!("{ELB}{operation}"), request: request.encode_to_vec() })
}

fn target_group(name: &str) -> elb::CreateTargetGroupInput {
    elb::CreateTargetGroupInput {
        name: Some(name.to_owned()),
        protocol: Some(elb::ProtocolEnum::Http.into()),
        port: Some(PORT),
        vpc_id: Some("vpc-1".to_owned()),
        target_type: Some(elb::TargetTypeEnum::Ip.into()),
        ..Default::default()
    }
}

fn forward(groups: &[(&String, i32)]) -> elb::Action {
    let tuple = |(group, weight): &(&String, i32)| elb::TargetGroupTuple {
        target_group_arn: Some((*group).clone()),
        weight: Some(*weight),
    };
    let target_groups = groups.iter().map(tuple).collect();
    elb::Action {
        r#type: Some(elb::ActionTypeEnum::Forward.into()),
        forward_config: Some(elb::ForwardActionConfig { target_groups, ..Default::default() }),
        ..Default::default()
    }
}

fn put_behind(service: &str, group: String, turns: Option<ecs::AdvancedConfiguration>) -> Command {
    let balancer = ecs::LoadBalancer {
        target_group_arn: Some(group),
        container_name: Some("app".to_owned()),
        container_port: Some(PORT),
        advanced_configuration: turns,
        ..Default::default()
    };
    Command::UpdateService(Box::new(ecs::UpdateServiceRequest {
        service: Some(service.to_owned()),
        load_balancers: Some(ecs::LoadBalancerList { items: vec![balancer] }),
        ..Default::default()
    }))
}
