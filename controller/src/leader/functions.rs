//! Asks the functions of lifecycle hooks (rule 2.3/hook-lambda): a Lambda function is invoked, and an HTTP address that stands for one gets
//! the same event in a POST. What it answers becomes a change of the deployment, and the reconcilers go on from there. A new leader
//! asks again, so that a function may be asked twice.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use drydock_leader::{Fate, Proposal};
use drydock_model::functions::function;
use drydock_service_io::lambda::lifecycle::call;
use drydock_state::key::Key;
use drydock_state::plan::{Plan, SetDeployment};
use drydock_state::row::{DeploymentRow, HookFunction, HookRow, HookStatus};
use drydock_state::{Change, Command, DeploymentKey, Millis, State, query};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::Leader;
use crate::core::Core;
use crate::limits::{READ_INDEX_WAIT_MAX, WRITE_AGAIN_AFTER};
use crate::requests::propose::Stamp;

/// After so many seconds a function that answers IN_PROGRESS is asked again, unless it says otherwise.
const CALL_BACK_DELAY: u32 = 30;

/// The hooks whose functions are being asked.
#[derive(Debug, Default)]
pub(crate) struct Functions(Mutex<BTreeSet<u128>>);

/// What a function says.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Answer {
    hook_status: String,
    call_back_delay: Option<u32>,
    hook_details: Option<Map<String, Value>>,
}

impl Functions {
    fn with<T>(&self, look: impl FnOnce(&mut BTreeSet<u128>) -> T) -> T {
        look(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Begins to ask the functions of the hooks that changed deployments have come to.
pub(super) fn ask_changed(core: &Arc<Core>, leader: &Arc<Leader>, state: &State, changed: &BTreeSet<Key>) {
    let keys = changed.iter().filter_map(|key| if let Key::Deployment(key) = key { Some(*key) } else { None });
    keys.filter_map(|key| state.deployment(key)).for_each(|row| ask_all(core, leader, row));
}

/// Begins to ask the functions of all hooks that are open: a new leader doesn't know who was asked.
pub(super) fn ask_open(core: &Arc<Core>, leader: &Arc<Leader>, state: &State) {
    let rows = state.all_services().flat_map(|service| state.deployments(service.key));
    rows.for_each(|row| ask_all(core, leader, row));
}

fn ask_all(core: &Arc<Core>, leader: &Arc<Leader>, row: &DeploymentRow) {
    for hook in row.hooks.iter().filter(|hook| hook.function.is_some() && hook.is_open()) {
        let (key, id) = (row.key, hook.id);
        if leader.functions.with(|asked| asked.insert(id)) {
            let (core, asking) = (Arc::clone(core), Arc::clone(leader));
            leader.spawn(async move {
                ask_until_closed(&core, &asking, key, id).await;
                asking.functions.with(|asked| asked.remove(&id));
            });
        }
    }
}

/// The hook as it is now, while it is open.
fn open_hook(state: &State, key: DeploymentKey, id: u128) -> Option<(&DeploymentRow, &HookRow, &HookFunction)> {
    let row = state.deployment(key)?;
    let hook = row.hooks.iter().find(|hook| hook.id == id && hook.is_open())?;
    Some((row, hook, hook.function.as_ref()?))
}

async fn ask_until_closed(core: &Core, leader: &Leader, key: DeploymentKey, id: u128) {
    loop {
        let version = core.view.now();
        let Some((_, hook, function)) = open_hook(&version.state, key, id) else { return };
        let now = core.clock.now_ms();
        let due_at = function.due_at.min(hook.expires_at);
        if due_at > now {
            leader.wait_until(Some(leader.now().saturating_add(due_at - now))).await;
            continue;
        }
        let answered = if hook.expires_at <= now {
            HookRow { status: HookStatus::TimedOut, ..hook.clone() }
        } else {
            let answer = ask(core, &version.state, key, hook).await;
            take(hook, function.clone(), answer, core.clock.now_ms())
        };
        write(core, leader, key, &answered).await;
    }
}

/// The hook after its function has answered.
fn take(hook: &HookRow, function: HookFunction, answer: Result<Answer, String>, now: Millis) -> HookRow {
    let target = Arc::clone(&function.target);
    let failed = |why: &str| {
        (HookStatus::Failed, HookFunction { failure: Some(format!("{target} {why}").into()), ..function.clone() })
    };
    let (status, function) = match answer {
        Err(why) => failed(&why),
        Ok(answer) => match answer.hook_status.as_str() {
            "SUCCEEDED" => (HookStatus::Succeeded, function),
            "FAILED" => failed("answered FAILED"),
            "IN_PROGRESS" => {
                let delay = answer.call_back_delay.unwrap_or(CALL_BACK_DELAY).max(1);
                let details = answer.hook_details.map(|details| Value::Object(details).to_string().into());
                let due_at = now.saturating_add(Millis::from(delay) * 1_000);
                (HookStatus::InProgress, HookFunction { due_at, details: details.or(function.details), ..function })
            }
            _ => failed("answered with a hookStatus that is none of SUCCEEDED, FAILED and IN_PROGRESS"),
        },
    };
    HookRow { status, function: Some(function), ..hook.clone() }
}

/// Writes what became of a hook, unless something else has ended it.
async fn write(core: &Core, leader: &Leader, key: DeploymentKey, answered: &HookRow) {
    loop {
        let version = core.view.now();
        let Some((row, hook, _)) = open_hook(&version.state, key, answered.id) else { return };
        if hook == answered {
            return;
        }
        let hooks = row.hooks.iter().map(|hook| if hook.id == answered.id { answered } else { hook });
        let mut set = SetDeployment::new(key, row.version);
        set.hooks = Some(hooks.cloned().collect());
        let command = Command::Plan(Plan { changes: vec![Change::SetDeployment(Box::new(set))] });
        let Stamp { now_ms, seed, .. } = core.stamp(leader.term);
        match leader.propose(core, Proposal { caller: "functions", command, now_ms, seed }).await {
            Fate::Applied { index, .. } => drop(core.view.at_least(index, READ_INDEX_WAIT_MAX).await),
            _ => tokio::time::sleep(WRITE_AGAIN_AFTER).await,
        }
    }
}

async fn ask(core: &Core, state: &State, key: DeploymentKey, hook: &HookRow) -> Result<Answer, String> {
    let event = query::hook_event(state, key, hook).ok_or("can't be told of a service that is gone")?;
    let target = hook.function.as_ref().map(|function| &*function.target).unwrap_or_default();
    let scope = state.cluster(key.service.cluster).and_then(|cluster| state.scope(cluster.scope));
    let scope = scope.ok_or("can't be told of a service that is gone")?;
    tracing::info!(target, stage = %event["lifecycleStage"], "a lifecycle hook asks its function");
    let answer = call(core, scope, target, function(target), event.to_string()).await?;
    serde_json::from_slice(&answer).map_err(|error| format!("answered with no hookStatus: {error}"))
}
