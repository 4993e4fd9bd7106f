//! What a world asks of whoever plays in it.

use std::sync::Arc;

use drydock_consensus::RaftId;
use drydock_proto::agent::Refused;
use drydock_state::{Command, State};

use crate::client::Asked;
use crate::machine::Entry;
use crate::world::World;

/// Gives a world its work, and looks at what comes of it. The world calls it in the middle of an event, and it may change the world.
pub trait Driver: Sized {
    /// What it has [scheduled](World::schedule) for itself.
    type Event;

    /// Whether it is a violation if a controller's own checks have a finding.
    const HEEDS_FINDINGS: bool;

    /// One of its events is due.
    fn event(world: &mut World<Self>, event: Self::Event);

    /// A controller has applied an entry.
    fn applied(world: &mut World<Self>, by: RaftId, entry: &Arc<Entry>);

    /// A client may ask something new, or again what has no answer. The launcher's client needs no driver.
    fn think(_world: &mut World<Self>, _client: usize) {}

    /// A client is about to send a try of its call.
    fn sends(&mut self, _asked: &mut Asked) {}

    /// What a controller with this state finds for a call.
    fn find(_asked: &Asked, _state: &State) -> u64 {
        0
    }

    /// A client has learnt that its call succeeded at an entry. `prepared` is the command that a leader has made of its request.
    fn succeeded(&mut self, _client: usize, _asked: Asked, _entry: u64, _found: u64, _prepared: Option<Command>) {}

    /// A function has handled this payload.
    fn handled(&mut self, _payload: &str) {}

    /// A container has started on an agent's machine.
    ///
    /// # Errors
    /// What that violates.
    fn container_started(_world: &World<Self>, _agent: usize) -> Result<(), String> {
        Ok(())
    }

    /// A container of a task is told to stop.
    ///
    /// # Errors
    /// What that violates.
    fn told_to_stop(_world: &mut World<Self>, _task: &str) -> Result<(), String> {
        Ok(())
    }

    /// The controllers refuse the agent of a machine that no fleet has launched. Returns whether the driver has caused that.
    fn refused(_world: &mut World<Self>, _agent: usize, _refused: &Refused) -> bool {
        false
    }

    /// Whether the agent of a launched machine fails to start.
    fn fails_to_boot(_world: &mut World<Self>) -> bool {
        false
    }
}
