//! The leader's evaluation of an alarm against its metrics. Only a change of the state becomes a write.

use drydock_kit::table::rows::set;
use drydock_kit::{ClockShift, Document, Keys, Millis, Next, Query, Scope, State, Timed};
use serde_json::{Value, json};

use super::{TRANSITION, composite, load_alarm};
use crate::metrics::{Grid, Metrics, Problem, Queries, shortened};
use crate::proto::state::{AlarmTransition, AlarmWatch};
use crate::resource::{Fields, format_time};

/// An alarm looks this many periods further back for datapoints, in place of those that are missing.
const SPARE_PERIODS: usize = 2;
/// An alarm with a period of less than a minute looks this much further back instead. AWS doesn't publish its evaluation range, but
/// one datapoint is known to keep such an alarm in its state for more than a minute.
const HIGH_RESOLUTION_SPARE_SECONDS: u64 = 180;
/// A period is evaluated this long after its end.
const DELAY_MS: Millis = 100;
/// Datapoints that a reason lists.
const LISTED_MAX: usize = 15;
pub(super) const TIME_FORMAT: &str = "%Y-%m-%dT%H:%M:%S%.3f+0000";

impl Document for AlarmWatch {
    const KIND: &'static str = "cloudwatch:watch";
    const KEYS: Option<Keys<Self>> =
        Some(|watch| if watch.is_composite { vec![composite::KEY.to_owned()] } else { watch.policies.clone() });

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.configured_at);
        shift.past(&mut self.settled_until);
    }
}

/// The parts of an alarm that decide its state.
pub(crate) struct Condition {
    pub(super) queries: Vec<Value>,
    /// The id of the query that is compared.
    id: String,
    /// Seconds, before `--fast` shortens them.
    pub(super) period: u64,
    pub(crate) periods: usize,
    breaches_needed: usize,
    threshold: f64,
    /// Such as `greater than`.
    comparison: &'static str,
}

impl Condition {
    pub(crate) fn of(alarm: &impl Fields) -> Result<Self, Problem> {
        let comparison = match alarm.text("ComparisonOperator") {
            "GreaterThanThreshold" => "greater than",
            "GreaterThanOrEqualToThreshold" => "greater than or equal to",
            "LessThanThreshold" => "less than",
            "LessThanOrEqualToThreshold" => "less than or equal to",
            _ => return Err(Problem::Unsupported("an alarm without a fixed threshold".to_owned())),
        };
        let mut queries = alarm.list("Metrics").to_vec();
        if queries.is_empty() {
            let statistic = alarm.field("ExtendedStatistic").as_str().unwrap_or(alarm.text("Statistic"));
            let metric: Value = ["Namespace", "MetricName", "Dimensions"]
                .into_iter()
                .map(|name| (name, alarm.field(name).clone()))
                .collect();
            let wanted = json!({ "Metric": metric, "Stat": statistic, "Period": alarm.field("Period"), "Unit": alarm.field("Unit") });
            queries.push(json!({ "Id": "m1", "MetricStat": wanted }));
        }
        let mut parsed = Queries::parse(&queries)?;
        let [returned] = queries.iter().filter(|query| query["ReturnData"] != false).collect::<Vec<_>>()[..] else {
            return Err(Problem::Invalid("Exactly one element of the metrics list should return data.".to_owned()));
        };
        let (id, period) = (returned.text("Id").to_owned(), parsed.period(returned));
        // An evaluation without data finds unknown ids and cycles.
        let nowhere = Scope { region: String::new(), account: String::new() };
        parsed.evaluate(&Metrics::default(), &nowhere, &id, Grid { start: 0, period: 1, length: 0 })?;
        let periods = alarm.count("EvaluationPeriods").unwrap_or(1).clamp(1, 10_000) as usize;
        let breaches_needed =
            alarm.count("DatapointsToAlarm").map_or(periods, |count| (count as usize).clamp(1, periods));
        let threshold = alarm.field("Threshold").as_f64().unwrap_or_default();
        Ok(Self { queries, id, period, periods, breaches_needed, threshold, comparison })
    }

    /// The time between two evaluations.
    pub(crate) fn interval_ms(&self, state: &State) -> Millis {
        shortened(state, self.period.min(60)) * 1_000
    }

    pub(crate) fn window_ms(&self, state: &State) -> Millis {
        shortened(state, self.period) * self.periods as u64 * 1_000
    }

    /// The end of the newest period that can be evaluated.
    pub(crate) fn newest_end(&self, query: &Query<'_>) -> Millis {
        let interval = self.interval_ms(query.state);
        query.now.saturating_sub(DELAY_MS) / interval * interval
    }

    /// The datapoints that count, newest first.
    pub(crate) fn datapoints(&self, query: &Query<'_>) -> Vec<Datapoint> {
        let period = shortened(query.state, self.period);
        let spare_seconds = if self.period < 60 { shortened(query.state, HIGH_RESOLUTION_SPARE_SECONDS) } else { 0 };
        let length = self.periods + SPARE_PERIODS.max(usize::try_from(spare_seconds / period).unwrap_or(usize::MAX));
        let grid =
            Grid { start: (self.newest_end(query) / 1_000).saturating_sub(period * length as u64), period, length };
        let evaluate =
            |metrics| Queries::parse(&self.queries).ok()?.evaluate(metrics, query.scope, &self.id, grid).ok()?.pop();
        let values = Metrics::of(query).and_then(evaluate).unwrap_or_default().into_iter().enumerate().rev();
        let present = values
            .filter_map(|(at, value)| Some(Datapoint { at: grid.time(at) * 1_000, age: length - at, value: value? }));
        present.take(self.periods).collect()
    }

    fn is_breached_by(&self, value: f64) -> bool {
        match value == self.threshold {
            true => self.comparison.ends_with("equal to"),
            false => (value > self.threshold) == self.comparison.starts_with("greater"),
        }
    }

    /// The state that follows from the datapoints, or `None` if the alarm keeps its state.
    fn state(&self, points: &[Datapoint], treatment: &str) -> Option<&'static str> {
        let breaches = points.iter().filter(|point| self.is_breached_by(point.value)).count();
        let missing = self.periods - points.len();
        match treatment {
            _ if breaches >= self.breaches_needed => Some("ALARM"),
            "breaching" if breaches + missing >= self.breaches_needed => Some("ALARM"),
            "breaching" | "notBreaching" => Some("OK"),
            _ if breaches < points.len() => Some("OK"),
            "ignore" => None,
            // All datapoints breach, but they are too few. The alarm fires once the breach is old enough.
            _ => points
                .last()
                .map_or(Some("INSUFFICIENT_DATA"), |oldest| (oldest.age >= self.breaches_needed).then_some("ALARM")),
        }
    }

    fn transition(&self, alarm: &Value, state: &str, points: &[Datapoint], query: &Query<'_>) -> AlarmTransition {
        let fires = state == "ALARM";
        let agreeing = points.iter().filter(|point| self.is_breached_by(point.value) == fires);
        let deciding: Vec<Datapoint> = agreeing.take(self.needed_for(fires)).copied().collect();
        let reason = if state == "INSUFFICIENT_DATA" {
            format!("Insufficient Data: {} {} unknown.", counted(self.periods, "datapoint"), verb(self.periods))
        } else {
            format!("Threshold Crossed: {}.", self.crossing(alarm, fires, points.len(), &deciding))
        };
        let recent: Vec<&Datapoint> = points.iter().take(LISTED_MAX).rev().collect();
        let data = set(json!({
            "version": "1.0", "queryDate": format_time(TIME_FORMAT, query.now), "statistic": alarm["Statistic"], "unit": alarm["Unit"],
            "startDate": recent.first().map(|point| format_time(TIME_FORMAT, point.at)), "period": self.period,
            "recentDatapoints": recent.iter().map(|point| point.value).collect::<Value>(), "threshold": self.threshold,
            "evaluatedDatapoints": self.evaluated(alarm, &deciding, query),
        }));
        AlarmTransition {
            name: alarm.text("AlarmName").to_owned(),
            state: state.to_owned(),
            reason,
            reason_data: Value::Object(data).to_string(),
        }
    }

    /// The datapoints that it takes to enter ALARM, or to leave it.
    const fn needed_for(&self, fires: bool) -> usize {
        if fires { self.breaches_needed } else { self.periods - self.breaches_needed + 1 }
    }

    fn crossing(&self, alarm: &Value, fires: bool, received: usize, deciding: &[Datapoint]) -> String {
        let Self { periods, threshold, comparison, .. } = self;
        if deciding.is_empty() {
            let missing = periods - received;
            return format!(
                "{} {} received for {} and {} {} treated as [{}]",
                counted(received, "datapoint"),
                verb(received),
                counted(*periods, "period"),
                counted(missing, "missing datapoint"),
                verb(missing),
                if fires { "Breaching" } else { "NonBreaching" }
            );
        }
        let count = deciding.len();
        let show = |point: &Datapoint| format!("{:?} ({})", point.value, format_time("%d/%m/%y %H:%M:%S", point.at));
        let shown: Vec<String> = deciding.iter().take(LISTED_MAX).map(show).collect();
        let negation = if fires { "" } else { "not " };
        let finding =
            format!("[{}] {} {negation}{comparison} the threshold ({threshold:?})", shown.join(", "), verb(count));
        if *periods == 1 && !alarm.has("DatapointsToAlarm") {
            return format!("1 datapoint {finding}");
        }
        let change = if fires { "OK -> ALARM" } else { "ALARM -> OK" };
        let minimum = counted(self.needed_for(fires), "datapoint");
        format!("{count} out of the last {periods} datapoints {finding} (minimum {minimum} for {change} transition)")
    }

    /// The datapoints that have decided. Without any, AWS lists the times of the periods.
    fn evaluated(&self, alarm: &Value, deciding: &[Datapoint], query: &Query<'_>) -> Value {
        if deciding.is_empty() {
            let period_ms = shortened(query.state, self.period) * 1_000;
            let starts = (1..=self.periods.min(LISTED_MAX) as u64)
                .map(|age| self.newest_end(query).saturating_sub(age * period_ms));
            return starts.map(|at| json!({ "timestamp": format_time(TIME_FORMAT, at) })).collect();
        }
        let mut counting_alarm = alarm.clone();
        counting_alarm["ExtendedStatistic"] = "SampleCount".into();
        let counting = Self::of(&counting_alarm).ok().filter(|_| alarm.has("MetricName"));
        let counts = counting.map_or_else(Vec::new, |condition| condition.datapoints(query));
        let listed = deciding.iter().take(LISTED_MAX).map(|point| {
            let count = counts.iter().find(|count| count.at == point.at).map(|count| count.value);
            set(json!({ "timestamp": format_time(TIME_FORMAT, point.at), "sampleCount": count, "value": point.value }))
        });
        listed.collect()
    }
}

fn counted(count: usize, noun: &str) -> String {
    match count {
        0 => format!("no {noun}s"),
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    }
}

const fn verb(count: usize) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Datapoint {
    /// The start of its period.
    pub(crate) at: Millis,
    /// 1 for the newest period.
    pub(crate) age: usize,
    pub(crate) value: f64,
}

impl Timed for AlarmWatch {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        let Some((alarm, metrics)) = load_alarm(query.state, query.scope, name).zip(Metrics::of(query)) else {
            return Next::Idle;
        };
        if alarm.has(composite::RULE) {
            return composite::next(self, &alarm, query);
        }
        let Ok(condition) = Condition::of(&alarm) else { return Next::Idle };
        let end = condition.newest_end(query);
        let later = Next::At(end + condition.interval_ms(query.state) + DELAY_MS);
        if end <= self.settled_until {
            return later;
        }
        // Data from before this controller started is unknown rather than missing, and changes no state.
        let since = metrics.complete_since(query.now);
        let is_blind = self.configured_at < since && end < since + condition.window_ms(query.state);
        let points = condition.datapoints(query);
        match condition.state(&points, if is_blind { "ignore" } else { alarm.text("TreatMissingData") }) {
            Some(state) if state != alarm["StateValue"] => {
                crate::write(TRANSITION, &condition.transition(&alarm, state, &points, query))
            }
            _ => later,
        }
    }
}
