//! Asks the functions of CodeDeploy's deployments: at each HTTP address that stands for one, a POST with what CodeDeploy gives a Lambda
//! function. It may reply with a `hookStatus`, as those of services do, or answer by PutLifecycleEventHookExecutionStatus. A new
//! leader asks again, so that a function may be asked twice.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use drydock_codedeploy::hooks::{Question, questions};
use drydock_leader::{Fate, Proposal};
use drydock_state::State;
use serde_json::Value;

use super::Leader;
use super::functions::{ANSWER_WAIT_MAX, WRITE_AGAIN_AFTER, address_at, post};
use crate::core::Core;
use crate::propose::Stamp;

/// The questions that were asked, by their ids, while they are open.
#[derive(Debug, Default)]
pub(crate) struct OpenQuestions(Mutex<BTreeSet<String>>);

impl OpenQuestions {
    /// Those that weren't asked before.
    fn new_of(&self, open: Vec<Question>) -> Vec<Question> {
        let mut asked = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        asked.retain(|id| open.iter().any(|one| one.execution == *id));
        open.into_iter().filter(|one| asked.insert(one.execution.clone())).collect()
    }
}

/// Begins to ask the functions of events that deployments have come to.
pub(super) fn ask_new(core: &Arc<Core>, leader: &Arc<Leader>, state: &State) {
    for question in leader.asked.new_of(questions(state)) {
        let (core, asking) = (Arc::clone(core), Arc::clone(leader));
        leader.spawn(async move {
            if let Some(said) = ask(&core, &question).await {
                write(&core, &asking, &question, said).await;
            }
        });
    }
}

/// What a function says; `None` where it answers later.
async fn ask(core: &Core, question: &Question) -> Option<Result<(), String>> {
    let place = question.place().map_err(|error| error.message);
    let address = place.and_then(|place| address_at(core, &core.view.now().state, &question.scope, place));
    let (deployment, function) = (&question.deployment, &question.function);
    let replied = match address {
        Ok(address) => {
            tracing::info!(deployment, function, address, "a deployment asks its function");
            let reply = tokio::time::timeout(ANSWER_WAIT_MAX, post(&address, question.event().to_string())).await;
            reply.unwrap_or_else(|_| Err("didn't answer within 15 minutes".to_owned()))
        }
        Err(why) => Err(why),
    };
    let body = match replied {
        Ok(body) => serde_json::from_slice::<Value>(&body).unwrap_or_default(),
        Err(why) => return Some(Err(format!("{function} {why}"))),
    };
    match body["hookStatus"].as_str() {
        Some("SUCCEEDED") => Some(Ok(())),
        Some("FAILED") => Some(Err(format!("{function} answered FAILED"))),
        _ => None,
    }
}

/// Writes an answer, until it is agreed upon.
async fn write(core: &Core, leader: &Leader, question: &Question, said: Result<(), String>) {
    let command = question.answered(said);
    loop {
        let Stamp { now_ms, seed, .. } = core.stamp(leader.term);
        let proposal = Proposal { caller: "functions", command: command.clone(), now_ms, seed };
        match leader.propose(core, proposal).await {
            Fate::Applied { .. } => return,
            _ => tokio::time::sleep(WRITE_AGAIN_AFTER).await,
        }
    }
}
