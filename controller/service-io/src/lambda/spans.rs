//! The spans of one invocation: the invocation itself, a cold start, and the segments that the function has sent.

use std::time::Instant;

use drydock_lambda::Target;
use drydock_model::traces::Context;
use drydock_proto::agent::{FunctionCall, FunctionOutcome, FunctionResult};
use drydock_proto::edge::{Span, SpanKind};
use serde_json::json;

use crate::Host;

/// An invocation that is being traced.
pub(super) struct Traced {
    span: Span,
    inner: Context,
    began: Instant,
}

/// Gives a call its trace header. If the invocation gets a span, that is the parent in the header.
pub(super) fn begin_trace(host: &dyn Host, call: &mut FunctionCall) -> Option<Traced> {
    let (now_ms, given) = (host.clock().wall_ms(), Context::of_amazon(&call.trace_id));
    let caller = given.unwrap_or_else(|| Context::new(now_ms, host.seed()));
    if !host.services().traces.wants_own_spans(&host.view().now().state) || !caller.is_sampled {
        // The function may have its own exporter, which needs the caller's decision.
        if given.is_none() {
            call.trace_id = Context { is_sampled: false, ..caller }.to_string();
        }
        return None;
    }
    let (mut span, inner) = caller.child((host.seed() >> 64) as u64);
    span.attributes.insert("faas.invocation_id".to_owned(), json!(call.request_id).to_string());
    (span.start_micros, call.trace_id) = (now_ms * 1_000, inner.to_string());
    Some(Traced { span, inner, began: Instant::now() })
}

/// `result` is absent if the invocation was refused or lost.
pub(super) fn end_trace(host: &dyn Host, traced: Option<Traced>, target: &Target, result: Option<&FunctionResult>) {
    let name = &target.function.name;
    for segment in result.iter().flat_map(|result| &result.segments) {
        // As with X-Ray's daemon, the function doesn't learn about a wrong segment.
        drop(host.services().traces.add_segment(segment, Some(name)));
    }
    let Some(Traced { mut span, inner, began }) = traced else { return };
    (span.service, span.name, span.kind) = (name.clone(), name.clone(), SpanKind::Server.into());
    span.end_micros = span.start_micros + u64::try_from(began.elapsed().as_micros()).unwrap_or_default();
    span.has_failed = result.is_none_or(|result| result.outcome() != FunctionOutcome::Succeeded);
    span.attributes.insert("faas.version".to_owned(), json!(target.configuration.version()).to_string());
    // Only an initialization is billed beyond the handler's time.
    let start = result.filter(|result| result.billed_ms > result.duration_ms).map(|result| Span {
        service: name.clone(),
        name: "Cold start".to_owned(),
        kind: SpanKind::Internal.into(),
        start_micros: span.start_micros,
        end_micros: span.end_micros.saturating_sub(u64::from(result.duration_ms) * 1_000).max(span.start_micros),
        ..inner.child((host.seed() >> 64) as u64).0
    });
    host.services().traces.add(start.into_iter().chain([span]));
}
