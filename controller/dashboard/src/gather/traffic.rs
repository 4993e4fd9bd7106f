//! The rules of load balancers that lead to a service, read as their own API's clients read them.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::address::{Targets, leads_to};
use drydock_proto::elasticloadbalancingv2::{
    DescribeListenersInput, DescribeListenersOutput, DescribeLoadBalancersInput, DescribeLoadBalancersOutput,
    DescribeRulesInput, DescribeRulesOutput, DescribeTargetHealthInput, DescribeTargetHealthOutput, TargetGroup,
};
use drydock_state::row::ServiceRow;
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

/// The target groups that a service's tasks are in, or will be in after a deployment.
pub(super) fn groups_of(sight: &PageContext<'_>, service: &ServiceRow) -> Vec<TargetGroup> {
    let numbers = sight.state.task_sets(service.key).map(|set| set.revision).chain([service.target_revision]);
    let revisions = numbers.filter_map(|number| sight.state.revision(service.key.revision(number)));
    let arns = revisions.flat_map(|revision| &revision.document.load_balancers).flat_map(|one| {
        one.advanced_configuration.iter().map(|more| more.alternate_target_group_arn()).chain([one.target_group_arn()])
    });
    arns.collect::<BTreeSet<_>>().into_iter().filter_map(|arn| sight.state.document(sight.scope, arn)).collect()
}

/// The rules of load balancers, still without their targets. Each load balancer is read once.
#[derive(Default)]
pub(super) struct Rules(BTreeMap<String, Vec<Route>>);

impl Rules {
    /// The first rules that lead to a service.
    pub(super) fn of_service(&mut self, sight: &PageContext<'_>, service: &ServiceRow) -> Vec<Route> {
        let (groups, mut found) = (groups_of(sight, service), Vec::new());
        for arn in groups.iter().flat_map(|group| &group.load_balancer_arns).collect::<BTreeSet<_>>() {
            let all = self.0.entry(arn.clone()).or_insert_with(|| rules(sight, arn)).iter();
            let own = all.filter(|route| groups.iter().any(|group| leads_to(&route.rule, group.target_group_arn())));
            found.extend(own.take(ROUTES_MAX - found.len()).cloned());
        }
        found
    }
}

/// A route for each listener of a load balancer, still without a rule.
pub(super) fn listeners(sight: &PageContext<'_>, arn: &str) -> Vec<Route> {
    let request = DescribeLoadBalancersInput { load_balancer_arns: vec![arn.to_owned()], ..Default::default() };
    let mut balancers = read::<DescribeLoadBalancersOutput>(sight, "DescribeLoadBalancers", &request).load_balancers;
    let Some(balancer) = balancers.pop() else { return Vec::new() };
    let request = DescribeListenersInput { load_balancer_arn: Some(arn.to_owned()), ..Default::default() };
    let listeners = read::<DescribeListenersOutput>(sight, "DescribeListeners", &request).listeners;
    listeners.into_iter().map(|listener| Route { balancer: balancer.clone(), listener, ..Route::default() }).collect()
}

pub(super) fn rules(sight: &PageContext<'_>, arn: &str) -> Vec<Route> {
    let mut routes = Vec::new();
    for route in listeners(sight, arn) {
        let request = DescribeRulesInput { listener_arn: route.listener.listener_arn.clone(), ..Default::default() };
        let rules = read::<DescribeRulesOutput>(sight, "DescribeRules", &request).rules;
        routes.extend(rules.into_iter().map(|rule| Route { rule, ..route.clone() }));
    }
    routes
}

/// The first of the routes, with the health of their target groups.
pub(super) fn with_targets(sight: &PageContext<'_>, mut routes: Vec<Route>) -> Vec<Route> {
    let mut known = BTreeMap::new();
    routes.truncate(ROUTES_MAX);
    for route in &mut routes {
        let forwards = route.rule.actions.iter().filter_map(|action| action.forward_config.as_ref());
        route.groups.extend(forwards.flat_map(|forward| &forward.target_groups).map(|one| Group {
            arn: one.target_group_arn().to_owned(),
            weight: one.weight().unsigned_abs().into(),
            targets:
                known.entry(one.target_group_arn().to_owned()).or_insert_with_key(|arn| targets(sight, arn)).clone(),
        }));
    }
    routes
}

fn targets(sight: &PageContext<'_>, group: &str) -> Targets {
    let request = DescribeTargetHealthInput { target_group_arn: Some(group.to_owned()), ..Default::default() };
    Targets::of(&read::<DescribeTargetHealthOutput>(sight, "DescribeTargetHealth", &request).target_health_descriptions)
}
