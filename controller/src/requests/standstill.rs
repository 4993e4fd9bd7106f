//! Refuses writes that may have waited while this process stood still.

use std::collections::HashSet;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_service_io::host::clock::Clock;
use drydock_service_io::host::errors::ApiError;

use crate::limits::{STANDSTILL_CLIENTS_MAX, STANDSTILL_LOOK};

/// When this process was last seen to run.
#[derive(Debug, Default)]
pub(crate) struct Standstill(Mutex<Beats>);

#[derive(Debug, Default)]
struct Beats {
    clock: drydock_leader::Standstill,
    /// Clients that have connected since the last standstill, for as long as the others are mistrusted.
    fresh: HashSet<SocketAddr>,
}

impl Standstill {
    /// Notes that it runs, and when.
    fn beat(&self, clock: &Clock) -> (MutexGuard<'_, Beats>, u64) {
        let mut beats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let running = clock.running();
        let stood = beats.clock.beat(running, clock.wall_ms());
        if let Some(milliseconds) = stood {
            tracing::warn!(milliseconds, "this process stood still: writes that waited meanwhile are refused");
        }
        if stood.is_some() || !beats.clock.may_be_resent(running) {
            beats.fresh = HashSet::new();
        }
        (beats, running)
    }

    /// Looks again and again; never ends.
    pub(crate) async fn watch(&self, clock: &Clock) -> Infallible {
        loop {
            drop(self.beat(clock));
            drydock_service_io::host::rounds::pause(STANDSTILL_LOOK).await;
        }
    }

    /// A client's connection was taken. One that waited in the system's backlog is from before.
    pub(crate) fn connected(&self, clock: &Clock, client: SocketAddr) {
        let (mut beats, running) = self.beat(clock);
        let counts = beats.clock.may_be_resent(running) && !beats.clock.may_have_waited(running);
        if counts && beats.fresh.len() < STANDSTILL_CLIENTS_MAX {
            beats.fresh.insert(client);
        }
    }

    /// Asked before a write is begun.
    ///
    /// # Errors
    /// It may have waited while this process stood still.
    pub(crate) fn check(&self, clock: &Clock) -> Result<(), ApiError> {
        let (beats, running) = self.beat(clock);
        if beats.clock.may_have_waited(running) { Err(waited()) } else { Ok(()) }
    }

    /// Asked of a write that a client has sent.
    ///
    /// # Errors
    /// Its connection is from before a standstill, during which it may have been sent.
    pub(crate) fn check_client(&self, clock: &Clock, client: Option<SocketAddr>) -> Result<(), ApiError> {
        let (beats, running) = self.beat(clock);
        let is_old = client.is_some_and(|client| !beats.fresh.contains(&client));
        if is_old && beats.clock.may_be_resent(running) { Err(waited()) } else { Ok(()) }
    }
}

fn waited() -> ApiError {
    let text =
        "this controller stood still and doesn't know how long the request has waited: nothing was written; retry";
    ApiError::Unavailable(text.to_owned())
}
