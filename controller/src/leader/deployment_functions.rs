//! Asks the functions of CodeDeploy's deployments, or the HTTP addresses that stand for them.
//! A function may reply with a `hookStatus`, as those of services do, or answer by PutLifecycleEventHookExecutionStatus. A new
//! leader asks again, so that a function may be asked twice.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use drydock_codedeploy::hooks::{Question, questions};
use drydock_leader::{Fate, Proposal};
use drydock_state::State;
use serde_json::Value;

use super::Leader;
use super::functions::{WRITE_AGAIN_AFTER, call};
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
    let (deployment, function) = (&question.deployment, &question.function);
    tracing::info!(deployment, function, "a deployment asks its function");
    let replied = call(core, &question.scope, function, question.place(), question.event().to_string()).await;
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
