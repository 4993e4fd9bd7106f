//! A controller whose disk dies for good. It must not come back as if nothing were, since it has forgotten what it promised. As
//! docs/operations/clusters.md says it, it is removed from the members, and a new one joins in its place.

use drydock_consensus::{MemberChange, RaftId, Standing};

use crate::controller::Controller;
use crate::world::{Event, Time, World};

/// How often the operator looks how far it is, in milliseconds.
const LOOK_EVERY_MS: Time = 1_000;

/// Who takes whose place.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Replacement {
    old: RaftId,
    new: RaftId,
    done: bool,
}

impl World {
    /// One of the controllers.
    pub(crate) fn any_controller(&mut self) -> RaftId {
        let all = u64::try_from(self.controllers.len()).unwrap_or(1);
        let at = usize::try_from(self.random.below(all)).unwrap_or_default();
        self.controllers.keys().nth(at).copied().unwrap_or_default()
    }

    /// The disk of a controller dies, once a night: with another one a majority might be gone for ever. Whether it did.
    pub(crate) fn bad_disk(&mut self) -> bool {
        let old = self.any_controller();
        let last = self.controllers.keys().next_back().copied().unwrap_or_default();
        if self.replacement.is_some() || self.controllers.len() < 3 {
            return false;
        }
        let new = last + 1;
        self.tell(&format!("the disk of controller {old} dies, and controller {new} is to take its place"));
        self.crash(old, 0);
        if let Some(lost) = self.controllers.remove(&old) {
            self.controllers.insert(new, lost.successor(new));
        }
        self.replacement = Some(Replacement { old, new, done: false });
        self.at(LOOK_EVERY_MS, Event::Replace);
        true
    }

    /// The next step of it. What came to nothing is tried again.
    pub(crate) fn replace(&mut self) {
        let Some(Replacement { old, new, done: false }) = self.replacement else { return };
        self.at(LOOK_EVERY_MS, Event::Replace);
        let leads = |(id, one): &(&RaftId, &Controller)| one.leads_now().is_some() && !self.standing.contains_key(*id);
        let Some((leader, one)) = self.controllers.iter().find(leads) else { return };
        let (leader, members) = (*leader, one.members());
        let change = match members.get(new).map(|member| member.standing) {
            _ if members.get(old).is_some() => MemberChange::Remove { id: old },
            None => MemberChange::AddLearner { id: new, context: format!("c{new}").into_bytes() },
            // The leader promotes it once it has caught up.
            Some(Standing::Learner) => return,
            Some(Standing::Voter) => {
                self.replacement = Some(Replacement { old, new, done: true });
                return;
            }
        };
        self.tell(&format!("the operator asks controller {leader}: {change:?}"));
        self.start(new);
        self.with(leader, |controller| controller.change(change));
    }

    /// Whether a lost controller has its successor.
    pub(crate) fn is_replaced(&self) -> bool {
        self.replacement.is_none_or(|replacement| replacement.done)
    }
}
