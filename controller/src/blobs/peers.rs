//! Blobs among the controllers. Whoever has a new one asks the others to keep it, and whoever lacks one fetches it: on a connection of
//! its own, so that it never delays raft's messages.

use std::ops::Range;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use drydock_consensus::RaftId;
use drydock_data_folder::blobs::{Incoming, blocking};
use drydock_leader::copies;
use drydock_peers::hex;
use drydock_peers::link::endpoint;
use drydock_peers::members::Members;
use drydock_proto::raft::blobs_client::BlobsClient;
use drydock_proto::raft::blobs_server::Blobs;
use drydock_proto::raft::{
    BlobKept, BlobPart, BlobRequest, BodyRequest, BodyResponse, ListMissingRequest, MissingBlobs,
};
use drydock_service_io::host::blobs::{BlobError, Kept};
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use futures_util::{StreamExt as _, TryStreamExt as _};
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

use super::audit;
use crate::core::Core;
use crate::limits::{BLOB_DIGESTS_PER_MESSAGE, BLOB_KEEP_MAX, BLOB_PART_MAX, BLOB_TRIES_MAX, PEER_REDIAL_MAX};
use crate::requests::forward::Forwarded;

/// The bytes of a blob, or of a range of it.
pub(super) type Parts = BoxStream<'static, Result<Bytes, BlobError>>;

fn request(core: &Core, digest: &str, offset: u64) -> BlobRequest {
    BlobRequest { fingerprint: hex(core.fingerprint), from: core.me, digest: digest.to_owned(), offset }
}

/// The ids of all other controllers.
pub(super) fn others(core: &Core) -> Vec<RaftId> {
    core.directory.now().by_id.keys().copied().filter(|id| *id != core.me).collect()
}

/// Has the others keep a blob that is here, and waits until a majority of the current voters holds it.
pub(super) async fn spread(core: &Core, kept: &mut Kept) -> Result<(), BlobError> {
    // The membership may change while a large blob is copied.
    loop {
        let members = core.directory.now();
        if copies::is_stored(&members.voter_ids(), &kept.holders) {
            return Ok(());
        }
        ask_all(core, &members, kept).await?;
    }
}

async fn ask_all(core: &Core, members: &Members, kept: &mut Kept) -> Result<(), BlobError> {
    let mut asked = FuturesUnordered::new();
    for member in members.by_id.values().filter(|member| !kept.holders.contains(&member.id)) {
        let Some(channel) = core.links.channel(member.id) else { continue };
        // In a task of its own: those who are slower than the majority go on.
        let answer = tokio::spawn(ask_to_keep(channel, request(core, &kept.blob.digest, 0)));
        if member.votes {
            asked.push(async move { (member, answer.await) });
        }
    }
    let (voters, mut reasons) = (members.voter_ids(), Vec::new());
    while !copies::is_stored(&voters, &kept.holders) {
        match asked.next().await {
            Some((member, Ok(Ok(())))) => drop(kept.holders.insert(member.id)),
            Some((member, Ok(Err(why)))) => reasons.push(format!("{}: {why}", member.name)),
            Some((member, Err(why))) => reasons.push(format!("{}: {why}", member.name)),
            None => return Err(BlobError::TooFew(reasons.join("; "))),
        }
    }
    Ok(())
}

/// Whether a controller has an intact copy of a blob. It replaces a damaged copy first, if it can.
pub(super) async fn keeps(core: &Core, id: RaftId, digest: &str) -> bool {
    if id == core.me {
        return have(core, digest, &others(core)).await.is_ok();
    }
    let Some(channel) = core.links.channel(id) else { return false };
    ask_to_keep(channel, request(core, digest, 0)).await.is_ok()
}

/// Connections between controllers are given up quickly, for the sake of elections: a break says little.
async fn ask_to_keep(channel: Channel, request: BlobRequest) -> Result<(), String> {
    let (mut client, mut why) = (BlobsClient::new(channel), String::new());
    for _ in 0..BLOB_TRIES_MAX {
        match tokio::time::timeout(BLOB_KEEP_MAX, client.keep(request.clone())).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(status)) => status.message().clone_into(&mut why),
            Err(_) => return Err(format!("it took more than {BLOB_KEEP_MAX:?}")),
        }
        tokio::time::sleep(PEER_REDIAL_MAX).await;
    }
    Err(why)
}

/// Sees to it that an intact copy of a blob is here. `sources` are asked for it in their order.
pub(super) async fn have(core: &Core, digest: &str, sources: &[RaftId]) -> Result<(), BlobError> {
    let turn = {
        let mut all = core.blobs.fetching.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, turn| turn.strong_count() > 0);
        let turn = all.get(digest).and_then(std::sync::Weak::upgrade).unwrap_or_default();
        all.insert(digest.to_owned(), Arc::downgrade(&turn));
        turn
    };
    let _turn = turn.lock().await;
    if core.blobs.is_intact(digest).await? {
        return Ok(());
    }
    let members = core.directory.now();
    for member in sources.iter().filter_map(|id| members.by_id.get(id)) {
        match fetch(core, &member.peer_address, digest).await {
            Err(BlobError::Nowhere(_)) => {}
            Err(BlobError::Other(_)) => tracing::error!(peer = member.name, digest, "a peer's blob is damaged"),
            done => return done,
        }
    }
    Err(BlobError::Nowhere(digest.to_owned()))
}

/// From one peer. After a break it goes on where it was, for as long as that brings more.
async fn fetch(core: &Core, address: &str, digest: &str) -> Result<(), BlobError> {
    let mut incoming = core.blobs.begin().await?;
    loop {
        let before = incoming.size();
        let (more, is_whole) = fetch_rest(request(core, digest, before), address, incoming).await?;
        incoming = more;
        if is_whole {
            let expected = digest.to_owned();
            return blocking(move || incoming.finish(Some(&expected))).await.map(drop);
        }
        if incoming.size() == before {
            return Err(BlobError::Nowhere(digest.to_owned()));
        }
    }
}

/// Until the blob ends, which is told, or the connection does.
async fn fetch_rest(
    request: BlobRequest,
    address: &str,
    mut incoming: Incoming,
) -> Result<(Incoming, bool), BlobError> {
    let Some(mut parts) = open(address, request).await else { return Ok((incoming, false)) };
    loop {
        match tokio::time::timeout(BLOB_PART_MAX, parts.message()).await {
            Ok(Ok(Some(part))) => incoming = incoming.with(part.data).await?,
            Ok(Ok(None)) => return Ok((incoming, true)),
            Ok(Err(_)) | Err(_) => return Ok((incoming, false)),
        }
    }
}

/// `None` if the peer can't be reached, or lacks the blob.
async fn open(address: &str, request: BlobRequest) -> Option<Streaming<BlobPart>> {
    let opened = async {
        let channel =
            drydock_tls::PROCESS.connect(&endpoint(address).ok()?.keep_alive_timeout(BLOB_PART_MAX)).await.ok()?;
        Some(BlobsClient::new(channel).fetch(request).await.ok()?.into_inner())
    };
    tokio::time::timeout(BLOB_PART_MAX, opened).await.ok()?
}

/// A range of a blob from a peer that has it, without a copy here. The peer verifies its file.
pub(super) async fn relay(core: &Core, digest: &str, range: Range<u64>) -> Result<Parts, BlobError> {
    let (members, request) = (core.directory.now(), request(core, digest, range.start));
    for member in members.by_id.values().filter(|member| member.id != core.me) {
        // An object may have thousands of blobs, so this stream isn't kept open until the blob's turn comes.
        let Some(mut parts) = open(&member.peer_address, request.clone()).await else { continue };
        // An earlier release reports a missing blob only in place of the first part.
        if matches!(tokio::time::timeout(BLOB_PART_MAX, parts.message()).await, Ok(Ok(_))) {
            let relay = Relay { address: member.peer_address.clone(), request, end: range.end, parts: None };
            return Ok(stream::try_unfold(relay, Relay::next).boxed());
        }
    }
    Err(BlobError::Nowhere(digest.to_owned()))
}

struct Relay {
    address: String,
    /// Its offset is that of the next byte.
    request: BlobRequest,
    /// `u64::MAX` stands for the blob's end.
    end: u64,
    parts: Option<Streaming<BlobPart>>,
}

impl Relay {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, BlobError> {
        let left = usize::try_from(self.end.saturating_sub(self.request.offset)).unwrap_or(usize::MAX);
        if left == 0 {
            return Ok(None);
        }
        let gone = BlobError::Nowhere(self.request.digest.clone());
        if self.parts.is_none() {
            self.parts = open(&self.address, self.request.clone()).await;
        }
        let Some(parts) = &mut self.parts else { return Err(gone) };
        let mut data = match tokio::time::timeout(BLOB_PART_MAX, parts.message()).await {
            Ok(Ok(Some(part))) => part.data,
            Ok(Ok(None)) if self.end == u64::MAX => return Ok(None),
            _ => return Err(gone),
        };
        data.truncate(left);
        self.request.offset += data.len() as u64;
        Ok(Some((data, self)))
    }
}

/// The service on the peers' port.
pub(crate) struct BlobService(pub(crate) Forwarded);

impl BlobService {
    fn core(&self, fingerprint: &str) -> Result<Arc<Core>, Status> {
        let core = self.0.core().ok_or_else(|| Status::unavailable("starting"))?;
        if fingerprint != hex(core.fingerprint) {
            return Err(Status::permission_denied("this controller belongs to another cluster"));
        }
        Ok(Arc::clone(core))
    }
}

#[tonic::async_trait]
impl Blobs for BlobService {
    async fn keep(&self, request: Request<BlobRequest>) -> Result<Response<BlobKept>, Status> {
        let BlobRequest { fingerprint, digest, from, .. } = request.into_inner();
        let core = self.core(&fingerprint)?;
        // In a task of its own, which one who asks again after a break finds at work.
        let kept = tokio::spawn(async move {
            let wanted = digest.clone();
            core.blobs.in_folder(move |folder| Ok(folder.renew(&wanted)?)).await?;
            let mut sources = others(&core);
            sources.sort_by_key(|id| *id != from);
            have(&core, &digest, &sources).await
        });
        let kept = kept.await.map_err(|error| Status::internal(error.to_string()))?;
        kept.map(|()| Response::new(BlobKept {})).map_err(|error| Status::unavailable(error.to_string()))
    }

    type FetchStream = BoxStream<'static, Result<BlobPart, Status>>;

    async fn fetch(&self, request: Request<BlobRequest>) -> Result<Response<Self::FetchStream>, Status> {
        let BlobRequest { fingerprint, digest, offset, .. } = request.into_inner();
        let core = self.core(&fingerprint)?;
        let failed = |error: BlobError| Status::not_found(error.to_string());
        let checked = tokio::time::timeout(BLOB_PART_MAX / 2, core.blobs.is_intact(&digest)).await;
        // The peer wouldn't wait until a very large file is hashed. Sent from its beginning, the file is verified on the way.
        if !checked.unwrap_or(Ok(offset == 0)).map_err(failed)? {
            return Err(failed(BlobError::Nowhere(digest)));
        }
        let parts = core.blobs.parts(&digest, offset..u64::MAX);
        Ok(Response::new(parts.map_ok(|data| BlobPart { data }).map_err(failed).boxed()))
    }

    async fn fetch_body(&self, request: Request<BodyRequest>) -> Result<Response<BodyResponse>, Status> {
        let request = request.into_inner();
        Ok(Response::new(self.core(&request.fingerprint)?.give_body(request).await))
    }

    type ListMissingStream = BoxStream<'static, Result<MissingBlobs, Status>>;

    async fn list_missing(
        &self,
        request: Request<ListMissingRequest>,
    ) -> Result<Response<Self::ListMissingStream>, Status> {
        let ListMissingRequest { fingerprint, min_index } = request.into_inner();
        let core = self.core(&fingerprint)?;
        let missing = audit::missing_here(&core, min_index).await;
        let missing = missing.ok_or_else(|| Status::unavailable("this controller hasn't caught up with the log"))?;
        let messages = stream::iter(missing).chunks(BLOB_DIGESTS_PER_MESSAGE);
        Ok(Response::new(messages.map(|digests| Ok(MissingBlobs { digests })).boxed()))
    }
}
