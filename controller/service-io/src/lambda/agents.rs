//! The streams on which agents take invocations, and the environments that each stream leads to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_proto::agent::function_order::Order;
use drydock_proto::agent::function_report::Report;
use drydock_proto::agent::{FunctionCall, FunctionOutcome, FunctionResult};
use drydock_state::InstanceKey;
use drydock_state::row::TaskRow;
use tokio::sync::{mpsc, oneshot};

use super::Functions;

/// The agents that have reported an environment, by the id of its task. An agent may reach one controller by two addresses.
#[derive(Debug, Default)]
pub(super) struct Agents(Mutex<BTreeMap<u128, Vec<Arc<Agent>>>>);

/// One agent's stream.
#[derive(Debug)]
pub(super) struct Agent {
    /// The instance of the agent's certificate. Agents of an open cluster may have no certificate.
    instance: Option<InstanceKey>,
    orders: mpsc::Sender<Order>,
    /// The calls that await their results, by request id. `None` once the stream has ended.
    calls: Mutex<Option<BTreeMap<String, oneshot::Sender<FunctionResult>>>>,
}

/// Takes the reports of one stream. Dropping it ends the calls that are under way.
pub struct Reports<'a> {
    functions: &'a Functions,
    agent: Arc<Agent>,
    tasks: BTreeSet<u128>,
}

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Agents {
    /// The stream to a task's runner. An agent can't claim the tasks of another instance.
    pub(super) fn of(&self, task: &TaskRow, is_closed: bool) -> Option<Arc<Agent>> {
        let is_host = |agent: &&Arc<Agent>| agent.instance.map_or(!is_closed, |own| task.instance_key() == Some(own));
        locked(&self.0).get(&task.key.id)?.iter().rfind(is_host).cloned()
    }
}

impl Agent {
    /// Sends a call, and waits for its result. The outcome is unspecified if the stream ends first.
    pub(super) async fn call(&self, call: FunctionCall) -> FunctionResult {
        let (sender, result) = oneshot::channel();
        let is_open = locked(&self.calls).as_mut().map(|calls| calls.insert(call.request_id.clone(), sender)).is_some();
        if !is_open || self.orders.send(Order::Call(call)).await.is_err() {
            return FunctionResult { outcome: FunctionOutcome::Refused.into(), ..FunctionResult::default() };
        }
        result.await.unwrap_or_default()
    }
}

impl<'a> Reports<'a> {
    pub fn new(functions: &'a Functions, instance: Option<InstanceKey>, orders: mpsc::Sender<Order>) -> Self {
        let agent = Arc::new(Agent { instance, orders, calls: Mutex::new(Some(BTreeMap::new())) });
        Self { functions, agent, tasks: BTreeSet::new() }
    }

    pub fn take(&mut self, report: Report) {
        match report {
            Report::Environments(all) => {
                self.set_tasks(all.task_ids.iter().filter_map(|id| u128::from_str_radix(id, 16).ok()).collect());
            }
            Report::Result(result) => {
                let sender = locked(&self.agent.calls).as_mut().and_then(|calls| calls.remove(&result.request_id));
                // The client may have left.
                drop(sender.map(|sender| sender.send(result)));
            }
        }
    }

    fn set_tasks(&mut self, tasks: BTreeSet<u128>) {
        let mut all = locked(&self.functions.agents.0);
        for id in self.tasks.symmetric_difference(&tasks) {
            let mut agents = all.remove(id).unwrap_or_default();
            agents.retain(|agent| !Arc::ptr_eq(agent, &self.agent));
            agents.extend(tasks.contains(id).then(|| Arc::clone(&self.agent)));
            all.extend((!agents.is_empty()).then_some((*id, agents)));
        }
        self.tasks = tasks;
        self.functions.changed.notify_waiters();
    }
}

impl Drop for Reports<'_> {
    fn drop(&mut self) {
        self.set_tasks(BTreeSet::new());
        *locked(&self.agent.calls) = None;
    }
}
