//! A trace as GetTraceSummaries describes it. No IO.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::traces::{amazon_id, extent, root};
use drydock_proto::edge::Span;
use serde::Serialize;
use serde_json::Value;

use super::documents::{self, Segment};
use super::store::Trace;

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
#[allow(clippy::struct_excessive_bools, reason = "these are the fields of X-Ray's response")]
pub(super) struct Summary {
    id: String,
    start_time: f64,
    pub(super) duration: f64,
    pub(super) response_time: f64,
    pub(super) has_fault: bool,
    pub(super) has_error: bool,
    pub(super) has_throttle: bool,
    pub(super) is_partial: bool,
    pub(super) http: Http,
    annotations: BTreeMap<String, Vec<Annotation>>,
    pub(super) users: Vec<User>,
    pub(super) service_ids: Vec<ServiceId>,
    entry_point: ServiceId,
}

#[derive(Debug, Serialize)]
pub(super) struct Http {
    #[serde(rename = "HttpURL", skip_serializing_if = "Option::is_none")]
    pub(super) url: Option<String>,
    #[serde(rename = "HttpStatus", skip_serializing_if = "Option::is_none")]
    pub(super) status: Option<u16>,
    #[serde(rename = "HttpMethod", skip_serializing_if = "Option::is_none")]
    pub(super) method: Option<String>,
    #[serde(rename = "UserAgent", skip_serializing_if = "Option::is_none")]
    pub(super) user_agent: Option<String>,
    #[serde(rename = "ClientIp", skip_serializing_if = "Option::is_none")]
    pub(super) client_ip: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct User {
    pub(super) user_name: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ServiceId {
    pub(super) name: String,
    names: [String; 1],
}

#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Annotation {
    annotation_value: AnnotationValue,
}

#[derive(Debug, PartialEq, Serialize)]
enum AnnotationValue {
    #[serde(rename = "NumberValue")]
    Number(f64),
    #[serde(rename = "BooleanValue")]
    Boolean(bool),
    #[serde(rename = "StringValue")]
    Text(String),
}

/// The first of these attributes that a span has. OpenTelemetry has renamed those of HTTP, and SDKs still send both kinds.
fn attribute<T: serde::de::DeserializeOwned>(span: &Span, names: &[&str]) -> Option<T> {
    names.iter().find_map(|name| serde_json::from_str(span.attributes.get(*name)?).ok())
}

impl Http {
    pub(super) fn of(span: &Span) -> Self {
        Self {
            url: attribute(span, &["url.full", "http.url"]),
            status: attribute(span, &["http.response.status_code", "http.status_code"]),
            method: attribute(span, &["http.request.method", "http.method"]),
            user_agent: attribute(span, &["user_agent.original", "http.user_agent"]),
            client_ip: attribute(span, &["client.address", "http.client_ip"]),
        }
    }

    pub(super) fn is_client_error(&self) -> bool {
        self.status.is_some_and(|status| (400..500).contains(&status))
    }

    pub(super) fn is_throttle(&self) -> bool {
        self.status == Some(429)
    }
}

impl ServiceId {
    fn of(name: &str) -> Self {
        Self { name: name.to_owned(), names: [name.to_owned()] }
    }
}

#[allow(clippy::cast_precision_loss, reason = "a double holds the microseconds of the next two centuries")]
pub(super) fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}

impl Summary {
    /// `None` while all of a trace's segments are in progress.
    pub(super) fn of(id: &str, trace: &Trace) -> Option<Self> {
        let root = root(&trace.spans)?;
        let (start, end) = extent(&trace.spans);
        let segments = documents::sent(trace);
        let parts: Vec<&Segment> = segments.iter().flat_map(Segment::with_descendants).collect();
        let mut annotations = BTreeMap::<String, Vec<Annotation>>::new();
        for (key, value) in parts.iter().flat_map(|part| &part.annotations) {
            let annotation_value = match value {
                Value::Bool(flag) => AnnotationValue::Boolean(*flag),
                Value::String(text) => AnnotationValue::Text(text.clone()),
                other => match other.as_f64() {
                    Some(number) => AnnotationValue::Number(number),
                    None => continue,
                },
            };
            let values = annotations.entry(key.clone()).or_default();
            let annotation = Annotation { annotation_value };
            if !values.contains(&annotation) {
                values.push(annotation);
            }
        }
        let services: BTreeSet<&str> = trace.spans.iter().map(|span| span.service.as_str()).collect();
        let users: BTreeSet<String> = trace.spans.iter().filter_map(|span| attribute(span, &["user.id"])).collect();
        let http = Http::of(root);
        let root_part = parts.iter().find(|part| part.id.eq_ignore_ascii_case(&root.span_id));
        Some(Self {
            id: amazon_id(id),
            start_time: seconds(start),
            duration: seconds(end - start),
            response_time: seconds(root.end_micros.saturating_sub(root.start_micros)),
            has_fault: (root.has_failed && !http.is_client_error()) || http.status.is_some_and(|status| status >= 500),
            has_error: root_part.is_some_and(|part| part.error) || http.is_client_error(),
            has_throttle: parts.iter().any(|part| part.throttle)
                || trace.spans.iter().any(|span| Http::of(span).is_throttle()),
            is_partial: parts.iter().any(|part| part.in_progress),
            http,
            annotations,
            users: users.into_iter().map(|user_name| User { user_name }).collect(),
            service_ids: services.into_iter().map(ServiceId::of).collect(),
            entry_point: ServiceId::of(&root.service),
        })
    }

    pub(super) fn annotation(&self, key: &str) -> Vec<Value> {
        let value = |annotation: &Annotation| match &annotation.annotation_value {
            AnnotationValue::Number(number) => Value::from(*number),
            AnnotationValue::Boolean(flag) => Value::from(*flag),
            AnnotationValue::Text(text) => Value::from(text.as_str()),
        };
        self.annotations.get(key).into_iter().flatten().map(value).collect()
    }
}
