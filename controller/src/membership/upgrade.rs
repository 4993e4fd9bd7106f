//! The end of an upgrade. The log stays in the schema of the release before, so that each controller can return to it, until all have
//! this release and somebody uses what is new in it, or says so.

use std::sync::atomic::Ordering;

use drydock_model::error::AwsError;
use drydock_proto::control::FinishUpgradeResponse;
use drydock_state::command::SCHEMA;
use drydock_state::{Command, Envelope, Outcome};
use futures_util::future::join_all;
use tonic::Code;

use crate::core::Core;
use crate::limits::MEMBERSHIP_MAX;
use crate::replica::view::Version;
use crate::requests::caller::Caller;
use crate::requests::errors::ApiError;
use crate::requests::propose::Stamp;

/// Why something waits for an upgrade to be over.
pub(crate) const UPGRADE_FIRST: &str = "this can be done once all controllers have this release: upgrade the others";

impl Core {
    /// The schema of the entries that this controller would write now: all others can read it.
    pub(crate) fn next_schema(&self) -> u32 {
        self.view.now().state.next_schema(0)
    }

    /// The same of a [`Command::NewEpoch`], the one entry that raises it.
    pub(crate) fn wanted_schema(&self) -> u32 {
        let known = if self.finishes_upgrade.load(Ordering::Acquire) { self.links.schema_of_all(self.me) } else { 0 };
        self.view.now().state.next_schema(known)
    }

    /// Whether the release before reads the whole log.
    pub(crate) fn can_go_back(&self) -> bool {
        self.next_schema() < SCHEMA
    }

    /// Whether what is new only waits for somebody to want it.
    pub(crate) fn can_finish_upgrade(&self) -> bool {
        self.can_go_back() && self.links.schema_of_all(self.me) == SCHEMA
    }

    /// Lets the reconciler raise the schema at its next turn.
    pub(crate) fn begin_what_is_new(&self, by: &str) {
        if self.can_finish_upgrade() && !self.finishes_upgrade.swap(true, Ordering::AcqRel) {
            tracing::warn!(by, "the upgrade ends: the release before can't read the log any more");
        }
    }

    /// Whoever asked for it was told that it hasn't happened.
    pub(crate) fn forget_what_is_new(&self) {
        self.finishes_upgrade.store(false, Ordering::Release);
    }

    /// Ends the upgrade, whichever controller leads. Afterwards this replica has what is new.
    pub(crate) async fn finish_upgrade(&self) -> Result<FinishUpgradeResponse, ApiError> {
        // A leader of the release before would say that there is no such method.
        if self.leaderships.now().leader.is_some_and(|leader| self.links.is_before(leader, SCHEMA)) {
            return Err(too_early());
        }
        let finished: FinishUpgradeResponse = self.membership("FinishUpgrade", &()).await?;
        self.read_at_least(finished.index, MEMBERSHIP_MAX).await?;
        Ok(finished)
    }

    /// Ends it as the leader. The reconciler writes the entry, between two plans.
    pub(crate) async fn finish_upgrade_here(&self, by: &str) -> Result<FinishUpgradeResponse, ApiError> {
        if self.can_go_back() {
            // One that doesn't answer may be on its way back.
            let members = self.directory.now();
            let silent = join_all(members.by_id.values().map(|member| self.answers(member.id))).await.contains(&false);
            if silent || !self.can_finish_upgrade() {
                return Err(too_early());
            }
        }
        self.begin_what_is_new(by);
        let mut applied = self.view.subscribe();
        self.dirty.add(Default::default());
        let begun = applied.wait_for(|_| !self.can_go_back());
        match tokio::time::timeout(MEMBERSHIP_MAX, begun).await {
            Ok(Ok(index)) => Ok(FinishUpgradeResponse { index: *index }),
            _ => {
                self.forget_what_is_new();
                Err(ApiError::Unavailable("no leader has ended the upgrade yet; retry".to_owned()))
            }
        }
    }

    /// Whether this release carries a command out that the one before refuses.
    ///
    /// # Errors
    /// Both refuse it, for different reasons: this release's is the true one.
    pub(crate) fn is_new(&self, stamp: &Stamp, caller: &Caller, command: &Command) -> Result<bool, ApiError> {
        // Deleting what is gone is forgiven now, and scripts do it by accident.
        if matches!(command, Command::DeleteCluster(_) | Command::DeleteService(_)) {
            return Ok(false);
        }
        let version = self.view.now();
        let refusal = |schema| refusal(&version, stamp, caller, command, schema);
        let Some(before) = refusal(version.state.schema()) else { return Ok(false) };
        match refusal(SCHEMA) {
            Some(now) if now != before => Err(now.into()),
            now => Ok(now.is_none()),
        }
    }
}

/// Applies a command to a copy of the state, and returns the reason if the command is refused.
pub(crate) fn refusal(
    version: &Version,
    stamp: &Stamp,
    caller: &Caller,
    command: &Command,
    schema: u32,
) -> Option<AwsError> {
    let (scope, principal) = (caller.scope.clone(), caller.principal.clone());
    let (epoch, now_ms, seed) = (stamp.term, stamp.now_ms, stamp.seed);
    let envelope = Envelope { epoch, now_ms, seed, schema, scope, caller: principal, command: command.clone() };
    match version.state.clone().apply(version.index + 1, epoch, &envelope).ok()?.outcome {
        Outcome::Refused(error) => Some(error),
        _ => None,
    }
}

fn too_early() -> ApiError {
    let message = format!("{UPGRADE_FIRST}, and start or remove those that are down");
    ApiError::Refused { code: Code::FailedPrecondition, message }
}
