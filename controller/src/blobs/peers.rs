//! Blobs among the controllers. Whoever has a new one asks the others to keep it, and whoever lacks one fetches it: on a connection of
//! its own, so that it never delays raft's messages.

use std::sync::{Arc, PoisonError};

use drydock_consensus::RaftId;
use drydock_proto::raft::blobs_client::BlobsClient;
use drydock_proto::raft::blobs_server::Blobs;
use drydock_proto::raft::{BlobKept, BlobPart, BlobRequest};
use futures_util::stream::{BoxStream, FuturesUnordered};
use futures_util::{StreamExt as _, TryStreamExt as _};
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use super::folder::Incoming;
use super::{BlobError, blocking, parts};
use crate::core::Core;
use crate::forward::Forwarded;
use crate::limits::{BLOB_KEEP_MAX, BLOB_PART_MAX, BLOB_TRIES_MAX, PEER_REDIAL_MAX};
use crate::peers::hex;
use crate::peers::link::endpoint;

fn request(core: &Core, digest: &str, offset: u64) -> BlobRequest {
    BlobRequest { fingerprint: hex(core.fingerprint), from: core.me, digest: digest.to_owned(), offset }
}

/// Has all others keep a blob that is here, and waits for a majority.
pub(super) async fn spread(core: &Core, digest: &str) -> Result<(), BlobError> {
    let members = core.directory.now();
    let mut lacking = (members.voters() / 2 + 1).saturating_sub(usize::from(members.votes(core.me)));
    let mut asked = FuturesUnordered::new();
    for member in members.by_id.values().filter(|member| member.id != core.me) {
        let Some(channel) = core.links.channel(member.id) else { continue };
        // In a task of its own: those who are slower than the majority go on.
        let kept = tokio::spawn(ask_to_keep(channel, request(core, digest, 0)));
        if member.votes {
            asked.push(async move { (&member.name, kept.await) });
        }
    }
    let mut reasons = Vec::new();
    while lacking > 0 {
        match asked.next().await {
            Some((_, Ok(Ok(())))) => lacking -= 1,
            Some((name, Ok(Err(why)))) => reasons.push(format!("{name}: {why}")),
            Some((name, Err(why))) => reasons.push(format!("{name}: {why}")),
            None => return Err(BlobError::TooFew(reasons.join("; "))),
        }
    }
    Ok(())
}

/// Connections between controllers are given up quickly, for the sake of elections: a break says little.
async fn ask_to_keep(channel: Channel, request: BlobRequest) -> Result<(), String> {
    let (mut client, mut why) = (BlobsClient::new(channel), String::new());
    for _ in 0..BLOB_TRIES_MAX {
        match tokio::time::timeout(BLOB_KEEP_MAX, client.keep(request.clone())).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(status)) if status.code() == Code::Unimplemented => return Err("it has an older release".to_owned()),
            Ok(Err(status)) => status.message().clone_into(&mut why),
            Err(_) => return Err(format!("it took more than {BLOB_KEEP_MAX:?}")),
        }
        tokio::time::sleep(PEER_REDIAL_MAX).await;
    }
    Err(why)
}

/// Sees to it that a blob is here. `first`: who is likely to have it.
pub(super) async fn have(core: &Core, digest: &str, first: Option<RaftId>) -> Result<(), BlobError> {
    let turn = {
        let mut all = core.blobs.fetching.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, turn| turn.strong_count() > 0);
        let turn = all.get(digest).and_then(std::sync::Weak::upgrade).unwrap_or_default();
        all.insert(digest.to_owned(), Arc::downgrade(&turn));
        turn
    };
    let _turn = turn.lock().await;
    let (folder, wanted) = (Arc::clone(&core.blobs.folder), digest.to_owned());
    if blocking(move || Ok(folder.has(&wanted))).await? {
        return Ok(());
    }
    let members = core.directory.now();
    let mut others: Vec<_> = members.by_id.values().filter(|member| member.id != core.me).collect();
    others.sort_by_key(|member| Some(member.id) != first);
    for member in others {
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
    let opened = async {
        let channel = endpoint(address).ok()?.keep_alive_timeout(BLOB_PART_MAX).connect().await.ok()?;
        Some(BlobsClient::new(channel).fetch(request).await.ok()?.into_inner())
    };
    let Ok(Some(mut parts)) = tokio::time::timeout(BLOB_PART_MAX, opened).await else { return Ok((incoming, false)) };
    loop {
        match tokio::time::timeout(BLOB_PART_MAX, parts.message()).await {
            Ok(Ok(Some(part))) => incoming = incoming.with(part.data).await?,
            Ok(Ok(None)) => return Ok((incoming, true)),
            Ok(Err(_)) | Err(_) => return Ok((incoming, false)),
        }
    }
}

/// The service on the peers' port.
pub(crate) struct BlobService(pub(crate) Forwarded);

impl BlobService {
    fn core(&self, request: &BlobRequest) -> Result<Arc<Core>, Status> {
        let core = self.0.core().ok_or_else(|| Status::unavailable("starting"))?;
        if request.fingerprint != hex(core.fingerprint) {
            return Err(Status::permission_denied("this controller belongs to another cluster"));
        }
        Ok(Arc::clone(core))
    }
}

#[tonic::async_trait]
impl Blobs for BlobService {
    async fn keep(&self, request: Request<BlobRequest>) -> Result<Response<BlobKept>, Status> {
        let core = self.core(request.get_ref())?;
        let BlobRequest { digest, from, .. } = request.into_inner();
        // In a task of its own, which one who asks again after a break finds at work.
        let kept = tokio::spawn(async move {
            let (folder, wanted) = (Arc::clone(&core.blobs.folder), digest.clone());
            let is_here = blocking(move || Ok(folder.renew(&wanted))).await?;
            if is_here { Ok(()) } else { have(&core, &digest, Some(from)).await }
        });
        let kept = kept.await.map_err(|error| Status::internal(error.to_string()))?;
        kept.map(|()| Response::new(BlobKept {})).map_err(|error| Status::unavailable(error.to_string()))
    }

    type FetchStream = BoxStream<'static, Result<BlobPart, Status>>;

    async fn fetch(&self, request: Request<BlobRequest>) -> Result<Response<Self::FetchStream>, Status> {
        let core = self.core(request.get_ref())?;
        let BlobRequest { digest, offset, .. } = request.into_inner();
        let parts = parts(core, digest, offset..u64::MAX).map_ok(|data| BlobPart { data });
        Ok(Response::new(parts.map_err(|error| Status::not_found(error.to_string())).boxed()))
    }
}
