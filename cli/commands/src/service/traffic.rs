//! `drydock service traffic`: the rules of load balancers that lead to a service, and how they share its requests.

use std::collections::BTreeSet;

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::{balancers, pages};
use drydock_explain::address::{Targets, leads_to, name_in, share, target_groups, url};
use drydock_proto::control::ListenerPlace;
use drydock_proto::ecs::Service;
use drydock_proto::elasticloadbalancingv2::{Listener, Rule};
use serde::Serialize;

use crate::shared::lookups;
use crate::target_group;

/// A rule that leads to a service.
#[derive(Debug)]
pub struct Route {
    /// Where it answers, as people type it.
    pub address: String,
    pub(crate) rule: Rule,
    pub(crate) listener: Listener,
}

/// A target group of a route.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Share {
    address: String,
    /// The rule's priority, or `default`. Of the rules that match a request, the one with the lowest number wins.
    priority: String,
    target_group_arn: String,
    /// Of the rule's requests, by the weights.
    percent: u64,
    targets: usize,
    healthy_targets: usize,
    reason: String,
}

/// Runs the verb.
///
/// # Errors
/// As [`routes`].
pub async fn run(context: &Context, service: &str) -> Result<(), Failure> {
    let mut shares = Vec::new();
    for Route { address, rule, .. } in routes(context, service).await? {
        let forwards = rule.actions.iter().filter_map(|action| action.forward_config.as_ref());
        let groups = forwards.flat_map(|forward| &forward.target_groups);
        let groups: Vec<_> =
            groups.map(|one| (one.target_group_arn(), u64::from(one.weight().unsigned_abs()))).collect();
        let whole = groups.iter().map(|(_, weight)| weight).sum();
        for (arn, weight) in groups {
            let targets = Targets::of(&target_group::health(context, arn).await?.target_health_descriptions);
            shares.push(Share {
                address: address.clone(),
                priority: rule.priority().to_owned(),
                target_group_arn: arn.to_owned(),
                percent: share(weight, whole),
                targets: targets.all,
                healthy_targets: targets.healthy,
                reason: targets.complaint,
            });
        }
    }
    context.screen.answer(&shares, || table(&shares))
}

fn table(shares: &[Share]) -> Table {
    let mut table =
        Table::new(&["ADDRESS", "PRIORITY", "TARGET GROUP", "SHARE", "HEALTHY", "WHY"]).added(&["PRIORITY"]);
    for share in shares {
        table.row([
            share.address.clone(),
            share.priority.clone(),
            name_in(&share.target_group_arn).to_owned(),
            format!("{} %", share.percent),
            format!("{} of {}", share.healthy_targets, share.targets),
            share.reason.clone(),
        ]);
    }
    table
}

/// The rules that lead to a service, by the order of its target groups: at least one.
///
/// # Errors
/// It has no load balancer, none leads to it, or those of the calls.
pub async fn routes(context: &Context, service: &str) -> Result<Vec<Route>, Failure> {
    let (services, failures) = pages::services(&context.client, &context.cluster, &[service.to_owned()]).await?;
    context.none_failed(&failures)?;
    let Some(found) = services.iter().find(|found| !target_groups(found).is_empty()) else {
        return Err(Failure::Partly(format!(
            "{service} has no load balancer: name a target group in its loadBalancers"
        )));
    };
    let routes = routes_to(context, found, &lookups::listener_places(context).await?).await?;
    if routes.is_empty() { Err(Failure::Partly(format!("no listener leads to {service}"))) } else { Ok(routes) }
}

/// The rules that lead to a service, if there are any.
pub(crate) async fn routes_to(
    context: &Context,
    service: &Service,
    places: &[ListenerPlace],
) -> Result<Vec<Route>, Failure> {
    let (mut routes, mut seen) = (Vec::new(), BTreeSet::new());
    for group in &target_groups(service) {
        let found = balancers::target_group(context, group).await?;
        let Some(owner) = found.load_balancer_arns.first() else { continue };
        let owner = balancers::load_balancer(context, owner).await?;
        for listener in balancers::listeners(context, owner.load_balancer_arn()).await? {
            for rule in balancers::rules(context, listener.listener_arn()).await? {
                if leads_to(&rule, group) && seen.insert(rule.rule_arn().to_owned()) {
                    routes.push(Route {
                        address: url(&owner, &listener, &rule, places),
                        rule,
                        listener: listener.clone(),
                    });
                }
            }
        }
    }
    Ok(routes)
}
