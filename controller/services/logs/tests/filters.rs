//! What filters make of a page of events, when they are active, and AWS's rules for them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Query;
use drydock_logs::failures;
use drydock_logs::filters::{MetricFilters, Reader, Subscription};
use drydock_model::ids;
use drydock_proto::agent::{LogAnswer, LogEvent};
use drydock_state::Command;
use drydock_state::command::LogChange;
use drydock_world::{World, ask, done, refused, text};
use serde_json::{Value, from_value, json};

pub(crate) fn with_group() -> World {
    let mut world = crate::world();
    world.apply(Command::Logs(LogChange::CreateGroup(from_value(json!({ "logGroupName": "app" })).unwrap())));
    world
}

fn metric_filter(pattern: &str, mut metric: Value) -> Value {
    metric["metricName"] = "m".into();
    metric["metricNamespace"] = "App".into();
    json!({ "logGroupName": "app", "filterName": "f", "filterPattern": pattern, "metricTransformations": [metric] })
}

pub(crate) fn put_metric_filter(world: &mut World, pattern: &str, metric: Value) {
    done(world, "logs:PutMetricFilter", metric_filter(pattern, metric));
}

pub(crate) fn event(world: &World, stream: &str, message: &str) -> LogEvent {
    LogEvent {
        stream: stream.into(),
        timestamp: world.now,
        ingestion_time: world.now,
        message: message.into(),
        event_id: "1".into(),
    }
}

/// The dimensions, the value and the count of each datum, for these messages and three that the agent has left out.
fn published(pattern: &str, metric: Value, messages: &[&str]) -> Value {
    let world = &mut with_group();
    put_metric_filter(world, pattern, metric);
    let events = messages.iter().map(|message| event(world, "a", message)).collect();
    let page = LogAnswer { events, unmatched: [(world.now / 1_000, 3)].into(), ..LogAnswer::default() };
    let requests = MetricFilters::find(&world.state, &Reader::all(&world.state)[0]).publish(&page, world.now);
    let request: Value = requests[0].1.parse().unwrap();
    let data = request["MetricData"].as_array().unwrap().iter();
    data.map(|datum| json!([datum["Dimensions"][0]["Value"], datum["Values"][0], datum["Counts"][0]])).collect()
}

#[test]
fn events_that_do_not_match_publish_the_default_value() {
    let data = published("ERROR", json!({ "metricValue": "1", "defaultValue": 0 }), &["ERROR a", "ERROR b", "fine"]);
    assert_eq!(data, json!([[null, 0.0, 4], [null, 1.0, 2]]));
}

#[test]
fn values_and_dimensions_come_from_the_event_and_a_bad_event_spoils_no_other() {
    let metric = json!({ "metricValue": "$.ms", "dimensions": { "Path": "$.path" } });
    let messages = [r#"{"ms":2.5,"path":"/a"}"#, r#"{"ms":"NaN","path":"/a"}"#, r#"{"ms":1}"#, r#"{"ms":1,"path":""}"#];
    assert_eq!(published("{ $.ms = * }", metric, &messages), json!([["/a", 2.5, 1]]));
    let metric = json!({ "metricValue": "$size", "dimensions": { "Status": "$status" } });
    assert_eq!(
        published("[..., status = 5*, size]", metric, &["GET / 503 17", "GET / 200 4"]),
        json!([["503", 17.0, 1]])
    );
}

#[test]
fn a_filter_needs_a_pattern_that_has_the_fields_of_its_dimensions() {
    let world = &mut with_group();
    for (pattern, metric, is_wrong) in [
        ("{ $.a = ", json!({ "metricValue": "1" }), true),
        ("ERROR", json!({ "metricValue": "1" }), false),
        ("ERROR", json!({ "metricValue": "1", "dimensions": { "A": "$.a" } }), true),
    ] {
        let response = ask(world, "logs:PutMetricFilter", &metric_filter(pattern, metric));
        let is_invalid = response.is_err_and(|error| error.starts_with("InvalidParameterException"));
        assert_eq!(is_invalid, is_wrong, "{pattern}");
    }
    world.apply(Command::Logs(LogChange::DeleteGroup(from_value(json!({ "logGroupName": "app" })).unwrap())));
    assert_eq!(Reader::all(&world.state), []);
}

#[test]
fn a_payload_has_one_log_stream_and_fits_an_asynchronous_event() {
    let world = &mut with_group();
    let function = "arn:aws:lambda:eu-west-1:123456789012:function:forward";
    let filter = json!({ "logGroupName": "app", "filterName": "all", "filterPattern": "", "destinationArn": function });
    done(world, "logs:PutSubscriptionFilter", filter);
    let noise = |seed: u128| (0..4_000).map(|ordinal| ids::hex32(seed, ordinal)).collect::<String>();
    let mut events = vec![event(world, "quiet", "say \"hello\"")];
    events.extend((0..4).map(|seed| event(world, "noisy", &noise(seed))));
    let payloads = Subscription::find(&world.state, &Reader::all(&world.state)[0]).unwrap().payloads(&events);
    assert!(payloads.len() > 2 && payloads.iter().all(|payload| payload.request["InvocationType"] == "Event"));
    assert_eq!(payloads.iter().map(|payload| payload.events).sum::<usize>(), 5);

    let first: Value =
        serde_json::from_slice(&STANDARD.decode(text(&payloads[0].request, "/Payload")).unwrap()).unwrap();
    let data = crate::gunzip(&STANDARD.decode(text(&first, "/awslogs/data")).unwrap());
    let expected = json!({
        "messageType": "DATA_MESSAGE", "owner": "123456789012", "logGroup": "app", "logStream": "quiet", "subscriptionFilters": ["all"],
        "logEvents": [{ "id": "1", "timestamp": world.now, "message": "say \"hello\"" }],
    });
    assert_eq!(data.parse::<Value>().unwrap(), expected);
}

#[test]
fn status_names_an_agent_that_is_too_old_but_not_one_that_is_away() {
    let world = &mut with_group();
    put_metric_filter(world, "ERROR", json!({ "metricValue": "1" }));
    let reader = Reader::all(&world.state).remove(0);
    let query = Query::at(&world.state, &reader.scope, world.now);
    assert!(failures::report_old_agent(&query, &reader, "abc", "isn't connected at present; retry").is_none());

    let refusal = "can't answer: a newer controller asks what this agent doesn't know; retry";
    let call = failures::report_old_agent(&query, &reader, "abc", refusal).unwrap();
    world.apply(Command::Call(call));
    let query = Query::at(&world.state, &reader.scope, world.now);
    let problems = drydock_logs::SERVICE.integration.unwrap().problems(&query);
    assert_eq!(problems.len(), 1);
    assert!(problems[0].message.contains("container instance abc"));
}

#[test]
fn an_event_counts_at_its_own_time_from_two_weeks_ago_to_two_hours_ahead() {
    const NOW: u64 = 2_000_000;
    const OLDEST: u64 = NOW - 14 * 86_400;
    let world = &mut with_group();
    put_metric_filter(world, "ERROR", json!({ "metricValue": "1" }));
    let filters = MetricFilters::find(&world.state, &Reader::all(&world.state)[0]);
    assert_eq!(filters.patterns(), ["ERROR"]);
    assert_eq!(filters.since(), Some(world.now));
    for (second, expected) in [
        (OLDEST - 1, None),
        (OLDEST + 120, Some(OLDEST + 120)),
        (NOW - 6, Some(NOW - 6)),
        // An alarm may have just evaluated this event's period.
        (NOW - 4, Some(NOW)),
        (NOW + 7_199, Some(NOW + 7_199)),
        (NOW + 7_201, None),
    ] {
        let events = vec![LogEvent { timestamp: second * 1_000, ..event(world, "a", "ERROR") }];
        let requests = filters.publish(&LogAnswer { events, ..LogAnswer::default() }, NOW * 1_000);
        let request = requests.first().map(|(_, request)| request.parse::<Value>().unwrap());
        assert_eq!(request.map(|request| request["MetricData"][0]["Timestamp"].as_u64().unwrap()), expected);
    }
}

#[test]
fn a_metric_has_a_number_and_either_a_default_or_up_to_three_dimensions() {
    let world = &mut with_group();
    for (metric, is_wrong) in [
        (json!({ "metricValue": "many" }), true),
        (json!({ "metricValue": "1", "defaultValue": 0 }), false),
        (json!({ "metricValue": "1", "defaultValue": 0, "dimensions": { "A": "$.a" } }), true),
        (json!({ "metricValue": "1", "dimensions": { "A": "$.a", "B": "$.b", "C": "$.c" } }), false),
        (json!({ "metricValue": "1", "dimensions": { "A": "$.a", "B": "$.b", "C": "$.c", "D": "$.d" } }), true),
    ] {
        let response = ask(world, "logs:PutMetricFilter", &metric_filter("{ $.a = * }", metric.clone()));
        let is_invalid = response.is_err_and(|error| error.starts_with("InvalidParameterException"));
        assert_eq!(is_invalid, is_wrong, "{metric}");
    }
    done(world, "logs:DeleteMetricFilter", json!({ "logGroupName": "app", "filterName": "f" }));
    assert_eq!(Reader::all(&world.state), []);
}

#[test]
fn a_second_transformation_is_refused_and_quoted() {
    let metric = json!({ "metricName": "m", "metricNamespace": "App", "metricValue": "1" });
    let filter = json!({
        "logGroupName": "app", "filterName": "f", "filterPattern": "", "metricTransformations": [metric, metric],
    });
    let refusal = ask(&mut with_group(), "logs:PutMetricFilter", &filter).unwrap_err();
    assert!(refusal.starts_with("InvalidParameterException"), "{refusal}");
    assert!(refusal.contains("metricName=m, metricNamespace=App"), "{refusal}");
}

#[test]
fn a_pattern_is_tested_on_up_to_fifty_messages() {
    let world = &mut crate::world();
    let request = |messages: &[&str]| json!({ "filterPattern": "[verb, status = 5*]", "logEventMessages": messages });
    let response = done(world, "logs:TestMetricFilter", request(&["GET 200", "PUT 503"]));
    let values = json!({ "$verb": "PUT", "$status": "503" });
    assert_eq!(
        response["matches"],
        json!([{ "eventNumber": 2, "eventMessage": "PUT 503", "extractedValues": values }])
    );
    done(world, "logs:TestMetricFilter", request(&["a"; 50]));
    refused(world, "logs:TestMetricFilter", request(&["a"; 51]), "InvalidParameterException");
}
