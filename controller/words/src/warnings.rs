//! Sentences about recorded resources and edges, and the warnings of controllers that are too old to have findings.

use drydock_proto::control::{
    ExplainServiceResponse, HeldTraffic, MissingPermission, MissingRule, NamedGroup, RecordedDependency,
    RecordedSummary, SplitFileSystem,
};

use crate::findings::{self, Detail};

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

/// All warnings about a service. Each follows the service's name, and has no full stop.
#[must_use]
pub fn of(service: &str, rules: &[MissingRule], dependencies: &[RecordedDependency]) -> Vec<String> {
    let blocked = rules.iter().map(|rule| blocked(service, rule));
    blocked.chain(dependencies.iter().filter_map(depends)).collect()
}

/// The same for a service that is explained.
fn of_explained(answer: &ExplainServiceResponse) -> Vec<String> {
    let name = answer.service.as_ref().map_or("", |service| service.service_name());
    let mut all = of(name, &answer.missing_rules, &answer.recorded_dependencies);
    all.extend(answer.missing_permissions.iter().map(unauthorized));
    all.extend(answer.split_file_systems.iter().map(|file_system| format!("may miss files: {}", split(file_system))));
    all
}

/// Names a file system whose data differs between machines. The text has no full stop.
#[must_use]
pub fn split(file_system: &SplitFileSystem) -> String {
    format!(
        "EFS file system {} is split between {}, which don't share their docker.efs_folder. Move its files into one \
         folder, and restart these agents",
        file_system.file_system_id,
        file_system.places.join(" and ")
    )
}

/// A permission that a task role lacks. The text follows the name of a service or a task.
#[must_use]
pub fn unauthorized(missing: &MissingPermission) -> String {
    let MissingPermission { action, resource, role_arn, reason, enforced } = missing;
    let role = if role_arn.is_empty() { String::new() } else { format!(" as {role_arn}") };
    let effect = if *enforced {
        "Drydock refuses such requests"
    } else {
        "Drydock only reports this, but AWS enforces task roles"
    };
    format!("called {action} on {resource}{role} without permission: {reason}. {effect}")
}

/// The findings of a service, or an earlier release's warnings below a heading.
#[must_use]
pub fn lines(answer: &ExplainServiceResponse) -> Vec<String> {
    if answer.checked {
        return findings::lines(&answer.findings, Detail::Brief);
    }
    let items: Vec<String> = of_explained(answer).iter().map(|warning| format!("- The service {warning}.")).collect();
    let heading = (!items.is_empty()).then(|| "Warnings:".to_owned());
    heading.into_iter().chain(items).collect()
}

/// `EventBridge rule nightly in eu-west-1 is only recorded: it will never run its targets`.
#[must_use]
pub fn recorded(resource: &RecordedSummary) -> String {
    let RecordedSummary { region, kind, name, consequence } = resource;
    format!("{kind} {name} in {region} is only recorded: {consequence}")
}

fn depends(dependency: &RecordedDependency) -> Option<String> {
    let RecordedSummary { kind, name, consequence, .. } = dependency.resource.as_ref()?;
    let source = if dependency.source.is_empty() { String::new() } else { format!(" (see {})", dependency.source) };
    Some(format!("depends on {kind} {name}{source}, which is only recorded: {consequence}"))
}

/// What a missing rule means for one of the services that it affects, and which rule it is.
pub(crate) fn blocked(service: &str, rule: &MissingRule) -> String {
    let effect = match (rule.load_balancer.as_str(), rule.caller.as_str()) {
        ("", "") => "can't be reached".to_owned(),
        // A database is named by its host.
        ("", _) if rule.callee.contains('.') => format!("can't reach {}", rule.callee),
        ("", caller) if caller == service => format!("can't reach service {}", rule.callee),
        ("", caller) => format!("can't be reached by service {caller}"),
        (balancer, _) => format!("can't be reached by load balancer {balancer}"),
    };
    format!("{effect}: {}", missing(rule))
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
