//! Tells the leader which groups have events that may be records in the embedded metric format. Without such events, it sleeps.

use std::sync::Arc;
use std::time::Duration;

use drydock_model::awslogs::EMBEDDED_METRICS_READER;
use drydock_proto::agent::AnnounceLogMetricsRequest;

use super::review::on_disk;
use super::store::Store;
use crate::session;

/// The time between two announcements. The records of that time share a page.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause after a failure. A controller of an earlier release fails every call, and the events wait for its upgrade.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Announces until the session ends.
pub(super) async fn run(store: Arc<Store>, controller: String, instance_arn: String) {
    loop {
        match announce_all(&store, &controller, &instance_arn).await {
            Ok(()) => store.metrics_stored.notified().await,
            Err(error) => {
                tracing::debug!(error, "embedded metrics wait for the leader");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
}

/// Returns when the leader has acknowledged all events.
async fn announce_all(store: &Arc<Store>, controller: &str, instance_arn: &str) -> Result<(), String> {
    let waiting = || on_disk(store, |store| store.unread_groups(EMBEDDED_METRICS_READER));
    let mut group_arns = waiting().await?;
    if group_arns.is_empty() {
        return Ok(());
    }
    let mut client = session::client(session::connect(controller).await?);
    while !group_arns.is_empty() {
        let request = AnnounceLogMetricsRequest { container_instance_arn: instance_arn.to_owned(), group_arns };
        client.announce_log_metrics(request).await.map_err(|status| status.to_string())?;
        tokio::time::sleep(PAUSE).await;
        group_arns = waiting().await?;
    }
    Ok(())
}
