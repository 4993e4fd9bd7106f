//! Reads the rate and the durations of a service's recent requests from its load balancer's metrics.

use std::collections::BTreeSet;
use std::time::Duration;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::now;
use drydock_client::{balancers, tables};
use drydock_proto::ecs::Service;
use drydock_rehearsal::rate::Rate;
use drydock_rehearsal::scenario::{Requests, Scenario};
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{Materials, REQUESTS_MAX};
use drydock_state::balancing::arns::dimension;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::live::Live;

/// Older traffic is ignored.
const AGE_MAX_SECONDS: i64 = 3 * 3_600;
/// The traffic of so many seconds before the latest request counts.
const WINDOW_SECONDS: f64 = 15.0 * 60.0;
/// Edges count the requests in flight once a second, which can't measure shorter requests than this.
const SAMPLED_SECONDS_MIN: f64 = 2.0;

/// One minute of a metric.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Datapoint {
    timestamp: f64,
    sum: f64,
    sample_count: f64,
    maximum: f64,
}

/// The metrics of a service's target groups.
#[derive(Debug, Default)]
struct Metrics {
    response_times: Vec<Datapoint>,
    in_flight: Vec<Datapoint>,
}

#[derive(Debug, PartialEq, Eq)]
struct Traffic {
    /// In the busiest minute.
    rate: Rate,
    mean: Span,
    longest: Span,
}

/// Completes the `requests` of the services that the scenario concerns. What the user has specified stays.
pub(super) async fn observe(context: &Context, live: &Live, scenario: &mut Scenario, materials: &mut Materials) {
    for service in &live.described {
        let name = service.service_name();
        // A load describes other traffic than today's.
        if !is_concerned(scenario, name) || scenario.load.iter().any(|load| load.service == name) {
            continue;
        }
        match read(context, service).await.map(summarize) {
            Ok(Some(traffic)) => {
                materials.notes.push(format!(
                    "{name} has recently had up to {} requests a second, which took {} on average and {} at most",
                    json!(traffic.rate),
                    traffic.mean.written(),
                    traffic.longest.written()
                ));
                complete(&mut scenario.requests, name, &traffic);
            }
            // The verdict says which traffic it assumes instead.
            Ok(None) => {}
            Err(failure) => {
                scenario.unchecked.push(format!("the recent requests to {name} ({})", super::reason(&failure)))
            }
        }
    }
}

/// An event that names no service, such as the loss of a zone, concerns all of them.
fn is_concerned(scenario: &Scenario, service: &str) -> bool {
    scenario.events.iter().any(|event| {
        let deployed = event.deploy.as_ref().map(|deploy| &deploy.service);
        let scaled = event.scale.as_ref().map(|scale| &scale.service);
        deployed.or(scaled).is_none_or(|name| name == service)
    })
}

fn complete(all_requests: &mut Vec<Requests>, service: &str, traffic: &Traffic) {
    if all_requests.iter().all(|requests| requests.service != service) {
        all_requests.push(Requests { service: service.to_owned(), a_second: None, takes: None, longest: None });
    }
    for requests in all_requests.iter_mut().filter(|requests| requests.service == service) {
        requests.a_second.get_or_insert(traffic.rate);
        if requests.takes.is_none() {
            let longest = *requests.longest.get_or_insert(traffic.longest);
            requests.takes = Some(traffic.mean.min(longest));
        }
    }
}

async fn read(context: &Context, service: &Service) -> Result<Metrics, Failure> {
    let mut arns = BTreeSet::new();
    for balancer in &service.load_balancers {
        arns.extend(balancer.target_group_arn.as_deref());
        arns.extend(
            balancer
                .advanced_configuration
                .iter()
                .filter_map(|advanced| advanced.alternate_target_group_arn.as_deref()),
        );
    }
    let mut metrics = Metrics::default();
    for arn in arns {
        let groups = balancers::target_groups(context, Some(arn)).await?;
        for balancer in groups.iter().flat_map(|group| &group.load_balancer_arns) {
            let dimensions = json!([
                { "Name": "LoadBalancer", "Value": dimension(balancer) },
                { "Name": "TargetGroup", "Value": dimension(arn) },
            ]);
            metrics.response_times.extend(datapoints(context, "TargetResponseTime", &dimensions).await?);
            metrics.in_flight.extend(datapoints(context, "RequestsInFlight", &dimensions).await?);
        }
    }
    Ok(metrics)
}

async fn datapoints(context: &Context, metric: &str, dimensions: &Value) -> Result<Vec<Datapoint>, Failure> {
    let request = json!({
        "Namespace": "AWS/ApplicationELB", "MetricName": metric, "Dimensions": dimensions,
        "StartTime": now() - AGE_MAX_SECONDS, "EndTime": now() + 60, "Period": 60,
        "Statistics": ["Sum", "SampleCount", "Maximum"],
    });
    let response = tables::call(&context.client, Kind::Read, "cloudwatch", "GetMetricStatistics", &request).await?;
    let Some(datapoints) = response.get("Datapoints") else { return Ok(Vec::new()) };
    Vec::deserialize(datapoints).map_err(|error| Failure::Other(format!("the metric {metric} can't be read: {error}")))
}

/// `None` without requests.
fn summarize(metrics: Metrics) -> Option<Traffic> {
    let Metrics { mut response_times, mut in_flight } = metrics;
    let latest = response_times.iter().chain(&in_flight).map(|point| point.timestamp).reduce(f64::max)?;
    for points in [&mut response_times, &mut in_flight] {
        points.retain(|point| point.timestamp > latest - WINDOW_SECONDS);
    }
    let total = |points: &[Datapoint]| points.iter().map(|point| point.sum).sum::<f64>();
    let peak = |points: &[Datapoint]| points.iter().map(|point| point.maximum).fold(0.0, f64::max);
    let counts = response_times.iter().map(|point| point.sample_count);
    let responses: f64 = counts.clone().sum();
    let mut mean = total(&response_times) / responses.max(1.0);
    // A response time ends with the headers. The time in flight also covers a slow body, and requests that haven't ended yet.
    // Up to the peak of those may be missing from the count, so this is a lower bound.
    let least_in_flight = total(&in_flight) / (responses + peak(&in_flight));
    if least_in_flight >= SAMPLED_SECONDS_MIN && least_in_flight > peak(&response_times) {
        // The headers came early, so the requests in flight have been counted, unless none has had a response yet.
        mean = total(&in_flight) / responses.max(peak(&in_flight));
    } else if response_times.is_empty() {
        return None;
    }
    let busiest_minute = counts.fold(peak(&in_flight), f64::max);
    Some(Traffic {
        rate: Rate { thousandths: thousandths(busiest_minute / 60.0)? }.min(Rate::whole(REQUESTS_MAX)),
        mean: Span(thousandths(mean)?),
        longest: Span(thousandths(peak(&response_times).max(mean))?),
    })
}

/// At least one, so that light traffic never looks like none. `None` for a negative or infinite number.
fn thousandths(number: f64) -> Option<u64> {
    u64::try_from(Duration::try_from_secs_f64(number).ok()?.as_millis().max(1)).ok()
}

#[cfg(test)]
mod tests {
    use super::{Datapoint, Metrics, Rate, Span, Traffic, complete, summarize};

    fn minute(number: u32, sample_count: f64, sum: f64, maximum: f64) -> Datapoint {
        Datapoint { timestamp: f64::from(number * 60), sum, sample_count, maximum }
    }

    #[test]
    fn the_last_quarter_of_an_hour_with_traffic_counts() {
        let response_times =
            vec![minute(0, 900.0, 900.0, 99.0), minute(1, 120.0, 60.0, 45.0), minute(15, 60.0, 30.0, 1.0)];
        let expected = Traffic { rate: Rate::whole(2), mean: Span(500), longest: Span(45_000) };
        assert_eq!(summarize(Metrics { response_times, in_flight: Vec::new() }), Some(expected));
        assert_eq!(summarize(Metrics::default()), None);
    }

    #[test]
    fn a_slow_body_counts_and_a_chance_sample_does_not() {
        for (seconds_in_flight, expected) in [(1.0, Span(250)), (7.0, Span(250)), (9.0, Span(3_000))] {
            let in_flight = vec![minute(0, seconds_in_flight, seconds_in_flight, 1.0)];
            let traffic = summarize(Metrics { response_times: vec![minute(0, 3.0, 0.75, 0.25)], in_flight }).unwrap();
            assert_eq!([traffic.mean, traffic.longest], [expected; 2]);
        }
    }

    #[test]
    fn specified_requests_take_precedence() {
        let mut requests = Vec::new();
        for number in [1, 2] {
            complete(
                &mut requests,
                "web",
                &Traffic { rate: Rate::whole(number), mean: Span(number), longest: Span(9) },
            );
        }
        assert_eq!(requests.len(), 1);
        assert_eq!((requests[0].a_second, requests[0].takes), (Some(Rate::whole(1)), Some(Span(1))));
    }
}
