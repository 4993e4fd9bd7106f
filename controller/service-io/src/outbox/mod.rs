//! Makes the HTTP requests that are due in the outbox (`drydock_kit::outbox`), and writes the result of each attempt to the log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use drydock_access::outside::Policies;
use drydock_kit::outbox::{self, DeliveryAttempt, HttpDelivery};
use drydock_model::arn::Scope;
use drydock_state::command::Call;
use drydock_state::{Command, Millis, State};
use futures_util::future::try_join_all;
use http::StatusCode;
use prost::Message as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::holds::Route;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::incidents::joined;
use crate::http::{Purpose, post};
use crate::limits::{OUTBOX_ATTEMPTS_MAX, OUTBOX_ATTEMPTS_PER_OWNER_MAX, OUTBOX_PAUSE, OUTBOX_RESPONSE_MAX};
use crate::{Hooks, Host, holds};

/// The names of the deliveries that are being attempted, by owner.
#[derive(Default)]
struct InProgress(BTreeMap<String, Vec<String>>);

impl InProgress {
    /// Takes up to `room` deliveries that are due. Also returns the time until the next delivery is due.
    fn take(&mut self, state: &State, now: Millis, room: usize) -> (Vec<(Scope, String)>, Duration) {
        let (mut taken, mut wait) = (Vec::new(), Duration::MAX);
        let held = held(state, &Policies::of(state));
        for scope in state.scopes() {
            for (due_at, name) in outbox::schedule(state, scope) {
                if due_at > now {
                    wait = wait.min(Duration::from_millis(due_at - now));
                }
                if due_at > now || taken.len() == room {
                    break;
                }
                let owner = outbox::owner(name);
                if held.contains_key(owner) {
                    continue;
                }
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
    let request = post(Purpose::Delivery(&*host), &url, &headers, body);
    let (status, problem) = match timeout(OUTBOX_RESPONSE_MAX, request).await {
        Ok(Ok((response, _))) => (response.status().as_u16(), format!("responded with {}", response.status())),
        Ok(Err(problem)) => (0, problem),
        Err(_) => (0, "didn't respond in time".to_owned()),
    };
    if !(200..300).contains(&status) {
        tracing::warn!(owner = outbox::owner(&name), attempt = failures + 1, "an HTTP endpoint {problem}");
    }
    let result = DeliveryAttempt { name, failures, status: status.into() };
    host.insist(&Caller::root(scope), &record(&result)).await;
    result.name
}

fn record(attempt: &DeliveryAttempt) -> Command {
    Command::Call(Call { operation: outbox::RECORD_ATTEMPT.to_owned(), request: attempt.encode_to_vec() })
}

/// The subscriptions whose deliveries are held, by ARN. A subscription's endpoint never changes, so one delivery speaks for all.
pub(super) fn held<'a>(state: &'a State, policies: &Policies) -> BTreeMap<&'a str, Route> {
    let mut routes = BTreeMap::new();
    if policies.is_empty() {
        return routes;
    }
    let mut seen = BTreeSet::new();
    for scope in state.scopes() {
        for (_, name) in outbox::schedule(state, scope).filter(|(_, name)| seen.insert(outbox::owner(name))) {
            let delivery = state.document::<HttpDelivery>(scope, name);
            if let Some(host) = delivery.and_then(|delivery| holds::held_host(policies, &delivery.url)) {
                let owner = outbox::owner(name);
                let topic = owner.split(':').nth(5).unwrap_or(owner);
                routes.insert(owner, Route { host, sender: format!("the SNS topic {topic}") });
            }
        }
    }
    routes
}

/// On the leader, gives up the deliveries that only this project holds. A topic can outlive its stack, and removing the project must not
/// send them.
pub async fn discard_held(host: &dyn Host, project: &str) -> Result<(), ApiError> {
    let version = host.view().now();
    let policies = Policies::of(&version.state);
    let mut routes = held(&version.state, &policies);
    routes.retain(|_, route| policies.objectors(&route.host) == [project]);
    let mut refusals = Vec::new();
    for scope in version.state.scopes() {
        for owner in routes.keys() {
            for (name, delivery) in version.state.documents_from::<HttpDelivery>(scope, &format!("{owner}/"), "") {
                let status = StatusCode::FORBIDDEN.as_u16().into();
                refusals.push((scope, DeliveryAttempt { name: name.to_owned(), failures: delivery.failures, status }));
            }
        }
    }
    for batch in refusals.chunks(OUTBOX_ATTEMPTS_MAX) {
        let proposals: Vec<_> = batch
            .iter()
            .map(|(scope, refusal)| host.propose(Caller::root(Scope::clone(scope)), record(refusal)))
            .collect();
        try_join_all(proposals).await?;
    }
    Ok(())
}
