//! When an application became ready, worked out from when its checks passed. That lies between the check that passed and the one
//! before it. Pure.

use drydock_engine::limits::INITIAL_CHECK_MS;

use super::{AFTER_CHECK_MS, ms};
use crate::rehearsal::scenario::TargetGroup;

/// ELB's defaults: seconds between two checks, and the checks in a row that make a target healthy and unhealthy.
const INTERVAL: i32 = 30;
const HEALTHY_THRESHOLD: i32 = 5;
const UNHEALTHY_THRESHOLD: i32 = 2;

/// The health check of a target group, in milliseconds. The slowest is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TargetCheck {
    interval: u64,
    /// A new target that hasn't answered by then is unhealthy. Until then it is checked every second, whatever the interval.
    patience: u64,
    /// From the first success of an unhealthy target until it is healthy.
    recovery: u64,
}

impl TargetCheck {
    pub(super) fn of(group: &TargetGroup) -> Self {
        let interval = ms(group.interval_seconds.unwrap_or(INTERVAL));
        let span = |checks: i32| interval.saturating_mul(u64::try_from(checks).unwrap_or_default().saturating_sub(1));
        Self {
            interval,
            patience: span(group.unhealthy_threshold.unwrap_or(UNHEALTHY_THRESHOLD)),
            recovery: span(group.healthy_threshold.unwrap_or(HEALTHY_THRESHOLD)),
        }
    }

    /// When a target was ready that became healthy so long after its start.
    fn ready(self, healthy: u64) -> u64 {
        let first_success = healthy.saturating_sub(self.recovery);
        if first_success + AFTER_CHECK_MS >= self.patience.saturating_add(self.interval) {
            return first_success.saturating_sub(self.interval / 2);
        }
        healthy.min(self.patience).saturating_sub(INITIAL_CHECK_MS / 2)
    }
}

/// When a task was ready whose health changed `first` and `last` so long after its start. `container` is the interval of its
/// container's health check.
pub(super) fn ready_after(
    (first, last): (u64, u64),
    container: Option<u64>,
    target: Option<TargetCheck>,
) -> Option<u64> {
    let by_container = |passed: u64| container.map(|every| (passed + AFTER_CHECK_MS).saturating_sub(every));
    let Some(target) = target else { return by_container(first) };
    // Events don't say which check passed. A container's passes at a multiple of its interval, and never before the first.
    let container_was_last = container.is_some_and(|every| {
        let is_on_time = last % every.max(1) < AFTER_CHECK_MS;
        first < every || is_on_time && (first == last || first < target.patience)
    });
    if container_was_last {
        return by_container(last).max((first < last).then(|| target.ready(first)));
    }
    Some(target.ready(last))
}
