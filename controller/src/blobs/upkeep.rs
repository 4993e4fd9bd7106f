//! What every controller does about blobs by itself: it fetches those that it lacks, removes those to which the state no longer refers,
//! and slowly verifies the rest.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use drydock_consensus::RaftId;
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::host::view::Version;
use drydock_service_io::limits::PROBLEMS_OF_A_KIND_MAX;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::Instant;

use super::peers;
use crate::core::Core;
use crate::limits::{
    BLOB_AUDIT_PAUSE_MIN, BLOB_FETCHES_MAX, BLOB_GRACE, BLOB_SCRUB_PAUSE, BLOB_SCRUB_REST, BLOBS_LATE, BLOBS_LOOK,
};

/// Never ends.
pub(crate) async fn run(core: &Arc<Core>) -> Infallible {
    tokio::select! {
        never = repair(core) => never,
        never = scrub(core) => never,
    }
}

async fn repair(core: &Arc<Core>) -> Infallible {
    // A controller that comes back has something to catch up with, and knows what once it hears a leader.
    let _ = core.leaderships.subscribe().wait_for(|now| now.leader.is_some()).await.map(drop);
    let (mut newest, mut referenced) = (core.read_strong().await.ok(), Arc::default());
    loop {
        let begun = Instant::now();
        if let Err(error) = look(core, newest.take().unwrap_or_else(|| core.view.now()), &mut referenced).await {
            tracing::warn!(%error, "the blobs of images and objects aren't all here");
        }
        core.uploads.forget_idle();
        // However often a repair is asked for, at most half of the time goes to it.
        tokio::time::sleep(begun.elapsed().clamp(BLOB_AUDIT_PAUSE_MIN, BLOBS_LATE)).await;
        let _ = tokio::time::timeout(BLOBS_LOOK, core.blobs.folder.needs_repair.notified()).await;
    }
}

/// `referenced` has the blobs to which the state referred at the previous look, and is updated.
async fn look(
    core: &Arc<Core>,
    version: Arc<Version>,
    referenced: &mut Arc<BTreeSet<String>>,
) -> Result<(), BlobError> {
    let before = Arc::clone(referenced);
    let found = core.blobs.in_folder(move |folder| {
        let (here, referenced) = (folder.digests(), drydock_kit::blobs::digests(&version.state));
        // The grace period counts from the last reference, so that reads and backups that are under way still find the blob.
        before.difference(&referenced).try_for_each(|digest| folder.renew(digest))?;
        let missing = &referenced - &here;
        folder.remove_damaged(&missing)?;
        Ok((&here - &referenced, missing, referenced))
    });
    let (garbage, missing, now_referenced) = found.await?;
    *referenced = Arc::new(now_referenced);
    core.blobs.is_in_use.fetch_or(!referenced.is_empty(), Ordering::Relaxed);
    let swept = sweep(core, garbage).await;
    let fetched = fetch(core, missing.clone()).await;
    name_users(core, missing).await.and(fetched).and(swept)
}

/// Tells `status` the resources that need those of some blobs that are still missing.
async fn name_users(core: &Core, wanted: BTreeSet<String>) -> Result<(), BlobError> {
    let mut users = Vec::new();
    if core.blobs.missing() > 0 {
        let version = core.view.now();
        let search = core.blobs.in_folder(move |folder| {
            let (missing, state) = (&wanted - &folder.digests(), &version.state);
            let all = state.integrations().into_iter().flat_map(|service| service.users_of_blobs(state, &missing));
            Ok(all.take(PROBLEMS_OF_A_KIND_MAX).collect())
        });
        users = search.await?;
    }
    core.repairs.findings().without_blobs = users;
    Ok(())
}

/// Fetches blobs, and reports how many are missing. A controller that is just behind the majority with the latest uploads reports none.
async fn fetch(core: &Core, missing: BTreeSet<String>) -> Result<(), BlobError> {
    let (begun, mut left, mut result) = (Instant::now(), missing.len() as u64, Ok(()));
    let report = |left| core.blobs.missing.store(left, Ordering::Relaxed);
    if left > 0 {
        // A peer that is down would cost a timeout for each blob.
        let answers = core.ask_all(peers::others(core).into_iter()).await;
        let sources: Vec<RaftId> = answers.iter().map(|peer| peer.answer.id).collect();
        let sources = &sources;
        let fetches = stream::iter(missing).map(|digest| async move { peers::have(core, &digest, sources).await });
        let mut fetches = fetches.buffer_unordered(BLOB_FETCHES_MAX);
        loop {
            match tokio::time::timeout(BLOBS_LATE, fetches.next()).await {
                Ok(None) => break,
                Ok(Some(Ok(()))) => left -= 1,
                Ok(Some(Err(error))) => result = Err(error),
                Err(_) => {}
            }
            if result.is_err() || begun.elapsed() >= BLOBS_LATE {
                report(left);
            }
        }
    }
    report(left);
    result
}

/// Removes those of some blobs to which the newest state doesn't refer either, unless a write or a backup may still need them.
async fn sweep(core: &Core, garbage: BTreeSet<String>) -> Result<(), BlobError> {
    if garbage.is_empty() {
        return Ok(());
    }
    let Ok(newest) = core.read_strong().await else { return Ok(()) };
    let Ok(no_backup) = Arc::clone(&core.blobs.garbage).try_write_owned() else { return Ok(()) };
    let swept = core.blobs.in_folder(move |folder| {
        let (_no_backup, referenced) = (no_backup, drydock_kit::blobs::digests(&newest.state));
        Ok(garbage.difference(&referenced).try_for_each(|digest| folder.remove_if_older(digest, BLOB_GRACE))?)
    });
    swept.await
}

/// Reads every file from time to time. Reading sets a damaged file aside and asks for a repair.
async fn scrub(core: &Core) -> Infallible {
    loop {
        for digest in core.blobs.in_folder(|folder| Ok(folder.digests())).await.unwrap_or_default() {
            let read = core.blobs.parts(&digest, 0..u64::MAX).try_for_each(|_| async {
                tokio::time::sleep(BLOB_SCRUB_PAUSE).await;
                Ok(())
            });
            if let Err(BlobError::Disk(error)) = read.await {
                tracing::warn!(digest, %error, "a blob can't be verified");
            }
        }
        tokio::time::sleep(BLOB_SCRUB_REST).await;
    }
}
