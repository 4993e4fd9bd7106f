//! Sentences about recorded resources, held traffic, missing rules and edges.

use drydock_proto::control::{HeldTraffic, MissingRule, NamedGroup, RecordedSummary};

/// The note of a cluster that has mail.
pub const HELD_MAIL: &str =
    "Mail that was sent through SES is held here. `drydock mail list` and the dashboard show it.";

/// Says what is held, and how to release it.
#[must_use]
pub fn held(traffic: &HeldTraffic) -> String {
    let HeldTraffic { host, sender, projects } = traffic;
    format!(
        "Traffic from {sender} to {host} is held. To send it, add the host to `outside.allow` in the drydock.yaml of {}.",
        projects.join(" and ")
    )
}

/// `EventBridge rule nightly in eu-west-1 is only recorded: it will never run its targets`.
#[must_use]
pub fn recorded(resource: &RecordedSummary) -> String {
    let RecordedSummary { region, kind, name, consequence } = resource;
    format!("{kind} {name} in {region} is only recorded: {consequence}")
}

/// What a missing rule means for a task, and which rule it is.
pub(crate) fn blocked(rule: &MissingRule) -> String {
    format!("can't be reached by load balancer {}: {}", rule.load_balancer, missing(rule))
}

/// `security group api (sg-1) has no rule for TCP port 80 from alb (sg-2)`.
pub(crate) fn missing(rule: &MissingRule) -> String {
    let groups: Vec<String> = rule.groups.iter().map(group).collect();
    let (noun, verb) = if groups.len() == 1 { ("group", "has") } else { ("groups", "have") };
    let address = Some(rule.source_address.clone()).filter(|address| !address.is_empty());
    let sources: Vec<String> = rule.source_groups.iter().map(group).chain(address).collect();
    let from = if sources.is_empty() { String::new() } else { format!(" from {}", sources.join(" or ")) };
    let protocol = rule.protocol.to_uppercase();
    format!("security {noun} {} {verb} no rule for {protocol} port {}{from}", groups.join(" and "), rule.port)
}

fn group(group: &NamedGroup) -> String {
    if group.name.is_empty() { group.id.clone() } else { format!("{} ({})", group.name, group.id) }
}

/// The consequence for a machine that has targets of load balancers but no edge.
#[must_use]
pub fn no_edge(machine: &str) -> String {
    format!("{machine} runs no edge, so load balancers on other machines can't reach its targets")
}
