//! The missing ingress rules of `awsvpc` services, in the form that the fields of earlier releases have.

use std::collections::BTreeMap;

use drydock_proto::control::{MissingRule, NamedGroup};
use drydock_state::row::{ServiceRow, TaskRow};

use super::cached;
use super::callees::Callees;
use super::model::Model;
use super::packets::Traffic;
use super::party::Party;
use super::placement::Placement;
use super::required::{balancers, calls};
use super::rules::MISSING_INGRESS;
use crate::{Account, Unreadable, Workload};

/// Rules of one service. The others are left out.
const RULES_MAX: usize = 50;

/// The rules that are missing for traffic to a service, and for the calls that its variables suggest.
#[must_use]
pub fn missing_rules(account: &Account<'_>, service: &ServiceRow) -> Vec<MissingRule> {
    let by_service = cached(&account.network.missing_rules, || of_region(Model::of(account)?));
    let arn = account
        .query
        .state
        .cluster(service.key.cluster)
        .map(|cluster| account.query.arns(cluster).service(&service.name));
    // The findings say so if the network can't be read.
    by_service.ok().zip(arn).and_then(|(by_service, arn)| by_service.get(&arn).cloned()).unwrap_or_default()
}

/// The rules that are missing for load balancers to reach a task, even one of a revision that was rolled back.
#[must_use]
pub fn missing_rules_of_task(account: &Account<'_>, task: &TaskRow) -> Vec<MissingRule> {
    let find = || {
        let state = account.query.state;
        let revision = state.revision(task.revision_key()?)?;
        let workload = Workload::of_revision(account, state.service(revision.key.service)?, revision)?;
        let model = Model::of(account).ok()?;
        of_balancers(model, &Placement::of(model, &workload).ok()?).ok()
    };
    find().unwrap_or_default()
}

/// Whether the tasks' security groups are certain to drop a load balancer's packets on Drydock.
pub(crate) fn drops_balancer_traffic(account: &Account<'_>, workload: &Workload<'_>) -> bool {
    let rules = Model::of(account).and_then(|model| of_balancers(model, &Placement::of(model, workload)?));
    rules.is_ok_and(|rules| !rules.is_empty())
}

fn rule(model: Model<'_, '_>, sender: Option<&Party>, receiver: &Party, traffic: Traffic) -> MissingRule {
    let named = |id: &String| NamedGroup {
        id: id.clone(),
        name: model.layout.groups.get(id).map(|group| group.resource.name.clone()).unwrap_or_default(),
    };
    MissingRule {
        groups: receiver.groups.iter().map(named).collect(),
        protocol: traffic.protocol.name().to_lowercase(),
        port: traffic.ports.first,
        source_groups: sender.into_iter().flat_map(|sender| &sender.groups).map(named).collect(),
        source_address: sender.and_then(|sender| sender.address).map(|address| address.to_string()).unwrap_or_default(),
        ..MissingRule::default()
    }
}

fn add(rules: &mut Vec<MissingRule>, rule: MissingRule) {
    if rules.len() < RULES_MAX && !rules.contains(&rule) {
        rules.push(rule);
    }
}

fn of_balancers(model: Model<'_, '_>, placement: &Placement<'_>) -> Result<Vec<MissingRule>, Unreadable> {
    let mut rules = Vec::new();
    let Some(tasks) = &placement.tasks else { return Ok(rules) };
    for target in balancers::targets(model, placement)? {
        for (sender, traffic, _) in target.dropped_here(model, placement) {
            let load_balancer = target.balancer.party.resource.name.clone();
            add(&mut rules, MissingRule { load_balancer, ..rule(model, Some(&sender.party), tasks, traffic) });
        }
    }
    Ok(rules)
}

fn of_region(model: Model<'_, '_>) -> Result<BTreeMap<String, Vec<MissingRule>>, Unreadable> {
    let placements = model.placements()?;
    let callees = Callees::new(model, &placements)?;
    let services = placements.iter().filter(|placement| placement.revision().is_some());
    let services: Vec<(&Placement<'_>, &Party)> =
        services.filter_map(|placement| Some((placement, placement.tasks.as_deref()?))).collect();
    // By ARN, each with its name in a rule.
    let mut receivers = BTreeMap::<&str, (&Party, &str)>::new();
    for server in model.inventory()?.servers.iter().filter(|server| !server.is_only_recorded) {
        if let Some(host) = server.hosts.first() {
            receivers.insert(&server.party.resource.id, (&server.party, host));
        }
    }
    let mut by_service = BTreeMap::<String, Vec<MissingRule>>::new();
    for (placement, tasks) in &services {
        receivers.insert(&tasks.resource.id, (tasks, &tasks.resource.name));
        for rule in of_balancers(model, placement)? {
            add(by_service.entry(tasks.resource.id.clone()).or_default(), rule);
        }
    }
    for (placement, tasks) in &services {
        for call in
            calls::blocked_calls(model, placement, &callees).into_iter().filter(|call| call.fault.is(&MISSING_INGRESS))
        {
            let Some(&(receiver, name)) = call.callee.and_then(|callee| receivers.get(callee.id.as_str())) else {
                continue;
            };
            let rule = MissingRule {
                caller: tasks.resource.name.clone(),
                callee: name.to_owned(),
                ..rule(model, Some(tasks), receiver, call.requirement.traffic)
            };
            add(by_service.entry(tasks.resource.id.clone()).or_default(), rule.clone());
            add(by_service.entry(receiver.resource.id.clone()).or_default(), rule);
        }
    }
    for (placement, tasks) in &services {
        let rules = by_service.entry(tasks.resource.id.clone()).or_default();
        // A rule whose source is known says more than that a port is closed to everybody.
        if rules.iter().all(|rule| rule.caller == tasks.resource.name)
            && let Some(closed) =
                calls::closed_name(model, placement).filter(|closed| closed.fault.is(&MISSING_INGRESS))
        {
            add(rules, rule(model, None, tasks, closed.requirement.traffic));
        }
    }
    Ok(by_service)
}
