//! How a leader takes the calls of clients.

use drydock_consensus::ProposeError;
use drydock_consensus::core::Input;
use drydock_kit::Origin::Gap;
use drydock_kit::{Query, refused};
use drydock_leader::{Fate, Moment};
use drydock_requests::path::Decision;
use drydock_requests::{Request, entrance};
use drydock_services::ALL;
use drydock_state::{Command, Millis, Outcome};

use super::clients::{caller_of, is_completed};
use super::{Call, Controller, Out, Waits};
use crate::shell::{self, Failure, RECORDER};

impl Controller {
    /// A client's command, or a strong read.
    pub(crate) fn call(&mut self, call: Call, command: Option<Command>, now: Moment) {
        let Some(term) = self.leads_now() else {
            return self.out.push(Out::Answer(call, Fate::Unavailable("not the leader".to_owned())));
        };
        let Some(command) = command else {
            let tag = self.tag(Waits::CallRead(call));
            return self.inbox.push(Input::Read { tag });
        };
        if self.beat(now) {
            return self.out.push(Out::Answer(call, Fate::Unavailable("it may have waited".to_owned())));
        }
        let command = self.taken(call, command, now);
        self.write(call, command, term, false, now);
    }

    /// Proposes a client's command, or refuses it once it is `confirmed` that this controller leads: a state that is an old one may
    /// lack what the command needs.
    pub(super) fn write(&mut self, call: Call, command: Command, term: u64, confirmed: bool, now: Moment) {
        let seed = self.random.wide();
        if self.next_schema() < self.state.schema_of(&command) {
            let why = "not all controllers have this release".to_owned();
            return self.out.push(Out::Answer(call, Fate::Unavailable(why)));
        }
        let now_ms = self.now_ms(now);
        match self.decide(call, &command, now_ms, seed) {
            Ok(Decision { command, records }) => {
                self.propose(Waits::Call(call, records), term, (now_ms, seed), caller_of(&command), command)
            }
            Err(Failure::NoKey) => {
                let why = "others couldn't read what is encrypted here".to_owned();
                self.out.push(Out::Answer(call, Fate::Unavailable(why)));
            }
            Err(Failure::Refused(error)) if confirmed => {
                let outcome = Outcome::Refused(error);
                self.out.push(Out::Answer(call, Fate::Applied { index: self.index, outcome }));
            }
            Err(Failure::Refused(_)) => {
                let tag = self.tag(Waits::Doubted(call, Box::new(command)));
                self.inbox.push(Input::Read { tag });
            }
        }
    }

    /// The command for the log. A request to a service passes the entrance, like that of a gRPC client. A rehearsal's director prepares
    /// its requests itself, and the internal writes of controllers have no rpc.
    fn decide(&mut self, call: Call, command: &Command, now_ms: Millis, seed: u128) -> Result<Decision, Failure> {
        if self.has_entrance
            && let Command::Call(write) = command
            && let Some(request) = Request::decode(&ALL, &write.operation, &write.request)
        {
            let request = request.map_err(|error| refused(Gap, "SerializationException", error.to_string()))?;
            let query = Query::at(&self.state, &self.scope, now_ms);
            let request =
                if is_completed(&request) { request } else { entrance::admit(&ALL, &request)?.unwrap_or(request) };
            let prepared = shell::decide(
                query,
                request,
                self.sealing_key(),
                seed,
                drydock_requests::restrictions::Sender::Client,
            )?;
            self.out.push(Out::Prepared(call, Box::new(prepared.command.clone())));
            return Ok(prepared);
        }
        let sealed = self.sealed(command.clone()).ok_or(Failure::NoKey)?;
        let command = drydock_reconcile::command_for(&self.state, &self.scope, sealed, seed)?;
        Ok(Decision { command, records: Vec::new() })
    }

    /// Answers a write, and proposes the records of its restrictions if it has succeeded. A change of the leader loses the records.
    pub(super) fn answer_write(&mut self, call: Call, fate: Fate, records: Vec<drydock_kit::Call>) {
        if matches!(&fate, Fate::Applied { outcome, .. } if !matches!(outcome, Outcome::Refused(_)))
            && let Some(term) = self.leads_now()
        {
            for record in records {
                let stamp = (self.now_ms(self.turn_at), self.random.wide());
                self.propose(Waits::Nobody, term, stamp, RECORDER, Command::Call(record));
            }
        }
        self.out.push(Out::Answer(call, fate));
    }
}

pub(super) fn fate_of(error: &ProposeError) -> Fate {
    let text = error.to_string();
    match error {
        ProposeError::NotLeader { .. } | ProposeError::Superseded => Fate::Unavailable(text),
        ProposeError::Overloaded => Fate::Overloaded(text),
        ProposeError::TooLarge { .. } | ProposeError::Empty => Fate::Rejected(text),
        ProposeError::Unknown | ProposeError::Stopped => Fate::Unknown(text),
    }
}
