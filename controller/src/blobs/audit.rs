//! The leader asks the controllers which blobs they lack before it changes who votes. The rules are in [`drydock_leader::copies`].

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_consensus::RaftId;
use drydock_consensus::membership::MemberChange;
use drydock_data_folder::blobs::blocking;
use drydock_leader::copies::Missing;
use drydock_peers::hex;
use drydock_peers::members::{MemberInfo, Members};
use drydock_proto::raft::ListMissingRequest;
use drydock_proto::raft::blobs_client::BlobsClient;
use drydock_service_io::host::errors::ApiError;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tonic::Code;

use super::peers;
use crate::core::Core;
use crate::limits::{BLOB_AUDIT_MAX, BLOB_AUDIT_PAUSE_MIN, BLOB_FETCHES_MAX, BLOBS_LATE};

/// The blobs that this controller lacks, once it has applied an entry of the log. `None` if it doesn't get that far in time.
pub(super) async fn missing_here(core: &Core, min_index: u64) -> Option<BTreeSet<String>> {
    let version = core.view.at_least(min_index, BLOB_AUDIT_MAX).await?;
    let missing =
        core.blobs.in_folder(move |folder| Ok(&drydock_kit::blobs::digests(&version.state) - &folder.digests()));
    let missing = missing.await.ok()?;
    if !missing.is_empty() {
        core.blobs.folder.needs_repair.notify_one();
    }
    Some(missing)
}

async fn missing_at(core: &Core, id: RaftId, min_index: u64) -> Option<BTreeSet<String>> {
    if id == core.me {
        return missing_here(core, min_index).await;
    }
    let mut client = BlobsClient::new(core.links.channel(id)?);
    let request = ListMissingRequest { fingerprint: hex(core.fingerprint), min_index };
    let mut messages = client.list_missing(request).await.ok()?.into_inner();
    let mut missing = BTreeSet::new();
    while let Some(message) = messages.message().await.ok()? {
        missing.extend(message.digests);
    }
    Some(missing)
}

/// The blobs to which the state referred when the membership was last looked at. Later blobs are stored by a majority of that membership,
/// which is enough for one change. They are left out, because uploads that never stop would otherwise delay the change forever.
struct Audit {
    members: Arc<Members>,
    referenced: BTreeSet<String>,
}

impl Audit {
    async fn begin(core: &Core) -> Result<Self, ApiError> {
        let (members, version) = (core.directory.now(), core.read_strong().await?);
        let referenced = blocking(move || Ok(drydock_kit::blobs::digests(&version.state))).await;
        Ok(Self { members, referenced: referenced.map_err(|error| ApiError::Unavailable(error.to_string()))? })
    }

    fn is_current(&self, core: &Core) -> bool {
        core.directory.now() == self.members
    }

    /// Which of the blobs some controllers lack. Only those answer that have caught up with the log.
    async fn ask(&self, core: &Core, ids: BTreeSet<RaftId>) -> Missing {
        let index = core.view.index();
        let ask = |id| async move {
            let missing = tokio::time::timeout(BLOB_AUDIT_MAX, missing_at(core, id, index)).await.ok()??;
            Some((id, &missing & &self.referenced))
        };
        Missing(join_all(ids.into_iter().map(ask)).await.into_iter().flatten().collect())
    }

    /// As [`Self::ask`], but a voter that is up must answer: the blobs that only it holds would otherwise seem to be lost.
    async fn ask_voters(&self, core: &Core, ids: BTreeSet<RaftId>) -> Result<Missing, ApiError> {
        let missing = self.ask(core, ids.clone()).await;
        let silent = ids.into_iter().filter(|id| !missing.0.contains_key(id));
        if join_all(silent.map(|id| core.answers(id))).await.contains(&true) {
            return Err(ApiError::Unavailable("a controller hasn't reported its blobs in time; retry".to_owned()));
        }
        Ok(missing)
    }
}

/// Has controllers verify some of their copies. Each copy that isn't confirmed in time counts as missing.
async fn verify(core: &Core, missing: &mut Missing, copies: Vec<(RaftId, String)>) {
    let until = Instant::now() + BLOB_AUDIT_MAX;
    let check = |(id, digest): (RaftId, String)| async move {
        let is_intact = Instant::now() < until && timeout_at(until, peers::keeps(core, id, &digest)).await == Ok(true);
        (id, digest, is_intact)
    };
    let checked: Vec<_> = stream::iter(copies).map(check).buffer_unordered(BLOB_FETCHES_MAX).collect().await;
    for (id, digest, _) in checked.into_iter().filter(|(.., is_intact)| !is_intact) {
        missing.0.entry(id).or_default().insert(digest);
    }
}

/// Checks that the other voters have enough copies of every blob to do without a member.
///
/// # Errors
/// `FailedPrecondition` if they don't. The check has also started the copying.
pub(crate) async fn check_removal(core: &Core, leaving: &MemberInfo) -> Result<(), ApiError> {
    let audit = Audit::begin(core).await?;
    let mut left = audit.members.voter_ids();
    if !left.remove(&leaving.id) || audit.referenced.is_empty() {
        return Ok(());
    }
    let mut missing = audit.ask_voters(core, audit.members.voter_ids()).await?;
    let scarce = missing.to_verify(leaving.id, &left);
    verify(core, &mut missing, scarce).await;
    match missing.at_risk(&audit.referenced, &left) {
        0 if !audit.is_current(core) => Err(ApiError::Unavailable("the membership has changed; retry".to_owned())),
        0 => Ok(()),
        at_risk => Err(ApiError::Refused {
            code: Code::FailedPrecondition,
            message: format!(
                "without {}, {at_risk} of the blobs (objects, image layers or snapshots) would have too few copies. The other \
                 controllers are copying them: try again when `drydock status` reports none as missing",
                leaving.name
            ),
        }),
    }
}

/// Promotes each learner once it has caught up with the log and has the blobs. Runs on the leader, and never ends.
pub(crate) async fn promote_learners(core: Arc<Core>) {
    let mut changes = core.directory.subscribe();
    loop {
        if core.directory.now().by_id.values().all(|member| member.votes) {
            // The sender lives as long as the core.
            let _ = changes.changed().await;
        } else if let Err(error) = promote_next(&core).await {
            tracing::debug!(%error, "a learner wasn't promoted; the leader will try again");
            tokio::time::sleep(BLOB_AUDIT_PAUSE_MIN).await;
        }
    }
}

/// Promotes the first learner that is ready, unless the membership changes before that.
async fn promote_next(core: &Core) -> Result<(), ApiError> {
    let audit = Audit::begin(core).await?;
    let learners: BTreeSet<RaftId> = audit.members.by_id.values().filter(|one| !one.votes).map(|one| one.id).collect();
    while audit.is_current(core) && !learners.is_empty() {
        let begun = Instant::now();
        let mut missing = audit.ask(core, learners.clone()).await;
        if missing.0.values().any(|digests| !digests.is_empty()) {
            missing.0.extend(audit.ask_voters(core, audit.members.voter_ids()).await?.0);
        }
        if let Some(&id) = learners.iter().find(|id| missing.may_promote(**id) && audit.is_current(core)) {
            tracing::info!(id, "promoting a learner that has caught up");
            let (tell, told) = oneshot::channel();
            core.handle.change(MemberChange::Promote { id }, move |done| drop(tell.send(done)));
            return core.changed(told).await;
        }
        // An answer costs time in proportion to the number of blobs.
        tokio::time::sleep((begun.elapsed() * 2).clamp(BLOB_AUDIT_PAUSE_MIN, BLOBS_LATE)).await;
    }
    Ok(())
}
