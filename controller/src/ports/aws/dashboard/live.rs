//! Server-sent events that keep an open page current. A page is rendered again after a pause that grows with what the last
//! rendering cost and sent, so what it takes of a controller is bounded whatever the cluster does.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use drydock_dashboard::patch::Patcher;
use futures_util::{StreamExt as _, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::EVENT_STREAM;
use super::viewer::Viewer;
use crate::limits::{
    DASHBOARD_BEAT, DASHBOARD_BYTES_A_SECOND, DASHBOARD_PAUSE_MIN, DASHBOARD_REST_FACTOR, DASHBOARD_STREAMS_MAX,
};

/// Says that the controller is there: a page that hears nothing tells its reader.
const BEAT: &str = "event: beat\ndata:\n\n";
/// All that one page too many is told. It tries again.
const FULL: &str = "event: full\ndata:\n\n";

/// The open pages of a port; clones share them.
#[derive(Debug, Clone)]
pub(in crate::ports::aws) struct Streams {
    room: Arc<Semaphore>,
    stop: CancellationToken,
}

/// One open page.
struct Open {
    viewer: Viewer,
    patcher: Patcher,
    /// When it is rendered next; `None` before the first time.
    due: Option<Instant>,
    _place: OwnedSemaphorePermit,
}

impl Streams {
    /// They end when `stop` is cancelled.
    pub(in crate::ports::aws) fn new(stop: CancellationToken) -> Self {
        Self { room: Arc::new(Semaphore::new(DASHBOARD_STREAMS_MAX)), stop }
    }

    pub(super) fn open(&self, viewer: Viewer) -> Response {
        let kind = [(header::CONTENT_TYPE, EVENT_STREAM)];
        let Ok(place) = Arc::clone(&self.room).try_acquire_owned() else { return (kind, FULL).into_response() };
        let open = Open { viewer, patcher: Patcher::default(), due: None, _place: place };
        let events = stream::unfold(open, |mut open| async { Some((Ok::<_, Infallible>(open.next().await), open)) });
        (kind, Body::from_stream(events.take_until(self.stop.clone().cancelled_owned()))).into_response()
    }
}

impl Open {
    async fn next(&mut self) -> String {
        if let Some(due) = self.due {
            let beat = Instant::now() + DASHBOARD_BEAT;
            tokio::time::sleep_until(due.min(beat)).await;
            if beat < due {
                return BEAT.to_owned();
            }
        }
        let look = self.viewer.look().await;
        let begun = Instant::now();
        let patch = self.patcher.next(&look.page.changing);
        let event = patch.map_or_else(|| BEAT.to_owned(), |patch| format!("data: {patch}\n\n"));
        // The first one is the page itself.
        let bytes = if self.due.is_some() { event.len() } else { 0 };
        self.due = Some(Instant::now() + pause(look.cost + begun.elapsed(), bytes));
        event
    }
}

fn pause(cost: Duration, bytes: usize) -> Duration {
    let sending = Duration::from_secs(u64::try_from(bytes).unwrap_or(u64::MAX)) / DASHBOARD_BYTES_A_SECOND;
    DASHBOARD_PAUSE_MIN.max(cost.saturating_mul(DASHBOARD_REST_FACTOR)).max(sending)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::pause;

    #[test]
    fn what_costs_more_comes_less_often() {
        let table = [(1, 100, 500), (50, 100, 2_000), (1, 48_000, 3_000), (100, 48_000, 4_000)];
        for (cost_ms, bytes, pause_ms) in table {
            assert_eq!(pause(Duration::from_millis(cost_ms), bytes), Duration::from_millis(pause_ms));
        }
    }
}
