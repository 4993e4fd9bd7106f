//! In a rehearsal, raft's ticks pause while all controllers are up and agree. The network is perfect, so these ticks would only cause
//! heartbeats, and they would be nearly all events of a long rehearsal.

use drydock_consensus::RaftId;

use crate::driver::Driver;
use crate::world::{Event, Time, World};

/// Ticks go on for this long after a write or a crash, in milliseconds.
const AFTER_MS: Time = 100;

#[derive(Debug, Default)]
pub(crate) struct Rest {
    is_allowed: bool,
    stirred_at: Time,
    /// The controllers whose ticks have paused, each with its life.
    paused: Vec<(RaftId, u64)>,
}

impl<D: Driver> World<D> {
    /// Lets raft's ticks pause while nothing happens. The network must be perfect.
    pub fn allow_rest(&mut self) {
        self.rest.is_allowed = true;
        // A pause of the ticks would look like a standstill of the machine.
        self.controllers.values_mut().for_each(|controller| controller.looks_back = false);
    }

    /// Pauses a controller's ticks if that is possible now, and returns whether they have paused.
    pub(crate) fn pauses_ticks(&mut self, id: RaftId, life: u64) -> bool {
        if !self.rest.is_allowed || self.now < self.rest.stirred_at + AFTER_MS {
            return false;
        }
        let Some((leader, index)) =
            self.controllers.iter().find_map(|(id, one)| one.leads_now().map(|_| (*id, one.state().1)))
        else {
            return false;
        };
        let is_calm = self
            .controllers
            .values()
            .all(|one| one.is_up() && one.leader_hint == Some(leader) && one.state().1 == index);
        self.rest.paused.extend(is_calm.then_some((id, life)));
        is_calm
    }

    pub(crate) fn resume_ticks(&mut self) {
        self.rest.stirred_at = self.now;
        for (id, life) in std::mem::take(&mut self.rest.paused) {
            self.at(id, Event::Tick(id, life));
        }
    }
}
