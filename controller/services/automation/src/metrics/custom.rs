//! Reads and checks a request of PutMetricData.

use drydock_kit::Origin::Aws;
use drydock_kit::table::Members;
use drydock_kit::{AwsError, Millis, Scope, refused};
use serde_json::Value;

use super::queries::dimensions;
use super::reads::invalid;
use super::store::{Point, Source};
use crate::resource::{Fields as _, Flaw, first_problem};

const UNITS: &str = "None Count Percent Seconds Microseconds Milliseconds Bytes Kilobytes Megabytes Gigabytes Terabytes Bits Kilobits \
                     Megabits Gigabits Terabits Bytes/Second Kilobytes/Second Megabytes/Second Gigabytes/Second Terabytes/Second \
                     Bits/Second Kilobits/Second Megabits/Second Gigabits/Second Terabits/Second Count/Second";
/// 2 to the power of 360.
const VALUE_MAX: f64 = 2.348_542_582_773_833e108;
const HOUR_MS: Millis = 3_600_000;

pub(super) struct Datum<'a> {
    pub(super) source: Source,
    pub(super) name: &'a str,
    pub(super) unit: &'static str,
    pub(super) points: Vec<Point>,
}

fn is_name(text: &str, max: usize) -> bool {
    (1..=max).contains(&text.len()) && !text.contains(char::is_control)
}

/// `minute` is the length of a minute in seconds.
pub(super) fn read<'a>(
    scope: &Scope,
    request: &'a Members,
    now: Millis,
    minute: u64,
) -> Result<Vec<Datum<'a>>, AwsError> {
    let namespace = request.text("Namespace");
    let of_entities = request.list("EntityMetricData").iter().flat_map(|entity| entity.list("MetricData"));
    let data: Vec<&Value> = request.list("MetricData").iter().chain(of_entities).collect();
    first_problem(&[
        (!is_name(namespace, 255), Aws, "The parameter Namespace must have 1 to 255 printable characters."),
        (namespace.starts_with("AWS/"), Aws, "The value AWS/ for parameter Namespace is invalid."),
        (!(1..=1_000).contains(&data.len()), Aws, "The collection MetricData must have 1 to 1000 members."),
    ])
    .map_err(|flaw| invalid(flaw.origin, flaw.text))?;
    let read = |(at, datum): (usize, &'a Value)| {
        let source = Source::new(scope, namespace, &dimensions(datum));
        let member = format!("MetricData.member.{}", at + 1);
        check_combination(datum, &member)?;
        let points = points(datum, now, minute)
            .map_err(|flaw| invalid(flaw.origin, format!("The parameter {member}.{}", flaw.text)))?;
        let unit = UNITS.split(' ').find(|unit| *unit == datum.text("Unit")).unwrap_or("None");
        Ok(Datum { source, name: datum.text("MetricName"), unit, points })
    };
    data.into_iter().enumerate().map(read).collect()
}

fn check_combination(datum: &Value, member: &str) -> Result<(), AwsError> {
    let values = datum.list("Values");
    for (other, is_given) in [("Values", !values.is_empty()), ("StatisticValues", datum.has("StatisticValues"))] {
        if is_given && datum.has("Value") {
            let text = format!(
                "The parameters {member}.Value and {member}.{other} are mutually exclusive and you have specified both."
            );
            return Err(refused(Aws, "InvalidParameterCombinationException", text));
        }
    }
    if ![0, values.len()].contains(&datum.list("Counts").len()) {
        return Err(invalid(
            Aws,
            format!("The parameters {member}.Values and {member}.Counts must be of the same size."),
        ));
    }
    Ok(())
}

fn points(datum: &Value, now: Millis, minute: u64) -> Result<Vec<Point>, Flaw> {
    let (time, dimensions) = (datum.time("Timestamp").unwrap_or(now), dimensions(datum));
    let (values, counts, set) = (datum.list("Values"), datum.list("Counts"), &datum["StatisticValues"]);
    first_problem(&[
        (!is_name(datum.text("MetricName"), 255), Aws, "MetricName must have 1 to 255 printable characters."),
        (dimensions.len() > 30, Aws, "Dimensions must not have more than 30 members."),
        (
            !dimensions.iter().all(|(name, value)| is_name(name, 255) && is_name(value, 1_024)),
            Aws,
            "Dimensions has an invalid name or value.",
        ),
        (time + 14 * 24 * HOUR_MS < now, Aws, "Timestamp must specify a time within the past two weeks."),
        (time > now + 2 * HOUR_MS, Aws, "Timestamp must specify a time no more than two hours in the future."),
        (
            !datum.has("Value") && values.is_empty() && set.is_null(),
            Aws,
            "Value, Values or StatisticValues is required.",
        ),
        (values.len() > 150, Aws, "Values must not have more than 150 members."),
        (
            datum.has("StorageResolution") && !matches!(datum.count("StorageResolution"), Some(1 | 60)),
            Aws,
            "StorageResolution must be 1 or 60.",
        ),
    ])?;
    let number = |value: &Value| {
        value.as_f64().filter(|value| value.abs() <= VALUE_MAX).ok_or_else(|| Flaw::new(Aws, "Value is out of range."))
    };
    let count = |value: &Value| {
        value
            .as_f64()
            .filter(|count| (0.0..1e30).contains(count))
            .ok_or_else(|| Flaw::new(Aws, "Counts is out of range."))
    };
    let resolution = if datum["StorageResolution"] == 1 { 1 } else { minute };
    let mut points = Vec::new();
    if !set.is_null() {
        let mut point = Point::new(time, resolution, number(&set["Maximum"])?, count(&set["SampleCount"])?);
        (point.sum, point.min) = (number(&set["Sum"])?, number(&set["Minimum"])?);
        first_problem(&[(point.min > point.max, Aws, "StatisticValues.Maximum must not be less than Minimum.")])?;
        // A statistic set beside `Values` summarizes the same samples.
        points.extend(values.is_empty().then_some(point));
    }
    for (at, value) in values.iter().chain(datum.get("Value")).enumerate() {
        points.push(Point::new(time, resolution, number(value)?, counts.get(at).map_or(Ok(1.0), count)?));
    }
    points.retain(|point| point.count() > 0.0);
    Ok(points)
}
