//! Spans in the JSON form of OpenTelemetry's protocol.

use std::collections::BTreeMap;

use drydock_proto::edge::Span;
use serde_json::{Value, json};

fn attribute(key: &str, value: Value) -> Value {
    let value = match value {
        Value::Bool(flag) => json!({ "boolValue": flag }),
        Value::Number(number) if number.is_i64() => json!({ "intValue": number.to_string() }),
        Value::Number(number) => json!({ "doubleValue": number }),
        other => json!({ "stringValue": drydock_kit::resources::text(&other) }),
    };
    json!({ "key": key, "value": value })
}

/// The body of a request to a collector.
pub(super) fn request(spans: &[Span]) -> Value {
    let mut by_service = BTreeMap::<&str, Vec<Value>>::new();
    for span in spans {
        let nanos = |micros: u64| micros.saturating_mul(1_000).to_string();
        let attributes = span.attributes.iter().map(|(key, value)| attribute(key, value.parse().unwrap_or_default()));
        by_service.entry(&span.service).or_default().push(json!({
            "traceId": span.trace_id, "spanId": span.span_id, "parentSpanId": span.parent_id, "name": span.name, "kind": span.kind,
            "startTimeUnixNano": nanos(span.start_micros), "endTimeUnixNano": nanos(span.end_micros),
            "attributes": attributes.collect::<Value>(), "status": { "code": if span.has_failed { 2 } else { 0 } },
        }));
    }
    let resources = by_service.into_iter().map(|(service, spans)| {
        json!({
            "resource": { "attributes": [attribute("service.name", service.into())] },
            "scopeSpans": [{ "scope": { "name": "drydock" }, "spans": spans }],
        })
    });
    json!({ "resourceSpans": resources.collect::<Value>() })
}
