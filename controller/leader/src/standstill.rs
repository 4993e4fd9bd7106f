//! Whether a process stood still: a machine that was paused, a process that was stopped. What came meanwhile waits in its sockets, and
//! whoever sent it may have given up long ago and written something newer through another controller.

use drydock_state::Millis;

use crate::limits::{RESENT_MS, STANDSTILL_BACKLOG_MS, STANDSTILL_MIN_MS};

/// When a process was last seen to run.
#[derive(Debug, Default, Clone, Copy)]
pub struct Standstill {
    /// By the clock that only grows and by the one on the wall: the first may stand still with its machine.
    last: Option<(Millis, Millis)>,
    /// Until then what is read may have come while nobody ran.
    backlog_until: Millis,
    /// Until then such a request may still come on a connection from before.
    resent_until: Millis,
}

impl Standstill {
    /// Notes that it runs. For how long it has stood still, if it has.
    pub fn beat(&mut self, running: Millis, wall: Millis) -> Option<Millis> {
        // A wall clock that was set back can hide a sleep of any length.
        let since = self.last.map_or(0, |last| running.saturating_sub(last.0).max(wall.abs_diff(last.1)));
        self.last = Some((running, wall));
        let stood = since >= STANDSTILL_MIN_MS;
        if stood {
            self.backlog_until = running.saturating_add(STANDSTILL_BACKLOG_MS);
            self.resent_until = self.resent_until.max(self.backlog_until.saturating_add(since.min(RESENT_MS)));
        }
        stood.then_some(since)
    }

    /// Whether what is read now may have waited.
    #[must_use]
    pub const fn may_have_waited(&self, running: Millis) -> bool {
        running < self.backlog_until
    }

    /// The same of a connection from before. A paused machine acknowledges no packets, so the client's system sends the request again,
    /// also when the client has gone; its waits double, so that the last one is no longer than the pause was.
    #[must_use]
    pub const fn may_be_resent(&self, running: Millis) -> bool {
        running < self.resent_until
    }
}
