//! Tests of storing, sharing and reading traces.

use drydock_proto::edge::SpanKind;

use super::*;

const ORDER: &str = "1-5759e988-bd862e3fe1be46a994272793";
const FAULT: &str = "1-5759e989-00000000000000000000000f";

/// An order whose segments come from X-Ray and from OpenTelemetry, and a later request that fails.
fn traces() -> Traces {
    let traces = Traces::default();
    let http = json!({ "request": { "method": "POST", "url": "http://shop/orders" }, "response": { "status": 202 } });
    for document in [
        json!({ "trace_id": ORDER, "id": "00000000000000a1", "name": "web", "start_time": 10, "end_time": 11, "http": http,
            "annotations": { "order": "7", "items": 3 }, "user": "ada", "origin": "AWS::ECS::Container" }),
        json!({ "trace_id": ORDER, "id": "00000000000000a2", "name": "SQS", "start_time": 10.5, "end_time": 10.75,
            "type": "subsegment", "parent_id": "00000000000000a1" }),
        json!({ "trace_id": FAULT, "id": "00000000000000f1", "name": "admin", "start_time": 20, "end_time": 25, "fault": true }),
    ] {
        traces.add_segment(&document.to_string(), None).unwrap();
    }
    let span = |id: &str, parent: &str, name: &str, kind: SpanKind| Span {
        trace_id: "5759e988bd862e3fe1be46a994272793".into(),
        span_id: format!("{id:0>16}"),
        parent_id: format!("{parent:0>16}"),
        service: "worker".into(),
        name: name.into(),
        kind: kind.into(),
        start_micros: 12_000_000,
        end_micros: 13_000_000,
        ..Span::default()
    };
    traces.add([span("b2", "b1", "INSERT", SpanKind::Client), span("b1", "a2", "store", SpanKind::Consumer)]);
    traces
}

fn summaries(traces: &Traces, request: &Value) -> Result<Value, String> {
    queries::summaries(&traces.store(), &request.to_string(), 30_000).map_err(|error| error.message)
}

fn ids(response: &Value) -> Vec<&str> {
    items(&response["TraceSummaries"]).iter().filter_map(|summary| summary["Id"].as_str()).collect()
}

#[test]
fn a_summary_describes_the_root_and_the_whole_trace() {
    let response = summaries(&traces(), &json!({ "StartTime": 10, "EndTime": 15 })).unwrap();
    let service = |name: &str| json!({ "Name": name, "Names": [name] });
    let expected = json!([{
        "Id": ORDER, "StartTime": 10.0, "Duration": 3.0, "ResponseTime": 1.0,
        "HasFault": false, "HasError": false, "HasThrottle": false, "IsPartial": false,
        "Http": { "HttpURL": "http://shop/orders", "HttpStatus": 202, "HttpMethod": "POST" },
        "Annotations": {
            "items": [{ "AnnotationValue": { "NumberValue": 3.0 } }], "order": [{ "AnnotationValue": { "StringValue": "7" } }],
        },
        "Users": [{ "UserName": "ada" }], "ServiceIds": [service("web"), service("worker")], "EntryPoint": service("web"),
    }]);
    assert_eq!(response["TraceSummaries"], expected);
    let late =
        |kind: &str| summaries(&traces(), &json!({ "StartTime": 12, "EndTime": 15, "TimeRangeType": kind })).unwrap();
    assert_eq!((ids(&late("TraceId")), ids(&late("Service"))), (vec![], vec![ORDER]));
}

#[test]
fn filter_expressions_select_traces() {
    let traces = traces();
    let filtered = |text: &str| summaries(&traces, &json!({ "StartTime": 0, "EndTime": 30, "FilterExpression": text }));
    let rows: [(&str, &[&str]); 20] = [
        ("", &[FAULT, ORDER]),
        ("ok", &[ORDER]),
        ("!ok", &[FAULT]),
        ("fault = true", &[FAULT]),
        ("error OR throttle OR partial", &[]),
        ("responsetime > 1", &[FAULT]),
        ("responsetime <= 1 and duration >= 3", &[ORDER]),
        ("duration < 5", &[ORDER]),
        ("http.status != 200", &[ORDER]),
        (r#"service("worker")"#, &[ORDER]),
        (r#"service("worker") fault"#, &[]),
        (r#"(service("worker") OR fault) AND duration > 0"#, &[FAULT, ORDER]),
        (r#"annotation.order = "7""#, &[ORDER]),
        ("annotation[items] = 3", &[ORDER]),
        ("annotation.order = 7", &[]),
        ("!annotation.order", &[FAULT]),
        (r#"http.url CONTAINS "shop/" http.url BEGINSWITH "http:" http.url ENDSWITH "orders""#, &[ORDER]),
        (r#"http.method = "POST" user = "ada""#, &[ORDER]),
        (r#"http.url BEGINSWITH "shop""#, &[]),
        (r#"http.clientip = "10.0.0.9" OR http.useragent = "curl" OR fault"#, &[FAULT]),
    ];
    for (text, expected) in rows {
        assert_eq!(ids(&filtered(text).unwrap()), expected, "{text}");
    }
    let nested = "(".repeat(10_000);
    for text in [
        "edge(\"a\", \"b\")",
        "service(\"a\") { fault }",
        "duration",
        "duration >",
        "(ok",
        "ok)",
        "user = \"a",
        "é",
        &nested,
    ] {
        assert!(filtered(text).unwrap_err().contains("filter expression"), "{text}");
    }
}

#[test]
fn summaries_come_in_pages() {
    let traces = Traces::default();
    traces.add((1..=150).map(|id| Span { trace_id: format!("{id:032x}"), ..Span::default() }));
    let first = summaries(&traces, &json!({ "StartTime": 0, "EndTime": 1 })).unwrap();
    let second = summaries(&traces, &json!({ "StartTime": 0, "EndTime": 1, "NextToken": first["NextToken"] })).unwrap();
    assert_eq!((ids(&first).len(), ids(&second).len(), &second["NextToken"]), (100, 50, &Value::Null));
    assert!(summaries(&traces, &json!({ "StartTime": 2, "EndTime": 1 })).is_err());
}

#[test]
fn a_traces_documents_keep_their_fields_and_get_their_subsegments() {
    let traces = traces();
    let batch = |ids: &[&str]| queries::batch(&traces.store(), &json!({ "TraceIds": ids }).to_string());
    let unknown = "1-00000001-000000000000000000000001";
    let response = batch(&[ORDER, unknown]).unwrap();
    assert_eq!(
        (&response["Traces"][0]["Duration"], &response["UnprocessedTraceIds"]),
        (&json!(3.0), &json!([unknown]))
    );
    let documents =
        items(&response["Traces"][0]["Segments"]).iter().map(|segment| segment["Document"].as_str().unwrap());
    let documents: Vec<Value> = documents.map(|text| text.parse().unwrap()).collect();
    let outline = |document: &Value| json!([document["name"], document["origin"], document["subsegments"][0]["name"]]);
    let outlines: Vec<Value> = documents.iter().map(outline).collect();
    assert_eq!(outlines, [json!(["web", "AWS::ECS::Container", "SQS"]), json!(["worker", null, "INSERT"])]);
    assert!(batch(&[ORDER; 5]).is_ok() && batch(&[ORDER; 6]).is_err() && batch(&["7"]).is_err());
}

#[test]
fn another_controller_gets_the_same_traces() {
    let (first, second) = (traces(), Traces::default());
    second.take(&first.next_share());
    let request = json!({ "StartTime": 0, "EndTime": 30 });
    assert_eq!(summaries(&first, &request), summaries(&second, &request));
    assert_eq!((first.next_share(), second.next_share()), Default::default());
}
