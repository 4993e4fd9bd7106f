//! The time that a leader's proposals carry, from what the controllers' clocks tell. Pure: whoever calls reads them.

use drydock_state::Millis;

use crate::limits::{CLOCK_LEAST_MS, CLOCK_OFF_MS, CLOCK_STEADY_MS};
use crate::proposal::Moment;

/// A time that is ahead by little loses one part in so many.
const SLOWER_BY: Millis = 8;

/// What the wall clocks of the controllers say together. `told` has those of all that answered, `None` for one that doesn't tell;
/// `own` is this controller's and among them, `voters` says how many there are, `state` is the state's time. `None` where too few
/// have answered, or none has a clock that was ever set.
#[must_use]
pub fn agreed(own: Millis, told: &[Option<Millis>], voters: usize, state: Millis) -> Option<Millis> {
    if told.len() * 2 <= voters {
        return None;
    }
    let mut clocks: Vec<Millis> = told.iter().flatten().copied().filter(|clock| *clock >= CLOCK_LEAST_MS).collect();
    if clocks.is_empty() {
        return None;
    }
    if clocks.len().is_multiple_of(2) {
        // Of two that contradict each other, the one is right that the state's time is with.
        clocks.push(state);
    }
    clocks.sort_unstable();
    let middle = clocks.get(clocks.len() / 2).copied()?;
    // Nothing is lost of its own on the way.
    Some(if own.abs_diff(middle) < CLOCK_OFF_MS { own } else { middle })
}

/// The state's time, as one controller counts it. It goes on at the pace of a clock that only grows, so that nothing waits shorter
/// or longer for a wall clock that is wrong or was corrected; where it is off by less than [`CLOCK_OFF_MS`] it gets to the wall
/// clocks' time by itself. Where it is off by more it has to be set, and all that waits with it: [`Pace::to_set`].
#[derive(Debug, Clone, Copy, Default)]
pub struct Pace {
    /// What to add to the clock that only grows.
    ahead: Millis,
    /// The same of the wall clocks' time, where that is known.
    wall: Option<Millis>,
    /// When it was last asked, and when the wall clocks were.
    asked: Moment,
    looked: Moment,
    /// The last time that was told.
    told: Millis,
    /// The state's time when it was last seen.
    seen: Millis,
    /// Since when the wall clocks have said the same.
    steady_since: Moment,
    /// It is being set back, and the state doesn't know yet.
    going_back: bool,
}

impl Pace {
    /// The state's time is `seen`; `now` is what the clock that only grows tells.
    pub fn see(&mut self, seen: Millis, now: Moment) {
        self.pass(now);
        if seen < self.seen {
            // It was set back.
            (self.ahead, self.told, self.going_back) = (0, 0, false);
        }
        if !self.going_back {
            self.ahead = self.ahead.max(seen.saturating_sub(now));
        }
        self.seen = seen;
    }

    /// This controller begins to lead. A state that has no time yet begins with its own wall clock's.
    pub fn lead(&mut self, seen: Millis, own: Millis, now: Moment) {
        self.going_back = false;
        self.see(seen, now);
        if seen == 0 {
            self.ahead = own.saturating_sub(now);
        }
    }

    /// The controllers' wall clocks say this together ([`agreed`]).
    pub fn look(&mut self, wall: Option<Millis>, now: Moment) {
        self.pass(now);
        let passed = now.saturating_sub(std::mem::replace(&mut self.looked, now));
        let wall = wall.map(|wall| wall.saturating_sub(now));
        let before = std::mem::replace(&mut self.wall, wall);
        if before.zip(wall).is_none_or(|(before, wall)| before.abs_diff(wall) >= CLOCK_OFF_MS) {
            self.steady_since = now;
        }
        // It goes on more slowly until they have caught up.
        let off = wall.map_or(0, |wall| self.state(now).saturating_sub(wall));
        if off < CLOCK_OFF_MS {
            self.ahead = self.ahead.saturating_sub(off.min(passed / SLOWER_BY));
        }
    }

    /// What the wall clocks say, once they have said it for [`CLOCK_STEADY_MS`]: for what can't be undone.
    #[must_use]
    pub fn steady(&self, now: Moment) -> Option<Millis> {
        let is_steady = now.saturating_sub(self.steady_since) >= CLOCK_STEADY_MS;
        Some(self.wall.filter(|_| is_steady)?.saturating_add(now))
    }

    /// Time passes. Where nobody has asked for long, this process or its machine stood still: then nothing that waits has come
    /// nearer.
    fn pass(&mut self, now: Moment) {
        let passed = now.saturating_sub(std::mem::replace(&mut self.asked, now));
        if passed >= CLOCK_OFF_MS {
            self.ahead = self.ahead.saturating_sub(passed);
        }
    }

    /// The state's time as it is, though it be about to be set back; less `now`.
    fn state(&self, now: Moment) -> Millis {
        self.ahead.max(self.seen.saturating_sub(now))
    }

    /// Milliseconds since 1970, for the state.
    pub fn now(&mut self, now: Moment) -> Millis {
        self.pass(now);
        let near = self.ahead..self.ahead.saturating_add(CLOCK_OFF_MS);
        self.ahead = self.wall.filter(|wall| near.contains(wall)).unwrap_or(self.ahead);
        self.told = self.told.max(self.ahead.saturating_add(now));
        self.told
    }

    /// How far the state's time is ahead of the wall clocks', in milliseconds; `None` where that isn't known.
    #[must_use]
    pub fn off(&self, now: Moment) -> Option<i64> {
        let number = |at: Millis| i64::try_from(at).unwrap_or(i64::MAX);
        Some(number(self.state(now)).saturating_sub(number(self.wall.filter(|_| self.seen > 0)?)))
    }

    /// What the leader must set the state's time to, where that is far off: ahead at once, but back only to clocks that are
    /// [steady](Self::steady), since whatever is later than that is then said to have happened just now. From here on no proposal may
    /// carry a time that was told before.
    pub fn to_set(&mut self, now: Moment) -> Option<Millis> {
        self.pass(now);
        let (wall, state) = (self.wall?, self.state(now));
        if wall >= state.saturating_add(CLOCK_OFF_MS) {
            return Some(wall.saturating_add(now));
        }
        let to = self.steady(now).filter(|_| wall.saturating_add(CLOCK_OFF_MS) <= state)?;
        (self.ahead, self.told, self.going_back) = (wall, 0, true);
        Some(to)
    }
}

#[cfg(test)]
mod tests {
    use super::{CLOCK_LEAST_MS, CLOCK_OFF_MS, CLOCK_STEADY_MS, Pace, agreed};

    const DAY_MS: u64 = 86_400_000;
    const NOON: u64 = CLOCK_LEAST_MS + 1_000 * DAY_MS;

    #[test]
    fn one_clock_that_is_wrong_says_nothing() {
        let (late, early, off) = (NOON + 40 * DAY_MS, NOON - DAY_MS, NOON + 2_000);
        // (own clock, what the members tell, voters, the state's time, what they say together)
        for (own, told, voters, state, expected) in [
            (NOON, &[Some(NOON)][..], 1, 0, Some(NOON)),
            (late, &[Some(late)], 1, NOON, Some(late)),
            (1_000, &[Some(1_000)], 1, NOON, None),
            (late, &[Some(late), Some(NOON), Some(off)], 3, NOON, Some(off)),
            (NOON, &[Some(late), Some(NOON), Some(off)], 3, NOON, Some(NOON)),
            (early, &[Some(early), Some(NOON), Some(NOON)], 3, NOON, Some(NOON)),
            // Two contradict each other.
            (late, &[Some(late), Some(off)], 3, NOON, Some(off)),
            (early, &[Some(early), Some(off)], 3, NOON, Some(NOON)),
            (NOON, &[Some(NOON), Some(NOON)], 3, late, Some(NOON)),
            // Too few answer, or the others don't tell.
            (late, &[Some(late)], 3, NOON, None),
            (NOON, &[Some(NOON), None, None], 3, early, Some(NOON)),
        ] {
            assert_eq!(agreed(own, told, voters, state), expected, "{own} {told:?}");
        }
    }

    /// A leader of a state whose time is noon, 100 ms after its process began.
    fn leading() -> Pace {
        let mut pace = Pace::default();
        pace.lead(NOON, 0, 100);
        pace
    }

    #[test]
    fn time_goes_on_at_its_own_pace_and_gets_to_that_of_the_clocks() {
        let mut pace = leading();
        // (what the wall clocks say, the clock that only grows, the state's time), from noon on
        for (wall, now, time) in [
            (None, 110, 10),
            (Some(20), 120, 20),
            (Some(9_000), 130, 9_000),    // an earlier leader wrote nothing for a while
            (Some(1_000), 140, 9_009),    // a correction by seconds
            (Some(3_000), 2_140, 10_759), // it goes on more slowly
            (Some(DAY_MS), 2_150, 10_769),
        ] {
            pace.look(wall.map(|wall| NOON + wall), now);
            assert_eq!(pace.now(now) - NOON, time, "{wall:?} {now}");
        }
    }

    #[test]
    fn a_clock_that_is_far_ahead_moves_nothing_until_the_state_is_set() {
        let mut pace = leading();
        pace.look(Some(NOON + 40 * DAY_MS), 200);
        assert_eq!(pace.now(200), NOON + 100);
        assert_eq!(pace.to_set(210), Some(NOON + 40 * DAY_MS + 10));
        assert_eq!(pace.now(220), NOON + 120, "it isn't set yet");
        pace.see(NOON + 40 * DAY_MS + 10, 230);
        assert_eq!((pace.to_set(230), pace.now(230)), (None, NOON + 40 * DAY_MS + 30));
    }

    #[test]
    fn a_state_that_is_far_ahead_is_set_back_once_the_clocks_have_said_so_for_long() {
        let mut pace = leading();
        let right = |now: u64| NOON - 40 * DAY_MS + now;
        let mut now = 100;
        while now < 100 + CLOCK_STEADY_MS {
            pace.look(Some(right(now)), now);
            assert_eq!((pace.to_set(now), pace.now(now)), (None, NOON + now - 100));
            now += 2_000;
        }
        pace.look(Some(right(now)), now);
        assert_eq!((pace.to_set(now), pace.now(now)), (Some(right(now)), right(now)));
        // It came to nothing: it is still to be done.
        pace.see(NOON + now - 100, now + 10);
        assert_eq!(pace.now(now + 10), right(now + 10));
        assert_eq!(pace.to_set(now + 20), Some(right(now + 20)));
        pace.see(right(now + 20), now + 30);
        assert_eq!((pace.to_set(now + 30), pace.now(now + 30)), (None, right(now + 30)));
    }

    #[test]
    fn a_process_that_stood_still_has_to_set_the_time() {
        let mut pace = leading();
        pace.look(Some(NOON), 100);
        let woken = 100 + 2 * 60 * CLOCK_OFF_MS;
        assert_eq!(pace.now(woken), NOON);
        pace.look(Some(NOON + woken - 100), woken);
        assert_eq!(pace.to_set(woken), Some(NOON + woken - 100));
    }
}
