//! Asks the functions of CodeDeploy's deployments, or the HTTP addresses that stand for them.
//! A function may reply with a `hookStatus`, as those of services do, or answer by PutLifecycleEventHookExecutionStatus. A new
//! leader asks again, so that a function may be asked twice.

use std::collections::BTreeSet;

use drydock_codedeploy::hooks::{Question, questions};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde_json::Value;

use crate::Host;
use crate::host::caller::Caller;
use crate::lambda::lifecycle::call;
use crate::limits::HOOKS_PAUSE;

/// Asks each question once, as deployments come to it.
pub(super) async fn ask_all(host: &dyn Host) {
    let caller = &Caller::named(host.home().clone(), "functions".to_owned());
    let mut applied = host.view().subscribe();
    let mut asked = BTreeSet::new();
    let mut waiting = FuturesUnordered::new();
    loop {
        applied.mark_unchanged();
        let open = questions(&host.view().now().state);
        asked.retain(|id| open.iter().any(|question| question.execution == *id));
        for question in open.into_iter().filter(|question| asked.insert(question.execution.clone())) {
            waiting.push(async move {
                if let Some(reply) = ask(host, &question).await {
                    host.insist(caller, &question.answered(reply)).await;
                }
            });
        }
        let changed = async {
            // The view lives as long as the host.
            drop(applied.changed().await);
            tokio::time::sleep(HOOKS_PAUSE).await;
        };
        tokio::select! {
            () = changed => {}
            Some(()) = waiting.next() => {}
        }
    }
}

/// What a function says; `None` where it answers later.
async fn ask(host: &dyn Host, question: &Question) -> Option<Result<(), String>> {
    let (deployment, function) = (&question.deployment, &question.function);
    tracing::info!(deployment, function, "a deployment asks its function");
    let replied = call(host, &question.scope, function, question.place(), question.event().to_string()).await;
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
