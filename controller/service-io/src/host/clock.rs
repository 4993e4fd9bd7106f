//! The clocks, read here alone: proposals carry their time, so that replicas need none.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use drydock_leader::Pace;
use drydock_state::Millis;

/// Those of a controller's machine; a test may have it on one whose clocks are wrong.
#[derive(Debug, Clone, Default)]
pub struct Clocks(Arc<Shift>);

/// Milliseconds to add to what the system says.
#[derive(Debug, Default)]
struct Shift {
    wall: AtomicI64,
    running: AtomicU64,
}

impl PartialEq for Clocks {
    fn eq(&self, other: &Self) -> bool {
        let both = |one: &Self| (one.0.wall.load(Ordering::Relaxed), one.passed());
        both(self) == both(other)
    }
}

impl Eq for Clocks {}

impl Clocks {
    /// The wall clock is ahead by so many milliseconds, or behind.
    pub fn set_wall(&self, ahead_ms: i64) {
        self.0.wall.store(ahead_ms, Ordering::Relaxed);
    }

    /// So many milliseconds pass at once, by the clock that only grows too.
    pub fn pass(&self, ms: Millis) {
        self.0.running.fetch_add(ms, Ordering::Relaxed);
    }

    fn passed(&self) -> Millis {
        self.0.running.load(Ordering::Relaxed)
    }
}

/// The wall clock, and the state's time, which [goes its own way](Pace).
#[derive(Debug)]
pub struct Clock {
    clocks: Clocks,
    started: Instant,
    pace: Mutex<Pace>,
    /// How far the wall clock is ahead of what the controllers' say together, in milliseconds.
    off: Mutex<Option<i64>>,
    /// Held while a proposal gets its time and its place in the log, so that none has a time of before the state's was set.
    setting: RwLock<()>,
}

impl Clock {
    pub fn new(clocks: Clocks) -> Self {
        let (pace, off, setting) = Default::default();
        Self { clocks, started: Instant::now(), pace, off, setting }
    }

    fn pace(&self) -> MutexGuard<'_, Pace> {
        self.pace.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// This controller begins to lead a state that has seen this time.
    pub fn lead(&self, seen: Millis) {
        self.pace().lead(seen, self.wall_ms(), self.running());
    }

    /// The state has seen this time.
    pub fn see(&self, seen: Millis) {
        self.pace().see(seen, self.running());
    }

    /// The controllers' wall clocks say this together.
    pub fn look(&self, wall: Option<Millis>) {
        self.pace().look(wall, self.running());
        let off = wall.map(|wall| apart(self.wall_ms(), wall));
        *self.off.lock().unwrap_or_else(PoisonError::into_inner) = off;
    }

    /// How far this machine's clock is ahead of what the controllers' say together, and how far the state's time is, in
    /// milliseconds; `None` where that isn't known.
    pub fn off(&self) -> (Option<i64>, Option<i64>) {
        (*self.off.lock().unwrap_or_else(PoisonError::into_inner), self.pace().off(self.running()))
    }

    /// What the state's time must be set to, where it is far off. Proposals of after this carry no time of before.
    pub fn to_set(&self) -> Option<Millis> {
        let _alone = self.setting.write().unwrap_or_else(PoisonError::into_inner);
        self.pace().to_set(self.running())
    }

    /// Until this is dropped [`Self::now_ms`] is the latest that a proposal may carry.
    pub fn hold(&self) -> RwLockReadGuard<'_, ()> {
        self.setting.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The state's time, in milliseconds since 1970.
    pub fn now_ms(&self) -> Millis {
        self.pace().now(self.running())
    }

    /// Milliseconds since 1970 as the wall clock tells them: to be compared with what other machines' clocks tell. A state that is
    /// ahead of it would make every client's time an old one. One before 1970 counts as 1970.
    pub fn wall_ms(&self) -> Millis {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let wall = u64::try_from(wall.as_millis()).unwrap_or(u64::MAX).saturating_add(self.clocks.passed());
        wall.saturating_add_signed(self.clocks.0.wall.load(Ordering::Relaxed))
    }

    /// The same where it has been steady, for what can't be undone.
    pub fn steady_ms(&self) -> Option<Millis> {
        self.pace().steady(self.running())
    }

    /// Milliseconds of a clock that only grows.
    pub fn running(&self) -> Millis {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX).saturating_add(self.clocks.passed())
    }
}

/// How far one time is ahead of another, in milliseconds.
pub fn apart(one: Millis, other: Millis) -> i64 {
    let apart = i64::try_from(one.abs_diff(other)).unwrap_or(i64::MAX);
    if one < other { -apart } else { apart }
}
