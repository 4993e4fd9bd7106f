//! CloudWatch's operations on metrics.

use drydock_kit::pages::{self, Token};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members};
use drydock_kit::{AwsError, Query, refused};
use serde_json::{Value, json};

use super::queries::{Grid, Queries, check_statistic, dimensions, statistic};
use super::store::{Name, Source};
use super::{Metrics, custom, shortened};
use crate::resource::Fields as _;

/// Datapoints in a page of GetMetricData.
const PAGE_POINTS_MAX: u32 = 100_800;
/// Datapoints that GetMetricStatistics may ask for. More are refused.
const STATISTICS_POINTS_MAX: usize = 1_440;
/// Metrics in a page of ListMetrics.
const PAGE_METRICS_MAX: usize = 500;

/// Whether [`Metrics::respond`] serves an operation.
#[must_use]
pub fn is_operation(service: &str, operation: &str) -> bool {
    service == "cloudwatch"
        && matches!(operation, "PutMetricData" | "GetMetricData" | "GetMetricStatistics" | "ListMetrics")
}

fn invalid(text: impl std::fmt::Display) -> AwsError {
    refused("InvalidParameterValueException", text.to_string())
}

fn wrong_token() -> AwsError {
    refused("InvalidNextToken", "The value of NextToken is not valid.")
}

/// The periods from StartTime, rounded down, to EndTime.
fn grid(given: &Members, period: u64) -> Result<Grid, AwsError> {
    if !matches!(period, 1 | 5 | 10 | 20 | 30) && (period == 0 || !period.is_multiple_of(60)) {
        return Err(invalid("The parameter Period must be 1, 5, 10, 20, 30 or a multiple of 60."));
    }
    let times = given.time("StartTime").zip(given.time("EndTime")).filter(|(start, end)| start < end);
    let (start, end) = times.ok_or_else(|| invalid("The parameter StartTime must be less than parameter EndTime."))?;
    let start = start / 1_000 / period.min(60) * period.min(60);
    let length = (end.div_ceil(1_000) - start).div_ceil(period);
    Ok(Grid { start, period, length: usize::try_from(length).unwrap_or(usize::MAX) })
}

impl Metrics {
    /// Responds to an operation that [`is_operation`] accepts. PutMetricData is only checked: [`Self::take`] stores the data.
    ///
    /// # Errors
    /// AWS's exception.
    pub fn respond(&self, query: &Query<'_>, operation: &str, given: &Members) -> Answered {
        match operation {
            "GetMetricData" => self.data(query, given),
            "GetMetricStatistics" => self.statistics(query, given),
            "ListMetrics" => self.list(query, given),
            _ => {
                let data = custom::read(query.scope, given, query.now, shortened(query.state, 60)).map_err(invalid)?;
                let has_room = data.iter().all(|datum| self.store.has_room_for(&datum.source, datum.name));
                let full = "There is no room for more custom metrics until others have had no data for 20 minutes.";
                if has_room { Ok(Members::new()) } else { Err(refused("LimitExceededFault", full)) }
            }
        }
    }

    fn data(&self, query: &Query<'_>, given: &Members) -> Answered {
        let wrong = |problem: super::Problem| refused("ValidationError", problem.to_string());
        let mut queries = Queries::parse(given.list("MetricDataQueries")).map_err(wrong)?;
        // The token is the number of datapoints on earlier pages.
        let first =
            given.field("NextToken").as_str().map_or(Ok(0), str::parse::<u32>).map_err(|_| wrong_token())? as usize;
        let end = first + given.count("MaxDatapoints").unwrap_or(PAGE_POINTS_MAX).clamp(1, PAGE_POINTS_MAX) as usize;
        let (mut results, mut position) = (Vec::new(), 0);
        for wanted in given.list("MetricDataQueries").iter().filter(|wanted| wanted["ReturnData"] != false) {
            let (id, grid) = (wanted.text("Id"), grid(given, queries.period(wanted))?);
            let label =
                wanted["Label"].as_str().or(wanted["MetricStat"]["Metric"]["MetricName"].as_str()).unwrap_or(id);
            for values in queries.evaluate(self, query.scope, id, grid).map_err(wrong)? {
                let mut points: Vec<_> =
                    values.into_iter().enumerate().filter_map(|(at, value)| Some((grid.time(at), value?))).collect();
                if given.text("ScanBy") != "TimestampAscending" {
                    points.reverse();
                }
                let page = points.iter().take(end.saturating_sub(position)).skip(first.saturating_sub(position));
                let (times, values): (Vec<u64>, Vec<f64>) = page.copied().unzip();
                position += points.len();
                let status = if position > end { "PartialData" } else { "Complete" };
                results.push(
                    json!({ "Id": id, "Label": label, "Timestamps": times, "Values": values, "StatusCode": status }),
                );
            }
        }
        Ok(set(
            json!({ "MetricDataResults": results, "Messages": [], "NextToken": (position > end).then(|| end.to_string()) }),
        ))
    }

    fn statistics(&self, query: &Query<'_>, given: &Members) -> Answered {
        let grid = grid(given, given.count("Period").unwrap_or_default().into())?;
        let names = |list| given.list(list).iter().filter_map(Value::as_str);
        let (plain, extended): (Vec<_>, Vec<_>) =
            (names("Statistics").collect(), names("ExtendedStatistics").collect());
        let combination = |text: String| Err(refused("InvalidParameterCombinationException", text));
        if !(1..=15).contains(&(plain.len() + extended.len())) {
            return combination("Must specify 1 to 15 Statistics or ExtendedStatistics.".to_owned());
        }
        if grid.length > STATISTICS_POINTS_MAX + 1 {
            return combination(format!(
                "You have requested up to {} datapoints, which exceeds the limit of 1,440. You may reduce the datapoints requested by \
                 increasing Period, or decreasing the time range.",
                grid.length
            ));
        }
        plain.iter().chain(&extended).try_for_each(|name| check_statistic(name)).map_err(invalid)?;
        let (source, name) =
            (Source::new(query.scope, given.text("Namespace"), &dimensions(given)), given.text("MetricName"));
        let series = self.store.get(&source, name).filter(|series| ["", series.unit].contains(&given.text("Unit")));
        let datapoint = |at: usize| {
            let points = Some(series?.within(grid.time(at)..grid.time(at + 1))).filter(|points| !points.is_empty())?;
            let of = |names: &[&str]| {
                names.iter().map(|name| ((*name).to_owned(), json!(statistic(name, points)))).collect::<Members>()
            };
            let extended = (!extended.is_empty()).then(|| of(&extended));
            let mut datapoint =
                set(json!({ "Timestamp": grid.time(at), "Unit": series?.unit, "ExtendedStatistics": extended }));
            datapoint.extend(of(&plain));
            Some(datapoint)
        };
        Ok(set(json!({ "Label": name, "Datapoints": (0..grid.length).filter_map(datapoint).collect::<Value>() })))
    }

    fn list(&self, query: &Query<'_>, given: &Members) -> Answered {
        let (prefix, filters) = (
            format!("{}\0{}\0{}", query.scope.region, query.scope.account, given.text("Namespace")),
            dimensions(given),
        );
        if filters.len() > 10 {
            return Err(invalid("The collection Dimensions must not have more than 10 members."));
        }
        let since = if given.has("RecentlyActive") { (query.now / 1_000).saturating_sub(3 * 3_600) } else { 0 };
        let fits = |filter: &str, value: &str| filter.is_empty() || filter == value;
        let active = self.store.all(&prefix).filter(|(_, series)| !series.within(since..u64::MAX).is_empty());
        let found = active.map(|(key, _)| (key, Name::of(key))).filter(|(_, name)| {
            let has = |(wanted, filter): &(&str, &str)| {
                name.dimensions.iter().any(|(own, value)| own == wanted && fits(filter, value))
            };
            fits(given.text("Namespace"), name.namespace)
                && fits(given.text("MetricName"), name.metric)
                && filters.iter().all(has)
        });
        let page =
            pages::page(found, Token::Base64, given.field("NextToken").as_str(), PAGE_METRICS_MAX, |(key, _)| {
                (*key).to_owned()
            });
        let (page, next) = page.map_err(|_| wrong_token())?;
        let shown = page.into_iter().map(|(_, name)| {
            let dimensions: Value =
                name.dimensions.iter().map(|(name, value)| json!({ "Name": name, "Value": value })).collect();
            json!({ "Namespace": name.namespace, "MetricName": name.metric, "Dimensions": dimensions })
        });
        Ok(set(json!({ "Metrics": shown.collect::<Value>(), "NextToken": next })))
    }
}
