//! Reads OTLP's export requests, in protobuf and in JSON. Only the fields that become part of a [`Span`] are declared. No IO.

use std::collections::BTreeMap;

use drydock_model::traces::span_id;
use drydock_proto::edge::Span;
use prost::Message;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// OpenTelemetry's `STATUS_CODE_ERROR`.
const STATUS_ERROR: i32 = 2;
/// Longer names of spans and services are cut, as X-Ray's are.
const NAME_CHARS_MAX: usize = 200;

/// How a request is encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Protobuf,
    Json,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Export {
    #[prost(message, repeated, tag = "1")]
    resource_spans: Vec<ResourceSpans>,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ResourceSpans {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    scope_spans: Vec<ScopeSpans>,
}

#[derive(Message, Deserialize)]
#[serde(default)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Message, Deserialize)]
#[serde(default)]
struct ScopeSpans {
    #[prost(message, repeated, tag = "2")]
    spans: Vec<SentSpan>,
}

#[derive(Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct SentSpan {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(deserialize_with = "hexadecimal")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(deserialize_with = "hexadecimal")]
    span_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    #[serde(deserialize_with = "hexadecimal")]
    parent_span_id: Vec<u8>,
    #[prost(string, tag = "5")]
    name: String,
    #[prost(int32, tag = "6")]
    kind: i32,
    #[prost(fixed64, tag = "7")]
    #[serde(deserialize_with = "number")]
    start_time_unix_nano: u64,
    #[prost(fixed64, tag = "8")]
    #[serde(deserialize_with = "number")]
    end_time_unix_nano: u64,
    #[prost(message, repeated, tag = "9")]
    attributes: Vec<KeyValue>,
    #[prost(message, repeated, tag = "11")]
    events: Vec<Event>,
    #[prost(message, optional, tag = "15")]
    status: Option<Status>,
}

#[derive(Message, Deserialize)]
#[serde(default)]
struct Event {
    #[prost(string, tag = "2")]
    name: String,
    #[prost(message, repeated, tag = "3")]
    attributes: Vec<KeyValue>,
}

#[derive(Message, Deserialize)]
#[serde(default)]
struct Status {
    #[prost(string, tag = "2")]
    message: String,
    #[prost(int32, tag = "3")]
    code: i32,
}

#[derive(Message, Deserialize)]
#[serde(default)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

/// A sender sets one of the fields. Maps and bytes aren't valid values of a span's attributes.
#[derive(Message, Deserialize)]
#[serde(default)]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    #[serde(rename = "stringValue")]
    text: Option<String>,
    #[prost(bool, optional, tag = "2")]
    #[serde(rename = "boolValue")]
    flag: Option<bool>,
    #[prost(int64, optional, tag = "3")]
    #[serde(rename = "intValue", deserialize_with = "optional_number")]
    integer: Option<i64>,
    #[prost(double, optional, tag = "4")]
    #[serde(rename = "doubleValue", deserialize_with = "optional_number")]
    double: Option<f64>,
    #[prost(message, optional, tag = "5")]
    #[serde(rename = "arrayValue")]
    list: Option<ArrayValue>,
}

#[derive(Message, Deserialize)]
#[serde(default)]
struct ArrayValue {
    #[prost(message, repeated, tag = "1")]
    values: Vec<AnyValue>,
}

/// OTLP's JSON has ids in hexadecimal, where protobuf's usual mapping has Base64.
fn hexadecimal<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?.unwrap_or_default();
    hex::decode(text).map_err(|_| D::Error::custom("an id isn't hexadecimal"))
}

/// A number may be sent as a text.
fn number<'de, D: Deserializer<'de>, N: std::str::FromStr>(deserializer: D) -> Result<N, D::Error> {
    let text = match Value::deserialize(deserializer)? {
        Value::String(text) => text,
        other => other.to_string(),
    };
    text.parse().map_err(|_| D::Error::custom("a number is malformed"))
}

fn optional_number<'de, D: Deserializer<'de>, N: std::str::FromStr>(deserializer: D) -> Result<Option<N>, D::Error> {
    number(deserializer).map(Some)
}

impl AnyValue {
    /// The parsers bound the depth.
    fn into_json(self) -> Value {
        let list = self.list.map(|list| list.values.into_iter().map(Self::into_json).collect());
        let scalars = [self.text.map(Value::from), self.flag.map(Value::from), self.integer.map(Value::from)];
        scalars.into_iter().chain([self.double.map(Value::from), list]).flatten().next().unwrap_or(Value::Null)
    }
}

impl SentSpan {
    fn into_span(self, service: &str) -> Result<Span, String> {
        let id = hex::encode(&self.span_id);
        if self.trace_id.len() != 16 || self.trace_id.iter().all(|byte| *byte == 0) || span_id(&id).is_none() {
            return Err("a span needs a trace id of 16 bytes and a span id of 8 bytes, which aren't zero".to_owned());
        }
        let exception = self.events.into_iter().find(|event| event.name == "exception");
        let pairs = self.attributes.into_iter().chain(exception.into_iter().flat_map(|event| event.attributes));
        let mut attributes: BTreeMap<String, String> =
            pairs.filter_map(|pair| Some((pair.key, pair.value?.into_json().to_string()))).collect();
        let status = self.status.unwrap_or_default();
        if !status.message.is_empty() {
            attributes.insert("otel.status_description".to_owned(), Value::from(status.message).to_string());
        }
        Ok(Span {
            trace_id: hex::encode(&self.trace_id),
            span_id: id,
            parent_id: Some(hex::encode(&self.parent_span_id)).filter(|id| span_id(id).is_some()).unwrap_or_default(),
            service: service.to_owned(),
            name: format!("{:.NAME_CHARS_MAX$}", self.name),
            kind: self.kind,
            start_micros: self.start_time_unix_nano / 1_000,
            end_micros: self.end_time_unix_nano.max(self.start_time_unix_nano) / 1_000,
            has_failed: status.code == STATUS_ERROR,
            attributes,
        })
    }
}

/// The spans of an export request.
///
/// # Errors
/// What is wrong with the request. None of its spans counts then.
pub fn spans(body: &[u8], encoding: Encoding) -> Result<Vec<Span>, String> {
    let export = match encoding {
        Encoding::Protobuf => Export::decode(body).map_err(|error| error.to_string())?,
        Encoding::Json => serde_json::from_slice(body).map_err(|error| error.to_string())?,
    };
    let mut spans = Vec::new();
    for ResourceSpans { resource, scope_spans } in export.resource_spans {
        let mut attributes = resource.into_iter().flat_map(|resource| resource.attributes);
        let name = attributes.find(|pair| pair.key == "service.name").and_then(|pair| pair.value?.text);
        let service = format!("{:.NAME_CHARS_MAX$}", name.as_deref().unwrap_or("unknown_service"));
        for span in scope_spans.into_iter().flat_map(|scope| scope.spans) {
            spans.push(span.into_span(&service)?);
        }
    }
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn request() -> Value {
        let text = |key: &str, text: &str| json!({ "key": key, "value": { "stringValue": text } });
        let span = json!({
            "traceId": "5B8EFFF798038103D269B633813FC60C", "spanId": "eee19b7ec3c1b174", "parentSpanId": "eee19b7ec3c1b173",
            "name": "GET /", "kind": 2, "startTimeUnixNano": "1544712660000000000", "endTimeUnixNano": 1_544_712_661_000_000_000_u64,
            "attributes": [
                { "key": "code", "value": { "intValue": "500" } },
                { "key": "list", "value": { "arrayValue": { "values": [{ "boolValue": true }, { "doubleValue": 1.5 }] } } },
            ],
            "events": [{ "name": "log", "attributes": [text("a", "b")] }, { "name": "exception", "attributes": [text("exception.type", "E")] }],
            "status": { "code": 2, "message": "broke" }, "flags": 256,
        });
        json!({ "resourceSpans": [{ "resource": { "attributes": [text("service.name", "web")] }, "scopeSpans": [{ "spans": [span] }] }] })
    }

    #[test]
    fn both_encodings_give_the_same_span() {
        let attributes = [
            ("code", "500"),
            ("exception.type", "\"E\""),
            ("list", "[true,1.5]"),
            ("otel.status_description", "\"broke\""),
        ];
        let expected = vec![Span {
            trace_id: "5b8efff798038103d269b633813fc60c".into(),
            span_id: "eee19b7ec3c1b174".into(),
            parent_id: "eee19b7ec3c1b173".into(),
            service: "web".into(),
            name: "GET /".into(),
            kind: 2,
            start_micros: 1_544_712_660_000_000,
            end_micros: 1_544_712_661_000_000,
            has_failed: true,
            attributes: attributes.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        }];
        assert_eq!(spans(request().to_string().as_bytes(), Encoding::Json).as_ref(), Ok(&expected));
        let bytes = serde_json::from_value::<Export>(request()).unwrap().encode_to_vec();
        assert_eq!(spans(&bytes, Encoding::Protobuf), Ok(expected));
    }

    #[test]
    fn damaged_requests_are_refused_without_a_panic() {
        let text = request().to_string();
        for (good, bad) in
            [("5B8E", ""), ("5B8E", "é8E"), ("eee19b7ec3c1b174", "0000000000000000"), ("\"500\"", "\"x\"")]
        {
            assert!(spans(text.replace(good, bad).as_bytes(), Encoding::Json).is_err(), "{bad}");
        }
        assert!(
            spans(text.replace("5B8EFFF798038103D269B633813FC60C", &"0".repeat(32)).as_bytes(), Encoding::Json)
                .is_err()
        );
        let bytes = serde_json::from_value::<Export>(request()).unwrap().encode_to_vec();
        for at in 1..bytes.len() {
            assert!(spans(&bytes[..at], Encoding::Protobuf).is_err(), "cut at {at}");
            let mut changed = bytes.clone();
            changed[at] ^= 0xff;
            assert!(spans(&changed, Encoding::Protobuf).into_iter().flatten().all(|span| span.trace_id.len() == 32));
        }
    }
}
