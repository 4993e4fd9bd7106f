//! What leads to tasks from outside, as one table for the edges: load balancers with their listeners and rules, target groups with
//! their targets. Derived from the state, and said nowhere else. What edges say in return goes into the log by [`checked`].

use drydock_kit::{Scope, State};
use drydock_proto::edge::{Certificate, Checked, CheckedTarget, Listener, LoadBalancer, Table, TargetGroup};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_state::balancing::shares::rules_of;
use drydock_state::command::{Call, Command};
use prost::Message as _;

use crate::{
    CHECKED, attributes_of_listener, attributes_of_load_balancer, attributes_of_target_group, certificates_of,
    cookie_key, is_news, listeners_of, placed, targets_of,
};

/// The table by this version of the state, of all regions. Its number is left to whoever sends it. Certificates have their ARNs alone:
/// whoever keeps their keys adds these. A target that drains is there until somebody writes to its group again: for how long it may
/// still be used follows from `since` and the group's attribute `deregistration_delay.timeout_seconds`.
#[must_use]
pub fn table(state: &State) -> Table {
    let mut table = Table { cookie_key: cookie_key(state).unwrap_or_default(), ..Table::default() };
    for scope in state.scopes() {
        let all: Vec<elb::LoadBalancer> = state.documents(scope, "");
        if all.is_empty() {
            continue;
        }
        table.load_balancers.extend(all.into_iter().map(|one| load_balancer(state, scope, one)));
        // Nothing leads to the others.
        let groups: Vec<elb::TargetGroup> = state.documents(scope, "");
        let in_use = groups.into_iter().filter(|group| !group.load_balancer_arns.is_empty());
        table.target_groups.extend(in_use.map(|group| target_group(state, scope, group)));
    }
    table
}

/// The command that notes what an edge says of targets that are no tasks.
#[must_use]
pub fn checked(report: &Checked) -> Command {
    Command::Call(Call { operation: CHECKED.to_owned(), request: report.encode_to_vec() })
}

/// What of a report isn't known yet: edges say all that they know each time.
#[must_use]
pub fn news(state: &State, report: Checked) -> Vec<CheckedTarget> {
    report.targets.into_iter().filter(|found| is_news(state, found)).collect()
}

fn load_balancer(state: &State, scope: &Scope, found: elb::LoadBalancer) -> LoadBalancer {
    let listeners = listeners_of(state, scope, found.load_balancer_arn());
    LoadBalancer {
        attributes: attributes_of_load_balancer(state, scope, &found),
        listeners: listeners.into_iter().map(|one| listener(state, scope, one)).collect(),
        load_balancer: Some(found),
    }
}

fn listener(state: &State, scope: &Scope, found: elb::Listener) -> Listener {
    let named = |one: elb::Certificate| Certificate { arn: one.certificate_arn().to_owned(), ..Certificate::default() };
    Listener {
        attributes: attributes_of_listener(state, scope, &found),
        rules: rules_of(state, scope, found.listener_arn()),
        certificates: certificates_of(state, scope, &found).into_iter().map(named).collect(),
        listener: Some(found),
    }
}

fn target_group(state: &State, scope: &Scope, found: elb::TargetGroup) -> TargetGroup {
    let targets = targets_of(state, scope, &found, state.now());
    TargetGroup {
        attributes: attributes_of_target_group(state, scope, &found),
        targets: targets.into_iter().map(|one| placed(state, scope, one.target)).collect(),
        target_group: Some(found),
    }
}
