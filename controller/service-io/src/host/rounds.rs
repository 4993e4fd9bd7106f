//! The pauses of a controller's periodic checks. They end on a common grid, so an idle controller wakes once for all checks.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::Instant;

/// The distance between the moments at which pauses end.
const GRID_MS: u128 = 500;
/// A check that took less than this doesn't delay its next round.
const SLACK: Duration = Duration::from_millis(100);

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Sleeps for about `period`, which should be a multiple of half a second.
pub async fn pause(period: Duration) {
    tokio::time::sleep_until(*ORIGIN + end_of_pause(ORIGIN.elapsed(), period)).await;
}

fn end_of_pause(now: Duration, period: Duration) -> Duration {
    let end_ms = (now + period.saturating_sub(SLACK)).as_millis().next_multiple_of(GRID_MS);
    Duration::from_millis(u64::try_from(end_ms).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::{Duration, end_of_pause};

    #[test]
    fn a_check_joins_the_grid_and_then_keeps_its_period() {
        for (now, period, end) in [(230, 500, 1_000), (1_002, 500, 1_500), (1_090, 2_000, 3_000), (1_110, 1_000, 2_500)]
        {
            assert_eq!(end_of_pause(Duration::from_millis(now), Duration::from_millis(period)).as_millis(), end);
        }
    }
}
