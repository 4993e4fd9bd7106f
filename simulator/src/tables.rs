//! Reads and writes of the services that tables declare.

use drydock_kit::proto::recorded::{Answer, ReadResourceRequest, WriteResourceRequest};
use drydock_proto::Operation as _;
use drydock_state::command::Call;
use drydock_state::{Command, Outcome, State};
use prost::Message as _;
use serde_json::Value;

use crate::scope;

/// The response to a read, or `None` if the read is refused.
pub fn read(state: &State, service: &str, operation: &str, request: &Value) -> Option<Value> {
    let request =
        ReadResourceRequest { service: service.into(), operation: operation.into(), request: request.to_string() };
    let response = state.read(&scope(), state.now(), ReadResourceRequest::PATH, &request.encode_to_vec())?.ok()?;
    serde_json::from_str(&Answer::decode(response.as_slice()).ok()?.json).ok()
}

/// The command for a write.
pub fn write(service: &str, operation: &str, request: &Value) -> Command {
    let request =
        WriteResourceRequest { service: service.into(), operation: operation.into(), request: request.to_string() };
    Command::Call(Call { operation: WriteResourceRequest::PATH.to_owned(), request: request.encode_to_vec() })
}

/// The response to a write that has succeeded.
pub fn response(outcome: &Outcome) -> Option<Value> {
    let Outcome::Answered(response) = outcome else { return None };
    serde_json::from_str(&Answer::decode(&**response).ok()?.json).ok()
}
