//! Asks the controllers now and then what may go: events that are older than their group's retention, and streams that
//! were deleted. Whatever is lost on the way is asked again the next time.

use std::sync::Arc;
use std::time::Duration;

use drydock_proto::agent::{ReviewLogsRequest, ReviewLogsResponse};
use tonic::transport::Channel;

use super::store::Store;
use crate::clock::Clock;
use crate::session;

/// Between two reviews, and before the first of a session: by then the controllers know of every stream that was begun
/// while they were away.
const REVIEW_EVERY: Duration = Duration::from_secs(600);
/// A stream to which something was written since isn't asked about: the controllers may not know of it yet.
const SETTLED_AFTER_MS: u64 = 600_000;

/// Reviews until the session ends.
pub(super) async fn run(store: Arc<Store>, controller: String, clock: Clock) {
    loop {
        tokio::time::sleep(REVIEW_EVERY).await;
        if let Err(error) = review(&store, &controller, clock).await {
            tracing::debug!(error, "logs weren't reviewed");
        }
    }
}

async fn review(store: &Arc<Store>, controller: &str, clock: Clock) -> Result<(), String> {
    let groups = on_disk(store, |store| store.groups()).await?;
    if groups.is_empty() {
        return Ok(());
    }
    let channel = session::connect(controller).await?;
    for group_arn in groups {
        of_group(store, &channel, group_arn, clock.now().saturating_sub(SETTLED_AFTER_MS)).await?;
    }
    Ok(())
}

async fn of_group(store: &Arc<Store>, channel: &Channel, group_arn: String, settled: u64) -> Result<(), String> {
    let arn = group_arn.clone();
    let streams = on_disk(store, move |store| store.settled(&arn, settled)).await?;
    let request = ReviewLogsRequest { group_arn: group_arn.clone(), streams };
    let answer = session::client(channel.clone()).review_logs(request).await;
    let ReviewLogsResponse { keep_from, deleted } = answer.map_err(|status| status.to_string())?.into_inner();
    let done = on_disk(store, move |store| {
        for stream in deleted {
            store.remove(&(group_arn.clone(), stream))?;
        }
        store.expire(&group_arn, keep_from)
    });
    done.await?.map_err(|error| error.to_string())
}

pub(super) async fn on_disk<T: Send + 'static>(
    store: &Arc<Store>,
    work: impl FnOnce(&Store) -> T + Send + 'static,
) -> Result<T, String> {
    let store = Arc::clone(store);
    tokio::task::spawn_blocking(move || work(&store)).await.map_err(|error| error.to_string())
}
