//! The requests of PutMetricData that log events become, and CloudWatch's bounds for them. One datum beyond a bound would fail its whole
//! request.

use drydock_kit::Millis;
use serde::{Deserialize, Serialize};
use serde_json::{Number, json};

/// Data in one request. More go into further requests.
const DATA_MAX: usize = 200;
/// An event that is at most this old counts for the present. An alarm may have just evaluated the event's own period, and would miss it.
const RECENT_MS: Millis = 5_000;
/// CloudWatch takes no older data (two weeks, less a minute for the request), and no data further ahead.
const AGE_MAX_MS: Millis = 14 * 86_400_000 - 60_000;
const AHEAD_MAX_MS: Millis = 2 * 3_600_000;
/// CloudWatch's bounds for a value, for a count, and for the bytes of a name and of a dimension's value.
const VALUE_MAX: f64 = 1e108;
const COUNT_MAX: f64 = 1e30;
pub(super) const NAME_BYTES_MAX: usize = 255;
pub(super) const DIMENSION_BYTES_MAX: usize = 1_024;

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PutMetricData<'a> {
    namespace: &'a str,
    metric_data: &'a [Datum<'a>],
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Datum<'a> {
    pub(super) metric_name: &'a str,
    pub(super) dimensions: Vec<Dimension<'a>>,
    pub(super) unit: &'a str,
    /// In seconds.
    pub(super) timestamp: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) values: Vec<f64>,
    /// Empty if each value counts once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) counts: Vec<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) statistic_values: Option<StatisticSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) storage_resolution: Option<u32>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Dimension<'a> {
    pub(super) name: &'a str,
    pub(super) value: &'a str,
}

/// It is read with the names of the embedded metric format.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct StatisticSet {
    #[serde(rename(deserialize = "Count"))]
    sample_count: f64,
    sum: f64,
    #[serde(rename(deserialize = "Min"))]
    minimum: f64,
    #[serde(rename(deserialize = "Max"))]
    maximum: f64,
}

impl StatisticSet {
    pub(super) fn is_valid(&self) -> bool {
        let Self { sample_count, sum, minimum, maximum } = *self;
        is_count(sample_count) && [sum, minimum, maximum].into_iter().all(is_in_range) && minimum <= maximum
    }
}

pub(super) fn is_count(count: f64) -> bool {
    (0.0..COUNT_MAX).contains(&count)
}

pub(super) fn is_in_range(value: f64) -> bool {
    value.abs() <= VALUE_MAX
}

pub(super) fn is_name(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len()) && !text.contains(char::is_control)
}

/// The second for which an event counts. `None` if CloudWatch doesn't take its time.
pub(super) fn second_of(timestamp: Millis, now: Millis) -> Option<u64> {
    let is_recent = (now.saturating_sub(RECENT_MS)..now).contains(&timestamp);
    let time = if is_recent { now } else { timestamp };
    (now.saturating_sub(AGE_MAX_MS)..now + AHEAD_MAX_MS).contains(&time).then_some(time / 1_000)
}

/// The requests for these data, as JSON.
pub(super) fn requests(namespace: &str, data: &[Datum<'_>]) -> impl Iterator<Item = String> {
    data.chunks(DATA_MAX).map(move |part| json!(PutMetricData { namespace, metric_data: part }).to_string())
}
