//! The instances of Cloud Map's services. Those that users register are rows. Those of ECS follow from its tasks, and have a row only
//! if somebody deregisters one while its task still runs.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use drydock_kit::State;
use drydock_kit::table::template::text;
use drydock_kit::table::{Members, Records};
use drydock_model::ids;
use drydock_model::status::HealthStatus;
use drydock_proto::ecs;
use drydock_state::balancing::machine_of;
use drydock_state::row::TaskRow;

use super::INSTANCE;

pub(crate) const IPV4: &str = "AWS_INSTANCE_IPV4";
pub(crate) const IPV6: &str = "AWS_INSTANCE_IPV6";
pub(crate) const PORT: &str = "AWS_INSTANCE_PORT";
pub(crate) const CNAME: &str = "AWS_INSTANCE_CNAME";
pub(crate) const ALIAS: &str = "AWS_ALIAS_DNS_NAME";
pub(super) const INITIAL_HEALTH: &str = "AWS_INIT_HEALTH_STATUS";

/// One instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Instance {
    pub(crate) id: String,
    pub(crate) attributes: BTreeMap<String, String>,
    pub(crate) is_healthy: bool,
    /// The machine for which the instance's address stands, if the machine has no address that tasks can reach.
    pub(crate) machine: Option<String>,
}

/// The name in the state of an instance's row.
pub(super) fn row_name(records: &Records<'_>, service: &str, id: &str) -> String {
    format!("{}{service}\0{id}", records.prefix(records.kind(INSTANCE)))
}

/// All instances of a service, ordered by id.
pub(crate) fn all(records: &Records<'_>, service: &str) -> Vec<Instance> {
    let of_tasks =
        records.state.registered_tasks(service).map(|task| (task.key.to_string(), of_task(records.state, task)));
    let mut found: BTreeMap<String, Option<Instance>> = of_tasks.collect();
    for row in records.names_under(records.kind(INSTANCE), service).iter().filter_map(|name| records.get(name)) {
        found.insert(text(&row.members, "InstanceId").to_owned(), of_row(&row.members));
    }
    found.into_values().flatten().collect()
}

/// One instance of a service. `task` gives the registered task with this id, and is only called if the instance has no row.
pub(crate) fn find<'a>(
    records: &Records<'a>,
    service: &str,
    id: &str,
    task: impl FnOnce() -> Option<&'a TaskRow>,
) -> Option<Instance> {
    match records.get(&row_name(records, service, id)) {
        Some(row) => of_row(&row.members),
        None => of_task(records.state, task()?),
    }
}

/// The task that is registered in a service under this id.
pub(crate) fn task<'a>(state: &'a State, service: &str, id: &str) -> Option<&'a TaskRow> {
    let id = u128::from_str_radix(id, 16).ok().filter(|number| format!("{number:032x}") == id)?;
    state.registered_tasks(service).find(|task| task.key.id == id).map(|task| &**task)
}

/// A row without attributes says that a task was deregistered.
fn of_row(row: &Members) -> Option<Instance> {
    let attributes = serde_json::from_value(row.get("Attributes")?.clone()).ok()?;
    let is_healthy = text(row, "Status") != "UNHEALTHY";
    Some(Instance { id: text(row, "InstanceId").to_owned(), attributes, is_healthy, machine: None })
}

fn of_task(state: &State, task: &TaskRow) -> Option<Instance> {
    of_task_at(state, task, state.registry_of(task)?)
}

/// A task as an instance at the port that a registry names.
pub(crate) fn of_task_at(state: &State, task: &TaskRow, registry: &ecs::ServiceRegistry) -> Option<Instance> {
    let owner = task.service?;
    let (cluster, definition) = (state.cluster(task.key.cluster)?, &state.definition(&task.definition)?.document);
    let host = task.instance_key().and_then(|key| state.instance(key));
    let (address, machine) = match task.private_ipv4 {
        Some(address) => (address, None),
        None => address_of(machine_of(host?)),
    };
    let is_checked =
        |container: &ecs::ContainerDefinition| container.health_check.is_some() && container.essential != Some(false);
    let is_checked = definition.container_definitions.iter().any(is_checked);
    let ec2_instance =
        host.filter(|_| task.is_shown_on_instance()).and_then(|host| host.info.ec2_instance_id.as_deref());
    let task_set = state.task_set(owner.service.task_set(owner.deployment));
    let attributes = [
        (IPV4, Some(address.to_string())),
        (PORT, port_of(task, definition, registry).map(|port| port.to_string())),
        (INITIAL_HEALTH, Some(if is_checked { "UNHEALTHY" } else { "HEALTHY" }.to_owned())),
        ("AVAILABILITY_ZONE", task.availability_zone.as_deref().map(str::to_owned)),
        ("REGION", state.scope(cluster.scope).map(|scope| scope.region.clone())),
        ("ECS_SERVICE_NAME", state.service(owner.service).map(|service| service.name.to_string())),
        ("ECS_CLUSTER_NAME", Some(cluster.name.to_string())),
        ("EC2_INSTANCE_ID", ec2_instance.map(str::to_owned)),
        ("ECS_TASK_DEFINITION_FAMILY", Some(definition.family().to_owned())),
        ("ECS_TASK_SET_EXTERNAL_ID", task_set.and_then(|set| set.external_id.as_deref()).map(str::to_owned)),
    ];
    Some(Instance {
        id: task.key.to_string(),
        attributes: attributes.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect(),
        is_healthy: !is_checked || task.health == HealthStatus::Healthy,
        machine,
    })
}

/// The address of a machine, for tasks in bridge or host mode. A machine that is only known by name gets an address in
/// 127.254.0.0/16, which resolvers relay.
fn address_of(machine: String) -> (Ipv4Addr, Option<String>) {
    if let Some(address) = machine.parse::<Ipv4Addr>().ok().filter(|address| !address.is_loopback()) {
        return (address, None);
    }
    let [high, low, ..] = machine.bytes().fold(0, |bits, byte| ids::hash(bits, byte.into())).to_le_bytes();
    (Ipv4Addr::new(127, 254, high, low.clamp(1, 254)), Some(machine))
}

/// The registry's own port, or the port of the host that leads to its container port.
fn port_of(task: &TaskRow, definition: &ecs::TaskDefinition, registry: &ecs::ServiceRegistry) -> Option<i32> {
    let Some(port) = registry.container_port else { return registry.port };
    let at =
        definition.container_definitions.iter().position(|container| container.name() == registry.container_name());
    let bindings =
        at.and_then(|at| task.containers.get(at)).into_iter().flat_map(|container| &container.network_bindings);
    let bound = bindings.into_iter().find(|binding| i32::from(binding.container_port) == port);
    Some(bound.map_or(port, |binding| binding.host_port.into()))
}
