//! Makes the HTTP requests that are due in the outbox (`drydock_kit::outbox`), and writes the result of each attempt to the log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use drydock_kit::outbox::{self, DeliveryAttempt, HttpDelivery};
use drydock_model::arn::Scope;
use drydock_state::command::Call;
use drydock_state::{Command, Millis, State};
use prost::Message as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::limits::{OUTBOX_ATTEMPTS_MAX, OUTBOX_ATTEMPTS_PER_OWNER_MAX, OUTBOX_PAUSE, OUTBOX_RESPONSE_MAX};
use crate::metrics::incidents::joined;
use crate::requests::caller::Caller;
use crate::services::{Hooks, Host};

/// The names of the deliveries that are being attempted, by owner.
#[derive(Default)]
struct InProgress(BTreeMap<String, Vec<String>>);

impl InProgress {
    /// Takes up to `room` deliveries that are due. Also returns the time until the next delivery is due.
    fn take(&mut self, state: &State, now: Millis, room: usize) -> (Vec<(Scope, String)>, Duration) {
        let (mut taken, mut wait) = (Vec::new(), Duration::MAX);
        for scope in state.scopes() {
            for (due_at, name) in outbox::schedule(state, scope) {
                if due_at > now {
                    wait = wait.min(Duration::from_millis(due_at - now));
                }
                if due_at > now || taken.len() == room {
                    break;
                }
                let owner = outbox::owner(name);
                let names = self.0.get(owner).map_or(&[][..], Vec::as_slice);
                if names.len() < OUTBOX_ATTEMPTS_PER_OWNER_MAX && names.iter().all(|other| other != name) {
                    self.0.entry(owner.to_owned()).or_default().push(name.to_owned());
                    taken.push((Scope::clone(scope), name.to_owned()));
                }
            }
        }
        (taken, wait)
    }

    fn finish(&mut self, name: &str) {
        self.0.retain(|_, names| {
            names.retain(|other| other != name);
            !names.is_empty()
        });
    }
}

pub(super) struct Outbox;

#[tonic::async_trait]
impl Hooks for Outbox {
    fn packages(&self) -> &'static [&'static str] {
        &["outbox"]
    }

    async fn lead(&self, host: &dyn Host) {
        deliver(host).await;
    }
}

async fn deliver(host: &dyn Host) {
    let (mut applied, mut in_progress) = (host.view().subscribe(), InProgress::default());
    let mut attempts = JoinSet::new();
    loop {
        applied.mark_unchanged();
        let room = OUTBOX_ATTEMPTS_MAX - attempts.len();
        let (due, wait) = in_progress.take(&host.view().now().state, host.clock().now_ms(), room);
        for (scope, name) in due {
            attempts.spawn(attempt(host.shared(), scope, name));
        }
        tokio::select! {
            Some(name) = attempts.join_next() => in_progress.finish(&joined(name)),
            _ = timeout(wait, applied.changed()) => {}
        }
        // The pause lets one look at the outbox serve many entries.
        sleep(OUTBOX_PAUSE).await;
        while let Some(name) = attempts.try_join_next() {
            in_progress.finish(&joined(name));
        }
    }
}

/// Returns the delivery's name once the result is in the log.
async fn attempt(host: Arc<dyn Host>, scope: Scope, name: String) -> String {
    let delivery = host.view().now().state.document::<HttpDelivery>(&scope, &name);
    let Some(HttpDelivery { url, headers, body, failures, .. }) = delivery else { return name };
    let headers: Vec<_> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let (status, problem) = match timeout(OUTBOX_RESPONSE_MAX, crate::services::http::post(&url, &headers, body)).await
    {
        Ok(Ok((response, _))) => (response.status().as_u16(), format!("responded with {}", response.status())),
        Ok(Err(problem)) => (0, problem),
        Err(_) => (0, "didn't respond in time".to_owned()),
    };
    if !(200..300).contains(&status) {
        tracing::warn!(owner = outbox::owner(&name), attempt = failures + 1, "an HTTP endpoint {problem}");
    }
    let result = DeliveryAttempt { name, failures, status: status.into() };
    let call = Command::Call(Call { operation: outbox::RECORD_ATTEMPT.to_owned(), request: result.encode_to_vec() });
    host.insist(&Caller::root(scope), &call).await;
    result.name
}
