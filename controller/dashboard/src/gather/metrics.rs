//! The metrics behind charts and tiles.

use drydock_state::balancing::arns::dimension;
use drydock_state::query::component::{Category, Component};

use super::{PageContext, Periods, Service};
use crate::limits::{CHART_POINTS_MAX, MARKS_MAX};
use crate::screens::charts::{Chart, Charts, Mark};

const BALANCERS: &str = "AWS/ApplicationELB";
/// The latest minute may have no datapoint yet.
const PRESENT: Periods = Periods::latest_minutes(2);

type Values = Vec<Option<f64>>;

/// The sum of CloudWatch's metrics over several sets of dimensions.
pub(super) struct Meter<'a> {
    sight: PageContext<'a>,
    namespace: &'static str,
    sets: Vec<Vec<(&'static str, String)>>,
}

/// AWS bills a month as 730 hours.
const MONTH_SECONDS: f64 = 730.0 * 3_600.0;

/// The length of a minute, which `--fast` shortens.
fn minute_ms(sight: &PageContext<'_>) -> u32 {
    u32::try_from(sight.state.settings().shortened(60).max(1) * 1_000).unwrap_or(u32::MAX)
}

impl<'a> Meter<'a> {
    pub(super) fn of_tasks(sight: &PageContext<'a>, (cluster, row): Service<'_>) -> Self {
        let sets = vec![vec![("ClusterName", cluster.name.to_string()), ("ServiceName", row.name.to_string())]];
        Self { sight: sight.within(cluster.id), namespace: "AWS/ECS", sets }
    }

    pub(super) fn of_requests(sight: &PageContext<'a>, service: Service<'_>) -> Self {
        let sight = sight.within(service.0.id);
        let sets = super::traffic::groups_of(&sight, service.1).into_iter().filter_map(|group| {
            let balancer =
                Some(dimension(group.load_balancer_arns.first()?)).filter(|name| name.starts_with("app/"))?;
            Some(vec![
                ("LoadBalancer", balancer.to_owned()),
                ("TargetGroup", dimension(group.target_group_arn()).to_owned()),
            ])
        });
        Self { sets: sets.collect(), sight, namespace: BALANCERS }
    }

    pub(super) fn of_component(sight: &PageContext<'a>, one: &Component) -> Self {
        let (namespace, name) = match one.category {
            Category::LoadBalancer => (drydock_state::balancing::arns::metric_namespace(&one.arn), "LoadBalancer"),
            _ if one.arn.contains(":sqs:") => ("AWS/SQS", "QueueName"),
            _ if one.arn.contains(":function:") => ("AWS/Lambda", "FunctionName"),
            _ => ("", ""),
        };
        Self {
            sight: sight.in_region(&one.region),
            namespace,
            sets: vec![vec![(name, dimension(&one.arn).to_owned())]],
        }
    }

    fn values(&self, metrics: &[&str], statistic: &str, periods: Periods) -> Values {
        let PageContext { explains, scope, .. } = self.sight;
        let each = self.sets.iter().flat_map(|set| {
            metrics.iter().map(move |metric| explains.metric(scope, [self.namespace, metric, statistic], set, periods))
        });
        let add =
            |(one, other): (Option<f64>, Option<f64>)| one.into_iter().chain(other).reduce(|sum, value| sum + value);
        each.reduce(|sums, values| sums.into_iter().zip(values).map(add).collect()).unwrap_or_default()
    }

    fn rates(&self, metrics: &[&str], periods: Periods) -> Values {
        let minutes = f64::from(u32::try_from(periods.minutes).unwrap_or(u32::MAX));
        self.values(metrics, "Sum", periods)
            .into_iter()
            .map(|sum| Some(sum? * 1e3 / f64::from(minute_ms(&self.sight)) / minutes))
            .collect()
    }

    fn requests_and_errors(&self, periods: Periods) -> [Values; 2] {
        let (requests, errors) = (
            self.rates(&["RequestCount"], periods),
            self.rates(&["HTTPCode_Target_5XX_Count", "HTTPCode_ELB_5XX_Count"], periods),
        );
        // Errors are only reported when there are any.
        let errors =
            errors.into_iter().zip(&requests).map(|(errors, requests)| errors.or(requests.map(|_| 0.0))).collect();
        [requests, errors]
    }

    pub(super) fn latest(&self, metric: &str) -> Option<f64> {
        self.values(&[metric], "Average", PRESENT).into_iter().flatten().next_back()
    }

    /// The requests and the errors a second in the latest minute.
    pub(super) fn traffic(&self) -> Option<[f64; 2]> {
        let [requests, errors] = self.requests_and_errors(Periods::latest_minutes(1));
        Some([(*requests.first()?)?, (*errors.first()?)?])
    }

    /// `range` is in real minutes. Without it, each point covers one of CloudWatch's minutes.
    pub(super) fn charts(&self, range: Option<u64>) -> Charts {
        let minute = u64::from(minute_ms(&self.sight));
        let all_minutes = range.map_or(CHART_POINTS_MAX, |range| (range * 60_000).div_ceil(minute));
        let minutes = all_minutes.div_ceil(CHART_POINTS_MAX).max(1);
        let periods = Periods { count: all_minutes.div_ceil(minutes), minutes };
        let mut charts = self.series(periods);
        for (chart, present) in charts.iter_mut().zip(self.series(PRESENT)) {
            chart.latest = present.values.into_iter().flatten().next_back();
        }
        let until = self.sight.now / minute * minute;
        Charts { from: until.saturating_sub(periods.count * minutes * minute), until, charts, marks: Vec::new() }
    }

    fn series(&self, periods: Periods) -> Vec<Chart> {
        let chart = |title, unit, values| Chart { title, unit, values, latest: None };
        let level = |title, unit, metric| chart(title, unit, self.values(&[metric], "Average", periods));
        let rate = |title, metric| chart(title, "/s", self.rates(&[metric], periods));
        match self.namespace {
            "AWS/ECS" => vec![
                level("CPU", " %", "CPUUtilization"),
                level("Memory", " %", "MemoryUtilization"),
                level("Tasks", "", "LiveTaskCount"),
            ],
            "AWS/SQS" => vec![
                level("Waiting", "", "ApproximateNumberOfMessagesVisible"),
                rate("Sent", "NumberOfMessagesSent"),
                rate("Deleted", "NumberOfMessagesDeleted"),
            ],
            "AWS/Lambda" => {
                let dollars = self.rates(&["EstimatedCharges"], periods).into_iter();
                vec![
                    rate("Invocations", "Invocations"),
                    rate("Errors", "Errors"),
                    level("Duration", " ms", "Duration"),
                    chart("Cost on AWS", " $/month", dollars.map(|rate| Some(rate? * MONTH_SECONDS)).collect()),
                ]
            }
            "AWS/NetworkELB" => vec![rate("New connections", "NewFlowCount"), rate("Bytes", "ProcessedBytes")],
            BALANCERS if !self.sets.is_empty() => {
                let [requests, errors] = self.requests_and_errors(periods);
                let [seconds, counts] =
                    ["Sum", "SampleCount"].map(|statistic| self.values(&["TargetResponseTime"], statistic, periods));
                let latency =
                    seconds.into_iter().zip(counts).map(|(seconds, count)| Some(seconds? * 1e3 / count?)).collect();
                vec![
                    chart("Requests", "/s", requests),
                    chart(if self.sets[0].len() > 1 { "5xx from tasks" } else { "5xx errors" }, "/s", errors),
                    chart("Latency", " ms", latency),
                ]
            }
            _ => Vec::new(),
        }
    }
}

pub(super) fn of_service(sight: &PageContext<'_>, service @ (cluster, row): Service<'_>, range: Option<u64>) -> Charts {
    let mut all = Meter::of_tasks(sight, service).charts(range);
    all.charts.extend(Meter::of_requests(sight, service).charts(range).charts);
    let deployments = sight.state.deployments(row.key).map(|one| (one.created_at, one.target_revision));
    let deployments = deployments.chain(sight.state.task_sets(row.key).map(|set| (set.created_at, set.revision)));
    let deployments = deployments.map(|(at, revision)| Mark {
        at,
        is_deployment: true,
        text: format!("Deploying {}.", sight.definition(row.key, revision)),
    });
    let scaling = sight.explains.scaling(sight.scope, &format!("service/{}/{}", cluster.name, row.name));
    let scaling = scaling.into_iter().map(|(at, text)| Mark { at, is_deployment: false, text });
    all.marks = deployments.chain(scaling).filter(|mark| mark.at >= all.from).collect();
    all.marks.sort_by_key(|mark| mark.at);
    all.marks.drain(..all.marks.len().saturating_sub(MARKS_MAX));
    all
}
