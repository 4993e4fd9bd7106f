//! The state's time: no clock pushes it, and where it is set nothing that waits comes to its end by that.

use drydock_leader::limits::CLOCK_OFF_MS;
use drydock_simulator::machine::{Entry, decoded};
use drydock_state::{Command, Millis, State};

/// The most that the state's time was ahead of the world's since it was last set.
#[derive(Debug, Default)]
pub(crate) struct Lead(Millis);

impl Lead {
    /// Looks at a new entry, in the world's time.
    ///
    /// # Errors
    /// What it does to the state's time.
    pub(crate) fn look(&mut self, before: &State, entry: &Entry, now: Millis) -> Result<(), String> {
        let (was, is) = (before.now(), entry.state.now());
        let ahead = is.saturating_sub(now);
        if was == 0 {
            // It had none yet.
            self.0 = ahead;
            return Ok(());
        }
        if was.abs_diff(is) >= CLOCK_OFF_MS {
            let envelope = decoded(entry.index, &entry.payload).map_err(|halt| halt.to_string())?;
            if matches!(envelope.command, Command::SetClock(_)) {
                self.0 = ahead;
                let (due, then) = (entry.state.due(is).count(), before.due(was.max(envelope.now_ms)).count());
                return if due <= then { Ok(()) } else { Err(format!("setting the time ends {} waits", due - then)) };
            }
        }
        if ahead >= self.0.saturating_add(CLOCK_OFF_MS) {
            return Err(format!("the state's time is pushed {} ms ahead", ahead - self.0));
        }
        self.0 = self.0.max(ahead);
        Ok(())
    }
}
