//! Turns a page of log events into requests of PutMetricData.

use std::collections::BTreeMap;

use drydock_kit::Origin::Aws;
use drydock_kit::table::typed;
use drydock_kit::{AwsError, Millis, State};
use drydock_model::filter_pattern::{FilterPattern, Match, Message, Selector};
use drydock_proto::agent::LogAnswer;
use serde::Deserialize;

use super::checks::parse_pattern;
use super::data::{self, DIMENSION_BYTES_MAX, Datum, Dimension, is_in_range, is_name, second_of};
use super::{METRICS, Reader, load};
use crate::proto::state::ActiveLogFilter;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Definition {
    pub(super) filter_name: String,
    filter_pattern: String,
    metric_transformations: [Transformation; 1],
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Transformation {
    metric_name: String,
    metric_namespace: String,
    metric_value: String,
    pub(super) default_value: Option<f64>,
    #[serde(default)]
    dimensions: BTreeMap<String, String>,
    unit: Option<String>,
}

pub(super) struct MetricFilter {
    pattern_text: String,
    pub(super) pattern: FilterPattern,
    pub(super) metric: Transformation,
    /// `None` if the value is a constant.
    value: Option<Selector>,
    /// In the order of the dimensions' names.
    pub(super) dimensions: Vec<Selector>,
}

/// Equal samples are counted, so that a page of lines makes few data.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Sample {
    second: u64,
    dimensions: Vec<String>,
    value_bits: u64,
}

fn number(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|number| is_in_range(*number))
}

impl MetricFilter {
    pub(super) fn new(definition: Definition) -> Result<Self, AwsError> {
        let invalid = |text: &str| AwsError::invalid_parameter(Aws, format!("Invalid metric transformation: {text}"));
        let [metric] = definition.metric_transformations;
        let pattern = parse_pattern(&definition.filter_pattern)?;
        let value = Selector::parse(&metric.metric_value);
        if value.is_none() && number(&metric.metric_value).is_none() {
            return Err(invalid("metric value must be a number or a valid selector"));
        }
        let dimensions: Option<Vec<Selector>> = metric.dimensions.values().map(|text| Selector::parse(text)).collect();
        let dimensions = dimensions.ok_or_else(|| invalid("dimension values must be valid selector"))?;
        Ok(Self { pattern_text: definition.filter_pattern, pattern, metric, value, dimensions })
    }

    /// `None` if the event lacks the value or a dimension.
    fn sample(&self, found: &Match<'_>, second: u64) -> Option<Sample> {
        let value = match &self.value {
            Some(selector) => number(&selector.select(found)?)?,
            None => number(&self.metric.metric_value)?,
        };
        let is_valid = |text: &String| is_name(text, DIMENSION_BYTES_MAX);
        let dimensions = self.dimensions.iter().map(|selector| selector.select(found).filter(is_valid));
        Some(Sample { second, dimensions: dimensions.collect::<Option<_>>()?, value_bits: value.to_bits() })
    }

    fn default_sample(&self, second: u64) -> Option<Sample> {
        Some(Sample { second, dimensions: Vec::new(), value_bits: self.metric.default_value?.to_bits() })
    }

    fn datum<'a>(&'a self, sample: &'a Sample, count: u32) -> Datum<'a> {
        let dimensions = self.metric.dimensions.keys().zip(&sample.dimensions);
        Datum {
            metric_name: &self.metric.metric_name,
            dimensions: dimensions.map(|(name, value)| Dimension { name, value }).collect(),
            unit: self.metric.unit.as_deref().unwrap_or("None"),
            timestamp: sample.second,
            values: vec![f64::from_bits(sample.value_bits)],
            counts: vec![count.into()],
            statistic_values: None,
            storage_resolution: None,
        }
    }
}

struct Active {
    key: String,
    since: Millis,
    filter: MetricFilter,
}

/// The active metric filters of one group.
pub struct MetricFilters(Vec<Active>);

impl MetricFilters {
    /// The filters that are valid.
    #[must_use]
    pub fn find(state: &State, reader: &Reader) -> Self {
        let marks = state.documents_from::<ActiveLogFilter>(&reader.scope, &format!("{METRICS}{}\0", reader.group), "");
        let filters = marks.filter_map(|(key, mark)| {
            let filter = typed(&load(state, &reader.scope, key)?).and_then(MetricFilter::new).ok()?;
            Some(Active { key: key.to_owned(), since: mark.since, filter })
        });
        Self(filters.collect())
    }

    /// The time from which any of the filters wants events. `None` without filters.
    #[must_use]
    pub fn since(&self) -> Option<Millis> {
        self.0.iter().map(|active| active.since).min()
    }

    /// The filters' patterns.
    #[must_use]
    pub fn patterns(&self) -> Vec<String> {
        self.0.iter().map(|active| active.filter.pattern_text.clone()).collect()
    }

    /// The requests of PutMetricData for a page, as JSON, each after its filter's name in the state.
    #[must_use]
    pub fn publish(&self, page: &LogAnswer, now: Millis) -> Vec<(String, String)> {
        let messages: Vec<Message<'_>> = page.events.iter().map(|event| Message::new(&event.message)).collect();
        let mut requests = Vec::new();
        for Active { key, since, filter } in &self.0 {
            let mut counts = BTreeMap::<Sample, u32>::new();
            for (event, message) in
                page.events.iter().zip(&messages).filter(|(event, _)| event.ingestion_time >= *since)
            {
                let sample = second_of(event.timestamp, now).and_then(|second| match filter.pattern.find(message) {
                    Some(found) => filter.sample(&found, second),
                    None => filter.default_sample(second),
                });
                if let Some(sample) = sample {
                    *counts.entry(sample).or_default() += 1;
                }
            }
            for (second, count) in &page.unmatched {
                if let Some(sample) =
                    second_of(second.saturating_mul(1_000), now).and_then(|second| filter.default_sample(second))
                {
                    let total = counts.entry(sample).or_default();
                    *total = total.saturating_add(*count);
                }
            }
            let data: Vec<Datum<'_>> = counts.iter().map(|(sample, count)| filter.datum(sample, *count)).collect();
            requests
                .extend(data::requests(&filter.metric.metric_namespace, &data).map(|request| (key.clone(), request)));
        }
        requests
    }
}
