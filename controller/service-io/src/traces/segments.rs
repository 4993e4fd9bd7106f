//! Turns an X-Ray segment into a span, and each of its subsegments into a child.

use drydock_kit::resources::{entries, items, text};
use drydock_model::traces::{Context, span_id, trace_id};
use drydock_proto::edge::{Span, SpanKind};
use serde_json::{Value, json};

use crate::limits::SEGMENT_BYTES_MAX;

/// The fields of a segment that become attributes, with OpenTelemetry's names.
const ATTRIBUTES: [(&str, &str); 11] = [
    ("/http/request/method", "http.request.method"),
    ("/http/request/url", "url.full"),
    ("/http/request/user_agent", "user_agent.original"),
    ("/http/request/client_ip", "client.address"),
    ("/http/response/status", "http.response.status_code"),
    ("/aws/operation", "rpc.method"),
    ("/aws/request_id", "aws.request_id"),
    ("/sql/sanitized_query", "db.query.text"),
    ("/cause/exceptions/0/type", "exception.type"),
    ("/cause/exceptions/0/message", "exception.message"),
    ("/user", "user.id"),
];

/// `service` is for a subsegment that comes by itself. The error is an entry of UnprocessedTraceSegments.
pub(super) fn spans(document: &str, service: Option<&str>) -> Result<Vec<Span>, Value> {
    let refusal = |id: &Value, code: &str, why: &str| json!({ "Id": format!("{:.64}", text(id)), "ErrorCode": code, "Message": format!("Invalid segment. {why}") });
    if document.len() > SEGMENT_BYTES_MAX {
        return Err(refusal(&Value::Null, "InvalidSegment", "A segment can have at most 64 KiB."));
    }
    let segment: Value = document.parse().map_err(|_| refusal(&Value::Null, "ParseError", "It is not JSON."))?;
    let trace = trace_id(&text(&segment["trace_id"]));
    let trace = trace.ok_or_else(|| refusal(&segment["id"], "InvalidTraceId", "Its trace_id is not valid."))?;
    if span_id(&text(&segment["id"])).is_none() || !segment["start_time"].is_number() || !segment["name"].is_string() {
        return Err(refusal(&segment["id"], "MissingField", "It needs a name, an id of 16 digits and a start_time."));
    }
    if !segment["end_time"].is_number() && segment["in_progress"] != true {
        return Err(refusal(&segment["id"], "MissingField", "It needs an end_time, unless it is in progress."));
    }
    let (parent, mut spans) =
        (Context { trace, span: span_id(&text(&segment["parent_id"])), is_sampled: true }, Vec::new());
    let (name, is_part) = (format!("{:.200}", text(&segment["name"])), segment["type"] == "subsegment");
    add(&segment, parent, if is_part { service.unwrap_or("unknown_service") } else { &name }, is_part, &mut spans);
    Ok(spans)
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn micros(seconds: &Value) -> Option<u64> {
    seconds.as_f64().map(|seconds| (seconds * 1e6).round() as u64)
}

/// The parser bounds the depth.
fn add(segment: &Value, parent: Context, service: &str, is_part: bool, spans: &mut Vec<Span>) {
    let Some((span, inner)) = span_id(&text(&segment["id"])).map(|id| parent.child(id)) else { return };
    // A segment that is in progress comes again when it has ended.
    if let Some((start_micros, end_micros)) = micros(&segment["start_time"]).zip(micros(&segment["end_time"])) {
        let known = ATTRIBUTES.iter().filter_map(|(path, name)| Some(((*name).to_owned(), segment.pointer(path)?)));
        let annotations = entries(&segment["annotations"]).map(|(name, value)| (name.clone(), value));
        let metadata = entries(&segment["metadata"]).map(|(name, value)| (format!("aws.xray.metadata.{name}"), value));
        let kind = match segment["namespace"].as_str() {
            _ if !is_part => SpanKind::Server,
            Some("aws" | "remote") => SpanKind::Client,
            _ => SpanKind::Internal,
        };
        spans.push(Span {
            service: service.to_owned(),
            name: text(&segment["name"]),
            kind: kind.into(),
            start_micros,
            end_micros,
            has_failed: segment["fault"] == true || (segment["error"] == true && is_part),
            attributes: annotations
                .chain(metadata)
                .chain(known)
                .map(|(name, value)| (name, value.to_string()))
                .collect(),
            ..span
        });
    }
    items(&segment["subsegments"]).iter().for_each(|part| add(part, inner, service, true, spans));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment() -> Value {
        let part = json!({ "id": "00000000000000b2", "name": "SQS", "namespace": "aws", "start_time": 1.5, "end_time": 2, "error": true });
        json!({
            "trace_id": "1-5759e988-bd862e3fe1be46a994272793", "id": "00000000000000a1", "name": "shop", "start_time": 1, "end_time": 3.25,
            "http": { "response": { "status": 404 } }, "error": true, "annotations": { "order": "7" }, "subsegments": [part],
        })
    }

    #[test]
    fn a_segment_and_its_subsegments_become_spans_of_one_service() {
        let request = super::super::otlp::request(&spans(&segment().to_string(), None).unwrap());
        let resource = &request["resourceSpans"][0];
        assert_eq!(
            resource["resource"]["attributes"],
            json!([{ "key": "service.name", "value": { "stringValue": "shop" } }])
        );
        let trace = "5759e988bd862e3fe1be46a994272793";
        let attributes = json!([
            { "key": "http.response.status_code", "value": { "intValue": "404" } }, { "key": "order", "value": { "stringValue": "7" } },
        ]);
        let expected = json!([
            { "traceId": trace, "spanId": "00000000000000a1", "parentSpanId": "", "name": "shop", "kind": 2, "attributes": attributes,
              "startTimeUnixNano": "1000000000", "endTimeUnixNano": "3250000000", "status": { "code": 0 } },
            { "traceId": trace, "spanId": "00000000000000b2", "parentSpanId": "00000000000000a1", "name": "SQS", "kind": 3, "attributes": [],
              "startTimeUnixNano": "1500000000", "endTimeUnixNano": "2000000000", "status": { "code": 2 } },
        ]);
        assert_eq!(resource["scopeSpans"][0]["spans"], expected);
    }

    #[test]
    fn a_wrong_segment_is_refused_and_an_unfinished_one_waits() {
        let with = |name: &str, value: Value| {
            let mut segment = segment();
            segment[name] = value;
            spans(&segment.to_string(), None).map(|spans| spans.len()).map_err(|refusal| text(&refusal["ErrorCode"]))
        };
        assert_eq!(with("end_time", Value::Null), Err("MissingField".to_owned()));
        let unfinished = segment().to_string().replace(r#""end_time":3.25"#, r#""in_progress":true"#);
        assert_eq!(spans(&unfinished, None).map(|spans| spans.len()), Ok(1));
        assert_eq!(with("end_time", json!(-1e300)), Ok(2));
        assert_eq!(with("trace_id", json!("1-2-3")), Err("InvalidTraceId".to_owned()));
        assert_eq!(with("id", json!(7)), Err("MissingField".to_owned()));
        assert_eq!(with("user", "x".repeat(SEGMENT_BYTES_MAX).into()), Err("InvalidSegment".to_owned()));
        assert!(spans(&"[".repeat(10_000), None).is_err() && spans("7", None).is_err());
    }
}
