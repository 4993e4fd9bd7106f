//! The requests that a task has received and not yet answered. A task's share changes just before it is stopped, when its replacement
//! becomes healthy, so its present share would be a poor measure.

use std::collections::{BTreeMap, VecDeque};

use super::WHOLE;
use super::targets::{Class, Target};
use crate::rate::Rate;
use crate::units::Span;

/// The number of changes that are kept. Before the oldest, requests count as routed like it.
const PERIODS_MAX: usize = 1_024;

/// How requests were routed from a moment on.
struct Period {
    from: Span,
    a_second: Rate,
    shares: BTreeMap<Class, u64>,
}

/// The recent routing of a service's requests, oldest first.
#[derive(Default)]
pub(super) struct History(VecDeque<Period>);

impl History {
    pub(super) fn record(&mut self, from: Span, a_second: Rate, shares: &BTreeMap<Class, u64>) {
        if self.0.back().is_some_and(|last| last.a_second == a_second && last.shares == *shares) {
            return;
        }
        if self.0.len() == PERIODS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Period { from, a_second, shares: shares.clone() });
    }

    /// The thousandths of requests that a target received in the last `window_ms` before `now`, rounded up.
    pub(super) fn received(&self, target: &Target, now: Span, window_ms: u64) -> u64 {
        let age = |moment: Span| now.0.saturating_sub(moment.0);
        let window_ms = target.since.map_or(window_ms, |since| window_ms.min(age(since)));
        let mut covered_ms = 0;
        let mut sum = 0_u128;
        for (index, period) in self.0.iter().enumerate().rev() {
            // Users were already sending requests before the beginning.
            let reach_ms = if index == 0 { window_ms } else { window_ms.min(age(period.from)) };
            let share = period.shares.get(&target.class).copied().unwrap_or(0);
            sum += u128::from(period.a_second.times(reach_ms - covered_ms)) * u128::from(share);
            covered_ms = reach_ms;
            if covered_ms == window_ms {
                break;
            }
        }
        u64::try_from(sum.div_ceil(u128::from(WHOLE))).unwrap_or(u64::MAX)
    }
}
