//! Takes the director's requests along the same path as a controller.

use drydock_kit::Query;
use drydock_requests::Request;
use drydock_simulator::shell::{self, Failure};
use drydock_state::{Command, Outcome};

use super::Director;
use crate::scope;

impl Director<'_> {
    /// Carries out a write that has passed the entrance.
    pub(super) fn carry_out_request(&mut self, request: Request) -> Result<Outcome, String> {
        let operation = request.name().1.to_owned();
        let state = self.state();
        let decision = match shell::decide(
            Query::at(&state, &scope(), state.now()),
            request,
            None,
            0,
            drydock_requests::restrictions::Sender::Client,
        ) {
            Ok(decision) => decision,
            Err(Failure::Refused(error)) => return Err(format!("{operation} is refused: {error}")),
            Err(Failure::NoKey) => return Err(format!("{operation} needs a key for secrets")),
        };
        let outcome = self.ask(decision.command).map_err(|text| text.replace("Call is", &format!("{operation} is")))?;
        for record in decision.records {
            self.ask(Command::Call(record))?;
        }
        Ok(outcome)
    }
}
