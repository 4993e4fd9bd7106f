//! Datapoints in bounded memory. Each class of metrics has a pool of its own, so that neither custom metrics nor Container Insights can
//! displace the metrics that services scale by. A full pool drops the oldest datapoints of its longest series.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use drydock_kit::{Millis, Scope};

/// The bytes of each pool: AWS's metrics, custom metrics, Container Insights, and the metrics of single tasks.
const POOL_BYTES: [usize; 4] = [14 << 20, 8 << 20, 8 << 20, 4 << 20];
/// A pool takes no more series than it can keep this many datapoints of, which covers the alarms of target tracking.
const POINTS_MIN: usize = 20;
/// The bytes of a series beside its key and its datapoints.
const SERIES_BYTES: usize = 128;
const RETENTION_SECONDS: u64 = 15 * 24 * 3_600;
/// A pool that has no room for new series drops the series that have had no data for this long.
const STALE_SECONDS: u64 = 20 * 60;
/// Separates a metric's name from the unit in the key of a series. Names have no control characters.
const BEFORE_UNIT: &str = "\x01";
pub(super) const INSIGHTS: &str = "ECS/ContainerInsights";

/// The statistics of the values in one period. A series with percentiles has a point for each range of values.
#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    /// The start of the period, in seconds since 1970.
    at: u32,
    count: f32,
    pub(super) sum: f64,
    pub(super) min: f64,
    pub(super) max: f64,
}

impl Point {
    /// A value that occurred `count` times in the period of `resolution` seconds around `time`.
    #[allow(clippy::cast_possible_truncation, reason = "counts are exact up to 16 million a period")]
    pub(super) fn new(time: Millis, resolution: u64, value: f64, count: f64) -> Self {
        let at = u32::try_from(time / 1_000 / resolution * resolution).unwrap_or(u32::MAX);
        Self { at, count: count as f32, sum: value * count, min: value, max: value }
    }

    pub(super) fn single(time: Millis, value: f64) -> Self {
        Self::new(time, 1, value, 1.0)
    }

    pub(super) fn at(&self) -> u64 {
        self.at.into()
    }

    pub(super) fn count(&self) -> f64 {
        self.count.into()
    }

    pub(super) fn mean(&self) -> f64 {
        (self.sum / self.count()).max(self.min).min(self.max)
    }

    pub(super) fn total(points: &[Self]) -> Option<Self> {
        points.iter().copied().reduce(Self::merged)
    }

    pub(super) fn merged(self, other: Self) -> Self {
        let (count, sum) = (self.count + other.count, self.sum + other.sum);
        Self { at: self.at, count, sum, min: self.min.min(other.min), max: self.max.max(other.max) }
    }

    /// Values share a bin if their sign, their exponent and three more bits are equal, so they differ by at most an eighth.
    fn bin(&self) -> u64 {
        self.max.to_bits() >> 49
    }
}

/// A region, a namespace and dimensions: everything that names a metric, except the metric's own name.
#[derive(Debug, Clone)]
pub(super) struct Source {
    prefix: String,
    pool: usize,
}

impl Source {
    pub(super) fn new(scope: &Scope, namespace: &str, dimensions: &[(&str, &str)]) -> Self {
        let mut sorted = dimensions.to_vec();
        sorted.sort_unstable();
        let parts = [&scope.region, &scope.account, namespace]
            .into_iter()
            .chain(sorted.into_iter().flat_map(<[&str; 2]>::from));
        let pool = match namespace {
            INSIGHTS => 2 + usize::from(dimensions.iter().any(|(name, _)| *name == "TaskId")),
            _ => usize::from(!namespace.starts_with("AWS/")),
        };
        Self { prefix: parts.flat_map(|part| [part, "\0"]).collect(), pool }
    }

    pub(super) fn key(&self, metric: &str) -> String {
        [&self.prefix, metric].concat()
    }

    fn series_key(&self, metric: &str, unit: &str) -> String {
        [&self.prefix, metric, BEFORE_UNIT, unit].concat()
    }
}

/// Everything that names a metric.
#[derive(Debug, Default)]
#[allow(missing_docs, reason = "CloudWatch's terms")]
pub struct Name<'a> {
    pub region: &'a str,
    pub account: &'a str,
    pub namespace: &'a str,
    pub dimensions: Vec<(&'a str, &'a str)>,
    pub metric: &'a str,
}

impl<'a> Name<'a> {
    pub(super) fn of(key: &'a str) -> Self {
        let parts: Vec<&str> = key.split('\0').collect();
        let [region, account, namespace, ref dimensions @ .., metric] = parts[..] else { return Self::default() };
        Self {
            region,
            account,
            namespace,
            dimensions: dimensions.as_chunks::<2>().0.iter().map(|&[name, value]| (name, value)).collect(),
            metric,
        }
    }
}

#[derive(Debug)]
pub(super) struct Series {
    /// Each unit of a metric has a series of its own.
    pub(super) unit: &'static str,
    /// Ordered by time, and then by bin.
    points: Vec<Point>,
}

impl Series {
    pub(super) fn within(&self, seconds: Range<u64>) -> &[Point] {
        let position = |time| self.points.partition_point(|point| point.at() < time);
        self.points.get(position(seconds.start)..position(seconds.end)).unwrap_or_default()
    }

    fn drop_first(&mut self, count: usize) {
        // Shrinking in place would keep the old allocation.
        self.points = self.points[count..].to_vec();
    }
}

#[derive(Debug, Default)]
struct Pool {
    series: BTreeMap<Box<str>, Series>,
    /// The bytes of all series without their datapoints.
    fixed_bytes: usize,
    /// The capacity of all series, in datapoints.
    points: usize,
}

impl Pool {
    const fn bytes_with(&self, points: usize) -> usize {
        self.fixed_bytes + points * size_of::<Point>()
    }

    fn is_full(&self, budget: usize) -> bool {
        self.bytes_with(self.series.len() * POINTS_MIN) >= budget - budget / 4
    }

    /// Frees a quarter of the budget, by the highest limit on the length of a series that does so.
    fn trim(&mut self, budget: usize) {
        let kept = |limit: usize| self.series.values().map(|series| series.points.len().min(limit)).sum();
        let mut limit = self.series.values().map(|series| series.points.len()).max().unwrap_or(0);
        while limit > POINTS_MIN && self.bytes_with(kept(limit)) > budget - budget / 4 {
            limit -= limit / 16;
        }
        self.series.values_mut().for_each(|series| series.drop_first(series.points.len().saturating_sub(limit)));
        self.recount();
    }

    fn recount(&mut self) {
        self.fixed_bytes = self.series.keys().map(|key| key.len() + SERIES_BYTES).sum();
        self.points = self.series.values().map(|series| series.points.capacity()).sum();
    }
}

#[derive(Debug, Default)]
pub(super) struct Store {
    pools: [Pool; 4],
    pub(super) dropped: u64,
}

impl Store {
    pub(super) fn has_room_for(&self, source: &Source, metric: &str, unit: &str) -> bool {
        let pool = &self.pools[source.pool];
        !pool.is_full(POOL_BYTES[source.pool]) || pool.series.contains_key(&*source.series_key(metric, unit))
    }

    pub(super) fn add(&mut self, source: &Source, metric: &str, unit: &'static str, point: Point) {
        if !self.has_room_for(source, metric, unit) {
            self.dropped += 1;
            return;
        }
        let (pool, budget) = (&mut self.pools[source.pool], POOL_BYTES[source.pool]);
        let series = pool.series.entry(source.series_key(metric, unit).into()).or_insert_with_key(|key| {
            pool.fixed_bytes += key.len() + SERIES_BYTES;
            Series { unit, points: Vec::new() }
        });
        let has_percentiles = source.pool == 1 || metric == "TargetResponseTime";
        let order = |point: &Point| (point.at, has_percentiles.then(|| point.bin()));
        match series.points.binary_search_by_key(&order(&point), order) {
            Ok(at) => series.points[at] = series.points[at].merged(point),
            Err(at) => {
                let capacity = series.points.capacity();
                if series.points.len() == capacity {
                    series.points.reserve_exact(4 + capacity / 16);
                    pool.points += series.points.capacity() - capacity;
                }
                series.points.insert(at, point);
            }
        }
        if pool.bytes_with(pool.points) > budget {
            pool.trim(budget);
        }
    }

    pub(super) fn expire(&mut self, now: Millis) {
        let ago = |seconds| (now / 1_000).saturating_sub(seconds);
        for (pool, budget) in self.pools.iter_mut().zip(POOL_BYTES) {
            let stale = ago(if pool.is_full(budget) { STALE_SECONDS } else { RETENTION_SECONDS });
            pool.series.retain(|_, series| {
                series.points.drain(..series.within(0..ago(RETENTION_SECONDS)).len());
                series.points.last().is_some_and(|point| point.at() >= stale)
            });
            pool.recount();
        }
    }

    /// The series of a metric that have data in a time range, in the order of their units. An empty `unit` matches any unit.
    pub(super) fn series(&self, source: &Source, metric: &str, unit: &str, seconds: &Range<u64>) -> Vec<&Series> {
        let prefix = source.series_key(metric, "");
        let range = self.pools[source.pool].series.range::<str, _>((Bound::Included(&*prefix), Bound::Unbounded));
        let of_metric = range.take_while(|(key, _)| key.starts_with(&prefix)).map(|(_, series)| series);
        of_metric
            .filter(|series| (unit.is_empty() || series.unit == unit) && !series.within(seconds.clone()).is_empty())
            .collect()
    }

    /// The datapoints of a metric. Without a `unit`, they are those of the first unit, as on AWS.
    pub(super) fn points(&self, source: &Source, metric: &str, unit: &str, seconds: Range<u64>) -> &[Point] {
        self.series(source, metric, unit, &seconds).into_iter().next().map_or(&[], |series| series.within(seconds))
    }

    /// The metrics whose keys start with `prefix` and that have data in a time range, pool by pool, each with its first unit's data.
    pub(super) fn all<'a>(
        &'a self,
        prefix: &'a str,
        seconds: Range<u64>,
    ) -> impl Iterator<Item = (&'a str, &'a [Point])> {
        let series = self.pools.iter().flat_map(move |pool| {
            let range = pool.series.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
            range.take_while(move |(key, _)| key.starts_with(prefix))
        });
        let mut previous = None;
        series.filter_map(move |(key, series)| {
            let (metric, _) = key.rsplit_once(BEFORE_UNIT)?;
            let points = series.within(seconds.clone());
            (!points.is_empty() && previous.replace(metric) != Some(metric)).then_some((metric, points))
        })
    }

    pub(super) fn bytes(&self) -> usize {
        self.pools.iter().map(|pool| pool.bytes_with(pool.points)).sum()
    }
}
