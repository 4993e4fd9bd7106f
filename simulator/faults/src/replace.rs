//! A controller whose disk dies for good. It must not come back as if nothing were, since it has forgotten what it promised. As
//! docs/operations/clusters.md says it, it is removed from the members, and a new one joins in its place.

use drydock_consensus::{MemberChange, RaftId, Standing};
use drydock_simulator::Time;
use drydock_simulator::controller::Controller;

use crate::driver::{Event, World};

/// How often the operator looks how far it is, in milliseconds.
const LOOK_EVERY_MS: Time = 1_000;

/// Who takes whose place.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Replacement {
    old: RaftId,
    new: RaftId,
    done: bool,
}

/// The disk of a controller dies, once a night: with another one a majority might be gone for ever. Whether it did.
pub(crate) fn bad_disk(world: &mut World) -> bool {
    let old = world.any_controller();
    let last = world.controllers.keys().next_back().copied().unwrap_or_default();
    if world.driver.replacement.is_some() || world.controllers.len() < 3 {
        return false;
    }
    let new = last + 1;
    world.tell(&format!("the disk of controller {old} dies, and controller {new} is to take its place"));
    world.crash(old, 0);
    if let Some(lost) = world.controllers.remove(&old) {
        world.controllers.insert(new, lost.successor(new));
    }
    world.driver.replacement = Some(Replacement { old, new, done: false });
    world.schedule(LOOK_EVERY_MS, Event::Replace);
    true
}

/// The next step of it. What came to nothing is tried again.
pub(crate) fn replace(world: &mut World) {
    let Some(Replacement { old, new, done: false }) = world.driver.replacement else { return };
    world.schedule(LOOK_EVERY_MS, Event::Replace);
    let leads = |(id, one): &(&RaftId, &Controller)| one.leads_now().is_some() && !world.stands_still(**id);
    let Some((leader, one)) = world.controllers.iter().find(leads) else { return };
    let (leader, members) = (*leader, one.members());
    let change = match members.get(new).map(|member| member.standing) {
        _ if members.get(old).is_some() => MemberChange::Remove { id: old },
        None => MemberChange::AddLearner { id: new, context: format!("c{new}").into_bytes() },
        // The leader promotes it once it has caught up.
        Some(Standing::Learner) => return,
        Some(Standing::Voter) => {
            world.driver.replacement = Some(Replacement { old, new, done: true });
            return;
        }
    };
    world.tell(&format!("the operator asks controller {leader}: {change:?}"));
    world.start(new);
    world.with(leader, |controller| controller.change(change));
}

/// Whether a lost controller has its successor.
pub(crate) fn is_replaced(world: &World) -> bool {
    world.driver.replacement.is_none_or(|replacement| replacement.done)
}
