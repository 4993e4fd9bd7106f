//! The rules of load balancers that lead to a service, read as their own API's clients read them.

use std::collections::{BTreeMap, BTreeSet};

use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2::{
    DescribeListenersInput, DescribeListenersOutput, DescribeLoadBalancersInput, DescribeLoadBalancersOutput,
    DescribeRulesInput, DescribeRulesOutput, DescribeTargetGroupsInput, DescribeTargetGroupsOutput,
    DescribeTargetHealthInput, DescribeTargetHealthOutput,
};
use drydock_words::address::{Targets, leads_to, target_groups};
use prost::Message;

use super::PageContext;
use crate::limits::ROUTES_MAX;
use crate::screens::service::{Group, Route};

macro_rules! its_path {
    ($package:ident, $path:literal, $($operations:tt)*) => {
        /// What the paths of the operations begin with.
        const PATH: &str = $path;
    };
}
drydock_proto::elasticloadbalancingv2_operations! { its_path! }

/// An empty answer where what is named is gone.
fn read<A: Message + Default>(sight: &PageContext<'_>, operation: &str, request: &impl Message) -> A {
    let answer = sight.state.read(sight.scope, sight.now, &format!("{PATH}{operation}"), &request.encode_to_vec());
    answer.and_then(Result::ok).and_then(|answer| A::decode(answer.as_slice()).ok()).unwrap_or_default()
}

pub(super) fn routes(sight: &PageContext<'_>, service: &ecs::Service) -> Vec<Route> {
    let groups = target_groups(service);
    let owners = groups.iter().flat_map(|group| {
        let request = DescribeTargetGroupsInput { target_group_arns: vec![group.clone()], ..Default::default() };
        read::<DescribeTargetGroupsOutput>(sight, "DescribeTargetGroups", &request).target_groups
    });
    let owners: BTreeSet<String> = owners.flat_map(|group| group.load_balancer_arns).collect();
    if owners.is_empty() {
        return Vec::new();
    }
    let request = DescribeLoadBalancersInput { load_balancer_arns: owners.into_iter().collect(), ..Default::default() };
    let (mut known, mut routes) = (BTreeMap::new(), Vec::new());
    for balancer in read::<DescribeLoadBalancersOutput>(sight, "DescribeLoadBalancers", &request).load_balancers {
        let request =
            DescribeListenersInput { load_balancer_arn: balancer.load_balancer_arn.clone(), ..Default::default() };
        for listener in read::<DescribeListenersOutput>(sight, "DescribeListeners", &request).listeners {
            let request = DescribeRulesInput { listener_arn: listener.listener_arn.clone(), ..Default::default() };
            let rules = read::<DescribeRulesOutput>(sight, "DescribeRules", &request).rules;
            for rule in rules.into_iter().filter(|rule| groups.iter().any(|group| leads_to(rule, group))) {
                let forwards = rule.actions.iter().filter_map(|action| action.forward_config.as_ref());
                let groups = forwards.flat_map(|forward| &forward.target_groups).map(|one| Group {
                    arn: one.target_group_arn().to_owned(),
                    weight: one.weight().unsigned_abs().into(),
                    targets: known
                        .entry(one.target_group_arn().to_owned())
                        .or_insert_with_key(|arn| targets(sight, arn))
                        .clone(),
                });
                routes.push(Route {
                    balancer: balancer.clone(),
                    listener: listener.clone(),
                    groups: groups.collect(),
                    rule,
                });
            }
        }
    }
    routes.truncate(ROUTES_MAX);
    routes
}

fn targets(sight: &PageContext<'_>, group: &str) -> Targets {
    let request = DescribeTargetHealthInput { target_group_arn: Some(group.to_owned()), ..Default::default() };
    Targets::of(&read::<DescribeTargetHealthOutput>(sight, "DescribeTargetHealth", &request).target_health_descriptions)
}
