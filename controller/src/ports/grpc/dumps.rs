//! Receives the dumps of databases from agents, and stores them as blobs (`drydock_kit::managed::archive`). The bytes go straight to
//! disk, so the size of a dump doesn't affect the controller's memory.

use std::time::Duration;

use drydock_access::agents;
use drydock_consensus::Role;
use drydock_data_folder::blobs::Incoming;
use drydock_kit::managed::archive::{self, Archive, Part};
use drydock_model::arn::Scope;
use drydock_model::managed::DUMP_PART_BYTES;
use drydock_proto::agent::{AppendDumpRequest, Blob, DescribeDumpResponse};
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::host::caller::Caller;
use drydock_state::row::TaskRow;
use drydock_state::{Command, Outcome};
use tonic::{Status, Streaming};

use crate::core::Core;

/// The wait for an agent's next bytes. After that, the part is discarded and the agent sends it again.
const MESSAGE_WAIT_MAX: Duration = Duration::from_secs(60);

/// A managed task that uploads or restores a dump.
struct Transfer {
    task: TaskRow,
    scope: Scope,
    archive: Archive,
}

async fn find_transfer(core: &Core, task_arn: &str) -> Result<Transfer, Status> {
    let version = core.read_strong().await.map_err(retry_later)?;
    let missing = || Status::failed_precondition("the task transfers no dump");
    let task = agents::task_of(&version.state, task_arn).ok_or_else(missing)?;
    let (scope, archive) = archive::of_task(&version.state, task).ok_or_else(missing)?;
    Ok(Transfer { task: task.clone(), scope: scope.clone(), archive })
}

pub(super) async fn describe(core: &Core, task_arn: &str) -> Result<DescribeDumpResponse, Status> {
    let archive = find_transfer(core, task_arn).await?.archive;
    let parts = archive.parts.into_iter().map(|part| Blob { digest: part.digest, size: part.size });
    Ok(DescribeDumpResponse { parts: parts.collect(), is_complete: archive.is_complete })
}

/// Stores a part on a majority of the controllers, and then adds the part to its archive.
pub(super) async fn append(
    core: &Core,
    header: AppendDumpRequest,
    messages: Streaming<AppendDumpRequest>,
) -> Result<Blob, Status> {
    if header.size > DUMP_PART_BYTES || (header.size < DUMP_PART_BYTES && !header.is_last) {
        let text = format!("a part must have {DUMP_PART_BYTES} bytes, and only the last part may have fewer");
        return Err(Status::invalid_argument(text));
    }
    let transfer = find_transfer(core, &header.task_arn).await?;
    let leadership = core.leaderships.now();
    if leadership.role != Role::Leader {
        return Err(retry_later("this controller doesn't lead"));
    }
    let incoming = receive(core, messages, header.size).await?;
    let kept = core.keep_blob(incoming, None).await.map_err(|error| not_stored(&error))?;
    let blob = Blob { digest: kept.blob.digest.clone(), size: kept.blob.size };
    let part = Part { digest: blob.digest.clone(), size: blob.size };
    let call = archive::append_call(&transfer.task, header.offset, part, header.is_last);
    let proposal = core.propose_for(core.stamp(leadership.term), Caller::root(transfer.scope), Command::Call(call));
    if let Outcome::Refused(error) = proposal.await.map_err(retry_later)?.outcome {
        return Err(Status::failed_precondition(error.message));
    }
    core.confirm_blob(kept).await.map_err(|error| not_stored(&error))?;
    Ok(blob)
}

async fn receive(core: &Core, mut messages: Streaming<AppendDumpRequest>, size: u64) -> Result<Incoming, Status> {
    let mut incoming = core.blobs.begin().await.map_err(|error| not_stored(&error))?;
    let mut remaining = size;
    while let Some(message) = next_message(&mut messages).await? {
        let rest = remaining.checked_sub(message.data.len() as u64);
        remaining = rest.ok_or_else(|| Status::invalid_argument("the part is longer than its first message says"))?;
        incoming = incoming.with(message.data.into()).await.map_err(|error| not_stored(&error))?;
    }
    // A cancelled stream ends like a complete one.
    if remaining > 0 {
        return Err(Status::failed_precondition("the agent didn't send the whole part; see the agent's log"));
    }
    Ok(incoming)
}

pub(super) async fn next_message(
    messages: &mut Streaming<AppendDumpRequest>,
) -> Result<Option<AppendDumpRequest>, Status> {
    let message = tokio::time::timeout(MESSAGE_WAIT_MAX, messages.message()).await;
    message.map_err(|_| retry_later("the agent stopped sending the dump"))?
}

fn retry_later(reason: impl std::fmt::Display) -> Status {
    Status::unavailable(reason.to_string())
}

/// This status fails the task, so that users see the reason. The workload then tries again.
fn not_stored(error: &BlobError) -> Status {
    Status::failed_precondition(error.to_string())
}
