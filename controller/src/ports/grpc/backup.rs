//! A backup for whoever asks: the state and its blobs as a file that needs only the key for secrets, made and encrypted while its client
//! takes it. It is of an immutable version, so that nobody waits for it.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_consensus::snapshot::Walk;
use drydock_consensus::snapshot::archive::Packing;
use drydock_consensus::snapshot::envelope::{FileKey, TooLong};
use drydock_peers::hex;
use drydock_proto::control::{BackupEncryption, BackupHeader, BackupPart};
use drydock_service_io::host::vault;
use drydock_service_io::host::view::Version;
use drydock_state::query::timestamp;
use futures_util::stream::{BoxStream, StreamExt as _};
use prost::Message as _;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::blobs;
use crate::control::status::VERSION;
use crate::core::Core;
use crate::keys::backups;
use crate::limits::{BACKUP_PARTS_AHEAD_MAX, BACKUP_STALL_MAX};

/// Parts as a client gets them.
pub(crate) type Parts = BoxStream<'static, Result<BackupPart, Status>>;

/// Begins a backup of a version of the state. The permit is held until it has ended.
pub(crate) async fn backup(
    core: Arc<Core>,
    version: Arc<Version>,
    include_blobs: bool,
    permit: OwnedSemaphorePermit,
) -> Result<Parts, Status> {
    let key = backups::new_key(&core)?;
    let hold = blobs::backup::hold(&core).await;
    let (parts, receiver) = mpsc::channel(BACKUP_PARTS_AHEAD_MAX);
    let client = Client { parts, runtime: Handle::current() };
    // A thread of the blocking pool: it waits for the walk, and for the client.
    tokio::task::spawn_blocking(move || {
        let _held = (permit, hold);
        backups::mark_key_file(&core.vault);
        let version = Version::new(blobs::bodies::exportable(&core, &version.state, &client.runtime), version.index);
        let lost = blobs::bodies::describe_losses(&version.state);
        let last = write(&core, &version, include_blobs, key, &client);
        let _ = client.send(last.map(|missing_blobs| BackupPart {
            last: true,
            missing_blobs,
            lost,
            ..BackupPart::default()
        }));
    });
    Ok(ReceiverStream::new(receiver).boxed())
}

struct Client {
    parts: mpsc::Sender<Result<BackupPart, Status>>,
    runtime: Handle,
}

impl Client {
    fn send(&self, part: Result<BackupPart, Status>) -> Result<(), Status> {
        let sent = self.runtime.block_on(async { self.parts.send_timeout(part, BACKUP_STALL_MAX).await });
        sent.map_err(|_| Status::deadline_exceeded("the client stopped reading the backup"))
    }

    fn send_data(&self, data: Vec<u8>) -> Result<(), Status> {
        self.send(Ok(BackupPart { data, ..BackupPart::default() }))
    }
}

/// Sends the file, and returns how many blobs it lacks.
fn write(
    core: &Core,
    version: &Version,
    include_blobs: bool,
    (encryption, key): (BackupEncryption, FileKey),
    client: &Client,
) -> Result<u64, Status> {
    let referenced = drydock_kit::blobs::digests(&version.state);
    let header =
        BackupHeader { blobs: Some(referenced.len() as u64), encryption: Some(encryption), ..header(core, version) };
    let (mut encrypting, data) = backups::begin(&header, &key);
    client.send(Ok(BackupPart { data, file_key: key.to_vec(), ..BackupPart::default() }))?;
    let too_long = |error: TooLong| Status::out_of_range(error.to_string());
    let mut send = |piece: Vec<u8>| client.send_data(encrypting.encrypt(&piece).map_err(too_long)?);
    let missing = pack(core, version, &header, include_blobs.then_some(&referenced), &mut send)?;
    client.send_data(encrypting.end().map_err(too_long)?)?;
    Ok(missing)
}

/// Sends the pieces of the archive in plain text, and returns how many of the `included` blobs it lacks.
fn pack(
    core: &Core,
    version: &Version,
    header: &BackupHeader,
    included: Option<&BTreeSet<String>>,
    send: &mut dyn FnMut(Vec<u8>) -> Result<(), Status>,
) -> Result<u64, Status> {
    let (state, runtime) = (version.state.clone(), Handle::current());
    let walk = Walk::begin(version.index, move |take| state.export().all(take));
    let mut packing = Packing::new(header.encode_to_vec(), Box::new(walk));
    let attachments = included.map(|referenced| (packing.attach(), referenced));
    for data in packing {
        send(data.map_err(|halt| Status::internal(halt.to_string()))?)?;
    }
    let Some((mut attachments, referenced)) = attachments else { return Ok(0) };
    let (mut missing, failed) =
        (0, |error: drydock_service_io::host::blobs::BlobError| Status::unavailable(error.to_string()));
    for digest in blobs::backup::in_order(core, referenced) {
        let Some(mut parts) = runtime.block_on(blobs::backup::pack(core, digest)).map_err(failed)? else {
            missing += 1;
            continue;
        };
        while let Some(attachment) = runtime.block_on(parts.next()) {
            send(attachments.pack(&attachment.map_err(failed)?))?;
        }
    }
    send(attachments.end())?;
    Ok(missing)
}

fn header(core: &Core, version: &Version) -> BackupHeader {
    let keys: BTreeSet<String> = version.state.sealed().filter_map(|sealed| vault::key_of(&sealed)).collect();
    let members = core.directory.now();
    BackupHeader {
        index: version.index,
        term: core.handle.status().term,
        made_at: Some(timestamp(core.clock.wall_ms())),
        version: VERSION.to_owned(),
        region: core.scope.region.clone(),
        account_id: core.scope.account.clone(),
        fingerprint: hex(core.fingerprint),
        secrets_keys: keys.into_iter().collect(),
        controllers: members.by_id.keys().chain(&members.removed).copied().collect(),
        blobs: None,
        encryption: None,
        omitted: drydock_kit::local_data::all(&version.state),
    }
}
