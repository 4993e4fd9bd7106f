//! The one place that waits: a condition is asked again until it holds or its deadline has passed. No suite sleeps.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};

/// The shortest pause between two checks of a condition.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A pause is this many times as long as the check before it, so a wait keeps a processor busy for about 5 % of its time.
const PAUSE_PER_CHECK: u32 = 20;

/// Checks `condition` until it returns `Ok`, and returns that value with the time that the wait took. Expensive checks, such as those
/// that start a program, are repeated less often than cheap checks.
///
/// # Errors
/// `within` has passed: the last error, with `what` and the deadline.
pub async fn until<T>(
    what: &str,
    within: Duration,
    condition: impl AsyncFnMut() -> Result<T>,
) -> Result<(T, Duration)> {
    poll(what, within, PAUSE_MAX, condition).await
}

/// Like [`until`], for a wait whose duration is measured: the condition is checked every 10 ms, whatever that costs.
///
/// # Errors
/// As [`until`].
pub async fn timed<T>(
    what: &str,
    within: Duration,
    condition: impl AsyncFnMut() -> Result<T>,
) -> Result<(T, Duration)> {
    poll(what, within, PAUSE_MIN, condition).await
}

/// The pause after a failed check that took `check`. It is at most half of the time `waited`, so that short waits stay short, and at
/// most half of the time `left`, so that the condition is still checked just before the deadline.
fn pause(check: Duration, waited: Duration, left: Duration) -> Duration {
    (check * PAUSE_PER_CHECK).min(waited / 2).min(left / 2).max(PAUSE_MIN)
}

async fn poll<T>(
    what: &str,
    within: Duration,
    pause_max: Duration,
    mut condition: impl AsyncFnMut() -> Result<T>,
) -> Result<(T, Duration)> {
    let start = Instant::now();
    let mut last = None;
    loop {
        let before = start.elapsed();
        match tokio::time::timeout(within.saturating_sub(before), condition()).await {
            Ok(Ok(value)) => return Ok((value, start.elapsed())),
            Ok(Err(error)) => last = Some(error),
            Err(_) if last.is_none() => bail!("{what}: no answer within {within:?}"),
            Err(_) => {}
        }
        let waited = start.elapsed();
        if waited >= within {
            let error = last.unwrap_or_else(|| anyhow::anyhow!("never asked"));
            return Err(error).with_context(|| format!("{what}: not within {within:?}"));
        }
        tokio::time::sleep(pause(waited - before, waited, within - waited).min(pause_max)).await;
    }
}

/// As [`until`], where only the fact matters.
///
/// # Errors
/// As [`until`].
pub async fn holds(what: &str, within: Duration, condition: impl AsyncFnMut() -> Result<()>) -> Result<Duration> {
    until(what, within, condition).await.map(|((), took)| took)
}

/// Lets a load run for as long as a benchmark or a fault test says. Nothing is concluded from its end.
pub async fn for_load(time: Duration) {
    tokio::time::sleep(time).await;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::pause;

    #[test]
    fn a_pause_follows_the_cost_of_the_check_and_keeps_the_deadline() {
        let ms = Duration::from_millis;
        for (check, waited, left, expected) in [
            (0, 30_000, 30_000, 10),
            (3, 30_000, 30_000, 60),
            (40, 30_000, 30_000, 800),
            (40, 100, 30_000, 50),
            (40, 30_000, 100, 50),
            (40, 30_000, 1, 10),
        ] {
            assert_eq!(pause(ms(check), ms(waited), ms(left)), ms(expected), "{check} {waited} {left}");
        }
    }
}
