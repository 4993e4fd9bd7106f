//! The agents whose disk hangs, is full or can't be written. Their machines take no tasks, so `drydock status` fails.

use drydock_model::placement::TROUBLE;
use drydock_model::status::InstanceStatus;
use drydock_proto::control::ServiceProblem;
use drydock_state::State;

/// Further instances are left out, so that they don't displace other problems.
const NAMED_MAX: usize = 10;

/// What a disconnected agent last said may no longer be true.
pub(super) fn problems(state: &State) -> impl Iterator<Item = ServiceProblem> {
    let connected = state.all_instances().filter(|row| row.agent_connected && row.status != InstanceStatus::Inactive);
    let problems = connected.filter_map(|row| {
        let trouble = row.attribute(TROUBLE)?;
        let name = row.attribute("drydock.name").or_else(|| row.attribute("drydock.machine"));
        let name = name.map_or_default(|name| format!(" ({name})"));
        let message = format!("Instance {}{name} gets no new tasks, because {trouble}.", row.key);
        Some(ServiceProblem { kind: "disk".to_owned(), message, is_fault: true, resource: None })
    });
    problems.take(NAMED_MAX)
}
