//! The clocks of a controller's machine, and the state's time that it makes of them.

use drydock_leader::{Moment, agreed};
use drydock_state::Millis;
use drydock_state::command::SCHEMA;

use super::Controller;
use crate::EPOCH_MS;
use crate::bugs::Bug;

/// Both may be wrong, each in its way.
#[derive(Debug, Clone, Copy)]
pub struct Clocks {
    /// What the wall clock would have said when the world began.
    pub began: Millis,
    /// Since when the machine sleeps.
    pub asleep_since: Option<Moment>,
    /// For so long it has slept: the clock that only grows stood still.
    slept: Millis,
}

impl Default for Clocks {
    fn default() -> Self {
        Self { began: EPOCH_MS, asleep_since: None, slept: 0 }
    }
}

impl Clocks {
    pub(crate) const fn wall(&self, now: Moment) -> Millis {
        self.began.saturating_add(now)
    }

    pub(super) const fn running(&self, now: Moment) -> Moment {
        now.saturating_sub(self.slept)
    }

    /// The machine is awake.
    pub(crate) fn wake(&mut self, now: Moment) {
        self.slept += self.asleep_since.take().map_or(0, |since| now.saturating_sub(since));
    }
}

impl Controller {
    /// What the clocks of those say that answer now, of so many voters.
    pub(crate) fn look(&mut self, told: impl Iterator<Item = Millis>, voters: usize, now: Moment) {
        let (own, state) = (self.clocks.wall(now), self.state.now());
        let told: Vec<_> = told.chain([own]).map(Some).collect();
        let running = self.clocks.running(now);
        self.pace.see(state, running);
        self.pace.look(agreed(own, &told, voters, state), running);
    }

    /// Notes that its process runs; whether a write that it reads now may have waited too long.
    pub(super) fn beat(&mut self, now: Moment) -> bool {
        let running = self.clocks.running(now);
        self.standstill.beat(running, self.clocks.wall(now));
        self.refuses_waited() && self.bug != Some(Bug::WaitedServed) && self.standstill.may_have_waited(running)
    }

    /// Whether its program refuses what may have waited while it stood still.
    pub(crate) const fn refuses_waited(&self) -> bool {
        self.looks_back && self.reads == SCHEMA
    }

    /// The time that proposals carry.
    pub(super) fn now_ms(&mut self, now: Moment) -> Millis {
        if self.bug == Some(Bug::ClockBelieved) {
            return self.clocks.wall(now);
        }
        self.pace.now(self.clocks.running(now))
    }

    /// The state's time, as it has it.
    pub fn time(&self, now: Moment) -> Millis {
        let mut pace = self.pace;
        pace.now(self.clocks.running(now))
    }

    /// Has the leader set the state's time, where that is far off.
    pub(super) fn set_clock(&mut self, now: Moment) {
        if let Some(leader) = self.leader.as_mut().filter(|leader| !leader.is_deciding()) {
            leader.set_clock(self.pace.to_set(self.clocks.running(now)));
        }
    }
}
