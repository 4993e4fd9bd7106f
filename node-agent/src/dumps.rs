//! Copies the dumps of databases between the volumes of managed tasks and the controllers. Both directions stream, and both continue
//! where an earlier attempt ended.

use std::io::{self, SeekFrom};
use std::path::Path;

use drydock_engine::{DumpTransfer, FailureKind, RuntimeError};
use drydock_model::managed::{DUMP_BYTES_MAX, DUMP_PART_BYTES};
use drydock_proto::agent::AppendDumpRequest;
use futures_util::TryStreamExt as _;
use tokio::fs::{self, File};
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use crate::store::Store;

/// The file that the engines' scripts write and read. It has this name only when it is complete.
const DUMP: &str = "dump.sql";
const PARTIAL_DUMP: &str = "partial.sql";
/// The bytes of one message of an upload.
const MESSAGE_BYTES: u64 = 256 * 1024;

#[derive(Debug, thiserror::Error)]
enum TransferError {
    #[error("{0}")]
    Disk(#[from] io::Error),
    #[error("{}", .0.message())]
    Controller(#[from] Status),
    #[error("it has more than {DUMP_BYTES_MAX} bytes")]
    TooLarge,
    #[error("its size differs from that of the controllers' copy")]
    WrongSize,
}

/// Carries out a task's transfer. `volumes` is the folder of all managed volumes.
///
/// # Errors
/// [`FailureKind::Unavailable`] if the transfer should be repeated within the same task.
pub(crate) async fn transfer(
    store: &Store,
    volumes: &Path,
    task_arn: &str,
    transfer: DumpTransfer<'_>,
) -> Result<(), RuntimeError> {
    let result = match transfer {
        DumpTransfer::Upload(volume) => upload(store, &volumes.join(volume), task_arn).await,
        DumpTransfer::Download(volume) => download(store, volumes, volume, task_arn).await,
    };
    let Err(error) = result else { return Ok(()) };
    let kind = match &error {
        TransferError::Controller(status) if status.code() != Code::FailedPrecondition => FailureKind::Unavailable,
        _ => FailureKind::Failed,
    };
    let message = match transfer {
        DumpTransfer::Upload(volume) => format!("volumes/{volume}/{DUMP} can't be copied to the controllers: {error}"),
        DumpTransfer::Download(_) => format!("the snapshot can't be copied from the controllers: {error}"),
    };
    Err(RuntimeError { kind, message })
}

/// Containers can write to volumes, so a link in a volume must not lead the agent to its own files.
fn without_links() -> fs::OpenOptions {
    let mut options = File::options();
    options.custom_flags(rustix::fs::OFlags::NOFOLLOW.bits().cast_signed());
    options
}

async fn upload(store: &Store, folder: &Path, task_arn: &str) -> Result<(), TransferError> {
    let stored = store.dump(task_arn).await?;
    let mut file = without_links().read(true).open(folder.join(DUMP)).await?;
    let length = file.metadata().await?.len();
    if length > DUMP_BYTES_MAX {
        return Err(TransferError::TooLarge);
    }
    let mut offset: u64 = stored.parts.iter().map(|part| part.size).sum();
    let mut is_last = stored.is_complete;
    while !is_last {
        let size = length.checked_sub(offset).ok_or(TransferError::WrongSize)?.min(DUMP_PART_BYTES);
        is_last = offset + size == length;
        let header = AppendDumpRequest { task_arn: task_arn.to_owned(), offset, size, is_last, data: Vec::new() };
        let (sender, receiver) = mpsc::channel(1);
        let request = async { store.append_dump(ReceiverStream::new(receiver)).await.map_err(TransferError::from) };
        tokio::try_join!(send_part(&mut file, header, sender), request)?;
        offset += size;
    }
    Ok(())
}

/// Sends a part's header and bytes. If the controller stops listening, its response has the reason.
async fn send_part(
    file: &mut File,
    header: AppendDumpRequest,
    sender: mpsc::Sender<AppendDumpRequest>,
) -> Result<(), TransferError> {
    file.seek(SeekFrom::Start(header.offset)).await?;
    let mut remaining = header.size;
    let mut message = header;
    while sender.send(message).await.is_ok() && remaining > 0 {
        let size = remaining.min(MESSAGE_BYTES);
        let mut data = vec![0; usize::try_from(size).map_err(io::Error::other)?];
        file.read_exact(&mut data).await?;
        remaining -= size;
        message = AppendDumpRequest { data, ..AppendDumpRequest::default() };
    }
    Ok(())
}

async fn download(store: &Store, volumes: &Path, volume: &str, task_arn: &str) -> Result<(), TransferError> {
    // Only the outer folder keeps other users out, because the engine's user must read the dump.
    fs::DirBuilder::new().recursive(true).mode(0o700).create(volumes).await?;
    let folder = volumes.join(volume);
    fs::create_dir_all(&folder).await?;
    if fs::try_exists(folder.join(DUMP)).await? {
        return Ok(());
    }
    let stored = store.dump(task_arn).await?;
    let mut file = without_links().write(true).create(true).truncate(false).open(folder.join(PARTIAL_DUMP)).await?;
    let earlier_length = file.metadata().await?.len();
    let mut end = 0;
    for part in stored.parts {
        let start = end;
        end += part.size;
        // A part is known to be on disk only if the next part was begun.
        if end < earlier_length {
            continue;
        }
        file.seek(SeekFrom::Start(start)).await?;
        let mut chunks = Box::pin(store.bytes(part));
        while let Some(chunk) = chunks.try_next().await.map_err(|status| unreadable(&status))? {
            file.write_all(&chunk).await?;
        }
        file.flush().await?;
        if file.stream_position().await? != end {
            return Err(TransferError::WrongSize);
        }
        file.sync_data().await?;
    }
    Ok(fs::rename(folder.join(PARTIAL_DUMP), folder.join(DUMP)).await?)
}

/// The blob may be lost for good, so the task fails and shows the reason. The next task continues the download.
fn unreadable(status: &Status) -> Status {
    Status::failed_precondition(status.message())
}
