//! The end of an upgrade. The log stays in the schema of the release before, so that each controller can return to it, until all have
//! this release and somebody stores what is new in it, or says so. Neither a read nor a refused write ends an upgrade.

use std::sync::Arc;

use drydock_model::error::AwsError;
use drydock_proto::control::{FinishUpgradeResponse, Origin};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::{ApiError, UPGRADE_FIRST};
use drydock_service_io::host::opaque::Opaque;
use drydock_service_io::host::view::Version;
use drydock_state::command::SCHEMA;
use drydock_state::{Command, Envelope, Outcome, State};
use futures_util::future::join_all;
use tonic::Code;

use crate::core::Core;
use crate::limits::MEMBERSHIP_MAX;
use crate::requests::propose::Stamp;

/// What ends an upgrade.
#[derive(Clone, Copy)]
pub(crate) enum Cause<'a> {
    /// `drydock controller finish-upgrade`.
    Command,
    /// A change that the release before can't store, with the name of its operation.
    Write(&'a Caller, &'a str),
}

impl Core {
    /// The schema of the entries that this controller would write now: all others can read it.
    pub(crate) fn next_schema(&self) -> u32 {
        self.view.now().state.next_schema(0)
    }

    /// The same of a [`Command::NewEpoch`], the one entry that raises it.
    pub(crate) fn wanted_schema(&self) -> u32 {
        let known = if self.finishes_upgrade.load().is_some() { self.links.schema_of_all(self.me) } else { 0 };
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
    fn begin_what_is_new(&self, cause: Cause<'_>) {
        if !self.can_finish_upgrade() || self.finishes_upgrade.load().is_some() {
            return;
        }
        let mut author = Caller::named(self.scope.clone(), "controller".to_owned());
        let by = match cause {
            // The port that has taken the command adds it to the audit trail.
            Cause::Command => "finish-upgrade",
            Cause::Write(caller, operation) => {
                let action = if caller.origin.action.is_empty() { operation } else { &caller.origin.action };
                author.principal.clone_from(&caller.principal);
                author.origin = Origin {
                    action: "drydock:FinishUpgrade".to_owned(),
                    resource: action.to_owned(),
                    ..caller.origin.clone()
                };
                action
            }
        };
        self.finishes_upgrade.store(Some(Arc::new(author)));
        tracing::warn!(by, "the upgrade ends: the release before can't read the log any more");
    }

    /// Whoever asked for it was told that it hasn't happened.
    pub(crate) fn forget_what_is_new(&self) {
        self.finishes_upgrade.store(None);
    }

    /// Ends the upgrade, whichever controller leads. Afterwards this replica has what is new.
    pub(crate) async fn finish_upgrade(&self) -> Result<FinishUpgradeResponse, ApiError> {
        // A leader of the release before would consider its own schema the newest.
        if self.leaderships.now().leader.is_some_and(|leader| self.links.is_before(leader, SCHEMA)) {
            return Err(too_early());
        }
        let finished: FinishUpgradeResponse = self.membership("FinishUpgrade", &()).await?;
        self.read_at_least(finished.index, MEMBERSHIP_MAX).await?;
        Ok(finished)
    }

    /// Ends it as the leader. The reconciler writes the entry, between two plans.
    pub(crate) async fn finish_upgrade_here(&self, cause: Cause<'_>) -> Result<FinishUpgradeResponse, ApiError> {
        self.migrated().await?;
        if self.can_go_back() {
            // One that doesn't answer may be on its way back.
            let members = self.directory.now();
            let silent = join_all(members.by_id.values().map(|member| self.works(member.id))).await.contains(&false);
            if silent || !self.can_finish_upgrade() {
                return Err(too_early());
            }
        }
        self.begin_what_is_new(cause);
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

    /// A copy of a state as the end of the upgrade would leave it.
    fn preview_upgrade(&self, state: &State) -> State {
        let epoch = state.epoch();
        let envelope = Envelope {
            epoch,
            now_ms: state.now(),
            seed: 0,
            schema: SCHEMA,
            scope: self.scope.clone(),
            caller: String::new(),
            command: Command::NewEpoch,
        };
        let mut preview = state.clone();
        // This command is never refused, and the index follows the state's own.
        drop(preview.apply(state.applied_index() + 1, epoch, &envelope));
        preview
    }

    /// Why a command would be refused even if the upgrade were finished.
    pub(crate) fn refusal_after_upgrade(&self, stamp: &Stamp, caller: &Caller, command: &Command) -> Option<AwsError> {
        let state = self.preview_upgrade(&self.view.now().state);
        refusal(&Version { index: state.applied_index(), state: Opaque::new(state) }, stamp, caller, command, SCHEMA)
    }

    /// Whether this release carries a command out that the one before refuses.
    ///
    /// # Errors
    /// Both refuse it, for different reasons: this release's is the true one.
    pub(crate) fn is_new(&self, stamp: &Stamp, caller: &Caller, command: &Command) -> Result<bool, ApiError> {
        let version = self.view.now();
        let Some(before) = refusal(&version, stamp, caller, command, version.state.schema()) else { return Ok(false) };
        match self.refusal_after_upgrade(stamp, caller, command) {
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
