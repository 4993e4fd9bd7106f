//! Passes spans on to the user's collector, without retries. They come from X-Ray's clients, from edges, from functions and from
//! executions of state machines. No span enters the log.

pub mod config;
mod otlp;
mod segments;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_kit::resources::items;
use drydock_proto::edge::Span;
use drydock_requests::{Request, Response};
use prost::Message as _;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::limits::{COLLECTOR_RESPONSE_MAX, SPAN_BATCH_BYTES_MAX, SPAN_BYTES_MAX, SPAN_PAUSE};
use crate::{Client, Hooks, Host};

#[derive(Debug, Default)]
pub struct Traces {
    url: Option<String>,
    /// The spans, and their bytes.
    waiting: Mutex<(VecDeque<Span>, usize)>,
    arrived: Notify,
    pub sent: AtomicU64,
    pub dropped: AtomicU64,
}

impl Traces {
    pub fn new(settings: &config::TraceSettings) -> Self {
        Self { url: settings.otlp_endpoint.as_ref().and_then(|url| config::collector_url(url).ok()), ..Self::default() }
    }

    pub fn has_collector(&self) -> bool {
        self.url.is_some()
    }

    fn waiting(&self) -> MutexGuard<'_, (VecDeque<Span>, usize)> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn add(&self, spans: impl IntoIterator<Item = Span>) {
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
    async fn export(&self) {
        let Some(url) = &self.url else { return };
        let mut is_failing = false;
        loop {
            let batch = self.next_batch();
            if batch.is_empty() {
                self.arrived.notified().await;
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

    /// Serves PutTraceSegments. Returns `None` for any other request.
    ///
    /// # Errors
    /// The response can't be encoded.
    fn serve(&self, request: &Request) -> Result<Option<Response>, ApiError> {
        let read = request.message::<ReadResourceRequest>();
        let Some(read) = read.filter(|read| read.service == "xray" && read.operation == "PutTraceSegments") else {
            return Ok(None);
        };
        let given: Value = read.request.parse().unwrap_or_default();
        let documents = items(&given["TraceSegmentDocuments"]).iter().filter_map(Value::as_str);
        let refused: Vec<Value> = documents.filter_map(|document| self.add_segment(document, None).err()).collect();
        table_response(request, &json!({ "UnprocessedTraceSegments": refused })).map(Some)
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

    async fn serve_read(&self, _: &dyn Host, request: &mut Request, _: &Caller) -> Result<Option<Response>, ApiError> {
        self.serve(request)
    }

    async fn run(&self, _: &dyn Host) {
        self.export().await;
    }
}

/// Gives the caller's `X-Amzn-Trace-Id` to the messages, events or execution that a request creates, unless these name their own trace.
pub(super) fn inherit(request: &mut Request, header: Option<&str>) {
    let Some((write, header)) = request.message_mut::<WriteResourceRequest>().zip(header) else { return };
    let (name, value) = match &*write.operation {
        "StartExecution" | "StartSyncExecution" => ("traceHeader", header.into()),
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
