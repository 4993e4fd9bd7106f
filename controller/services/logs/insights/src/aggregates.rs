//! The functions of `stats`.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use crate::expression::Expression;
use crate::plan::{Slot, TIMESTAMP};
use crate::value::{Value, integer};

/// One call in `stats`.
#[derive(Debug)]
pub(crate) struct Aggregate {
    pub(crate) slot: Slot,
    pub(crate) argument: Expression,
    /// Each group starts with a copy.
    pub(crate) initial: Accumulator,
}

/// What a group remembers of its rows for one call.
#[derive(Debug, Clone)]
pub(crate) enum Accumulator {
    Count(f64),
    Distinct(BTreeSet<String>),
    Moments(Moments, fn(Moments) -> f64),
    Percentile {
        percent: f64,
        numbers: Vec<f64>,
    },
    /// `best` has the rank and the value of the winning row. The rank is the row's time, or else the value itself.
    Extreme {
        wanted: Ordering,
        by_time: bool,
        best: Option<(Value, Value)>,
    },
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Moments {
    count: f64,
    sum: f64,
    mean: f64,
    /// The sum of the squared distances from the mean.
    spread: f64,
}

impl Moments {
    /// Welford's method, which stays accurate for large numbers that are close together.
    fn add(&mut self, number: f64) {
        let distance = number - self.mean;
        self.count += 1.0;
        self.sum += number;
        self.mean += distance / self.count;
        self.spread += distance * (number - self.mean);
    }
}

impl Accumulator {
    /// The empty accumulator of a function, by its name in lower case.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let extreme = |wanted, by_time| Self::Extreme { wanted, by_time, best: None };
        Some(match name {
            "count" => Self::Count(0.0),
            "count_distinct" => Self::Distinct(BTreeSet::new()),
            "sum" => Self::Moments(Moments::default(), |moments| moments.sum),
            "avg" => Self::Moments(Moments::default(), |moments| moments.mean),
            "stddev" => Self::Moments(Moments::default(), |moments| (moments.spread / moments.count).sqrt()),
            "pct" | "percentile" | "median" => Self::Percentile { percent: 50.0, numbers: Vec::new() },
            "min" | "sortsfirst" => extreme(Ordering::Less, false),
            "max" | "sortslast" => extreme(Ordering::Greater, false),
            "earliest" => extreme(Ordering::Less, true),
            "latest" => extreme(Ordering::Greater, true),
            _ => return None,
        })
    }

    /// Adds the value of a row, and returns the bytes by which the accumulator has grown.
    pub(crate) fn add(&mut self, value: Value, row: &[Option<Value>]) -> usize {
        match self {
            Self::Count(count) => {
                *count += 1.0;
                0
            }
            Self::Distinct(seen) => {
                if seen.insert(value.text().into_owned()) {
                    value.size()
                } else {
                    0
                }
            }
            Self::Moments(moments, _) => {
                if let Some(number) = value.number() {
                    moments.add(number);
                }
                0
            }
            Self::Percentile { numbers, .. } => {
                numbers.extend(value.number());
                size_of::<f64>()
            }
            Self::Extreme { wanted, by_time, best } => {
                let rank = if *by_time { row[TIMESTAMP].clone() } else { Some(value.clone()) };
                let Some(rank) = rank else { return 0 };
                if best.as_ref().is_some_and(|(known, _)| rank.order(known) == wanted.reverse()) {
                    return 0;
                }
                let growth = value.size().saturating_sub(best.as_ref().map_or(0, |(_, known)| known.size()));
                *best = Some((rank, value));
                growth
            }
        }
    }

    pub(crate) fn result(self) -> Option<Value> {
        match self {
            Self::Count(count) => Value::finite(count),
            Self::Distinct(seen) => Value::finite(seen.len() as f64),
            Self::Moments(moments, result) => Value::finite(result(moments)).filter(|_| moments.count > 0.0),
            Self::Percentile { percent, mut numbers } => {
                numbers.sort_by(f64::total_cmp);
                let rank = usize::try_from(integer((percent * numbers.len() as f64 / 100.0).ceil())).ok()?;
                Value::finite(*numbers.get(rank.saturating_sub(1))?)
            }
            Self::Extreme { best, .. } => best.map(|(_, value)| value),
        }
    }
}
