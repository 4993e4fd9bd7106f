//! The instances of RunInstances that have ECS's agent. [`crate::autoscaling::machines`] lists them beside the machines of groups.

use drydock_kit::table::template::text;
use drydock_kit::table::{Change, Described, Members, Records, Row};
use drydock_kit::{SCHEMA_FAIR_STORES, Scope, State};
use drydock_state::query::catalog::Entry;
use serde_json::Value;

use super::instances::INSTANCE;
use super::{TABLE, answer, records};
use crate::autoscaling::fleet::MACHINES_MAX;
use crate::autoscaling::launch::{Agent, agent_of};
use crate::autoscaling::machines::Host;
use crate::proto::machines::Machine;

/// A row has the id of its instance as its name. It never changes, because user data runs only at the first boot.
impl Row for Agent {
    const PREFIX: &'static str = "ec2/agent of an instance/";
}

/// An instance without an agent is only recorded.
pub(crate) const DESCRIBED: &[Described] = &[Described {
    service: &TABLE,
    kind: INSTANCE.name,
    is_notable: false,
    describe: |records, instance| {
        let has_agent = exists(records.state, records.scope, text(instance, "InstanceId"));
        let consequence = if has_agent { "" } else { "no machine runs, because the instance joins no ECS cluster" };
        Entry::new("", consequence, Vec::new())
    },
}];

/// Whether the instance with this id has an agent.
pub(crate) fn exists(state: &State, scope: &Scope, id: &str) -> bool {
    Agent::get(&records(state, scope), id).is_some()
}

/// Gives the new instances of a request their agents. A region has as many of these as a group has machines, and any further instance
/// is only recorded. `version` is that of the request's launch template.
pub(super) fn add(records: &Records<'_>, request: &Members, version: &Members, instances: &[Members]) -> Vec<Change> {
    if records.state.schema() < SCHEMA_FAIR_STORES {
        return Vec::new();
    }
    let nothing = Members::new();
    let data = version.get("LaunchTemplateData").and_then(Value::as_object).unwrap_or(&nothing);
    // Terraform sends empty user data beside a launch template.
    let user_data = Some(text(request, "UserData")).filter(|own| !own.is_empty()).unwrap_or(text(data, "UserData"));
    let Some(agent) = agent_of(records, text(request, "ImageId"), user_data, &[request, version]) else {
        return Vec::new();
    };
    let room = MACHINES_MAX.saturating_sub(Agent::count(records, ""));
    instances.iter().take(room).map(|instance| agent.put(text(instance, "InstanceId"))).collect()
}

/// Ends the agent of a terminated instance, if it has one.
pub(super) fn remove(records: &Records<'_>, id: &str) -> Option<Change> {
    exists(records.state, records.scope, id).then(|| Agent::remove(id))
}

/// The region's instances that have an agent, including those that are stopped.
pub(crate) fn machines(state: &State, scope: &Scope) -> Vec<Machine> {
    let records = records(state, scope);
    let machine = |(id, agent): (String, Agent)| {
        let instance = records.named(&INSTANCE, &answer("InstanceId", id.as_str())).ok()?.1.members;
        let host = Host {
            id: &id,
            zone: text(&instance, "Placement.AvailabilityZone"),
            instance_type: text(&instance, "InstanceType"),
            image: text(&instance, "ImageId"),
            subnet: Some(text(&instance, "SubnetId")),
        };
        let is_stopped = Some(text(&instance, "State.Name") == "stopped");
        Some(Machine { is_stopped, ..host.with_agent(&records, &agent) })
    };
    Agent::under(&records, "").filter_map(machine).collect()
}
