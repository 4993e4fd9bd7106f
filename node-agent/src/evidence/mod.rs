//! What the agent and its helper observe of tasks. Events, such as a dropped packet, are noted when they happen. Conditions, such as open
//! ports, are only read when the leader asks and before a container is stopped, so an idle agent does nothing.

mod listeners;
pub(crate) mod processes;
mod profile;

use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_model::observations::Ledger;
use drydock_proto::agent::Observation;
use drydock_proto::agent::observation::Fact;

use crate::clock::Clock;

/// The observations of one process.
#[derive(Debug)]
pub(crate) struct Witness {
    ledger: Mutex<Ledger>,
    clock: Clock,
}

impl Default for Witness {
    fn default() -> Self {
        Self { ledger: Mutex::default(), clock: Clock::start() }
    }
}

impl Witness {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// See [`Ledger::note`].
    pub(crate) fn note(&self, task_id: &str, container: &str, fact: Fact) {
        self.ledger().note(task_id, container, fact, self.clock.now());
    }

    /// See [`Ledger::retract`].
    pub(crate) fn retract(&self, task_id: &str, is_outdated: impl Fn(&str, &Fact) -> bool) {
        self.ledger().retract(task_id, is_outdated);
    }

    pub(crate) fn observations(&self) -> Vec<Observation> {
        self.ledger().observations(self.clock.now())
    }
}
