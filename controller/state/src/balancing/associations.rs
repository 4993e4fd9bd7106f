//! Which load balancer leads to a target group: at most one does, by a rule of one of its listeners. It stands in the target group, where
//! AWS's answers have it, and is derived anew with each write that changes rules.

use std::collections::BTreeSet;

use drydock_model::arn::Scope;
use drydock_proto::elasticloadbalancingv2::{Action, Rule, TargetGroup};

use super::arns::rules_in;
use super::groups::group_changed;
use crate::apply::Apply;
use crate::tables::State;

/// The target groups that actions lead to.
pub fn groups_in(actions: &[Action]) -> impl Iterator<Item = &str> {
    let forwards = actions.iter().filter_map(|action| action.forward_config.as_ref());
    forwards.flat_map(|forward| &forward.target_groups).map(|group| group.target_group_arn())
}

/// The target groups that a load balancer's rules lead to, by ARN.
pub fn groups_of(state: &State, scope: &Scope, load_balancer: &str) -> BTreeSet<String> {
    let rules: Vec<Rule> = state.documents(scope, &rules_in(load_balancer));
    rules.iter().flat_map(|rule| groups_in(&rule.actions)).map(str::to_owned).collect()
}

/// Notes what has changed since the load balancer led to `before`.
pub fn settle(apply: &mut Apply<'_>, load_balancer: &str, before: &BTreeSet<String>) {
    settle_in(apply, apply.scope, load_balancer, before);
}

/// The same in any region: a plan is of none.
pub fn settle_in(apply: &mut Apply<'_>, scope: &Scope, load_balancer: &str, before: &BTreeSet<String>) {
    let now = groups_of(apply.state, scope, load_balancer);
    for arn in before.symmetric_difference(&now) {
        let Some(group) = apply.state.document::<TargetGroup>(scope, arn) else { continue };
        let load_balancer_arns = now.contains(arn).then(|| load_balancer.to_owned()).into_iter().collect();
        apply.put_document(scope, arn, &TargetGroup { load_balancer_arns, ..group });
        group_changed(apply);
    }
}
