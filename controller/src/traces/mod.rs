//! Passes spans on to the user's collector, without retries. They come from X-Ray's clients, from edges, from functions and from
//! executions of state machines. No span enters the log.

pub(crate) mod config;
mod otlp;
mod segments;

use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use drydock_kit::proto::recorded::{Answer, ReadResourceRequest, WriteResourceRequest};
use drydock_kit::resources::items;
use drydock_proto::edge::Span;
use drydock_requests::{Request, Response};
use drydock_stepfunctions::traces::{closed_since, spans};
use prost::Message as _;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::api::errors::ApiError;
use crate::core::Core;
use crate::limits::{COLLECTOR_RESPONSE_MAX, SPAN_BATCH_BYTES_MAX, SPAN_BYTES_MAX, SPAN_PAUSE};
use crate::write::unexpected;

#[derive(Debug, Default)]
pub(crate) struct Traces {
    url: Option<String>,
    /// The spans, and their bytes.
    waiting: Mutex<(VecDeque<Span>, usize)>,
    arrived: Notify,
    pub(crate) sent: AtomicU64,
    pub(crate) dropped: AtomicU64,
}

impl Traces {
    pub(crate) fn new(settings: &config::TraceSettings) -> Self {
        Self { url: settings.otlp_endpoint.as_ref().and_then(|url| config::collector_url(url).ok()), ..Self::default() }
    }

    pub(crate) fn has_collector(&self) -> bool {
        self.url.is_some()
    }

    fn waiting(&self) -> MutexGuard<'_, (VecDeque<Span>, usize)> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, spans: impl IntoIterator<Item = Span>) {
        let (waiting, bytes) = &mut *self.waiting();
        for span in spans {
            if self.has_collector() && *bytes < SPAN_BYTES_MAX {
                *bytes += span.encoded_len();
                waiting.push_back(span);
                self.arrived.notify_one();
            } else if self.dropped.fetch_add(1, Ordering::Relaxed) == 0 {
                let why = if self.has_collector() {
                    "the collector is too slow"
                } else {
                    "`traces.otlp_endpoint` names no collector"
                };
                tracing::warn!("spans are dropped, because {why}");
            }
        }
    }

    /// Adds the spans of an X-Ray segment. `service` is for a subsegment that comes by itself. The error is X-Ray's description.
    pub(crate) fn add_segment(&self, document: &str, service: Option<&str>) -> Result<(), Value> {
        segments::spans(document, service).map(|spans| self.add(spans))
    }

    fn next_batch(&self) -> Vec<Span> {
        let ((waiting, bytes), mut batch) = (&mut *self.waiting(), Vec::new());
        let rest = bytes.saturating_sub(SPAN_BATCH_BYTES_MAX);
        while let Some(span) = waiting.pop_front_if(|_| *bytes > rest) {
            *bytes -= span.encoded_len();
            batch.push(span);
        }
        batch
    }

    /// Sends the spans as they come.
    pub(crate) async fn export(&self) -> Infallible {
        let Some(url) = &self.url else { return std::future::pending().await };
        let mut is_failing = false;
        loop {
            let batch = self.next_batch();
            if batch.is_empty() {
                self.arrived.notified().await;
                sleep(SPAN_PAUSE).await;
                continue;
            }
            let post = crate::leader::http::post(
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

    /// Serves PutTraceSegments. Returns `None` for any other request.
    ///
    /// # Errors
    /// The response can't be encoded.
    pub(crate) fn serve(&self, request: &Request) -> Result<Option<Response>, ApiError> {
        let read = request.message::<ReadResourceRequest>();
        let Some(read) = read.filter(|read| read.service == "xray" && read.operation == "PutTraceSegments") else {
            return Ok(None);
        };
        let given: Value = read.request.parse().unwrap_or_default();
        let documents = items(&given["TraceSegmentDocuments"]).iter().filter_map(Value::as_str);
        let refused: Vec<Value> = documents.filter_map(|document| self.add_segment(document, None).err()).collect();
        let encoded = Answer { json: json!({ "UnprocessedTraceSegments": refused }).to_string() }.encode_to_vec();
        request.decode_response(&encoded).map(Some).map_err(|_| unexpected(&read.operation))
    }
}

/// Gives the caller's `X-Amzn-Trace-Id` to the messages or the execution that a request creates, unless these name their own trace.
pub(crate) fn inherit(request: &mut Request, header: &str) {
    let Some(write) = request.message_mut::<WriteResourceRequest>() else { return };
    let is_traced = matches!(&*write.operation, "SendMessage" | "SendMessageBatch" | "StartExecution");
    if !is_traced || !crate::functions::is_trace(header) {
        return;
    }
    let Ok(Value::Object(mut given)) = write.request.parse() else { return };
    let attributes = json!({ "AWSTraceHeader": { "DataType": "String", "StringValue": header } });
    let (name, value) = match &*write.operation {
        "StartExecution" => ("traceHeader", header.into()),
        _ => ("MessageSystemAttributes", attributes),
    };
    match given.get_mut("Entries").and_then(Value::as_array_mut) {
        Some(entries) => entries.iter_mut().filter_map(Value::as_object_mut).for_each(|entry| {
            entry.entry(name).or_insert_with(|| value.clone());
        }),
        None => drop(given.entry(name).or_insert(value)),
    }
    write.request = Value::Object(given).to_string();
}

/// On the leader, adds the spans of each execution that closes.
pub(crate) async fn follow_executions(core: Arc<Core>) {
    // Several entries can have the same time.
    let (mut applied, mut since, mut known) = (core.view.subscribe(), core.view.now().state.now(), BTreeSet::new());
    while core.traces.has_collector() && applied.changed().await.is_ok() {
        sleep(SPAN_PAUSE).await;
        let state = &core.view.now().state;
        // The clock may have been set back.
        since = since.min(state.now());
        let mut latest = BTreeSet::new();
        for scope in state.scopes() {
            for (at, name) in closed_since(state, scope, since) {
                let key = (scope.region.clone(), scope.account.clone(), name.to_owned());
                if !known.contains(&key) {
                    core.traces.add(spans(state, scope, name));
                }
                latest.extend((at >= state.now()).then_some(key));
            }
        }
        (since, known) = (state.now(), latest);
    }
}
