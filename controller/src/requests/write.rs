//! The path of a write (ARCHITECTURE §3): to the leader, once; decided, proposed, applied there; answered from the state as of
//! its entry. Only what surely wasn't written is tried again.
//!
//! The futures of the rarer branches are boxed, because every write would otherwise allocate and copy room for them.

use drydock_requests::{Request, path};
use drydock_service_io::host::answers::{Answer, Proposed};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::{ApiError, UPGRADE_FIRST};
use drydock_service_io::host::invocations::Invocation;
use drydock_service_io::host::leadership::Where;
use drydock_service_io::{Client, Draft, restrictions};
use drydock_services::ALL;
use drydock_state::command::SCHEMA;
use drydock_state::services::Services as _;
use drydock_state::{Command, Outcome, State};
use tokio::time::Instant;

use crate::core::Core;
use crate::limits::{LEADER_RETRY, LEADER_WAIT_MAX, OWN_WRITE_WAIT_MAX, REBIND_MAX};
use crate::membership::upgrade::Cause;

impl Core {
    /// Carries out a write that a client has sent.
    ///
    /// # Errors
    /// See [`Self::write`].
    pub(crate) async fn write_for_client(&self, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        let label = request.label();
        self.metrics.incidents.contain(&label, self.services.of(&request).serve_write(self, request, client)).await
    }

    /// Carries out a write, wherever the leader is.
    ///
    /// # Errors
    /// ECS's exception; or nothing was written (no leader, too much under way); or its fate isn't known.
    pub(crate) async fn write(&self, request: Request, caller: &Caller) -> Result<Answer, ApiError> {
        let _admitted = self.admission.enter(request.encoded_len())?;
        path::check(&request, &caller.scope)?;
        let invocation = Invocation::of_write(caller, &request);
        let caller = if invocation == caller.invocation { caller } else { &Caller { invocation, ..caller.clone() } };
        let until = Instant::now() + LEADER_WAIT_MAX;
        loop {
            let leader = self.leaderships.find(self.me, until.saturating_duration_since(Instant::now())).await;
            self.standstill.check(&self.clock)?;
            let refused = match leader {
                None => return Err(no_leader()),
                Some(Where::Here { term }) => match self.write_here(&request, caller, term).await {
                    Err(refused @ ApiError::Unavailable(_)) => refused,
                    done => return done,
                },
                // It would say that there is no such operation.
                Some(Where::There(leader))
                    if matches!(request, Request::Call(_))
                        && self.links.is_before(leader, ALL.since(request.method())) =>
                {
                    ApiError::Unavailable(UPGRADE_FIRST.to_owned())
                }
                Some(Where::There(leader)) => match Box::pin(self.forward(leader, &request, caller)).await {
                    Err(refused @ ApiError::Unavailable(_)) => refused,
                    // All tables share one rpc, so only its response shows that an older leader lacks the operation.
                    Err(error)
                        if error.exception() == "UnknownOperationException" && self.links.is_before(leader, SCHEMA) =>
                    {
                        ApiError::Unavailable(UPGRADE_FIRST.to_owned())
                    }
                    done => return self.seen_here(done?).await,
                },
            };
            if Instant::now() >= until {
                return Err(refused);
            }
            // Surely not written: a leader that steps down, or one that is gone. The next is known soon.
            tokio::time::sleep(LEADER_RETRY).await;
        }
    }

    /// Carries out a write as the leader of a term. [`ApiError::Unavailable`]: surely not written.
    pub(crate) async fn write_here(&self, request: &Request, caller: &Caller, term: u64) -> Result<Answer, ApiError> {
        self.migrated().await?;
        let hooks = self.services.of(request);
        let records = match restrictions::judge(self, &caller.scope, request, restrictions::Sender::Client) {
            Ok(records) => records,
            // A retry may conflict with its own earlier attempt.
            Err(error) => {
                return self.earlier_attempt(&self.view.now().state, request, caller)?.ok_or_else(|| error.into());
            }
        };
        let served = hooks.serve_on_leader(self, request, caller).await;
        if matches!(served, Err(ApiError::Aws(_))) {
            // This refusal doesn't pass through the log, so nothing else would show that this leader has been cut off.
            Box::pin(self.read_strong()).await?;
        }
        if let Some(response) = served? {
            restrictions::record(self, &caller.scope, records).await;
            return Ok(Answer { response, index: self.view.index() });
        }
        if caller.invocation.is_retry {
            // After it, all that an earlier leader got into the log is applied here.
            let version = Box::pin(self.read_strong()).await?;
            if let Some(answer) = self.earlier_attempt(&version.state, request, caller)? {
                return Ok(answer);
            }
        }
        let prepared = hooks.prepare(self, request, caller).await?;
        let request = prepared.as_ref().unwrap_or(request);
        for _ in 0..REBIND_MAX {
            let stamp = self.stamp(term);
            let command = self.decide(request, caller, stamp.seed).await?;
            if self.can_finish_upgrade() && self.is_new(&stamp, caller, &command)? {
                Box::pin(self.finish_upgrade_here(Cause::Write(caller, request.operation()))).await?;
                continue;
            }
            let (proposed, version) = self.propose_with_state(stamp, caller.clone(), command).await?;
            match proposed.outcome {
                // Others took the instances in the meantime: decide anew, on a state that has seen that.
                Outcome::Rebind(_) => {}
                // An earlier attempt that was still under way may be the very reason, as with a lock.
                Outcome::Refused(error) => {
                    return self.earlier_attempt(&version.state, request, caller)?.ok_or_else(|| error.into());
                }
                outcome => {
                    let response = path::written(&version.state, &caller.scope, request, outcome)?;
                    restrictions::record(self, &caller.scope, records).await;
                    return Ok(Answer { response, index: proposed.index });
                }
            }
        }
        Err(ApiError::Overloaded("the instances chosen were taken by others again and again; retry".to_owned()))
    }

    /// The command of a write that its service has prepared.
    pub(crate) async fn decide(&self, request: &Request, caller: &Caller, seed: u128) -> Result<Command, ApiError> {
        self.authorize_prepared(caller, request)?;
        let decided = self.command(&self.view.now().state, request, caller, seed);
        match decided {
            // One that no longer leads doesn't know it at once: what its state lacks may be there.
            Err(ApiError::Aws(_)) => self.command(&Box::pin(self.read_strong()).await?.state, request, caller, seed),
            decided => decided,
        }
    }

    /// The answer to a retry of which an earlier attempt was carried out.
    fn earlier_attempt(&self, state: &State, request: &Request, caller: &Caller) -> Result<Option<Answer>, ApiError> {
        let earlier = caller.invocation.is_retry.then(|| self.invocations.find(caller.invocation.number)).flatten();
        let Some(Proposed { index, outcome }) = earlier else { return Ok(None) };
        Ok(Some(Answer { response: path::written(state, &caller.scope, request, outcome)?, index }))
    }

    /// The command of a write as it is decided by a version of the state, with all that must not be in the log in the clear sealed.
    fn command(&self, state: &State, request: &Request, caller: &Caller, seed: u128) -> Result<Command, ApiError> {
        Draft { state, caller, seed }.command(self, request.clone())
    }

    /// Lets this replica catch up with a write that the leader carried out, so that the client's next read here sees it.
    async fn seen_here(&self, answer: Answer) -> Result<Answer, ApiError> {
        // Late or not, the write is done.
        let _ = self.view.at_least(answer.index, OWN_WRITE_WAIT_MAX).await;
        Ok(answer)
    }
}

/// Says nothing of what was written: this attempt wrote nothing, and the client may have made others.
fn no_leader() -> ApiError {
    ApiError::Unavailable(format!(
        "no controller has led for {LEADER_WAIT_MAX:?}: a majority of the controllers must be up; retry then"
    ))
}
