//! Reads and writes of the services' operations that have generated types.

use drydock_proto::Operation;
use drydock_state::command::Call;
use drydock_state::{Command, State};
use prost::Message as _;

use crate::scope;

/// The response to a read that must succeed.
pub fn read<R: Operation>(state: &State, request: &R) -> Result<R::Answer, String> {
    let response = state.read(&scope(), state.now(), R::PATH, &request.encode_to_vec());
    let response = response.ok_or_else(|| format!("no service has {}", R::PATH))?;
    let bytes = response.map_err(|error| format!("{} is refused: {error}", R::PATH))?;
    R::Answer::decode(bytes.as_slice()).map_err(|error| error.to_string())
}

/// The command for a write.
pub(crate) fn write<R: Operation>(request: &R) -> Command {
    Command::Call(Call { operation: R::PATH.to_owned(), request: request.encode_to_vec() })
}
