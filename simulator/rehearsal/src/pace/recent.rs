//! Chooses the observed times that the next tasks will probably repeat. Pure.
//!
//! Tasks that were launched together form a batch, and the newest batch shows how the application behaves now. An older time that is
//! far from it belongs to a spell that has ended, and is left out, unless such spells recur. Of the remaining times, newer ones are
//! drawn more often.

use crate::UNTIL_MAX_MS;
use crate::units::{Span, Times};

/// Older batches than these are ignored.
pub(super) const BATCHES_MAX: usize = 8;
/// Further tasks of a batch are ignored.
pub(super) const BATCH_TASKS_MAX: usize = 25;
/// More times than these are reduced to evenly spaced quantiles, so that a written scenario stays readable.
const ENTRIES_MAX: usize = 16;
/// A time is far longer than another if it exceeds it by this percentage and by the noise of its measurement.
const NOISE_PERCENT: u64 = 25;
/// The noise of a time that health checks measure, in milliseconds. A new target is checked every second.
pub(super) const CHECK_NOISE_MS: u64 = 1_000;
/// The noise of a time between two timestamps, in milliseconds.
pub(super) const CLOCK_NOISE_MS: u64 = 250;
/// A spell can begin within one batch and end within another. More batches with both kinds of tasks show a habit.
const MIXED_BATCHES_MAX: usize = 2;

/// The times of tasks that were launched together, in milliseconds. There is at least one.
pub(super) struct Batch<'a> {
    pub(super) deployment: &'a str,
    pub(super) times: Vec<u64>,
}

/// The result of [`select`].
pub(super) struct Selection {
    pub(super) times: Times,
    /// The longest time of a slow spell that has ended.
    pub(super) ended_spell: Option<u64>,
}

/// Selects from batches that are ordered from the newest to the oldest.
pub(super) fn select(batches: &[Batch<'_>], noise_ms: u64) -> Option<Selection> {
    let newest = batches.first()?;
    let shortest = *newest.times.iter().min()?;
    let longest = *newest.times.iter().max()?;
    let is_far_longer = |time: u64, reference: u64| time > reference + reference * NOISE_PERCENT / 100 + noise_ms;
    let is_slow = |time: u64| is_far_longer(time, longest);
    let is_quick = |time: u64| is_far_longer(shortest, time);
    // One slow task doesn't show a change if its predecessors in the same deployment were quick.
    let is_straggler = newest.times.len() == 1
        && batches.get(1).is_some_and(|previous| {
            previous.deployment == newest.deployment && previous.times.iter().copied().any(is_quick)
        });
    let keeps_quick_times = is_straggler || recurs(batches, is_quick, 0);
    let mut weighted = Vec::new();
    let mut ended_spell = None;
    for (age, batch) in batches.iter().enumerate() {
        for &time in &batch.times {
            // Only spells of a similar size count, so that a small delay doesn't bring back a large one.
            if is_slow(time) && !recurs(batches, is_slow, time / 2) {
                ended_spell = ended_spell.max(Some(time));
            } else if keeps_quick_times || !is_quick(time) {
                weighted.extend(std::iter::repeat_n(time.min(UNTIL_MAX_MS), batches.len() - age));
            }
        }
    }
    Some(Selection { times: Times::of(quantiles(weighted).into_iter().map(Span))?, ended_spell })
}

/// Whether unusual times of `at_least` milliseconds occurred on more than one occasion.
fn recurs(batches: &[Batch<'_>], is_unusual: impl Fn(u64) -> bool, at_least: u64) -> bool {
    let is_in_spell = |batch: &Batch<'_>| batch.times.iter().any(|&time| is_unusual(time));
    let is_affected = |batch: &Batch<'_>| batch.times.iter().any(|&time| is_unusual(time) && time >= at_least);
    let spells = batches.split(|batch| !is_in_spell(batch)).filter(|spell| spell.iter().any(is_affected));
    let mixed = batches.iter().filter(|batch| is_affected(batch) && batch.times.iter().any(|&time| !is_unusual(time)));
    spells.count() > 1 || mixed.count() > MIXED_BATCHES_MAX
}

/// Sorts the times and reduces their number. The shortest and the longest stay.
fn quantiles(mut times: Vec<u64>) -> Vec<u64> {
    times.sort_unstable();
    if times.len() <= ENTRIES_MAX {
        return times;
    }
    (0..ENTRIES_MAX).map(|place| times[place * (times.len() - 1) / (ENTRIES_MAX - 1)]).collect()
}
