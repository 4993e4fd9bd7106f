//! Writes of tables that are too large for one entry of the log. [`drydock_messaging::parts`] stores and assembles the parts for all
//! services, because released logs have those writes under SQS's name.

use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::table;
use drydock_messaging::parts;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::{Command, Outcome};
use prost::Message as _;

use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Draft, Host};

/// On the leader, writes the parts of a large write. Returns the request that completes the write, or `None` if it fits one entry.
pub(crate) async fn in_parts(host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
    if request.encoded_len() <= parts::PART_BYTES {
        return Ok(None);
    }
    // The parts of a refused request would take the room of other requests until they expire.
    host.dry_run(request, caller).await?;
    let Some(write) = as_logged(host, request, caller)? else { return Ok(None) };
    store(host, &write, caller).await
}

/// Like [`in_parts`], for a write that the leader has composed.
pub(super) async fn store(
    host: &dyn Host,
    write: &WriteResourceRequest,
    caller: &Caller,
) -> Result<Option<Request>, ApiError> {
    let Some((parts, last)) = parts::split(write, host.seed()) else { return Ok(None) };
    for part in parts {
        let caller = Caller::named(caller.scope.clone(), caller.principal.clone());
        if let Outcome::Refused(error) = host.propose(caller, Command::Call(part)).await? {
            return Err(error.into());
        }
    }
    Ok(Some(Request::by_name(&ALL, "sqs", parts::ASSEMBLE, &last)?))
}

/// A table's write as it would enter the log, after the leader's checks and changes.
fn as_logged(host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<WriteResourceRequest>, ApiError> {
    let version = host.view().now();
    let draft = Draft { state: &version.state, caller, seed: host.seed() };
    match draft.command(host, request.clone())? {
        Command::Call(call) if call.operation == table::WRITE => {
            WriteResourceRequest::decode(&*call.request).map(Some).map_err(|_| unexpected(request.name().1))
        }
        _ => Ok(None),
    }
}
