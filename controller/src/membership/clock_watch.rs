//! Sees to it that the state's time is that of most controllers' clocks, and that one whose own clock is wrong says so and hands
//! leadership to one whose clock is right.

use std::convert::Infallible;

use drydock_consensus::{RaftId, Role};
use drydock_leader::agreed;
use drydock_leader::keys::Keys;
use drydock_leader::limits::CLOCK_OFF_MS;
use drydock_state::Millis;

use crate::core::Core;
use crate::limits::STATE_TIME_LOOK;
use crate::membership::peer_watch::PeerReport;

/// The last thing that was said, so that it is said once.
#[derive(Debug, Default)]
pub(crate) struct ClockWatch {
    said: Option<bool>,
}

/// What is wrong with a clock that is ahead by so much, in words; `None` where nothing is.
pub(crate) fn trouble(ahead_ms: i64) -> Option<String> {
    let how = if ahead_ms < 0 { "behind" } else { "ahead of" };
    let off = ahead_ms.unsigned_abs();
    (off >= CLOCK_OFF_MS).then(|| format!("has a clock that is {} {how} most", words(off)))
}

/// A time that is long enough to be wrong, in its two largest units.
pub(crate) fn words(ms: Millis) -> String {
    let minutes = ms / 60_000;
    match (minutes / 1_440, minutes / 60 % 24, minutes % 60) {
        (0, 0, minutes) => format!("{minutes} min"),
        (0, hours, minutes) => format!("{hours} h {minutes} min"),
        (days, hours, _) => format!("{days} d {hours} h"),
    }
}

/// Keeps a follower's clock at the state's time, which jumps when a cluster is founded and when the leader sets it. Never ends.
pub(crate) async fn follow_state(core: &Core) -> Infallible {
    // The view lives as long as the core.
    drop(core.view.subscribe().wait_for(|_| core.view.now().state.now() > 0).await);
    loop {
        if core.leaderships.now().role != Role::Leader {
            core.clock.see(core.view.now().state.now());
        }
        drydock_service_io::host::rounds::pause(STATE_TIME_LOOK).await;
    }
}

/// What the clocks of all that answered say together.
pub(crate) fn agreed_by(core: &Core, told: &[PeerReport]) -> Option<Millis> {
    let members = core.directory.now();
    let own = core.clock.wall_ms();
    let clocks: Vec<_> = told.iter().map(|one| one.clock_ms).chain([Some(own)]).collect();
    agreed(own, &clocks, members.voters(), core.view.now().state.now())
}

/// Who should lead in place of one whose clock is wrong: one whose clock is right and whose key for secrets is, too.
fn better(wall: Millis, told: &[PeerReport], keys: &Keys, voters: usize) -> Option<RaftId> {
    let is_right = |one: &&PeerReport| one.clock_ms.is_some_and(|clock| clock.abs_diff(wall) < CLOCK_OFF_MS);
    told.iter().filter(is_right).map(|one| one.answer.id).find(|id| keys.trouble(*id, voters).is_none())
}

impl ClockWatch {
    /// Looks at what the voters have told.
    pub(crate) fn look(&mut self, core: &Core, told: &[PeerReport], keys: &Keys) {
        let wall = agreed_by(core, told);
        core.clock.see(core.view.now().state.now());
        core.clock.look(wall);
        let (Some(wall), (Some(off), state_off)) = (wall, core.clock.off()) else { return };
        let trouble = trouble(off);
        if self.said != Some(trouble.is_some()) {
            match &trouble {
                Some(trouble) => tracing::error!("this controller {trouble}: set it right, and let NTP keep it so"),
                None if self.said.is_some() => tracing::info!("this controller's clock is right again"),
                None => {}
            }
            self.said = Some(trouble.is_some());
        }
        if core.leaderships.now().role != Role::Leader {
            return;
        }
        if state_off.is_some_and(|off| off.unsigned_abs() >= CLOCK_OFF_MS) {
            // The reconciler is to look.
            core.dirty.add(Default::default());
        }
        if trouble.is_some()
            && let Some(better) = better(wall, told, keys, core.directory.now().voters())
        {
            tracing::warn!(to = better, "leadership is handed over to a controller whose clock is right");
            core.handle.transfer(Some(better), drop);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::trouble;

    #[test]
    fn a_clock_that_is_off_by_seconds_is_no_trouble() {
        for (ahead_ms, expected) in [
            (0, None),
            (-59_999, None),
            (60_000, Some("has a clock that is 1 min ahead of most")),
            (-7_260_000, Some("has a clock that is 2 h 1 min behind most")),
            (3_456_000_000, Some("has a clock that is 40 d 0 h ahead of most")),
        ] {
            assert_eq!(trouble(ahead_ms).as_deref(), expected);
        }
    }
}
