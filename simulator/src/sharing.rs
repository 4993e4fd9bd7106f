//! What the containers of one machine share in a rehearsal: cores to start on, the line to the registries, the images on its disk.

use std::collections::{BTreeMap, BTreeSet};

use drydock_engine::{ContainerSpec, Millis, RuntimeOp};

/// CPU units of a core: two vCPUs, as on EC2.
const CORE_CPU: u32 = 2_048;
/// How long it takes at most to see that an image is there, in milliseconds.
const IS_THERE_MS: Millis = 10;
/// Work is counted in microseconds, so that a share of a millisecond is something.
const MICROS: u64 = 1_000;

/// How many containers a machine of so many CPU units starts at once without one slowing another.
pub fn lanes(cpu: u32) -> u64 {
    u64::from(cpu / CORE_CPU).max(1)
}

/// Jobs that advance evenly: more of them than there are lanes are slower by that much.
#[derive(Debug)]
struct Jobs {
    lanes: u64,
    /// As of when `left` is.
    at: Millis,
    /// What each would still take alone.
    left: BTreeMap<String, u64>,
}

impl Jobs {
    fn new(lanes: u64) -> Self {
        Self { lanes, at: 0, left: BTreeMap::new() }
    }

    fn advance(&mut self, now: Millis) {
        let mut passed = now.saturating_sub(std::mem::replace(&mut self.at, now)) * MICROS;
        while let Some(least) = self.left.values().min().copied() {
            let among = u64::try_from(self.left.len()).unwrap_or(u64::MAX).max(self.lanes);
            let done = least.min(passed.saturating_mul(self.lanes) / among);
            self.left.values_mut().for_each(|left| *left -= done);
            self.left.retain(|_, left| *left > 0);
            if done < least {
                return;
            }
            passed = passed.saturating_sub(done * among / self.lanes);
        }
    }

    /// One that is under way already is done once, for all who wait.
    fn begin(&mut self, name: &str, now: Millis, takes: Millis) -> Millis {
        self.advance(now);
        self.left.entry(name.to_owned()).or_insert(takes * MICROS);
        self.not_before(name, now).unwrap_or(now)
    }

    /// The earliest moment at which a job can end; none where it has.
    fn not_before(&mut self, name: &str, now: Millis) -> Option<Millis> {
        self.advance(now);
        let own = *self.left.get(name)?;
        let together: u64 = self.left.values().map(|left| own.min(*left)).sum();
        Some(now + own.max(together / self.lanes).div_ceil(MICROS))
    }
}

/// Of one machine.
#[derive(Debug)]
pub(crate) struct Sharing {
    /// By container.
    starts: Jobs,
    /// By image.
    pulls: Jobs,
    images: BTreeSet<String>,
}

impl Sharing {
    pub(crate) fn new(cpu: u32) -> Self {
        Self { starts: Jobs::new(lanes(cpu)), pulls: Jobs::new(1), images: BTreeSet::new() }
    }

    /// An operation begins that would end at `alone` by itself. Returns when to ask [`Self::held_up`].
    pub(crate) fn begin(&mut self, op: &RuntimeOp, now: Millis, alone: Millis) -> Millis {
        let takes = alone.saturating_sub(now);
        match op {
            RuntimeOp::Start { runtime_id, .. } => self.starts.begin(runtime_id, now, takes),
            RuntimeOp::Pull(spec) if self.images.contains(image(spec)) => now + takes.min(IS_THERE_MS),
            RuntimeOp::Pull(spec) => self.pulls.begin(image(spec), now, takes),
            _ => alone,
        }
    }

    /// When to ask again, where an operation isn't over.
    pub(crate) fn held_up(&mut self, op: &RuntimeOp, now: Millis) -> Option<Millis> {
        match op {
            RuntimeOp::Start { runtime_id, .. } => self.starts.not_before(runtime_id, now),
            RuntimeOp::Pull(spec) => self.pulls.not_before(image(spec), now),
            _ => None,
        }
    }

    pub(crate) fn pulled(&mut self, spec: &ContainerSpec) {
        self.images.insert(image(spec).to_owned());
    }

    /// What was under way is over. The disk keeps its images.
    pub(crate) fn lose_power(&mut self) {
        self.starts.left.clear();
        self.pulls.left.clear();
    }
}

/// As the definition names it: later tasks of a deployment ask for the same one by its digest.
fn image(spec: &ContainerSpec) -> &str {
    spec.definition().image()
}

#[cfg(test)]
mod tests {
    use super::Jobs;

    #[test]
    fn jobs_share_their_lanes() {
        // Lanes; name, beginning and length of each job; when the first is over.
        for (lanes, all, expected) in [
            (1, &[("a", 0, 400)][..], 400),
            (1, &[("a", 0, 400), ("b", 0, 400), ("c", 0, 400)], 1_200),
            (2, &[("a", 0, 400), ("b", 0, 400)], 400),
            (2, &[("a", 0, 400), ("b", 0, 100), ("c", 0, 100), ("d", 0, 100)], 500),
            (1, &[("a", 0, 400), ("b", 300, 900)], 500),
            (1, &[("a", 0, 400), ("a", 300, 900)], 400),
        ] {
            let (mut jobs, mut now) = (Jobs::new(lanes), 0);
            for (name, at, takes) in all {
                now = *at;
                jobs.begin(name, now, *takes);
            }
            while let Some(later) = jobs.not_before("a", now) {
                now = later;
            }
            assert_eq!(now, expected, "{lanes} {all:?}");
        }
    }
}
