//! Carries out writes on a state in memory, by the same [path](crate::path) as a controller.

use drydock_kit::{AwsError, Call, Leader, MockKeyring, Origin, Query, Scope, refused};
use drydock_state::command::SCHEMA;
use drydock_state::{Command, Envelope, Outcome, State};

use crate::Request;
use crate::path::{Decision, decide};
use crate::restrictions::Sender;

/// A state that has no log, so that a check can try requests on it. Its time stands still.
pub struct DryRun<'a> {
    /// The state, which is usually a copy.
    pub state: &'a mut State,
    /// The region and the account of requests.
    pub scope: &'a Scope,
    /// The time of every entry.
    pub now: u64,
}

impl DryRun<'_> {
    /// The seed of the next entry. It differs for each entry, and is the same in each run.
    #[must_use]
    pub fn seed(state: &State) -> u128 {
        state.applied_index().into()
    }

    /// Carries out a stack's write. The caller may [apply](Self::apply) the returned records.
    ///
    /// # Errors
    /// AWS's exception.
    pub fn write(&mut self, request: Request) -> Result<(Outcome, Vec<Call>), AwsError> {
        let seed = Self::seed(self.state);
        let query = Query::at(self.state, self.scope, self.now);
        let Decision { command, records } =
            decide(&Leader::new(query, &MockKeyring(seed), seed), request, Sender::Stack)?;
        Ok((self.apply(command)?, records))
    }

    /// Applies a command as the next entry of the account's root user.
    ///
    /// # Errors
    /// AWS's exception.
    pub fn apply(&mut self, command: Command) -> Result<Outcome, AwsError> {
        let term = self.state.applied_term().max(1);
        let envelope = Envelope {
            epoch: term,
            now_ms: self.now,
            seed: Self::seed(self.state),
            schema: SCHEMA,
            scope: self.scope.clone(),
            caller: format!("arn:aws:iam::{}:root", self.scope.account),
            command,
        };
        match self.state.apply(self.state.applied_index() + 1, term, &envelope).map(|applied| applied.outcome) {
            Ok(Outcome::Refused(error)) => Err(error),
            Ok(outcome) => Ok(outcome),
            Err(halt) => Err(refused(
                Origin::Machine,
                "InternalFailure",
                format!("A defect in Drydock has interrupted the request: {halt}"),
            )),
        }
    }
}
