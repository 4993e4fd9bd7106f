//! Whether the cluster has changed lately. `up` and `dev` ask their expensive questions mostly then, so an idle cluster stays idle.

use std::time::{Duration, Instant};

use drydock_client::client::Client;

/// The timeout of a probe.
const PATIENCE: Duration = Duration::from_secs(1);
/// A change counts as recent for this long. Edges follow a change a moment later, and some questions are asked only every two seconds.
const RECENT: Duration = Duration::from_secs(3);
/// Without a change, the questions are still asked this often: a request may have failed, or an edge may have been slow.
const ASKED_ANYWAY: Duration = Duration::from_secs(12);
/// After this long without a change, `up` stops asking for findings, which involves every agent.
const IDLE_AFTER: Duration = Duration::from_secs(40);

/// The last change that was seen.
#[derive(Debug, Default)]
pub struct Activity {
    index: Option<u64>,
    changed: Option<Instant>,
    asked: Option<Instant>,
}

impl Activity {
    /// Whether the log has grown since the last probe. A probe without a response counts as a change.
    pub async fn probe(&mut self, client: &Client) -> bool {
        let index = client.patient(PATIENCE).applied_index().await.ok().flatten();
        let has_changed = index.is_none() || index != self.index;
        if has_changed {
            (self.index, self.changed) = (index, Some(Instant::now()));
        }
        has_changed
    }

    /// Whether the questions are due. If so, they count as asked.
    pub fn take_turn(&mut self) -> bool {
        let is_due = self.is_recent() || self.asked.is_none_or(|asked| asked.elapsed() >= ASKED_ANYWAY);
        if is_due {
            self.asked = Some(Instant::now());
        }
        is_due
    }

    pub(super) fn is_idle(&self) -> bool {
        self.changed.is_some_and(|changed| changed.elapsed() >= IDLE_AFTER)
    }

    pub(super) fn is_recent(&self) -> bool {
        self.changed.is_some_and(|changed| changed.elapsed() < RECENT)
    }
}
