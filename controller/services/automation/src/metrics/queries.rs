//! Evaluates a list of MetricDataQuery, as GetMetricData and alarms have it.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Scope;
use serde_json::Value;

use super::Metrics;
use super::math::{self, Operand, Problem, Step, Values};
use super::store::{Point, Source};
use crate::resource::Fields;

/// Queries in a list. More are refused.
const QUERIES_MAX: usize = 500;
/// Values that one request may read and compute. More are refused.
const WORK_MAX: usize = 2_000_000;
/// Expressions that may refer to each other in a chain. A longer chain is refused, and so is a cycle.
const CHAIN_MAX: usize = 32;

pub(super) fn dimensions(metric: &impl Fields) -> Vec<(&str, &str)> {
    metric.list("Dimensions").iter().map(|one| (one.text("Name"), one.text("Value"))).collect()
}

/// Consecutive periods, in seconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Grid {
    pub(crate) start: u64,
    pub(crate) period: u64,
    pub(crate) length: usize,
}

impl Grid {
    pub(crate) const fn time(&self, index: usize) -> u64 {
        self.start + index as u64 * self.period
    }
}

pub(super) fn check_statistic(name: &str) -> Result<(), Problem> {
    statistic(name, &[Point::single(0, 0.0)])
        .map(drop)
        .ok_or_else(|| Problem::Unsupported(format!("the statistic '{name}'")))
}

/// A percentile assumes that the values of each point are spread evenly.
pub(super) fn statistic(name: &str, points: &[Point]) -> Option<f64> {
    let total = Point::total(points)?;
    let percentile = match name {
        "Average" => return Some(total.mean()),
        "Sum" => return Some(total.sum),
        "Minimum" => return Some(total.min),
        "Maximum" => return Some(total.max),
        "SampleCount" => return Some(total.count()),
        _ => name.strip_prefix(['p', 'P'])?.parse().ok().filter(|percent: &f64| (0.0..=100.0).contains(percent))?,
    };
    let (mut sorted, mut rank) = (points.to_vec(), total.count() * percentile / 100.0);
    sorted.sort_by(|one, other| one.max.total_cmp(&other.max));
    for point in sorted {
        if rank <= point.count() {
            return Some(point.min + (point.max - point.min) * rank / point.count());
        }
        rank -= point.count();
    }
    Some(total.max)
}

/// A checked list of queries.
pub(crate) struct Queries<'a> {
    /// Each query with the steps of its expression, by id.
    by_id: BTreeMap<&'a str, (&'a Value, Vec<Step>)>,
    work: usize,
}

impl<'a> Queries<'a> {
    pub(crate) fn parse(queries: &'a [Value]) -> Result<Self, Problem> {
        let invalid = |text: String| Err(Problem::Invalid(text));
        if !(1..=QUERIES_MAX).contains(&queries.len()) {
            return invalid(format!("There must be 1 to {QUERIES_MAX} metric data queries"));
        }
        let mut by_id = BTreeMap::new();
        for query in queries {
            let id = query.text("Id");
            let steps = match (query.has("MetricStat"), query.text("Expression")) {
                (true, "") => check_statistic(query["MetricStat"].text("Stat")).map(|()| Vec::new())?,
                (false, "") | (true, _) => {
                    return invalid(format!("Query '{id:.255}' needs either MetricStat or Expression"));
                }
                (false, expression) => math::parse(expression)?,
            };
            let is_id = id.starts_with(|letter: char| letter.is_ascii_lowercase())
                && id.bytes().all(|one| one.is_ascii_alphanumeric() || one == b'_');
            if !is_id || by_id.insert(id, (query, steps)).is_some() {
                return invalid(format!("The id '{id:.255}' must be unique and match ^[a-z][a-zA-Z0-9_]*$"));
            }
        }
        Ok(Self { by_id, work: 0 })
    }

    /// The period of a query: its own, or else the longest period of the queries that it uses.
    pub(crate) fn period(&self, query: &Value) -> u64 {
        let own = |query: &Value| query["MetricStat"].count("Period").or(query.count("Period"));
        let (mut pending, mut seen, mut longest) = (vec![query.text("Id")], BTreeSet::new(), None);
        while let Some(id) = pending.pop() {
            let Some((used, steps)) = self.by_id.get(id).filter(|_| seen.insert(id)) else { continue };
            longest = longest.max(own(used));
            for step in steps {
                match step {
                    Step::Id(other) => pending.push(other),
                    Step::Metrics(_) => {
                        return own(query)
                            .or_else(|| self.by_id.values().filter_map(|(any, _)| own(any)).max())
                            .unwrap_or(60)
                            .into();
                    }
                    _ => {}
                }
            }
        }
        own(query).or(longest).unwrap_or(60).into()
    }

    /// The series that a query returns. Only an expression can return several.
    pub(crate) fn evaluate(
        &mut self,
        metrics: &Metrics,
        scope: &Scope,
        id: &str,
        grid: Grid,
    ) -> Result<Vec<Values>, Problem> {
        let mut evaluation = Evaluation { by_id: &self.by_id, work: &mut self.work, metrics, scope, grid };
        let result = evaluation.query(id, 0)?;
        Ok(result.members().iter().map(|one| (0..grid.length).map(|at| one.at(at)).collect()).collect())
    }
}

struct Evaluation<'a> {
    by_id: &'a BTreeMap<&'a str, (&'a Value, Vec<Step>)>,
    work: &'a mut usize,
    metrics: &'a Metrics,
    scope: &'a Scope,
    grid: Grid,
}

impl Evaluation<'_> {
    fn charge(&mut self, values: usize) -> Result<(), Problem> {
        // Even a step without values takes time.
        *self.work = self.work.saturating_add(values.max(100));
        let text = "The request needs too many datapoints: use a shorter time range, a longer period or fewer queries";
        if *self.work > WORK_MAX { Err(Problem::Invalid(text.to_owned())) } else { Ok(()) }
    }

    fn query(&mut self, id: &str, depth: usize) -> Result<Operand, Problem> {
        let (by_id, Grid { length, period, .. }) = (self.by_id, self.grid);
        let (query, steps) =
            by_id.get(id).ok_or_else(|| Problem::Invalid(format!("Unrecognized id '{id}' in an expression")))?;
        self.charge(length)?;
        if depth > CHAIN_MAX {
            return Err(Problem::Invalid(format!("The expression '{id}' has a circular dependency")));
        }
        let mut stack: Vec<Operand> = Vec::new();
        for step in steps {
            let operand = match step {
                Step::Number(number) => Operand::Scalar(Some(*number).filter(|number| number.is_finite())),
                Step::Id(other) => self.query(other, depth + 1)?,
                Step::Metrics(filter) => {
                    let metrics = by_id.iter().filter(|(id, (_, steps))| steps.is_empty() && id.contains(filter));
                    Operand::Array(metrics.map(|(id, _)| self.query(id, depth)).collect::<Result<_, _>>()?)
                }
                Step::Call(name, count) => {
                    let arguments = stack.split_off(stack.len() - count);
                    self.charge(length.saturating_mul(arguments.iter().map(|one| one.members().len()).sum()))?;
                    math::call(name, &arguments, length, period as f64)
                }
            };
            stack.push(operand);
        }
        stack.pop().map_or_else(|| self.metric(&query["MetricStat"]), Ok)
    }

    fn metric(&mut self, wanted: &Value) -> Result<Operand, Problem> {
        let (metric, grid) = (&wanted["Metric"], self.grid);
        let source = Source::new(self.scope, metric.text("Namespace"), &dimensions(metric));
        let mut rest = self.metrics.store.points(
            &source,
            metric.text("MetricName"),
            wanted.text("Unit"),
            grid.start..grid.time(grid.length),
        );
        self.charge(rest.len())?;
        let values = (1..=grid.length).map(|next| {
            let points = rest.split_off(..rest.partition_point(|point| point.at() < grid.time(next)))?;
            statistic(wanted.text("Stat"), points)
        });
        Ok(Operand::Series(values.collect()))
    }
}
