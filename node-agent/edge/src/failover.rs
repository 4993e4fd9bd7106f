//! The attempts to connect to a target. A request that hasn't reached its target can safely go to another target of the group.

use std::sync::Arc;
use std::time::Duration;

use drydock_routing::Chance;
use drydock_routing::group::Target;
use drydock_routing::listener::Chosen;

use crate::clock;
use crate::edge::Edge;
use crate::limits::{CONNECT_ATTEMPTS, CONNECT_MAX};
use crate::link::{Failed, Link};

/// The attempts of one request, or of one connection of a Network Load Balancer.
pub(crate) struct Failover<'r> {
    edge: &'r Edge,
    failed: Vec<&'r Arc<Target<Link>>>,
}

impl<'r> Failover<'r> {
    pub(crate) const fn new(edge: &'r Edge) -> Self {
        Self { edge, failed: Vec::new() }
    }

    /// The connection timeout of the current attempt.
    pub(crate) fn timeout(&self) -> Duration {
        CONNECT_ATTEMPTS.get(self.failed.len()).copied().filter(|_| self.edge.resends).unwrap_or(CONNECT_MAX)
    }

    /// Counts a failed connection, and chooses the target of the next attempt. Returns false if there is no further attempt.
    pub(crate) fn choose_again(&mut self, chosen: &mut Chosen<'r, Link>, why: Failed) -> bool {
        chosen.group.kept.figures.connection_errors.count();
        self.failed.push(chosen.target);
        if !self.edge.resends || self.failed.len() >= CONNECT_ATTEMPTS.len() {
            return false;
        }
        let chance = Chance { now: clock::now(), zone: self.edge.zone.as_deref(), draw: &clock::draw };
        match chosen.group.pick_other(&self.failed, &chance) {
            Some(other) => {
                chosen.target = other;
                true
            }
            // A slow target gets the rest of the time.
            None => why == Failed::Unconnected,
        }
    }
}
