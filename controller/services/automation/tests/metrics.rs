//! The sources of metrics, their statistics, metric math, and the bound on memory.

use drydock_proto::edge::TrafficMetric;
use drydock_state::balancing::arns::dimension;
use serde_json::{Value, json};

use crate::cloud::{Cloud, QUEUE, jumbles, with};
use crate::rules::{orders, rule, send};

pub(crate) fn metric(namespace: &str, name: &str, dimensions: &[(&str, &str)]) -> Value {
    let dimensions: Value = dimensions.iter().map(|(name, value)| json!({ "Name": name, "Value": value })).collect();
    json!({ "Namespace": namespace, "MetricName": name, "Dimensions": dimensions })
}

/// The values of the first query in the latest minutes, from the oldest.
fn values(cloud: &mut Cloud, minutes: u64, queries: Value) -> Result<String, String> {
    let end = cloud.world.now / 1_000;
    let request = json!({ "StartTime": end - minutes * 60, "EndTime": end, "ScanBy": "TimestampAscending", "MetricDataQueries": queries });
    let response = cloud.metrics_call("GetMetricData", request)?;
    let values = response["MetricDataResults"][0]["Values"].as_array().into_iter().flatten();
    Ok(values.map(|value| format!("{:.0}", value.as_f64().unwrap())).collect::<Vec<_>>().join(" "))
}

fn latest(cloud: &mut Cloud, metric: Value, statistic: &str) -> String {
    values(cloud, 1, json!([{ "Id": "m", "MetricStat": { "Metric": metric, "Stat": statistic, "Period": 60 } }]))
        .unwrap()
}

#[test]
fn tasks_are_measured_against_their_reservations_and_insights_add_detail() {
    let mut cloud = Cloud::new();
    cloud.cpu = 300;
    cloud.start_service(json!({ "desiredCount": 2 }));
    let id = cloud.world.tasks[0].to_string();
    let dimensions = [("ClusterName", "default"), ("ServiceName", "web"), ("TaskId", &id), ("ContainerName", "app")];
    let found = ["CPUUtilization", "MemoryUtilization"]
        .map(|name| latest(&mut cloud, metric("AWS/ECS", name, &dimensions[..2]), "Average"));
    assert_eq!(found, ["150", "25"]);
    for (level, expected) in [("disabled", ["", "", ""]), ("enabled", ["2", "", ""]), ("enhanced", ["2", "150", "16"])]
    {
        let settings = json!([{ "name": "containerInsights", "value": level }]);
        cloud.done("ecs:UpdateClusterSettings", json!({ "cluster": "default", "settings": settings }));
        cloud.pass(1);
        let found = [("RunningTaskCount", 2), ("TaskCpuUtilization", 3), ("ContainerMemoryUtilized", 4)].map(
            |(name, count)| latest(&mut cloud, metric("ECS/ContainerInsights", name, &dimensions[..count]), "Average"),
        );
        assert_eq!(found, expected, "{level}");
    }
}

#[test]
fn each_unit_has_its_own_datapoints() {
    let mut cloud = Cloud::new();
    let data = [(2, "Seconds"), (500, "Milliseconds")]
        .map(|(value, unit)| json!({ "MetricName": "m", "Value": value, "Unit": unit }));
    cloud.metrics_call("PutMetricData", json!({ "Namespace": "app", "MetricData": data })).unwrap();
    cloud.pass(1);
    for (unit, expected) in [(Some("Seconds"), "2"), (Some("Count"), ""), (None, "500")] {
        let wanted = json!({ "Metric": metric("app", "m", &[]), "Stat": "Sum", "Period": 60, "Unit": unit });
        assert_eq!(values(&mut cloud, 1, json!([{ "Id": "m", "MetricStat": wanted }])).unwrap(), expected);
    }
    let listed = cloud.metrics_call("ListMetrics", json!({ "Namespace": "app" })).unwrap();
    assert_eq!(listed["Metrics"], json!([metric("app", "m", &[])]));
}

#[test]
fn custom_metrics_have_statistics_and_percentiles() {
    let mut cloud = Cloud::new();
    let put = |more| json!({ "Namespace": "app", "MetricData": [with(json!({ "MetricName": "m", "Values": [10, 100, 1_000] }), more)] });
    cloud.metrics_call("PutMetricData", put(json!({ "Counts": [90, 9, 1] }))).unwrap();
    for bad in [
        json!({ "Counts": [1] }),
        json!({ "Value": 1 }),
        json!({ "StorageResolution": 5 }),
        json!({ "Timestamp": cloud.world.now / 1_000 + 7_201 }),
        json!({ "Values": vec![1; 151] }),
        json!({ "Dimensions": [{ "Name": "a", "Value": "" }] }),
        json!({ "Values": null, "StatisticValues": { "SampleCount": 1, "Sum": 1, "Minimum": 2, "Maximum": 1 } }),
        json!({ "Timestamp": 1 }),
        json!({ "Values": [1e200] }),
        json!({ "MetricName": "a\0b" }),
    ] {
        assert!(cloud.metrics_call("PutMetricData", put(bad)).unwrap_err().starts_with("InvalidParameter"));
    }
    cloud.pass(1);
    let found = ["SampleCount", "Sum", "Average", "Minimum", "Maximum", "p50", "p95", "p99.9"]
        .map(|name| latest(&mut cloud, metric("app", "m", &[]), name));
    assert_eq!(found, ["100", "2800", "28", "10", "1000", "10", "100", "1000"]);
    assert_eq!(
        cloud.metrics_call("ListMetrics", json!({ "Namespace": "app" })).unwrap()["Metrics"],
        json!([metric("app", "m", &[])])
    );
}

#[test]
fn metric_math_handles_gaps_and_any_text() {
    let mut cloud = Cloud::new();
    for (a, b) in [(Some(6), 3), (None, 2), (Some(8), 0)] {
        a.into_iter().for_each(|a| cloud.put("a", a));
        cloud.put("b", b);
        cloud.pass(1);
    }
    let [a, b] = ["a", "b"].map(|id| json!({ "Id": id, "ReturnData": false, "MetricStat": { "Metric": metric("app", id, &[]), "Stat": "Sum", "Period": 60 } }));
    let unused = json!({ "Id": "slow", "Expression": "b", "Period": 300 });
    assert_eq!(values(&mut cloud, 3, json!([{ "Id": "e", "Expression": "b * 1" }, b, unused])).unwrap(), "3 2 0");
    let mut evaluate = |text: &str| values(&mut cloud, 3, json!([{ "Id": "e", "Expression": text }, a, b]));
    for (text, expected) in [
        ("a / b * 100", "200 0"),
        ("1 + 2 * b ^ 2 - -1", "20 10 2"),
        ("FILL(a, REPEAT)", "6 6 8"),
        ("a * 5e-1", "3 4"),
        ("FILL(a, 0)", "6 0 8"),
        ("IF(b > 0, a / b, a)", "2 0 8"),
        ("IF(b > 0 AND b < 3, 7)", "7"),
        ("SUM(METRICS())", "9 2 8"),
        ("a / MAX([b, 1])", "2 0 8"),
        ("RUNNING_SUM(b)", "3 5 5"),
        ("ABS(DIFF(b))", "1 2"),
        ("CEIL(b / 2) + FLOOR(b / 2)", "3 2 0"),
        ("a - AVG(a)", "-1 1"),
        ("RATE(b) * PERIOD(b)", "-1 -2"),
    ] {
        assert_eq!(evaluate(text).as_deref(), Ok(expected), "{text}");
    }
    let results = jumbles("a|b|e|1|0|(|)|[|]|,|-|/|^| |é|IF(a,|FILL(|REPEAT|METRICS()|SUM(|\"", 5_000)
        .map(|text| evaluate(&text));
    let errors: Vec<_> = results.filter_map(Result::err).collect();
    assert!(errors.len() < 4_800 && errors.iter().all(|error| error.starts_with("ValidationError")));
}

#[test]
fn a_flood_of_custom_metrics_is_bounded_and_displaces_no_metric_of_a_service() {
    let mut cloud = Cloud::new();
    let batch = |number: u32| {
        let data: Value = (0..1_000).map(|at| json!({ "MetricName": format!("{number}-{at}"), "Value": 1 })).collect();
        json!({ "Namespace": "app", "MetricData": data })
    };
    let refusal = (0..20).find_map(|number| cloud.metrics_call("PutMetricData", batch(number)).err());
    assert!(refusal.unwrap().starts_with("LimitExceeded"));
    cloud.start_service(json!({}));
    for minute in 0..12 {
        let spread: Value = (0..30).map(|power| 1_u32 << power).collect();
        let data: Value = (0..1_000).map(|at| json!({ "MetricName": format!("0-{at}"), "Values": spread })).collect();
        cloud.metrics_call("PutMetricData", json!({ "Namespace": "app", "MetricData": data })).unwrap();
        cloud.pass(1);
        assert!((1_000_000..8_500_000).contains(&cloud.metrics.size().0), "minute {minute}");
    }
    assert_eq!(latest(&mut cloud, metric("app", "0-0", &[]), "SampleCount"), "30");
    assert_eq!(
        latest(
            &mut cloud,
            metric("AWS/ECS", "LiveTaskCount", &[("ClusterName", "default"), ("ServiceName", "web")]),
            "Sum"
        ),
        "1"
    );
}

#[test]
fn a_counter_is_reported_as_its_increase_even_after_a_restart() {
    let mut cloud = Cloud::new();
    for count in [3, 2] {
        for _ in 0..count {
            cloud.done("sqs:SendMessage", json!({ "QueueUrl": "inbox", "MessageBody": "a" }));
        }
        cloud.pass(1);
        let sent = metric("AWS/SQS", "NumberOfMessagesSent", &[("QueueName", "inbox")]);
        assert_eq!(latest(&mut cloud, sent, "Sum"), count.to_string());
        cloud.restart();
    }
}

#[test]
fn the_export_has_only_the_latest_complete_minute() {
    let mut cloud = Cloud::new();
    cloud.play(&[100]);
    cloud.put("m", 2);
    cloud.play(&[6]);
    cloud.put("m", 200);
    let mut exported = cloud.metrics.latest(&cloud.world.state, cloud.world.now + 30_000);
    let point = exported.find(|point| point.name.metric == "m").unwrap();
    assert_eq!([point.average, point.sum, point.maximum], [4.0, 8.0, 6.0]);
}

/// GetMetricStatistics for the latest two minutes.
fn statistics(cloud: &mut Cloud, request: Value) -> Result<Value, String> {
    let end = cloud.world.now / 1_000;
    let usual = json!({ "StartTime": end - 120, "EndTime": end, "Period": 60, "Statistics": ["Sum"] });
    Ok(cloud.metrics_call("GetMetricStatistics", with(usual, request))?["Datapoints"].take())
}

#[test]
fn statistics_have_one_datapoint_for_each_period() {
    let mut cloud = Cloud::new();
    let start = cloud.world.now / 1_000;
    cloud.play(&[1, 2]);
    let mut ask = |fields| statistics(&mut cloud, with(metric("app", "m", &[]), fields));
    let point = |offset: u64, sum: f64| json!({ "Timestamp": start + offset, "Unit": "None", "Sum": sum });
    assert_eq!(ask(json!({ "StartTime": start + 30 })), Ok(json!([point(0, 1.0), point(60, 2.0)])));
    assert_eq!(ask(json!({ "Period": 120 })), Ok(json!([point(0, 3.0)])));
    assert_eq!(ask(json!({ "Unit": "Bytes" })), Ok(json!([])));
    for (fields, part) in [
        (json!({ "Period": 0 }), "Period must be"),
        (json!({ "Period": 61 }), "Period must be"),
        (json!({ "EndTime": start }), "must be less than"),
        (json!({ "Statistics": [] }), "1 to 15"),
        (json!({ "StartTime": start - 86_400 }), "1442 datapoints"),
    ] {
        assert!(ask(fields).unwrap_err().contains(part), "{part}");
    }
}

#[test]
fn data_comes_in_pages_from_the_newest() {
    let mut cloud = Cloud::new();
    let start = cloud.world.now / 1_000;
    cloud.play(&[1, 2, 3, 4]);
    let query = json!({ "Id": "m", "MetricStat": { "Metric": metric("app", "m", &[]), "Stat": "Sum", "Period": 60 } });
    let mut request =
        json!({ "StartTime": start, "EndTime": start + 240, "MaxDatapoints": 2, "MetricDataQueries": [query] });
    for (values, status) in [([4.0, 3.0], "PartialData"), ([2.0, 1.0], "Complete")] {
        let page = cloud.metrics_call("GetMetricData", request.clone()).unwrap();
        assert_eq!(page["MetricDataResults"][0]["Values"], json!(values));
        assert_eq!(page["MetricDataResults"][0]["StatusCode"], status);
        request["NextToken"] = page["NextToken"].clone();
    }
    assert!(request["NextToken"].is_null());
}

#[test]
fn a_rule_counts_its_invocations_under_its_name() {
    let mut cloud = Cloud::new();
    rule(&mut cloud, "orders", orders(), json!({ "Arn": QUEUE }));
    send(&mut cloud, json!({}));
    cloud.pass(1);
    let metrics = ["FailedInvocations", "Invocations", "TriggeredRules"]
        .map(|name| metric("AWS/Events", name, &[("RuleName", "orders")]));
    let filter = json!({ "Dimensions": [{ "Name": "RuleName" }], "RecentlyActive": "PT3H" });
    assert_eq!(cloud.metrics_call("ListMetrics", filter).unwrap()["Metrics"], json!(metrics));
    assert_eq!(metrics.map(|metric| latest(&mut cloud, metric, "Sum")), ["0", "1", "1"]);
}

#[test]
fn the_traffic_of_a_load_balancer_has_its_units() {
    let mut cloud = Cloud::new();
    let arn = drydock_world::elb::load_balancer(&mut cloud.world, "web");
    for (name, unit) in
        [("ProcessedBytes", "Bytes"), ("TargetResponseTime", "Seconds"), ("NewConnectionCount", "Count")]
    {
        cloud.traffic.metrics = vec![TrafficMetric {
            load_balancer_arn: arn.clone(),
            name: name.to_owned(),
            value: 2.0,
            count: 1,
            ..Default::default()
        }];
        cloud.pass(1);
        let points =
            statistics(&mut cloud, metric("AWS/ApplicationELB", name, &[("LoadBalancer", dimension(&arn))])).unwrap();
        let newest = points.as_array().unwrap().last().unwrap();
        assert_eq!([&newest["Unit"], &newest["Sum"]], [&json!(unit), &json!(6.0)], "{name}");
    }
}
