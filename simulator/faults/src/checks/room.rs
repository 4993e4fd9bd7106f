//! A machine runs no more tasks than it has room for.

use std::collections::BTreeSet;

use drydock_engine::ObservedState;
use drydock_model::managed;
use drydock_simulator::agent::Agent;
use drydock_state::Millis;

use super::TASK_CPU;

/// Whether the tasks that run fit here: in a night all are of one size, except for managed tasks, which may reserve nothing.
///
/// # Errors
/// How many there are.
pub(crate) fn has_room(agent: &Agent, now: Millis) -> Result<(), String> {
    let runs = agent.table.rows().filter(|row| row.observe(now).state == ObservedState::Running);
    let runs = runs.filter(|row| !row.task_arn.contains(managed::CLUSTER));
    let (tasks, most) = (runs.map(|row| &row.task_arn).collect::<BTreeSet<_>>().len(), agent.cpu / TASK_CPU);
    let fits = u32::try_from(tasks).is_ok_and(|tasks| tasks <= most);
    if fits { Ok(()) } else { Err(format!("{} runs {tasks} tasks, and has room for {most}", agent.name)) }
}
