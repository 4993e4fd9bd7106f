//! The ingress rules that `awsvpc` tasks lack for their load balancers. They explain failed health checks.

use drydock_proto::control::{MissingRule, NamedGroup};
use drydock_state::row::TaskRow;

use super::model::Model;
use super::packets::Traffic;
use super::party::Party;
use super::placement::Placement;
use super::required::balancers;
use crate::{Account, Unreadable, Workload};

/// Rules of one service. The others are left out.
const RULES_MAX: usize = 50;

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

fn rule(model: Model<'_, '_>, sender: &Party, receiver: &Party, traffic: Traffic) -> MissingRule {
    let named = |id: &String| NamedGroup {
        id: id.clone(),
        name: model.layout.groups.get(id).map(|group| group.resource.name.clone()).unwrap_or_default(),
    };
    MissingRule {
        groups: receiver.groups.iter().map(named).collect(),
        protocol: traffic.protocol.name().to_lowercase(),
        port: traffic.ports.first,
        source_groups: sender.groups.iter().map(named).collect(),
        source_address: sender.address.map_or_default(|address| address.to_string()),
        load_balancer: String::new(),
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
            add(&mut rules, MissingRule { load_balancer, ..rule(model, &sender.party, tasks, traffic) });
        }
    }
    Ok(rules)
}
