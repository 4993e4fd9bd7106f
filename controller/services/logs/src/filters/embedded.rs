//! Turns the records in a page of log events into requests of PutMetricData, by AWS's specification of the embedded metric format. A
//! flaw costs the smallest part that has it: a metric, a set of dimensions, a directive or the record.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::table::Members;
use drydock_kit::{Millis, State};
use drydock_proto::agent::LogEvent;
use drydock_proto::logs::LogGroupClass;
use serde::Deserialize;
use serde_json::{Number, Value};

use super::Reader;
use super::data::{
    self, DIMENSION_BYTES_MAX, Datum, Dimension, NAME_BYTES_MAX, StatisticSet, is_count, is_in_range, is_name,
    second_of,
};

/// The specification's limits: the metrics of a directive, the values of a metric, and the dimensions of a set.
const METRICS_MAX: usize = 100;
const VALUES_MAX: usize = 100;
const DIMENSIONS_MAX: usize = 30;
/// A record multiplies its metrics by its sets of dimensions. The data of a page beyond this estimate of their bytes are dropped.
const PAGE_DATA_BYTES_MAX: usize = 32 * 1_024 * 1_024;
/// What a datum takes beside its texts, and what a value or a dimension adds.
const DATUM_BYTES: usize = 100;
const ITEM_BYTES: usize = 24;
/// CloudWatch's units. Those of the second list also exist per second.
const PLAIN_UNITS: &str = "None Percent Seconds Milliseconds Microseconds";
const COUNTED_UNITS: &str =
    "Count Bytes Kilobytes Megabytes Gigabytes Terabytes Bits Kilobits Megabits Gigabits Terabits";
/// The start of the name under which a group's latest failure is stored. The group's name follows.
pub(crate) const FAILURE_PREFIX: &str = "logs/embedded metrics/";

/// The member `_aws` of a record.
#[derive(Deserialize)]
struct Metadata {
    #[serde(rename = "Timestamp")]
    timestamp: Millis,
    #[serde(rename = "CloudWatchMetrics")]
    directives: Vec<Directive>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Directive {
    namespace: String,
    /// AWS's exporter for OpenTelemetry leaves out an empty list.
    #[serde(default)]
    dimensions: Vec<BTreeSet<String>>,
    metrics: Vec<Definition>,
}

#[derive(Clone, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "PascalCase")]
struct Definition {
    name: String,
    unit: Option<String>,
    storage_resolution: Option<u32>,
}

/// The member of a record that a metric names. The specification lacks the last two forms, but AWS's exporter for OpenTelemetry writes
/// them.
#[derive(Clone, Deserialize)]
#[serde(untagged, rename_all_fields = "PascalCase")]
enum Target {
    Number(f64),
    List(Vec<f64>),
    Histogram { values: Vec<f64>, counts: Vec<Number> },
    Statistics(StatisticSet),
}

/// What the values of one datum have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    second: u64,
    metric: Definition,
    dimensions: Vec<(String, String)>,
}

/// What a page of events publishes.
#[derive(Debug, Default)]
pub struct Extract {
    /// The requests of PutMetricData, as JSON.
    pub requests: Vec<String>,
    /// Why the first value was lost, as a clause.
    pub flaw: Option<String>,
}

/// The name under which [`crate::failures`] knows the embedded metrics of a group.
#[must_use]
pub fn resource(group: &str) -> String {
    format!("{FAILURE_PREFIX}{group}")
}

/// Reads the events of a reader's page. An event without a record is passed over.
#[must_use]
pub fn extract(state: &State, reader: &Reader, events: &[LogEvent], now: Millis) -> Extract {
    let class = state.log_group(&reader.scope, &reader.group).map(|group| group.class);
    let mut page = Page::default();
    for (prefix, record) in events.iter().filter_map(|event| split(&event.message)) {
        let result = if class == Some(LogGroupClass::InfrequentAccess) {
            Err("a group of the class INFREQUENT_ACCESS publishes no metrics".to_owned())
        } else {
            page.add_record(prefix, &record, now)
        };
        page.keep(result);
    }
    let mut requests = Vec::new();
    for (namespace, all) in &page.targets {
        let data: Vec<Datum<'_>> = all.iter().flat_map(|(series, targets)| series.data(targets)).collect();
        requests.extend(data::requests(namespace, &data));
    }
    Extract { requests, flaw: page.flaw }
}

/// The text before a record, and the record.
fn split(message: &str) -> Option<(&str, Members)> {
    let (prefix, json) = message.split_at(message.find('{')?);
    let record: Members = serde_json::from_str(json).ok()?;
    record.contains_key("_aws").then_some((prefix, record))
}

#[derive(Default)]
struct Page {
    /// By namespace.
    targets: BTreeMap<String, BTreeMap<Series, Vec<Target>>>,
    bytes: usize,
    flaw: Option<String>,
}

impl Page {
    /// The value of a result. The first error is remembered.
    fn keep<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result.map_err(|flaw| self.flaw.get_or_insert(flaw)).ok()
    }

    fn add_record(&mut self, prefix: &str, record: &Members, now: Millis) -> Result<(), String> {
        // Lambda's runtimes put the time, the request's id and the level before a line, each followed by a tab.
        if !prefix.trim().is_empty() && !prefix.ends_with('\t') {
            return Err("the event has other text before the record".to_owned());
        }
        let metadata = Metadata::deserialize(&record["_aws"]).map_err(|error| format!("`_aws` is invalid: {error}"))?;
        let second = second_of(metadata.timestamp, now)
            .ok_or("`Timestamp` isn't a time in milliseconds between two weeks ago and two hours ahead")?;
        for directive in &metadata.directives {
            let result = self.add_directive(record, directive, second);
            self.keep(result);
        }
        Ok(())
    }

    fn add_directive(&mut self, record: &Members, directive: &Directive, second: u64) -> Result<(), String> {
        let Directive { namespace, dimensions: sets, metrics } = directive;
        if !is_name(namespace, NAME_BYTES_MAX) || metrics.len() > METRICS_MAX {
            return Err(format!("a directive needs a valid namespace, and can have at most {METRICS_MAX} metrics"));
        }
        let measured: Vec<_> = metrics.iter().filter_map(|one| Some((one, self.keep(one.target(record))?))).collect();
        let without_dimensions = [BTreeSet::new()];
        for names in if sets.is_empty() { &without_dimensions[..] } else { sets } {
            let Some(dimensions) = self.keep(dimensions(record, names)) else { continue };
            let dimension_bytes: usize =
                dimensions.iter().map(|(name, value)| ITEM_BYTES + name.len() + value.len()).sum();
            for (metric, target) in &measured {
                self.bytes += DATUM_BYTES + metric.name.len() + dimension_bytes + target.values().len() * ITEM_BYTES;
                if self.bytes > PAGE_DATA_BYTES_MAX {
                    return Err("the records have too many combinations of metrics and dimensions".to_owned());
                }
                let series = Series { second, metric: (*metric).clone(), dimensions: dimensions.clone() };
                self.targets.entry(namespace.clone()).or_default().entry(series).or_default().push(target.clone());
            }
        }
        Ok(())
    }
}

fn dimensions(record: &Members, names: &BTreeSet<String>) -> Result<Vec<(String, String)>, String> {
    if names.len() > DIMENSIONS_MAX {
        return Err(format!("a set has more than {DIMENSIONS_MAX} dimensions"));
    }
    let pair = |name: &String| match record.get(name).and_then(Value::as_str) {
        Some(value) if is_name(name, NAME_BYTES_MAX) && is_name(value, DIMENSION_BYTES_MAX) => {
            Ok((name.clone(), value.to_owned()))
        }
        _ => Err(format!("the dimension `{name:.255}` needs a string of 1 to {DIMENSION_BYTES_MAX} bytes")),
    };
    names.iter().map(pair).collect()
}

fn is_unit(text: &str) -> bool {
    let counted = text.strip_suffix("/Second").unwrap_or(text);
    PLAIN_UNITS.split(' ').any(|unit| unit == text) || COUNTED_UNITS.split(' ').any(|unit| unit == counted)
}

impl Definition {
    fn target(&self, record: &Members) -> Result<Target, String> {
        let name = &self.name;
        if !is_name(name, NAME_BYTES_MAX)
            || !self.unit.as_deref().is_none_or(is_unit)
            || !matches!(self.storage_resolution, None | Some(1 | 60))
        {
            return Err(format!("the metric `{name:.255}` has an invalid name, unit or resolution"));
        }
        let target = record.get(name).and_then(|member| Target::deserialize(member).ok()).filter(Target::is_valid);
        target.ok_or_else(|| format!("the metric `{name}` needs a number, or a list of at most {VALUES_MAX} numbers"))
    }
}

impl Target {
    fn values(&self) -> &[f64] {
        match self {
            Self::Number(value) => std::slice::from_ref(value),
            Self::List(values) | Self::Histogram { values, .. } => values,
            Self::Statistics(_) => &[],
        }
    }

    fn is_valid(&self) -> bool {
        let has_valid_form = match self {
            Self::Number(_) => true,
            Self::List(values) => values.len() <= VALUES_MAX,
            Self::Histogram { values, counts } => {
                values.len() == counts.len() && counts.iter().all(|count| count.as_f64().is_some_and(is_count))
            }
            Self::Statistics(set) => set.is_valid(),
        };
        has_valid_form && self.values().iter().copied().all(is_in_range)
    }
}

impl Series {
    /// The plain values of all records share their data.
    fn data(&self, targets: &[Target]) -> Vec<Datum<'_>> {
        let mut data = Vec::new();
        let mut plain = Vec::new();
        for target in targets {
            match target {
                Target::Number(_) | Target::List(_) => plain.extend_from_slice(target.values()),
                Target::Histogram { values, counts } => {
                    let parts = values.chunks(VALUES_MAX).zip(counts.chunks(VALUES_MAX));
                    data.extend(parts.map(|(values, counts)| Datum { counts: counts.to_vec(), ..self.datum(values) }));
                }
                Target::Statistics(set) => data.push(Datum { statistic_values: Some(*set), ..self.datum(&[]) }),
            }
        }
        data.extend(plain.chunks(VALUES_MAX).map(|values| self.datum(values)));
        data
    }

    fn datum(&self, values: &[f64]) -> Datum<'_> {
        Datum {
            metric_name: &self.metric.name,
            dimensions: self.dimensions.iter().map(|(name, value)| Dimension { name, value }).collect(),
            unit: self.metric.unit.as_deref().unwrap_or("None"),
            timestamp: self.second,
            values: values.to_vec(),
            counts: Vec::new(),
            statistic_values: None,
            storage_resolution: self.metric.storage_resolution,
        }
    }
}
