//! A write of items on the leader: lock the items, evaluate the request, and propose its effects.

use std::sync::Arc;
use std::time::Duration;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::proto::recorded::{self, WriteResourceRequest};
use drydock_kit::{Call, Scope, refused};
use drydock_requests::Request;
use drydock_state::{Command, Outcome};
use drydock_storage::dynamodb::commit::{self, Commit};
use prost::Message as _;

use super::DynamoDb;
use super::engine::Evaluation;
use super::locks::Guard;
use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::invocations::Invocation;
use crate::limits::INVOCATION_BYTES_MAX;
use crate::{Host, parts};

/// The evaluations of a write whose items keep changing. The write is then throttled.
const ATTEMPTS_MAX: usize = 8;
/// A write that has waited this long for the earlier writes of its items is throttled.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(10);
/// A timer's locks are released after this time, even if its entry hasn't been applied.
const TIMER_LOCK_MAX: Duration = Duration::from_secs(1);
/// The JSON of all items that one request writes. A request that writes more is refused.
const COMMIT_BYTES_MAX: usize = 32 * 1_024 * 1_024;

struct Decision {
    commit: Commit,
    /// JSON.
    response: String,
    locks: Guard,
}

fn contended() -> ApiError {
    ApiError::Overloaded("too many requests write the same items; retry".to_owned())
}

impl DynamoDb {
    /// Carries out a client's write, and returns the JSON of its response.
    pub(super) async fn write(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<String, ApiError> {
        for _ in 0..ATTEMPTS_MAX {
            let Some(mut decision) = self.decide(host, request, caller).await? else { continue };
            if !decision.commit.has_effect() {
                return Ok(decision.response);
            }
            let mut proposer = caller.clone();
            // Every controller remembers the responses to calls that SDKs may repeat, but only small ones.
            if caller.invocation.number != 0 && decision.response.len() <= INVOCATION_BYTES_MAX {
                decision.log_response()?;
            } else {
                proposer.invocation = Invocation::default();
            }
            let command = command(host, Arc::new(decision.commit), caller).await?;
            match host.propose(proposer, command).await? {
                Outcome::Rebind(_) => {}
                Outcome::Refused(error) => return Err(error.into()),
                _ => return Ok(decision.response),
            }
        }
        Err(contended())
    }

    /// The command for a timer's write, which enters the log together with the timer's document.
    pub(super) async fn command_for_timer(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Command, ApiError> {
        let mut decision = self.decide(host, request, caller).await?.ok_or_else(contended)?;
        decision.log_response()?;
        let commit = Arc::new(decision.commit);
        let command = command(host, Arc::clone(&commit), caller).await?;
        if commit.has_effect() {
            let holding = hold(host.shared(), caller.scope.clone(), commit, decision.locks);
            tokio::spawn(tokio::time::timeout(TIMER_LOCK_MAX, holding));
        }
        Ok(command)
    }

    /// `None` if the request must be evaluated again.
    async fn decide(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Decision>, ApiError> {
        let scope = &caller.scope;
        let plan = super::plan(host, request, caller).await?;
        let locks = tokio::time::timeout(LOCK_WAIT_MAX, self.locks.acquire(plan.locks())).await;
        let locks = locks.map_err(|_| contended())?;
        // After a strong read, all that an earlier leader got into the log is applied here.
        let version = if caller.invocation.is_retry { host.read_strong().await? } else { host.view().now() };
        if let Some(Outcome::Answered(answer)) = host.earlier_outcome(caller) {
            let response = recorded::Answer::decode(&*answer)?.json;
            return Ok(Some(Decision { commit: Commit::default(), response, locks }));
        }
        if let Some((token, digest)) = &plan.token
            && let Some(known) = commit::token_digest(&version.state, scope, token, host.clock().now_ms())
        {
            if known != *digest {
                let text = "The ClientRequestToken was already used for a request with other parameters.";
                return Err(refused(Aws, "IdempotentParameterMismatchException", text).into());
            }
            let response = if plan.is_keyed { "{}" } else { r#"{"Responses":[]}"# }.to_owned();
            return Ok(Some(Decision { commit: Commit::default(), response, locks }));
        }
        let mut commit = plan.versions(&version.state);
        let Evaluation { response, writes } = self.evaluate(Arc::clone(&plan), version).await?;
        commit.token = plan.token.clone().filter(|_| response.is_ok());
        for write in writes {
            let table =
                commit.tables.get_mut(&write.table_name).ok_or_else(|| unexpected("a write without a table"))?;
            table.writes.push((write.key, write.item));
        }
        // No entry confirms such a result, and a deposed leader may have stale items.
        if !commit.has_effect() && !commit.is_current(&host.read_strong().await?.state, scope, host.clock().now_ms()) {
            return Ok(None);
        }
        Ok(Some(Decision { commit, response: response?, locks }))
    }
}

impl Decision {
    fn log_response(&mut self) -> Result<(), ApiError> {
        self.commit.response = serde_json::from_str(&self.response).map_err(|_| unexpected("the engine's response"))?;
        Ok(())
    }
}

/// Keeps the locks until the commit is applied, so that clients which keep writing an item can't starve a timer.
async fn hold(host: Arc<dyn Host>, scope: Scope, commit: Arc<Commit>, locks: Guard) {
    let mut applied = host.view().subscribe();
    while commit.is_current(&host.view().now().state, &scope, host.clock().now_ms()) {
        if applied.changed().await.is_err() {
            break;
        }
    }
    drop(locks);
}

/// The command of a commit. The parts of a large commit are written first.
async fn command(host: &dyn Host, commit: Arc<Commit>, caller: &Caller) -> Result<Command, ApiError> {
    let shared = Arc::clone(&commit);
    let json = super::compute(commit.item_bytes(), move || serde_json::to_string(&*shared)).await?;
    let json = json.map_err(|_| unexpected(commit::OPERATION))?;
    if json.len() > COMMIT_BYTES_MAX {
        let text = format!("Drydock writes at most {} MiB of items in one request.", COMMIT_BYTES_MAX >> 20);
        return Err(refused(Gap, "ValidationException", text).into());
    }
    if json.len() > drydock_messaging::parts::PART_BYTES {
        // The parts of a refused commit would take the room of other requests until they expire.
        let state = &host.view().now().state;
        commit.check_room(state, &caller.scope, state.schema())?;
    }
    let write =
        WriteResourceRequest { service: "dynamodb".to_owned(), operation: commit::OPERATION.to_owned(), request: json };
    let assembly = parts::store(host, &write, caller).await?;
    let request = assembly.map_or_else(|| write.encode_to_vec(), |assembly| assembly.encode());
    Ok(Command::Call(Call { operation: commit::ATTEMPT.to_owned(), request }))
}
