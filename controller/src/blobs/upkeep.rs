//! What every controller does about blobs by itself, now and then: it fetches those that the state names and it lacks, and removes those
//! that nothing names. The leader also has images expire.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

use drydock_consensus::Role;
use drydock_state::services::recorded::stored::{self, EXPIRE};
use serde_json::json;

use super::{BlobError, blocking, peers};
use crate::caller::Caller;
use crate::core::Core;
use crate::limits::{BLOB_GRACE, BLOBS_LOOK};
use crate::view::Version;

/// Never ends.
pub(crate) async fn run(core: &Arc<Core>) -> Infallible {
    // A controller that comes back has something to catch up with, and knows what once it hears a leader.
    let _ = core.leaderships.subscribe().wait_for(|now| now.leader.is_some()).await.map(drop);
    let mut newest = core.read_strong().await.ok();
    loop {
        if let Err(error) = look(core, newest.take().unwrap_or_else(|| core.view.now())).await {
            tracing::warn!(%error, "the blobs of images and objects aren't all here");
        }
        core.uploads.forget_idle();
        tokio::time::sleep(BLOBS_LOOK).await;
    }
}

async fn look(core: &Arc<Core>, version: Arc<Version>) -> Result<(), BlobError> {
    let (folder, now) = (Arc::clone(&core.blobs.folder), core.clock.now_ms());
    let leads = core.leaderships.now().role == Role::Leader;
    let (here, named, due) = blocking(move || {
        let due = if leads { stored::due(&version.state, now) } else { Vec::new() };
        Ok((BTreeSet::from_iter(folder.digests()), stored::digests(&version.state), due))
    })
    .await?;
    for (scope, name) in due {
        if let Err(error) = core.ask_table(&Caller::root(scope), "ecr", EXPIRE, json!({ "repositoryName": name })).await
        {
            tracing::info!(repository = name, %error, "images didn't expire this time");
        }
    }
    if !here.is_subset(&named) {
        sweep(core, here.difference(&named).cloned().collect()).await?;
    }
    let mut fetched = Ok(());
    for digest in named.difference(&here) {
        fetched = peers::have(core, digest, None).await.and(fetched);
    }
    fetched
}

/// Removes those of some blobs that the newest state doesn't name either, unless a write that is under way may.
async fn sweep(core: &Core, unnamed: Vec<String>) -> Result<(), BlobError> {
    let Ok(newest) = core.read_strong().await else { return Ok(()) };
    let folder = Arc::clone(&core.blobs.folder);
    blocking(move || {
        let named = stored::digests(&newest.state);
        let mut garbage = unnamed.iter().filter(|digest| !named.contains(*digest));
        Ok(garbage.try_for_each(|digest| folder.remove_if_older(digest, BLOB_GRACE))?)
    })
    .await
}
