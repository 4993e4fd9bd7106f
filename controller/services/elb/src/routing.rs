//! What leads to tasks from outside, as one table for the edges: load balancers with their listeners and rules, target groups with
//! their targets. Derived from the state, and said nowhere else. What edges say in return goes into the log by [`checked`].

use std::collections::BTreeSet;

use drydock_kit::{Document, Scope, State};
use drydock_proto::edge::{
    Certificate, Checked, CheckedTarget, Gateway, Listener, LoadBalancer, OnDemand, Table, TargetGroup,
};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_state::balancing::shares::rules_of;
use drydock_state::balancing::{arns, associations, gateways};
use drydock_state::command::{Call, Command};
use drydock_state::key::ScopeId;
use prost::Message as _;

use crate::authentication::authenticates;
use crate::functions::{function_of, is_for_function};
use crate::proto::state::{CertificateAuthority, CertificateRow, CookieKey, RegisteredTarget};
use crate::{
    CHECKED, attributes_of_listener, attributes_of_load_balancer, attributes_of_target_group, certificates_of,
    cookie_key, expressions, is_news, listeners_of, placed, targets_of,
};

/// The table by this version of the state, of all regions. Its number is left to whoever sends it. Certificates have their ARNs alone:
/// whoever keeps their keys adds these. A target that drains is there until somebody writes to its group again: for how long it may
/// still be used follows from `since` and the group's attribute `deregistration_delay.timeout_seconds`.
#[must_use]
pub fn table(state: &State) -> Table {
    let mut table = Table { cookie_key: cookie_key(state).unwrap_or_default(), ..Table::default() };
    for scope in state.scopes() {
        table.load_balancers.extend(state.documents(scope, "").into_iter().map(of_gateway));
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

/// What an edge that has the table of an earlier version needs, if anything. That is a change with the load balancers and target groups
/// that are affected, at their cost, or the whole table after a key or a certificate has changed.
#[must_use]
pub fn changes(earlier: &State, now: &State) -> Option<Table> {
    let Some(mut affected) = written(earlier, now) else { return Some(table(now)) };
    // Most changes of a task leave its targets as they are.
    let differs = |(scope, arn): &(ScopeId, String)| group_in(earlier, *scope, arn) != group_in(now, *scope, arn);
    affected.extend(with_changed_targets(earlier, now).into_iter().filter(differs));
    let mut change = Table { is_change: true, ..Table::default() };
    for (scope, arn) in affected {
        if let Some(found) = balancer_in(now, scope, &arn) {
            change.load_balancers.push(found);
        } else if let Some(found) = group_in(now, scope, &arn) {
            change.target_groups.push(found);
        } else if balancer_in(earlier, scope, &arn).is_some() || group_in(earlier, scope, &arn).is_some() {
            change.removed.push(arn);
        }
    }
    (change.load_balancers.len() + change.target_groups.len() + change.removed.len() > 0).then_some(change)
}

/// The load balancers and target groups whose documents have changed, by ARN. `None` stands for all.
fn written(earlier: &State, now: &State) -> Option<BTreeSet<(ScopeId, String)>> {
    let (old, new, mut found) = (earlier.all_documents(), now.all_documents(), BTreeSet::new());
    for key in new.changed_since(&old) {
        if [CookieKey::KIND, CertificateRow::KIND, CertificateAuthority::KIND].contains(&&*key.kind) {
            return None;
        }
        if *key.kind == *Gateway::KIND {
            found.insert((key.scope, key.name.to_string()));
        }
        if !key.kind.starts_with("elasticloadbalancing:") || *key.kind == *elb::TagDescription::KIND {
            continue;
        }
        // The name of each of these documents begins with an ARN.
        let arn = key.name.split(' ').next().unwrap_or_default();
        found.insert((
            key.scope,
            if arns::is_of(arn, "targetgroup") { arn.to_owned() } else { arns::load_balancer_of(arn) },
        ));
        if let Some(scope) = now.scope(key.scope).filter(|_| *key.kind == *elb::LoadBalancer::KIND) {
            if now.document::<elb::LoadBalancer>(scope, arn).is_none() {
                // The address of a deleted load balancer may be given to another one, so the groups that lead to it must lose it.
                let names = now
                    .names_of(scope, "", |row: &RegisteredTarget| row.target.iter().any(|target| target.id() == arn));
                found.extend(names.iter().filter_map(|name| Some((key.scope, name.split(' ').next()?.to_owned()))));
            }
            // A load balancer's zones decide which targets are in use.
            found.extend(associations::groups_of(now, scope, arn).into_iter().map(|group| (key.scope, group)));
        }
    }
    Some(found)
}

/// The target groups of the tasks that have changed, and those with registered instances if a machine has changed.
fn with_changed_targets(earlier: &State, now: &State) -> BTreeSet<(ScopeId, String)> {
    let tasks = now.changed_tasks(earlier).into_iter().flat_map(|key| [earlier.task(key), now.task(key)]).flatten();
    let mut found: BTreeSet<(ScopeId, String)> = tasks
        .flat_map(|task| task.targets.iter().map(|target| (task.definition.scope, target.group.to_string())))
        .collect();
    if now.changed_machines(earlier).next().is_some() {
        let is_instance =
            |row: &RegisteredTarget| row.target.as_ref().is_some_and(|target| target.id().starts_with("i-"));
        for (id, scope) in now.scopes().filter_map(|scope| Some((now.scope_id(scope)?, scope))) {
            let names = now.names_of(scope, "", is_instance);
            found.extend(names.iter().filter_map(|name| Some((id, name.split(' ').next()?.to_owned()))));
        }
    }
    found
}

fn balancer_in(state: &State, scope: ScopeId, arn: &str) -> Option<LoadBalancer> {
    let scope = state.scope(scope)?;
    let gateway = state.document(scope, arn).map(of_gateway);
    gateway.or_else(|| Some(load_balancer(state, scope, state.document(scope, arn)?)))
}

/// A gateway is a load balancer with one listener, so edges open its port like any other port.
fn of_gateway(gateway: Gateway) -> LoadBalancer {
    let routes = gateways::routes(&gateway);
    let idle_seconds = routes.map(|route| route.timeout_ms / 1_000).max().unwrap_or(0) + 30;
    let listener = Listener {
        listener: Some(elb::Listener {
            listener_arn: Some(gateway.arn.clone()),
            load_balancer_arn: Some(gateway.arn.clone()),
            port: gateway.port.try_into().ok(),
            protocol: Some(elb::ProtocolEnum::Http.into()),
            ..elb::Listener::default()
        }),
        ..Listener::default()
    };
    LoadBalancer {
        load_balancer: Some(elb::LoadBalancer {
            load_balancer_arn: Some(gateway.arn.clone()),
            dns_name: Some(gateway.address.clone()),
            ..elb::LoadBalancer::default()
        }),
        attributes: vec![elb::LoadBalancerAttribute {
            key: Some("idle_timeout.timeout_seconds".to_owned()),
            value: Some(idle_seconds.to_string()),
        }],
        listeners: vec![Listener { gateway: Some(gateway), ..listener }],
    }
}

/// The region of a gateway or a target group, if that resource leads to the function. Edges may invoke no other functions.
#[must_use]
pub fn scope_of_function(state: &State, source_arn: &str, function_arn: &str) -> Option<Scope> {
    let leads_there = |scope: &&std::sync::Arc<Scope>| {
        let mut gateways = state.keys_from::<Gateway>(scope, function_arn, "").take_while(|(rest, _)| rest.is_empty());
        gateways.any(|(_, arn)| arn == source_arn)
            || function_of(state, scope, source_arn).as_deref() == Some(function_arn)
    };
    state.scopes().find(leads_there).map(|scope| (**scope).clone())
}

fn group_in(state: &State, scope: ScopeId, arn: &str) -> Option<TargetGroup> {
    let scope = state.scope(scope)?;
    let found = state.document::<elb::TargetGroup>(scope, arn).filter(|group| !group.load_balancer_arns.is_empty())?;
    Some(target_group(state, scope, found))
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
    let mut rules = rules_of(state, scope, found.listener_arn());
    let mut extended_rules = Vec::new();
    let has_mutual_tls = found.mutual_authentication.as_ref().is_some_and(|setting| setting.mode() != "off");
    if has_mutual_tls || rules.iter().any(is_extended) {
        extended_rules = std::mem::replace(&mut rules, vec![rule_for_older_edges()]);
    }
    Listener {
        attributes: attributes_of_listener(state, scope, &found),
        rules,
        extended_rules,
        certificates: certificates_of(state, scope, &found).into_iter().map(named).collect(),
        listener: Some(found),
        ..Listener::default()
    }
}

fn is_extended(rule: &elb::Rule) -> bool {
    !rule.transforms.is_empty()
        || rule.actions.iter().any(authenticates)
        || rule.conditions.iter().any(|condition| !expressions::of_condition(condition).is_empty())
}

/// The only rule that an edge of an earlier release sees of a listener which it can't serve.
#[must_use]
pub fn rule_for_older_edges() -> elb::Rule {
    refusing_rule(503, "This edge is too old for the listener's settings. Upgrade Drydock on its machine.")
}

/// A default rule that answers with a status and a text.
#[must_use]
pub fn refusing_rule(status: u16, text: &str) -> elb::Rule {
    let response = elb::FixedResponseActionConfig {
        status_code: Some(status.to_string()),
        message_body: Some(format!("{text}\n")),
        content_type: None,
    };
    let action = elb::Action {
        r#type: Some(elb::ActionTypeEnum::FixedResponse.into()),
        fixed_response_config: Some(response),
        ..elb::Action::default()
    };
    elb::Rule { is_default: Some(true), actions: vec![action], ..elb::Rule::default() }
}

fn target_group(state: &State, scope: &Scope, found: elb::TargetGroup) -> TargetGroup {
    let mut targets = targets_of(state, scope, &found, state.now());
    targets.retain(|_| !is_for_function(&found));
    TargetGroup {
        function_arn: function_of(state, scope, found.target_group_arn()).unwrap_or_default(),
        attributes: attributes_of_target_group(state, scope, &found),
        targets: targets.into_iter().map(|one| placed(state, scope, one.target)).collect(),
        starts_on_demand: state.document::<OnDemand>(scope, found.target_group_arn()).is_some(),
        target_group: Some(found),
    }
}
