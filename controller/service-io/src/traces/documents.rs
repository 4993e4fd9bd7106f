//! A trace as X-Ray's documents: those that were sent, and one for each span of another source. No IO.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::traces::amazon_id;
use drydock_proto::edge::{Span, SpanKind};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::store::Trace;
use super::summary::{Http, seconds};

/// A subsegment that was sent by itself is nested at most this deep. Deeper ones stay documents of their own.
const DEPTH_MAX: usize = 32;
const SUBSEGMENT: &str = "subsegment";

/// A segment or a subsegment. The fields that Drydock doesn't read are kept as they were sent.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
#[allow(clippy::struct_excessive_bools, reason = "these are the fields of X-Ray's document")]
pub(super) struct Segment {
    pub(super) id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) trace_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parent_id: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) error: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) throttle: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) in_progress: bool,
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub(super) annotations: Map<String, Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    subsegments: Vec<Self>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

impl Segment {
    pub(super) fn with_descendants(&self) -> Vec<&Self> {
        std::iter::once(self).chain(self.subsegments.iter().flat_map(Self::with_descendants)).collect()
    }

    /// As X-Ray's exporter for OpenTelemetry does, this makes a segment of each span that begins a service's work.
    fn of_span(span: &Span, is_nested: bool) -> Self {
        let http = Http::of(span);
        let attributes: Map<String, Value> =
            span.attributes.iter().filter_map(|(name, value)| Some((name.clone(), value.parse().ok()?))).collect();
        let mut rest = Map::new();
        rest.insert("name".to_owned(), if is_nested { &span.name } else { &span.service }.as_str().into());
        rest.insert("start_time".to_owned(), seconds(span.start_micros).into());
        rest.insert("end_time".to_owned(), seconds(span.end_micros).into());
        rest.insert("fault".to_owned(), (span.has_failed && !http.is_client_error()).into());
        rest.insert("metadata".to_owned(), json!({ "default": attributes }));
        if http.method.is_some() {
            let request = json!({ "method": http.method, "url": http.url });
            rest.insert("http".to_owned(), json!({ "request": request, "response": { "status": http.status } }));
        }
        Self {
            id: span.span_id.clone(),
            trace_id: Some(amazon_id(&span.trace_id)),
            parent_id: Some(span.parent_id.clone()).filter(|id| !id.is_empty()),
            kind: is_nested.then(|| SUBSEGMENT.to_owned()),
            error: http.is_client_error(),
            throttle: http.is_throttle(),
            rest,
            ..Self::default()
        }
    }

    /// Moves the waiting subsegments of this segment and of its descendants below their parents.
    fn adopt(&mut self, waiting: &mut BTreeMap<String, Vec<Self>>, depth: usize) {
        if depth == DEPTH_MAX {
            return;
        }
        for child in waiting.remove(&self.id).into_iter().flatten() {
            self.subsegments.retain(|earlier| earlier.id != child.id);
            self.subsegments.push(Self { trace_id: None, parent_id: None, kind: None, ..child });
        }
        self.subsegments.iter_mut().for_each(|child| child.adopt(waiting, depth + 1));
    }
}

/// The documents that were sent. One whose fields have unexpected types is left to its spans.
pub(super) fn sent(trace: &Trace) -> Vec<Segment> {
    trace.documents.values().filter_map(|document| serde_json::from_str(document).ok()).collect()
}

/// The trace's segments, with their subsegments inside them.
pub(super) fn segments(trace: &Trace) -> Vec<Segment> {
    let mut all = sent(trace);
    let described: BTreeSet<String> =
        all.iter().flat_map(Segment::with_descendants).map(|part| part.id.to_ascii_lowercase()).collect();
    let services: BTreeMap<&str, &str> = trace.spans.iter().map(|span| (&*span.span_id, &*span.service)).collect();
    for span in trace.spans.iter().filter(|span| !described.contains(&span.span_id)) {
        let is_nested = span.kind() != SpanKind::Server && services.get(&*span.parent_id) == Some(&&*span.service);
        all.push(Segment::of_span(span, is_nested));
    }
    let mut waiting = BTreeMap::<String, Vec<Segment>>::new();
    for part in all.extract_if(.., |part| part.kind.as_deref() == Some(SUBSEGMENT)) {
        waiting.entry(part.parent_id.clone().unwrap_or_default()).or_default().push(part);
    }
    all.iter_mut().for_each(|segment| segment.adopt(&mut waiting, 0));
    all.extend(waiting.into_values().flatten());
    all
}
