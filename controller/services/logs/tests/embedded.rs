//! What records in the embedded metric format publish, and how their flaws are reported.

use drydock_kit::Query;
use drydock_logs::failures;
use drydock_logs::filters::{Reader, ReaderKind, embedded};
use drydock_state::Command;
use drydock_state::command::LogChange;
use drydock_world::{World, scope};
use serde_json::{Value, from_value, json};

use crate::filters::{event, with_group};

const NOW: u64 = 2_000_000_000;

/// A record with the metrics `Orders` and `Latency`, by `Service`.
fn record() -> Value {
    let metrics = json!([{ "Name": "Orders", "Unit": "Count" }, { "Name": "Latency", "StorageResolution": 1 }]);
    let directive = json!({ "Namespace": "Shop", "Dimensions": [["Service"]], "Metrics": metrics });
    let metadata = json!({ "Timestamp": NOW - 60_000, "CloudWatchMetrics": [directive], "LogGroupName": "ignored" });
    json!({ "_aws": metadata, "Service": "cart", "Orders": 1, "Latency": [2.5, 3], "request": { "id": 7 } })
}

fn with(pointer: &str, value: Value) -> String {
    let mut record = record();
    *record.pointer_mut(&pointer.replace('@', "/_aws/CloudWatchMetrics/0")).unwrap() = value;
    record.to_string()
}

/// The data of all requests, and the first flaw.
fn published(world: &World, group: &str, messages: &[String]) -> (Vec<Value>, Option<String>) {
    let reader = Reader { scope: scope(), group: group.to_owned(), kind: ReaderKind::EmbeddedMetrics };
    let events: Vec<_> = messages.iter().map(|message| event(world, "a", message)).collect();
    let extract = embedded::extract(&world.state, &reader, &events, NOW);
    let requests = extract.requests.iter().map(|request| request.parse::<Value>().unwrap());
    let data = requests.flat_map(|request| {
        assert_eq!(request["Namespace"], "Shop");
        request["MetricData"].as_array().unwrap().clone()
    });
    (data.collect(), extract.flaw)
}

#[test]
fn records_publish_each_metric_at_their_own_time_even_after_the_prefix_of_a_function() {
    let line = format!("2027-01-04T10:00:00.000Z\t8f50-request\tINFO\t{}\n", record());
    let messages =
        [record().to_string(), line, "CloudWatchMetrics {".to_owned(), r#"{"CloudWatchMetrics":1}"#.to_owned()];
    let (dimensions, second) = (json!([{ "Name": "Service", "Value": "cart" }]), NOW / 1_000 - 60);
    let latency = json!({
        "MetricName": "Latency", "Dimensions": dimensions, "Unit": "None", "Timestamp": second, "Values": [2.5, 3.0, 2.5, 3.0],
        "StorageResolution": 1,
    });
    let orders = json!({ "MetricName": "Orders", "Dimensions": dimensions, "Unit": "Count", "Timestamp": second, "Values": [1.0, 1.0] });
    assert_eq!(published(&with_group(), "app", &messages), (vec![latency, orders], None));
}

#[test]
fn the_histograms_and_summaries_of_opentelemetry_are_published() {
    let mut record = record();
    record["_aws"]["CloudWatchMetrics"][0].as_object_mut().unwrap().remove("Dimensions");
    record["Latency"] = json!({ "Values": [1, 2], "Counts": [3, 4], "Count": 7, "Sum": 11, "Min": 1, "Max": 2 });
    record["Orders"] = json!({ "Count": 2, "Sum": 5, "Min": 1, "Max": 4 });
    let (data, flaw) = published(&with_group(), "app", &[record.to_string()]);
    assert_eq!((&data[0]["Values"], &data[0]["Counts"], flaw), (&json!([1.0, 2.0]), &json!([3, 4]), None));
    assert_eq!(data[1]["StatisticValues"], json!({ "SampleCount": 2.0, "Sum": 5.0, "Minimum": 1.0, "Maximum": 4.0 }));
}

#[test]
fn a_flaw_costs_only_its_own_part_and_is_named() {
    let world = with_group();
    let names: Vec<String> = (0..31).map(|number| format!("d{number}")).collect();
    for (message, data, flaw) in [
        (with("@/Dimensions", json!([])), 2, ""),
        (with("@/Dimensions", json!([[], ["Service"]])), 4, ""),
        (with("@/Metrics/0/Unit", json!("Bytes/Second")), 2, ""),
        (with("/Latency", json!(vec![1; 100])), 2, ""),
        (with("/Latency", json!([])), 1, ""),
        (with("/Latency", json!(vec![1; 101])), 1, "at most 100 numbers"),
        (with("/Orders", json!({ "Values": [1], "Counts": [] })), 1, "`Orders` needs a number"),
        (with("/Orders", json!({ "Count": 1, "Sum": 1, "Min": 2, "Max": 1 })), 1, "`Orders` needs a number"),
        (with("/Orders", json!("1")), 1, "`Orders` needs a number"),
        (with("/Orders", json!(1e200)), 1, "`Orders` needs a number"),
        (with("@/Metrics/0/Name", json!("Absent")), 1, "`Absent` needs a number"),
        (with("@/Metrics/0/Unit", json!("Seconds/Second")), 1, "unit"),
        (with("@/Metrics/1/StorageResolution", json!(5)), 1, "resolution"),
        (with("@/Dimensions", json!([["request.id"], []])), 2, "`request.id` needs a string"),
        (with("@/Dimensions", json!([names])), 0, "more than 30"),
        (with("/Service", json!("")), 0, "`Service` needs a string"),
        (with("@/Metrics", json!(vec![json!({ "Name": "Orders" }); 101])), 0, "at most 100 metrics"),
        (with("@/Namespace", json!("")), 0, "namespace"),
        (with("/_aws/Timestamp", json!(NOW / 1_000)), 0, "milliseconds"),
        (with("/_aws", json!({ "CloudWatchMetrics": [] })), 0, "missing field `Timestamp`"),
        (format!("INFO:root:{}", record()), 0, "other text"),
    ] {
        let (found, named) = published(&world, "app", std::slice::from_ref(&message));
        assert_eq!((found.len(), named.is_none()), (data, flaw.is_empty()), "{message}: {named:?}");
        assert!(named.unwrap_or_default().contains(flaw), "{message}");
    }
}

#[test]
fn a_small_record_cannot_make_unbounded_data() {
    let mut record = record();
    record["Service"] = json!("x".repeat(1_024));
    record["_aws"]["CloudWatchMetrics"][0]["Dimensions"] = json!(vec![["Service"]; 20_000]);
    let (data, flaw) = published(&with_group(), "app", &[record.to_string()]);
    assert!(data.iter().all(|datum| datum["Values"].as_array().unwrap().len() <= 100));
    assert!(flaw.unwrap().contains("too many combinations"));
}

#[test]
fn a_group_for_infrequent_access_publishes_nothing() {
    let mut world = with_group();
    let group = json!({ "logGroupName": "cold", "logGroupClass": "INFREQUENT_ACCESS" });
    world.apply(Command::Logs(LogChange::CreateGroup(from_value(group).unwrap())));
    let (data, flaw) = published(&world, "cold", &[record().to_string()]);
    assert!(data.is_empty() && flaw.unwrap().contains("INFREQUENT_ACCESS"));
}

#[test]
fn status_shows_a_flaw_until_its_group_is_deleted() {
    let mut world = with_group();
    let scope = scope();
    let report = |world: &World| {
        let query = Query::at(&world.state, &scope, world.now);
        failures::report(&query, &embedded::resource("app"), failures::DELIVERY, "lost")
    };
    let shown = |world: &World| {
        drydock_logs::SERVICE.integration.unwrap().problems(&Query::at(&world.state, &scope, world.now)).len()
    };
    world.apply(Command::Call(report(&world).unwrap()));
    assert_eq!((shown(&world), report(&world).is_none()), (1, true));
    world.apply(Command::Logs(LogChange::DeleteGroup(from_value(json!({ "logGroupName": "app" })).unwrap())));
    assert_eq!((shown(&world), report(&world).is_none()), (0, true));
}
