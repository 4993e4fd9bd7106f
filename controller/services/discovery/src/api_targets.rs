//! The healthy instances of the Cloud Map services that HTTP APIs lead to, as target groups for the edges.

use std::collections::BTreeMap;

use drydock_kit::table::Records;
use drydock_kit::{Document as _, State};
use drydock_proto::edge::{Gateway, Target, TargetGroup};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_state::balancing::{gateways, machine_of};
use drydock_state::row::TaskRow;

use crate::servicediscovery::instances::{self, IPV4, Instance, PORT};
use crate::{last, servicediscovery};

/// The groups of all regions, by the URI of their integration.
#[must_use]
pub fn groups(state: &State) -> BTreeMap<String, TargetGroup> {
    let mut groups = BTreeMap::new();
    for scope in state.scopes() {
        let records = Records::new(&servicediscovery::TABLE, state, scope);
        for uri in gateways::registries(state, scope) {
            groups.entry(uri.to_owned()).or_insert_with(|| group(&records, uri));
        }
    }
    groups
}

/// Whether [`groups`] can differ between two versions. The cost follows the rows that have changed.
#[must_use]
pub fn may_differ(earlier: &State, now: &State) -> bool {
    let old_documents = earlier.all_documents();
    let documents = now.all_documents();
    let has_changed_document = documents
        .changed_since(&old_documents)
        .any(|key| *key.kind == *Gateway::KIND || key.name.starts_with(servicediscovery::TABLE.name));
    let has_registry = |state: &State, key| state.task(key).is_some_and(|task| state.registry_of(task).is_some());
    has_changed_document
        || now.changed_tasks(earlier).into_iter().any(|key| has_registry(earlier, key) || has_registry(now, key))
}

/// The query of the URI selects instances by their attributes.
fn group(records: &Records<'_>, uri: &str) -> TargetGroup {
    let (arn, query) = uri.split_once('?').unwrap_or((uri, ""));
    let service = last(arn);
    let tasks: BTreeMap<String, &TaskRow> =
        records.state.registered_tasks(&service).map(|task| (task.key.to_string(), &**task)).collect();
    let mut targets = Vec::new();
    for instance in instances::all(records, &service) {
        let mut filters = query.split('&').filter_map(|pair| pair.split_once('='));
        let is_selected = filters.all(|(name, value)| instance.attributes.get(name).is_some_and(|own| own == value));
        if instance.is_healthy && is_selected {
            targets.extend(target(records.state, &instance, tasks.get(&instance.id).copied()));
        }
    }
    let description = elb::TargetGroup {
        target_group_arn: Some(uri.to_owned()),
        health_check_enabled: Some(false),
        ..elb::TargetGroup::default()
    };
    // Requests that are under way outlive the registration of their instance.
    let keeps_connections = elb::TargetGroupAttribute {
        key: Some("deregistration_delay.connection_termination.enabled".to_owned()),
        value: Some("false".to_owned()),
    };
    TargetGroup {
        target_group: Some(description),
        attributes: vec![keeps_connections],
        targets,
        ..TargetGroup::default()
    }
}

/// As on AWS, an instance needs an address and a port. ECS registers the port only for SRV records.
fn target(state: &State, instance: &Instance, task: Option<&TaskRow>) -> Option<Target> {
    let mut target = Target {
        id: instance.attributes.get(IPV4)?.clone(),
        port: instance.attributes.get(PORT)?.parse().ok()?,
        state: elb::TargetHealthStateEnum::Healthy.into(),
        ..Target::default()
    };
    if let Some(task) = task {
        target.is_task = true;
        target.machine = machine_of(state.instance(task.instance_key()?)?);
        target.address = match task.private_ipv4 {
            _ if target.machine.is_empty() => simulated_address(state, task, target.port)?,
            Some(address) => format!("{address}:{}", target.port),
            None => format!("127.0.0.1:{}", target.port),
        };
    }
    Some(target)
}

/// Agents report a simulated container's response only for load balancers, so this reads the container's labels itself.
fn simulated_address(state: &State, task: &TaskRow, port: u32) -> Option<String> {
    let containers = &state.definition(&task.definition)?.document.container_definitions;
    let registry = state.registry_of(task)?;
    let named_container = containers.iter().find(|container| container.name == registry.container_name);
    let listening_container = containers.iter().find(|container| {
        container.port_mappings.iter().any(|mapping| u32::try_from(mapping.container_port()) == Ok(port))
    });
    let server = named_container.or(listening_container).or(containers.first())?;
    let labels = &server.docker_labels;
    let status = labels.get("drydock.sim/http-status").map_or("200", |status| status.trim());
    let delay = labels.get("drydock.sim/http-delay-ms").map_or("0", |delay| delay.trim());
    let shortest_delay = delay.split_once('-').map_or(delay, |(shortest, _)| shortest.trim());
    let body = labels.get("drydock.sim/http-body").cloned();
    let body = body.unwrap_or_else(|| format!("{} in task {}\n", server.image(), task.key));
    Some(format!("simulated:{status}:{shortest_delay}:{body}"))
}
