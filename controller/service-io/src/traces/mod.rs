//! Keeps the recent traces, shares them with the other controllers, and passes their spans on to the user's collector, without retries.
//! Spans come from X-Ray's and OpenTelemetry's clients, from edges, from functions and from executions of state machines. None enters
//! the log.

pub mod config;
mod documents;
mod filter;
pub mod intake;
mod otlp;
mod queries;
mod segments;
mod store;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_kit::State;
use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_kit::resources::items;
use drydock_model::traces::trace_id;
use drydock_proto::edge::Span;
use drydock_proto::raft::Measurements;
use drydock_requests::{Request, Response};
use prost::Message;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use self::store::Store;
use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::limits::{COLLECTOR_RESPONSE_MAX, SPAN_BATCH_BYTES_MAX, SPAN_BYTES_MAX, SPAN_PAUSE};
use crate::{Client, Hooks, Host};

/// What waits to be sent somewhere, within [`SPAN_BYTES_MAX`].
#[derive(Debug, Default)]
struct Queue<T> {
    /// The items, and their bytes.
    waiting: Mutex<(VecDeque<T>, usize)>,
    arrived: Notify,
}

impl<T: Message> Queue<T> {
    /// Returns whether there was room.
    fn push(&self, item: T) -> bool {
        let (waiting, bytes) = &mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let has_room = *bytes < SPAN_BYTES_MAX;
        if has_room {
            *bytes += item.encoded_len();
            waiting.push_back(item);
            self.arrived.notify_one();
        }
        has_room
    }

    fn next_batch(&self) -> Vec<T> {
        let (waiting, bytes) = &mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let mut batch = Vec::new();
        let rest = bytes.saturating_sub(SPAN_BATCH_BYTES_MAX);
        while let Some(item) = waiting.pop_front_if(|_| *bytes > rest) {
            *bytes -= item.encoded_len();
            batch.push(item);
        }
        batch
    }
}

/// The place of a segment's document.
#[derive(Deserialize)]
struct DocumentIds {
    id: String,
    trace_id: String,
    #[serde(default)]
    parent_id: Value,
}

#[derive(Debug, Default)]
pub struct Traces {
    url: Option<String>,
    store: Mutex<Store>,
    unexported: Queue<Span>,
    unshared_spans: Queue<Span>,
    unshared_segments: Queue<String>,
    pub sent: AtomicU64,
    pub dropped: AtomicU64,
}

impl Traces {
    pub fn new(settings: &config::TraceSettings) -> Self {
        Self { url: settings.otlp_endpoint.as_ref().and_then(|url| config::collector_url(url).ok()), ..Self::default() }
    }

    /// Whether Drydock's own parts should report spans. That costs time in each request, so it needs somebody who reads them.
    pub fn wants_own_spans(&self, state: &State) -> bool {
        self.url.is_some() || state.has_local_projects()
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn add(&self, spans: impl IntoIterator<Item = Span>) {
        for span in spans {
            if self.url.is_some()
                && !self.unexported.push(span.clone())
                && self.dropped.fetch_add(1, Ordering::Relaxed) == 0
            {
                tracing::warn!("spans are dropped, because the collector is too slow");
            }
            self.unshared_spans.push(span.clone());
            self.store().add_span(span);
        }
    }

    /// Adds an X-Ray segment. `service` is for a subsegment that comes by itself. The error is X-Ray's description.
    pub(crate) fn add_segment(&self, document: &str, service: Option<&str>) -> Result<(), Value> {
        let service_of_parent = service.is_none().then(|| self.service_of_parent(document)).flatten();
        self.add(segments::spans(document, service.or(service_of_parent.as_deref()))?);
        self.keep_document(document);
        self.unshared_segments.push(document.to_owned());
        Ok(())
    }

    fn service_of_parent(&self, document: &str) -> Option<String> {
        let ids: DocumentIds = serde_json::from_str(document).ok()?;
        let store = self.store();
        let spans = &store.get(&format!("{:032x}", trace_id(&ids.trace_id)?))?.spans;
        spans.iter().find(|span| ids.parent_id == span.span_id).map(|parent| parent.service.clone())
    }

    /// [`segments::spans`] has validated the document.
    fn keep_document(&self, document: &str) {
        if let Ok(ids) = serde_json::from_str::<DocumentIds>(document)
            && let Some(trace) = trace_id(&ids.trace_id)
        {
            self.store().add_document(&format!("{trace:032x}"), ids.id, document.to_owned());
        }
    }

    /// Stores what another controller has shared.
    pub fn take(&self, measurements: &Measurements) {
        if measurements.reset {
            *self.store() = Store::default();
        }
        measurements.spans.iter().for_each(|span| self.store().add_span(span.clone()));
        measurements.segments.iter().for_each(|document| self.keep_document(document));
    }

    /// Shows each trace's spans to `visit`, the newest trace first.
    pub fn visit(&self, visit: &mut dyn FnMut(&[Span]) -> ControlFlow<()>) {
        let _ = self.store().newest().try_for_each(|(_, trace)| visit(&trace.spans));
    }

    /// The spans of the trace with these 32 hexadecimal digits, and whether some didn't fit.
    pub fn spans_of(&self, id: &str) -> Option<(Vec<Span>, bool)> {
        self.store().get(id).map(|trace| (trace.spans.clone(), trace.is_cut))
    }

    fn next_share(&self) -> Measurements {
        Measurements {
            spans: self.unshared_spans.next_batch(),
            segments: self.unshared_segments.next_batch(),
            ..Measurements::default()
        }
    }

    async fn share(&self, host: &dyn Host) {
        loop {
            let share = self.next_share();
            if share == Measurements::default() {
                tokio::select! {
                    () = self.unshared_spans.arrived.notified() => {}
                    () = self.unshared_segments.arrived.notified() => {}
                }
                sleep(SPAN_PAUSE).await;
            } else {
                host.broadcast(&share).await;
            }
        }
    }

    /// Sends the spans as they come.
    async fn export(&self) {
        let Some(url) = &self.url else { return };
        let mut is_failing = false;
        loop {
            let batch = self.unexported.next_batch();
            if batch.is_empty() {
                self.unexported.arrived.notified().await;
                sleep(SPAN_PAUSE).await;
                continue;
            }
            let post = crate::http::post(
                crate::http::Purpose::Traces,
                url,
                &[("content-type", "application/json")],
                otlp::request(&batch).to_string(),
            );
            let problem = match timeout(COLLECTOR_RESPONSE_MAX, post).await {
                Ok(Ok((response, _))) if response.status().is_success() => None,
                Ok(Ok((response, _))) => Some(format!("responded with {}", response.status())),
                Ok(Err(problem)) => Some(problem),
                Err(_) => Some("didn't respond in time".to_owned()),
            };
            if let Some(problem) = problem.as_ref().filter(|_| !is_failing) {
                tracing::warn!("spans are dropped, because the collector {problem}");
            }
            is_failing = problem.is_some();
            (if is_failing { &self.dropped } else { &self.sent }).fetch_add(batch.len() as u64, Ordering::Relaxed);
        }
    }

    /// Serves X-Ray's operations on traces. Returns `None` for any other request.
    ///
    /// # Errors
    /// The request is invalid, or the response can't be encoded.
    fn serve(&self, request: &Request, now_ms: u64) -> Result<Option<Response>, ApiError> {
        let Some(read) = request.message::<ReadResourceRequest>().filter(|read| read.service == "xray") else {
            return Ok(None);
        };
        let response = match read.operation.as_str() {
            "PutTraceSegments" => {
                let given: Value = read.request.parse().unwrap_or_default();
                let documents = items(&given["TraceSegmentDocuments"]).iter().filter_map(Value::as_str);
                let refused: Vec<Value> =
                    documents.filter_map(|document| self.add_segment(document, None).err()).collect();
                json!({ "UnprocessedTraceSegments": refused })
            }
            "GetTraceSummaries" => queries::summaries(&self.store(), &read.request, now_ms)?,
            "BatchGetTraces" => queries::batch(&self.store(), &read.request)?,
            _ => return Ok(None),
        };
        table_response(request, &response).map(Some)
    }
}

#[tonic::async_trait]
impl Hooks for Traces {
    fn packages(&self) -> &'static [&'static str] {
        &["xray", "events"]
    }

    async fn serve_write(&self, host: &dyn Host, mut request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        inherit(&mut request, client.trace_header);
        host.write(request, client.caller).await
    }

    /// `drydock automation` activates distributions through EventBridge's table.
    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        crate::edges::frontends::Certified.prepare(host, request, caller).await
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        _: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        self.serve(request, host.clock().wall_ms())
    }

    async fn run(&self, host: &dyn Host) {
        tokio::join!(self.export(), self.share(host));
    }
}

/// Gives the caller's `X-Amzn-Trace-Id` to the messages, events or execution that a request creates, unless these name their own trace.
pub(super) fn inherit(request: &mut Request, header: Option<&str>) {
    let Some((write, header)) = request.message_mut::<WriteResourceRequest>().zip(header) else { return };
    let (name, value) = match &*write.operation {
        "StartExecution" | "StartSyncExecution" => ("traceHeader", header.into()),
        "Publish" | "PublishBatch" => (drydock_messaging::TRACE_HEADER, header.into()),
        "PutEvents" => ("TraceHeader", header.into()),
        "SendMessage" | "SendMessageBatch" => {
            ("MessageSystemAttributes", json!({ "AWSTraceHeader": { "DataType": "String", "StringValue": header } }))
        }
        _ => return,
    };
    let Ok(Value::Object(mut given)) = write.request.parse() else { return };
    match given.get_mut("Entries").and_then(Value::as_array_mut) {
        Some(entries) => entries.iter_mut().filter_map(Value::as_object_mut).for_each(|entry| {
            entry.entry(name).or_insert_with(|| value.clone());
        }),
        None => drop(given.entry(name).or_insert(value)),
    }
    write.request = Value::Object(given).to_string();
}
