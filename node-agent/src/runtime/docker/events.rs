//! Docker's events about this instance's containers, as hints for the engine.

use std::time::Duration;

use bollard::query_parameters::EventsOptionsBuilder;
use futures_util::StreamExt as _;
use tokio::sync::mpsc;

use super::{DockerRuntime, connection};
use crate::runtime::RuntimeEvent;

/// Between two tries to listen to Docker's events.
const EVENTS_RETRY: Duration = Duration::from_secs(1);

/// Passes Docker's events on, for ever: a broken stream is opened again, and all is listed anew.
pub(super) async fn listen(runtime: &DockerRuntime, to: &mpsc::Sender<RuntimeEvent>) {
    let mut filters = runtime.mine();
    filters.insert("type".to_owned(), vec!["container".to_owned()]);
    let wanted = ["start", "oom", "health_status"].into_iter().chain(connection::ENDED).chain(connection::REMOVED);
    filters.insert("event".to_owned(), wanted.map(str::to_owned).collect());
    let mut since: Option<String> = None;
    loop {
        let mut options = EventsOptionsBuilder::default().filters(&filters);
        if let Some(since) = &since {
            options = options.since(since);
        }
        let mut stream = runtime.docker.events(Some(options.build()));
        while let Some(event) = stream.next().await {
            match event {
                Ok(event) => {
                    let id = event.actor.and_then(|actor| actor.id);
                    let Some(runtime_id) = id else { continue };
                    if to.send(RuntimeEvent::Changed { runtime_id }).await.is_err() {
                        return;
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "Docker's events broke off");
                    break;
                }
            }
        }
        since = Some(back_again(runtime).await);
        if to.send(RuntimeEvent::Resync).await.is_err() {
            return;
        }
    }
}

/// Waits until Docker answers. Returns from when on events are wanted, in Docker's seconds.
async fn back_again(runtime: &DockerRuntime) -> String {
    loop {
        tokio::time::sleep(EVENTS_RETRY).await;
        if runtime.docker.ping().await.is_ok() {
            let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
            return now.saturating_sub(EVENTS_RETRY).as_secs().to_string();
        }
    }
}
