//! The range in which a real duration is expected, given the durations that the seeds of a rehearsal took.
//!
//! Three independent errors make up each side of the range, so they are added in quadrature. The first is the spread of the seeds, which
//! draw from observed times. The others are allowances for what no seed shows. The range has no upper limit: an application with
//! erratic starts gets a wide one.

use serde::Serialize;

use super::Span;

/// At each end, one seed in this many is left out. Otherwise the range would grow with the number of seeds.
const TAIL_ONE_IN: usize = 10;
/// The allowance for machines that are busier or quieter than when the tasks were observed, as a percentage of the median.
const DRIFT_PERCENT: u64 = 14;
/// The allowance for delays that don't grow with the deployment, in milliseconds: commits, reports and the phase of a health check.
const LATENCY_MS: u64 = 500;

/// A predicted duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Prediction {
    /// The lower end of the range.
    pub low: Span,
    /// The median of the seeds.
    pub median: Span,
    /// The upper end of the range.
    pub high: Span,
}

impl Prediction {
    /// The prediction from the seeds' durations in any order, or `None` if there are none.
    #[must_use]
    pub fn of(durations: &[Span]) -> Option<Self> {
        let last = durations.len().checked_sub(1)?;
        let mut sorted: Vec<u64> = durations.iter().map(|duration| duration.0).collect();
        sorted.sort_unstable();
        let median = sorted[last / 2].midpoint(sorted[last.div_ceil(2)]);
        let tail = sorted.len() / TAIL_ONE_IN;
        let drift = median.saturating_mul(DRIFT_PERCENT) / 100;
        let side = |spread: u64| {
            let squares = [spread, drift, LATENCY_MS].map(|error| error.saturating_pow(2));
            squares.into_iter().fold(0, u64::saturating_add).isqrt()
        };
        Some(Self {
            low: Span(median.saturating_sub(side(median - sorted[tail]))),
            median: Span(median),
            high: Span(median.saturating_add(side(sorted[last - tail] - median))),
        })
    }
}
