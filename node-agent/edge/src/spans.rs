//! The spans of requests. They wait here until the session gives them to a controller, which passes them on to the user's collector.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use drydock_model::traces::Context;
use drydock_proto::edge::{Span, SpanKind, Spans};
use drydock_routing::Listener;
use drydock_routing::headers::TRACE_ID;
use http::{HeaderValue, Request, StatusCode};
use serde_json::json;

use crate::clock;

/// Spans that wait for the next report, which is due each second. Further spans are dropped.
const WAITING_MAX: usize = 2_000;

#[derive(Debug, Default)]
pub(crate) struct Recorder {
    is_wanted: AtomicBool,
    waiting: Mutex<Vec<Span>>,
}

fn micros() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros().try_into().unwrap_or(u64::MAX)
}

impl Recorder {
    pub(crate) fn set_wanted(&self, is_wanted: bool) {
        self.is_wanted.store(is_wanted, Ordering::Relaxed);
    }

    /// Begins a request's span, and makes that span the parent in `X-Amzn-Trace-Id`. `traceparent` stays unchanged.
    pub(crate) fn begin<L, B>(&self, listener: &Listener<L>, request: &mut Request<B>) -> Option<Box<Span>> {
        if !self.is_wanted.load(Ordering::Relaxed) {
            return None;
        }
        let header = |name: &str| request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let amazon = header(TRACE_ID.as_str());
        let given = Context::of_amazon(amazon).or_else(|| Context::of_w3c(header("traceparent")));
        let new = || Context::new(clock::now(), (u128::from(clock::draw()) << 64) | u128::from(clock::draw()));
        let caller = given.unwrap_or_else(|| Context { is_sampled: !amazon.contains("Sampled=0"), ..new() });
        let (span, inner) = caller.child(clock::draw());
        let is_custom =
            |field: &&str| !matches!(field.trim().split('=').next(), Some("" | "Root" | "Parent" | "Sampled"));
        let value = amazon.split(';').filter(is_custom).fold(inner.to_string(), |value, field| value + ";" + field);
        request.headers_mut().insert(TRACE_ID, HeaderValue::try_from(value).ok()?);
        if !caller.is_sampled {
            return None;
        }
        let service = match &listener.gateway {
            Some(gateway) => format!("api-{}", gateway.row.id),
            None => listener.balancer.name.split('/').nth(1).unwrap_or_default().to_owned(),
        };
        let (method, path) = (format!("{:.32}", request.method().as_str()), format!("{:.256}", request.uri().path()));
        let attributes = [("http.request.method", json!(method)), ("url.path", json!(path))];
        Some(Box::new(Span {
            service,
            name: method,
            kind: SpanKind::Server.into(),
            start_micros: micros(),
            attributes: attributes.map(|(name, value)| (name.to_owned(), value.to_string())).into(),
            ..span
        }))
    }

    /// Ends a span when the head of its response is ready.
    pub(crate) fn end(&self, mut span: Span, status: StatusCode) {
        (span.end_micros, span.has_failed) = (micros(), status.is_server_error());
        span.attributes.insert("http.response.status_code".to_owned(), status.as_str().to_owned());
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.len() < WAITING_MAX {
            waiting.push(span);
        }
    }

    pub(crate) fn take(&self) -> Option<Spans> {
        let spans = std::mem::take(&mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner));
        (!spans.is_empty()).then_some(Spans { spans })
    }
}
